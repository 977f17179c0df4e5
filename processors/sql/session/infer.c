/* infer.c - see infer.h. */
#include "processors/sql/session/infer.h"

#include <errno.h>

#include "processors/remote/registry.h"
#include "processors/sql/adhoc/rows.h"
#include "processors/sql/adhoc/shape.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"
#include "protocol/text/trim.h"

/* Return a relation whose only declared column is the value of the records. */
static const struct sql_relation *declare_values(struct arena *arena, struct bytes topic)
{
    static const char text[] = "CREATE STREAM records (value BYTES) WITH (format = 'raw')";
    struct sql_error error = { 0 };
    const struct sql_statement *statement = sql_parse(arena, bytes_text(text), &error);
    CHECK(statement);
    struct sql_relation *relation = sql_new(arena, sizeof(*relation));
    const struct sql_relation *declared = sql_declare(arena, statement, &error);
    CHECK(declared);
    *relation = *declared;
    relation->topic = topic;
    return relation;
}

static int read_newest(struct arena *arena, const struct sql_source *source, struct bytes topic,
    void (*each)(void *context, struct bytes value, int64_t ts), void *context)
{
    struct sql_run run = { .source = source, .memory_max = SQL_MEMORY_DEFAULT };
    const struct sql_relation *relation = declare_values(arena, topic);
    struct sql_from from = { .relation = relation, .columns = relation->columns };
    uint32_t ts = sql_pseudo_column(relation, PSEUDO_TS);
    struct sql_scanner scanner;
    struct sql_scratch scratch = { 0 };
    struct sql_rows rows;
    from.used = sql_new(arena, (1 + PSEUDO_COUNT + WINDOW_COLUMNS) * sizeof(bool));
    from.used[0] = from.used[ts] = true;
    int r = sql_scanner_open(&scanner, &run, &from, &SQL_NEEDED_ALL);
    for (size_t i = 0; r == 0 && i < scanner.count; i++) {
        int64_t newest = scanner.partitions[i].end - INFER_RECORDS;
        if (scanner.partitions[i].start < newest)
            scanner.partitions[i].start = scanner.first[i] = newest;
    }
    if (r == 0) {
        sql_rows_init(&rows, &scanner, &scratch);
        while (sql_rows_next(&rows)) {
            if (!value_is_null(rows.reader.values[0]))
                each(context, value_bytes(rows.reader.values[0]), rows.reader.values[ts].i);
        }
        r = scanner.status;
        sql_rows_done(&rows);
    }
    sql_scanner_done(&scanner);
    sql_scratch_done(&scratch);
    return r;
}

int sql_each_newest(const struct sql_source *source, struct bytes topic,
    void (*each)(void *context, struct bytes value, int64_t ts), void *context)
{
    struct arena arena;
    arena_init(&arena, SQL_ARENA_MAX);
    int r = read_newest(&arena, source, topic, each, context);
    arena_done(&arena);
    return r;
}

struct sampling {
    struct arena arena;
    struct sql_shape shape;
    size_t records, others; /* those that are not blank; those of them that are no JSON objects */
};

/* Merge a record's shape into the common shape. A record with invalid UTF-8 is skipped, because it
 * would fit no columns. */
static void add_record(void *context, struct bytes value, int64_t ts)
{
    struct sampling *sampling = context;
    uint32_t ignored;
    (void)registry_frame(value, &ignored, &value); /* no JSON text begins with a zero */
    struct bytes json = json_value(value);
    if (!text_trim(value).len)
        return;
    sampling->records++;
    if (!json.data || json.data[0] != '{')
        sampling->others++;
    else if (bytes_utf8(json))
        (void)sql_shape_add(&sampling->arena, &sampling->shape, json);
}

bool sql_infer_properties(
    const struct sql_statement *statement, struct out *ret, struct sql_error *error)
{
    struct bytes format = sql_property(statement, "format");
    struct sql_place place = statement->name_place;
    sql_check_properties(statement, error);
    if (statement->table)
        sql_fail(error, place.at, place.end,
            "a table needs a PRIMARY KEY, so its columns must be declared");
    if (format.data && !word_equal(format, "json"))
        sql_fail(error, place.at, place.end,
            "the columns of the format %.*s can't be found in records: declare them",
            (int)format.len, (const char *)format.data);
    for (size_t i = 0; i < statement->property_count; i++) {
        const struct sql_property *property = &statement->properties[i];
        if (property->value.data == format.data || sql_names_topic(property->key))
            continue;
        out_printf(ret, ", %.*s = ", (int)property->key.len, (const char *)property->key.data);
        sql_literal_write(ret, property->value);
    }
    return !*error->text;
}

int sql_infer(const struct sql_source *source, struct bytes topic, struct bytes name,
    struct bytes properties, struct out *ret)
{
    struct sampling sampling = { 0 };
    arena_init(&sampling.arena, SQL_ARENA_MAX);
    int r = sql_each_newest(source, topic, add_record, &sampling);
    if (r == 0 && !sampling.records)
        r = -ENODATA;
    if (r == 0) {
        out_text(ret, "CREATE STREAM ");
        sql_name_write(ret, name);
        out_text(ret, " (");
        bool object = sampling.others <= sampling.records / INFER_RECORDS_PER_MISFIT &&
                      sql_shape_write_columns(ret, &sampling.shape);
        out_text(ret, object ? "" : "value VARCHAR");
        out_text(ret, ") WITH (topic = ");
        sql_literal_write(ret, topic);
        out_text(ret, object ? ", format = 'json'" : ", format = 'raw'");
        out_bytes(ret, properties.data, properties.len);
        out_text(ret, ")");
    }
    arena_done(&sampling.arena);
    return r;
}

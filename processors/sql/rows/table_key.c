/* table_key.c - see table_key.h. */
#include "processors/sql/rows/table_key.h"

#include <stdio.h>

#include "processors/sql/rows/writer.h"
#include "protocol/base/mem.h"

bool sql_keys_vary(const struct sql_relation *relation)
{
    if (relation->kind != RELATION_TABLE || relation->dialect_7 || relation->key_in_value ||
        !relation->key_count || relation->key_count > SQL_KEY_COLUMNS_MAX)
        return false;
    if (relation->key)
        return relation->key->format != FORMAT_KAFKA;
    size_t column = 0;
    while (!relation->definitions[column].key)
        column++;
    struct sql_type type = relation->columns[column].type;
    return relation->key_count > 1 || relation->json_key ||
           (type.kind != SQL_VARCHAR && type.kind != SQL_BYTES);
}

bool sql_write_canonical_key(struct out *out, const struct sql_relation *table, struct sql_row key)
{
    return sql_write_key(out, key.columns, key.values, key.count, table->json_key || table->key);
}

struct sql_key_reader *sql_key_reader_create(const struct sql_relation *table)
{
    struct sql_key_reader *keys = mem_zalloc(1, sizeof(*keys));
    keys->used = mem_zalloc(table->column_count + PSEUDO_COUNT, sizeof(*keys->used));
    for (size_t i = 0; i < table->column_count; i++)
        keys->used[i] = table->definitions[i].key;
    sql_reader_init(&keys->reader, table, keys->used);
    return keys;
}

void sql_key_reader_destroy(struct sql_key_reader *keys)
{
    if (!keys)
        return;
    sql_reader_done(&keys->reader);
    sql_scratch_done(&keys->scratch);
    out_done(&keys->canonical);
    mem_free(keys->used);
    mem_free(keys);
}

/* Append the canonical key of the values that were read. */
static bool write_values(struct sql_key_reader *keys)
{
    const struct sql_relation *table = keys->reader.relation;
    struct sql_value values[SQL_KEY_COLUMNS_MAX];
    struct sql_column columns[SQL_KEY_COLUMNS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < table->column_count; i++) {
        if (!keys->used[i])
            continue;
        columns[count] = table->columns[i];
        values[count++] = keys->reader.values[i];
        /* Such keys can differ in members that are not declared, and no join finds them. */
        if (value_is_null(keys->reader.values[i])) {
            (void)snprintf(
                keys->reader.error, sizeof(keys->reader.error), "a column of the key is NULL");
            return false;
        }
    }
    return sql_write_canonical_key(
        &keys->canonical, table, (struct sql_row){ columns, values, count });
}

struct bytes sql_key_reader_read(struct sql_key_reader *keys, const struct sql_record *record)
{
    keys->canonical.len = 0;
    sql_scratch_reset(&keys->scratch);
    keys->fits = sql_reader_read(&keys->reader, record, &keys->scratch) && write_values(keys);
    if (!record->key.data || keys->reader.status)
        return bytes_of(NULL, 0);
    if (!keys->fits) {
        *out_add(&keys->canonical, 1) = UINT8_MAX;
        out_bytes(&keys->canonical, record->key.data, record->key.len);
    }
    return bytes_or_empty(bytes_of(keys->canonical.data, keys->canonical.len));
}

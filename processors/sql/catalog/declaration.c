/* declaration.c - see declaration.h. */
#include "processors/sql/catalog/declaration.h"

#include "processors/sql/language/parse.h"
#include "processors/sql/language/relation.h"
#include "protocol/base/mem.h"

struct bytes declaration_topic(const struct sql_statement *statement)
{
    struct bytes topic =
        statement->topic.data ? statement->topic : sql_property(statement, "topic");
    return topic.data ? topic : statement->name;
}

static const struct sql_property *topic_property(const struct sql_statement *statement)
{
    for (size_t i = 0; i < statement->property_count; i++) {
        if (sql_names_topic(statement->properties[i].key))
            return &statement->properties[i];
    }
    return NULL;
}

/* Append the rest of a statement after its name, with this topic. */
static void write_rest(
    struct out *out, const struct sql_statement *statement, const char *text, struct bytes topic)
{
    const struct sql_property *named = topic_property(statement);
    size_t at = statement->name_place.end;
    size_t end = named                                    ? named->place.at
                 : statement->property_count              ? statement->properties[0].place.at
                 : statement->kind == STATEMENT_CREATE_AS ? at
                                                          : statement->place.end;
    out_bytes(out, text + at, end - at);
    out_text(out, statement->property_count ? "topic = " : " WITH (topic = ");
    sql_literal_write(out, topic);
    if (!named)
        out_text(out, statement->property_count ? ", " : ")");
    out_text(out, text + (named ? named->place.end : end));
}

void declaration_rename(char **text, struct bytes name, struct bytes topic)
{
    struct arena arena;
    struct sql_error ignored = { 0 };
    struct out out = { 0 };
    arena_init(&arena, SQL_ARENA_MAX);
    const struct sql_statement *statement = sql_parse(&arena, bytes_text(*text), &ignored);
    CHECK(statement); /* the catalog has only valid statements */
    out_bytes(&out, *text, statement->name_place.at);
    sql_name_write(&out, name);
    write_rest(&out, statement, *text, topic);
    mem_free(*text);
    *text = mem_strndup((const char *)out.data, out.len);
    out_done(&out);
    arena_done(&arena);
}

/* declaration.c - see declaration.h. */
#include "processors/sql/catalog/declaration.h"

#include "processors/sql/language/parse.h"
#include "processors/sql/language/relation.h"
#include "protocol/base/mem.h"

bool declaration_is_view(const char *text)
{
    struct arena arena;
    struct sql_error ignored = { 0 };
    arena_init(&arena, SQL_ARENA_MAX);
    const struct sql_statement *statement = sql_parse(&arena, bytes_text(text), &ignored);
    bool is_view = statement && statement->kind == STATEMENT_CREATE_VIEW;
    arena_done(&arena);
    return is_view;
}

char *declaration_topic(const char *text)
{
    struct arena arena;
    struct sql_error ignored = { 0 };
    char *topic = NULL;
    arena_init(&arena, SQL_ARENA_MAX);
    const struct sql_statement *statement = sql_parse(&arena, bytes_text(text), &ignored);
    if (statement && statement->name.data) {
        struct bytes named = sql_property(statement, "topic");
        named = named.data ? named : statement->name;
        topic = mem_strndup((const char *)named.data, named.len);
    }
    arena_done(&arena);
    return topic;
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
    struct out *out, const struct sql_statement *statement, const char *text, const char *topic)
{
    const struct sql_property *named = topic_property(statement);
    size_t at = statement->name_place.end;
    size_t end = named                                    ? named->place.at
                 : statement->property_count              ? statement->properties[0].place.at
                 : statement->kind == STATEMENT_CREATE_AS ? at
                                                          : statement->place.end;
    out_bytes(out, text + at, end - at);
    out_text(out, statement->property_count ? "topic = " : " WITH (topic = ");
    sql_literal_write(out, bytes_text(topic));
    if (!named)
        out_text(out, statement->property_count ? ", " : ")");
    out_text(out, text + (named ? named->place.end : end));
}

char *declaration_rename(const char *text, const char *name, const char *topic)
{
    struct arena arena;
    struct sql_error ignored = { 0 };
    struct out out = { 0 };
    arena_init(&arena, SQL_ARENA_MAX);
    const struct sql_statement *statement = sql_parse(&arena, bytes_text(text), &ignored);
    CHECK(statement); /* the catalog has only valid statements */
    out_bytes(&out, text, statement->name_place.at);
    sql_name_write(&out, bytes_text(name));
    write_rest(&out, statement, text, topic);
    char *result = mem_strndup((const char *)out.data, out.len);
    out_done(&out);
    arena_done(&arena);
    return result;
}

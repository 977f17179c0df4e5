/* catalog.c - see catalog.h. */
#include "processors/sql/catalog/catalog.h"

#include <stdio.h>

#include "processors/sql/catalog/declaration.h"
#include "processors/sql/language/as_of.h"
#include "processors/sql/language/dialect.h"
#include "processors/sql/language/eval.h"
#include "processors/sql/language/names.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "protocol/base/mem.h"
#include "protocol/text/nearest.h"

/* Parse a copy of a text, so that the entry's owner can change the text. */
static const struct sql_statement *parse_copy(struct sql_entry *entry, const char *text)
{
    entry->error = (struct sql_error){ 0 };
    if (!text || !*text)
        return NULL;
    return sql_parse(&entry->arena, sql_copy(&entry->arena, bytes_text(text)), &entry->error);
}

void sql_entry_parse(struct sql_entry *entry)
{
    arena_done(&entry->arena);
    arena_init(&entry->arena, SQL_ARENA_MAX);
    const struct sql_statement *declared = parse_copy(entry, entry->declaration);
    bool view = declared && declared->kind == STATEMENT_CREATE_VIEW;
    entry->kind = view                                          ? ENTRY_VIEW
                  : !entry->declaration || !*entry->declaration ? ENTRY_INSERT
                  : declared && declared->table                 ? ENTRY_TABLE
                                                                : ENTRY_STREAM;
    entry->topic = declared && !view ? declaration_topic(declared) : bytes_of(NULL, 0);
    entry->dialect_7 = entry->query && sql_is_dialect_7(bytes_text(entry->query));
    entry->statement = view ? declared : parse_copy(entry, entry->query);
}

void sql_entry_done(struct sql_entry *entry)
{
    arena_done(&entry->arena);
    mem_free(entry->name);
    mem_free(entry->declaration);
    mem_free(entry->query);
    mem_free(entry->processor);
}

bool sql_catalog_find(const struct sql_catalog *catalog, struct bytes name, struct sql_entry *ret)
{
    bool found = catalog->find(catalog->context, name, ret);
    if (found)
        sql_entry_parse(ret);
    return found;
}

/* ---- the names that a statement reads, also through views ------------------------------------ */

struct reading {
    struct arena arena;
    struct read_name {
        struct bytes name;
        struct sql_place place; /* of the name, or of the view in the statement that leads to it */
        bool declared;
        bool as_of; /* it is joined FOR SYSTEM_TIME AS OF */
    } * names;
    size_t count;
    struct sql_place view_place; /* while the names of a view are added */
};

static void add_name(void *context, const struct sql_from *from)
{
    struct reading *reading = context;
    if (from->schema.len || reading->count > SQL_FROM_MAX || reading->arena.used > SQL_TREE_MAX)
        return; /* the binder refuses so many */
    for (size_t i = 0; i < reading->count; i++) {
        if (!word_same(reading->names[i].name, from->name))
            continue;
        reading->names[i].as_of |= from->as_of != NULL;
        return;
    }
    *SQL_APPEND(&reading->arena, reading->names, reading->count) =
        (struct read_name){ sql_copy(&reading->arena, from->name),
            reading->view_place.end ? reading->view_place : from->place, .as_of = from->as_of };
}

/* Return whether the PRIMARY KEY of an entry lacks the ROW_NUMBER that its records' keys have.
 * Format 7 allowed a query in FROM only for ROW_NUMBER. */
static bool has_partial_key(const struct sql_entry *entry)
{
    if (entry->kind != ENTRY_TABLE || !entry->dialect_7 || !entry->statement)
        return false;
    const struct sql_query *query = entry->statement->query;
    return query->qualify || (query->from && query->from->query);
}

/* Append the declaration of a query's result without the words PRIMARY KEY. */
static void write_without_key(struct out *script, struct sql_entry *entry)
{
    struct bytes text = bytes_text(entry->declaration);
    struct sql_error ignored = { 0 };
    size_t count = 0, at = 0;
    const struct sql_token *tokens = sql_tokens(&entry->arena, text, &count, &ignored);
    for (size_t i = 1; tokens && i < count; i++) {
        if (tokens[i - 1].kind != TOKEN_WORD || !word_equal(tokens[i - 1].text, "primary") ||
            tokens[i].kind != TOKEN_WORD || !word_equal(tokens[i].text, "key"))
            continue;
        out_bytes(script, text.data + at, tokens[i - 1].at - at);
        at = tokens[i].end;
    }
    out_printf(script, "%s;\n", entry->declaration + at);
}

/* Find the names, and append their declarations to `script`, which may be NULL. With `true_keys`,
 * these have no PRIMARY KEY that differs from the records' key. The caller frees reading->arena. */
static void read_names(struct reading *reading, const struct sql_catalog *catalog,
    const struct sql_query *query, struct out *script, bool true_keys)
{
    *reading = (struct reading){ 0 };
    arena_init(&reading->arena, SQL_ARENA_MAX);
    sql_each_name(query, add_name, reading);
    for (size_t i = 0; i < reading->count; i++) {
        struct sql_entry entry;
        if (!sql_catalog_find(catalog, reading->names[i].name, &entry))
            continue;
        reading->names[i].declared = true;
        reading->view_place = reading->names[i].place;
        if (entry.kind == ENTRY_VIEW)
            sql_each_name(entry.statement->query, add_name, reading);
        bool writes = script && script->len <= SQL_TEXT_MAX; /* a longer script is refused */
        if (writes && true_keys && has_partial_key(&entry))
            write_without_key(script, &entry);
        else if (writes)
            out_printf(script, "%s;\n", entry.declaration);
        sql_entry_done(&entry);
    }
}

bool sql_catalog_reads(
    const struct sql_catalog *catalog, const struct sql_query *query, struct bytes name)
{
    struct reading reading;
    bool reads = false;
    read_names(&reading, catalog, query, NULL, false);
    for (size_t i = 0; i < reading.count; i++)
        reads |= word_same(reading.names[i].name, name);
    arena_done(&reading.arena);
    return reads;
}

static void keep_first(void *context, const struct sql_from *from)
{
    struct bytes *first = context;
    if (!first->data && !from->schema.len)
        *first = from->name;
}

char *sql_catalog_first_topic(const struct sql_catalog *catalog, const struct sql_query *query)
{
    struct sql_entry entry = { 0 }, next;
    struct bytes name = { 0 };
    for (size_t i = 0; query && i < SQL_FROM_MAX; i++) {
        sql_each_name(query, keep_first, &name);
        if (!name.data || !sql_catalog_find(catalog, name, &next))
            break;
        sql_entry_done(&entry);
        entry = next;
        query = entry.kind == ENTRY_VIEW ? entry.statement->query : NULL;
        name = entry.topic;
    }
    char *topic = name.data ? mem_strndup((const char *)name.data, name.len) : NULL;
    sql_entry_done(&entry);
    return topic;
}

/* ---- scripts --------------------------------------------------------------------------------- */

static void offer(void *nearest, const char *name)
{
    nearest_offer_bytes(nearest, bytes_text(name));
}

static void refuse_name(
    const struct sql_catalog *catalog, const struct read_name *name, struct sql_error *error)
{
    char wanted[NEAREST_NAME_MAX + 1];
    struct nearest nearest;
    (void)snprintf(wanted, sizeof(wanted), "%.*s", BYTES_ARG(name->name));
    nearest_init(&nearest, wanted);
    catalog->each(catalog->context, offer, &nearest);
    const char *best = nearest.best;
    sql_fail(error, name->place.at, name->place.end, "there is no stream, table or topic %s%s%s%s",
        wanted, best ? "; did you mean " : "", best ? best : "", best ? "?" : "");
}

static bool declare(const struct sql_catalog *catalog, const struct sql_statement *statement,
    bool true_keys, struct out *script, struct sql_error *error)
{
    struct reading reading;
    struct sql_entry target;
    if (statement->kind == STATEMENT_INSERT &&
        catalog->find(catalog->context, statement->name, &target)) {
        out_printf(script, "%s;\n", target.declaration);
        sql_entry_done(&target);
    }
    read_names(&reading, catalog, statement->query, script, true_keys);
    for (size_t i = 0; i < reading.count && !*error->text; i++) {
        const struct read_name *name = &reading.names[i];
        if (name->declared)
            continue;
        if (!catalog->has_topic(catalog->context, name->name))
            refuse_name(catalog, name, error);
        out_text(script, "CREATE TOPIC ");
        sql_name_write(script, name->name);
        out_text(script, ";\n");
    }
    arena_done(&reading.arena);
    return !*error->text;
}

bool sql_catalog_declare(const struct sql_catalog *catalog, const struct sql_statement *statement,
    struct out *script, struct sql_error *error)
{
    return declare(catalog, statement, false, script, error);
}

bool sql_catalog_script(const struct sql_catalog *catalog, const struct sql_entry *entry,
    struct out *script, struct sql_error *error)
{
    if (!entry->statement)
        *error = entry->error;
    bool made =
        entry->statement && declare(catalog, entry->statement, !entry->dialect_7, script, error);
    out_text(script, entry->query);
    return made;
}

/* Check the tables that a query joins FOR SYSTEM_TIME AS OF. Returns false after an error. */
static bool check_histories(
    const struct sql_catalog *catalog, const struct sql_query *query, struct sql_error *error)
{
    struct reading reading;
    read_names(&reading, catalog, query, NULL, false);
    for (size_t i = 0; i < reading.count; i++) {
        struct sql_entry entry;
        if (!reading.names[i].as_of || !sql_catalog_find(catalog, reading.names[i].name, &entry))
            continue;
        sql_check_history(entry.statement, reading.names[i].place, error);
        sql_entry_done(&entry);
    }
    arena_done(&reading.arena);
    return !*error->text;
}

bool sql_catalog_check(const struct sql_catalog *catalog, const struct sql_statement *statement,
    struct bytes text, int (*check)(struct bytes script, struct out *ret, struct sql_error *error),
    struct out *ret, struct sql_error *error)
{
    struct out script = { 0 };
    struct sql_place place = statement->place;
    bool declared = declare(catalog, statement, !sql_is_dialect_7(text), &script, error) &&
                    check_histories(catalog, statement->query, error);
    out_bytes(&script, text.data, text.len);
    if (declared && check(bytes_of(script.data, script.len), ret, error)) {
        uint32_t before = (uint32_t)script.len - (place.end - place.at);
        error->at = place.at + (error->at > before ? error->at - before : 0);
        error->end = place.at + (error->end > before ? error->end - before : 0);
    }
    out_done(&script);
    return !*error->text;
}

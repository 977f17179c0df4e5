/* catalog.c - see catalog.h. */
#include "processors/sql/catalog/catalog.h"

#include <stdio.h>

#include "processors/sql/language/eval.h"
#include "processors/sql/language/names.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "protocol/base/mem.h"
#include "protocol/text/nearest.h"

void sql_entry_done(struct sql_entry *entry)
{
    mem_free(entry->name);
    mem_free(entry->declaration);
    mem_free(entry->query);
    mem_free(entry->processor);
}

/* Append the declaration of a name. Returns false if it has no entry. */
static bool write_entry(const struct sql_catalog *catalog, struct bytes name, struct out *script)
{
    struct sql_entry entry;
    if (!catalog->find(catalog->context, name, &entry))
        return false;
    out_printf(script, "%s;\n", entry.declaration);
    sql_entry_done(&entry);
    return true;
}

struct declaring {
    const struct sql_catalog *catalog;
    struct out *script;
    struct sql_error *error;
    const struct sql_from *seen[SQL_FROM_MAX];
    size_t seen_count;
};

static void offer(void *nearest, const char *name)
{
    nearest_offer_bytes(nearest, bytes_text(name));
}

static void refuse_name(const struct declaring *declaring, const struct sql_from *from)
{
    char wanted[NEAREST_NAME_MAX + 1];
    struct nearest nearest;
    (void)snprintf(
        wanted, sizeof(wanted), "%.*s", (int)from->name.len, (const char *)from->name.data);
    nearest_init(&nearest, wanted);
    declaring->catalog->each(declaring->catalog->context, offer, &nearest);
    const char *best = nearest.best;
    sql_fail(declaring->error, from->place.at, from->place.end,
        "there is no stream, table or topic %s%s%s%s", wanted, best ? "; did you mean " : "",
        best ? best : "", best ? "?" : "");
}

static void declare(void *context, const struct sql_from *from)
{
    struct declaring *declaring = context;
    const struct sql_catalog *catalog = declaring->catalog;
    for (size_t i = 0; i < declaring->seen_count; i++) {
        if (word_same(declaring->seen[i]->name, from->name))
            return;
    }
    if (from->schema.len || *declaring->error->text)
        return;
    if (declaring->seen_count < SQL_FROM_MAX)
        declaring->seen[declaring->seen_count++] = from;
    if (write_entry(catalog, from->name, declaring->script))
        return;
    if (!catalog->has_topic(catalog->context, from->name)) {
        refuse_name(declaring, from);
        return;
    }
    out_text(declaring->script, "CREATE TOPIC ");
    sql_name_write(declaring->script, from->name);
    out_text(declaring->script, ";\n");
}

bool sql_catalog_declare(const struct sql_catalog *catalog, const struct sql_statement *statement,
    struct out *script, struct sql_error *error)
{
    struct declaring declaring = { catalog, script, error, { NULL }, 0 };
    if (statement->kind == STATEMENT_INSERT)
        (void)write_entry(catalog, statement->name, script);
    sql_each_name(statement->query, declare, &declaring);
    return !*error->text;
}

bool sql_catalog_script(const struct sql_catalog *catalog, const char *query, struct out *script,
    struct sql_error *error)
{
    struct arena arena;
    arena_init(&arena, SQL_ARENA_MAX);
    const struct sql_statement *statement = sql_parse(&arena, bytes_text(query), error);
    bool made = statement && sql_catalog_declare(catalog, statement, script, error);
    out_text(script, query);
    arena_done(&arena);
    return made;
}

bool sql_catalog_check(const struct sql_catalog *catalog, const struct sql_statement *statement,
    struct bytes text, int (*check)(struct bytes script, struct out *ret, struct sql_error *error),
    struct out *ret, struct sql_error *error)
{
    struct out script = { 0 };
    struct sql_place place = statement->place;
    bool declared = sql_catalog_declare(catalog, statement, &script, error);
    out_bytes(&script, text.data, text.len);
    if (declared && check(bytes_of(script.data, script.len), ret, error)) {
        uint32_t before = (uint32_t)script.len - (place.end - place.at);
        error->at = place.at + (error->at > before ? error->at - before : 0);
        error->end = place.at + (error->end > before ? error->end - before : 0);
    }
    out_done(&script);
    return !*error->text;
}

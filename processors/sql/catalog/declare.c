/* declare.c - see declare.h. */
#include "processors/sql/catalog/declare.h"

#include <stdio.h>

#include "processors/sql/language/eval.h"
#include "processors/sql/language/names.h"
#include "processors/sql/language/words.h"
#include "protocol/text/nearest.h"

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
    if (!catalog->declare(catalog->context, from->name, declaring->script))
        refuse_name(declaring, from);
}

bool sql_catalog_declare(const struct sql_catalog *catalog, const struct sql_query *query,
    struct out *script, struct sql_error *error)
{
    struct declaring declaring = { catalog, script, error, { NULL }, 0 };
    sql_each_name(query, declare, &declaring);
    return !*error->text;
}

void sql_catalog_topic(struct out *script, struct bytes name)
{
    out_text(script, "CREATE TOPIC ");
    sql_name_write(script, name);
    out_text(script, ";\n");
}

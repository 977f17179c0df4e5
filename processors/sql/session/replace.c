/* replace.c - see replace.h. */
#include "processors/sql/session/replace.h"

#include <errno.h>
#include <xxhash.h>

#include "processors/plugin/module.h"
#include "processors/sql/catalog/declaration.h"
#include "processors/sql/language/dialect.h"
#include "processors/sql/language/relation.h"
#include "processors/sql/live/module.h"
#include "protocol/base/mem.h"

/* Return the name of the entry and the processor of INSERT INTO ... SELECT. */
static char *insert_name(struct bytes text)
{
    struct bytes hint = bytes_text(SQL_DIALECT_7 " ");
    (void)sql_tasks_hint_take(&text);
    size_t from = bytes_begin_with(text, hint) ? hint.len : 0;
    return mem_printf(
        "insert-%016llx", (unsigned long long)XXH3_64bits(text.data + from, text.len - from));
}

char *sql_processor_name(const struct sql_statement *statement, struct bytes text)
{
    struct bytes name = statement->name;
    if (statement->kind == STATEMENT_INSERT)
        return insert_name(text);
    char *own = mem_strndup((const char *)name.data, name.len);
    if (module_name_valid(own, MODULE_NAME_MAX))
        return own;
    mem_free(own);
    return mem_printf("sql-%016llx", (unsigned long long)XXH3_64bits(name.data, name.len));
}

bool sql_find_replaced(const struct sql_catalog *catalog, const struct sql_statement *statement,
    struct bytes text, struct sql_entry *ret)
{
    char *insert = statement->kind == STATEMENT_INSERT ? insert_name(text) : NULL;
    bool found = (insert || statement->replace) &&
                 sql_catalog_find(catalog, insert ? bytes_text(insert) : statement->name, ret);
    mem_free(insert);
    return found;
}

bool sql_replaces_dialect_7(
    const struct sql_catalog *catalog, const struct sql_statement *statement, struct bytes text)
{
    struct sql_entry entry;
    if (!sql_find_replaced(catalog, statement, text, &entry))
        return false;
    bool old = entry.dialect_7;
    sql_entry_done(&entry);
    return old;
}

char *sql_replace_text(
    const struct sql_catalog *catalog, const struct sql_statement *statement, struct bytes text)
{
    struct sql_entry entry;
    char *result = mem_strndup((const char *)text.data, text.len);
    if (sql_property(statement, "topic").data ||
        !sql_catalog_find(catalog, statement->name, &entry))
        return result;
    if (*entry.query && entry.topic.data && !bytes_equal(statement->name, entry.topic))
        declaration_rename(&result, statement->name, entry.topic);
    sql_entry_done(&entry);
    return result;
}

int sql_replace_check(const struct sql_catalog *catalog, struct bytes name, const char *text,
    struct out *refusal, struct sql_error *error)
{
    struct sql_entry entry;
    struct out before = { 0 }, after = { 0 };
    if (!sql_catalog_find(catalog, name, &entry))
        return -ENOENT;
    struct sql_entry changed = { .query = mem_strdup(text) };
    sql_entry_parse(&changed);
    int r = *entry.query ? -EINVAL : -ENOENT;
    if (*entry.query && sql_catalog_script(catalog, &entry, &before, error) &&
        sql_catalog_script(catalog, &changed, &after, error))
        r = sql_module_check_change(
            bytes_of(before.data, before.len), bytes_of(after.data, after.len), refusal, error);
    out_done(&before);
    out_done(&after);
    sql_entry_done(&changed);
    sql_entry_done(&entry);
    return r;
}

/* Loads a script of continuous queries as a module. */
#include "processors/loaders/loader.h"
#include "processors/sql/language/dialect.h"
#include "processors/sql/live/module.h"

static int open_script(struct bytes text, struct loader_result *result)
{
    struct sql_module *script = NULL;
    int r = sql_module_open(&script, text, &result->module, result->error, sizeof(result->error));
    result->handle = script;
    return r;
}

static void close_script(void *handle)
{
    sql_module_close(handle);
}

const struct loader sql_loader = {
    .suffix = "sql",
    .setting = SQL_MODULE_KEY,
    .setting_help = "a script of queries",
    .open_text = open_script,
    .close = close_script,
    .upgrade = sql_in_dialect_7,
};

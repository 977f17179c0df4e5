/*
 * module.h - makes a module of processors from a script, so that the engine runs its queries like a
 * plugin.
 */
#ifndef SQL_MODULE_H
#define SQL_MODULE_H

#include <stdbool.h>

#include "processors/include/millrace/processor.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

struct sql_module;
struct sql_error;

/* The setting that holds the script if the broker loads the module as "builtin:sql". With it, the
 * processor can be loaded again without a file. */
#define SQL_MODULE_KEY "sql"

/* Read a script, and declare a processor for each of its queries. *ret_module is valid until
 * sql_module_close. Returns 0 or -EINVAL with a message in `error`. */
int sql_module_open(struct sql_module **ret, struct bytes text, const mr_module **ret_module,
    char *error, size_t error_size) MUST_CHECK;
/* Check a script, and append the declaration of its last query's output. Appends nothing for INSERT
 * INTO. Returns 0 or -EINVAL. The position in `error` refers to `text`. */
int sql_module_check(
    struct bytes text, struct out *declaration, struct sql_error *error) MUST_CHECK;
/*
 * For CREATE OR REPLACE: check whether the last query of `text` can continue with the state of the
 * query that runs under its name. `before` is the script of the running query, made in the same way
 * as `text`: the declarations that it needs, and its statement. Returns
 *     0        it can. Load the new script in place of the processor, which keeps its state and its
 *              position. Aggregates that are new at the end begin with the next record.
 *     -EEXIST  it can't. `refusal` gets the reason and the statement that builds the new query
 *              beside the running one. Nothing must be changed.
 *     -EINVAL  one of the scripts is not valid; see `error`.
 * Call sql_module_check first, as for CREATE. The processor itself also refuses the state of
 * another query: see shape.h.
 */
int sql_module_check_change(struct bytes before, struct bytes text, struct out *refusal,
    struct sql_error *error) MUST_CHECK;

/* A query of a script. */
struct sql_declared {
    const struct live_query *query;
    const char *name; /* of its processor */
    size_t place;     /* where its text begins, and its hint belongs */
    size_t count;     /* of the queries in the script */
};
/* Check a script as sql_module_check does, and call `each` for its queries. */
int sql_module_each(struct bytes text,
    void (*each)(void *context, const struct sql_declared *query), void *context,
    struct sql_error *error) MUST_CHECK;

/* Free the module, which may be NULL. */
void sql_module_close(struct sql_module *module);

#endif

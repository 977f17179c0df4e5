/*
 * script.h - a self-contained text of several statements: it declares everything that its queries
 * read.
 *
 * For each continuous query, the broker builds a script from the query and the declarations that it
 * needs. Users can write scripts too: `millrace process load FILE.sql` runs its queries.
 */
#ifndef SQL_SCRIPT_H
#define SQL_SCRIPT_H

#include "processors/sql/language/bind.h"

enum { SQL_SCRIPT_STATEMENTS_MAX = 1000 };

struct sql_script {
    struct arena arena;
    struct bytes text; /* a copy */
    const struct sql_relation **relations;
    size_t relation_count;
    struct sql_view {
        struct bytes name, text;
    } * views;
    size_t view_count;
    struct sql_statement **queries; /* CREATE ... AS SELECT, and INSERT INTO ... SELECT */
    size_t query_count;
    uint32_t *places; /* where each query begins in `text` */
    struct sql_prepared prepared;
};

/* Read a script. Returns 0 or -EINVAL. In both cases, the caller calls sql_script_done. The
 * position in `error` refers to script->text. */
int sql_script_read(
    struct sql_script *script, struct bytes text, struct sql_error *error) MUST_CHECK;
void sql_script_done(struct sql_script *script);
/* Find a relation that the script declares, or NULL. */
const struct sql_relation *sql_script_find(const struct sql_script *script, struct bytes name);
/* Return how many tasks a query has at most: the number in its hint or its property, or 1. */
int32_t sql_script_tasks(const struct sql_script *script, size_t index);
/* Return the partitions of the result in the hint of a query; -1 if it has none. */
int32_t sql_script_partitions(const struct sql_script *script, size_t index);

/* Return the name resolver for the script's relations and the system.* lists. */
struct sql_names sql_script_names(struct sql_script *script);

/* Append the declaration of the stream or table that a query writes. The query must be bound.
 * Returns false, with an error, if its columns can't be those of a stream or a table. */
bool sql_output_write(
    struct out *out, const struct sql_statement *statement, struct sql_error *error);

#endif

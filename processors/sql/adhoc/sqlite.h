/*
 * sqlite.h - runs a query by SQLite.
 *
 * SQLite accepts names and types loosely, so it never sees the text of the user. sqlite_text.c
 * generates SQL from the bound tree: relation i is t<i>, and its column j is c<j>. SQLite computes
 * only comparisons and logic itself. Every other subexpression becomes a call of a generated SQL
 * function f<n>, which evaluates the tree as scan.c does. Most aggregates become functions a<n>.
 * The relations are virtual tables (sqlite_table.c).
 *
 * A row for which an expression can't be computed is skipped. A SQL function can only return a
 * value or end the whole query. So the conditions of a SELECT also compute the expressions of its
 * result, and are false for such a row.
 */
#ifndef SQL_SQLITE_H
#define SQL_SQLITE_H

#include <sqlite3.h>

#include "processors/sql/adhoc/rows.h"
#include "processors/sql/rows/aggregate.h"

enum sqlite_site_kind {
    SITE_VALUE,     /* returns the expression's value; a failure ends the query */
    SITE_CONDITION, /* returns the expression's value; a failure skips the row */
    SITE_CHECK,     /* only checks that the expression can be computed; a failure skips the row */
    SITE_AGGREGATE,
};

/* A call site of one of our functions or aggregates in the generated SQL. */
struct sqlite_site {
    struct sqlite_query *query;
    struct sqlite_site *next;
    enum sqlite_site_kind kind;
    const struct sql_expr *of; /* the expression in the query */
    /* A copy of `of` in which parameters replace the leaves. The leaves are the parts that SQLite
     * computes: columns, aggregates and subqueries. */
    struct sql_expr *expr;
    const struct sql_expr **leaves;
    size_t leaf_count;
    struct sql_value *parameters;
    struct sql_aggregate aggregate;
    char name[16];
};

struct sqlite_query {
    struct sql_run *run;
    sqlite3 *db;
    sqlite3_stmt *statement;
    struct sql_value *values;
    struct sql_frame frame; /* used by the function that is running */
    struct out text;
    struct out entry; /* buffer for an entry of an aggregate's list */
    struct sqlite_site *sites;
    uint32_t site_count;
    struct sqlite_groups *groups; /* the results of subqueries: see sqlite_groups.c */
    uint32_t group_count;
    int status; /* the first error of a virtual table, as -errno, which SQLite would lose */
    char group_error[200]; /* why an aggregate of the current group can't be computed */
};

/* Write the query to query->text, and create its functions and virtual tables. */
void sqlite_write_query(struct sqlite_query *query, const struct sql_query *from);
void sqlite_write_expr(struct sqlite_query *query, const struct sql_expr *expr);
/* Compute a subquery with groups with scan.c, and write a SELECT of its result. Returns false if
 * SQLite must compute it. An error is in query->status. */
bool sqlite_write_groups(struct sqlite_query *query, const struct sql_query *of);
void sqlite_groups_done(struct sqlite_query *query);

/* ---- calls: sqlite_call.c -------------------------------------------------------------------- */

/* Return whether SQLite can't compute the expression itself. Its leaves (see sqlite_site.expr) are
 * not examined. */
bool sqlite_needs_call(const struct sql_expr *expr);
/* Write an expression as the call of a function. */
void sqlite_write_call(
    struct sqlite_query *query, const struct sql_expr *expr, enum sqlite_site_kind kind);
/* Write a condition; rows for which it can't be computed are skipped. */
void sqlite_write_condition(struct sqlite_query *query, const struct sql_expr *expr);
void sqlite_write_aggregate(struct sqlite_query *query, const struct sql_expr *expr);
/* Write conditions that skip the rows whose result can't be computed. `before` is written before
 * the first one, and AND before the others. */
void sqlite_write_row_checks(
    struct sqlite_query *query, const struct sql_query *from, const char *before);
/* Write HAVING. It also skips the groups whose result can't be computed. */
void sqlite_write_having(struct sqlite_query *query, const struct sql_query *from);

/* Create the function of a site. */
void sqlite_create_function(struct sqlite_site *site);
/* Declare the columns c0, c1, ... of a virtual table that SQLite connects, and then `more`, such as
 * ", items HIDDEN" or "". Returns a code of SQLite. */
int sqlite_declare_columns(sqlite3 *db, size_t count, const char *more);
/* Create the virtual table of a relation: r<index>, or u<index> for UNNEST. */
void sqlite_create_table(
    struct sqlite_query *query, const struct sql_from *from, const struct sql_needed *needed);

/* Convert a value from SQLite, or to SQLite. A text from sqlite_get points into `from`. */
struct sql_value sqlite_get(sqlite3_value *from, struct sql_type type);
void sqlite_return(sqlite3_context *to, struct sql_value value, struct sql_type type);

#endif

/*
 * run.h - runs an ad-hoc query: a SELECT that ends.
 *
 * It reads the records that its topics have when it begins. Common queries (one relation with
 * WHERE, GROUP BY, ORDER BY and LIMIT) run on several threads, in scan.c. SQLite runs all others,
 * and those whose groups or rows need more memory than allowed: it keeps them in temporary files.
 * Even then scan.c computes the subqueries with groups. Both engines give the same result. Only the
 * list of an aggregate such as COLLECT_LIST must fit into memory.
 */
#ifndef SQL_RUN_H
#define SQL_RUN_H

#include <stdatomic.h>

#include "processors/sql/adhoc/source.h"
#include "processors/sql/language/bind.h"

enum { SQL_THREADS_MAX = 16 };
#define SQL_MEMORY_DEFAULT ((size_t)64 << 20)

enum sql_engine {
    ENGINE_ANY,
    ENGINE_SCAN,   /* refuse the queries that it can't run; for tests */
    ENGINE_SQLITE, /* run all queries; for tests */
};

struct sql_run {
    /* Set by the caller. */
    const struct sql_source *source;
    const struct sql_query *query; /* bound: see bind.h */
    struct arena *arena;
    size_t memory_max; /* for groups and rows that are being sorted */
    /* What the user sets to change memory_max, for example "--memory"; for messages. Or NULL. */
    const char *memory_option;
    int threads; /* 0: as many as the machine has CPUs */
    int64_t now_ms;
    enum sql_engine engine;
    atomic_bool cancelled; /* set it to let the query end with -ECANCELED */
    /* Take a row of the result. Called on the thread of sql_run_next. Returns false if this is
     * enough for now. */
    bool (*row)(void *context, const struct sql_value *values);
    void *context;

    /* ---- results ---- */
    atomic_uint_fast64_t records; /* that were read */
    /* Records that did not fit, and rows and groups whose result could not be computed. All of them
     * are skipped. */
    atomic_uint_fast64_t misfits;
    char misfit[200]; /* the reason for the first of them */
    char error[SQL_ERROR_SIZE];

    /* ---- private ---- */
    atomic_size_t memory;
    atomic_flag misfit_lock;
    const struct sql_run *outer; /* the run of which this is a part, or NULL */
    struct sql_scan *scan;
    struct sqlite_query *sqlite;
};

/* Compute the next rows, and pass them to `row`, until that returns false. The first call begins
 * the query. Returns 1 if there may be more rows, 0 at the end, -ECANCELED, or another -errno with
 * a message in `error`. The calls may come from different threads, one after the other. */
int sql_run_next(struct sql_run *run) MUST_CHECK;
/* Free what the query uses. Call it also after an error. */
void sql_run_done(struct sql_run *run);

/* ---- for the files of this folder ------------------------------------------------------------ */

/* Return whether scan.c can run the query. */
bool sql_scan_fits(const struct sql_query *query);
/* Return whether scan.c runs a subquery, whose result SQLite then reads. */
bool sql_scan_fits_subquery(const struct sql_query *query);
/* Begin the query. -E2BIG: it needs more memory than it may have; no row was passed on then. */
int sql_scan_open(struct sql_run *run) MUST_CHECK;
int sql_scan_next(struct sql_run *run) MUST_CHECK;
void sql_scan_close(struct sql_run *run);
int sqlite_query_open(struct sql_run *run) MUST_CHECK;
int sqlite_query_next(struct sql_run *run) MUST_CHECK;
void sqlite_query_close(struct sql_run *run);
/* Return whether the query must end. */
static inline bool sql_run_cancelled(const struct sql_run *run)
{
    return atomic_load(&run->cancelled) || (run->outer && atomic_load(&run->outer->cancelled));
}
/* Set the message of an error, and return `status`. */
int sql_run_fails(struct sql_run *run, int status, const char *format, ...) PRINTF_LIKE(3, 4);
/* Count memory that the query uses. Returns false if that is more than it may have. */
bool sql_run_takes_memory(struct sql_run *run, size_t size);
/* Set the message that a part of the query needs more memory than it may have. Returns -ENOMEM. */
int sql_run_lacks_memory(struct sql_run *run, const char *what, size_t limit);
/* Count a record or a row that is skipped. */
void sql_run_misfit(struct sql_run *run, const char *reason);
#define SQL_ELEMENT_MISFIT "an element of an array has another type than declared"

#endif

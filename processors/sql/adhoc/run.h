/*
 * run.h - runs an ad-hoc query: a SELECT that ends.
 *
 * It reads the records that its topics have when it begins. Common queries (one relation with
 * WHERE, GROUP BY, ORDER BY and LIMIT) run on several threads, in scan.c. The operators of
 * operators/ run all other queries. They also take over when groups or rows exceed the memory
 * limit, because they can move them to a temporary file. Even then scan.c computes the subqueries
 * with groups. Both engines give the same result. Only the list of an aggregate such as
 * COLLECT_LIST must fit into memory.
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
    ENGINE_SCAN,      /* use only scan.c, and refuse other queries; for tests */
    ENGINE_OPERATORS, /* use the operators for all queries; for tests */
};

struct sql_run {
    /* Set by the caller. */
    const struct sql_source *source;
    const struct sql_query *query; /* bound: see bind.h */
    struct arena *arena;
    size_t memory_max; /* for groups and rows that are being sorted */
    /* The name of the option that sets memory_max, such as "--memory", for messages. May be
     * NULL. */
    const char *memory_option;
    int threads; /* 0: as many as the machine has CPUs */
    int64_t now_ms;
    enum sql_engine engine;
    atomic_bool cancelled; /* set it to let the query end with -ECANCELED */
    /* Receives a result row, on the thread of sql_run_next. Returns false to pause the query. */
    bool (*row)(void *context, const struct sql_value *values);
    void *context;

    /* ---- results ---- */
    atomic_uint_fast64_t records; /* number of records read */
    /* The number of skipped items: records that do not match the declared columns, and rows or
     * groups whose result could not be computed. */
    atomic_uint_fast64_t misfits;
    char misfit[200]; /* why the first item was skipped */
    char error[SQL_ERROR_SIZE];

    /* ---- private ---- */
    atomic_size_t memory;
    atomic_flag misfit_lock;
    const struct sql_run *outer; /* for a subquery: the enclosing run; otherwise NULL */
    struct sql_scan *scan;
    struct sql_plan *plan;
    /* Where the topics of a plan ended when it began, so that all its relations see the same. */
    struct sql_topic_end {
        struct sql_topic_end *next;
        struct bytes topic;
        struct sql_offsets *partitions;
        size_t count;
    } * ends;
};

/* Compute the next rows, and pass them to run->row until that returns false. The first call starts
 * the query. Returns 1 if there may be more rows, and 0 at the end. Errors are -ECANCELED, or
 * another -errno with a message in run->error. Different threads may call this, one at a time. */
int sql_run_next(struct sql_run *run) MUST_CHECK;
/* Free what the query uses. Call it also after an error. */
void sql_run_done(struct sql_run *run);

/* ---- for the files of this folder ------------------------------------------------------------ */

/* Return whether scan.c can run the query. */
bool sql_scan_fits(const struct sql_query *query);
/* Start the query. Returns -E2BIG, before any row is passed on, if it exceeds its memory limit. */
int sql_scan_open(struct sql_run *run) MUST_CHECK;
int sql_scan_next(struct sql_run *run) MUST_CHECK;
void sql_scan_close(struct sql_run *run);
/* Return whether the query must end. */
static inline bool sql_run_cancelled(const struct sql_run *run)
{
    return atomic_load(&run->cancelled) || (run->outer && atomic_load(&run->outer->cancelled));
}
/* Return where a topic ended when the query began, or NULL if that was not noted. */
const struct sql_topic_end *sql_run_topic_end(const struct sql_run *run, struct bytes topic);
/* Set the message of an error, and return `status`. */
int sql_run_fails(struct sql_run *run, int status, const char *format, ...) PRINTF_LIKE(3, 4);
/* Add `size` to the query's memory use. Returns false if that exceeds the limit. */
bool sql_run_takes_memory(struct sql_run *run, size_t size);
/* Set the error that `what` needs more than `limit` bytes of memory. Returns -ENOMEM. */
int sql_run_lacks_memory(struct sql_run *run, const char *what, size_t limit);
/* Count a record or a row that is skipped. */
void sql_run_misfit(struct sql_run *run, const char *reason);
#define SQL_ELEMENT_MISFIT "an element of an array has another type than declared"

#endif

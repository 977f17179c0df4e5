/* live_cases.h - makes random queries, and records for them, from a seed. */
#ifndef TESTS_UNIT_PROCESSORS_SQL_LIVE_LIVE_CASES_H
#define TESTS_UNIT_PROCESSORS_SQL_LIVE_LIVE_CASES_H

#include "protocol/base/random.h"
#include "tests/unit/processors/sql/sql_test.h"

enum live_form {
    LIVE_ROWS,          /* rows of a stream */
    LIVE_GROUPS,        /* GROUP BY */
    LIVE_WINDOWS,       /* GROUP BY with tumbling or hopping windows */
    LIVE_SESSIONS,      /* GROUP BY with sessions */
    LIVE_TOP_ROWS,      /* ROW_NUMBER() over rows */
    LIVE_TOP_GROUPS,    /* ROW_NUMBER() over the groups of a window */
    LIVE_STREAM_JOIN,   /* two streams */
    LIVE_TABLE_ROWS,    /* rows of tables */
    LIVE_TABLE_GROUPS,  /* GROUP BY over tables */
    LIVE_RESULT_ROWS,   /* rows of the result of another query */
    LIVE_RESULT_GROUPS, /* GROUP BY over such a result */
    LIVE_TOP_CHANGES,   /* ROW_NUMBER() over rows that change */
    LIVE_NESTED,        /* queries over subqueries: nested_cases.h */
    LIVE_FORMS
};

struct live_case {
    enum live_form form;
    struct sql_topics topics;
    struct out select; /* the query, for both engines */
    struct out inner;  /* the query whose result is the table w; or empty */
    bool table;        /* its result is a table */
    const char *emit;  /* " EMIT FINAL" and the like, or "" */
    bool global;       /* aggregates without GROUP BY */
};

/* The declarations of all streams and tables that the queries use. */
extern const char live_declarations[];
extern const char *const live_form_names[LIVE_FORMS];

void live_case_make(struct live_case *ret, uint64_t seed);
/* Make a query that can have several tasks. Its records can be late, its aggregates can depend on
 * their order, and a row of a record can fail after others were added. */
void live_case_make_parallel(struct live_case *ret, uint64_t seed);
void live_case_done(struct live_case *made);

#endif

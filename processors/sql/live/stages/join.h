/* join.h - the stage that joins the rows of two stages: join_plan.c makes it, join.c runs it. */
#ifndef SQL_STAGE_JOIN_H
#define SQL_STAGE_JOIN_H

#include "processors/sql/live/stages/build.h"

/* Where the key of a joined row comes from. */
enum stage_join_key {
    JOIN_KEY_NONE,
    JOIN_KEY_EQUAL, /* the values that must be equal, except for times */
    JOIN_KEY_LEFT,  /* the key of the left row; if there is none, that of the right row */
    JOIN_KEY_RIGHT, /* the key of the right row */
    JOIN_KEY_BOTH,
};

/* All expressions read the joined row, which has the columns of the left row first. */
struct stage_join {
    struct stage stage;
    struct stage_join_side {
        size_t first;            /* its first column in the joined row */
        struct sql_expr **equal; /* the values that must equal those of the other side */
        /* No partner comes after the time `expr` + `ms`, for each of these. */
        struct stage_join_bound {
            const struct sql_expr *expr;
            int64_t ms;
        } * bounds;
        size_t bound_count;
        /* The column of the joined row that orders the stored rows; or NO_SLOT. A row of the other
         * side finds its partners from the first limit to the second. Their `expr` can be NULL. */
        size_t time_slot;
        struct stage_join_bound limits[2];
        bool outer;   /* a row without a partner is in the result */
        bool waits;   /* such a row is emitted at its deadline, and not at once */
        bool expires; /* each row has a deadline */
    } sides[2];
    size_t equal_count;
    size_t key_count; /* the first ones of the equal values, which are no times */
    struct stage_conditions rest;
    enum stage_join_key key;
    int64_t grace_ms;
};

extern const struct stage_ops stage_join_ops;

#endif

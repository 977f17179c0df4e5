/* moments.h - the means and sums of squared deviations of pairs of numbers, for VARIANCE, CORR and
 * the like. They are updated as by Welford and Chan, so large means do not cancel digits. */
#ifndef SQL_MOMENTS_H
#define SQL_MOMENTS_H

#include "processors/sql/language/eval.h"

/* The means are relative to the origins, which are the first pair. */
enum { ORIGIN_Y, ORIGIN_X, MEAN_Y, MEAN_X, SQUARES_Y, SQUARES_X, PRODUCTS, MOMENT_COUNT };
enum { SQL_MOMENTS_SIZE = 1 + 8 + MOMENT_COUNT * 16 }; /* of their entry in a list */

/* A zeroed struct has no pairs. An aggregate with one argument uses y. */
struct sql_moments {
    int64_t count;
    long double of[MOMENT_COUNT];
};

/* Add an entry of a list: one or two sortable numbers, or what sql_moments_write has written. */
void sql_moments_add(struct sql_moments *moments, struct bytes entry);
void sql_moments_write(const struct sql_moments *moments, uint8_t to[SQL_MOMENTS_SIZE]);
/* Return the value of an aggregate; NULL if it is not defined for these pairs. */
struct sql_value sql_moments_value(const struct sql_moments *moments, enum sql_aggregate_kind kind);

#endif

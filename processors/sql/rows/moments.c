/*
 * moments.c - see moments.h.
 *
 * They are stored as u8 0 | u64 count | for each moment: two doubles, whose sum it is. No sortable
 * value begins with 0.
 */
#include "processors/sql/rows/moments.h"

#include <math.h>

#include "processors/sql/rows/writer.h"

static void merge(struct sql_moments *to, const struct sql_moments *from)
{
    if (!to->count) {
        *to = *from;
        return;
    }
    long double share = (long double)from->count / (long double)(to->count + from->count);
    long double weight = (long double)to->count * share;
    long double dy = (from->of[ORIGIN_Y] - to->of[ORIGIN_Y]) + (from->of[MEAN_Y] - to->of[MEAN_Y]);
    long double dx = (from->of[ORIGIN_X] - to->of[ORIGIN_X]) + (from->of[MEAN_X] - to->of[MEAN_X]);
    to->count += from->count;
    to->of[MEAN_Y] += dy * share;
    to->of[MEAN_X] += dx * share;
    to->of[SQUARES_Y] += from->of[SQUARES_Y] + dy * dy * weight;
    to->of[SQUARES_X] += from->of[SQUARES_X] + dx * dx * weight;
    to->of[PRODUCTS] += from->of[PRODUCTS] + dy * dx * weight;
}

void sql_moments_add(struct sql_moments *moments, struct bytes entry)
{
    struct sql_moments other = { .count = 1 };
    struct sql_value pair[2] = { value_double(0), value_double(0) };
    if (entry.len == SQL_MOMENTS_SIZE) {
        other.count = (int64_t)le_get64(entry.data + 1);
        for (size_t i = 0; i < MOMENT_COUNT; i++) {
            double parts[2];
            memcpy(parts, entry.data + 9 + i * sizeof(parts), sizeof(parts));
            other.of[i] = (long double)parts[0] + (long double)parts[1];
        }
    } else {
        struct sql_scratch unused = { 0 };
        bool valid = sql_read_sortable(entry, &unused, pair, entry.len > SQL_NUMBER_SIZE ? 2 : 1);
        sql_scratch_done(&unused);
        if (!valid)
            return;
        other.of[ORIGIN_Y] = (long double)pair[0].d;
        other.of[ORIGIN_X] = (long double)pair[1].d;
        if (!isfinite(pair[0].d) || !isfinite(pair[1].d))
            other.of[SQUARES_Y] = other.of[SQUARES_X] = other.of[PRODUCTS] = (long double)NAN;
    }
    merge(moments, &other);
}

void sql_moments_write(const struct sql_moments *moments, uint8_t to[SQL_MOMENTS_SIZE])
{
    to[0] = 0;
    le_put64(to + 1, (uint64_t)moments->count);
    for (size_t i = 0; i < MOMENT_COUNT; i++) {
        double parts[2] = { (double)moments->of[i], 0 };
        if (isfinite(parts[0]))
            parts[1] = (double)(moments->of[i] - (long double)parts[0]);
        memcpy(to + 9 + i * sizeof(parts), parts, sizeof(parts));
    }
}

/* Return a quotient, or NULL if the divisor is 0. */
static struct sql_value quotient(long double a, long double b, bool takes_root)
{
    if (b == 0)
        return value_null();
    return value_double((double)(takes_root ? sqrtl(a / b) : a / b));
}

struct sql_value sql_moments_value(const struct sql_moments *moments, enum sql_aggregate_kind kind)
{
    const long double *of = moments->of;
    bool sample =
        kind == AGGREGATE_VAR_SAMP || kind == AGGREGATE_STDDEV_SAMP || kind == AGGREGATE_COVAR_SAMP;
    long double count = (long double)(moments->count - (sample && moments->count));
    if (kind <= AGGREGATE_STDDEV_POP)
        return quotient(of[SQUARES_Y], count, kind >= AGGREGATE_STDDEV_SAMP);
    if (kind <= AGGREGATE_COVAR_POP)
        return quotient(of[PRODUCTS], count, false);
    if (kind == AGGREGATE_CORR)
        return quotient(of[PRODUCTS], sqrtl(of[SQUARES_Y] * of[SQUARES_X]), false);
    if (kind == AGGREGATE_REGR_SLOPE || of[SQUARES_X] == 0)
        return quotient(of[PRODUCTS], of[SQUARES_X], false);
    long double y = of[ORIGIN_Y] + of[MEAN_Y], x = of[ORIGIN_X] + of[MEAN_X];
    return value_double((double)(y - of[PRODUCTS] / of[SQUARES_X] * x));
}

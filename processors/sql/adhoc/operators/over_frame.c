/* over_frame.c - see over_frame.h. */
#include "processors/sql/adhoc/operators/over_frame.h"

#include "processors/sql/adhoc/operators/row.h"
#include "processors/sql/language/decimal.h"
#include "processors/sql/time/calendar.h"

/* The value of ORDER BY, or the number of the peer group, at which a frame begins or ends. */
struct target {
    bool groups, real;
    sql_wide exact;
    double d;
    int beyond; /* -1 or 1 if it is less or greater than any sql_wide */
};

static struct target target_of(
    const struct sql_over *over, const struct sql_bound *bound, const struct sql_value *head)
{
    struct target target = { .groups = over->unit == FRAME_GROUPS };
    struct sql_value value = head[target.groups ? OVER_GROUP : OVER_KEY];
    struct sql_value offset = bound->offset->constant;
    int sign = bound->kind == BOUND_FOLLOWING ? 1 : -1;
    if (!target.groups && over->order->descending)
        sign = -sign;
    target.real = value.tag == VALUE_DOUBLE;
    if (target.real) {
        target.d = value.d + sign * offset.d;
    } else if (bound->offset->type.kind == SQL_MONTHS &&
               over->order->expr->type.kind != SQL_MONTHS) {
        target.beyond = calendar_add(value.i, sign * offset.i, UNIT_MONTH, &value.i) ? 0 : sign;
        target.exact = value.i;
    } else if (__builtin_add_overflow(
                   sql_decimal_get(value), sign * sql_decimal_get(offset), &target.exact)) {
        target.beyond = sign;
    }
    return target;
}

/* Return whether a row comes before the target (-1), has its value (0), or comes after it (1). */
static int compare(
    const struct sql_over *over, const struct target *target, const struct sql_value *head)
{
    struct sql_value value = head[target->groups ? OVER_GROUP : OVER_KEY];
    int order = -target->beyond;
    if (value_is_null(value))
        return over->order->nulls_first ? -1 : 1;
    if (target->real)
        order = value_compare(value, value_double(target->d));
    else if (!order)
        order = (sql_decimal_get(value) > target->exact) - (sql_decimal_get(value) < target->exact);
    return !target->groups && over->order->descending ? -order : order;
}

/* Return whether a row is before the edge. */
static bool is_before(struct over_edge *edge, const struct over_partition *partition,
    const struct target *target, uint64_t number)
{
    struct sql_value head[OVER_HEAD];
    const struct stored_row *row = row_cursor_at(edge->cursor, partition->rows, number);
    if (!row)
        return false;
    (void)row_unpack(row->row.data, head, OVER_HEAD);
    int order = compare(edge->over, target, head);
    return order < 0 || (order == 0 && edge->is_end);
}

static uint64_t find_by_value(
    struct over_edge *edge, const struct sql_bound *bound, const struct over_partition *partition)
{
    struct target target = target_of(edge->over, bound, partition->head);
    /* A later time can have an earlier target, because several days map to the last of a month. */
    while (bound->offset->type.kind == SQL_MONTHS && edge->at &&
           !is_before(edge, partition, &target, edge->at - 1))
        edge->at--;
    while (is_before(edge, partition, &target, edge->at))
        edge->at++;
    return edge->at;
}

uint64_t over_edge_find(struct over_edge *edge, const struct over_partition *partition)
{
    const struct sql_over *over = edge->over;
    const struct sql_bound *bound = edge->is_end ? &over->end : &over->start;
    uint64_t peers = edge->is_end ? partition->peers_end : partition->peers_start;
    if (!over->framed)
        return edge->is_end ? peers : 0;
    if (bound->kind == BOUND_FIRST || bound->kind == BOUND_LAST)
        return bound->kind == BOUND_FIRST ? 0 : partition->count;
    if (over->unit == FRAME_ROWS) {
        sql_wide offset = bound->kind == BOUND_CURRENT ? 0 : bound->offset->constant.i;
        sql_wide at = (sql_wide)partition->current + edge->is_end +
                      (bound->kind == BOUND_PRECEDING ? -offset : offset);
        return at < 0 ? 0 : at > partition->count ? partition->count : (uint64_t)at;
    }
    if (bound->kind == BOUND_CURRENT ||
        (over->unit == FRAME_RANGE && value_is_null(partition->head[OVER_KEY])))
        return peers;
    return find_by_value(edge, bound, partition);
}

/*
 * row.c - see row.h.
 *
 * A value is a byte with its tag, then the 8 bytes of a number, or u16 flags | u32 length | text.
 */
#include "processors/sql/adhoc/operators/row.h"

enum { NUMBER_SIZE = 9, TEXT_HEAD = 7 };

void row_pack(struct out *out, const struct sql_value *values, size_t count)
{
    for (const struct sql_value *value = values; value < values + count; value++) {
        bool text = value->tag == VALUE_TEXT, null = value->tag == VALUE_NULL;
        uint8_t *to = out_add(out, null ? 1 : text ? TEXT_HEAD + (size_t)value->n : NUMBER_SIZE);
        *to = (uint8_t)value->tag;
        if (text) {
            le_put16(to + 1, value->flags);
            le_put32(to + 3, value->n);
            memcpy(to + TEXT_HEAD, value->p, value->n);
        } else if (!null) {
            le_put64(to + 1, (uint64_t)value->i);
        }
    }
}

const uint8_t *row_unpack(const uint8_t *at, struct sql_value *ret, size_t count)
{
    for (struct sql_value *value = ret; value < ret + count; value++) {
        if (*at == VALUE_NULL) {
            *value = value_null();
            at++;
        } else if (*at == VALUE_TEXT) {
            *value = value_text(at + TEXT_HEAD, le_get32(at + 3));
            value->flags = le_get16(at + 1);
            at += TEXT_HEAD + (size_t)value->n;
        } else {
            *value = (struct sql_value){ .i = (int64_t)le_get64(at + 1), .tag = *at };
            at += NUMBER_SIZE;
        }
    }
    return at;
}

struct row_slot *row_slot_new(
    struct executor *executor, const struct sql_value **row, size_t width, const bool *used)
{
    struct row_slot *slot = executor_alloc(executor, 1, sizeof(*slot));
    slot->row = row;
    slot->restored = executor_alloc(executor, width, sizeof(*slot->restored));
    slot->columns = executor_alloc(executor, width, sizeof(*slot->columns));
    for (uint32_t i = 0; i < width; i++) {
        if (!used || used[i])
            slot->columns[slot->count++] = i;
    }
    return slot;
}

void row_slots_add(struct executor *executor, struct row_slots *slots, struct row_slot *slot)
{
    struct row_slot **items = executor_alloc(executor, slots->count + 1, sizeof(*items));
    for (size_t i = 0; i < slots->count; i++) /* earlier copies of the list stay as they are */
        items[i] = slots->items[i];
    items[slots->count++] = slot;
    slots->items = items;
}

struct row_slots row_slots_of(struct executor *executor, struct row_slot *slot)
{
    struct row_slots slots = { 0 };
    row_slots_add(executor, &slots, slot);
    return slots;
}

void row_slots_write(const struct row_slots *slots, struct out *out)
{
    for (size_t i = 0; i < slots->count; i++) {
        const struct row_slot *slot = slots->items[i];
        for (size_t j = 0; j < slot->count; j++)
            row_pack(out, &(*slot->row)[slot->columns[j]], 1);
    }
}

void row_slots_read(const struct row_slots *slots, const uint8_t *at)
{
    for (size_t i = 0; i < slots->count; i++) {
        const struct row_slot *slot = slots->items[i];
        for (size_t j = 0; j < slot->count; j++)
            at = row_unpack(at, &slot->restored[slot->columns[j]], 1);
        *slot->row = slot->restored;
    }
}

void row_slots_clear(const struct row_slots *slots)
{
    for (size_t i = 0; i < slots->count; i++) {
        const struct row_slot *slot = slots->items[i];
        for (size_t j = 0; j < slot->count; j++)
            slot->restored[slot->columns[j]] = value_null();
        *slot->row = slot->restored;
    }
}

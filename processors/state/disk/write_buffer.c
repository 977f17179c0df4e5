/*
 * See write_buffer.h. A write is stored as: length of the key, length of the value, key, value.
 *
 * The keys of a store often begin alike, and comparing them where they lie would miss the CPU cache
 * each time. So the sort is a multikey quicksort on copies of 7 bytes of each key.
 */
#include "processors/state/disk/write_buffer.h"

#include "protocol/base/mem.h"
#include "protocol/base/random.h"

enum { HEAD_SIZE = 8, DIGIT_BYTES = 7, DIGIT_MORE = 8 };
#define DELETED UINT32_MAX /* as the length of a value */

struct item {
    /* 7 bytes of the key, padded with zeros; then how many there are, or DIGIT_MORE */
    uint64_t digit;
    const uint8_t *write;
};

/* Items whose keys have the same first `depth` bytes. Their digits are those at `depth`. */
struct part {
    struct item *items;
    size_t count, depth;
};

void write_buffer_add(
    struct write_buffer *buffer, uint16_t prefix, struct bytes key, struct bytes value)
{
    uint8_t *head = out_add(&buffer->data, HEAD_SIZE + sizeof(prefix));
    le_put32(head, (uint32_t)(sizeof(prefix) + key.len));
    le_put32(head + 4, value.data ? (uint32_t)value.len : DELETED);
    be_put16(head + HEAD_SIZE, prefix);
    out_bytes(&buffer->data, key.data, key.len);
    out_bytes(&buffer->data, value.data, value.data ? value.len : 0);
    buffer->count++;
}

static struct bytes key_of(const uint8_t *write)
{
    return bytes_of(write + HEAD_SIZE, le_get32(write));
}

static struct bytes value_of(const uint8_t *write)
{
    uint32_t len = le_get32(write + 4);
    return len == DELETED ? bytes_of(NULL, 0) : bytes_of(bytes_end(key_of(write)), len);
}

static void load_digits(struct part part)
{
    for (size_t i = 0; i < part.count; i++) {
        struct bytes key = key_of(part.items[i].write);
        size_t left = key.len - part.depth;
        uint8_t digit[8] = { 0 };
        if (left > DIGIT_BYTES)
            memcpy(digit, key.data + part.depth, sizeof(digit));
        else
            memcpy(digit, key.data + part.depth, left);
        digit[DIGIT_BYTES] = left > DIGIT_BYTES ? DIGIT_MORE : (uint8_t)left;
        part.items[i].digit = be_get64(digit);
    }
}

/* Move the items with a digit below `limit` to the front, and return their number. */
static size_t move_to_front(struct item *items, size_t count, uint64_t limit)
{
    size_t front = 0;
    for (size_t i = 0; i < count; i++) { /* without a branch, which could not be predicted */
        struct item item = items[i];
        items[i] = items[front];
        items[front] = item;
        front += item.digit < limit;
    }
    return front;
}

/* Split a part around one of its digits, and return the pieces that are not empty, the greatest
 * keys first. Of several writes of a key, only the last is kept. */
static size_t split(struct part part, uint64_t pivot, struct part ret[3])
{
    size_t less = move_to_front(part.items, part.count, pivot), count = 0;
    struct part equal = { part.items + less, 0, part.depth + DIGIT_BYTES };
    equal.count = move_to_front(equal.items, part.count - less, pivot + 1);
    if (less + equal.count < part.count)
        ret[count++] =
            (struct part){ equal.items + equal.count, part.count - less - equal.count, part.depth };
    if ((uint8_t)pivot != DIGIT_MORE) {
        for (; equal.count > 1; equal.count--) {
            if (equal.items[equal.count - 1].write > equal.items[0].write)
                equal.items[0] = equal.items[equal.count - 1];
        }
    } else if (equal.count > 1) {
        load_digits(equal);
    }
    ret[count++] = equal;
    if (less)
        ret[count++] = (struct part){ part.items, less, part.depth };
    return count;
}

void write_buffer_each(const struct write_buffer *buffer,
    bool (*each)(void *context, struct bytes key, struct bytes value), void *context)
{
    struct item *items = mem_alloc((buffer->count + 1) * sizeof(*items));
    const uint8_t *write = buffer->data.data;
    for (size_t i = 0; i < buffer->count; i++) {
        items[i].write = write;
        write = bytes_end(key_of(write)) + value_of(write).len;
    }
    struct random random = random_seeded(buffer->count);
    struct part *stack = NULL;
    size_t capacity = 0, height = buffer->count > 0;
    mem_grow(stack, &capacity, 1);
    stack[0] = (struct part){ items, buffer->count, 0 };
    load_digits(stack[0]);
    while (height) {
        struct part part = stack[--height];
        if (part.count > 1) {
            mem_grow(stack, &capacity, height + 3);
            uint64_t pivot = part.items[random_u64(&random) % part.count].digit;
            height += split(part, pivot, stack + height);
            continue;
        }
        if (part.items + 4 < items + buffer->count)
            __builtin_prefetch(part.items[4].write);
        if (!each(context, key_of(part.items->write), value_of(part.items->write)))
            break;
    }
    mem_free(stack);
    mem_free(items);
}

void write_buffer_done(struct write_buffer *buffer)
{
    out_done(&buffer->data);
    *buffer = (struct write_buffer){ 0 };
}

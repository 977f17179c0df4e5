/* Combines the records of a window. See window_value.h. */
#include "processors/state/windows/window_value.h"

#include <errno.h>

#include "protocol/base/mem.h"

int window_acc_merge(const mr_store_decl *decl, struct out *to, bool first, struct bytes other)
{
    if (first) {
        to->len = 0;
        out_bytes(to, other.data, other.len);
        return 0;
    }
    size_t len = to->len;
    (void)out_add(to, other.len); /* makes room for both */
    mr_acc acc = {
        .size = sizeof(acc), .p = (char *)to->data, .n = len, .max = to->len, .data = decl->data
    };
    int verdict = decl->merge(&acc, (mr_buf){ (const char *)other.data, other.len });
    to->len = acc.n <= acc.max ? acc.n : len;
    return verdict == MR_OK && acc.n <= acc.max ? 0 : -ECANCELED;
}

/* ---- sums ------------------------------------------------------------------------------------ */

void window_sum_init(
    struct window_sum *sum, const mr_store_decl *decl, int64_t block_ms, int64_t offset_ms)
{
    *sum = (struct window_sum){ .decl = decl, .block_ms = block_ms, .offset_ms = offset_ms };
    /* An empty accumulator needs an aligned address, too. */
    out_grow(&sum->current, 1);
    out_grow(&sum->earlier, 1);
}

void window_sum_done(struct window_sum *sum)
{
    out_done(&sum->current);
    out_done(&sum->earlier);
}

static void end_block(struct window_sum *sum)
{
    struct bytes block = bytes_of(sum->current.data, sum->current.len);
    sum->failed |= window_acc_merge(sum->decl, &sum->earlier, !sum->has_earlier, block) != 0;
    sum->has_earlier = true;
}

void window_sum_add(struct window_sum *sum, int64_t start, const struct window_value *value)
{
    bool first = !sum->found;
    sum->found = true;
    sum->value.home = value->home;
    if (sum->decl->kind != MR_STORE_WINDOW) {
        if (window_number_add(sum->decl->kind, &sum->value.number, value->number, first))
            sum->value.number = value->number < 0 ? INT64_MIN : INT64_MAX;
        return;
    }
    int64_t block = sum->block_ms ? (start - sum->offset_ms + sum->block_ms) / sum->block_ms : 0;
    if (!first && block != sum->block) {
        end_block(sum);
        first = true;
    }
    sum->block = block;
    sum->failed |= window_acc_merge(sum->decl, &sum->current, first, value->acc) != 0;
}

bool window_sum_end(struct window_sum *sum)
{
    if (sum->has_earlier)
        end_block(sum);
    const struct out *acc = sum->has_earlier ? &sum->earlier : &sum->current;
    if (sum->decl->kind == MR_STORE_WINDOW)
        sum->value.acc = bytes_of(acc->data, acc->len);
    return sum->found;
}

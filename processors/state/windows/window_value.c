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

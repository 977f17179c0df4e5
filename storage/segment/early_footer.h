/*
 * early_footer.h - builds the footer of a segment while write-back writes the segment's batches.
 * This saves the finalizer from reading the segment again.
 *
 * A segment has an early footer only if this process has written the segment from its first byte.
 * There are at most EARLY_FOOTERS_MAX early footers, each of at most 512 KiB. At that limit, a new
 * segment evicts the footer of a segment that was not written for EARLY_FOOTER_IDLE_MS.
 *
 * While a write-back job uses the segment, only that job accesses the footer.
 */
#ifndef STORAGE_SEGMENT_EARLY_FOOTER_H
#define STORAGE_SEGMENT_EARLY_FOOTER_H

#include <sys/uio.h>

#include "protocol/base/list.h"
#include "storage/segment/footer.h"

struct segment;

enum { EARLY_FOOTERS_MAX = 32, EARLY_FOOTER_IDLE_MS = 10000 };

struct early_footers {
    struct list by_age; /* struct early_footer, least recently written first */
    uint32_t count;
};

void early_footers_init(struct early_footers *all);
/*
 * Return the early footer to which write-back adds the segment's next batches. Creates one for an
 * empty segment if there is room. Returns NULL if the segment has no early footer.
 */
struct footer *early_footer_continue(
    struct early_footers *all, struct segment *segment, int64_t now_ns);
/* Add written batches to the footer. Each iovec holds one batch. Runs in the worker pool. */
void early_footer_add(struct footer *footer, const struct iovec *batches, int count);
/* Move the segment's early footer, which covers all its batches, to *ret. The caller must still
 * call footer_finish. Returns false if the segment has no early footer. */
bool early_footer_take(struct early_footers *all, struct segment *segment, struct footer *ret);
/* Free the footer of the segment, if it has one. */
void early_footer_drop(struct early_footers *all, struct segment *segment);

#endif

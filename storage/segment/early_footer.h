/*
 * early_footer.h - the footer of a segment, built while write-back writes its batches. Then the
 * finalizer does not have to read the segment again.
 *
 * A segment has an early footer only if write-back has written it from its first byte since the
 * start. At most EARLY_FOOTERS_MAX segments have one, each of at most 512 KiB. A new segment evicts
 * one that was not written for EARLY_FOOTER_IDLE_MS.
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
/* Return the footer for the next batches that are written to the segment, or NULL. */
struct footer *early_footer_continue(
    struct early_footers *all, struct segment *segment, int64_t now_ns);
/* Add batches that were written, one in each element of `batches`. Runs in the worker pool. */
void early_footer_add(struct footer *footer, const struct iovec *batches, int count);
/* If the segment has a footer of all its batches, move it to *ret and return true. The footer is
 * not finished. Afterwards the segment has no early footer. */
bool early_footer_take(struct early_footers *all, struct segment *segment, struct footer *ret);
/* Free the footer of the segment, if it has one. */
void early_footer_drop(struct early_footers *all, struct segment *segment);

#endif

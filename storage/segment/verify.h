/*
 * verify.h - verifies that a segment file contains what was written. Runs in worker threads.
 *
 * If the footer is loaded, the bytes are verified with its hashes of 64 KiB each (extents), which
 * cover everything. Otherwise batches are verified one by one. The checksum of a batch covers most
 * of it. The other header fields must match what is known: the magic number, the length (the next
 * batch must follow), the base offset (offsets have no gaps) and the leader epoch (the log knows
 * the epoch of each offset).
 *
 * If there is damage, the verifier finds out which batches are damaged, and searches for the next
 * valid batch after them. Each header contains the length of its batch, and so leads to the next
 * header. A batch is accepted if the headers after it lead exactly to a known location: the next
 * index entry or the end of the segment. If there is no such batch, everything before this location
 * counts as damaged.
 */
#ifndef STORAGE_SEGMENT_VERIFY_H
#define STORAGE_SEGMENT_VERIFY_H

#include "storage/segment/epochs.h"
#include "storage/segment/footer.h"
#include "storage/segment/scan.h"
#include "storage/segment/verified_ranges.h"

enum {
    VERIFY_WINDOW = 256 * 1024,
    /* After damage, a batch is normally accepted only if the headers after it lead to a known batch
     * boundary. More damage can prevent that. Then this many valid batches in a row suffice. */
    VERIFY_CHAIN = 8,
};

struct verifier {
    /* Input, set by the caller. */
    const struct segment_reader *reader;
    const struct index *index; /* its entries are locations where batches start; may be NULL */
    const uint64_t *extents;   /* hashes of the footer, or NULL to verify batch by batch */
    const struct epoch_start *epochs;
    size_t epoch_count;
    /* Results, which verify_done frees. */
    struct verified_ranges verified;
    /* Private to verify.c. */
    uint8_t *window;
    uint64_t window_at;
    bool headers_only; /* read only small pieces of the file, because only headers are needed */
    size_t window_len;
};

/* Free everything inside. Accepts a zeroed verifier. */
void verify_done(struct verifier *verifier);

/* Verify the bytes from *limit to `until`. A batch must start at `location`, and the bytes from
 * there to *limit must be verified already.
 *
 * Without damage, raises *limit to the end of the verified bytes, which may be after `until`, and
 * sets ret_damage->end_position to 0. With damage, fills *ret_damage and sets *limit to the start
 * of the damage, but not below `location`. *limit may also have risen after a disk error. */
int verify_more(struct verifier *verifier, const struct batch_location *location, uint64_t until,
    uint64_t *limit, struct damage *ret_damage) MUST_CHECK;
/* Verify the whole file batch by batch and fill the footer. Call footer_init first. -EBADMSG: the
 * file is damaged. Then `verified` contains all damages, and the footer can't be used. */
int verify_all(struct verifier *verifier, struct footer *footer) MUST_CHECK;
/* Build an index of the whole file from the headers of its batches. Skips damage and adds it to
 * `verified`. */
int verify_index(struct verifier *verifier, uint32_t step, struct index *ret) MUST_CHECK;

#endif

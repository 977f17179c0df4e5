/*
 * nearest.h - finds the known name that a mistyped name probably means.
 */
#ifndef PROTOCOL_TEXT_NEAREST_H
#define PROTOCOL_TEXT_NEAREST_H

#include "protocol/base/bytes.h"

/* The maximum length of a name in bytes. Longer names are never suggested. */
enum { NEAREST_NAME_MAX = 128 };

struct nearest {
    const char *wanted;
    const char *best; /* the most similar name so far; NULL: none is similar */
    size_t best_distance;
    char copy[NEAREST_NAME_MAX + 1]; /* holds `best` if it came from nearest_offer_bytes */
};

/* Start to look for the known name that is most similar to `wanted`, which must stay valid until
 * the last nearest_offer. */
void nearest_init(struct nearest *nearest, const char *wanted);
/*
 * Offer a known name as a suggestion for `wanted`. `name` becomes the best name if its edit
 * distance is within the limit and lower than that of all earlier names. The limit is a third of
 * the length of `wanted`, but at least 2; it is 1 if `wanted` has fewer than three characters.
 * A swap of two neighbouring characters counts as one edit, and so does a difference in letter case
 * only. If `wanted` has at least three characters and is a prefix of `name`, that is one edit too.
 */
void nearest_offer(struct nearest *nearest, const char *name);
/* Like nearest_offer, but copy the name if it becomes the best one. */
void nearest_offer_bytes(struct nearest *nearest, struct bytes name);

/* Return the edit distance of two names, ignoring letter case. Returns SIZE_MAX if a name is empty
 * or too long. */
size_t nearest_changes(const char *a, const char *b);

#endif

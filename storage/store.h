/*
 * store.h - the key-value store: entries in memory, ordered by (kind, key), each with the position
 * (lsn) of its last change. storage.h has the functions for other folders (store_get, store_each).
 *
 * This module keeps only the data in memory. Write batches and checkpoints make it durable.
 */
#ifndef STORAGE_STORE_H
#define STORAGE_STORE_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/cursor.h"
#include "protocol/base/tree.h"
#include "storage/storage.h"

enum { STORE_KINDS = 64 }; /* all values of enum store_kind are smaller */

struct store {
    struct tree tree;
    size_t bytes;                    /* size of all keys and values, in bytes */
    uint64_t delete_lsn;             /* lsn of the newest deletion */
    uint64_t deletions[STORE_KINDS]; /* lsn of the newest deletion of each kind; 0: none */
    struct store_size sizes[STORE_KINDS];
};

struct store_entry {
    struct tree_node node;
    uint64_t lsn;
    uint8_t *value;
    uint32_t value_len, value_capacity;
    uint32_t key_len;
    uint16_t kind;
    uint8_t key[];
};

void store_init(struct store *store);
void store_done(struct store *store);

static inline struct bytes store_entry_key(const struct store_entry *entry)
{
    return bytes_of(entry->key, entry->key_len);
}
static inline struct bytes store_entry_value(const struct store_entry *entry)
{
    return bytes_of(entry->value, entry->value_len);
}

/* Return the entry, valid until the next put, or NULL. */
const struct store_entry *store_find(const struct store *store, uint16_t kind, struct bytes key);
/* store_at returns the first entry of the kind with a key ≥ `key`. store_next returns the first one
 * with a key > `key`. Both return NULL if there is no such entry. */
const struct store_entry *store_at(const struct store *store, uint16_t kind, struct bytes key);
const struct store_entry *store_next(const struct store *store, uint16_t kind, struct bytes key);
/* Set an entry, or delete it if value.data is NULL. Copies key and value. Returns the lsn of the
 * entry that was replaced or deleted, or 0. */
uint64_t store_put(
    struct store *store, uint16_t kind, struct bytes key, struct bytes value, uint64_t lsn);

/*
 * Append all entries and the newest deletions to `out`:
 *   count u64, and for each entry:
 *     kind u16, lsn u64, key length u32, value length u32, key, value
 *   count u16, and for each kind with a deletion:
 *     kind u16, lsn u64
 */
void store_save(const struct store *store, struct out *out);
/* Read the output of store_save and call `each` for each entry. `each` must add the entry to the
 * store, for example with storage_apply. An error of `each` ends the loading and is returned.
 * `end_lsn` is the position of the checkpoint. Set `without_lsn` for the old format without lsns;
 * the entries then get ascending lsns up to `end_lsn`.
 * Returns -EUCLEAN if the data is malformed or an lsn is above `end_lsn`. */
int store_load(struct store *store, struct cursor *cursor, uint64_t end_lsn, bool without_lsn,
    int (*each)(void *context, uint16_t kind, struct bytes key, struct bytes value, uint64_t lsn),
    void *context) MUST_CHECK;

#endif

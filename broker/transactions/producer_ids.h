/*
 * producer_ids.h - allocates producer ids. The same id is never returned twice, not even after a
 * crash.
 *
 * Ids come from blocks. Before the first id of a block is used, the start of the next block is
 * stored (STORE_PRODUCER_IDS). A response with an id waits until this is durable. After a restart
 * the rest of the last block stays unused, which does no harm: there are 2^63 ids.
 */
#ifndef BROKER_TRANSACTIONS_PRODUCER_IDS_H
#define BROKER_TRANSACTIONS_PRODUCER_IDS_H

#include <stdint.h>

#include "protocol/base/check.h"

struct broker;
struct producer_ids;

enum { PRODUCER_IDS_BLOCK = 1000 };

/* Creates the allocator, and reads the start of the next block from the store. The broker must
 * outlive the allocator. Returns -EBADMSG if the stored value is damaged. */
int producer_ids_create(struct producer_ids **ret_ids, struct broker *broker) MUST_CHECK;
/* Frees the allocator. Does nothing for NULL. */
void producer_ids_destroy(struct producer_ids *ids);
/* Sets `ret_id` to the next id, and `ret_lsn` to the log position that must be durable before a
 * response with this id is sent. Returns -ERANGE if no ids are left. Otherwise returns the result
 * of commit_run, such as -EAGAIN if the write-ahead log is full. */
int producer_ids_next(struct producer_ids *ids, int64_t *ret_id, uint64_t *ret_lsn) MUST_CHECK;

#endif

/*
 * See producer_ids.h.
 *
 * The store holds one key, "next", whose value is 8 bytes little-endian: the first id of the next
 * block. The ids from `next` up to `end` belong to the current block and are free.
 */
#include "broker/transactions/producer_ids.h"

#include <errno.h>

#include "broker/persistence/commit.h"
#include "broker/request/broker.h"
#include "protocol/base/mem.h"

struct producer_ids {
    struct broker *broker;
    int64_t next, end;
    uint64_t lsn; /* log position at which the current block was stored */
};

static const struct bytes next_block_key = { (const uint8_t *)"next", 4 };

int producer_ids_create(struct producer_ids **ret_ids, struct broker *broker)
{
    struct bytes value;
    int64_t from = 0;
    if (store_get(broker->storage, STORE_PRODUCER_IDS, next_block_key, &value, NULL)) {
        if (value.len != 8 || le_get64(value.data) > INT64_MAX)
            return -EBADMSG;
        from = (int64_t)le_get64(value.data);
    }
    struct producer_ids *ids = mem_zalloc(1, sizeof(*ids));
    ids->broker = broker;
    ids->next = ids->end = from;
    *ret_ids = ids;
    return 0;
}

void producer_ids_destroy(struct producer_ids *ids)
{
    mem_free(ids);
}

static int block_allocate(struct producer_ids *ids)
{
    if (ids->end > INT64_MAX - PRODUCER_IDS_BLOCK)
        return -ERANGE;
    uint8_t value[8];
    struct bytes ignored;
    le_put64(value, (uint64_t)(ids->end + PRODUCER_IDS_BLOCK));
    struct commit *commit = commit_create_background(ids->broker);
    write_batch_put(
        &commit->writes, STORE_PRODUCER_IDS, next_block_key, bytes_of(value, sizeof(value)));
    int error = commit_run(commit);
    if (error)
        return error;
    CHECK(store_get(ids->broker->storage, STORE_PRODUCER_IDS, next_block_key, &ignored, &ids->lsn));
    ids->next = ids->end;
    ids->end += PRODUCER_IDS_BLOCK;
    return 0;
}

int producer_ids_next(struct producer_ids *ids, int64_t *ret_id, uint64_t *ret_lsn)
{
    int error = ids->next == ids->end ? block_allocate(ids) : 0;
    if (error)
        return error;
    *ret_id = ids->next++;
    *ret_lsn = ids->lsn;
    return 0;
}

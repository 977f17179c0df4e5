/* See committed_offset.h. */
#include "broker/persistence/committed_offset.h"

#include "broker/persistence/mutation.h"
#include "storage/storage.h"

/* The value, little-endian:
 *
 *     i64 offset | i32 leader epoch | i64 commit ms | optional fields | metadata
 *
 * Two bits of the commit time show which optional fields follow it. Bit 63: i64 expire_ms, since
 * format 5 of the data directory. Bit 62: u64 pending_lsn (the LSN of the TxnOffsetCommit), since
 * format 6. The flag `held` is stored as expire_ms = OFFSET_HELD_MS. */
enum { OFFSET_VALUE_SIZE = 20, OFFSET_EXPIRE_SIZE = 8, OFFSET_PENDING_SIZE = 8 };
#define OFFSET_EXPIRES (UINT64_C(1) << 63)
#define OFFSET_PENDING (UINT64_C(1) << 62)
#define OFFSET_HELD_MS (INT64_MAX - 1)

static int64_t stored_expire_ms(const struct committed_offset *offset)
{
    if (offset->held)
        return OFFSET_HELD_MS;
    return offset->expire_ms == OFFSET_HELD_MS ? INT64_MAX : offset->expire_ms;
}

void committed_offset_value(struct out *value, const struct committed_offset *offset)
{
    le_put64(out_add(value, 8), (uint64_t)offset->offset);
    le_put32(out_add(value, 4), (uint32_t)offset->leader_epoch);
    uint64_t commit_ms = offset->commit_ms > 0 ? (uint64_t)offset->commit_ms : 0;
    int64_t expire_ms = stored_expire_ms(offset);
    le_put64(out_add(value, 8),
        commit_ms | (expire_ms ? OFFSET_EXPIRES : 0) | (offset->pending_lsn ? OFFSET_PENDING : 0));
    if (expire_ms)
        le_put64(out_add(value, OFFSET_EXPIRE_SIZE), (uint64_t)expire_ms);
    if (offset->pending_lsn)
        le_put64(out_add(value, OFFSET_PENDING_SIZE), offset->pending_lsn);
    out_bytes(value, offset->metadata.data, offset->metadata.len);
}

void committed_offset_put(struct write_batch *writes, struct bytes group, const struct uuid *topic,
    int32_t partition, const struct committed_offset *offset)
{
    struct out key = { 0 }, value = { 0 };
    group_partition_key(&key, group, topic, partition);
    committed_offset_value(&value, offset);
    write_batch_put(
        writes, STORE_OFFSET, bytes_of(key.data, key.len), bytes_of(value.data, value.len));
    out_done(&key);
    out_done(&value);
}

bool committed_offset_decode(struct bytes value, struct committed_offset *ret_offset)
{
    if (value.len < OFFSET_VALUE_SIZE)
        return false;
    uint64_t commit_ms = le_get64(value.data + 12);
    bool expires = commit_ms & OFFSET_EXPIRES, pending = commit_ms & OFFSET_PENDING;
    size_t pending_at = OFFSET_VALUE_SIZE + (expires ? OFFSET_EXPIRE_SIZE : 0);
    size_t size = pending_at + (pending ? OFFSET_PENDING_SIZE : 0);
    if (value.len < size)
        return false;
    *ret_offset = (struct committed_offset){
        .offset = (int64_t)le_get64(value.data),
        .leader_epoch = (int32_t)le_get32(value.data + 8),
        .commit_ms = (int64_t)(commit_ms & ~(OFFSET_EXPIRES | OFFSET_PENDING)),
        .expire_ms = expires && !MUTANT(OWN_EXPIRY_TIME_LOST)
                         ? (int64_t)le_get64(value.data + OFFSET_VALUE_SIZE)
                         : 0,
        .pending_lsn = pending ? le_get64(value.data + pending_at) : 0,
        .metadata = bytes_of(value.data + size, value.len - size),
    };
    ret_offset->held = ret_offset->expire_ms == OFFSET_HELD_MS;
    if (ret_offset->held)
        ret_offset->expire_ms = 0;
    return true;
}

uint64_t committed_offset_commit_lsn(struct bytes value, uint64_t lsn)
{
    struct committed_offset offset;
    bool pending = committed_offset_decode(value, &offset) && offset.pending_lsn;
    return pending ? offset.pending_lsn : lsn;
}

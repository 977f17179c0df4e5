/* See lost_records.h. */
#include "broker/groups/lost_records.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "broker/persistence/commit.h"
#include "broker/persistence/committed_offset.h"
#include "broker/request/broker.h"
#include "protocol/text/c_locale.h"
#include "storage/storage.h"

enum { LOG_LINES_MAX = 100 }; /* further offsets are lowered without being logged */

struct lowering {
    struct broker *broker;
    struct commit *commit; /* NULL until the first offset is lowered */
    size_t count;
};

/* Lower the committed offset of this row if it is after the end of the partition's log. */
static bool offset_lower(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct lowering *lowering = context;
    struct storage *storage = lowering->broker->storage;
    struct group_partition place;
    struct committed_offset offset;
    if (!group_partition_parse(key, &place) || !committed_offset_decode(value, &offset))
        return true;
    const struct topic *topic = storage_topic_by_id(storage, &place.id.topic_id);
    const struct log *log = topic ? topic_log(topic, place.id.partition) : NULL;
    if (!log || log->virtual_ops || offset.offset <= log->end_offset)
        return true;
    if (!lowering->commit)
        lowering->commit = commit_create_background(lowering->broker);
    if (lowering->count++ < LOG_LINES_MAX)
        platform_log(lowering->broker->platform, LOG_WARNING,
            "group %.*s: committed offset %" PRId64 " of %s-%" PRId32
            " is after the end of the log, whose last records are lost; it is lowered to %" PRId64,
            (int)place.group.len, (const char *)place.group.data, offset.offset, topic->name,
            place.id.partition, log->end_offset);
    offset.offset = log->end_offset;
    offset.leader_epoch = -1; /* unknown: the old value was the epoch of a lost record */
    committed_offset_put(
        &lowering->commit->writes, place.group, &place.id.topic_id, place.id.partition, &offset);
    return true;
}

void lost_records_lower_offsets(struct broker *broker)
{
    struct lowering lowering = { .broker = broker };
    store_each(broker->storage, STORE_OFFSET, bytes_of("", 0), offset_lower, &lowering);
    if (!lowering.commit)
        return;
    int status = commit_run(lowering.commit);
    platform_log(broker->platform, LOG_WARNING,
        "%zu committed offsets were after the end of their log, whose last records are lost; %s%s",
        lowering.count, status < 0 ? "they could not be lowered: " : "they were lowered",
        status < 0 ? c_strerror(-status) : "");
}

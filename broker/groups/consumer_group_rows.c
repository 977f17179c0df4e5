/*
 * The rows of a consumer group in the store: one for the group and one for each member. Numbers are
 * little-endian.
 *
 *   group    u8 GROUP_CONSUMER | u8 format (1) | i32 epoch | i32 assignment epoch
 *            u64 topics hash | i64 state_since_ms
 *   member   u8 format (1) | u8 state | i32 epoch | i32 previous epoch | i32 rebalance timeout (ms)
 *            text instance id | text rack id | text client id | text client host
 *            text regex | text assignor | names
 *            partitions assigned | partitions revoking | partitions target
 *            u8 1 if the member speaks the classic protocol, else 0; after a 1 follow:
 *              i32 session timeout (ms) | u32 protocols, each: text name, blob metadata
 *
 * These functions define the formats of fields: group_put_blob (text, blob), name_list_put (names),
 * partition_set_put (partitions).
 *
 * Deadlines are not stored: after a start every member gets a full session timeout. The topics that
 * match regular expressions are not stored either: the first heartbeat finds them again.
 */
#include <errno.h>
#include <string.h>

#include "broker/groups/consumer_group.h"
#include "protocol/base/cursor.h"
#include "protocol/base/mem.h"

enum { GROUP_ROW_FORMAT = 1, MEMBER_ROW_FORMAT = 1 };

#define NS_PER_MS INT64_C(1000000)

static void member_row_put_classic(struct out *out, const struct consumer_classic *classic)
{
    out_u8(out, classic != NULL);
    if (!classic)
        return;
    out_u32(out, (uint32_t)classic->session_timeout_ms);
    out_u32(out, (uint32_t)classic->protocol_count);
    for (size_t i = 0; i < classic->protocol_count; i++) {
        group_put_blob(out, bytes_text_or_null(classic->protocols[i].name));
        group_put_blob(out, classic->protocols[i].metadata);
    }
}

static void member_row_put(struct out *out, const struct consumer_member *member)
{
    out_u8(out, MEMBER_ROW_FORMAT);
    out_u8(out, (uint8_t)member->state);
    out_u32(out, (uint32_t)member->epoch);
    out_u32(out, (uint32_t)member->previous_epoch);
    out_u32(out, (uint32_t)member->rebalance_timeout_ms);
    group_put_blob(out, bytes_text_or_null(member->instance_id));
    group_put_blob(out, bytes_text_or_null(member->rack_id));
    group_put_blob(out, bytes_text_or_null(member->client_id));
    group_put_blob(out, bytes_text_or_null(member->client_host));
    group_put_blob(out, bytes_text_or_null(member->regex));
    group_put_blob(out, bytes_text_or_null(member->assignor));
    name_list_put(out, &member->names);
    partition_set_put(out, &member->assigned);
    partition_set_put(out, &member->revoking);
    partition_set_put(out, &member->target);
    member_row_put_classic(out, member->classic);
}

void consumer_group_save(struct group *base, const struct group_rows *rows, bool all)
{
    struct consumer_group *group = consumer_group_from(base);
    struct out out = { 0 };
    if (all || group->changed) {
        out_u8(&out, GROUP_CONSUMER);
        out_u8(&out, GROUP_ROW_FORMAT);
        out_u32(&out, (uint32_t)group->epoch);
        out_u32(&out, (uint32_t)group->assignment_epoch);
        out_u64(&out, group->topics_hash);
        out_u64(&out, (uint64_t)base->state_since_ms);
        rows->put_group(rows->context, bytes_of(out.data, out.len));
    }
    list_foreach (node, &group->removed_members)
        rows->put_member(rows->context, list_entry(node, struct consumer_removed_member, link)->id,
            (struct bytes){ 0 });
    list_foreach (node, &group->members) {
        const struct consumer_member *member = list_entry(node, struct consumer_member, link);
        if (!all && !member->changed)
            continue;
        out.len = 0;
        member_row_put(&out, member);
        rows->put_member(rows->context, member->id, bytes_of(out.data, out.len));
    }
    out_done(&out);
}

void consumer_group_saved(struct group *base)
{
    struct consumer_group *group = consumer_group_from(base);
    group->changed = false;
    for (struct list *node; (node = list_first(&group->removed_members));)
        consumer_removed_member_free(list_entry(node, struct consumer_removed_member, link));
    list_foreach (node, &group->members)
        list_entry(node, struct consumer_member, link)->changed = false;
}

int consumer_group_row_parse(struct bytes row, struct consumer_group_row *ret_row)
{
    struct cursor cursor = cursor_of(row);
    uint8_t kind = cursor_u8(&cursor), format = cursor_u8(&cursor);
    ret_row->epoch = cursor_i32(&cursor);
    ret_row->assignment_epoch = cursor_i32(&cursor);
    ret_row->topics_hash = cursor_u64(&cursor);
    ret_row->state_since_ms = cursor_i64(&cursor);
    return cursor.bad || cursor.left || kind != GROUP_CONSUMER || format != GROUP_ROW_FORMAT ||
                   ret_row->epoch < 0 || ret_row->assignment_epoch < 0 ||
                   ret_row->assignment_epoch > ret_row->epoch
               ? -EBADMSG
               : 0;
}

int consumer_group_load(struct group *base, struct bytes row, int64_t now)
{
    struct consumer_group *group = consumer_group_from(base);
    struct consumer_group_row read;
    int status = consumer_group_row_parse(row, &read);
    group->epoch = read.epoch;
    group->assignment_epoch = read.assignment_epoch;
    group->topics_hash = read.topics_hash;
    base->state_since_ms = read.state_since_ms;
    group->changed = false;
    /* No topic view ever has the version UINT64_MAX, so the next heartbeat refreshes the topics. */
    group->topics_version = UINT64_MAX;
    return status;
}

static void member_row_read_text(struct cursor *cursor, char **to)
{
    group_text_set(to, group_read_blob(cursor));
}

static void member_row_read_classic(struct cursor *cursor, struct consumer_member *member)
{
    if (!cursor_u8(cursor))
        return;
    struct consumer_classic *classic = mem_zalloc(1, sizeof(*classic));
    member->classic = classic;
    classic->session_timeout_ms = cursor_i32(cursor);
    uint32_t count = cursor_count(cursor, 8);
    classic->protocols = mem_zalloc(count, sizeof(*classic->protocols));
    for (uint32_t i = 0; i < count; i++) {
        char *name = group_read_text(cursor);
        classic->protocols[i].name = name ? name : mem_strdup("");
        classic->protocols[i].metadata = group_blob_copy(group_read_blob(cursor));
        classic->protocol_count = i + 1;
    }
    cursor->bad |= count == 0;
}

static bool member_row_read(struct cursor *cursor, struct consumer_member *member)
{
    uint8_t format = cursor_u8(cursor), state = cursor_u8(cursor);
    member->state = (enum consumer_member_state)state;
    member->epoch = cursor_i32(cursor);
    member->previous_epoch = cursor_i32(cursor);
    member->rebalance_timeout_ms = cursor_i32(cursor);
    member_row_read_text(cursor, &member->instance_id);
    member_row_read_text(cursor, &member->rack_id);
    member_row_read_text(cursor, &member->client_id);
    member_row_read_text(cursor, &member->client_host);
    member_row_read_text(cursor, &member->regex);
    member_row_read_text(cursor, &member->assignor);
    name_list_read(cursor, &member->names);
    partition_set_read(cursor, &member->assigned);
    partition_set_read(cursor, &member->revoking);
    partition_set_read(cursor, &member->target);
    member_row_read_classic(cursor, member);
    return !cursor->bad && !cursor->left && format == MEMBER_ROW_FORMAT &&
           state <= CONSUMER_UNRELEASED && member->client_id && member->client_host;
}

int consumer_member_row_parse(struct bytes row, struct consumer_member *ret_member)
{
    struct cursor cursor = cursor_of(row);
    return member_row_read(&cursor, ret_member) ? 0 : -EBADMSG;
}

int consumer_group_load_member(struct group *base, struct bytes id, struct bytes row, int64_t now)
{
    struct consumer_group *group = consumer_group_from(base);
    struct cursor cursor = cursor_of(row);
    if (id.len == 0 || memchr(id.data, 0, id.len))
        return -EBADMSG;
    struct consumer_member *member = consumer_group_add_member(group, id);
    bool good = member_row_read(&cursor, member);
    member->changed = false;
    consumer_member_count_bytes(member);
    if (!good)
        return -EBADMSG;
    consumer_member_reset_session(member, now);
    if (member->state == CONSUMER_UNREVOKED)
        group_deadline_set(
            base, &member->rebalance, now + member->rebalance_timeout_ms * NS_PER_MS);
    return 0;
}

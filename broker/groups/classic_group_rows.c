/*
 * The row of a classic group in the store, which includes the members. Numbers are little-endian.
 *
 *   u8 GROUP_CLASSIC (it also stands for version 1 of this format)
 *   u8 state | i32 generation | i64 state_since_ms
 *   text protocol type | text protocol name | text member id of the leader
 *   u32 members, each:
 *     text id | text instance id | text client id | text client host
 *     i64 session timeout | i64 rebalance timeout (ns)
 *     u32 protocols, each: text name | blob metadata
 *     blob assignment
 *
 * group_put_blob defines the format of a text or blob.
 */
#include <errno.h>
#include <string.h>

#include "broker/groups/classic_group.h"
#include "broker/persistence/mutation.h"
#include "protocol/base/mem.h"

/* ---- write ---- */

static void classic_row_put_member(struct out *out, const struct classic_member *member)
{
    group_put_blob(out, bytes_text_or_null(member->id));
    group_put_blob(out, bytes_text_or_null(member->instance_id));
    group_put_blob(out, bytes_text_or_null(member->client_id));
    group_put_blob(out, bytes_text_or_null(member->client_host));
    out_u64(out, (uint64_t)member->session_timeout_ns);
    out_u64(out, (uint64_t)member->rebalance_timeout_ns);
    out_u32(out, (uint32_t)member->protocol_count);
    for (size_t i = 0; i < member->protocol_count; i++) {
        group_put_blob(out, bytes_text_or_null(member->protocols[i].name));
        group_put_blob(out, member->protocols[i].metadata);
    }
    group_put_blob(out, member->assignment);
}

void classic_group_save(struct group *base, const struct group_rows *rows, bool all)
{
    const struct classic_group *group = classic_group_from(base);
    struct out out = { 0 };
    out_u8(&out, GROUP_CLASSIC);
    out_u8(&out, (uint8_t)group->state);
    out_u32(&out, (uint32_t)group->generation);
    out_u64(&out, (uint64_t)group->base.state_since_ms);
    group_put_blob(&out, bytes_text_or_null(group->protocol_type));
    group_put_blob(&out, bytes_text_or_null(group->protocol_name));
    group_put_blob(&out, bytes_text_or_null(group->leader ? group->leader->id : NULL));
    out_u32(&out, (uint32_t)group->member_count);
    list_foreach (node, &group->members)
        classic_row_put_member(&out, list_entry(node, struct classic_member, link));
    rows->put_group(rows->context, bytes_of(out.data, out.len));
    out_done(&out);
}

/* ---- read ---- */

int classic_row_parse(struct bytes data, struct classic_row *ret_row)
{
    struct cursor cursor = cursor_of(data);
    if (cursor_u8(&cursor) != GROUP_CLASSIC)
        return -EBADMSG;
    ret_row->state = (enum classic_state)cursor_u8(&cursor);
    ret_row->generation = cursor_i32(&cursor);
    ret_row->state_since_ms = cursor_i64(&cursor);
    ret_row->protocol_type = group_read_blob(&cursor);
    ret_row->protocol_name = group_read_blob(&cursor);
    ret_row->leader = group_read_blob(&cursor);
    ret_row->member_count = cursor_u32(&cursor);
    ret_row->members = cursor;
    return cursor.bad ? -EBADMSG : 0;
}

bool classic_row_next(struct classic_row *row, struct classic_row_member *ret_member)
{
    struct cursor *cursor = &row->members;
    if (!row->member_count)
        return false;
    row->member_count--;
    *ret_member = (struct classic_row_member){ 0 };
    ret_member->id = group_read_blob(cursor);
    ret_member->instance_id = group_read_blob(cursor);
    ret_member->client_id = group_read_blob(cursor);
    ret_member->client_host = group_read_blob(cursor);
    ret_member->session_timeout_ns = cursor_i64(cursor);
    ret_member->rebalance_timeout_ns = cursor_i64(cursor);
    ret_member->protocol_count = cursor_u32(cursor);
    ret_member->protocols = *cursor;
    for (uint32_t i = 0; i < ret_member->protocol_count && !cursor->bad; i++) {
        struct bytes name = group_read_blob(cursor), metadata = group_read_blob(cursor);
        if (row->protocol_name.data && bytes_equal(name, row->protocol_name))
            ret_member->metadata = metadata;
    }
    ret_member->assignment = group_read_blob(cursor);
    return !cursor->bad;
}

static void classic_group_load_member(
    struct classic_group *group, struct classic_row_member *from, int64_t now)
{
    struct classic_member *member = mem_zalloc(1, sizeof(*member));
    member->group = group;
    member->id = group_text_copy(from->id);
    member->instance_id = group_text_copy(from->instance_id);
    member->client_id = group_text_copy(from->client_id);
    member->client_host = group_text_copy(from->client_host);
    member->session_timeout_ns = from->session_timeout_ns;
    member->rebalance_timeout_ns = from->rebalance_timeout_ns;
    member->protocols = mem_zalloc(from->protocol_count, sizeof(*member->protocols));
    member->protocol_count = from->protocol_count;
    for (uint32_t i = 0; i < from->protocol_count; i++) {
        char *name = group_read_text(&from->protocols);
        member->protocols[i].name = name ? name : mem_strdup("");
        member->protocols[i].metadata = group_blob_copy(group_read_blob(&from->protocols));
    }
    if (from->assignment.data)
        member->assignment = group_blob_copy(from->assignment);
    member->synced = true;
    classic_group_link_member(group, member);
    classic_member_count_bytes(member);
    if (!MUTANT(RESTART_STOPS_SESSIONS))
        classic_member_reset_session(member, now);
}

int classic_group_load(struct group *base, struct bytes data, int64_t now)
{
    struct classic_group *group = classic_group_from(base);
    struct classic_row row;
    struct classic_row_member member;
    int status = classic_row_parse(data, &row);
    if (status < 0)
        return status;
    group->generation = row.generation;
    if (!MUTANT(EMPTY_TIME_LOST))
        base->state_since_ms = row.state_since_ms + (MUTANT(EMPTY_TIME_LATE) ? 15000 : 0);
    group_text_set(&group->protocol_type, row.protocol_type);
    group_text_set(&group->protocol_name, row.protocol_name);
    while (classic_row_next(&row, &member)) {
        bool complete = member.id.data && member.client_id.data && member.client_host.data;
        if (!complete || memchr(member.id.data, 0, member.id.len) ||
            classic_group_find_member(group, member.id))
            return -EBADMSG;
        classic_group_load_member(group, &member, now);
    }
    if (row.members.bad || row.members.left)
        return -EBADMSG;
    if (row.leader.data)
        group->leader = classic_group_find_member(group, row.leader);
    group->state = group->member_count ? CLASSIC_STABLE : CLASSIC_EMPTY;
    if (group->member_count && row.state != CLASSIC_STABLE) {
        /* The broker stopped during a rebalance: all members must join again. */
        group->state = CLASSIC_PREPARING;
        group_deadline_set(base, &group->timer, now + classic_group_rebalance_timeout(group));
    }
    return 0;
}

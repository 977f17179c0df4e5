/* See messages.h. */
#include "processors/isolation/statements/messages.h"

#include "protocol/base/mem.h"

void request_write(const struct sql_request *request, size_t memory_limit, struct out *out)
{
    out_u64(out, request->rows_max);
    out_u8(out, request->as_text);
    out_sized(out, bytes_or_empty(request->text));
    out_sized_text(out, request->files);
    out_sized_text(out, request->follow);
    out_u64(out, request->memory_max);
    out_u64(out, (uint64_t)request->now_ms);
    out_u64(out, memory_limit);
}

int request_read(
    struct bytes bytes, struct arena *arena, struct sql_request *ret, size_t *ret_memory_limit)
{
    struct cursor from = cursor_of(bytes);
    ret->rows_max = (size_t)cursor_u64(&from);
    ret->as_text = cursor_u8(&from);
    ret->text = cursor_sized(&from);
    ret->files = cursor_sized_text(&from, arena);
    ret->follow = cursor_sized_text(&from, arena);
    ret->memory_max = (size_t)cursor_u64(&from);
    ret->now_ms = cursor_i64(&from);
    *ret_memory_limit = (size_t)cursor_u64(&from);
    return cursor_end(&from);
}

/* ---- replies --------------------------------------------------------------------------------- */

void reply_write(const struct sql_reply *reply, struct out *out)
{
    const struct out *const texts[] = { &reply->columns, &reply->message, &reply->declaration,
        &reply->query, &reply->topic, &reply->warning };
    out_u8(out, (uint8_t)reply->kind);
    out_u8(out, reply->more);
    out_u8(out, reply->inferred);
    out_u32(out, (uint32_t)reply->status);
    out_u32(out, reply->error.at);
    out_u32(out, reply->error.end);
    out_sized_text(out, reply->error.text);
    out_u64(out, (uint64_t)reply->limit);
    out_u32(out, (uint32_t)reply->partitions);
    out_u64(out, reply->row_count);
    out_u64(out, reply->records);
    out_u64(out, reply->skipped);
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        out_sized(out, bytes_of(texts[i]->data, texts[i]->len));
}

int reply_read(struct bytes bytes, struct sql_reply *ret)
{
    struct out *const texts[] = { &ret->columns, &ret->message, &ret->declaration, &ret->query,
        &ret->topic, &ret->warning };
    struct cursor from = cursor_of(bytes);
    uint8_t kind = cursor_u8(&from);
    ret->kind = (enum sql_reply_kind)kind;
    ret->more = cursor_u8(&from);
    ret->inferred = cursor_u8(&from);
    ret->status = cursor_i32(&from);
    ret->error = (struct sql_error){ 0 };
    ret->error.at = cursor_u32(&from);
    ret->error.end = cursor_u32(&from);
    struct bytes error = bytes_or_empty(cursor_sized(&from));
    if (kind > REPLY_NAME_TAKEN || error.len >= sizeof(ret->error.text))
        return -EBADMSG;
    memcpy(ret->error.text, error.data, error.len);
    ret->limit = cursor_i64(&from);
    ret->partitions = cursor_i32(&from);
    ret->row_count = cursor_u64(&from);
    ret->records = cursor_u64(&from);
    ret->skipped = cursor_u64(&from);
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        struct bytes text = bytes_or_empty(cursor_sized(&from));
        out_bytes(texts[i], text.data, text.len);
    }
    return cursor_end(&from);
}

/* ---- what the worker asks for ---------------------------------------------------------------- */

void ask_write(const struct ask *ask, struct out *out)
{
    out_u8(out, (uint8_t)ask->kind);
    out_u64(out, ask->id);
    out_sized(out, bytes_or_empty(ask->name));
    out_u32(out, (uint32_t)ask->partition);
    out_u64(out, (uint64_t)ask->from);
    out_u64(out, (uint64_t)ask->end);
}

int ask_read(struct bytes bytes, struct ask *ret)
{
    struct cursor from = cursor_of(bytes);
    uint8_t kind = cursor_u8(&from);
    ret->kind = (enum ask_kind)kind;
    ret->id = cursor_u64(&from);
    ret->name = bytes_or_empty(cursor_sized(&from));
    ret->partition = cursor_i32(&from);
    ret->from = cursor_i64(&from);
    ret->end = cursor_i64(&from);
    return kind > ASK_RELEASE ? -EBADMSG : cursor_end(&from);
}

_Static_assert(
    offsetof(struct sql_entry, arena) == 5 * sizeof(char *), "a new member must be sent, too");

void entry_write(const struct sql_entry *entry, struct out *out)
{
    out_sized_text(out, entry->name);
    out_sized_text(out, entry->declaration);
    out_sized_text(out, entry->query);
    out_sized_text(out, entry->processor);
    out_u8(out, entry->paused);
}

static char *read_text(struct cursor *from)
{
    struct bytes text = cursor_sized(from);
    return mem_strndup((const char *)text.data, text.len);
}

void entry_read(struct cursor *from, struct sql_entry *ret)
{
    *ret = (struct sql_entry){ .name = read_text(from) };
    ret->declaration = read_text(from);
    ret->query = read_text(from);
    ret->processor = read_text(from);
    ret->paused = cursor_u8(from);
}

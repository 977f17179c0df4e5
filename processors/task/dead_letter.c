/* dead_letter.c - writes records, rows and timers that were skipped to the dead-letter topic. */
#include <errno.h>
#include <stdio.h>

#include "processors/task/step.h"

/* The forms of a dead letter, from complete to minimal. The first form that the topic accepts is
 * written. The header millrace.omitted names what is missing. */
static const struct letter_form {
    const char *omitted;
    bool value, key_and_headers;
} forms[] = {
    { NULL, true, true },
    { "value", false, true },
    { "value, key, headers", false, false },
};

static void add_header(struct out *to, const char *key, const char *value)
{
    record_header_add(to, bytes_text(key), bytes_text(value));
}

/* A dead letter, before its form is chosen. */
struct letter {
    struct bytes key, value;
    int64_t timestamp;
    int32_t partition;    /* of the dead-letter topic */
    struct bytes headers; /* encoded headers of the record */
    int header_count;
    const char *facts[4][2]; /* further headers; the last one is the reason */
    int fact_count;
};

/* Return the record for a dead letter. Its headers are in task->scratch. */
static struct record_view build_letter(
    struct task *task, const struct letter *from, const struct letter_form *form)
{
    struct out *headers = &task->scratch;
    headers->len = 0;
    if (form->key_and_headers)
        out_bytes(headers, from->headers.data, from->headers.len);
    for (int i = 0; i < from->fact_count; i++)
        add_header(headers, from->facts[i][0], from->facts[i][1]);
    if (form->omitted)
        add_header(headers, "millrace.omitted", form->omitted);
    struct record_view record = {
        .timestamp = from->timestamp,
        .headers = bytes_of(headers->data, headers->len),
        .header_count =
            (form->key_and_headers ? from->header_count : 0) + from->fact_count + !!form->omitted,
    };
    if (form->key_and_headers)
        record.key = from->key;
    if (form->value)
        record.value = from->value;
    return record;
}

static int write_letter(struct task *task, const struct letter *letter)
{
    uint32_t target = task_target_dead_letters(task);
    size_t most = task->request.targets[target].size_max;
    if (most > task->request.write_batch_bytes_max)
        most = task->request.write_batch_bytes_max;
    for (size_t i = 0; i < ARRAY_COUNT(forms); i++) {
        struct record_view record = build_letter(task, letter, &forms[i]);
        size_t size = record.key.len + record.value.len + record.headers.len;
        if (size > most)
            continue;
        if (task->undo_log.count &&
            task_write_batch_bytes(task) + size > task->request.write_batch_bytes_max)
            return -EAGAIN;
        if (outputs_append(&task->outputs, target, letter->partition, &record, CODEC_NONE, most) ==
            0)
            return 0;
    }
    return -EMSGSIZE;
}

static const char *reason_or_none(const char *reason)
{
    return *reason ? reason : "no reason given";
}

int task_write_dead_letter(struct task *task, uint32_t index, const char *reason)
{
    const mr_rec *rec = &task->recs[index];
    const struct task_meta *meta = &task->metas[index];
    char partition[32], offset[32];
    (void)snprintf(partition, sizeof(partition), "%d", rec->partition);
    (void)snprintf(offset, sizeof(offset), "%lld", (long long)rec->offset);
    const struct letter letter = {
        .key = { (const uint8_t *)rec->key.p, rec->key.n },
        .value = { (const uint8_t *)rec->value.p, rec->value.n },
        .timestamp = rec->ts,
        .partition =
            rec->partition % task->request.targets[task_target_dead_letters(task)].partitions,
        .headers = meta->headers,
        .header_count = meta->header_count,
        .facts = { { "millrace.topic", task->settings->inputs[rec->input] },
            { "millrace.partition", partition }, { "millrace.offset", offset },
            { "millrace.reason", reason_or_none(reason) } },
        .fact_count = 4,
    };
    return write_letter(task, &letter);
}

int task_write_dead_item(struct task *task, const struct dead_item *item, const char *reason)
{
    const struct letter letter = {
        .key = item->key,
        .value = item->value,
        .timestamp = task_result_stamp(task),
        .partition = task->index % task->request.targets[task_target_dead_letters(task)].partitions,
        .facts = { { item->header, item->name }, { "millrace.reason", reason_or_none(reason) } },
        .fact_count = 2,
    };
    return write_letter(task, &letter);
}

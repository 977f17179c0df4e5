/*
 * targets.c - finds offsets for many partitions at once: librdkafka sends one ListOffsets request
 * to each broker. It then needs time that grows with the square of the number of partitions, so a
 * call has at most AT_ONCE_MAX of them.
 */
#include "tools/kafka/targets.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "tools/kafka/metadata.h"

enum { WHAT_SIZE = 512, AT_ONCE_MAX = 1000 };

int targets_position(
    const struct common *common, const char *option, const char *text, struct when *ret)
{
    if (when_parse(text, when_now_ms(), ret) < 0 || ret->kind == WHEN_TAIL) {
        command_error(&common->settings,
            "%s needs earliest, latest, an offset, a time such as 2026-01-31T12:30:00Z, or a time "
            "before now such as -90s, -10m, -2h or -1d, not '%s'",
            option, text);
        return EXIT_USAGE;
    }
    return EXIT_DONE;
}

/* ---- partitions ----------------------------------------------------------------------------- */

static const char *add_name(struct targets *targets, const char *topic)
{
    size_t count = targets->name_count;

    if (count > 0 && strcmp(targets->names[count - 1], topic) == 0)
        return targets->names[count - 1];
    if (count == targets->name_capacity)
        mem_grow(targets->names, &targets->name_capacity, count + 1);
    targets->names[targets->name_count++] = mem_strndup(topic, strlen(topic));
    return targets->names[count];
}

void targets_add(struct targets *targets, const char *topic, int32_t partition)
{
    const char *name = add_name(targets, topic);

    if (targets->count == targets->capacity)
        mem_grow(targets->items, &targets->capacity, targets->count + 1);
    targets->items[targets->count++] =
        (struct target){ .topic = name, .partition = partition, .before = -1 };
}

/* Add partition `wanted` of a topic, or all if it is -1. */
static int add_partitions(
    struct targets *targets, struct session *session, const char *topic, int32_t wanted)
{
    const struct rd_kafka_metadata *metadata;
    size_t before = targets->count;

    int code = session_topic(session, topic, false, &metadata);
    if (code)
        return code;
    const struct rd_kafka_metadata_topic *found = &metadata->topics[0];
    for (int i = 0; i < found->partition_cnt; i++)
        if (wanted < 0 || found->partitions[i].id == wanted)
            targets_add(targets, topic, found->partitions[i].id);
    if (targets->count == before) {
        command_error(&session->common->settings,
            "topic '%s' has no partition %" PRId32 "; it has %d", topic, wanted,
            found->partition_cnt);
        code = EXIT_FAILED;
    }
    rd_kafka_metadata_destroy(metadata);
    return code;
}

int targets_add_named(struct targets *targets, struct session *session, const char *text)
{
    const char *colon = strrchr(text, ':');
    int32_t partition = -1;

    if (colon) {
        char *end;
        errno = 0;
        long number = strtol(colon + 1, &end, 10);
        if (errno || colon[1] < '0' || colon[1] > '9' || *end || number > INT32_MAX ||
            colon == text) {
            command_error(&session->common->settings,
                "'%s' is neither a topic nor TOPIC:PARTITION, such as posts:0", text);
            return EXIT_USAGE;
        }
        partition = (int32_t)number;
    }
    char *topic = mem_strndup(text, colon ? (size_t)(colon - text) : strlen(text));
    int code = add_partitions(targets, session, topic, partition);
    mem_free(topic);
    return code;
}

static int by_topic_and_partition(const void *a, const void *b)
{
    const struct target *left = a, *right = b;

    return metadata_compare_partitions(
        left->topic, left->partition, right->topic, right->partition);
}

/* Sort the targets, and remove those that were added twice. */
static void sort_targets(struct targets *targets)
{
    size_t kept = 0;

    if (targets->count > 0)
        qsort(targets->items, targets->count, sizeof(*targets->items), by_topic_and_partition);
    for (size_t i = 0; i < targets->count; i++)
        if (kept == 0 || by_topic_and_partition(&targets->items[kept - 1], &targets->items[i]) != 0)
            targets->items[kept++] = targets->items[i];
    targets->count = kept;
}

struct target *targets_get(const struct targets *targets, const char *topic, int32_t partition)
{
    const struct target key = { .topic = topic, .partition = partition };

    if (targets->count == 0)
        return NULL;
    return bsearch(
        &key, targets->items, targets->count, sizeof(*targets->items), by_topic_and_partition);
}

void targets_done(struct targets *targets)
{
    for (size_t i = 0; i < targets->name_count; i++)
        mem_free(targets->names[i]);
    mem_free(targets->names);
    mem_free(targets->items);
    *targets = (struct targets){ 0 };
}

/* ---- offsets -------------------------------------------------------------------------------- */

rd_kafka_topic_partition_list_t *targets_list(const struct targets *targets)
{
    rd_kafka_topic_partition_list_t *list =
        rd_kafka_topic_partition_list_new((int)targets->count + 1);

    for (size_t i = 0; i < targets->count; i++)
        rd_kafka_topic_partition_list_add(
            list, targets->items[i].topic, targets->items[i].partition)
            ->offset = targets->items[i].offset;
    return list;
}

/* Replace the time in `offset` of some targets by the first offset at or after it, or by -1 if
 * there is none. */
static int ask_some_offsets(struct target *items, size_t count, struct session *session)
{
    rd_kafka_topic_partition_list_t *list =
        targets_list(&(struct targets){ .items = items, .count = count });
    rd_kafka_resp_err_t error =
        rd_kafka_offsets_for_times(session->rk, list, session_timeout_ms(session));
    int code = error ? session_failed(session, "offsets", error, NULL) : EXIT_DONE;

    for (int i = 0; i < list->cnt && !code; i++) {
        const rd_kafka_topic_partition_t *item = &list->elems[i];
        char what[WHAT_SIZE];
        (void)snprintf(
            what, sizeof(what), "offsets of %s [%" PRId32 "]", item->topic, item->partition);
        if (item->err)
            code = session_failed(session, what, item->err, NULL);
        items[i].offset = item->offset;
    }
    rd_kafka_topic_partition_list_destroy(list);
    return code;
}

/* Set `offset` of all targets to the first offset at or after `time_ms`, or to -1 if there is none.
 * The protocol has two special times, RD_KAFKA_OFFSET_BEGINNING and RD_KAFKA_OFFSET_END. */
static int ask_offsets(struct targets *targets, struct session *session, int64_t time_ms)
{
    int code = EXIT_DONE;

    for (size_t i = 0; i < targets->count; i++)
        targets->items[i].offset = time_ms;
    for (size_t i = 0; i < targets->count && !code; i += AT_ONCE_MAX)
        code = ask_some_offsets(&targets->items[i],
            targets->count - i < AT_ONCE_MAX ? targets->count - i : AT_ONCE_MAX, session);
    return code;
}

static int check_offset(const struct target *target, struct session *session)
{
    if (target->offset <= target->high)
        return EXIT_DONE;
    command_error(&session->common->settings,
        "offset %" PRId64 " is after the end of %s [%" PRId32 "], which is %" PRId64,
        target->offset, target->topic, target->partition, target->high);
    return EXIT_FAILED;
}

int targets_find(struct targets *targets, struct session *session, const struct when *when)
{
    int code = EXIT_DONE;

    sort_targets(targets);
    if (targets->count == 0)
        return EXIT_DONE;
    code = ask_offsets(targets, session, RD_KAFKA_OFFSET_BEGINNING);
    for (size_t i = 0; i < targets->count; i++)
        targets->items[i].low = targets->items[i].offset;
    if (!code)
        code = ask_offsets(targets, session, RD_KAFKA_OFFSET_END);
    for (size_t i = 0; i < targets->count; i++)
        targets->items[i].high = targets->items[i].offset;
    if (!code && when->kind == WHEN_TIME)
        code = ask_offsets(targets, session, when->number);
    for (size_t i = 0; i < targets->count && !code; i++) {
        struct target *target = &targets->items[i];
        if (when->kind == WHEN_BEGINNING)
            target->offset = target->low;
        else if (when->kind == WHEN_OFFSET)
            target->offset = when->number;
        else if (when->kind == WHEN_END || target->offset < 0)
            target->offset = target->high; /* also if no record is as new as the given time */
        code = check_offset(target, session);
    }
    return code;
}

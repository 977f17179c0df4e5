/* targets.c - see targets.h. */
#include "tools/kafka/targets.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"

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

/* Add partition `wanted` of a topic, or all if it is -1. */
static int add_partitions(
    struct offsets *targets, struct session *session, const char *topic, int32_t wanted)
{
    int32_t count;

    int code = session_partitions(session, topic, false, &count);
    if (code)
        return code;
    for (int32_t i = 0; i < count; i++)
        if (wanted < 0 || i == wanted)
            (void)offsets_add(targets, topic, i);
    if (wanted < count)
        return EXIT_DONE;
    command_error(&session->common->settings,
        "topic '%s' has no partition %" PRId32 "; it has %" PRId32, topic, wanted, count);
    return EXIT_FAILED;
}

int targets_add_named(struct offsets *targets, struct session *session, const char *text)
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

static int check_offset(const struct partition_offsets *target, struct session *session)
{
    if (target->offset <= target->high)
        return EXIT_DONE;
    command_error(&session->common->settings,
        "offset %" PRId64 " is after the end of %s [%" PRId32 "], which is %" PRId64,
        target->offset, target->topic, target->partition, target->high);
    return EXIT_FAILED;
}

int targets_find(struct offsets *targets, struct session *session, const struct when *when)
{
    offsets_sort(targets);
    int code = offsets_find_ranges(session, targets);

    if (!code && when->kind == WHEN_TIME)
        code = offsets_find(session, targets, when->number);
    for (size_t i = 0; i < targets->count && !code; i++) {
        struct partition_offsets *target = &targets->items[i];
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

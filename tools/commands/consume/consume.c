/*
 * consume.c - `millrace consume TOPIC...`: prints the records of topics.
 *
 * Without --group: find the start and the end of each partition, then read all partitions of all
 * topics through one queue. A partition is finished when its last offset has been read, or when
 * librdkafka reports its end, because control records and compaction can leave no record at the
 * last offset.
 *
 * With --group: subscribe to the topics and read from the committed offsets. An offset is committed
 * only after its record has been printed. Without --follow, the command ends when every assigned
 * partition has been read to its end once.
 *
 * Exit codes: 1 if a topic does not exist, an offset is out of range, or retention deleted
 * records that were still to be read; 3 if no broker answers for --timeout. With --follow, the
 * command waits for the broker instead. If the output is a pipe and its reader closes it, the
 * command exits with 0.
 */
#include "tools/commands/consume/consume.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "protocol/base/mem.h"

enum { BATCH_MAX = 1000 };

#define FIELD(member) offsetof(struct consume_settings, member)
static const struct option consume_options[] = {
    { 0, "from", "WHERE",
        "beginning, end, an offset, -N (the last N), or a time:\n2026-01-31T12:30:00Z, "
        "@UNIX_MS, -90s, -10m, -2h, -1d",
        NULL, OPTION_TEXT, FIELD(from), 0, 0 },
    { 0, "to", "WHERE",
        "stop before this position: an offset, a time as for --from, or\nlatest, the end when the "
        "command starts (default)",
        NULL, OPTION_TEXT, FIELD(to), 0, 0 },
    { 'p', "partition", "N", "only this partition of each topic; -1: all", "-1", OPTION_INTEGER,
        FIELD(partition), -1, INT32_MAX },
    { 'f', "follow", NULL, "wait for more records, until Ctrl-C", NULL, OPTION_SWITCH,
        FIELD(follow), 0, 0 },
    { 'g', "group", "NAME", "read as a member of this group, from its committed offsets", NULL,
        OPTION_TEXT, FIELD(group), 0, 0 },
    { 'n', "count", "N", "stop after N records; 0: no limit", "0", OPTION_INTEGER, FIELD(count), 0,
        INT64_MAX },
    { 'F', "format", "TEXT", "how to print a record (see below)", "%v\\n", OPTION_TEXT,
        FIELD(format), 0, 0 },
    { 0, "count-only", NULL, "print only the number of records and bytes", NULL, OPTION_SWITCH,
        FIELD(count_only), 0, 0 },
    { 0, "isolation", "LEVEL", "read_committed or read_uncommitted", "read_committed", OPTION_TEXT,
        FIELD(isolation), 0, 0 },
    { 0, "no-check-crc", NULL, "do not verify checksums", NULL, OPTION_SWITCH, FIELD(no_check_crc),
        0, 0 },
    { 0 },
};
#undef FIELD

/* ---- one message ---------------------------------------------------------------------------- */

static bool consume_is_bounded(const struct consume *consume)
{
    return !consume->settings->follow;
}

static void partition_over(
    struct consume *consume, const struct consume_topic *topic, struct partition *partition)
{
    if (partition->over || !consume_is_bounded(consume))
        return;
    partition->over = true;
    if (topic->handle)
        (void)rd_kafka_consume_stop(topic->handle, partition->id);
}

static void message_failed(struct consume *consume, const struct consume_topic *topic,
    struct partition *partition, const rd_kafka_message_t *message)
{
    char what[CONSUME_ERROR_SIZE];

    if (message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        if (partition)
            partition_over(consume, topic, partition);
        return;
    }
    if (session_error_is_temporary(message->err))
        return; /* a temporary error: librdkafka tries again, and consume_idle limits the time */
    (void)snprintf(what, sizeof(what), "%s [%" PRId32 "]",
        topic ? topic->name : consume->topics[0].name, message->partition);
    consume->code =
        session_failed(&consume->session, what, message->err, rd_kafka_message_errstr(message));
}

/* Handle a message. Returns true for a record that was printed or had to be skipped. Returns false
 * for an error, and for a record after the end of the partition or after --count records; the
 * offset of such a record must not be committed. */
static bool message_arrived(struct consume *consume, const rd_kafka_message_t *message)
{
    if (!session_error_is_temporary(message->err)) {
        consume->activity_ms = session_now_ms();
        session_alive(&consume->session);
    }
    struct consume_topic *topic =
        message->rkt ? consume_find_topic(consume, rd_kafka_topic_name(message->rkt)) : NULL;
    struct partition *partition =
        topic ? partition_find(topic->partitions, topic->count, message->partition) : NULL;
    if (message->err) {
        message_failed(consume, topic, partition, message);
        return false;
    }
    if (!partition || partition->over || consume->full)
        return false;
    if (consume_is_bounded(consume) && partition->known && message->offset >= partition->end) {
        partition_over(consume, topic, partition);
        return false;
    }
    if (partition->skip > 0)
        partition->skip--;
    else
        consume_print_record(consume, topic, message);
    if (consume_is_bounded(consume) && partition->known && message->offset >= partition->end - 1)
        partition_over(consume, topic, partition);
    return true;
}

/* ---- the loop ------------------------------------------------------------------------------- */

static bool all_partitions_over(const struct consume *consume)
{
    size_t count = 0;

    if (!consume_is_bounded(consume) || (consume->settings->group && !consume->joined))
        return false;
    for (size_t i = 0; i < consume->topic_count; i++) {
        const struct consume_topic *topic = &consume->topics[i];
        for (size_t j = 0; j < topic->count; j++)
            if (!topic->partitions[j].over)
                return false;
        count += topic->count;
    }
    /* A cooperative assignor may first assign nothing, and partitions later, when other members
     * have released them. So wait for --timeout before the command ends without partitions. */
    return !consume->cooperative || count > 0 ||
           session_now_ms() - consume->activity_ms >= session_timeout_ms(&consume->session);
}

/* Check the connection after a poll that returned no record. Unless --follow is given, gives up
 * after a time limit. Also sets reader_gone if the output is a pipe that its reader has closed. */
static void consume_idle(struct consume *consume)
{
    int64_t silent_ms = session_now_ms() - consume->activity_ms;
    /* If another member of the group has crashed, this command can join only after the session
     * timeout of that member. So wait 60 s longer. */
    int64_t limit_ms =
        session_timeout_ms(&consume->session) + (consume->settings->group ? 60000 : 0);

    session_waiting(&consume->session);
    if (interrupt_reader_gone(STDOUT_FILENO))
        consume->reader_gone = true;
    if (consume_is_bounded(consume) && silent_ms > limit_ms)
        consume->code = session_failed(
            &consume->session, consume->topics[0].name, RD_KAFKA_RESP_ERR__TIMED_OUT, NULL);
}

static void poll_queue(struct consume *consume)
{
    rd_kafka_message_t *messages[BATCH_MAX];
    ssize_t count =
        rd_kafka_consume_batch_queue(consume->queue, CONSUME_WAIT_MS, messages, BATCH_MAX);

    for (ssize_t i = 0; i < count; i++) {
        (void)message_arrived(consume, messages[i]);
        rd_kafka_message_destroy(messages[i]);
    }
    (void)rd_kafka_poll(consume->session.rk, 0);
    consume_flush(consume);
    if (count <= 0)
        consume_idle(consume);
}

static void poll_group(struct consume *consume)
{
    rd_kafka_message_t *last[BATCH_MAX] = { NULL }, *message;
    int timeout_ms = CONSUME_WAIT_MS, count = 0;

    /* First print the records, then store their offsets: librdkafka commits every stored offset,
     * and no offset may be committed for a record that was not printed. */
    while (count < BATCH_MAX && !consume->full && !consume->code &&
           (message = rd_kafka_consumer_poll(consume->session.rk, timeout_ms))) {
        timeout_ms = 0;
        if (message_arrived(consume, message))
            last[count++] = message;
        else
            rd_kafka_message_destroy(message);
    }
    consume_flush(consume);
    for (int i = 0; i < count; i++) {
        if (!consume->reader_gone)
            (void)rd_kafka_offset_store(last[i]->rkt, last[i]->partition, last[i]->offset);
        rd_kafka_message_destroy(last[i]);
    }
    if (count == 0)
        consume_idle(consume);
}

static int consume_loop(struct consume *consume)
{
    consume->activity_ms = session_now_ms();
    while (!all_partitions_over(consume) && !consume->full && !consume->reader_gone &&
           !consume->code) {
        if (consume->settings->group)
            poll_group(consume);
        else
            poll_queue(consume);
        if (interrupt_happened(&consume->interrupt))
            return consume_is_bounded(consume) ? EXIT_INTERRUPTED : EXIT_DONE;
    }
    return consume->code;
}

/* ---- start and end -------------------------------------------------------------------------- */

/* Parse --from and --to. */
static int check_range(struct consume *consume)
{
    const struct consume_settings *settings = consume->settings;
    const struct settings *base = &settings->common.settings;
    const char *from = settings->group ? "end" : "beginning", *to = "latest";
    int64_t now_ms = when_now_ms();

    from = settings->from ? settings->from : from;
    to = settings->to ? settings->to : to;
    if (when_parse(from, now_ms, &consume->from) < 0) {
        command_error(base,
            "--from must be beginning, end, an offset, -N, or a time such as "
            "2026-01-31T12:30:00Z, @1767225600000 or -10m; not '%s'",
            from);
        return EXIT_USAGE;
    }
    if (when_parse(to, now_ms, &consume->to) < 0 || consume->to.kind == WHEN_BEGINNING ||
        consume->to.kind == WHEN_TAIL) {
        command_error(base,
            "--to must be latest, an offset, or a time such as 2026-01-31T12:30:00Z, "
            "@1767225600000 or -10m; not '%s'",
            to);
        return EXIT_USAGE;
    }
    if (consume->from.kind == consume->to.kind && consume->from.number > consume->to.number) {
        command_error(base, "--from %s is after --to %s", from, to);
        return EXIT_USAGE;
    }
    return EXIT_DONE;
}

static int check_combinations(const struct consume *consume)
{
    const struct consume_settings *settings = consume->settings;
    const char *text = NULL;

    if (settings->group && settings->partition >= 0)
        text = "--partition and --group cannot be combined: the group assigns the partitions";
    else if (settings->group && consume->from.kind != WHEN_BEGINNING &&
             consume->from.kind != WHEN_END)
        text = "with --group, --from must be beginning or end; it applies to partitions without a "
               "committed offset";
    else if (settings->group && settings->to)
        text = "--to and --group cannot be combined: a group continues where it stopped";
    else if (settings->follow && settings->to)
        text = "--to and --follow cannot be combined: --follow has no end";
    if (!text)
        return EXIT_DONE;
    command_error(&settings->common.settings, "%s", text);
    return EXIT_USAGE;
}

static int consume_check_options(struct consume *consume)
{
    char text[CONSUME_ERROR_SIZE];

    int code = check_range(consume);
    if (!code)
        code = check_combinations(consume);
    if (code)
        return code;
    consume->format = record_format_create(consume->settings->format, text, sizeof(text));
    if (consume->format)
        return EXIT_DONE;
    command_error(&consume->settings->common.settings, "%s", text);
    return EXIT_USAGE;
}

static int open_session(struct consume *consume)
{
    const struct consume_settings *settings = consume->settings;
    rd_kafka_conf_t *conf = session_conf(&consume->session, &settings->common);

    int code = session_set(&settings->common, conf, "enable.partition.eof", "true");
    /* When its queue is full, librdkafka checks only once per second whether there is room again.
     * So set the limit by number of messages so high that it is never reached. The limit by size
     * remains (queued.max.messages.kbytes, 64 MiB). */
    if (!code)
        code = session_preset(&consume->session, conf, "queued.min.messages", "10000000");
    /* Without --follow, the command reads only up to the current end, so the broker must not wait
     * for new records. */
    if (!code && !settings->follow)
        code = session_preset(&consume->session, conf, "fetch.wait.max.ms", "10");
    if (!code)
        code = session_set_option(
            &consume->session, conf, "isolation.level", settings->isolation, consume_options);
    if (!code && settings->no_check_crc)
        code = session_set(&settings->common, conf, "check.crcs", "false");
    else if (!code)
        code = session_preset(&consume->session, conf, "check.crcs", "true");
    if (!code && settings->group)
        code = consume_configure_group(consume, conf);
    else if (!code)
        code = session_set(&settings->common, conf, "auto.offset.reset", "error");
    if (code) {
        rd_kafka_conf_destroy(conf);
        return code;
    }
    return session_open(&consume->session, RD_KAFKA_CONSUMER, conf);
}

static void consume_done(struct consume *consume)
{
    if (consume->session.rk && consume->settings->group)
        consume_leave_group(consume);
    consume_topics_done(consume);
    if (consume->queue)
        rd_kafka_queue_destroy(consume->queue);
    session_close(&consume->session);
    record_format_destroy(consume->format);
    mem_free(consume->headers.items);
    out_done(&consume->out);
    interrupt_close(&consume->interrupt);
}

static int consume_run(struct settings *base)
{
    struct consume_settings *settings =
        container_of(base, struct consume_settings, common.settings);
    struct consume consume = { .settings = settings, .interrupt = { .fd = -1 } };

    consume_add_topics(&consume);
    int code = consume_check_options(&consume);
    if (!code)
        code = open_session(&consume);
    if (!code)
        code = settings->group ? consume_join_group(&consume) : consume_start_topics(&consume);
    if (!code) {
        code = consume_loop(&consume);
        if (settings->count_only && code != EXIT_UNREACHABLE && code != EXIT_FAILED)
            consume_print_counts(&consume);
    }
    consume_done(&consume);
    return code;
}

const struct command consume_command = {
    .name = "consume",
    .synopsis = "TOPIC... [OPTION]...",
    .summary = "Print the records of topics, up to their current end.",
    .details =
        "The default of --from is the beginning. With --group it applies only to partitions "
        "without a\n"
        "committed offset, and the default is the end.\n"
        "\n"
        "Tokens of a format: %t topic, %p partition, %o offset, %k key, %K its size, %v (or %s) "
        "value,\n"
        "%V (or %S) its size (-1: null), %T timestamp in ms, %h headers, %% a percent sign. "
        "%k{hex} "
        "and\n"
        "%v{hex} are hexadecimal, %T{utc} and %T{local} are times like 2026-01-31T12:30:00.250Z. "
        "\\n \\r\n"
        "\\t \\0 \\\\ \\xHH are bytes. --json prints one object per line; bytes that are not UTF-8 "
        "are base64.\n"
        "\n"
        "Examples:\n"
        "  millrace consume posts --from -10m --follow\n"
        "  millrace consume posts likes --from 2026-01-31 --to 2026-02-01 -F '%t %v\\n'\n"
        "  millrace consume posts -n 5 --format '%p:%o %k=%v\\n'\n"
        "  millrace consume posts --json | jq .value\n"
        "  millrace consume posts --count-only\n"
        "  millrace consume posts --group readers --from beginning -f\n",
    .shared = common_options,
    .own = consume_options,
    .arguments_min = 1,
    .arguments_max = CONSUME_TOPICS_MAX,
    .settings_size = sizeof(struct consume_settings),
    .run = consume_run,
};

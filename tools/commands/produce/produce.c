/*
 * produce.c - `millrace produce TOPIC [FILE]`: sends lines as records.
 *
 * It requests the topic's metadata, which checks the connection and may create the topic. Then it
 * reads records and passes them to the sender, which delivers them in the background. At the end of
 * the input it waits for all deliveries and prints a summary.
 *
 * Exit codes:
 * - 1: a record is invalid (bad JSON, too long), or the broker refused records. The records before
 *   an invalid one, and all records that the broker did not refuse, are still delivered.
 * - 3: no broker answered for --timeout. Without --timeout the limit is message.timeout.ms
 *   for each record, which is enough for a restart of the broker.
 * - 130: SIGINT or SIGTERM ended the input. Records that were read before are still delivered,
 *   unless a second signal arrives.
 */
#include "tools/commands/produce/produce.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/cli/input.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/line.h"
#include "tools/cli/record.h"
#include "tools/cli/text.h"
#include "tools/kafka/refusal.h"
#include "tools/kafka/sender.h"

enum {
    PROGRESS_EVERY_MS = 500,
    POLL_EVERY = 1000, /* records between two checks for delivery reports and signals */
    WAIT_MS = 100,
    ERROR_TEXT_SIZE = 512,
    JSON_GROWTH_MAX = 6, /* JSON can be this many times as long as the record: \u0000 is one byte */
    MESSAGE_TIMEOUT_S = 300,
};
/* Maximum memory for one JSON record, in bytes. librdkafka itself refuses records above
 * 1,000,000,000 bytes. */
static const size_t record_memory_max = (size_t)2 << 30;
/* message.max.bytes for --json-lines: the default of the broker's socket.request.max.bytes, because
 * a broker with this default can accept no larger record. */
static const char json_record_max[] = "104857600";

struct produce_settings {
    struct common common;
    const char *key, *key_separator, *delimiter, *acks, *compression;
    struct texts headers;
    int64_t partition;
    bool json_lines, idempotent, null_empty, quiet;
};

#define FIELD(member) offsetof(struct produce_settings, member)
static const struct option produce_options[] = {
    { 'k', "key", "TEXT", "the key of every record", NULL, OPTION_TEXT, FIELD(key), 0, 0 },
    { 'K', "key-separator", "TEXT",
        "the text before the first TEXT in a line is the key;\n\\t and the other escapes of -d are "
        "allowed",
        NULL, OPTION_TEXT, FIELD(key_separator), 0, 0 },
    { 'J', "json-lines", NULL, "each line is a JSON object (see below)", NULL, OPTION_SWITCH,
        FIELD(json_lines), 0, 0 },
    { 'd', "delimiter", "TEXT",
        "the text that ends a record, with \\n \\r \\t \\0 \\\\ \\xHH\n(default: the end of a "
        "line, also "
        "CR LF)",
        NULL, OPTION_TEXT, FIELD(delimiter), 0, 0 },
    { 'H', "header", "NAME=VALUE", "add a header to every record (repeatable)", NULL, OPTION_TEXTS,
        FIELD(headers), 0, 0 },
    { 'p', "partition", "N", "send to this partition; -1: choose by the key, as Java clients do",
        "-1", OPTION_INTEGER, FIELD(partition), -1, INT32_MAX },
    { 'a', "acks", "0|1|all", "acknowledgements to wait for: none, leader, all in-sync replicas",
        "all", OPTION_TEXT, FIELD(acks), 0, 0 },
    { 'z', "compression", "CODEC", "none, gzip, snappy, lz4 or zstd", "none", OPTION_TEXT,
        FIELD(compression), 0, 0 },
    { 'i', "idempotent", NULL, "avoid duplicates and reordering when a send is retried", NULL,
        OPTION_SWITCH, FIELD(idempotent), 0, 0 },
    { 'Z', "null-empty", NULL, "send an empty key or value as null (a tombstone)", NULL,
        OPTION_SWITCH, FIELD(null_empty), 0, 0 },
    { 'q', "quiet", NULL, "print no progress and no summary", NULL, OPTION_SWITCH, FIELD(quiet), 0,
        0 },
    { 0 },
};
#undef FIELD

struct produce {
    struct sender sender;
    const struct produce_settings *settings;
    struct interrupt interrupt;
    struct input input;
    struct arena arena; /* holds the current JSON record */
    struct out delimiter, separator;
    struct client_header *headers; /* from --header */
    size_t record_max;
    uint64_t keyed, unkeyed; /* number of lines with and without the separator */
    bool encoding_reported;  /* a line that is not UTF-8 was reported */
    int64_t began_ms, progress_ms;
    bool progress_shown;
};

static void show_progress(struct produce *produce)
{
    const struct sender *sender = &produce->sender;
    int64_t now = session_now_ms();

    if (produce->settings->quiet || produce->settings->common.json || !isatty(STDERR_FILENO) ||
        now - produce->progress_ms < PROGRESS_EVERY_MS)
        return;
    produce->progress_ms = now;
    produce->progress_shown = true;
    double seconds = (double)(now - produce->began_ms) / 1000;
    terminal_erase_line();
    terminal_message("%" PRIu64 " records, %.1f MB, %.0f records/s, %" PRIu64 " failed",
        sender->delivered, (double)sender->delivered_size / 1e6,
        seconds > 0 ? (double)sender->delivered / seconds : 0.0, sender->failed);
}

/* Handle delivery reports for up to `timeout_ms`. Returns EXIT_DONE, or the exit code if the
 * command has to stop. */
static int wait_for_reports(struct produce *produce, int timeout_ms)
{
    sender_poll(&produce->sender, timeout_ms);
    show_progress(produce);
    if (interrupt_happened(&produce->interrupt))
        return EXIT_INTERRUPTED;
    return sender_is_stuck(&produce->sender) ? EXIT_UNREACHABLE : EXIT_DONE;
}

/* ---- one record ----------------------------------------------------------------------------- */

static struct bytes null_if_empty(const struct produce *produce, struct bytes bytes)
{
    return bytes.len == 0 && produce->settings->null_empty ? bytes_of(NULL, 0) : bytes;
}

/* Print a warning for the first line that is not UTF-8. Such lines are sent unchanged. */
static void check_encoding(struct produce *produce, struct bytes line)
{
    if (produce->encoding_reported || !produce->input.lines || bytes_utf8(line))
        return;
    produce->encoding_reported = true;
    command_error(&produce->settings->common.settings,
        "line %" PRIu64 " is not UTF-8; such lines are sent unchanged", produce->input.number);
}

/* Make a record from a line. If the first line has no separator, --key-separator is probably wrong:
 * prints an error message and returns false. */
static bool record_from_line(struct produce *produce, struct bytes line, struct record *ret)
{
    const struct settings *settings = &produce->settings->common.settings;
    struct bytes separator = bytes_of(produce->separator.data, produce->separator.len);

    check_encoding(produce, line);
    if (line_to_record(line, separator, ret)) {
        produce->keyed++;
    } else if (line.len > 0 && produce->keyed == 0) {
        command_error(settings, "line %" PRIu64 " has no separator '%s'; stopped before it",
            produce->input.number, produce->settings->key_separator);
        return false;
    } else if (produce->unkeyed++ == 0) {
        command_error(settings, "line %" PRIu64 " has no separator '%s' and is sent without a key",
            produce->input.number, produce->settings->key_separator);
    }
    if (produce->settings->key)
        ret->key = bytes_text(produce->settings->key);
    ret->key = null_if_empty(produce, ret->key);
    ret->value = null_if_empty(produce, ret->value);
    return true;
}

/* Make a record from a line or a JSON object. Returns false after printing an error message. */
static bool make_record(struct produce *produce, struct bytes line, struct record *ret)
{
    char text[ERROR_TEXT_SIZE];

    if (!produce->settings->json_lines)
        return record_from_line(produce, line, ret);
    arena_reset(&produce->arena);
    if (record_from_json(line, &produce->arena, ret, text, sizeof(text)) == 0)
        return true;
    command_error(
        &produce->settings->common.settings, "record %" PRIu64 ": %s", produce->input.number, text);
    return false;
}

/* Return whether to skip the line because it is blank. Blank lines are skipped with --json-lines,
 * and with --key-separator unless --delimiter is given. Otherwise they are sent as values. */
static bool is_skipped(const struct produce *produce, struct bytes line)
{
    bool text = produce->input.lines && produce->separator.len > 0;

    return (produce->settings->json_lines || text) &&
           line_is_blank(line, bytes_of(produce->separator.data, produce->separator.len));
}

/* Pass one record to the sender; wait while its queue is full. Returns EXIT_DONE, or the exit code
 * if the record was not sent. */
static int send_record(struct produce *produce, const struct record *record)
{
    int code = EXIT_DONE;

    while (!sender_send(&produce->sender, record) && !code)
        code = wait_for_reports(produce, WAIT_MS);
    return code;
}

/* ---- the input ------------------------------------------------------------------------------ */

/* Send all records in the input's buffer. Returns EXIT_DONE, or the exit code if the command has to
 * stop. Sets *ret_over to true at the end of the input. */
static int send_buffered(struct produce *produce, bool *ret_over)
{
    struct bytes line;
    struct record record;
    enum input_result result;

    while ((result = input_next(&produce->input, &line)) == INPUT_RECORD) {
        if (is_skipped(produce, line))
            continue;
        if (!make_record(produce, line, &record))
            return EXIT_FAILED;
        int code = send_record(produce, &record);
        if (!code && produce->sender.sent % POLL_EVERY == 0)
            code = wait_for_reports(produce, 0);
        if (code)
            return code;
    }
    *ret_over = result == INPUT_END;
    if (result != INPUT_TOO_LONG)
        return EXIT_DONE;
    command_error(&produce->settings->common.settings,
        "record %" PRIu64 " is larger than %zu bytes; -X message.max.bytes=N raises that limit",
        produce->input.number, produce->record_max);
    return EXIT_FAILED;
}

static int produce_read(struct produce *produce)
{
    const struct settings *settings = &produce->settings->common.settings;
    int error = input_fill(&produce->input);

    if (error == -EILSEQ)
        command_error(
            settings, "the input has a byte-order mark of UTF-16, but is not valid UTF-16");
    else if (error)
        command_error(settings, "cannot read the input: %s", strerror(-error));
    return error ? EXIT_FAILED : EXIT_DONE;
}

static int produce_send_all(struct produce *produce)
{
    bool over = false;

    for (;;) {
        int code = send_buffered(produce, &over);
        if (over)
            return code;
        /* Handle delivery reports while waiting for input. */
        while (!code && !interrupt_wait(&produce->interrupt, produce->input.fd, WAIT_MS))
            code = produce->interrupt.happened ? EXIT_INTERRUPTED : wait_for_reports(produce, 0);
        if (!code)
            code = produce_read(produce);
        if (code)
            return code;
    }
}

/* Wait until all records are delivered. A signal ends the wait. */
static int await_deliveries(struct produce *produce)
{
    int code = EXIT_DONE;

    produce->interrupt.happened = false;
    /* The first flush also sends batches that would wait for more records. */
    while (!code && rd_kafka_flush(produce->sender.session.rk, WAIT_MS) != 0)
        code = wait_for_reports(produce, 0);
    return code;
}

/* ---- the end -------------------------------------------------------------------------------- */

static void print_summary_json(const struct produce *produce, uint64_t unknown)
{
    const struct sender *sender = &produce->sender;
    json_t *reasons = json_array();

    for (size_t i = 0; i < SENDER_REASONS_MAX && sender->reasons[i].count; i++)
        (void)json_array_append_new(reasons,
            json_pack("{s:s, s:s, s:I}", "error", rd_kafka_err2name(sender->reasons[i].error),
                "text", rd_kafka_err2str(sender->reasons[i].error), "count",
                (json_int_t)sender->reasons[i].count));
    print_json(json_pack("{s:s, s:I, s:I, s:I, s:I, s:o}", "topic",
        rd_kafka_topic_name(sender->topic), "delivered", (json_int_t)sender->delivered, "bytes",
        (json_int_t)sender->delivered_size, "failed", (json_int_t)sender->failed, "unknown",
        (json_int_t)unknown, "reasons", reasons));
}

/* Print how many records were sent without a key, to another partition or with another
 * timestamp. */
static void print_notes(const struct produce *produce)
{
    const struct settings *settings = &produce->settings->common.settings;
    const struct sender *sender = &produce->sender;

    if (produce->unkeyed > 1)
        command_error(settings, "%" PRIu64 " lines without '%s' were sent without a key",
            produce->unkeyed, produce->settings->key_separator);
    if (sender->moved)
        command_error(settings,
            "%" PRIu64 " records are from partitions that %s does not have (it has %" PRId32
            "); those of partition N were sent to N modulo %" PRId32,
            sender->moved, rd_kafka_topic_name(sender->topic), sender->partition_count,
            sender->partition_count);
    if (sender->zero_timestamps)
        command_error(settings,
            "%" PRIu64 " records have the timestamp 0, which librdkafka cannot send; it became 1",
            sender->zero_timestamps);
}

static void print_summary(const struct produce *produce, uint64_t unknown, const char *when)
{
    const struct produce_settings *settings = produce->settings;
    const struct sender *sender = &produce->sender;

    if (produce->progress_shown)
        terminal_erase_line();
    print_notes(produce);
    for (size_t i = 0; i < SENDER_REASONS_MAX && sender->reasons[i].count; i++)
        command_error(&settings->common.settings, "%" PRIu64 " not delivered: %s (%s)",
            sender->reasons[i].count, refusal_text(sender->reasons[i].error),
            rd_kafka_err2name(sender->reasons[i].error));
    if (unknown)
        command_error(&settings->common.settings,
            "%" PRIu64 " not confirmed %s; they may have arrived", unknown, when);
    if (settings->common.json)
        print_summary_json(produce, unknown);
    else if (!settings->quiet)
        terminal_message("%" PRIu64 " records (%" PRIu64 " bytes) delivered to %s, %" PRIu64
                         " failed\n",
            sender->delivered, sender->delivered_size, rd_kafka_topic_name(sender->topic),
            sender->failed);
}

static int finish_deliveries(struct produce *produce, int code)
{
    struct sender *sender = &produce->sender;
    int ended = code == EXIT_UNREACHABLE ? code : await_deliveries(produce);

    if (ended == EXIT_UNREACHABLE) {
        code = session_failed(&sender->session, "deliveries", RD_KAFKA_RESP_ERR__TIMED_OUT, NULL);
        sender_give_up(sender);
    }
    const char *late = code == EXIT_UNREACHABLE ? "when the broker stopped answering" : "in time";
    uint64_t unknown = sender->sent - sender->delivered - sender->failed;
    print_summary(produce, unknown, ended == EXIT_UNREACHABLE ? late : "when interrupted");
    if (code)
        return code;
    if (sender->failed)
        return EXIT_FAILED;
    return unknown ? EXIT_INTERRUPTED : EXIT_DONE;
}

/* ---- the start ------------------------------------------------------------------------------ */

static int parse_headers(struct produce *produce)
{
    const struct produce_settings *settings = produce->settings;

    produce->headers = mem_zalloc(settings->headers.count + 1, sizeof(*produce->headers));
    for (size_t i = 0; i < settings->headers.count; i++) {
        const char *text = settings->headers.items[i], *equals = strchr(text, '=');
        if (!equals || equals == text) {
            command_error(&settings->common.settings, "-H needs NAME=VALUE, not '%s'", text);
            return EXIT_USAGE;
        }
        produce->headers[i].name = mem_strndup(text, (size_t)(equals - text));
        produce->headers[i].value = bytes_text(equals + 1);
    }
    return EXIT_DONE;
}

static int produce_check_options(struct produce *produce)
{
    const struct produce_settings *settings = produce->settings;
    const struct settings *base = &settings->common.settings;

    if (settings->delimiter && (text_unescape(settings->delimiter, &produce->delimiter) < 0 ||
                                   produce->delimiter.len == 0)) {
        command_error(base, "--delimiter is empty or has an invalid escape; allowed are \\n \\r "
                            "\\t \\0 \\\\ \\xHH");
        return EXIT_USAGE;
    }
    if (settings->json_lines && (settings->key_separator || settings->key)) {
        command_error(base, "--json-lines and %s cannot be combined",
            settings->key ? "--key" : "--key-separator");
        return EXIT_USAGE;
    }
    if (settings->key && settings->key_separator) {
        command_error(base, "--key and --key-separator cannot be combined");
        return EXIT_USAGE;
    }
    if (settings->key_separator && !*settings->key_separator) {
        command_error(base, "--key-separator must not be empty");
        return EXIT_USAGE;
    }
    if (settings->key_separator)
        line_separator(settings->key_separator, &produce->separator);
    return parse_headers(produce);
}

static int produce_configure(const struct produce *produce, rd_kafka_conf_t *conf)
{
    const struct produce_settings *settings = produce->settings;
    const struct common *common = &settings->common;
    const struct session *session = &produce->sender.session;
    char timeout_ms[32];

    int code = session_set_option(session, conf, "acks", settings->acks, produce_options);
    if (!code)
        code = session_set_option(
            session, conf, "compression.codec", settings->compression, produce_options);
    if (!code)
        code = session_preset(session, conf, "partitioner", "murmur2_random");
    if (!code && settings->idempotent)
        code = session_set(common, conf, "enable.idempotence", "true");
    /* `consume --json` prints records of any size, and `produce --json-lines` must be able to send
     * them back. So only the topic limits the size. */
    if (!code && settings->json_lines)
        code = session_preset(session, conf, "message.max.bytes", json_record_max);
    (void)snprintf(timeout_ms, sizeof(timeout_ms), "%" PRId64, common->timeout_s * 1000);
    if (!code && common->timeout_s > MESSAGE_TIMEOUT_S)
        code = session_set(common, conf, "message.timeout.ms", timeout_ms);
    return code;
}

static int open_sender(struct produce *produce)
{
    const struct produce_settings *settings = produce->settings;
    struct sender *sender = &produce->sender;
    rd_kafka_conf_t *conf = session_conf(&sender->session, &settings->common);

    sender->timeout_ms = settings->common.timeout_s * 1000;
    sender->partition = (int32_t)settings->partition;
    sender->headers = produce->headers;
    sender->header_count = settings->headers.count;
    int code = produce_configure(produce, conf);
    if (code) {
        rd_kafka_conf_destroy(conf);
        return code;
    }
    return sender_open(sender, conf, settings->common.settings.arguments.items[0]);
}

/* Return the setting message.max.bytes of librdkafka, which refuses larger records. */
static size_t read_record_max(const struct produce *produce)
{
    char text[32];
    size_t size = sizeof(text);
    unsigned long long max = 1000000;

    if (rd_kafka_conf_get(rd_kafka_conf(produce->sender.session.rk), "message.max.bytes", text,
            &size) == RD_KAFKA_CONF_OK)
        max = strtoull(text, NULL, 10);
    return (size_t)max;
}

static int open_input(const struct produce_settings *settings, int *ret)
{
    const struct texts *arguments = &settings->common.settings.arguments;

    *ret = STDIN_FILENO;
    if (arguments->count < 2 || strcmp(arguments->items[1], "-") == 0)
        return EXIT_DONE;
    *ret = open(arguments->items[1], O_RDONLY | O_CLOEXEC);
    if (*ret >= 0)
        return EXIT_DONE;
    command_error(
        &settings->common.settings, "cannot open %s: %s", arguments->items[1], strerror(errno));
    return EXIT_FAILED;
}

static void produce_done(struct produce *produce, int fd)
{
    sender_close(&produce->sender);
    for (size_t i = 0; i < produce->settings->headers.count && produce->headers; i++)
        mem_free((void *)(uintptr_t)produce->headers[i].name);
    mem_free(produce->headers);
    input_done(&produce->input);
    arena_done(&produce->arena);
    out_done(&produce->delimiter);
    out_done(&produce->separator);
    interrupt_close(&produce->interrupt);
    if (fd > STDIN_FILENO)
        (void)close(fd);
}

static int produce_run(struct settings *base)
{
    struct produce_settings *settings =
        container_of(base, struct produce_settings, common.settings);
    struct produce produce = { .settings = settings, .interrupt = { .fd = -1 } };
    int fd = -1;

    arena_init(&produce.arena, record_memory_max);
    int code = produce_check_options(&produce);
    if (!code)
        code = open_input(settings, &fd);
    if (!code)
        code = open_sender(&produce);
    if (!code) {
        interrupt_open(&produce.interrupt);
        produce.record_max = read_record_max(&produce);
        produce.began_ms = produce.progress_ms = session_now_ms();
        input_init(&produce.input, fd, bytes_of(produce.delimiter.data, produce.delimiter.len),
            produce.record_max * (settings->json_lines ? JSON_GROWTH_MAX : 1));
        code = finish_deliveries(&produce, produce_send_all(&produce));
    }
    produce_done(&produce, fd);
    return code;
}

const struct command produce_command = {
    .name = "produce",
    .synopsis = "TOPIC [FILE] [OPTION]...",
    .summary = "Send the lines of FILE (or of standard input) as records to a topic.",
    .details =
        "Lines may end with CR LF, and text with a byte-order mark may be UTF-8 or UTF-16. With "
        "-d,\n"
        "every byte between two delimiters is sent. With -K, blank lines are skipped. The first\n"
        "line must have the separator; a later one without it is sent without a key, and "
        "reported.\n"
        "\n"
        "A JSON line is "
        "{\"key\":K,\"value\":V,\"headers\":{\"NAME\":\"TEXT\"},\"partition\":N,\"timestamp\":MS};"
        "\n"
        "every member is optional. key_base64 and value_base64 are for bytes that are not UTF-8. "
        "null\n"
        "is sent as null, other JSON values as they are written. Lines of `consume --json` are\n"
        "copies of records: if the topic has fewer partitions, partition N becomes N modulo their\n"
        "number.\n"
        "\n"
        "Without --timeout a delivery may take 5 minutes, enough for a restart of the broker.\n"
        "\n"
        "Examples:\n"
        "  echo hello | millrace produce greetings\n"
        "  echo Anna | millrace produce users --key 17\n"
        "  millrace produce users -K : users.txt            # lines like 17:Anna\n"
        "  millrace produce users -K '\\t' users.tsv\n"
        "  millrace produce posts --json-lines posts.jsonl -z zstd -i\n"
        "  millrace consume a --json | millrace produce b --json-lines    # copies topic a\n",
    .shared = common_options,
    .own = produce_options,
    .arguments_min = 1,
    .arguments_max = 2,
    .settings_size = sizeof(struct produce_settings),
    .run = produce_run,
};

/* consume_print.c - the output of `millrace consume`. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/commands/consume/consume.h"

enum { OUTPUT_SIZE = 64 * 1024 }; /* the output is printed when it has this many bytes */

void consume_flush(struct consume *consume)
{
    if (consume->out.len == 0)
        return;
    (void)terminal_data(bytes_of(consume->out.data, consume->out.len));
    int status = terminal_flush();
    consume->out.len = 0;
    if (status == 0)
        return;
    consume->reader_gone = true;
    if (status != -EPIPE)
        /* command_main sees the error of stdout and prints a message */
        consume->code = EXIT_FAILED;
}

void consume_print_record(
    struct consume *consume, struct consume_topic *topic, const rd_kafka_message_t *message)
{
    consume->records++;
    topic->records++;
    topic->size += message->key_len + message->len;
    consume->full =
        consume->settings->count && consume->records == (uint64_t)consume->settings->count;
    if (consume->settings->count_only)
        return;
    struct record record = message_record(message, &consume->headers);
    if (consume->settings->common.json) {
        record_to_json(&record, &consume->out);
        out_text(&consume->out, "\n");
    } else {
        record_format_write(consume->format, &record, &consume->out);
    }
    if (consume->out.len >= OUTPUT_SIZE)
        consume_flush(consume);
}

void consume_print_counts(const struct consume *consume)
{
    for (size_t i = 0; i < consume->topic_count; i++) {
        const struct consume_topic *topic = &consume->topics[i];
        if (consume->settings->common.json)
            print_json(json_pack("{s:s, s:I, s:I}", "topic", topic->name, "records",
                (json_int_t)topic->records, "bytes", (json_int_t)topic->size));
        else
            terminal_print("%s%s%" PRIu64 " %" PRIu64 "\n",
                consume->topic_count > 1 ? topic->name : "", consume->topic_count > 1 ? " " : "",
                topic->records, topic->size);
    }
}

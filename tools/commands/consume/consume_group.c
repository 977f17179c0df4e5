/*
 * consume_group.c - `millrace consume --group`: subscribes to the topics and reads from the
 * committed offsets.
 */
#include <string.h>

#include "protocol/base/mem.h"
#include "tools/commands/consume/consume.h"

static void add_partitions(struct consume *consume, const rd_kafka_topic_partition_list_t *list)
{
    for (int i = 0; i < list->cnt; i++) {
        struct consume_topic *topic = consume_find_topic(consume, list->elems[i].topic);
        if (!topic)
            continue;
        if (topic->count == topic->capacity)
            mem_grow(topic->partitions, &topic->capacity, topic->count + 1);
        topic->partitions[topic->count++] = (struct partition){ .id = list->elems[i].partition };
    }
}

static void remove_partitions(struct consume *consume, const rd_kafka_topic_partition_list_t *list)
{
    for (int i = 0; i < list->cnt; i++) {
        struct consume_topic *topic = consume_find_topic(consume, list->elems[i].topic);
        struct partition *partition =
            topic ? partition_find(topic->partitions, topic->count, list->elems[i].partition)
                  : NULL;
        if (partition)
            *partition = topic->partitions[--topic->count];
    }
}

/* Update the lists of assigned partitions after a rebalance. Called by rd_kafka_consumer_poll.
 * `list` has all partitions of this member; with a cooperative assignor, it has only those that are
 * added or removed. */
static void group_rebalanced(
    rd_kafka_t *rk, rd_kafka_resp_err_t error, rd_kafka_topic_partition_list_t *list, void *opaque)
{
    struct session *session = opaque;
    struct consume *consume = container_of(session, struct consume, session);
    bool come = error == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;
    rd_kafka_error_t *refused = NULL;

    consume->activity_ms = session_now_ms();
    consume->cooperative = strcmp(rd_kafka_rebalance_protocol(rk), "COOPERATIVE") == 0;
    for (size_t i = 0; i < consume->topic_count && !consume->cooperative; i++)
        consume->topics[i].count = 0;
    if (come)
        add_partitions(consume, list);
    else
        remove_partitions(consume, list);
    consume->joined = come || consume->cooperative;
    if (!consume->cooperative)
        (void)rd_kafka_assign(rk, come ? list : NULL);
    else if (come)
        refused = rd_kafka_incremental_assign(rk, list);
    else
        refused = rd_kafka_incremental_unassign(rk, list);
    if (!refused)
        return;
    consume->code = session_failed(
        session, "assignment", rd_kafka_error_code(refused), rd_kafka_error_string(refused));
    rd_kafka_error_destroy(refused);
}

int consume_configure_group(const struct consume *consume, rd_kafka_conf_t *conf)
{
    const struct consume_settings *settings = consume->settings;

    rd_kafka_conf_set_rebalance_cb(conf, group_rebalanced);
    int code = session_set(&settings->common, conf, "group.id", settings->group);
    if (!code)
        code = session_set(&settings->common, conf, "enable.auto.offset.store", "false");
    if (!code)
        code = session_set(&settings->common, conf, "auto.offset.reset",
            consume->from.kind == WHEN_BEGINNING ? "earliest" : "latest");
    return code;
}

int consume_join_group(struct consume *consume)
{
    rd_kafka_topic_partition_list_t *list =
        rd_kafka_topic_partition_list_new((int)consume->topic_count);
    int code = EXIT_DONE;

    for (size_t i = 0; i < consume->topic_count && !code; i++) {
        const char *name = consume->topics[i].name;
        code = session_partitions(&consume->session, name, false, NULL);
        (void)rd_kafka_topic_partition_list_add(list, name, RD_KAFKA_PARTITION_UA);
    }
    if (!code) {
        interrupt_open(&consume->interrupt);
        (void)rd_kafka_poll_set_consumer(consume->session.rk);
        rd_kafka_resp_err_t error = rd_kafka_subscribe(consume->session.rk, list);
        if (error)
            code = session_failed(&consume->session, "subscribe", error, NULL);
    }
    rd_kafka_topic_partition_list_destroy(list);
    return code;
}

void consume_leave_group(struct consume *consume)
{
    rd_kafka_t *rk = consume->session.rk;
    int64_t end = session_now_ms() + session_timeout_ms(&consume->session);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(rk);
    rd_kafka_error_t *error = rd_kafka_consumer_close_queue(rk, queue);

    consume->interrupt.happened = false;
    while (!error && !rd_kafka_consumer_closed(rk) && session_now_ms() < end &&
           !interrupt_happened(&consume->interrupt)) {
        /* Keep polling: rd_kafka_consume_queue also calls group_rebalanced, and the consumer is
         * closed only after that call. */
        rd_kafka_message_t *unread = rd_kafka_consume_queue(queue, CONSUME_WAIT_MS);
        if (unread)
            rd_kafka_message_destroy(unread);
    }
    if (error)
        rd_kafka_error_destroy(error);
    rd_kafka_queue_destroy(queue);
    if (rd_kafka_consumer_closed(rk))
        return;
    command_error(&consume->settings->common.settings,
        "the last offsets may not be committed: no answer from the broker");
    /* rd_kafka_destroy would wait for session.timeout.ms. So do not destroy the client: the process
     * is about to end. */
    consume->session.rk = NULL;
}

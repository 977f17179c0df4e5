/*
 * See broker.h.
 *
 * Start: broker_open first opens the storage, which recovers its data. Then it creates the other
 * parts, which load their state from the storage.
 *
 * Stop: broker_close refuses new requests, stops the processors, and closes the storage. When
 * broker_close calls `done`, every response that can still be sent is in the output of its
 * connection. The caller sends this output, destroys the connections, and then the broker.
 */
#include "broker/request/broker.h"

#include <errno.h>

#include "broker/authentication/credentials.h"
#include "broker/authentication/delegation_tokens.h"
#include "broker/authentication/token_verifier.h"
#include "broker/authorization/stored_rules.h"
#include "broker/config/dynamic_config.h"
#include "broker/groups/group_coordinator.h"
#include "broker/groups/offset_expiry.h"
#include "broker/internal_topics/internal_topics.h"
#include "broker/persistence/commit.h"
#include "broker/quotas/quotas.h"
#include "broker/records/fetch_session.h"
#include "broker/records/validation.h"
#include "broker/request/client_log.h"
#include "broker/request/connection_state.h"
#include "broker/request/memory.h"
#include "broker/shares/share_coordinator.h"
#include "broker/transactions/producer_ids.h"
#include "broker/transactions/transaction_coordinator.h"
#include "processors/engine/processors.h"
#include "protocol/base/mem.h"

/* ---- one turn of the event loop ---- */

static void resume_runnable(struct broker *broker)
{
    struct list *node;
    while ((node = list_first(&broker->runnable)))
        connection_resume(list_entry(node, struct connection, runnable_link));
}

void broker_turn(struct broker *broker)
{
    broker->traffic.now_ns = 0;
    if (broker->space) {
        broker->space = false;
        requests_resume_parked(broker);
        processors_space_available(broker->processors);
    }
    do {
        resume_runnable(broker);
        memory_resume_waiters(broker);
    } while (!list_empty(&broker->runnable));
    internal_topics_wake_readers(broker->internal_topics);
    memory_watch_stalled(broker);
    storage_end_iteration(broker->storage);
}

/* ---- open, close and destroy ---- */

static void storage_space(void *context)
{
    ((struct broker *)context)->space = true;
}

static void storage_changed(void *context, const struct store_change *change)
{
    struct broker *broker = context;
    /* internal_topics is NULL during the start; internal_topics_create then reads all rows. */
    if (broker->internal_topics)
        internal_topics_store_changed(broker->internal_topics, change);
    stored_rules_changed(broker->access_rules, change);
    if (change->kind == STORE_ACCESS_RULE && broker->groups)
        group_coordinator_access_changed(broker->groups);
}

static void storage_failed(void *context, int status, const char *what)
{
    struct broker *broker = context;
    broker->hooks.failed(broker->hooks.context, status, what);
}

/* Return how many pairs of an idempotent producer and a partition may be in memory: as many as fit
 * into a sixteenth of memory.limit, but at least `least`. */
static uint32_t producers_max(const struct broker_config *config, uint32_t least)
{
    enum { SHARE = 16, PRODUCER_COST = 256 };
    int64_t fit = config->memory_limit / SHARE / PRODUCER_COST;
    return fit < least ? least : fit > INT32_MAX ? INT32_MAX : (uint32_t)fit;
}

/* Bytes between checkpoints with data in memory. A copy of the broker replays about this much of
 * the write-ahead log at most. */
enum { CHECKPOINT_IN_MEMORY = 1 << 20 };

static struct storage_config storage_settings(const struct broker_config *config)
{
    struct storage_config settings = storage_config_default();
    settings.dir = config->log_dir;
    settings.wal_file_bytes = (uint32_t)config->wal_file_bytes;
    settings.wal_files_max = (uint32_t)config->wal_files_max;
    settings.writeback_age_ms = config->writeback_age_ms;
    settings.checkpoint_ms = config->checkpoint_ms;
    settings.interval_ms = config->durability_interval_ms;
    settings.interval_bytes = (uint64_t)config->durability_interval_bytes;
    settings.retention_check_ms = config->retention_check_ms;
    settings.producers_max = producers_max(config, settings.producers_max);
    settings.producer_expire_ms = config->producer_id_expiration_ms;
    settings.producer_check_ms = config->producer_id_check_ms;
    settings.transactions_max = (uint32_t)config->transactions_max;
    settings.cleaner = config_cleaner(config);
    if (config->disk_free_min_bytes >= 0)
        settings.disk_free_min = (uint64_t)config->disk_free_min_bytes;
    settings.defaults = config->topic_defaults;
    if (config->segment_files_max)
        settings.segment_files_max = config->segment_files_max;
    settings.file_size_max = config->file_size_max;
    settings.accept_loss = config->accept_loss;
    settings.copied = config->in_memory; /* data in memory is only reopened as a copy */
    if (config->in_memory)
        settings.checkpoint_bytes = CHECKPOINT_IN_MEMORY;
    return settings;
}

static int open_parts(struct broker *broker)
{
    struct storage_config settings = storage_settings(broker->config);
    struct storage_hooks hooks = {
        .context = broker,
        .space = storage_space,
        .failed = storage_failed,
        .changed = storage_changed,
    };
    int status = token_verifier_create(&broker->tokens, broker->config, broker->platform);
    if (!status)
        status = storage_open(&broker->storage, &settings, broker->platform, &hooks);
    if (status)
        return status;
    broker->internal_topics = internal_topics_create(broker);
    const struct broker_config *at_start = broker->config;
    broker->dynamic_config =
        dynamic_config_create(broker->storage, broker->platform, &broker->config);
    broker->credentials = credentials_create(broker->config);
    broker->delegation_tokens = delegation_tokens_create(broker);
    status = stored_rules_load(&broker->access_rules, broker->config, broker->storage);
    if (status)
        return status;
    broker->quotas = quotas_create(broker);
    quotas_changed(broker);
    broker->fetch_sessions = mem_zalloc(1, sizeof(*broker->fetch_sessions));
    fetch_sessions_init(broker->fetch_sessions, broker->platform->random,
        (size_t)broker->config->fetch_sessions_max,
        (size_t)broker->config->fetch_sessions_bytes_max);
    status = producer_ids_create(&broker->producer_ids, broker);
    if (status)
        return status;
    broker->validation =
        validation_create(broker->platform->work, (size_t)broker->config->memory_limit / 4);
    status = share_coordinator_create(&broker->shares, broker);
    if (status)
        return status;
    status = group_coordinator_create(&broker->groups, broker, share_coordinator_operations());
    if (status)
        return status;
    status = transaction_coordinator_create(&broker->transactions, broker);
    if (status)
        return status;
    internal_topics_start(broker->internal_topics);
    broker->offset_expiry = offset_expiry_create(broker);
    struct processors_config processors = {
        .dir = broker->config->in_memory ? NULL : broker->config->log_dir,
        .default_partitions = broker->config->num_partitions,
        .builtins = broker->modules,
        .worker_program = broker->config->processors_program,
        .isolates_sql = true,
    };
    broker->processors =
        processors_create(&processors, broker->platform, broker->storage, broker->workers);
    broker_config_each_secret_path(at_start, processors_hide_path, broker->processors);
    broker_config_each_secret_path(broker->config, processors_hide_path, broker->processors);
    processors_start(broker->processors);
    return 0;
}

int broker_open(struct broker **ret_broker, const struct broker_config *config,
    struct platform *platform, struct workers *workers, const mr_module *const *modules,
    void (*failed)(void *context, int status, const char *what), void *context)
{
    struct broker *broker = mem_zalloc(1, sizeof(*broker));
    broker->platform = platform;
    broker->config = config;
    broker->workers = workers;
    broker->modules = modules;
    broker->hooks = (struct broker_hooks){ .failed = failed, .context = context };
    list_init(&broker->connections);
    list_init(&broker->commits);
    list_init(&broker->runnable);
    list_init(&broker->parked);
    list_init(&broker->spare_requests);
    memory_init(broker);
    int status = open_parts(broker);
    if (status) {
        broker_destroy(broker);
        return status;
    }
    *ret_broker = broker;
    return 0;
}

static void storage_closed(void *context, int status)
{
    struct broker *broker = context;
    broker->end.done(broker->end.context, broker->end.status ? broker->end.status : status);
}

static void processors_stopped(void *context, int status)
{
    struct broker *broker = context;
    broker->end.status = status;
    storage_close(broker->storage, storage_closed, broker);
}

void broker_close(struct broker *broker, void (*done)(void *context, int status), void *context)
{
    broker->stopping = true;
    share_coordinator_stop(broker->shares);
    token_verifier_stop(broker->tokens);
    broker->end = (struct broker_end){ .done = done, .context = context };
    processors_stop(broker->processors, processors_stopped, broker);
}

void broker_destroy(struct broker *broker)
{
    struct list *node;
    CHECK(list_empty(&broker->connections));
    CHECK(broker->memory.responses == 0);
    client_log_flush(broker);
    timer_cancel(broker->platform->timers, &broker->stall);
    processors_destroy(broker->processors);
    offset_expiry_destroy(broker->offset_expiry);
    if (broker->groups)
        group_coordinator_destroy(broker->groups);
    share_coordinator_destroy(broker->shares);
    validation_destroy(broker->validation);
    transaction_coordinator_destroy(broker->transactions);
    if (broker->fetch_sessions)
        fetch_sessions_done(broker->fetch_sessions);
    mem_free(broker->fetch_sessions);
    producer_ids_destroy(broker->producer_ids);
    commits_destroy(broker);
    credentials_destroy(broker->credentials);
    delegation_tokens_destroy(broker->delegation_tokens);
    access_rules_destroy(broker->access_rules);
    quotas_destroy(broker->quotas);
    token_verifier_destroy(broker->tokens);
    dynamic_config_destroy(broker->dynamic_config);
    traffic_done(&broker->traffic);
    internal_topics_destroy(broker->internal_topics);
    if (broker->storage)
        storage_destroy(broker->storage);
    while ((node = list_pop(&broker->spare_requests))) {
        struct request *request = list_entry(node, struct request, link);
        arena_done(&request->arena);
        mem_free(request);
    }
    mem_free(broker);
}

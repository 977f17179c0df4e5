/*
 * broker.h - the struct that owns all parts of a running broker, and the functions that start the
 * broker, stop it, and run one turn of the event loop.
 *
 * The broker does not use sockets or libuv. The caller provides the platform (clock, disk, timers,
 * random numbers), passes received bytes to connection_received, and sends the output of each
 * connection. So a test can run a whole broker in one thread and in virtual time.
 *
 * In one turn of the event loop, the sockets read requests and the handlers run. Then broker_turn
 * resumes requests that waited and starts one group commit for everything that was written. Then
 * the sockets send the responses that are ready.
 */
#ifndef BROKER_REQUEST_BROKER_H
#define BROKER_REQUEST_BROKER_H

#include <stdbool.h>
#include <stdint.h>

#include "broker/config/config.h"
#include "broker/request/client_log.h"
#include "broker/request/faults.h"
#include "broker/request/internal_rows.h"
#include "broker/request/traffic.h"
#include "processors/include/millrace/processor.h"
#include "protocol/base/list.h"
#include "storage/platform/platform.h"
#include "storage/storage.h"

struct access_rules;
struct connection;
struct credentials;
struct delegation_tokens;
struct dynamic_config;
struct fetch_sessions;
struct group_coordinator;
struct internal_topics;
struct offset_expiry;
struct processors;
struct producer_ids;
struct quotas;
struct request;
struct share_coordinator;
struct token_verifier;
struct transaction_coordinator;
struct validation;
struct workers;

struct broker {
    struct platform *platform;
    struct workers *workers;
    const mr_module *const *modules;    /* processors linked into the program, or NULL */
    const struct broker_config *config; /* the current values (dynamic_config.h) */
    struct dynamic_config *dynamic_config;
    struct storage *storage;
    struct token_verifier *tokens; /* verifies the tokens of OAUTHBEARER logins */
    struct credentials *credentials;
    struct delegation_tokens *delegation_tokens;
    struct access_rules *access_rules; /* NULL: no authorizer, every client may do everything */
    struct quotas *quotas;
    /* Charge a finished request to the quotas of its client, and throttle its connection if the
     * client is over a quota. NULL: no client has a quota. quotas/quotas.c sets it. */
    void (*charge)(struct request *request);
    struct group_coordinator *groups;
    struct offset_expiry *offset_expiry;
    struct share_coordinator *shares;
    struct processors *processors;
    struct producer_ids *producer_ids;
    struct transaction_coordinator *transactions;
    struct validation *validation;
    struct internal_topics *internal_topics;
    struct internal_rows internal_rows; /* the part of internal_topics that coordinators call */
    struct fetch_sessions *fetch_sessions;
    struct list commits;     /* struct commit: write batches in flight */
    struct list connections; /* struct connection */
    /* Called when a connection closes. share_coordinator.c uses it to close share sessions. */
    void (*connection_closed)(struct broker *broker, const struct connection *connection);
    /* Check that the listeners can use these values of ssl.*; set by listeners_start. Returns 0, or
     * -EINVAL and appends the reason to `why`. */
    int (*check_tls)(const struct broker_config *config, struct out *why);
    uint32_t connection_count;
    struct list runnable;         /* struct connection: broker_turn will resume them */
    struct list memory_waiters;   /* struct connection: waiting for memory (memory.h) */
    struct list response_waiters; /* struct response_waiter: waiting for memory (memory.h) */
    struct list parked;           /* struct request: waiting for space in the write-ahead log */
    /* The request whose handler is running, or NULL. Set only while quotas exist. handled_ns is the
     * time at which the handler started. */
    struct request *handled;
    int64_t handled_ns;
    bool space; /* the write-ahead log has space again: resume `parked` */
    bool stopping;
    struct broker_memory { /* bytes in use; see memory.h */
        /* Bytes of large requests. Limit: config->frames_bytes_max. */
        size_t frames;
        /* Bytes that the handling of requests takes. Limit: config->requests_bytes_max; twice that
         * for connections without requests in flight. */
        size_t requests;
        /* Bytes that are reserved for reads from disk, and bytes of responses that are not sent
         * yet. Limit: config->responses_bytes_max. A buffer counts with its whole capacity until
         * its last byte is sent. */
        size_t responses;
        size_t oversized;     /* bytes of the oversized request or batch in memory */
        bool oversized_waits; /* a Fetch waits for memory for an oversized batch */
    } memory;
    struct list spare_requests; /* struct request: freed, kept for reuse */
    uint32_t spare_count;
    struct timer stall; /* closes stalled connections while memory is short */
    struct broker_counters {
        uint64_t connections, refused, requests, bytes_in, bytes_out, bad_frames;
    } counters;
    struct traffic traffic;
    struct client_log client_log;
    struct faults faults; /* see faults.h */
    struct broker_hooks {
        void (*failed)(void *context, int status, const char *what);
        void *context;
    } hooks;
    struct broker_end {
        void (*done)(void *context, int status);
        void *context;
        int status; /* the result of stopping the processors */
    } end;
};

/* Open the storage in config->log_dir and start every part. Blocks during recovery. Platform,
 * workers, config and modules (may be NULL) must outlive the broker. `failed` is called when the
 * storage cannot write or sync a file (a full disk does not count). No record can be acknowledged
 * after that, so log the error and abort. Returns the errors of storage_open, and -EBADMSG if
 * stored state cannot be read. */
int broker_open(struct broker **ret_broker, const struct broker_config *config,
    struct platform *platform, struct workers *workers, const mr_module *const *modules,
    void (*failed)(void *context, int status, const char *what), void *context) MUST_CHECK;
/* Refuse new requests, let processors and responses finish, write a checkpoint, and call `done` in
 * a later turn of the event loop. */
void broker_close(struct broker *broker, void (*done)(void *context, int status), void *context);
/* Free everything, after all connections were destroyed. */
void broker_destroy(struct broker *broker);
/* Resume requests and connections that waited, then start the group commit. Call this function once
 * per turn of the event loop, after all input was handled. Before broker_turn returns, each
 * connection that has responses to send calls transport.wants_output. */
void broker_turn(struct broker *broker);

#endif

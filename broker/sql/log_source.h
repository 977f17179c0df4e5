/*
 * log_source.h - lets ad-hoc queries, which run on threads of their own, read the logs and the
 * catalog of the broker.
 *
 * Only the loop's thread may use the storage. So a thread puts a request into a list, wakes the
 * loop and waits:
 *
 *     query's thread   log_source_* ── list, wake ─▶  loop's thread: log_source_turn
 *                      waits        ◀── condition ──  the log has been read
 */
#ifndef BROKER_SQL_LOG_SOURCE_H
#define BROKER_SQL_LOG_SOURCE_H

#include <pthread.h>

#include "broker/request/broker.h"
#include "processors/sql/adhoc/source.h"
#include "processors/sql/catalog/catalog.h"

enum { LOG_SOURCE_READ_BYTES = 1 << 20 };

/* The context of a struct sql_source. */
struct log_access {
    struct log_source *source;
    struct buffer_pool
        *buffers; /* a pool with a region, for the record batches; NULL: any memory */
};
struct sql_source log_access_source(struct log_access *access);

struct log_source {
    struct sql_source source; /* without a pool */
    struct log_access access;
    struct broker *broker;
    void (*wake)(void *context);
    void *context;
    /* Append the rows of a system table as JSON lines. Is called on the loop's thread. */
    int (*list)(void *lists, struct bytes name, struct out *ret);
    void *lists;
    pthread_mutex_t lock;
    struct list requests; /* struct source_request; `lock` protects this and the next two fields */
    struct list released; /* struct released: buffers that the loop's thread must free */
    bool ended;
    struct list reading; /* struct source_request that wait for the disk; loop's thread only */
};

void log_source_init(struct log_source *source, struct broker *broker);
/* Return the broker's catalog for other threads. After log_source_end it is empty. */
struct sql_catalog log_source_catalog(struct log_source *source);
/* Handle the new requests. Call this in each turn of the event loop. */
void log_source_turn(struct log_source *source);
/* Refuse all pending and later requests. Call this on the loop's thread. */
void log_source_end(struct log_source *source);
/* Wake all waiting threads, without using the storage. */
void log_source_abandon(struct log_source *source);
void log_source_done(struct log_source *source);

#endif

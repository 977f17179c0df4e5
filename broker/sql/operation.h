/*
 * operation.h - the steps of a statement that changes the catalog, a topic or a query.
 *
 * An operation belongs to a call (struct sql_call). Each step starts when the change of the
 * previous step is durable. The last step sends the response.
 */
#ifndef BROKER_SQL_OPERATION_H
#define BROKER_SQL_OPERATION_H

#include "broker/sql/service.h"
#include "processors/engine/processors.h"

struct operation {
    struct sql_service *service;
    struct sql_call *call;
    struct sql_entry entry; /* the entry that the statement changes; members can be NULL */
    char *topic;
    struct follow *follow; /* of SELECT ... EMIT CHANGES: see follow.h */
    bool replace, delete_topic;
    int32_t partitions; /* of a new topic whose statement gives none; 0: the broker's default */
    /* the texts of the catalog entry before this statement; NULL: none */
    char *old_declaration, *old_query;
    /* the step after the current one; NULL: no step has begun */
    void (*next)(struct operation *operation);
    /* Called if the processor can't be loaded; see load.error. NULL: respond with that error. */
    void (*refused)(struct operation *operation);
    struct write_batch writes;
    struct processors_load load;
    struct processors_unload unload;
    struct setting settings[8];
    char idle[24], memory[24];
    char *script;
    void *owner;           /* the rename that this operation is part of; see rename.c */
    char message[400];     /* the text of the final response */
    bool says_declaration; /* respond with the declaration instead of `message` */
};

/* Begin an operation on the stream or table that the statement names. */
struct operation *operation_begin(struct sql_service *service, struct sql_call *call);
struct operation *operation_create(struct sql_service *service, struct sql_call *call);
/* Read the entry of operation->entry.name from the catalog, and make its topic that of the
 * operation. Returns false if there is none. */
bool operation_take_entry(struct operation *operation);
/* Free an operation without a response. */
void operation_free(struct operation *operation);
/* Respond with operation->message, and free the operation. */
void operation_finish(struct operation *operation);
void operation_fail(struct operation *operation, int status, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Store the entry, and continue with `next`. */
void operation_store_entry(struct operation *operation, void (*next)(struct operation *operation));
/* Store the entry under its new name and delete the entry `before`, in one write batch. */
void operation_move_entry(
    struct operation *operation, const char *before, void (*next)(struct operation *operation));
void operation_delete_entry(struct operation *operation, void (*next)(struct operation *operation));
/* Create the topic if it is missing, and continue with `next`. The properties of `statement` set
 * its partitions and retention. If `statement` is NULL, the topic gets one partition. If no
 * retention is given, it is copied from the topic `like`, which may be null. */
void operation_create_topic(struct operation *operation, const struct sql_statement *statement,
    struct bytes like, void (*next)(struct operation *operation));
void operation_delete_topic(struct operation *operation, void (*next)(struct operation *operation));
/* Start or stop the query of the entry. `forget`: delete its state, too. */
void operation_start_query(struct operation *operation, void (*next)(struct operation *operation));
void operation_stop_query(
    struct operation *operation, bool forget, void (*next)(struct operation *operation));

#endif

/*
 * operation.h - the steps of a statement that changes something.
 *
 * An operation belongs to a call, and goes from one step to the next when the change before it is
 * durable. It ends with the response.
 */
#ifndef BROKER_SQL_OPERATION_H
#define BROKER_SQL_OPERATION_H

#include "broker/sql/service.h"
#include "processors/engine/processors.h"

struct operation {
    struct sql_service *service;
    struct sql_call *call;
    /* the entry of the catalog that the statement is about */
    char *name, *declaration, *query, *processor, *topic;
    char *properties; /* of an inferred declaration: see sql_infer_properties; or NULL */
    uint32_t at;      /* where the statement begins in the text of the call */
    bool paused;
    struct follow *follow; /* of SELECT ... EMIT CHANGES: see follow.h */
    bool replace, delete_topic;
    /* what the catalog had before; NULL: nothing */
    char *old_declaration, *old_query;
    /* the step after the present one; NULL: no step has begun */
    void (*next)(struct operation *operation);
    /* The processor can't be loaded; load.error has the reason. NULL: respond with it. */
    void (*refused)(struct operation *operation);
    struct write_batch writes;
    struct processors_load load;
    struct processors_unload unload;
    struct setting settings[8];
    char idle[24], memory[24];
    char *script;
    struct sql_script *written; /* see operation_register */
    void *owner;                /* of an operation that is a step of another one: rename.c */
    char message[400];          /* the response at the end */
    bool says_declaration;      /* respond with the declaration instead */
};

/* Return the text of a statement, without its semicolon. */
struct bytes sql_call_statement(const struct sql_call *call, const struct sql_statement *statement);
/* Check that the name is free, or may be replaced. Responds and returns false if it is not. */
bool sql_check_name(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement);
/* Begin an operation on the stream or table that the statement names. */
struct operation *operation_begin(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement);
struct operation *operation_create(struct sql_service *service, struct sql_call *call);
/* Read the entry of operation->name from the catalog. Returns false if there is none. */
bool operation_take_entry(struct operation *operation);
/* Parse the text, and end the operation with `execute`, which responds to its call. For statements
 * that have waited for a schema registry. */
void operation_resume(struct operation *operation, struct bytes text,
    void (*execute)(struct operation *operation, const struct sql_statement *statement));
/* Respond with operation->message, and free the operation. */
void operation_finish(struct operation *operation);
void operation_fail(struct operation *operation, int status, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Store the entry, and continue with `next`. */
void operation_store_entry(struct operation *operation, void (*next)(struct operation *operation));
/* Store the entry under its new name, and delete that of the old name, in one write batch. */
void operation_move_entry(
    struct operation *operation, const char *before, void (*next)(struct operation *operation));
void operation_delete_entry(struct operation *operation, void (*next)(struct operation *operation));
/* Create the topic if it is missing, and continue. Its partitions and its retention are properties
 * of the statement; NULL: one partition. `like`: the topic whose retention it gets if the statement
 * has none; or null. */
void operation_create_topic(struct operation *operation, const struct sql_statement *statement,
    struct bytes like, void (*next)(struct operation *operation));
void operation_delete_topic(struct operation *operation, void (*next)(struct operation *operation));
/* Find the columns of the topic, and set the declaration of a stream over it. */
void operation_infer(struct operation *operation, void (*next)(struct operation *operation));
/* Complete the declaration with columns from a schema registry: see sql_is_incomplete. */
void operation_complete(struct operation *operation, void (*next)(struct operation *operation));
/* Find the schema that a registry has for new records of operation->written: a script, owned by the
 * operation, that declares only their stream or table. Call it if sql_registry_writes. */
void operation_register(struct operation *operation, void (*next)(struct operation *operation));
/* Start the query of the entry, or stop it. */
void operation_start_query(struct operation *operation, void (*next)(struct operation *operation));
void operation_stop_query(
    struct operation *operation, bool forget, void (*next)(struct operation *operation));

#endif

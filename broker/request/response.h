/*
 * response.h - functions with which handlers build their responses.
 *
 * Memory comes from the request's arena and is freed with the request. If the arena is full, the
 * functions call request_fail, which closes the connection, and return NULL. Then the handler must
 * return at once.
 */
#ifndef BROKER_REQUEST_RESPONSE_H
#define BROKER_REQUEST_RESPONSE_H

#include "broker/request/request.h"
#include "protocol/kafka/codec.h"

/* Return an array of `count` elements with default values, or NULL if the request has failed. */
void *response_array(
    struct request *request, const struct struct_table *table, int32_t count) MUST_CHECK;
/* A long array whose elements are encoded one by one (struct encoded_array), because a struct for
 * each element would take too much memory. Initialize it with zeros. */
struct response_elements {
    struct buffer *buffer; /* the buffer that is being filled; the response holds a reference */
};
/* Encode one element and return its bytes, which stay valid until they are sent. The result's data
 * is NULL if the request has failed. */
struct records response_element(struct request *request, struct response_elements *elements,
    const struct struct_table *table, const void *element) MUST_CHECK;
/* Return an error message, formatted as by printf, in the arena's memory. If the arena is full,
 * returns null but does not call request_fail: the response is sent without the message. */
struct bytes response_text(struct request *request, const char *format, ...) PRINTF_LIKE(2, 3);
/* Return a NUL-terminated copy of `text`, or NULL if the request has failed. */
char *response_strdup(struct request *request, struct bytes text) MUST_CHECK;
/* Return error_text() of a Kafka error code as bytes. */
struct bytes response_error_text(int16_t code);

/* Return the topic with this name, or with this id if `name` is null. Returns NULL if there is no
 * such topic. Also delays the response until the newest change of the topic is durable. If the
 * topic does not exist, the response waits until the newest deletion of any topic is durable. */
struct topic *response_topic(struct request *request, struct bytes name, const struct uuid *id);

#endif

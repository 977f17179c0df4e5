/*
 * client_test.h - clients of a broker in memory (tests/memory_broker.h), for unit tests: encode a
 * request, let virtual time pass, decode the response.
 *
 *     struct memory_broker server;
 *     memory_broker_open(&server, (const char *[]){ "num.partitions=3", NULL });
 *     struct client *client = client_connect(&server);
 *     struct metadata_request request;
 *     codec_defaults(&metadata_request_message, &request);
 *     struct metadata_response *response = client_call(client, API_METADATA, 12, &request);
 *     ...
 *     memory_broker_close(&server);
 *
 * Every unexpected result fails the test. Responses are valid until client_close or
 * memory_broker_close.
 */
#ifndef TESTS_UNIT_BROKER_CLIENT_TEST_H
#define TESTS_UNIT_BROKER_CLIENT_TEST_H

#include "protocol/kafka/record.h"
#include "tests/memory_broker.h"

struct client {
    struct memory_socket socket;
    struct connection *connection; /* NULL: closed by the broker */
    struct memory_broker *server;
    struct arena arena; /* memory for requests and responses */
    int32_t next_correlation;
    int32_t correlation; /* correlation id of the last response that client_poll returned */
    const char *id;      /* the client id that requests contain; tests may change it */
};

struct client *client_connect(struct memory_broker *server);
/* Connect a client that is logged in as this user. */
struct client *client_connect_as(struct memory_broker *server, const char *user);
void client_close(struct client *client);
/* Send a request and return its correlation id. */
int32_t client_send(struct client *client, int16_t api, int16_t version, const void *request);
/* Send a frame with the content `data`. The function adds the length in front of it. */
void client_send_raw(struct client *client, const void *data, size_t len);
/* Let virtual time pass until the next response arrives, and return it. It must be a response to a
 * request of `api`. Returns NULL if the broker has closed the connection. */
void *client_receive(struct client *client, int16_t api, int16_t version);
/* Return the next response if it has arrived, without letting virtual time pass. Returns NULL if it
 * has not. */
void *client_poll(struct client *client, int16_t api, int16_t version);
/* Drop the next response and return its correlation id; -1: no response has arrived. */
int32_t client_skip_response(struct client *client);
void *client_call(struct client *client, int16_t api, int16_t version, const void *request);
/* Allocate zeroed memory that is valid as long as the client. */
void *client_alloc(struct client *client, size_t size);

/* ---- helpers for frequent requests ---- */

/* Create a topic. `configs` has texts "key=value" and a NULL at the end; NULL: no configuration. */
void client_create_topic(
    struct client *client, const char *name, int32_t partitions, const char *const *configs);
/* Build a batch of `count` records. Record i has the value "value-<first + i>" and the timestamp
 * 1000 + i. */
struct bytes client_batch(struct client *client, enum codec codec, int32_t first, int32_t count);
/* Produce a batch with version 8 and acks=-1; return the response for the partition. */
struct produce_response_partition_produce_response *client_produce(
    struct client *client, const char *topic, int32_t partition, struct bytes batch);
struct produce_response_partition_produce_response *client_produce_at(struct client *client,
    int16_t version, int16_t acks, const char *topic, int32_t partition, struct bytes batch);
/* Build a fetch request of one partition. The caller may change fields before it sends it. */
struct fetch_request *client_fetch_request(
    struct client *client, const char *topic, int32_t partition, int64_t offset);
/* Send a fetch request for one partition, and return the response for this partition. */
struct fetch_response_partition_data *client_fetch(
    struct client *client, int16_t version, const struct fetch_request *request);
/* Fill the ring of the write-ahead log, so that requests that write are parked until the broker has
 * a turn after a write to the disk. */
void client_fill_log(struct memory_broker *server);
struct uuid client_topic_id(struct client *client, const char *topic);
/* Create an access rule, and return the error code. */
int16_t client_add_rule(struct client *client, struct create_acls_request_acl_creation rule);
/* Choose a SASL mechanism. Returns the error code; -1: the broker has closed the connection. */
int16_t client_shake(struct client *client, int16_t version, const char *mechanism);
/* Send a message of the mechanism that client_shake has chosen. */
struct sasl_authenticate_response *client_authenticate(struct client *client, struct bytes message);

#endif

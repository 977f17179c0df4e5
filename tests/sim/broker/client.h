/*
 * client.h - a simulated client: its connection, its requests that wait for a response, and the
 * delays of the network.
 *
 * Bytes arrive after random delays, in parts of any size. The client may stop reading for a while,
 * and its connection may end at any byte. Each response must belong to the oldest request without a
 * response.
 *
 * A role, such as a producer or a consumer, embeds a struct sim_client and implements `step`, which
 * sends the next requests.
 */
#ifndef TESTS_SIM_BROKER_CLIENT_H
#define TESTS_SIM_BROKER_CLIENT_H

#include "protocol/kafka/header.h"
#include "tests/sim/broker/cluster.h"

struct sim_client;

/* A request that waits for its response. A role's own struct begins with it. */
struct sim_call {
    struct list link; /* in client->calls, in order of sending */
    const struct api_schema *schema;
    int16_t version;
    int32_t correlation;
    uint64_t sent; /* cluster->moment when it was sent */
    int64_t sent_ns;
    /* Called once with the decoded response, or with NULL if the connection ended before the
     * response. This function must free the call, and must not send anything. */
    void (*answered)(struct sim_client *client, struct sim_call *call, void *response);
};

struct sim_client {
    struct memory_socket socket;
    struct sim_cluster *cluster;
    struct list link; /* in cluster->clients */
    const char *role;
    int index;
    char name[32];

    size_t newest; /* offset of the newest request in socket.unsent */
    struct event deliver, collect, cut;
    struct list calls;
    uint32_t call_count;
    int32_t next_correlation;
    int64_t lag_ns;     /* the longest delay of a part of the data */
    int64_t stalled_ns; /* time at which the client's last pause in reading ends */
    /* stays true until client_forget has reported the end of the connection to the role */
    bool connected;
    bool may_be_closed; /* the broker may close the connection; otherwise this is an error */
    bool alone;         /* the connection is never cut or paused at random */
    struct arena arena; /* memory of the response that is being handled */

    struct event act;
    void (*step)(struct sim_client *client); /* sends the next requests */
    /* called after the end of a connection and of all its calls */
    void (*lost)(struct sim_client *client);
    void (*destroy)(struct sim_client *client);
};

/* Initialise `client`, a member of the struct of its role (such as struct sim_scanner), and add it
 * to the cluster. Schedule the first step after a random time of up to 20 milliseconds. */
void client_init(
    struct sim_client *client, struct sim_cluster *cluster, const char *role, int index);
void client_done(struct sim_client *client);

/* Connect the client if it is not connected. Returns false if no broker accepts connections now. */
bool client_connect(struct sim_client *client);
/* Cut the connection at the next event. */
void client_reset(struct sim_client *client);
/* Send a request. The caller must set call->answered before. `body` may be in cluster->scratch,
 * which this function resets. without_response: the request is a Produce with acks=0; then this
 * function frees the call. */
void client_send(struct sim_client *client, struct sim_call *call, int16_t api, int16_t version,
    const void *body, bool without_response);
/* Repeat `call`, which must be the newest request of the client; `copy` receives the second
 * response. */
void client_send_again(
    struct sim_client *client, struct sim_call *copy, const struct sim_call *call);
/* Choose a random version of the API that the broker supports, and that is at least `min`. */
int16_t client_version(struct sim_client *client, int16_t api, int16_t min);
/* Schedule the next step after a random time of up to `ms_max` milliseconds. */
void client_again(struct sim_client *client, int64_t ms_max);

/* Close the connection because the broker stops or dies. drain: receive its remaining output
 * first. */
void client_disconnect(struct sim_client *client, bool drain);
/* Report the end of the connection to its calls and to the role. Call it after client_disconnect,
 * outside of the broker's functions. */
void client_forget(struct sim_client *client);

/* Allocate zeroed memory for the request that is being built. */
void *scratch_alloc(struct sim_cluster *cluster, size_t size);
/* Allocate an array whose elements have the default values of the schema. */
void *scratch_array(struct sim_cluster *cluster, const struct struct_table *table, int32_t count);

#endif

/*
 * memory_broker.h - a broker and its connections in the memory of a test, without files, sockets or
 * real time.
 *
 * The broker runs on a simulated machine (tests/sim/machine/sim.h): a seed determines what its
 * disk, clock and thread pool do. Each connection is a struct memory_socket, which holds the bytes
 * of both directions. Unit tests (tests/unit/broker/client_test.h), fuzzers and simulations use
 * such sockets for their clients. An error ends the process by CHECK, so that every kind of test
 * program can use these functions.
 */
#ifndef TESTS_MEMORY_BROKER_H
#define TESTS_MEMORY_BROKER_H

#include "broker/request/broker.h"
#include "broker/request/connection.h"
#include "processors/engine/workers.h"
#include "protocol/base/arena.h"
#include "protocol/kafka/header.h"
#include "tests/sim/machine/sim.h"

struct memory_broker {
    struct sim sim;
    struct workers_inline workers;
    struct broker_config config;
    struct broker *broker;    /* NULL: not running */
    struct endpoint endpoint; /* the address that the broker returns to clients */
    struct list sockets;      /* struct memory_socket */
    bool stopped;
};

struct memory_socket {
    /* The functions that the broker calls. If they are NULL, memory_socket_open sets them. */
    struct transport transport;
    struct connection *connection; /* NULL: not open */
    struct list link;              /* in memory_broker.sockets until memory_socket_done */
    /* memory_broker_stop and memory_broker_crash call this function to free the socket. NULL: they
     * call memory_socket_done instead. */
    void (*destroy)(struct memory_socket *socket);
    struct out unsent;   /* bytes that the client sends to the broker */
    size_t taken;        /* number of bytes at the start of `unsent` that the broker has accepted */
    struct out received; /* bytes that the client has received from the broker */
    /* number of bytes at the start of `received` that memory_socket_frame has returned */
    size_t parsed;
    size_t read_max; /* maximum number of bytes to receive in one turn */
    bool paused;     /* the broker has stopped reading from this socket */
};

/* ---- start and end ---- */

/* Start a broker with an empty disk. options: "key=value" as on the command line, with a NULL at
 * the end; NULL: no options. This function sets log.dirs. */
void memory_broker_open(struct memory_broker *server, const char *const *options);
/* Start a broker on an existing machine: one that the caller has initialised with sim_init, or on
 * which a broker has run before. */
void memory_broker_start(struct memory_broker *server, const char *const *options);
/* Start a broker like memory_broker_start, but with the option --accept-loss. */
void memory_broker_start_accepting_loss(struct memory_broker *server, const char *const *options);
/* Free all sockets, check that the broker has released their memory, and stop the broker. */
void memory_broker_stop(struct memory_broker *server);
/* End the broker's process at once, by kill -9 or a power cut, and restart the machine. */
void memory_broker_crash(struct memory_broker *server, bool power_cut);
/* Stop the broker if it runs, and free the machine. */
void memory_broker_close(struct memory_broker *server);

/* The two steps of memory_broker_start, for callers that change the configuration in between or
 * start several times. memory_broker_launch returns the status of broker_open. */
void memory_broker_configure(struct memory_broker *server, const char *const *options);
int memory_broker_launch(
    struct memory_broker *server, void (*failed)(void *, int, const char *), void *context);

/* ---- time ---- */

/* Transfer bytes between the sockets and the broker, and run the broker until it waits for the
 * disk, a timer or a client. */
void memory_broker_turn(struct memory_broker *server);
/* Run one turn of the broker and one event of the machine. Returns false if no event is left. */
bool memory_broker_step(struct memory_broker *server);
/* Run for `ms` milliseconds of virtual time. */
void memory_broker_run(struct memory_broker *server, int64_t ms);
/* Return the virtual time of the monotonic clock in milliseconds. */
int64_t memory_broker_now_ms(struct memory_broker *server);

/* ---- sockets ---- */

/* Connect a socket that is zeroed or was closed. name: the address of the client in the broker's
 * log. */
void memory_socket_open(
    struct memory_socket *socket, struct memory_broker *server, const char *name);
/* Disconnect the socket if it is connected. The received bytes stay available. */
void memory_socket_close(struct memory_socket *socket);
/* Disconnect the socket, free its buffers, and remove it from server->sockets. */
void memory_socket_done(struct memory_socket *socket);

/* Append the bytes to `unsent`, and pass as many of them to the broker as it accepts now. */
void memory_socket_send(struct memory_socket *socket, const void *data, size_t len);
/* Pass up to `len` of the unsent bytes to the broker. `*ret_taken`: the number of bytes that the
 * broker accepted. Returns 0, or an error if the broker asks to close the socket. */
int memory_socket_write(struct memory_socket *socket, size_t len, size_t *ret_taken);
/* Receive up to `len` bytes from the broker. Returns the number of received bytes. */
size_t memory_socket_read(struct memory_socket *socket, size_t len);
/* Get the next complete response, without its length field. Returns false if no complete response
 * has arrived. The bytes are valid until the socket receives more. */
bool memory_socket_frame(struct memory_socket *socket, struct bytes *ret_frame);
/* Decode a response. Its strings point into the bytes of the reader. Returns NULL if the response
 * is malformed (see reader->field and reader->reason). */
void *memory_response_decode(const struct api_schema *api, int16_t version, struct reader *reader,
    struct arena *arena, struct response_header *ret_header);

#endif

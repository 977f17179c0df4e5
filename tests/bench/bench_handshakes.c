/*
 * bench_handshakes - how long a client without TLS waits for responses while others begin TLS.
 *
 *   bench_handshakes PORT TLS-PORT CERTIFICATE COUNT PARALLEL REQUEST
 *
 * The file REQUEST holds one request with its size. It is sent to 127.0.0.1:PORT, and again a
 * millisecond after each response, first for QUIET_S seconds, then until PARALLEL threads have made
 * COUNT connections to TLS-PORT. The threads trust only CERTIFICATE. They have the lowest priority
 * and the requests the highest, because the clients of a real broker are other machines.
 *
 * Prints the median and the 99th percentile of the response time in microseconds, before and during
 * the handshakes, and the seconds that the handshakes took.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum {
    QUIET_S = 3,
    PARALLEL_MAX = 64,
    REQUEST_MAX = 64 * 1024,
    TIMES_MAX = 600 * 1000, /* ten minutes */
    PAUSE_NS = 1000 * 1000, /* between a response and the next request */
};
static const int64_t second_ns = 1000 * 1000 * 1000;

struct handshakes {
    SSL_CTX *context;
    uint16_t port;
    atomic_int_fast64_t left, unfinished;
};

struct times {
    int64_t *ns;
    size_t count;
};

static void must(bool good, const char *what)
{
    if (good)
        return;
    (void)fprintf(stderr, "bench_handshakes: %s failed: %s\n", what, strerror(errno));
    ERR_print_errors_fp(stderr);
    exit(1);
}

static int64_t now_ns(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * second_ns + t.tv_nsec;
}

static int connect_to(uint16_t port)
{
    struct sockaddr_in to = { .sin_family = AF_INET, .sin_port = htons(port) };
    int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    must(fd >= 0 && connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0, "connect");
    must(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0, "TCP_NODELAY");
    return fd;
}

/* ---- handshakes ---------------------------------------------------------------------------- */

static void *make_handshakes(void *argument)
{
    struct handshakes *all = argument;
    /* With only a low nice value, the broker would wait for the end of this thread's time slice. */
    must(sched_setscheduler(0, SCHED_IDLE, &(struct sched_param){ 0 }) == 0, "setscheduler");
    while (atomic_fetch_sub(&all->left, 1) > 0) {
        int fd = connect_to(all->port);
        SSL *session = SSL_new(all->context);
        must(session && SSL_set_fd(session, fd) == 1, "SSL_new");
        must(SSL_connect(session) == 1, "the handshake");
        (void)SSL_shutdown(session); /* the broker may have closed the connection already */
        SSL_free(session);
        (void)close(fd);
        atomic_fetch_sub(&all->unfinished, 1);
    }
    return NULL;
}

/* ---- requests ------------------------------------------------------------------------------ */

static void receive_exactly(int fd, uint8_t *to, size_t size)
{
    must(recv(fd, to, size, MSG_WAITALL) == (ssize_t)size, "a response");
}

static void ask(int fd, const uint8_t *request, size_t size)
{
    static uint8_t response[REQUEST_MAX];
    uint32_t len;
    must(send(fd, request, size, MSG_NOSIGNAL) == (ssize_t)size, "a request");
    receive_exactly(fd, (uint8_t *)&len, sizeof(len));
    len = ntohl(len);
    must(len <= sizeof(response), "a response of this size");
    receive_exactly(fd, response, len);
}

/* Send requests until `end_ns` or, if that is 0, until the handshakes are finished. */
static void measure(int fd, const uint8_t *request, size_t size, int64_t end_ns,
    struct handshakes *handshakes, struct times *times)
{
    static const struct timespec pause = { 0, PAUSE_NS };
    while (times->count < TIMES_MAX) {
        (void)nanosleep(&pause, NULL);
        int64_t began = now_ns();
        if (end_ns ? began >= end_ns : atomic_load(&handshakes->unfinished) <= 0)
            return;
        ask(fd, request, size);
        times->ns[times->count++] = now_ns() - began;
    }
}

static int compare_times(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

static void print_times(struct times *times)
{
    must(times->count > 0, "measuring");
    qsort(times->ns, times->count, sizeof(times->ns[0]), compare_times);
    int64_t median = times->ns[times->count / 2], high = times->ns[times->count * 99 / 100];
    printf("%.1f %.1f ", (double)median / 1e3, (double)high / 1e3);
    times->count = 0;
}

/* ---- main ---------------------------------------------------------------------------------- */

static SSL_CTX *trust(const char *certificate)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    must(context && SSL_CTX_load_verify_locations(context, certificate, NULL) == 1, certificate);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    return context;
}

/* Linux can share the processors among sessions first. Then the priority of a thread counts only
 * inside its session. */
static void lower_session(void)
{
    FILE *file = getsid(0) == getpid() ? fopen("/proc/self/autogroup", "w") : NULL;
    if (!file)
        return;
    (void)fputs("19", file);
    (void)fclose(file);
}

static size_t read_request(const char *path, uint8_t *to)
{
    FILE *file = fopen(path, "rb");
    must(file, path);
    size_t size = fread(to, 1, REQUEST_MAX, file);
    must(size > 0 && feof(file), path);
    (void)fclose(file);
    return size;
}

int main(int argc, char **argv)
{
    static uint8_t request[REQUEST_MAX];
    struct handshakes handshakes = { 0 };
    struct times times = { 0 };
    pthread_t threads[PARALLEL_MAX];
    if (argc != 7) {
        (void)fprintf(stderr, "usage: see the top of tests/bench/bench_handshakes.c\n");
        return 2;
    }
    times.ns = calloc(TIMES_MAX, sizeof(int64_t));
    must(times.ns, "memory");
    handshakes.port = (uint16_t)strtoul(argv[2], NULL, 10);
    handshakes.context = trust(argv[3]);
    atomic_init(&handshakes.left, strtoll(argv[4], NULL, 10));
    atomic_init(&handshakes.unfinished, strtoll(argv[4], NULL, 10));
    size_t parallel = strtoul(argv[5], NULL, 10), size = read_request(argv[6], request);
    must(parallel > 0 && parallel <= PARALLEL_MAX, "PARALLEL");
    /* Without the right to do this, the times include those in which this thread waits. */
    (void)sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){ .sched_priority = 1 });
    lower_session();
    int fd = connect_to((uint16_t)strtoul(argv[1], NULL, 10));
    measure(fd, request, size, now_ns() + QUIET_S * second_ns, &handshakes, &times);
    print_times(&times);
    int64_t began = now_ns();
    for (size_t i = 0; i < parallel; i++)
        must(pthread_create(&threads[i], NULL, make_handshakes, &handshakes) == 0, "a thread");
    measure(fd, request, size, 0, &handshakes, &times);
    double seconds = (double)(now_ns() - began) / 1e9;
    for (size_t i = 0; i < parallel; i++)
        (void)pthread_join(threads[i], NULL);
    print_times(&times);
    printf("%.3f\n", seconds);
    (void)close(fd);
    SSL_CTX_free(handshakes.context);
    free(times.ns);
    return 0;
}

/*
 * Runs many brokers in one process at the same time. Each has its own data, port and processor, and
 * all threads use all of them. Each round closes them in another order, while the others serve.
 */
#include <arpa/inet.h>
#include <millrace/millrace.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { BROKERS = 20, THREADS = 4, RECORDS = 5 };

#define EXPECT(condition)                                                                          \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            (void)fprintf(stderr, "line %d: not true: %s\n", __LINE__, #condition);                \
            abort();                                                                               \
        }                                                                                          \
    } while (0)

struct host {
    millrace_broker *broker;
    int records; /* in its topic `posts` */
    bool on_disk;
    char name[16];
    char log_dirs[64];
    /* the processor: its `data` is the name of the broker */
    mr_processor processor;
    const mr_processor *processors[2];
    mr_module module;
};

static struct host hosts[BROKERS];

/* ---- the processors -------------------------------------------------------------------------- */

/* Write the name of the broker for each record. */
static int write_name(mr_task *task, mr_batch *batch) MR_CB
{
    const char *name = task->self;
    for (const mr_rec *record; (record = mr_next(batch));)
        mr_emit(task, 0, record->value, mr_bytes(name, strlen(name)));
    return MR_OK;
}

MR_MODULE("names", "1", "MIT")
{
    mr_processor *p = mr_new(m, "names", "", write_name);
    mr_input(p, 0, MR_IN_STREAM, "posts");
    mr_output(p, 0, 0, "names");
}

/* ---- one broker ------------------------------------------------------------------------------ */

static void open_broker(struct host *host)
{
    const char *config[] = { host->log_dirs, "listeners=PLAINTEXT://127.0.0.1:0", NULL };
    const mr_module *modules[] = { &host->module, NULL };
    millrace_options options = { .size = sizeof(options), .config = config, .modules = modules };
    millrace_error error = { 0 };
    host->processor = *mr_module_v0()->processors[0];
    host->processor.data = host->name;
    host->processors[0] = &host->processor;
    host->module = *mr_module_v0();
    host->module.processors = host->processors;
    host->records = host->on_disk ? host->records : 0;
    if (millrace_open(&host->broker, &options, &error)) {
        (void)fprintf(stderr, "%s: %s\n", host->name, error.text);
        abort();
    }
    EXPECT(millrace_send(host->broker, host->name, mr_bytes("", 0), mr_bytes("", 0), NULL) == 0);
}

static void send_post(const struct host *host)
{
    mr_buf name = mr_bytes(host->name, strlen(host->name));
    EXPECT(millrace_send(host->broker, "posts", name, name, NULL) == 0);
}

/* Expect that the broker has processed its own records, and no others. */
static void check_records(const struct host *host)
{
    static const char *const topics[] = { "posts", "names", NULL };
    millrace_reader *reader;
    const mr_rec *records;
    int found = 0;
    EXPECT(millrace_reader_open(&reader, host->broker, topics, NULL, NULL) == 0);
    while (found < 2 * host->records) {
        int count = millrace_read(reader, &records, -1, NULL);
        EXPECT(count > 0);
        for (int i = 0; i < count; i++) {
            EXPECT(records[i].key.n == strlen(host->name));
            EXPECT(memcmp(records[i].key.p, host->name, records[i].key.n) == 0);
            EXPECT(memcmp(records[i].value.p, host->name, records[i].value.n) == 0);
        }
        found += count;
    }
    EXPECT(found == 2 * host->records && millrace_read(reader, &records, 0, NULL) == 0);
    millrace_reader_close(reader);
}

/* Expect that the broker's port lists the topic with its name, and not that of another broker. */
static void check_port(const struct host *host)
{
    /* Metadata, version 0, for all topics */
    static const uint8_t request[] = { 0, 0, 0, 14, 0, 3, 0, 0, 0, 0, 0, 1, 0xff, 0xff, 0, 0, 0,
        0 };
    const char *port = strrchr(millrace_address(host->broker), ':') + 1;
    struct sockaddr_in address = { .sin_family = AF_INET,
        .sin_port = htons((uint16_t)strtoul(port, NULL, 10)),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    char response[4096];
    uint32_t size;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    EXPECT(connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0);
    EXPECT(send(fd, request, sizeof(request), 0) == sizeof(request));
    EXPECT(recv(fd, &size, sizeof(size), MSG_WAITALL) == sizeof(size));
    size = ntohl(size);
    EXPECT(size <= sizeof(response) && recv(fd, response, size, MSG_WAITALL) == (ssize_t)size);
    for (int i = 0; i < BROKERS; i++) {
        bool listed = memmem(response, size, hosts[i].name, strlen(hosts[i].name));
        EXPECT(listed == (&hosts[i] == host));
    }
    (void)close(fd);
}

/* ---- all brokers ----------------------------------------------------------------------------- */

/* Use all brokers in turns. The threads begin with different ones. */
static void *use_all(void *context)
{
    size_t first = (size_t)((struct host *)context - hosts);
    for (size_t i = 0; i < (size_t)RECORDS * BROKERS; i++)
        send_post(&hosts[(first + i) % BROKERS]);
    return NULL;
}

static void *close_some(void *context)
{
    struct host *first = context;
    for (struct host *host = first; host < first + BROKERS / THREADS; host++)
        EXPECT(millrace_close(host->broker, NULL) == 0);
    return NULL;
}

static void on_threads(void *(*run)(void *))
{
    pthread_t threads[THREADS];
    for (size_t i = 0; i < THREADS; i++)
        EXPECT(pthread_create(&threads[i], NULL, run, &hosts[i * (BROKERS / THREADS)]) == 0);
    for (size_t i = 0; i < THREADS; i++)
        EXPECT(pthread_join(threads[i], NULL) == 0);
}

/* Close every `step`th broker after the last one. `step` and BROKERS have no common divisor. The
 * next one to be closed must still serve. */
static void close_all(size_t step)
{
    for (size_t i = 0, at = 0; i < BROKERS; i++, at = (at + step) % BROKERS) {
        send_post(&hosts[at]);
        hosts[at].records++;
        EXPECT(millrace_close(hosts[at].broker, NULL) == 0);
    }
}

int main(void)
{
    static const size_t steps[] = { 1, BROKERS - 1, 7, 0 }; /* 0: on several threads */
    char directory[] = "/tmp/millrace-many-XXXXXX", remove[64];
    EXPECT(mkdtemp(directory));
    for (int i = 0; i < BROKERS; i++) {
        struct host *host = &hosts[i];
        host->on_disk = i % 4 == 0;
        (void)snprintf(host->name, sizeof(host->name), "host-%02d", i);
        (void)snprintf(host->log_dirs, sizeof(host->log_dirs), "log.dirs=%s%s%s",
            host->on_disk ? directory : ":memory:", host->on_disk ? "/" : "",
            host->on_disk ? host->name : "");
    }
    for (size_t round = 0; round < sizeof(steps) / sizeof(*steps); round++) {
        for (int i = 0; i < BROKERS; i++)
            open_broker(&hosts[i]);
        on_threads(use_all);
        for (int i = 0; i < BROKERS; i++) {
            hosts[i].records += THREADS * RECORDS;
            check_records(&hosts[i]);
            check_port(&hosts[i]);
        }
        if (steps[round])
            close_all(steps[round]);
        else
            on_threads(close_some);
    }
    (void)snprintf(remove, sizeof(remove), "rm -r %s", directory);
    return system(remove) ? 2 : 0;
}

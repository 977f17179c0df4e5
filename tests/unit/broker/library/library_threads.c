/*
 * Uses libmillrace on many threads while the broker runs, stops and is closed. ThreadSanitizer runs
 * it; Criterion's processes do not work there.
 */
#include <millrace/millrace.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

enum { ROUNDS = 4, PAIRS = 3, RECORDS = 300 };

#define EXPECT(condition)                                                                          \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            (void)fprintf(stderr, "line %d: not true: %s\n", __LINE__, #condition);                \
            abort();                                                                               \
        }                                                                                          \
    } while (0)

static const char *const topics[] = { "posts", NULL };

struct reading {
    pthread_t thread;
    millrace_broker *broker;
    int64_t records;
};

static void *send_records(void *context)
{
    millrace_broker *broker = context;
    for (int i = 0; i < RECORDS; i++)
        EXPECT(millrace_send(broker, "posts", mr_bytes("key", 3), mr_bytes("v", 1), NULL) == 0);
    return NULL;
}

/* Read until the broker stops. */
static void *read_records(void *context)
{
    struct reading *reading = context;
    millrace_reader *reader;
    const mr_rec *records;
    int count;
    EXPECT(millrace_reader_open(&reader, reading->broker, topics, NULL, NULL) == 0);
    while ((count = millrace_read(reader, &records, 3, NULL)) >= 0) {
        for (int i = 0; i < count; i++)
            EXPECT(records[i].value.n == 1);
        reading->records += count;
    }
    EXPECT(count == MILLRACE_ECLOSED);
    millrace_reader_close(reader);
    return NULL;
}

static void count_line(void *context, int level, const char *line)
{
    (void)level;
    *(int *)context += line[0] != '\0';
}

int main(void)
{
    static const char *const config[] = { "log.dirs=:memory:", NULL };
    for (int round = 0; round < ROUNDS; round++) {
        int lines = 0;
        millrace_options options = {
            .size = sizeof(options), .config = config, .log = count_line, .context = &lines
        };
        millrace_broker *broker;
        pthread_t senders[PAIRS];
        struct reading readers[PAIRS] = { 0 };
        EXPECT(millrace_open(&broker, &options, NULL) == 0);
        for (int i = 0; i < PAIRS; i++) {
            readers[i].broker = broker;
            EXPECT(pthread_create(&senders[i], NULL, send_records, broker) == 0);
            EXPECT(pthread_create(&readers[i].thread, NULL, read_records, &readers[i]) == 0);
        }
        for (int i = 0; i < PAIRS; i++)
            EXPECT(pthread_join(senders[i], NULL) == 0);
        if (round % 2) /* otherwise it stops while the readers read */
            EXPECT(millrace_wait(broker, 200, NULL) == MILLRACE_ETIME);
        millrace_stop(broker);
        for (int i = 0; i < PAIRS; i++) {
            EXPECT(pthread_join(readers[i].thread, NULL) == 0);
            EXPECT(round % 2 == 0 || readers[i].records == (int64_t)PAIRS * RECORDS);
        }
        EXPECT(millrace_close(broker, NULL) == 0 && lines > 0);
    }
    return 0;
}

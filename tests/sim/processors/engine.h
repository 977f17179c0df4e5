/*
 * engine.h - runs a storage and processors on the simulated machine, for tests. Has functions to
 * create topics, produce and read records, load processors, and simulate crashes.
 *
 * The thread pool of the machine runs the workers, so the seed determines when their jobs run.
 * Modules are linked into the test, because dlopen can't open files on the simulated disk.
 */
#ifndef TESTS_SIM_PROCESSORS_ENGINE_H
#define TESTS_SIM_PROCESSORS_ENGINE_H

#include "processors/engine/processors.h"
#include "protocol/kafka/record.h"
#include "tests/sim/machine/sim.h"

/* Return the module of processors/examples/hashtags.c, which is linked into the test. */
const mr_module *hashtags_module(void);

struct engine {
    struct sim sim;
    struct storage_config storage_config;
    struct processors_config config;
    struct storage *storage;
    struct processors *processors;
    struct workers_inline workers;
    char *dir; /* a real directory for state on disk, which crashes leave as it is */
    struct out said;
    size_t in_flight; /* number of write batches of the test that are not acknowledged yet */
    struct list flights;
    bool failed; /* the write-ahead log failed */
};

struct engine_record {
    int64_t ts;
    const char *key, *value; /* NULL: null */
};

void engine_begin(struct engine *engine, uint64_t seed, const mr_module *const *builtins);
/* Simulate a crash, and free everything. */
void engine_end(struct engine *engine);
/* Open storage and processors, as the broker does when it starts. */
void engine_open(struct engine *engine);
/* Kill the process or cut the power, and start again. */
void engine_crash(struct engine *engine, bool power);
/* Stop processors and storage. Returns -ETIMEDOUT if processors_stop does. Call engine_open or
 * engine_end next. */
int engine_stop(struct engine *engine);

enum engine_ending { ENGINE_KILL, ENGINE_POWER_CUT, ENGINE_STOP, ENGINE_ENDINGS };
/* End the process in a random way, and start it again. */
enum engine_ending engine_restart(struct engine *engine, struct random *random);

/* Run one turn of the loop. Returns false if there is nothing left to do. */
bool engine_turn(struct engine *engine);
/* Run for `ms` milliseconds of virtual time. */
void engine_pass(struct engine *engine, int64_t ms);
/* Run until the processor has read all records and committed its output, or has failed. Fails the
 * test if that takes too long. */
void engine_settle(struct engine *engine, const char *name);

void engine_make_topic(struct engine *engine, const char *name, int32_t partitions);
void engine_add_partitions(struct engine *engine, const char *name, int32_t partitions);
void engine_delete_topic(struct engine *engine, const char *name);
/* Delete the records before an offset. */
void engine_delete_records(
    struct engine *engine, const char *topic, int32_t partition, int64_t offset);
int64_t engine_end_offset(struct engine *engine, const char *topic, int32_t partition);
/* Append a batch of records. The storage acknowledges it in a later turn. */
void engine_produce(struct engine *engine, const char *topic, int32_t partition,
    const struct engine_record *records, size_t count);
/* Append a batch with a producer id or in a transaction. */
void engine_produce_as(struct engine *engine, const char *topic, int32_t partition,
    const struct engine_record *records, size_t count, const struct batch_options *options);
/* Append the marker that ends a producer's transaction. */
void engine_mark(
    struct engine *engine, const char *topic, int32_t partition, int64_t producer, bool commits);
/* Return all visible records of a topic as lines "partition offset ts key=value". Free it with
 * mem_free. */
char *engine_text(struct engine *engine, const char *topic);

/* Load or unload a processor. settings: "key=value", with a NULL at the end. error: a buffer for
 * the error message with at least PROCESSORS_ERROR_SIZE bytes, or NULL. Returns the status of the
 * operation. */
int engine_load(struct engine *engine, const char *file, const char *name,
    const char *const *settings, char *error);
int engine_unload(struct engine *engine, const char *name, bool forget, char *error);
/* Like engine_load, but the processor takes the place of a loaded one of the same name. */
int engine_replace(struct engine *engine, const char *file, const char *name,
    const char *const *settings, char *error);

/* The description of a processor. `state` is "" if there is no such processor. Its texts are valid
 * until the next call. */
struct engine_info {
    char state[16], error[PROCESSORS_ERROR_SIZE], warning[PROCESSORS_ERROR_SIZE];
    int64_t lag, watermark, last_commit_ms, failed_offset;
    int32_t tasks;
    uint32_t deaths;
    uint64_t records, emitted, late, dropped, dead, write_batches;
    int64_t positions[64];
    size_t position_count;
};
struct engine_info engine_info(struct engine *engine, const char *name);
/* Return whether a task of the processor has moved state to disk. */
bool engine_has_files(const struct engine *engine, const char *name);
/* Which work that takes several commits the tasks of a processor have begun, and not finished. */
struct engine_unfinished {
    bool journal; /* see runner/journal.h */
    bool record;  /* see task/pending.c */
};
struct engine_unfinished engine_unfinished(const struct engine *engine, const char *name);
bool engine_has_logged(const struct engine *engine, const char *text);

#endif

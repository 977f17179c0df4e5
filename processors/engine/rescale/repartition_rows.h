/*
 * repartition_rows.h - reads the rows of a processor, and sorts them by the tasks that get them.
 * See repartition.h.
 */
#ifndef PROCESSORS_ENGINE_RESCALE_REPARTITION_ROWS_H
#define PROCESSORS_ENGINE_RESCALE_REPARTITION_ROWS_H

#include "processors/engine/engine.h"
#include "processors/state/home.h"

enum {
    ROWS_INPUT = INT32_MAX,       /* rows_part.store of an input partition */
    ROWS_SAMPLE_BYTES = 32 << 10, /* how much of each part rows_sample reads */
    ROWS_SAMPLE_RECORDS = 1000,   /* how many of the last records of an input it reads */
    ROWS_FIT_PERCENT = 90,        /* share of the keys that a hash must place correctly */
};

/* A range of a changelog partition or, for the sample only, of an input partition. */
struct rows_part {
    struct uuid topic;
    int32_t partition;
    int32_t partitions; /* for an input: partition count when the records were written */
    uint32_t store;     /* index of the store, or ROWS_INPUT */
    int64_t from, to;
};

struct rows {
    const struct processor *processor;
    int32_t from, to;  /* number of tasks, before and after the move */
    struct task *task; /* only for task_row_key */
    struct compressor compressor;
    struct rows_part *parts;
    size_t part_count, part_capacity;
    size_t part;  /* the part that is being read */
    int64_t next; /* offset of the next read; -1: the part has not begun */
    struct log_read read;
    bool reading;
    bool open; /* `reader` has a chunk */
    struct input_reader reader;
    void (*ready)(struct rows *rows);
    int status;             /* of the last read */
    uint64_t keys, fits[2]; /* keys sampled; keys that each partitioner places correctly */
    bool moves;             /* `partitioner` is known; otherwise each row stays with its task */
    enum partitioner partitioner;
    struct undo_log undo_log;
    struct outputs outputs; /* the target is the index of the store */
    struct out sealed;
    struct sealed_batch *batches;
    size_t batch_count, batch_capacity;
};

/* Initialize `rows` with no parts. `ready` is called when rows_sample or rows_copy, after returning
 * false, can be called again. */
void rows_init(struct rows *rows, const struct processor *processor, int32_t from, int32_t to,
    void (*ready)(struct rows *rows));
void rows_done(struct rows *rows);
void rows_add_part(struct rows *rows, const struct rows_part *part);

/* Count the sampled keys that each hash maps to their actual partition. Returns false if it must
 * wait for the disk. In that case, call it again after `ready`. */
bool rows_sample(struct rows *rows, int *ret_status);
/* Choose the hash that maps nearly all sampled keys to their actual partition. If both hashes fit
 * equally well and `guess` is set, choose murmur2, which most clients use. Returns false if no hash
 * is chosen. All rows then stay with their tasks. */
bool rows_choose_partitioner(struct rows *rows, bool guess);
/* Put rows into `outputs` until these are enough for a write batch, or no row is left. Returns
 * false if it must wait, like rows_sample. */
bool rows_copy(struct rows *rows, int *ret_status);
/* Finish the record batches in `outputs`, and list them in `batches`. */
int rows_seal(struct rows *rows) MUST_CHECK;
/* Drop the record batches, after they were written. */
void rows_reset(struct rows *rows);

#endif

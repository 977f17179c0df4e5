/*
 * preparation.h - prepares a record batch of a producer for the log: validates it, sets its
 * timestamps, and rewrites it if the topic has another codec or the log can't store the bytes as
 * they are.
 *
 * A preparation uses only its own batch and a compressor, so it may run on any thread.
 */
#ifndef BROKER_RECORDS_PREPARATION_H
#define BROKER_RECORDS_PREPARATION_H

#include "protocol/kafka/batch.h"

struct preparation {
    /* fields that the caller sets */
    uint8_t *data; /* the bytes that the producer sent for one partition; changed in place */
    size_t len;
    struct batch_rules rules;
    int32_t codec; /* the topic's codec (enum codec); -1: keep the producer's codec */
    int level;     /* compression level of `codec` */
    size_t segment_bytes_max;

    /* fields that preparation_run sets */
    bool finished;     /* the fields below are valid */
    bool segment_full; /* the batch is valid, but larger than segment_bytes_max */
    int error;         /* result of rewriting the batch: 0, -ENOMEM or -E2BIG */
    enum batch_outcome outcome;
    struct batch_view view;            /* the parsed batch, if `data` has a complete one */
    struct bytes batch;                /* the bytes to append to the log; null after an error */
    struct batch_record_error *errors; /* the invalid records, or NULL */
    uint32_t error_count;
    struct out rebuilt; /* owns the memory of `batch` if the batch was rewritten */
};

/* Validates the batch and sets the result. The outcome BATCH_BOMB means that the batch decompresses
 * to more than rules.decompressed_max bytes; then the caller may raise that limit and call the
 * function again. */
void preparation_run(struct preparation *preparation, struct compressor *compressor);
/* Frees the result. Does nothing if `preparation` is zeroed. */
void preparation_done(struct preparation *preparation);

#endif

/*
 * run.h - `millrace process run FILE.so --until-end -b HOST:PORT`: processes the topics of any
 * Kafka cluster. The processors run in this process (processors/driver), and their input and output
 * are in memory. Without --until-end, the command is implemented by cluster/service.h.
 */
#ifndef TOOLS_COMMANDS_PROCESS_RUN_H
#define TOOLS_COMMANDS_PROCESS_RUN_H

#include "processors/driver/driver.h"
#include "tools/kafka/session.h"

extern const struct command run_command;

/* ---- run_input.c ----------------------------------------------------------------------------- */

/* Read the committed records of the driver's input topics, from their start to their present end,
 * and add them to the driver. Also sets the topics' partition counts. Returns an exit code. */
int run_read_inputs(const struct common *common, struct driver *driver) MUST_CHECK;

/* ---- run_output.c ---------------------------------------------------------------------------- */

/* The records that the processors have written. A zeroed struct is empty. */
struct run_outputs {
    struct run_output {
        const char *topic; /* valid as long as the driver */
        int32_t partition; /* -1: the hash of the key selects it */
        int32_t header_count;
        int64_t timestamp;
        size_t at; /* position of the encoded headers in `bytes`; key and value follow */
        uint32_t header_size, key_size, value_size;
        bool no_key, no_value; /* the key or the value is null */
    } * records;
    size_t count, capacity;
    struct out bytes;
};

/* Add a copy of a record. `context` is a struct run_outputs. */
void run_outputs_add(void *context, const struct driver_output *output);
/* Send all records in one transaction: readers get all of them or none. Returns an exit code. */
int run_outputs_send(const struct run_outputs *outputs, struct session *session,
    const struct common *common) MUST_CHECK;
void run_outputs_done(struct run_outputs *outputs);

#endif

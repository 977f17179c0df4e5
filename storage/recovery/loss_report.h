/*
 * loss_report.h - counts and logs the records that a start with accept_loss can't recover. The
 * report has a line for each partition and for each kind of key-value entry. Only for storage/.
 */
#ifndef STORAGE_RECOVERY_LOSS_REPORT_H
#define STORAGE_RECOVERY_LOSS_REPORT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "storage/store.h"
#include "storage/wal/wal.h"

enum { LOSS_REPORT_LOGS_MAX = 1024 }; /* maximum number of logs that a report lists */

struct storage;

struct loss_report {
    struct lost_log {
        uint32_t log;
        int64_t first, last; /* lowest and highest lost offset that are known */
        uint64_t batches;
    } * logs;
    size_t log_count, log_capacity;
    uint64_t kinds[STORE_KINDS]; /* kinds[k]: number of lost puts of kind k; k = 0: unknown kind */
    uint64_t more;               /* lost batches of the logs that did not fit into `logs` */
};

/* Add a lost record. `begin`: the first bytes of its payload, which may be damaged. */
void loss_report_add(
    struct loss_report *report, const struct wal_header *header, struct bytes begin);
/* Log one line for each log that has lost batches, and for each kind of entry that has lost
 * puts. */
void loss_report_log(const struct loss_report *report, struct storage *storage);
void loss_report_done(struct loss_report *report);

#endif

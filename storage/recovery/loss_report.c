/* See loss_report.h. Lost records are those after damage in the write-ahead log. Their headers are
 * valid, but their payloads may be damaged. So the report uses payloads only for details. */
#include "storage/recovery/loss_report.h"

#include <assert.h>
#include <inttypes.h>

#include "protocol/base/mem.h"
#include "storage/storage_internal.h"

static struct lost_log *loss_report_find_log(struct loss_report *report, uint32_t log)
{
    for (size_t i = 0; i < report->log_count; i++) {
        if (report->logs[i].log == log)
            return &report->logs[i];
    }
    if (report->log_count == LOSS_REPORT_LOGS_MAX)
        return NULL;
    mem_grow(report->logs, &report->log_capacity, report->log_count + 1);
    struct lost_log *lost = &report->logs[report->log_count++];
    *lost = (struct lost_log){ .log = log, .first = INT64_MAX, .last = -1 };
    return lost;
}

static void loss_report_add_batch(
    struct loss_report *report, const struct wal_header *header, struct bytes begin)
{
    struct lost_log *lost = loss_report_find_log(report, header->log);
    struct batch_view view;
    int64_t last = header->base_offset;
    if (!lost) {
        report->more++;
        return;
    }
    if (begin.len >= BATCH_HEADER_SIZE && batch_parse_header(begin, &view) == BATCH_OK &&
        view.base_offset == header->base_offset && view.last_offset_delta >= 0)
        last = batch_last_offset(&view);
    lost->batches++;
    if (header->base_offset < lost->first)
        lost->first = header->base_offset;
    if (last > lost->last)
        lost->last = last;
}

void loss_report_add(
    struct loss_report *report, const struct wal_header *header, struct bytes begin)
{
    if (header->type == WAL_BATCH || header->type == WAL_LARGE) {
        loss_report_add_batch(report, header, begin);
        return;
    }
    uint16_t kind = begin.len >= 2 ? le_get16(begin.data) : 0;
    report->kinds[kind < STORE_KINDS ? kind : 0]++;
}

#define KIND_FITS(name, number, text)                                                              \
    static_assert((number) > 0 && (number) < STORE_KINDS, #name " is above STORE_KINDS");
STORE_KIND_TABLE(KIND_FITS)
#undef KIND_FITS

static const char *const kind_names[STORE_KINDS] = {
#define KIND_NAME(name, number, text) [number] = (text),
    STORE_KIND_TABLE(KIND_NAME)
#undef KIND_NAME
};

static void loss_report_log_offsets(const struct lost_log *lost, struct storage *storage)
{
    const struct log *log = topics_log_by_id(storage, lost->log);
    if (!log) {
        platform_log(storage->platform, LOG_ERROR,
            "lost: offsets %" PRId64 " to at least %" PRId64
            " of a log whose topic is lost, too (%" PRIu64 " batches)",
            lost->first, lost->last, lost->batches);
        return;
    }
    int64_t first = log->end_offset < lost->first ? log->end_offset : lost->first;
    platform_log(storage->platform, LOG_ERROR,
        "lost: %s-%" PRId32 ": offsets %" PRId64 " to at least %" PRId64, log->topic->name,
        log->partition, first, lost->last);
}

void loss_report_log(const struct loss_report *report, struct storage *storage)
{
    for (size_t i = 0; i < report->log_count; i++)
        loss_report_log_offsets(&report->logs[i], storage);
    if (report->more)
        platform_log(storage->platform, LOG_ERROR, "lost: %" PRIu64 " batches of further logs",
            report->more);
    for (size_t kind = 0; kind < STORE_KINDS; kind++) {
        if (report->kinds[kind])
            platform_log(storage->platform, LOG_ERROR, "lost: %" PRIu64 " changes of %s",
                report->kinds[kind], kind_names[kind] ? kind_names[kind] : "other state");
    }
}

void loss_report_done(struct loss_report *report)
{
    mem_free(report->logs);
    *report = (struct loss_report){ 0 };
}

/*
 * See check.h. The event loop does not run while the directory is checked, so the storage engine,
 * which runs on the overlay (disk_overlay.h), starts no jobs. Each segment is verified completely,
 * like data that is read for the first time.
 *
 * If recovery finds damage with which the broker would not start, the check opens the directory
 * again with accept_loss, to check the rest of the data.
 */
#include "storage/recovery/check.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/disk/disk_overlay.h"
#include "storage/log/read.h"
#include "storage/recovery/recovery.h"
#include "storage/segment/footer.h"
#include "storage/segment/verify.h"
#include "storage/storage_internal.h"

enum { WAL_FILES_MAX = 4096, BUFFERS_MAX = 64 << 20 };

struct check {
    const struct check_events *events;
    struct check_totals totals;
    struct disk *disk; /* the overlay disk, which keeps all writes in memory */
    struct clock clock;
    struct work work;
    struct timers timers;
    struct random random;
    struct buffer_pool buffers;
    struct platform platform;
    struct storage *storage;
};

/* ---- platform -------------------------------------------------------------------------------- */

static void check_log_message(void *context, enum log_level level, const char *line)
{
    struct check *check = context;
    if (level > LOG_WARNING) /* report only warnings and errors */
        return;
    check->totals.errors += level == LOG_ERROR;
    check->events->say(check->events->context, level, line);
}

/* Abort: the check runs no event loop, so storage must never submit a job. */
static void check_submit_job(struct work *work, struct work_job *job)
{
    CHECK(false);
}

static void check_ignore_failure(void *context, int status, const char *what)
{
}

static void check_open(struct check *check, struct disk *base)
{
    check->disk = disk_overlay_create(base);
    check->clock = clock_real();
    check->work.submit = check_submit_job;
    check->timers = (struct timers){ 0 };
    check->random = random_seeded((uint64_t)clock_monotonic_ns(&check->clock));
    buffer_pool_init(&check->buffers, BUFFERS_MAX);
    check->platform = (struct platform){
        .disk = check->disk,
        .clock = &check->clock,
        .work = &check->work,
        .timers = &check->timers,
        .random = &check->random,
        .buffers = &check->buffers,
        .log = check_log_message,
        .log_context = check,
    };
}

static void check_close(struct check *check)
{
    if (check->storage)
        storage_destroy(check->storage);
    check->storage = NULL;
    timers_done(&check->timers);
    buffer_pool_done(&check->buffers);
    check->disk->table->destroy(check->disk);
}

/* ---- one segment ----------------------------------------------------------------------------- */

struct segment_check {
    struct check *check;
    const struct segment *segment;
    struct segment_reader reader;
    struct verifier verifier;
    struct footer footer;
    struct check_segment found;
};

/* Verify the segment with the hashes in its footer, which cover every byte. */
static int check_by_footer(struct segment_check *current)
{
    struct batch_location location = { 0, current->reader.base_offset };
    uint64_t limit = 0;
    current->verifier.extents = current->footer.extents;
    current->verifier.index = &current->footer.index;
    while (limit < current->reader.size) {
        struct damage damage;
        int status =
            verify_more(&current->verifier, &location, current->reader.size, &limit, &damage);
        if (status < 0)
            return status;
        if (damage.end_position == 0)
            continue;
        location = (struct batch_location){ damage.end_position, damage.end_offset };
        limit = location.position;
    }
    return 0;
}

/* Verify a segment without a valid footer batch by batch. If all batches are valid but the digest
 * does not match, the whole segment counts as damaged. */
static int check_by_batches(struct segment_check *current, uint64_t digest, bool has_digest)
{
    footer_init(&current->footer, current->reader.base_offset, INDEX_STEP_DEFAULT);
    int status = verify_all(&current->verifier, &current->footer);
    if (status == 0 && has_digest && current->footer.digest != digest) {
        struct damage all = { 0, current->reader.size, current->reader.base_offset,
            current->reader.end_offset };
        (void)verified_ranges_add_damage(&current->verifier.verified, &all);
    }
    return status == -EBADMSG ? 0 : status;
}

static int check_bytes(struct segment_check *current)
{
    const struct segment *segment = current->segment;
    struct disk *disk = current->check->disk;
    bool has_digest = segment->meta.flags & SEGMENT_HAS_DIGEST;
    int status = -ENOENT;
    if (has_digest) {
        char *path = log_segment_footer_path(segment);
        status = footer_read(disk, path, segment->meta.base_offset, segment->meta.size,
            segment->meta.digest, &current->footer);
        mem_free(path);
        if (status == 0)
            current->found.footer = CHECK_FOOTER_WHOLE;
        else
            current->found.footer = status == -ENOENT ? CHECK_FOOTER_MISSING : CHECK_FOOTER_BAD;
    }
    return status == 0 ? check_by_footer(current)
                       : check_by_batches(current, segment->meta.digest, has_digest);
}

/* Count a readable batch and its records. */
static bool check_count_batch(
    void *context, const struct batch_location *location, const struct batch_view *view)
{
    struct check_segment *found = context;
    found->batches++;
    found->records += view->count > 0 ? (uint64_t)view->count : 0;
    return true;
}

static int check_count_records(struct segment_check *current)
{
    const struct verified_ranges *verified = &current->verifier.verified;
    struct batch_location location = { 0, current->reader.base_offset };
    for (size_t i = 0; i <= verified->damage_count; i++) {
        const struct damage *damage = i < verified->damage_count ? &verified->damages[i] : NULL;
        struct segment_reader part = current->reader;
        if (damage) {
            part.size = part.limit = damage->position;
            part.end_offset = damage->offset;
        }
        int status = segment_reader_walk(&part, &location, check_count_batch, &current->found);
        if (status < 0)
            return status;
        if (damage)
            location = (struct batch_location){ damage->end_position, damage->end_offset };
    }
    return 0;
}

/* List the damaged ranges, except those that contain only deleted records. These can be harmless
 * holes: a replay with a larger segment size may recreate a file that retention has removed, and
 * write only the retained records to it. */
static void check_list_damages(struct segment_check *current)
{
    const struct verified_ranges *verified = &current->verifier.verified;
    const struct damage *first =
        verified_ranges_damage_from(verified, current->segment->log->start_offset);
    current->found.damages = first;
    current->found.damage_count =
        first ? verified->damage_count - (size_t)(first - verified->damages) : 0;
}

static void check_segment_file(struct check *check, struct segment *segment)
{
    struct segment_check current = { .check = check, .segment = segment };
    char *path = log_segment_path(segment);
    size_t epochs_count;
    struct epoch_start *epochs = segment_epochs(segment, &epochs_count);
    struct check_totals *totals = &check->totals;
    current.reader = segment_reader_of(segment, false);
    current.reader.limit = current.reader.size;
    current.verifier.reader = &current.reader;
    current.verifier.epochs = epochs;
    current.verifier.epoch_count = epochs_count;
    current.found.base_offset = segment->meta.base_offset;
    current.found.end_offset = segment->meta.end_offset;
    current.found.size = segment->meta.size;
    current.found.status =
        check->disk->table->open(check->disk, path, DISK_READ, &current.reader.file);
    if (current.found.status == 0) {
        current.found.status = check_bytes(&current);
        if (current.found.status == 0)
            current.found.status = check_count_records(&current);
        check->disk->table->close(current.reader.file);
    }
    check_list_damages(&current);
    for (size_t i = 0; i < current.found.damage_count; i++)
        totals->offsets_damaged +=
            (uint64_t)(current.found.damages[i].end_offset - current.found.damages[i].offset);
    if (current.found.status < 0)
        totals->offsets_damaged += (uint64_t)(current.found.end_offset - current.found.base_offset);
    totals->damages += current.found.damage_count + (current.found.status < 0);
    totals->segments++;
    totals->records += current.found.records;
    totals->bytes += current.found.size;
    check->events->segment(check->events->context, &current.found);
    footer_done(&current.footer);
    verify_done(&current.verifier);
    mem_free(epochs);
    mem_free(path);
}

static void check_log_segments(struct check *check, struct log *log)
{
    const struct log_body *body = log->body;
    struct check_log found = {
        .topic = log->topic->name,
        .partition = log->partition,
        .start_offset = log->start_offset,
        .end_offset = log->end_offset,
        .size = log->size_bytes,
        .refused_from = body->damaged ? body->damaged_offset : -1,
    };
    check->totals.logs++;
    if (body->damaged) {
        check->totals.damages++;
        check->totals.offsets_damaged += (uint64_t)(log->end_offset - body->damaged_offset);
    }
    check->events->log(check->events->context, &found);
    for (size_t i = 0; i < body->segment_count; i++)
        check_segment_file(check, body->segments[i]);
}

/* ---- the directory --------------------------------------------------------------------------- */

static void check_find_format(void *context, const char *name)
{
    if (strcmp(name, "millrace.format") == 0)
        *(bool *)context = true;
}

static int check_directory(struct check *check, const char *dir)
{
    bool ours = false;
    int status = check->disk->table->list(check->disk, dir, check_find_format, &ours);
    if (status < 0)
        platform_log(&check->platform, LOG_ERROR, "%s: %s", dir, c_strerror(-status));
    else if (!ours) {
        platform_log(&check->platform, LOG_ERROR,
            "%s is not a Millrace data directory: it has no millrace.format", dir);
        status = -EPROTO;
    }
    return status;
}

static int check_open_storage(struct check *check, const char *dir, bool accept_loss)
{
    struct storage_config config = storage_config_default();
    struct storage_hooks hooks = { .failed = check_ignore_failure };
    config.dir = dir;
    config.wal_files_max = WAL_FILES_MAX;
    config.wal_file_bytes = 0; /* keep the file size of the existing write-ahead log */
    config.disk_free_min = 0;
    config.accept_loss = accept_loss;
    return storage_open(&check->storage, &config, &check->platform, &hooks);
}

int storage_check(
    const char *dir, struct disk *base, const struct check_events *events, struct check_totals *ret)
{
    struct check check = { .events = events };
    check_open(&check, base);
    int status = check_directory(&check, dir);
    if (status == 0)
        status = check_open_storage(&check, dir, false);
    if (status == -EUCLEAN) {
        check.totals.refused = true;
        check_close(&check);
        check_open(&check, base);
        platform_log(&check.platform, LOG_WARNING,
            "the broker can't start with this directory; the following results are those with "
            "--accept-loss");
        status = check_open_storage(&check, dir, true);
        if (status == -EUCLEAN) { /* recovery fails even with accept_loss; the errors are logged */
            *ret = check.totals;
            check_close(&check);
            return 0;
        }
    }
    if (status == 0) {
        check.totals.unclean = storage_was_unclean(check.storage);
        check.totals.format = STORAGE_FORMAT;
        for (struct topic *topic = NULL; (topic = storage_topic_next(check.storage, topic));) {
            for (int32_t i = 0; i < topic->log_count; i++)
                check_log_segments(&check, topic->logs[i]);
        }
    }
    check_close(&check);
    *ret = check.totals;
    return status;
}

/* ---- only the sizes -------------------------------------------------------------------------- */

static void check_ignore_message(void *context, enum log_level level, const char *line)
{
}

static char *check_find_incomplete_segment(const struct check *check, const struct log *log)
{
    for (size_t i = 0; i < log->body->segment_count; i++) {
        const struct segment *segment = log->body->segments[i];
        struct disk_file *file;
        uint64_t size = 0;
        char *path = log_segment_path(segment);
        int status = check->disk->table->open(check->disk, path, DISK_READ, &file);
        if (status == 0) {
            status = check->disk->table->size(file, &size);
            check->disk->table->close(file);
        }
        if (((status == 0 || status == -ENOENT) && size < segment->meta.size) ||
            (segment->too_short && segment->loaded_end_offset > log->start_offset))
            return path;
        mem_free(path);
    }
    return NULL;
}

char *storage_find_incomplete_file(const char *dir, struct disk *base)
{
    struct check check = { .events = &(struct check_events){ .say = check_ignore_message } };
    char *path = NULL;
    check_open(&check, base);
    if (check_open_storage(&check, dir, false) == 0) {
        struct topic *topic = NULL;
        while (!path && (topic = storage_topic_next(check.storage, topic))) {
            for (int32_t i = 0; !path && i < topic->log_count; i++)
                path = check_find_incomplete_segment(&check, topic->logs[i]);
        }
    }
    check_close(&check);
    return path;
}

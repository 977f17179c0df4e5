/*
 * See recovery.h.
 *
 *  1. Lock the directory and check its format. A new directory gets its first checkpoint file, with
 *     the cluster id, and then its format file. A backup is compared with its manifest.
 *  2. Load the newest valid checkpoint.
 *  3. Replay the write-ahead log from the checkpoint's position on, with the functions of a normal
 *     commit. Record batches are written to their segments at once, and overwrite the bytes that
 *     are already there.
 *  4. Make all recovered records visible, and remove directories without a log in the background.
 *  5. Commit a first write batch, which raises the number of starts and, after an unclean stop, the
 *     leader epoch.
 *
 * The last stop was clean if the checkpoint is marked as clean and no record follows it. This is
 * reliable because of the write batch of step 5: until it is durable, every commit waits for a sync
 * (storage->start_lsn). So if a process has acknowledged a commit, the write-ahead log has at least
 * one record of this process.
 *
 * Recovery can be repeated after a crash. It writes the same bytes to the segments again, and keeps
 * the checkpoint and the write-ahead log until the next checkpoint. Its duration depends only on
 * the size of the write-ahead log, not on the size of the segments. If a start has accepted a loss,
 * it writes a checkpoint at once, because the next start would otherwise find the same damage.
 */
#include "storage/recovery/recovery.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/backup/manifest.h"
#include "storage/backup/mixture.h"
#include "storage/backup/restore.h"
#include "storage/disk/disk_parents.h"
#include "storage/disk/disk_rewrite.h"
#include "storage/recovery/checkpoint_file.h"
#include "storage/recovery/listing.h"
#include "storage/recovery/loss_report.h"
#include "storage/recovery/resize.h"
#include "storage/storage_internal.h"
#include "storage/wal/durability_rules.h"
#include "storage/write/reserve.h"

#define TEXT_OF(number)     #number
#define FORMAT_LINE(format) TEXT_OF(format) "\n"
#define FORMAT_TEXT         FORMAT_LINE(STORAGE_FORMAT)

enum {
    /* write the queued records of a log when they have this many bytes */
    REPLAY_RUN_BYTES = 256 * 1024,
    /* write all queued records when they have this many bytes together */
    REPLAY_BYTES = 16 * 1024 * 1024,
    REPLAY_SPARE_MAX = 16,
    FORMAT_TEXT_MAX = 64,
};

/* Replayed records of one log that will be written to one segment. */
struct replay_run {
    struct list link;
    struct log *log;
    struct segment *segment;
    struct out bytes;
};

struct recovery {
    struct storage *storage;
    struct disk *disk;
    struct listing files; /* names in the data directory, sorted */
    struct list runs;
    uint64_t run_bytes;
    struct out spare[REPLAY_SPARE_MAX]; /* buffers for reuse, which avoids page faults */
    size_t spare_count;
    uint64_t records;
    struct loss_report loss_report;
};

/* ---- the data directory ---------------------------------------------------------------------- */

static char *recovery_path(const struct storage *storage, const char *name)
{
    return mem_printf("%s/%s", storage->dir, name);
}

static int directory_make(struct storage *storage)
{
    struct disk *disk = storage->platform->disk;
    int status = disk->table->mkdir(disk, storage->dir);
    if (status == -EEXIST)
        return 0;
    if (status < 0)
        platform_log(storage->platform, LOG_ERROR, "can't make the data directory %s: %s",
            storage->dir, c_strerror(-status));
    return status;
}

static int directory_lock(struct storage *storage)
{
    struct disk *disk = storage->platform->disk;
    char *path = recovery_path(storage, "lock");
    int status = disk->table->open(disk, path, DISK_WRITE | DISK_CREATE, &storage->lock);
    if (status == 0)
        status = disk->table->lock(storage->lock);
    if (status == -EBUSY)
        platform_log(storage->platform, LOG_ERROR, "%s is in use by another process", storage->dir);
    else if (status < 0)
        platform_log(storage->platform, LOG_ERROR, "can't lock %s: %s", path, c_strerror(-status));
    mem_free(path);
    return status;
}

static int recovery_compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static bool recovery_has_name(const struct recovery *recovery, const char *name)
{
    return recovery->files.count && bsearch(&name, recovery->files.names, recovery->files.count,
                                        sizeof(*recovery->files.names), recovery_compare_names);
}

static int directory_list(struct recovery *recovery)
{
    struct storage *storage = recovery->storage;
    int status = listing_read(&recovery->files, recovery->disk, storage->dir);
    if (status < 0)
        platform_log(
            storage->platform, LOG_ERROR, "can't list %s: %s", storage->dir, c_strerror(-status));
    if (recovery->files.count)
        qsort(recovery->files.names, recovery->files.count, sizeof(*recovery->files.names),
            recovery_compare_names);
    return status;
}

/* Refuse a directory that holds an incomplete backup or an interrupted restore. */
static int directory_is_complete(const struct recovery *recovery)
{
    const struct storage *storage = recovery->storage;
    if (recovery_has_name(recovery, RESTORE_NEW))
        platform_log(storage->platform, LOG_ERROR,
            "the restore of a backup to %s was interrupted: run `millrace storage restore` again",
            storage->dir);
    else if (recovery_has_name(recovery, MANIFEST_FILE) &&
             !recovery_has_name(recovery, DATA_FORMAT_FILE))
        platform_log(storage->platform, LOG_ERROR,
            "%s is an incomplete backup: " DATA_FORMAT_FILE " is missing", storage->dir);
    else
        return 0;
    return -EPROTO;
}

/* ---- a new data directory -------------------------------------------------------------------- */

static int recovery_write_file(struct storage *storage, const char *name, const char *text)
{
    struct disk *disk = storage->platform->disk;
    char *path = recovery_path(storage, name);
    struct disk_file *file;
    int status = disk->table->open(disk, path, DISK_WRITE | DISK_CREATE | DISK_TRUNCATE, &file);
    mem_free(path);
    if (status < 0)
        return status;
    struct iovec iov = { (void *)(uintptr_t)text, strlen(text) };
    status = disk->table->writev(file, 0, &iov, 1);
    if (status == 0 && DURABILITY_RULE(FORMAT_SYNC))
        status = disk->table->sync(file);
    disk->table->close(file);
    return status;
}

/* Refuse a directory that has files of another program, for example of Kafka. */
static int directory_is_usable(const struct recovery *recovery)
{
    struct bytes topic;
    int32_t partition;
    for (size_t i = 0; i < recovery->files.count; i++) {
        const char *name = recovery->files.names[i];
        if (strcmp(name, "meta.properties") != 0 && !log_directory_parse(name, &topic, &partition))
            continue;
        platform_log(recovery->storage->platform, LOG_ERROR,
            "%s holds %s but no millrace.format: it belongs to another program, choose an empty "
            "directory",
            recovery->storage->dir, name);
        return -EPROTO;
    }
    return 0;
}

/* Warn if a subdirectory holds a backup or a data directory, probably copied there by mistake. */
static void directory_warn_of_nested(const struct recovery *recovery)
{
    struct storage *storage = recovery->storage;
    for (size_t i = 0; i < recovery->files.count; i++) {
        const char *name = recovery->files.names[i];
        char *path = mem_printf("%s/%s/" DATA_FORMAT_FILE, storage->dir, name);
        struct disk_file *file;
        if (storage->disk->open(recovery->disk, path, DISK_READ, &file) == 0) {
            storage->disk->close(file);
            platform_log(storage->platform, LOG_WARNING,
                "%s starts without any data, although its folder %s has a backup or the data of a "
                "broker; `millrace storage restore` puts that in place",
                storage->dir, name);
        }
        mem_free(path);
    }
}

static int recovery_write_first_checkpoint(struct storage *storage)
{
    char text[UUID_TEXT_LEN + 1];
    uuid_text(uuid_random(storage->platform->random), text);
    struct checkpoint_header head = { .generation = 1 };
    struct out image = { 0 };
    int status = storage_apply(storage, STORE_CLUSTER, bytes_text("id"), bytes_text(text), 0);
    CHECK(status == 0);
    checkpoint_file_begin(&image);
    checkpoint_save(storage, &image);
    checkpoint_file_finish(&image, &head);
    status = checkpoint_file_write(
        storage->platform->disk, storage->dir, 1, bytes_of(image.data, image.len));
    out_done(&image);
    return status;
}

static int directory_create(struct recovery *recovery)
{
    struct storage *storage = recovery->storage;
    struct disk *disk = recovery->disk;
    int status = directory_is_usable(recovery);
    if (status < 0)
        return status;
    directory_warn_of_nested(recovery);
    if (DURABILITY_RULE(PARENT_SYNC))
        status = disk_sync_parents(disk, storage->dir, storage->lock);
    if (status < 0)
        return status;
    char *wal = recovery_path(storage, "wal");
    status = disk->table->mkdir(disk, wal);
    mem_free(wal);
    if (status == 0 || status == -EEXIST)
        status = recovery_write_first_checkpoint(storage);
    if (status == 0 && DURABILITY_RULE(MADE_DIR_SYNC))
        status = disk->table->sync_dir(disk, storage->dir);
    if (status == 0)
        status = recovery_write_file(storage, "millrace.format", FORMAT_TEXT);
    if (status == 0 && DURABILITY_RULE(FORMAT_DIR_SYNC))
        status = disk->table->sync_dir(disk, storage->dir);
    if (status < 0)
        platform_log(
            storage->platform, LOG_ERROR, "can't set up %s: %s", storage->dir, c_strerror(-status));
    return status;
}

static int format_read(struct recovery *recovery, char text[FORMAT_TEXT_MAX + 1])
{
    struct storage *storage = recovery->storage;
    struct disk *disk = recovery->disk;
    char *path = recovery_path(storage, "millrace.format");
    size_t len = 0;
    struct disk_file *file;
    memset(text, 0, FORMAT_TEXT_MAX + 1);
    int status = disk->table->open(disk, path, DISK_WRITE, &file);
    if (status == 0) {
        status = DURABILITY_RULE(FORMAT_REWRITE) ? disk_rewrite(disk, file, FORMAT_TEXT_MAX) : 0;
        if (status == 0)
            status = disk->table->read(file, 0, text, FORMAT_TEXT_MAX, &len);
        disk->table->close(file);
    }
    if (status < 0)
        platform_log(storage->platform, LOG_ERROR, "can't read %s: %s", path, c_strerror(-status));
    mem_free(path);
    return status;
}

static void recovery_note_file(void *context, const char *name)
{
    *(bool *)context = true;
}

/* Return whether a crash interrupted the write of the format file: the text is empty or has no
 * newline. */
static bool format_is_incomplete(const char *text)
{
    return !text[0] || (text[0] >= '1' && text[0] <= '9' && !text[1]);
}

/* Return whether any write-ahead file exists. These files are created after millrace.format, so
 * they prove that millrace.format was once complete. */
static bool directory_was_used(struct recovery *recovery)
{
    bool used = false;
    char *wal = recovery_path(recovery->storage, "wal");
    (void)recovery->disk->table->list(recovery->disk, wal, recovery_note_file, &used);
    mem_free(wal);
    return used;
}

static int format_check(struct storage *storage, const char *text)
{
    char *end;
    long format = strtol(text, &end, 10);
    if (end != text && *end == '\n' && format >= 1 && format <= STORAGE_FORMAT)
        return 0;
    if (end != text && *end == '\n' && format > STORAGE_FORMAT)
        platform_log(storage->platform, LOG_ERROR,
            "%s has format %ld, but this version supports formats up to %d: use a newer version of "
            "millrace, or correct the number in millrace.format if the file was damaged",
            storage->dir, format, STORAGE_FORMAT);
    else
        platform_log(storage->platform, LOG_ERROR,
            "%s/millrace.format is damaged: it must be a line with the number of a format, %d if "
            "this version of millrace wrote it",
            storage->dir, STORAGE_FORMAT);
    return -EPROTO;
}

/* Raise the format of the directory, so that older versions refuse it. Overwrite the file without
 * truncating it first: a crash could leave an empty file, and the next start would refuse the
 * directory. */
static int format_upgrade(struct storage *storage, const char *text)
{
    struct disk *disk = storage->platform->disk;
    struct disk_file *file;
    if (strcmp(text, FORMAT_TEXT) == 0)
        return 0;
    char *path = recovery_path(storage, "millrace.format");
    int status = disk->table->open(disk, path, DISK_WRITE, &file);
    if (status == 0) {
        struct iovec iov = { (void *)(uintptr_t)FORMAT_TEXT, strlen(FORMAT_TEXT) };
        status = disk->table->writev(file, 0, &iov, 1);
        if (status == 0)
            status = disk->table->sync(file);
        disk->table->close(file);
    }
    if (status < 0)
        platform_log(storage->platform, LOG_ERROR, "can't write %s: %s", path, c_strerror(-status));
    else
        platform_log(
            storage->platform, LOG_INFO, "%s has format %d now", storage->dir, STORAGE_FORMAT);
    mem_free(path);
    return status;
}

/* ---- the checkpoint -------------------------------------------------------------------------- */

static int recovery_load_checkpoint(struct recovery *recovery, bool *ret_clean)
{
    struct storage *storage = recovery->storage;
    struct checkpoint_header head;
    struct out body = { 0 };
    int invalid;
    int status = checkpoint_file_read(recovery->disk, storage->dir, &head, &body, &invalid);
    if (status == 0) {
        storage->checkpoint.generation = head.generation;
        storage->checkpoint.lsn = head.lsn;
        *ret_clean = head.flags & CHECKPOINT_CLEAN;
        status = checkpoint_file_rewrite(recovery->disk, storage->dir, head.generation);
    }
    if (status == 0)
        status = checkpoint_load(storage, bytes_of(body.data, body.len), head.format);
    out_done(&body);
    if (status == 0 && invalid)
        platform_log(storage->platform, LOG_WARNING,
            "%s: one of the two checkpoint files (meta.a, meta.b) is incomplete or damaged: using "
            "the "
            "other one",
            storage->dir);
    if (status == -ENOENT)
        status = -EUCLEAN;
    if (status < 0)
        platform_log(storage->platform, LOG_ERROR,
            "%s: can't read a checkpoint (meta.a, meta.b): %s", storage->dir,
            status == -EUCLEAN ? "damaged" : c_strerror(-status));
    return status < 0 ? status : mixture_check_checkpoints(storage);
}

/* ---- replay ---------------------------------------------------------------------------------- */

static void replay_run_free(struct recovery *recovery, struct replay_run *run)
{
    recovery->run_bytes -= run->bytes.len;
    run->log->body->replay = NULL;
    list_remove(&run->link);
    run->bytes.len = 0;
    if (recovery->spare_count < REPLAY_SPARE_MAX)
        recovery->spare[recovery->spare_count++] = run->bytes;
    else
        out_done(&run->bytes);
    mem_free(run);
}

static int replay_run_flush(struct recovery *recovery, struct replay_run *run)
{
    struct log *log = run->log;
    int status = 0;
    if (!log->topic->deleted && !run->segment->dropped)
        status = writeback_write_now(run->segment, bytes_of(run->bytes.data, run->bytes.len));
    if (status < 0)
        platform_log(recovery->storage->platform, LOG_ERROR,
            "%s-%" PRId32 ": can't write %zu recovered bytes to its segment: %s", log->topic->name,
            log->partition, run->bytes.len, c_strerror(-status));
    replay_run_free(recovery, run);
    return status;
}

static int replay_flush_all(struct recovery *recovery)
{
    for (struct list *node; (node = list_first(&recovery->runs));) {
        int status = replay_run_flush(recovery, list_entry(node, struct replay_run, link));
        if (status < 0)
            return status;
    }
    return 0;
}

/* Queue the bytes of a batch. log_add_batch has placed the batch at the end of `segment`. */
static int replay_run_add(
    struct recovery *recovery, struct log *log, struct segment *segment, struct bytes batch)
{
    struct replay_run *run = log->body->replay;
    if (run && (run->segment != segment || run->bytes.len >= REPLAY_RUN_BYTES)) {
        int status = replay_run_flush(recovery, run);
        if (status < 0)
            return status;
        run = NULL;
    }
    if (!run) {
        run = mem_zalloc(1, sizeof(*run));
        run->log = log;
        run->segment = segment;
        if (recovery->spare_count)
            run->bytes = recovery->spare[--recovery->spare_count];
        log->body->replay = run;
        list_append(&recovery->runs, &run->link);
    }
    out_bytes(&run->bytes, batch.data, batch.len);
    recovery->run_bytes += batch.len;
    return recovery->run_bytes >= REPLAY_BYTES ? replay_flush_all(recovery) : 0;
}

static bool is_whole_batch(const struct wal_header *header, struct bytes payload)
{
    struct batch_view view;
    return header->type == WAL_BATCH && batch_parse(payload, &view) == BATCH_OK &&
           view.size == payload.len && view.base_offset == header->base_offset &&
           view.last_offset_delta >= 0 && batch_check(&view) == BATCH_OK;
}

static int replay_check(void *context, const struct wal_header *header, struct bytes payload)
{
    return is_whole_batch(header, payload) ? 0 : -EBADMSG;
}

static void replay_damaged_batch(struct log *log, int64_t offset, const char *why)
{
    if (log->body->storage->config.accept_loss) {
        checkpoint_request(log->body->storage);
        platform_log(log->body->storage->platform, LOG_ERROR,
            "lost: %s-%" PRId32 ": the batch at offset %" PRId64
            " is damaged (%s); the log continues after it",
            log->topic->name, log->partition, offset, why);
        return;
    }
    if (log->body->damaged)
        return;
    log->body->damaged = true;
    log->body->damaged_offset = offset;
    platform_log(log->body->storage->platform, LOG_ERROR,
        "%s-%" PRId32 ": the batch at offset %" PRId64
        " is damaged (%s): reads from there on and appends are refused",
        log->topic->name, log->partition, offset, why);
}

/* Return a view with which log_add_batch can place a damaged batch. Only the size and the offset of
 * this batch are known. */
static struct batch_view replay_damaged_view(const struct log *log, int64_t offset, size_t len)
{
    return (struct batch_view){
        .size = len,
        .base_offset = offset,
        .leader_epoch = log->leader_epoch,
        .max_timestamp = -1,
        .producer_id = -1,
    };
}

/* Return whether the batch of a write-ahead record continues the log. Logs an error if it does
 * not. */
static bool replay_fits_log(
    struct storage *storage, const struct log *log, uint64_t lsn, const struct wal_header *header)
{
    bool follows = log && (header->base_offset == log->end_offset ||
                              ((log->body->damaged || storage->config.accept_loss) &&
                                  header->base_offset > log->end_offset));
    if (!follows)
        platform_log(storage->platform, LOG_ERROR,
            "%s: the write-ahead log at %" PRIu64 " does not match the checkpoint: log %" PRIu32
            ", offset %" PRId64 ", expected %" PRId64,
            storage->dir, lsn, header->log, header->base_offset, log ? log->end_offset : -1);
    return follows;
}

static int replay_batch(struct recovery *recovery, uint64_t lsn, const struct wal_header *header,
    struct bytes payload, bool damaged)
{
    struct storage *storage = recovery->storage;
    struct log *log = topics_log_by_id(storage, header->log);
    if (!replay_fits_log(storage, log, lsn, header))
        return -EUCLEAN;
    struct batch_view view;
    if (damaged || batch_parse(payload, &view) != BATCH_OK) {
        replay_damaged_batch(log, header->base_offset, "in the write-ahead log");
        view = replay_damaged_view(log, header->base_offset, payload.len);
        damaged = true;
    }
    struct segment *before = log_active_segment(log), *segment = log_add_batch(log, &view, 0);
    /* The previous process may have had other segment limits, and appended this batch to the file
     * of `before`. Queue an empty write, so that writeback_truncate_files trims that file. */
    if (before && before != segment && before->unchecked &&
        !(before->meta.flags & SEGMENT_LARGE_BATCH)) {
        int status = replay_run_add(recovery, log, before, bytes_of("", 0));
        if (status < 0)
            return status;
    }
    /* Bytes that this process writes are normally not verified. Make readers verify this whole
     * segment, so that they find the damaged batch. */
    if (damaged)
        segment->fresh_from = UINT64_MAX;
    return replay_run_add(recovery, log, segment, payload);
}

/* Log a damaged record that does not contain a record batch, and return -EUCLEAN. If accept_loss is
 * set, return 0 and request a checkpoint, so that the next start does not read the record again. */
static int replay_damaged_record(struct storage *storage, uint64_t lsn, const char *what)
{
    platform_log(storage->platform, LOG_ERROR,
        "%s: %s at %" PRIu64 " of the write-ahead log is damaged%s", storage->dir, what, lsn,
        storage->config.accept_loss ? ": left out" : "");
    if (!storage->config.accept_loss)
        return -EUCLEAN;
    checkpoint_request(storage);
    return 0;
}

static int replay_large(struct recovery *recovery, uint64_t lsn, const struct wal_header *header,
    struct bytes payload, bool damaged)
{
    struct storage *storage = recovery->storage;
    struct log *log = topics_log_by_id(storage, header->log);
    if (!replay_fits_log(storage, log, lsn, header))
        return -EUCLEAN;
    if (!damaged && large_batch_replay(log, header, payload) == 0)
        return 0;
    return replay_damaged_record(storage, lsn, "the reference to a large batch");
}

static int replay_put(struct recovery *recovery, uint64_t lsn, struct bytes payload, bool damaged)
{
    struct storage *storage = recovery->storage;
    struct cursor cursor = cursor_of(payload);
    uint16_t kind = cursor_u16(&cursor);
    (void)cursor_u16(&cursor);
    uint32_t key_len = cursor_u32(&cursor);
    uint32_t value_len = cursor_u32(&cursor);
    struct bytes key = cursor_bytes(&cursor, key_len);
    struct bytes value = { 0 };
    if (value_len != UINT32_MAX)
        value = cursor_bytes(&cursor, value_len);
    if (!damaged && !cursor.bad && !cursor.left &&
        storage_apply(storage, kind, key, value, lsn + wal_record_size(payload.len)) == 0)
        return 0;
    return replay_damaged_record(storage, lsn, "a state change");
}

static int replay_record(void *context, uint64_t lsn, const struct wal_header *header,
    struct bytes payload, bool damaged)
{
    struct recovery *recovery = context;
    recovery->records++;
    switch (header->type) {
    case WAL_BATCH: return replay_batch(recovery, lsn, header, payload, damaged);
    case WAL_PUT: return replay_put(recovery, lsn, payload, damaged);
    case WAL_LARGE: return replay_large(recovery, lsn, header, payload, damaged);
    default:
        platform_log(recovery->storage->platform, LOG_ERROR,
            "%s: the write-ahead log at %" PRIu64 " has a record of unknown type %u",
            recovery->storage->dir, lsn, header->type);
        return -EUCLEAN;
    }
}

static void replay_lost(void *context, const struct wal_header *header, struct bytes begin)
{
    struct recovery *recovery = context;
    loss_report_add(&recovery->loss_report, header, begin);
}

static int recovery_replay(struct recovery *recovery, const struct wal_events *events)
{
    struct storage *storage = recovery->storage;
    char *wal_dir = recovery_path(storage, "wal");
    struct wal_config config = {
        .dir = wal_dir,
        .file_bytes = resize_wanted(storage),
        .files_max = storage->config.wal_files_max,
        .interval_ns = storage->config.interval_ms * CLOCK_NS_PER_MS,
        .interval_bytes = storage->config.interval_bytes,
        .idle_mark_ns = 5 * CLOCK_NS_PER_MS,
        .accept_loss = storage->config.accept_loss,
    };
    struct wal_replay handlers = {
        .context = recovery,
        .check = replay_check,
        .record = replay_record,
        .lost = replay_lost,
    };
    struct wal_recovery_result found = { 0 };
    int status = wal_open(&storage->wal, &config, storage->platform, events,
        storage->checkpoint.lsn, &handlers, &found);
    mem_free(wal_dir);
    loss_report_log(&recovery->loss_report, storage);
    if (found.lost)
        checkpoint_request(storage);
    if (status == 0)
        status = mixture_check_wal(storage, &found);
    if (status == 0)
        status = replay_flush_all(recovery);
    if (status == 0)
        status = writeback_truncate_files(storage);
    return status;
}

/* ---- after the replay ------------------------------------------------------------------------ */

/* Return the log that a directory belongs to, or NULL. */
static struct log *recovery_find_log(const struct storage *storage, const char *name)
{
    struct bytes topic_name;
    int32_t partition;
    struct topic *topic = NULL;
    if (log_directory_parse(name, &topic_name, &partition))
        topic = storage_topic(storage, topic_name);
    return topic ? topic_log(topic, partition) : NULL;
}

/* Set `directory_made` of each log to whether its directory exists. Called before the replay, which
 * creates the missing directories. */
static void recovery_note_directories(struct recovery *recovery)
{
    struct storage *storage = recovery->storage;
    for (struct topic *topic = NULL; (topic = storage_topic_next(storage, topic));) {
        for (int32_t i = 0; i < topic->log_count; i++)
            topic->logs[i]->body->directory_made = false;
    }
    for (size_t i = 0; i < recovery->files.count; i++) {
        struct log *log = recovery_find_log(storage, recovery->files.names[i]);
        if (log)
            log->body->directory_made = true;
    }
}

/* Queue the removal of directories that belong to no log. After an unclean stop, also queue a
 * search for orphaned files in the remaining directories. Call this after the replay. */
static void recovery_clean_directories(struct recovery *recovery)
{
    struct storage *storage = recovery->storage;
    for (size_t i = 0; i < recovery->files.count; i++) {
        struct bytes topic_name;
        int32_t partition;
        struct log *log = recovery_find_log(storage, recovery->files.names[i]);
        if (log) {
            log->body->directory_made = true;
            if (storage->unclean)
                list_append(&storage->removals.scrubs, &log->body->scrub_link);
        } else if (log_directory_parse(recovery->files.names[i], &topic_name, &partition)) {
            char *path = recovery_path(storage, recovery->files.names[i]);
            removals_add_orphan(storage, path);
            mem_free(path);
        }
    }
}

static void recovery_finish_log(struct recovery *recovery, struct log *log)
{
    struct storage *storage = recovery->storage;
    const struct segment *first = log->body->segment_count ? log->body->segments[0] : NULL;
    log->leader_epoch = (int32_t)storage->epoch;
    log_set_high_watermark(log, log->end_offset);
    if (log->body->damaged && storage->config.accept_loss) {
        log->body->damaged = false;
        checkpoint_request(storage);
        platform_log(storage->platform, LOG_WARNING,
            "%s-%" PRId32 " was damaged at offset %" PRId64 ": the unreadable records are lost",
            log->topic->name, log->partition, log->body->damaged_offset);
    }
    if (log->body->damaged)
        platform_log(storage->platform, LOG_ERROR,
            "%s-%" PRId32 " is damaged from offset %" PRId64
            " on: reads there and appends are refused",
            log->topic->name, log->partition, log->body->damaged_offset);
    for (size_t i = 0; i < log->body->segment_count; i++)
        writeback_log_short_file(log->body->segments[i]);
    char *name = mem_printf("%s-%" PRId32, log->topic->name, log->partition);
    /* A log with a segment from before this start must have a directory. */
    if (first && first->created && first->unchecked && !recovery_has_name(recovery, name))
        platform_log(storage->platform, LOG_ERROR,
            "the directory %s/%s is missing: its records can't be read", storage->dir, name);
    mem_free(name);
}

static void recovery_finish_logs(struct recovery *recovery)
{
    struct storage *storage = recovery->storage;
    for (struct topic *topic = NULL; (topic = storage_topic_next(storage, topic));) {
        for (int32_t i = 0; i < topic->log_count; i++)
            recovery_finish_log(recovery, topic->logs[i]);
    }
}

static void recovery_start_written(struct write_batch *writes)
{
    write_batch_done(writes);
}

/* Commit the first write batch of this process (step 5 at the top of this file). */
static int recovery_commit_start(struct storage *storage)
{
    struct write_batch *writes = &storage->start_writes;
    uint8_t epoch[4], starts[8] = { 0 };
    write_batch_init(writes, recovery_start_written);
    const struct store_entry *last =
        store_find(&storage->store, STORE_CLUSTER, bytes_text("starts"));
    if (last && last->value_len == sizeof(starts))
        memcpy(starts, last->value, sizeof(starts));
    le_put64(starts, le_get64(starts) + 1);
    (void)write_batch_put_any(
        writes, STORE_CLUSTER, bytes_text("starts"), bytes_of(starts, sizeof(starts)));
    if (storage->unclean && DURABILITY_RULE(EPOCH_RAISED)) {
        le_put32(epoch, storage->epoch + 1);
        (void)write_batch_put_any(
            writes, STORE_CLUSTER, bytes_text("epoch"), bytes_of(epoch, sizeof(epoch)));
    }
    int status = log_commit(storage, writes);
    if (status < 0)
        platform_log(storage->platform, LOG_ERROR, "%s: can't write to the write-ahead log: %s",
            storage->dir, c_strerror(-status));
    storage->start_lsn = writes->end_lsn;
    /* Metadata responses contain the leader epoch and wait for topic->lsn. So clients see the new
     * epoch only after it is durable. */
    for (struct topic *topic = NULL; (topic = storage_topic_next(storage, topic));)
        topic->lsn = writes->end_lsn;
    return status;
}

static void recovery_free(struct recovery *recovery)
{
    loss_report_done(&recovery->loss_report);
    for (struct list *node; (node = list_first(&recovery->runs));)
        replay_run_free(recovery, list_entry(node, struct replay_run, link));
    while (recovery->spare_count)
        out_done(&recovery->spare[--recovery->spare_count]);
    listing_done(&recovery->files);
}

static int recovery_open(struct recovery *recovery, const struct wal_events *events)
{
    struct storage *storage = recovery->storage;
    /* A killed process may have left directory entries that are not durable. Sync them before they
     * are used. For the same reason, all files that are read below are rewritten and synced
     * (disk_rewrite.h). */
    int status = 0;
    if (DURABILITY_RULE(START_DIR_SYNC))
        status = recovery->disk->table->sync_dir(recovery->disk, storage->dir);
    if (status == 0)
        status = directory_list(recovery);
    if (status == 0)
        status = directory_is_complete(recovery);
    if (status < 0)
        return status;
    char format[FORMAT_TEXT_MAX + 1] = { 0 };
    /* Free the reserve before any write, because a copy-on-write file system needs new disk space
     * for each write. */
    status = reserve_prepare(storage, recovery_has_name(recovery, "reserve"));
    if (status == 0 && recovery_has_name(recovery, "millrace.format"))
        status = format_read(recovery, format);
    if (status < 0)
        return status;
    /* The format file is written last. If it is empty or incomplete and there are no write-ahead
     * files, the creation of the directory was interrupted. */
    bool backup = recovery_has_name(recovery, MANIFEST_FILE);
    bool fresh = !backup && format_is_incomplete(format) && !directory_was_used(recovery);
    bool clean = fresh;
    status = fresh ? directory_create(recovery) : format_check(storage, format);
    if (status == 0 && backup)
        status = mixture_check_manifest(storage);
    /* Free the entries that directory_create has added. The checkpoint file, which is loaded next,
     * contains them. */
    if (status == 0 && fresh)
        store_done(&storage->store);
    if (status == 0)
        status = recovery_load_checkpoint(recovery, &clean);
    if (status < 0)
        return status;
    recovery_note_directories(recovery);
    status = recovery_replay(recovery, events);
    if (status == 0 && !fresh)
        status = format_upgrade(storage, format);
    if (status < 0)
        return status;
    storage->unclean = !fresh && !(clean && recovery->records == 0);
    storage->stats.replayed_records = recovery->records;
    recovery_clean_directories(recovery);
    recovery_finish_logs(recovery);
    storage->recovering = false;
    status = resize_run(storage);
    return status < 0 ? status : recovery_commit_start(storage);
}

int recovery_run(struct storage *storage, const struct wal_events *events)
{
    struct recovery recovery = { .storage = storage, .disk = storage->platform->disk };
    list_init(&recovery.runs);
    int64_t began_ns = clock_monotonic_ns(storage->platform->clock);
    storage->recovering = true;
    int status = directory_make(storage);
    if (status == 0)
        status = directory_lock(storage);
    if (status == 0)
        status = recovery_open(&recovery, events);
    recovery_free(&recovery);
    if (status < 0)
        return status;
    int64_t took_ns = clock_monotonic_ns(storage->platform->clock) - began_ns;
    storage->stats.recovery_ns = (uint64_t)took_ns;
    if (storage->unclean)
        platform_log(storage->platform, storage->config.copied ? LOG_INFO : LOG_WARNING,
            "%s was not closed cleanly: recovered %" PRIu64 " records in %" PRId64
            " ms, leader epoch %" PRIu32,
            storage->dir, recovery.records, took_ns / CLOCK_NS_PER_MS, storage->epoch);
    return 0;
}

/*
 * See removal.h. There are three kinds of removals: the files of a segment, a whole directory, and
 * a scrub. A scrub removes orphaned files from the directory of an existing log after an unclean
 * stop.
 *
 * removals_step starts the next removal that may run. removal_done frees it and calls removals_step
 * again.
 *
 * Errors are logged and otherwise ignored, because a file that was not removed only uses disk
 * space.
 */
#include "storage/cleanup/removal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/recovery/listing.h"
#include "storage/storage_internal.h"
#include "storage/wal/durability_rules.h"

enum { OFFSET_DIGITS = 20 };

/* The parts of a segment file's name. */
struct segment_name {
    int64_t offset;
    uint32_t generation;
};

struct removal {
    struct work_job work;
    struct list link;
    struct heap_node due;     /* in removals.segments */
    struct tree_node by_path; /* in removals.by_path */
    struct storage *storage;
    struct disk *disk;
    /* path of the directory or the segment file; for a segment it is NULL until the removal
     * starts */
    char *path;
    char *footer_path; /* path of a segment's footer */
    char *directory;   /* directory of a segment, synced after the removal */
    struct segment *segment;
    struct log *log;     /* log of the segment or directory; NULL: no log has this directory */
    struct list blocked; /* the log_body entries that wait for this directory's removal */
    uint64_t lsn;        /* the removal may start when the write-ahead log is durable up to here */
    bool whole;          /* remove the directory itself, not only files in it */
    /* Only for the removal of orphaned files: the sorted names of the files that must stay. */
    struct segment_name *kept;
    size_t kept_count;
    uint64_t removed; /* number of removed files */
    int status;
};

/* ---- in the worker pool ---------------------------------------------------------------------- */

/* Parse the name of a segment file: "<20 digits>.log" or "<20 digits>.<generation>.log", or the
 * same with ".idx". Return false if the name has another form. */
static bool is_segment_name(const char *name, struct segment_name *ret)
{
    char *end;
    for (int i = 0; i < OFFSET_DIGITS; i++) {
        if (!c_isdigit((unsigned char)name[i]))
            return false;
    }
    *ret = (struct segment_name){ .offset = strtoll(name, NULL, 10) };
    name += OFFSET_DIGITS;
    if (name[0] == '.' && name[1] >= '1' && name[1] <= '9') {
        errno = 0;
        unsigned long generation = strtoul(name + 1, &end, 10);
        if (errno || generation > UINT32_MAX)
            return false;
        ret->generation = (uint32_t)generation;
        name = end;
    }
    return strcmp(name, ".log") == 0 || strcmp(name, ".idx") == 0;
}

static int segment_name_compare(const void *a, const void *b)
{
    const struct segment_name *x = a, *y = b;
    int order = (x->offset > y->offset) - (x->offset < y->offset);
    return order ? order : (x->generation > y->generation) - (x->generation < y->generation);
}

static bool removal_keeps(const struct removal *removal, const struct segment_name *name)
{
    return removal->kept_count &&
           bsearch(name, removal->kept, removal->kept_count, sizeof(*name), segment_name_compare);
}

/* Remove all segment files in the directory except those in `kept`. Other files stay. */
static int removal_clear_directory(struct removal *removal)
{
    struct listing listing = { 0 };
    int status = listing_read(&listing, removal->disk, removal->path);
    for (size_t i = 0; i < listing.count; i++) {
        struct segment_name name;
        if (status == 0 && is_segment_name(listing.names[i], &name) &&
            !removal_keeps(removal, &name)) {
            char *path = mem_printf("%s/%s", removal->path, listing.names[i]);
            status = removal->disk->table->remove(removal->disk, path);
            removal->removed += status == 0;
            mem_free(path);
        }
    }
    listing_done(&listing);
    return status;
}

static void removal_run(struct work_job *work)
{
    struct removal *removal = container_of(work, struct removal, work);
    if (removal->segment) {
        /* Ignore the result, because only finalized segments have a footer. */
        (void)removal->disk->table->remove(removal->disk, removal->footer_path);
        removal->status = removal->disk->table->remove(removal->disk, removal->path);
        if (removal->status == 0)
            removal->status = removal->disk->table->sync_dir(removal->disk, removal->directory);
    } else {
        removal->status = removal_clear_directory(removal);
        if (removal->status == 0 && removal->whole)
            removal->status = removal->disk->table->remove(removal->disk, removal->path);
    }
}

/* ---- on the event loop ----------------------------------------------------------------------- */

static int removal_compare_path(const void *key, const struct tree_node *node)
{
    return strcmp(key, container_of_const(node, struct removal, by_path)->path);
}

static struct removal *removal_create(struct storage *storage)
{
    struct removal *removal = mem_zalloc(1, sizeof(*removal));
    removal->storage = storage;
    removal->disk = storage->platform->disk;
    list_init(&removal->link);
    list_init(&removal->blocked);
    return removal;
}

/* Free the removal, and release its segment and the logs that waited for it. */
static void removal_free(struct removal *removal)
{
    struct storage *storage = removal->storage;
    list_remove(&removal->link);
    heap_remove(&storage->removals.segments, &removal->due);
    if (removal->whole)
        (void)tree_remove(&storage->removals.by_path, removal->path);
    for (struct list *node; (node = list_pop(&removal->blocked));)
        log_set_busy(list_entry(node, struct log_body, blocked_link)->log, false);
    if (removal->segment) {
        removal->segment->removing = false;
        log_release_segment(removal->segment);
        topic_release(removal->log->topic);
    } else if (removal->whole && removal->log) {
        log_release(removal->log);
    } else if (removal->log) {
        removal->log->body->scrub_running = false;
        log_set_busy(removal->log, false);
    }
    mem_free(removal->path);
    mem_free(removal->footer_path);
    mem_free(removal->directory);
    mem_free(removal->kept);
    mem_free(removal);
}

static void removal_done(struct work_job *work)
{
    struct removal *removal = container_of(work, struct removal, work);
    struct storage *storage = removal->storage;
    storage->removals.running = NULL;
    if (removal->status < 0 && removal->status != -ENOENT)
        platform_log(storage->platform, LOG_WARNING, "can't remove %s: %s", removal->path,
            c_strerror(-removal->status));
    if (removal->removed && !removal->whole)
        platform_log(storage->platform, LOG_INFO,
            "%s: removed %" PRIu64 " orphaned files after an unclean stop", removal->path,
            removal->removed);
    removal_free(removal);
    removals_step(storage);
    writeback_step(storage);
    storage_close_step(storage);
}

static void removal_start(struct removal *removal)
{
    removal->storage->removals.running = removal;
    removal->work.run = removal_run;
    removal->work.done = removal_done;
    work_submit(removal->storage->platform->work, &removal->work);
}

/* ---- new removals ---------------------------------------------------------------------------- */

void removals_add_segment(struct storage *storage, struct segment *segment, uint64_t lsn)
{
    struct removal *removal = removal_create(storage);
    int64_t delay_ms = segment->log->topic->config.file_delete_delay_ms;
    int64_t now_ns = clock_monotonic_ns(storage->platform->clock);
    int64_t due_ns = clock_after_ms(now_ns, delay_ms);
    removal->segment = segment;
    removal->lsn = lsn;
    removal->log = segment->log;
    topic_hold(removal->log->topic);
    segment->removing = true;
    list_append(&storage->removals.waiting, &removal->link);
    heap_insert(&storage->removals.segments, &removal->due, due_ns);
}

static void removals_queue_directory(
    struct storage *storage, char *path, struct log *log, uint64_t lsn)
{
    struct removal *removal = removal_create(storage);
    removal->whole = true;
    removal->path = path;
    removal->lsn = lsn;
    removal->log = log;
    if (log)
        log_hold(log);
    list_append(&storage->removals.directories, &removal->link);
    tree_insert(&storage->removals.by_path, path, &removal->by_path);
}

void removals_add_directory(struct storage *storage, struct log *log, uint64_t lsn)
{
    /* During recovery, queue nothing: recovery_clean_directories later queues all directories
     * without a log. Also queue nothing if the directory does not exist and no job can be creating
     * it. */
    if (storage->recovering ||
        (!log->body->directory_made && !log->body->busy && !large_batch_reserves(log)))
        return;
    char *path = log_directory(log);
    if (tree_find(&storage->removals.by_path, path))
        /* an older log of this name had the directory, and its removal is already queued */
        mem_free(path);
    else
        removals_queue_directory(storage, path, log, lsn);
}

void removals_add_orphan(struct storage *storage, const char *path)
{
    platform_log(
        storage->platform, LOG_INFO, "removing %s, which belongs to a deleted topic", path);
    removals_queue_directory(storage, mem_strdup(path), NULL, 0);
}

bool removals_block(struct storage *storage, struct log *log)
{
    char *path = log_directory(log);
    struct tree_node *node = tree_find(&storage->removals.by_path, path);
    mem_free(path);
    if (!node || !DURABILITY_RULE(REMOVAL_BLOCKS))
        return false;
    list_append(&container_of(node, struct removal, by_path)->blocked, &log->body->blocked_link);
    log_set_busy(log, true);
    return true;
}

/* ---- starting removals ----------------------------------------------------------------------- */

static bool removals_start_directory(struct storage *storage)
{
    struct list *node = list_first(&storage->removals.directories);
    if (!node)
        return false;
    struct removal *removal = list_entry(node, struct removal, link);
    /* Wait until nothing else uses the log. The removal itself is one of the log's users. */
    if ((DURABILITY_RULE(REMOVAL_DURABLE) && !storage_is_durable(storage, removal->lsn)) ||
        (removal->log && removal->log->body->users > 1))
        return false;
    list_remove(node);
    removal_start(removal);
    return true;
}

static bool removals_start_segment(struct storage *storage)
{
    int64_t now_ns = clock_monotonic_ns(storage->platform->clock);
    for (struct heap_node *node; (node = heap_first(&storage->removals.segments));) {
        struct removal *removal = container_of(node, struct removal, due);
        struct log *log = removal->log;
        if (!storage_is_closing(storage) && node->key > now_ns) {
            timer_set(storage->platform->timers, &storage->removals.timer, node->key);
            return false;
        }
        if ((DURABILITY_RULE(REMOVAL_DURABLE) && !storage_is_durable(storage, removal->lsn)) ||
            removal->segment->users > 0 || log->body->busy)
            return false;
        heap_remove(&storage->removals.segments, node);
        file_cache_remove(&storage->file_cache, removal->segment);
        /* If the topic was deleted, remove no single files: the whole directory is removed, and the
         * path may already belong to another topic. */
        if (removal->segment->created && !log->topic->deleted) {
            removal->path = log_segment_path(removal->segment);
            removal->footer_path = log_segment_footer_path(removal->segment);
            removal->directory = log_directory(log);
            removal_start(removal);
            return true;
        }
        removal_free(removal);
    }
    return false;
}

static void scrub_keep_segment(
    struct removal *scrub, size_t *capacity, const struct segment *segment)
{
    /* Keep a file that is open but not `created`. Its first write found no disk space, so it is
     * empty, but the next write will use it. */
    if (!segment->created && !segment->file)
        return;
    mem_grow(scrub->kept, capacity, scrub->kept_count + 1);
    scrub->kept[scrub->kept_count++] =
        (struct segment_name){ segment->meta.base_offset, segment->meta.generation };
}

static struct removal *scrub_create(struct storage *storage, struct log *log)
{
    struct removal *removal = removal_create(storage);
    struct log_body *body = log->body;
    size_t capacity = 0;
    removal->log = log;
    removal->path = log_directory(log);
    for (size_t i = 0; i < body->segment_count; i++)
        scrub_keep_segment(removal, &capacity, body->segments[i]);
    /* Also keep the files of dropped segments, because a crash brings these segments back until the
     * drop is durable. Separate removals are already queued for these files. */
    list_foreach (node, &storage->removals.waiting) {
        const struct removal *other = list_entry(node, struct removal, link);
        if (other->log == log)
            scrub_keep_segment(removal, &capacity, other->segment);
    }
    if (removal->kept_count)
        qsort(removal->kept, removal->kept_count, sizeof(*removal->kept), segment_name_compare);
    body->scrub_running = true;
    log_set_busy(log, true);
    return removal;
}

static bool removals_start_scrub(struct storage *storage)
{
    struct list *node = list_first(&storage->removals.scrubs);
    if (!node || storage_is_closing(storage))
        return false;
    struct log_body *body = list_entry(node, struct log_body, scrub_link);
    /* Wait for a large batch: its file belongs to no segment until the commit, so the scrub would
     * remove it. */
    if (body->busy || large_batch_reserves(body->log))
        return false;
    list_remove(node);
    removal_start(scrub_create(storage, body->log));
    return true;
}

void removals_step(struct storage *storage)
{
    if (storage->failed || storage->recovering || storage->removals.running ||
        backup_holds_files(storage))
        return;
    (void)(removals_start_directory(storage) || removals_start_segment(storage) ||
           removals_start_scrub(storage));
}

bool removals_idle(const struct storage *storage)
{
    return !storage->removals.running;
}

bool removals_are_complete(const struct storage *storage)
{
    const struct removals *removals = &storage->removals;
    return !removals->running && list_empty(&removals->directories) &&
           !heap_first(&removals->segments);
}

static void removals_timer_fired(struct timer *timer)
{
    removals_step(container_of(timer, struct storage, removals.timer));
}

void removals_init(struct storage *storage)
{
    list_init(&storage->removals.directories);
    list_init(&storage->removals.scrubs);
    list_init(&storage->removals.waiting);
    storage->removals.by_path.compare = removal_compare_path;
    storage->removals.timer.fire = removals_timer_fired;
}

void removals_done(struct storage *storage)
{
    struct removals *removals = &storage->removals;
    timer_cancel(storage->platform->timers, &removals->timer);
    if (removals->running)
        removal_free(removals->running);
    for (struct list *node; (node = list_first(&removals->directories));)
        removal_free(list_entry(node, struct removal, link));
    for (struct heap_node *node; (node = heap_first(&removals->segments));)
        removal_free(container_of(node, struct removal, due));
    while (list_pop(&removals->scrubs))
        continue;
    heap_done(&removals->segments);
}

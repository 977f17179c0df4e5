/*
 * See disk_state.h.
 *
 * The stores are the write buffer, so RocksDB's memtable and write-ahead log are not used. A commit
 * writes one sorted table file, and lets RocksDB ingest it, which is atomic and durable.
 */
#include "processors/state/disk/disk_internal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "processors/state/disk/disk_files.h"
#include "protocol/base/cursor_sized.h"
#include "protocol/base/mem.h"
#include "protocol/base/scope.h"
#include "protocol/text/c_locale.h"

/* Each table file of level 0 makes reads slower. At this number a commit waits for compaction, but
 * not for ever. */
enum { LEVEL_0_FILES_MAX = 16, COMPACTION_PAUSES = 2000 };

/* Universal compaction writes least. Filters and indexes are split into blocks that live in the
 * cache, so memory does not grow with the state. disk_files_check knows the format_version and the
 * checksum. */
#define OPTIONS                                                                                    \
    "create_if_missing=true;compression=kLZ4Compression;allow_fallocate=false;"                    \
    "compaction_style=kCompactionStyleUniversal;level0_file_num_compaction_trigger=6;"             \
    "compaction_options_universal={max_size_amplification_percent=100};"                           \
    "max_file_opening_threads=1;write_buffer_size=65536;max_manifest_file_size=1048576;"           \
    "info_log_level=ERROR_LEVEL;keep_log_file_num=1;stats_dump_period_sec=0;"                      \
    "stats_persist_period_sec=0;advise_random_on_open=false;optimize_filters_for_hits=%d;"         \
    "block_based_table_factory={format_version=5;checksum=kXXH3;"                                  \
    "filter_policy=bloomfilter:10:false;optimize_filters_for_memory=true;partition_filters=true;"  \
    "index_type=kTwoLevelIndexSearch;cache_index_and_filter_blocks=true;"                          \
    "block_cache={capacity=%zu;num_shard_bits=0;high_pri_pool_ratio=0.9}}"

/* The files are deleted at once: code that misses rows may crash before the task notices the
 * failure, and the next task must not meet the same damage. */
void disk_state_fail(struct disk_state *state, int error, const char *text)
{
    if (state->error)
        return;
    state->error = error;
    (void)snprintf(state->error_text, sizeof(state->error_text), "%s", text);
    if (error != -ENOSPC)
        (void)!disk_files_remove(state->path);
}

bool disk_state_check(struct disk_state *state, char *message)
{
    if (!message)
        return !state->error;
    int error = strstr(message, "Corruption") ? -EBADMSG : -EIO;
    if (strstr(message, "No space left") || strstr(message, "quota exceeded"))
        error = -ENOSPC;
    disk_state_fail(state, error, message);
    state->library.rocksdb_free(message);
    return false;
}

/* ---- opening and closing --------------------------------------------------------------------- */

static void open_database(struct disk_state *state, size_t memory, enum disk_reads reads)
{
    const struct rocksdb_library *library = &state->library;
    char *text = mem_printf(OPTIONS, reads == DISK_READS_FIND, memory), *message = NULL;
    rocksdb_options_t *defaults = library->rocksdb_options_create();
    state->options = library->rocksdb_options_create();
    state->read_options = library->rocksdb_readoptions_create();
    locale_t locale = c_locale_begin(); /* it parses reals */
    library->rocksdb_get_options_from_string(defaults, text, state->options, &message);
    c_locale_end(locale);
    library->rocksdb_options_destroy(defaults);
    mem_free(text);
    if (!message)
        state->db = library->rocksdb_open(state->options, state->path, &message);
    if (!disk_state_check(state, message))
        return;
    (void)disk_state_read(state, DISK_PREFIX_OWN, bytes_of("", 0), &state->label);
}

static int open_directory(struct disk_state *state)
{
    int r = disk_files_create(state->path);
    if (r)
        return r;
    state->lock = disk_files_lock(state->path);
    return state->lock < 0 ? state->lock : disk_files_check(state->path);
}

/* Release what is not memory of this program. */
static void close_database(void *object)
{
    struct disk_state *state = object;
    disk_state_free_maps(state);
    if (state->db)
        state->library.rocksdb_close(state->db);
    if (state->options) {
        state->library.rocksdb_options_destroy(state->options);
        state->library.rocksdb_readoptions_destroy(state->read_options);
    }
    if (state->lock >= 0)
        (void)close(state->lock);
}

struct disk_state *disk_state_open(const char *path, size_t memory, enum disk_reads reads)
{
    struct disk_state *state = mem_zalloc(1, sizeof(*state));
    state->path = mem_strdup(path);
    state->lock = -1;
    list_init(&state->cursors);
    state->error =
        rocksdb_library_load(&state->library, state->error_text, sizeof(state->error_text));
    if (state->error)
        return state;
    state->error = scope_hold(state, close_database);
    if (!state->error)
        state->error = open_directory(state);
    /* This mark stays if RocksDB crashes on the files. */
    char *mark = mem_printf("%s/opening", path);
    if (!state->error && disk_files_exist(mark))
        state->error = -EBADMSG;
    if (state->error) {
        (void)snprintf(state->error_text, sizeof(state->error_text), "%s: %s", path,
            state->error == -EBADMSG ? "a file is damaged" : c_strerror(-state->error));
    } else {
        (void)!disk_files_create(mark);
        open_database(state, memory, reads);
        (void)!disk_files_remove(mark);
    }
    mem_free(mark);
    return state;
}

void disk_state_close(struct disk_state *state)
{
    if (!state)
        return;
    scope_let_go(state);
    close_database(state);
    write_buffer_done(&state->writes);
    out_done(&state->ranges);
    out_done(&state->key);
    out_done(&state->label);
    mem_free(state->path);
    mem_free(state);
}

/* ---- committing ------------------------------------------------------------------------------ */

void disk_state_watch(struct disk_state *state, void (*progress)(void *context), void *context)
{
    state->progress = progress;
    state->context = context;
}

static void note_progress(const struct disk_state *state)
{
    if (state->progress)
        state->progress(state->context);
}

struct table_file {
    const struct disk_state *state;
    const struct rocksdb_library *library;
    rocksdb_sstfilewriter_t *writer;
    char *message;
};

static bool write_entry(void *context, struct bytes key, struct bytes value)
{
    struct table_file *file = context;
    note_progress(file->state);
    if (value.data)
        file->library->rocksdb_sstfilewriter_put(file->writer, (const char *)key.data, key.len,
            (const char *)value.data, value.len, &file->message);
    else
        file->library->rocksdb_sstfilewriter_delete(
            file->writer, (const char *)key.data, key.len, &file->message);
    return !file->message;
}

/* All entries of an ingested file get the same sequence number, so its ranges do not delete its own
 * keys. */
static bool write_table_file(struct disk_state *state, const char *path)
{
    const struct rocksdb_library *library = &state->library;
    rocksdb_envoptions_t *options = library->rocksdb_envoptions_create();
    struct table_file file = { state, library,
        library->rocksdb_sstfilewriter_create(options, state->options), NULL };
    library->rocksdb_sstfilewriter_open(file.writer, path, &file.message);
    if (!file.message)
        write_buffer_each(&state->writes, write_entry, &file);
    struct cursor ranges = cursor_of(bytes_of(state->ranges.data, state->ranges.len));
    while (!file.message && ranges.left) {
        struct bytes low = cursor_sized(&ranges), high = cursor_sized(&ranges);
        library->rocksdb_sstfilewriter_delete_range(file.writer, (const char *)low.data, low.len,
            (const char *)high.data, high.len, &file.message);
    }
    if (!file.message)
        library->rocksdb_sstfilewriter_finish(file.writer, &file.message);
    library->rocksdb_sstfilewriter_destroy(file.writer);
    library->rocksdb_envoptions_destroy(options);
    return disk_state_check(state, file.message);
}

static void ingest(struct disk_state *state, const char *path)
{
    const struct rocksdb_library *library = &state->library;
    char *message = NULL;
    rocksdb_ingestexternalfileoptions_t *options =
        library->rocksdb_ingestexternalfileoptions_create();
    library->rocksdb_ingestexternalfileoptions_set_move_files(options, true);
    disk_files_prefetch(path); /* the writer has dropped it from the kernel's cache */
    library->rocksdb_ingest_external_file(state->db, &path, 1, options, &message);
    library->rocksdb_ingestexternalfileoptions_destroy(options);
    (void)disk_state_check(state, message);
}

/* RocksDB slows down writes when compaction falls behind, but not ingestion. */
static bool compaction_is_behind(struct disk_state *state)
{
    const struct rocksdb_library *library = &state->library;
    uint64_t errors = 0;
    char *files = library->rocksdb_property_value(state->db, "rocksdb.num-files-at-level0");
    bool behind = files && strtol(files, NULL, 10) >= LEVEL_0_FILES_MAX;
    library->rocksdb_free(files);
    (void)library->rocksdb_property_int(state->db, "rocksdb.background-errors", &errors);
    return behind && !errors;
}

int disk_state_commit(struct disk_state *state, struct bytes label)
{
    CHECK(list_empty(&state->cursors));
    label = bytes_or_empty(label);
    write_buffer_add(&state->writes, DISK_PREFIX_OWN, bytes_of("", 0), label);
    for (int i = 0; i < COMPACTION_PAUSES && !state->error && compaction_is_behind(state); i++) {
        note_progress(state);
        disk_files_pause();
    }
    char *path = mem_printf("%s/next", state->path);
    /* After a crash it can be a second name of a file in use, which must not be overwritten. */
    bool written = !state->error && !disk_files_remove(path) && write_table_file(state, path);
    write_buffer_done(&state->writes);
    state->ranges.len = 0;
    if (written)
        ingest(state, path);
    else
        disk_state_fail(state, -EIO, "a file can't be deleted");
    if (state->error == -ENOSPC)
        (void)!disk_files_remove(path);
    mem_free(path);
    state->label.len = 0;
    memmove(out_add(&state->label, label.len), label.data, label.len);
    return state->error;
}

struct bytes disk_state_label(const struct disk_state *state)
{
    return bytes_of(state->label.data, state->label.len);
}

int disk_state_error(const struct disk_state *state)
{
    return state->error;
}

const char *disk_state_error_text(const struct disk_state *state)
{
    return state->error_text;
}

uint64_t disk_state_size(const struct disk_state *state)
{
    uint64_t size = 0;
    if (state->db)
        (void)state->library.rocksdb_property_int(state->db, "rocksdb.live-sst-files-size", &size);
    return size;
}

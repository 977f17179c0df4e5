/*
 * Opens, creates and finds the files of the write-ahead log.
 *
 * wal_files_open syncs each file before it reads it. The data of a killed process may be only in
 * the page cache or in the cache of the device. If recovery relied on this data without a sync, a
 * later power cut could remove it. If this sync fails, the state of the medium is unknown, so the
 * start fails.
 *
 * A file may have no valid header for two reasons. If it begins with zeros (`blank`), it was
 * prepared and never used. Otherwise its header is damaged, and recovery decides whether data is
 * lost.
 *
 * A file that is shorter than the others was not prepared completely, because the process died.
 * Recovery closes short and blank files and makes their slots EMPTY, so they are prepared again
 * before use.
 */
#include "storage/wal/wal_files.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#include "protocol/base/mem.h"
#include "protocol/base/scope.h"
#include "protocol/text/c_locale.h"
#include "storage/disk/disk_rewrite.h"
#include "storage/wal/durability_rules.h"
#include "storage/wal/wal.h"
#include "storage/wal/wal_boot.h"

enum { ZEROS_BYTES = 64 << 10, ZEROS_PER_WRITE = 16, CHECK_BYTES = 64 << 10 };

void *wal_memory_map(size_t size)
{
    void *memory = mmap(
        NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (memory == MAP_FAILED)
        return NULL;
    /* With huge pages, the first write to a page would allocate 2 MiB, so an idle ring would take
     * much memory. Ignore the error of kernels without huge pages (-EINVAL). */
    (void)madvise(memory, size, MADV_NOHUGEPAGE);
    if (scope_mapped(memory, size) == 0)
        return memory;
    (void)munmap(memory, size);
    return NULL;
}

void wal_memory_unmap(void *memory, size_t size)
{
    if (!memory)
        return;
    scope_unmapping(memory);
    CHECK(munmap(memory, size) == 0);
}

void wal_files_path(const struct wal_files *files, size_t index, char *path, size_t size)
{
    (void)snprintf(path, size, "%s/%04zu.wal", files->dir, index);
}

static char *wal_file_path(const struct wal_files *files, size_t index)
{
    return mem_printf("%s/%04zu.wal", files->dir, index);
}

/* ---- opening ---- */

struct wal_listing {
    bool found[WAL_FILES_COUNT_MAX];
    size_t count; /* 1 + the highest number in a file name */
};

/* Adds a file to the listing if its name is exactly NNNN.wal. */
static void wal_listing_add(void *context, const char *name)
{
    struct wal_listing *listing = context;
    size_t index = 0;
    for (int i = 0; i < 4; i++) {
        if (name[i] < '0' || name[i] > '9')
            return;
        index = index * 10 + (size_t)(name[i] - '0');
    }
    if (strcmp(name + 4, ".wal") != 0)
        return;
    listing->found[index] = true;
    if (index >= listing->count)
        listing->count = index + 1;
}

static bool is_zero(const uint8_t *at, size_t len)
{
    return len == 0 || (at[0] == 0 && memcmp(at, at + 1, len - 1) == 0);
}

static int slot_read_header(struct wal_files *files, struct wal_slot *slot, uint8_t *blocks)
{
    const struct disk_table *disk = files->platform->disk->table;
    size_t len = 0;
    int status = disk->read(slot->file, 0, blocks, (size_t)2 * WAL_BLOCK, &len);
    if (status < 0)
        return status;
    memset(blocks + len, 0, (size_t)2 * WAL_BLOCK - len);
    slot->blank = is_zero(blocks, (size_t)2 * WAL_BLOCK);
    status = wal_file_header_decode(blocks, &slot->header);
    if (status < 0)
        return status == -ENODATA ? 0 : status;
    slot->has_header = true;
    slot->has_first_record =
        wal_record_decode(blocks + WAL_BLOCK, &slot->first_record, &slot->header.format) &&
        slot->first_record.lsn == slot->header.number * slot->header.format.file_bytes + WAL_BLOCK;
    return 0;
}

static int slot_open(struct wal_files *files, size_t index, uint8_t *blocks)
{
    struct wal_slot *slot = &files->slots[index];
    const struct disk_table *disk = files->platform->disk->table;
    char *path = wal_file_path(files, index);
    int status = disk->open(files->platform->disk, path, DISK_WRITE | DISK_DIRECT, &slot->file);
    if (status == 0) {
        slot->state = WAL_SLOT_FREE;
        /* Locking waits until the kernel has finished the last writes of a killed broker. Errors
         * other than -EBUSY are ignored, because the lock file of the data directory already keeps
         * other processes out. */
        status = disk->lock(slot->file) == -EBUSY ? -EBUSY : 0;
    }
    if (status == 0)
        status = disk->size(slot->file, &slot->size);
    if (status == 0)
        status = DURABILITY_RULE(WAL_OPEN_SYNC) ? disk->sync(slot->file) : 0;
    if (status == 0)
        status = slot_read_header(files, slot, blocks);
    if (status < 0)
        platform_log(
            files->platform, LOG_ERROR, "%s: can't be opened: %s", path, c_strerror(-status));
    mem_free(path);
    return status;
}

/* Truncates a file to 0 bytes. It is not removed, because a missing file would count as damage. */
static int slot_truncate(struct wal_files *files, struct wal_slot *slot)
{
    const struct disk_table *disk = files->platform->disk->table;
    int status = disk->truncate(slot->file, 0);
    if (status == 0)
        status = disk->sync(slot->file);
    *slot = (struct wal_slot){ .state = WAL_SLOT_FREE, .file = slot->file, .blank = true };
    return status;
}

static void slot_close(struct wal_files *files, struct wal_slot *slot)
{
    if (slot->file)
        files->platform->disk->table->close(slot->file);
    *slot = (struct wal_slot){ .state = WAL_SLOT_EMPTY };
}

/* Truncates the old files that the new file `first` replaces (wal_files_replace). Also truncates
 * files without a header, because they may be old files too. Requires that `first` is durable. */
static int truncate_replaced_files(struct wal_files *files, const struct wal_slot *first)
{
    int status = 0;
    for (size_t i = 0; status == 0 && i < files->count; i++) {
        struct wal_slot *slot = &files->slots[i];
        if (slot->file && slot != first &&
            (!slot->has_header || slot->header.format.directory_id == first->header.replaces))
            status = slot_truncate(files, slot);
    }
    return status;
}

/* Completes a wal_files_replace that a crash interrupted after the new file was durable. */
static int finish_replace(struct wal_files *files)
{
    const struct disk_table *disk = files->platform->disk->table;
    for (size_t i = 0; i < files->count; i++) {
        const struct wal_slot *first = &files->slots[i];
        bool old = false;
        for (size_t k = 0; first->has_header && first->header.replaces && k < files->count; k++)
            old |= files->slots[k].has_header &&
                   files->slots[k].header.format.directory_id == first->header.replaces;
        if (!old)
            continue;
        int status = disk->is_buffered(first->file) && DURABILITY_RULE(WAL_REWRITE)
                         ? disk_rewrite(files->platform->disk, first->file, (uint64_t)2 * WAL_BLOCK)
                         : 0;
        return status < 0 ? status : truncate_replaced_files(files, first);
    }
    return 0;
}

/* Checks that all headers have the same directory id, and stores their common format. */
static int check_same_directory(struct wal_files *files)
{
    size_t reference = files->count;
    for (size_t i = 0; i < files->count; i++) {
        const struct wal_slot *slot = &files->slots[i];
        if (!slot->has_header)
            continue;
        if (reference == files->count) {
            reference = i;
            files->format = slot->header.format;
        } else if (slot->header.format.directory_id != files->format.directory_id ||
                   slot->header.format.file_bytes != files->format.file_bytes) {
            platform_log(files->platform, LOG_ERROR,
                "%s: %04zu.wal and %04zu.wal are of different directories; one of them was copied "
                "here and must be removed",
                files->dir, reference, i);
            return -EUCLEAN;
        }
    }
    return 0;
}

/* Ignores one of any two files whose headers have the same file number: the one with the older
 * incarnation. Equal incarnations mean a copied file or a misdirected write. In that case, ignores
 * the file that has no record after its header. */
static void ignore_duplicate_files(struct wal_files *files)
{
    for (size_t i = 0; i < files->count; i++) {
        struct wal_slot *a = &files->slots[i];
        for (size_t j = i + 1; a->has_header && j < files->count; j++) {
            struct wal_slot *b = &files->slots[j];
            if (!b->has_header || a->header.number != b->header.number)
                continue;
            bool a_counts = a->header.incarnation > b->header.incarnation;
            if (a->header.incarnation == b->header.incarnation)
                a_counts = a->has_first_record || !b->has_first_record;
            if (a_counts)
                b->has_header = b->has_first_record = false;
            else
                a->has_header = a->has_first_record = false;
        }
    }
}

int wal_files_open(
    struct wal_files *files, struct platform *platform, const char *dir, size_t files_max)
{
    *files = (struct wal_files){
        .platform = platform, .dir = mem_strdup(dir), .intact_from = wal_boot_load(platform, dir)
    };
    struct wal_listing *listing = mem_zalloc(1, sizeof(*listing));
    int status = platform->disk->table->list(platform->disk, dir, wal_listing_add, listing);
    files->count = listing->count > files_max ? listing->count : files_max;
    files->slots = mem_zalloc(files->count, sizeof(*files->slots));
    uint8_t *blocks = wal_memory_map((size_t)2 * WAL_BLOCK);
    if (status == 0 && !blocks)
        status = -ENOMEM;
    for (size_t i = 0; status == 0 && i < listing->count; i++) {
        if (listing->found[i])
            status = slot_open(files, i, blocks);
    }
    if (status == 0 && DURABILITY_RULE(WAL_OPEN_DIR_SYNC))
        status = platform->disk->table->sync_dir(platform->disk, dir);
    if (status == 0)
        status = finish_replace(files);
    if (status == 0)
        status = check_same_directory(files);
    if (status == 0)
        ignore_duplicate_files(files);
    wal_memory_unmap(blocks, (size_t)2 * WAL_BLOCK);
    mem_free(listing);
    return status;
}

void wal_files_done(struct wal_files *files)
{
    for (size_t i = 0; i < files->count; i++) {
        if (files->slots[i].file)
            files->platform->disk->table->close(files->slots[i].file);
    }
    if (files->prepare.file)
        files->platform->disk->table->close(files->prepare.file);
    mem_free(files->prepare.path);
    mem_free(files->slots);
    mem_free(files->dir);
    *files = (struct wal_files){ 0 };
}

/* ---- creating ---- */

static int write_zeros(struct disk *disk, struct disk_file *file, uint64_t size)
{
    void *zeros = wal_memory_map(ZEROS_BYTES);
    if (!zeros)
        return -ENOMEM;
    struct iovec iov[ZEROS_PER_WRITE];
    for (size_t i = 0; i < ZEROS_PER_WRITE; i++)
        iov[i] = (struct iovec){ zeros, ZEROS_BYTES };
    int status = 0;
    for (uint64_t at = 0; status == 0 && at < size;) {
        uint64_t pieces = (size - at) / ZEROS_BYTES;
        int count = pieces < ZEROS_PER_WRITE ? (int)pieces : ZEROS_PER_WRITE;
        status = disk->table->writev(file, at, iov, count);
        at += (uint64_t)count * ZEROS_BYTES;
    }
    wal_memory_unmap(zeros, ZEROS_BYTES);
    return status;
}

static int wal_file_create(struct wal_files *files, const char *path, struct disk_file **ret_file)
{
    struct disk *disk = files->platform->disk;
    int status = disk->table->open(disk, path, DISK_WRITE | DISK_CREATE | DISK_DIRECT, ret_file);
    if (status == 0 && disk->table->lock(*ret_file) == -EBUSY)
        status = -EBUSY;
    return status;
}

int wal_files_create(struct wal_files *files, size_t index, const struct wal_file_header *header,
    const struct wal_record *pad)
{
    struct wal_slot *slot = &files->slots[index];
    const struct disk_table *disk = files->platform->disk->table;
    uint64_t size = files->format.file_bytes;
    char *path = wal_file_path(files, index);
    uint8_t *blocks = wal_memory_map((size_t)2 * WAL_BLOCK);
    int status = blocks ? 0 : -ENOMEM;
    if (status == 0 && !slot->file)
        status = wal_file_create(files, path, &slot->file);
    if (status == 0) {
        slot->state = WAL_SLOT_FREE;
        status = disk->fallocate(slot->file, 0, size);
        if (status == -EOPNOTSUPP)
            status = write_zeros(files->platform->disk, slot->file, size);
    }
    if (status == 0)
        status = disk->truncate(slot->file, size);
    if (status == 0) {
        wal_file_header_encode(blocks, header);
        if (pad)
            wal_record_encode(blocks + WAL_BLOCK, pad, &header->format);
        struct iovec iov = { blocks, pad ? (size_t)2 * WAL_BLOCK : WAL_BLOCK };
        status = disk->writev(slot->file, 0, &iov, 1);
    }
    if (status == 0 && DURABILITY_RULE(WAL_CREATE_SYNC))
        status = disk->sync(slot->file);
    if (status == 0 && DURABILITY_RULE(WAL_CREATE_DIR_SYNC))
        status = disk->sync_dir(files->platform->disk, files->dir);
    if (status == 0) {
        slot->has_header = true;
        slot->header = *header;
        slot->blank = true; /* contains no records, so recovery need not search it */
        slot->size = size;
    } else {
        platform_log(
            files->platform, LOG_ERROR, "%s: can't be created: %s", path, c_strerror(-status));
    }
    wal_memory_unmap(blocks, (size_t)2 * WAL_BLOCK);
    mem_free(path);
    return status;
}

/* Returns the first EMPTY slot, or adds one. */
static size_t slot_find_empty(struct wal_files *files)
{
    size_t index = 0;
    while (index < files->count && files->slots[index].state != WAL_SLOT_EMPTY)
        index++;
    if (index == files->count) {
        files->slots = mem_realloc(files->slots, (index + 1) * sizeof(*files->slots));
        files->slots[index] = (struct wal_slot){ .state = WAL_SLOT_EMPTY };
        files->count++;
    }
    return index;
}

/* Opens the files that recovery has closed, except the file of slot `but`. They may still have old
 * headers, so the caller must truncate them. */
static int open_closed_files(struct wal_files *files, size_t but)
{
    struct disk *disk = files->platform->disk;
    int status = 0;
    for (size_t i = 0; status == 0 && i < files->count; i++) {
        struct wal_slot *slot = &files->slots[i];
        if (slot->file || i == but)
            continue;
        char *path = wal_file_path(files, i);
        status = disk->table->open(disk, path, DISK_WRITE, &slot->file);
        mem_free(path);
        if (status == -ENOENT)
            status = 0;
    }
    return status;
}

int wal_files_replace(struct wal_files *files, uint32_t file_bytes, uint32_t incarnation,
    uint64_t position, uint64_t *ret_chain)
{
    struct wal_format old = files->format;
    struct wal_file_header header = {
        .format = { .directory_id = random_u64(files->platform->random), .file_bytes = file_bytes },
        .number = position / file_bytes,
        .incarnation = incarnation,
        .replaces = old.directory_id,
    };
    uint64_t first = header.number * file_bytes + WAL_BLOCK;
    struct wal_record pad = { .lsn = first, .incarnation = incarnation, .type = WAL_PAD };
    if (position > first)
        pad.len = (uint32_t)(position - first - WAL_HEADER_SIZE);
    size_t index = slot_find_empty(files);
    struct wal_slot *slot = &files->slots[index];
    files->format = header.format;
    int status = wal_files_create(files, index, &header, position > first ? &pad : NULL);
    if (status < 0) {
        files->format = old;
        int emptied = slot->file ? slot_truncate(files, slot) : 0;
        slot_close(files, slot);
        if (emptied < 0)
            return emptied;
        return status == -EDQUOT ? -ENOSPC : status;
    }
    slot->state = WAL_SLOT_USED;
    status = open_closed_files(files, index);
    if (status == 0)
        status = truncate_replaced_files(files, slot);
    for (size_t i = 0; i < files->count; i++) {
        if (i != index)
            slot_close(files, &files->slots[i]);
    }
    *ret_chain = 0;
    if (position > first) {
        uint8_t bytes[WAL_HEADER_SIZE];
        wal_record_encode(bytes, &pad, &files->format);
        *ret_chain = wal_record_chain(bytes, &files->format);
    }
    /* not -ENOSPC, because the caller would assume that nothing has changed */
    return status < 0 ? -EIO : 0;
}

/* Reads the bytes [from, size) of a file. *ret_zero is true if all of them are zero. */
static int check_zeros(
    struct disk *disk, struct disk_file *file, uint64_t from, uint64_t size, bool *ret_zero)
{
    int status = 0;
    uint8_t *piece = wal_memory_map(CHECK_BYTES);
    if (!piece)
        return -ENOMEM;
    *ret_zero = true;
    for (uint64_t at = from; status == 0 && *ret_zero && at < size; at += CHECK_BYTES) {
        size_t len = 0;
        status = disk->table->read(file, at, piece, CHECK_BYTES, &len);
        *ret_zero = status == 0 && is_zero(piece, len);
    }
    wal_memory_unmap(piece, CHECK_BYTES);
    return status;
}

int wal_files_check_blank(struct wal_files *files, const struct wal_slot *slot, bool *ret_blank)
{
    return check_zeros(files->platform->disk, slot->file, WAL_BLOCK, slot->size, ret_blank);
}

static int fill_with_zeros(struct disk *disk, struct disk_file *file, uint64_t size)
{
    int status = disk->table->fallocate(file, 0, size);
    if (status < 0 && status != -EOPNOTSUPP)
        return status;
    status = write_zeros(disk, file, size);
    return status < 0 ? status : disk->table->sync(file);
}

/* Prepares a file; runs in the thread pool. Allocates the space first, to detect a full disk early
 * and to avoid fragments. Then writes zeros, so that later writes do not change the file system's
 * metadata (extents). */
static void prepare_run(struct work_job *job)
{
    struct wal_prepare *prepare = container_of(job, struct wal_prepare, job);
    struct wal_files *files = prepare->files;
    const struct disk_table *disk = files->platform->disk->table;
    uint64_t size = files->format.file_bytes;
    int status = wal_file_create(files, prepare->path, &prepare->file);
    /* An existing file may look unused although only its beginning was lost. So check the whole
     * file for zeros. If it has data or can't be read, fill it with zeros. */
    uint64_t found = 0;
    bool zero = false;
    if (status == 0)
        status = disk->size(prepare->file, &found);
    if (status == 0 && found == size && !DURABILITY_RULE(WAL_PREPARE_ZEROS))
        zero = true;
    else if (status == 0 && found == size)
        zero = check_zeros(files->platform->disk, prepare->file, 0, size, &zero) == 0 && zero;
    if (status == 0 && !zero)
        status = fill_with_zeros(files->platform->disk, prepare->file, size);
    if (status == 0 && DURABILITY_RULE(WAL_PREPARE_DIR_SYNC)) {
        status = disk->sync_dir(files->platform->disk, files->dir);
        prepare->directory_failed = status < 0;
    }
    prepare->status = status;
    if (status == 0 || !prepare->file)
        return;
    /* After an error, free the disk space but keep the file: recovery treats a gap in the file
     * names as damage. */
    (void)disk->truncate(prepare->file, 0);
    disk->close(prepare->file);
    prepare->file = NULL;
}

static void prepare_done(struct work_job *job)
{
    struct wal_prepare *prepare = container_of(job, struct wal_prepare, job);
    struct wal_files *files = prepare->files;
    struct wal_slot *slot = &files->slots[prepare->index];
    *slot = (struct wal_slot){
        .state = prepare->status == 0 ? WAL_SLOT_FREE : WAL_SLOT_EMPTY,
        .file = prepare->file,
        .size = files->format.file_bytes,
        .blank = true,
    };
    prepare->file = NULL;
    mem_free(prepare->path);
    prepare->path = NULL;
    prepare->running = false;
    files->prepared(files, prepare->index, prepare->status, prepare->directory_failed);
}

void wal_files_prepare(struct wal_files *files, size_t index)
{
    CHECK(!files->prepare.running && files->slots[index].state == WAL_SLOT_EMPTY);
    files->slots[index].state = WAL_SLOT_PREPARING;
    files->prepare = (struct wal_prepare){
        .job = { .run = prepare_run, .done = prepare_done },
        .files = files,
        .index = index,
        .path = wal_file_path(files, index),
        .running = true,
    };
    work_submit(files->platform->work, &files->prepare.job);
}

int wal_files_prepare_now(struct wal_files *files)
{
    size_t index = slot_find_empty(files);
    struct wal_prepare prepare = {
        .files = files, .index = index, .path = wal_file_path(files, index)
    };
    prepare_run(&prepare.job);
    if (prepare.status == 0)
        files->slots[index] = (struct wal_slot){ .state = WAL_SLOT_FREE,
            .file = prepare.file,
            .size = files->format.file_bytes,
            .blank = true };
    else
        platform_log(files->platform, LOG_ERROR, "%s: can't be created: %s", prepare.path,
            c_strerror(-prepare.status));
    mem_free(prepare.path);
    return prepare.status;
}

/* ---- lookup ---- */

struct wal_slot *wal_files_find_used(struct wal_files *files, uint64_t number)
{
    for (size_t i = 0; i < files->count; i++) {
        struct wal_slot *slot = &files->slots[i];
        if (slot->state == WAL_SLOT_USED && slot->header.number == number)
            return slot;
    }
    return NULL;
}

struct wal_slot *wal_files_find_free(struct wal_files *files, uint64_t number)
{
    struct wal_slot *best = NULL;
    for (size_t i = 0; i < files->count; i++) {
        struct wal_slot *slot = &files->slots[i];
        if (slot->state != WAL_SLOT_FREE)
            continue;
        if (slot->has_header && slot->header.number == number)
            return slot;
        if (!best)
            best = slot;
    }
    return best;
}

size_t wal_files_count(const struct wal_files *files, enum wal_slot_state state)
{
    size_t count = 0;
    for (size_t i = 0; i < files->count; i++)
        count += files->slots[i].state == state;
    return count;
}

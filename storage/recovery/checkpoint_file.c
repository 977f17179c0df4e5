/* See checkpoint_file.h. If a crash interrupts a write, the checksums of that file do not match its
 * contents. Then the other file is valid, because a file is written only after the other one has
 * become durable. */
#include "storage/recovery/checkpoint_file.h"

#include <errno.h>
#include <string.h>

#include "protocol/base/crc32c.h"
#include "protocol/base/mem.h"
#include "storage/disk/disk_rewrite.h"
#include "storage/wal/durability_rules.h"

static const char magic[] = "MILLRACE";
enum { ENDS = 2 };

static char *checkpoint_file_path(const char *dir, uint64_t generation)
{
    return mem_printf(
        "%s/meta.%c", dir, DURABILITY_RULE(SLOT_IN_TURN) && generation % ENDS ? 'a' : 'b');
}

void checkpoint_file_begin(struct out *out)
{
    memset(out_add(out, CHECKPOINT_HEADER_SIZE), 0, CHECKPOINT_HEADER_SIZE);
}

void checkpoint_file_finish(struct out *out, const struct checkpoint_header *head)
{
    uint8_t *at = out->data;
    size_t body_len = out->len - CHECKPOINT_HEADER_SIZE;
    memcpy(at, magic, 8);
    le_put32(at + 8, CHECKPOINT_FORMAT);
    le_put32(at + 12, head->flags);
    le_put64(at + 16, head->generation);
    le_put64(at + 24, head->lsn);
    le_put64(at + 32, body_len);
    le_put32(at + 40, crc32c(0, at + CHECKPOINT_HEADER_SIZE, body_len));
    le_put32(at + 44, crc32c(0, at, 44));
}

int checkpoint_file_write(
    struct disk *disk, const char *dir, uint64_t generation, struct bytes bytes)
{
    char *path = checkpoint_file_path(dir, generation);
    struct disk_file *file;
    int status = disk->table->open(disk, path, DISK_WRITE, &file);
    bool fresh = status == -ENOENT;
    if (fresh)
        status = disk->table->open(disk, path, DISK_WRITE | DISK_CREATE, &file);
    mem_free(path);
    if (status < 0)
        return status;
    struct iovec iov = { .iov_base = (void *)(uintptr_t)bytes.data, .iov_len = bytes.len };
    status = disk->table->writev(file, 0, &iov, 1);
    if (status == 0 && DURABILITY_RULE(SLOT_SYNC) && disk->table->sync(file) < 0)
        status = -EIO; /* -EIO stops all writes, because a failed sync can't be repeated */
    disk->table->close(file);
    if (status == 0 && fresh && DURABILITY_RULE(SLOT_DIR_SYNC) &&
        disk->table->sync_dir(disk, dir) < 0)
        status = -EIO;
    return status;
}

/* Read one file. -ENOENT: the file is missing or empty; -EUCLEAN: it is invalid. */
static int checkpoint_file_load(
    struct disk *disk, const char *path, struct checkpoint_header *ret, struct out *body)
{
    struct disk_file *file;
    uint8_t head[CHECKPOINT_HEADER_SIZE];
    size_t len;
    int status = disk->table->open(disk, path, DISK_WRITE, &file);
    if (status < 0)
        return status;
    status = disk->table->read(file, 0, head, sizeof(head), &len);
    if (status < 0)
        goto close;
    status = len == 0 ? -ENOENT : -EUCLEAN;
    if (len < sizeof(head) || memcmp(head, magic, 8) != 0 ||
        (DURABILITY_RULE(SLOT_HEADER_CRC) && le_get32(head + 44) != crc32c(0, head, 44)) ||
        le_get32(head + 8) < 1 || le_get32(head + 8) > CHECKPOINT_FORMAT)
        goto close;
    uint64_t body_len = le_get64(head + 32), size;
    int size_status = disk->table->size(file, &size);
    if (size_status < 0 || size < CHECKPOINT_HEADER_SIZE ||
        body_len > size - CHECKPOINT_HEADER_SIZE)
        goto close;
    status =
        disk->table->read(file, CHECKPOINT_HEADER_SIZE, out_add(body, body_len), body_len, &len);
    if (status == 0 && (len < body_len || (DURABILITY_RULE(SLOT_BODY_CRC) &&
                                              crc32c(0, body->data, len) != le_get32(head + 40))))
        status = -EUCLEAN;
    ret->format = le_get32(head + 8);
    ret->flags = le_get32(head + 12);
    ret->generation = le_get64(head + 16);
    ret->lsn = le_get64(head + 24);
close:
    disk->table->close(file);
    return status;
}

int checkpoint_file_read(struct disk *disk, const char *dir, struct checkpoint_header *ret_head,
    struct out *ret_body, int *ret_invalid)
{
    int best = -ENOENT;
    *ret_invalid = 0;
    for (uint64_t end = 0; end < ENDS; end++) {
        struct checkpoint_header head = { 0 };
        struct out body = { 0 };
        char *path = checkpoint_file_path(dir, end);
        int status = checkpoint_file_load(disk, path, &head, &body);
        mem_free(path);
        *ret_invalid += status == -EUCLEAN;
        if (status == 0 && (best < 0 || head.generation > ret_head->generation)) {
            out_done(ret_body);
            *ret_head = head;
            *ret_body = body;
            best = 0;
            continue;
        }
        out_done(&body);
        if (status < 0 && status != -ENOENT && status != -EUCLEAN)
            return status;
    }
    return best;
}

bool checkpoint_file_read_first(struct disk *disk, const char *dir, struct out *ret_body)
{
    struct checkpoint_header header;
    struct disk_file *file;
    uint8_t head[CHECKPOINT_HEADER_SIZE] = { 0 };
    size_t len;
    char *path = checkpoint_file_path(dir, 1);
    bool first = disk->table->open(disk, path, DISK_READ, &file) == 0;
    if (first) { /* check the generation first, to avoid reading a large body in vain */
        first =
            disk->table->read(file, 0, head, sizeof(head), &len) == 0 && le_get64(head + 16) == 1;
        disk->table->close(file);
    }
    first = first && checkpoint_file_load(disk, path, &header, ret_body) == 0 && ret_body->len > 0;
    mem_free(path);
    return first;
}

int checkpoint_file_rewrite(struct disk *disk, const char *dir, uint64_t generation)
{
    char *path = checkpoint_file_path(dir, generation);
    struct disk_file *file;
    int status = disk->table->open(disk, path, DISK_WRITE, &file);
    mem_free(path);
    if (status < 0)
        return status;
    status = DURABILITY_RULE(SLOT_REWRITE) ? disk_rewrite(disk, file, UINT64_MAX) : 0;
    disk->table->close(file);
    return status;
}

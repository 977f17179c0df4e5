/* See disk_rewrite.h. */
#include "storage/disk/disk_rewrite.h"

#include "protocol/base/mem.h"

enum { PIECE = 1 << 18 };

int disk_rewrite(struct disk *disk, struct disk_file *file, uint64_t len)
{
    const struct disk_table *table = disk->table;
    uint8_t *memory = mem_alloc((len < PIECE ? (size_t)len : PIECE) + DISK_ALIGNMENT);
    uint8_t *piece = memory + (-(uintptr_t)memory & (DISK_ALIGNMENT - 1)); /* aligned address */
    int status = 0;
    for (uint64_t at = 0; status == 0 && at < len;) {
        size_t want = len - at < PIECE ? (size_t)(len - at) : PIECE, got = 0;
        status = table->read(file, at, piece, want, &got);
        if (status < 0 || got == 0)
            break;
        struct iovec iov = { piece, got };
        status = table->writev(file, at, &iov, 1);
        at += got;
    }
    mem_free(memory);
    return status < 0 ? status : table->sync(file);
}

/* See wal_boot.h. */
#include "storage/wal/wal_boot.h"

#include <string.h>

#include "protocol/base/bytes.h"
#include "protocol/base/crc32c.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

enum { BOOT_MAGIC = 0x544f4f42, BOOT_SIZE = 20, BOOT_CRC = 16 };

static char *boot_file_path(const char *dir)
{
    return mem_printf("%s/boot", dir);
}

uint32_t wal_boot_load(struct platform *platform, const char *dir)
{
    const struct disk_table *disk = platform->disk->table;
    struct disk_file *file;
    uint8_t note[BOOT_SIZE];
    size_t len = 0;
    char *path = boot_file_path(dir);
    int status = disk->open(platform->disk, path, DISK_READ, &file);
    mem_free(path);
    if (status < 0)
        return 0;
    status = disk->read(file, 0, note, sizeof(note), &len);
    uint64_t boot = disk->boot_id(file);
    disk->close(file);
    bool same = status == 0 && len == sizeof(note) && boot != 0 && le_get32(note) == BOOT_MAGIC &&
                le_get32(note + BOOT_CRC) == crc32c(0, note, BOOT_CRC) &&
                le_get64(note + 8) == boot;
    return same ? le_get32(note + 4) : 0;
}

void wal_boot_save(struct platform *platform, const char *dir, uint32_t incarnation)
{
    const struct disk_table *disk = platform->disk->table;
    struct disk_file *file;
    uint8_t note[BOOT_SIZE];
    char *path = boot_file_path(dir);
    int status = disk->open(platform->disk, path, DISK_WRITE | DISK_CREATE, &file);
    if (status == 0) {
        le_put32(note, BOOT_MAGIC);
        le_put32(note + 4, incarnation);
        le_put64(note + 8, disk->boot_id(file));
        le_put32(note + BOOT_CRC, crc32c(0, note, BOOT_CRC));
        status = disk->writev(file, 0, &(struct iovec){ note, sizeof(note) }, 1);
        disk->close(file);
    }
    if (status < 0)
        platform_log(platform, LOG_WARNING,
            "%s can't be written: %s; if the last write to the log gets damaged, the next start "
            "may take it for incomplete and drop it",
            path, c_strerror(-status));
    mem_free(path);
}

void wal_boot_forget(struct platform *platform, const char *dir)
{
    char *path = boot_file_path(dir);
    (void)platform->disk->table->remove(platform->disk, path); /* the file may not exist */
    mem_free(path);
}

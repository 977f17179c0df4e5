/*
 * Computes disk_table.boot_id as a hash of three facts:
 *  - /proc/sys/kernel/random/boot_id changes at each boot of the machine. A container sees the
 *    value of its host.
 *  - Device and inode number distinguish a copy or snapshot from the original.
 *  - diskseq (Linux 5.15) changes when a device is unplugged and comes back, or when a loop device
 *    is attached again. A partition uses the diskseq of the whole disk.
 */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <xxhash.h>

#include "protocol/base/check.h"
#include "storage/disk/disk_posix.h"

enum { TEXT_MAX = 64 };

/* Reads the first line of a small file. Returns false if the file can't be opened or is empty. */
static bool read_first_line(const char *path, char text[TEXT_MAX])
{
    memset(text, 0, TEXT_MAX);
    FILE *file = fopen(path, "re");
    if (!file)
        return false;
    bool there = fgets(text, TEXT_MAX, file) != NULL;
    (void)fclose(file);
    return there;
}

uint64_t disk_posix_boot_id(struct disk_file *file)
{
    struct {
        char boot[TEXT_MAX], sequence[TEXT_MAX];
        uint64_t device, inode;
    } facts;
    struct stat stat;
    char path[TEXT_MAX];
    memset(&facts, 0, sizeof(facts));
    if (!read_first_line("/proc/sys/kernel/random/boot_id", facts.boot) ||
        fstat(file->fd, &stat) < 0)
        return 0;
    facts.device = stat.st_dev;
    facts.inode = stat.st_ino;
    (void)snprintf(
        path, sizeof(path), "/sys/dev/block/%u:%u/diskseq", major(stat.st_dev), minor(stat.st_dev));
    if (!read_first_line(path, facts.sequence)) {
        (void)snprintf(path, sizeof(path), "/sys/dev/block/%u:%u/../diskseq", major(stat.st_dev),
            minor(stat.st_dev));
        /* the file does not exist if the file system has no disk */
        (void)read_first_line(path, facts.sequence);
    }
    return XXH3_64bits(&facts, sizeof(facts));
}

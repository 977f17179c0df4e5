/* See disk_medium.h. */
#include "storage/disk/disk_medium.h"

#include <linux/btrfs.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <sys/utsname.h>

/* Returns whether syncfs reports all write errors. It reports errors of file data since Linux 5.8,
 * and errors of file system metadata since 5.17. */
static bool syncfs_reports_errors(void)
{
    struct utsname kernel;
    char *dot;
    if (uname(&kernel) < 0)
        return false;
    long major = strtol(kernel.release, &dot, 10);
    long minor = *dot == '.' ? strtol(dot + 1, NULL, 10) : 0;
    return major > 5 || (major == 5 && minor >= 17);
}

/* Returns whether a btrfs ioctl works on `fd`. btrfs has no block device number to check. */
static bool btrfs_answers(int fd)
{
    struct btrfs_ioctl_fs_info_args info = { 0 };
    return ioctl(fd, BTRFS_IOC_FS_INFO, &info) == 0 && info.num_devices > 0;
}

struct disk_medium disk_medium_of(int fd)
{
    struct statfs system;
    struct stat info;
    if (fstatfs(fd, &system) < 0 || fstat(fd, &info) < 0)
        return (struct disk_medium){ 0 };
    uint32_t type = (uint32_t)system.f_type;
    if (type == BTRFS_SUPER_MAGIC)
        return (struct disk_medium){ .local = btrfs_answers(fd) };
    /* The kernel gives the major number 0 to each file system that has no block device. */
    if ((type != EXT4_SUPER_MAGIC && type != XFS_SUPER_MAGIC) || major(info.st_dev) == 0)
        return (struct disk_medium){ 0 };
    return (struct disk_medium){ true, syncfs_reports_errors() ? info.st_dev : 0 };
}

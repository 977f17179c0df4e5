/*
 * See landlock.h.
 *
 * A rule of Landlock allows a file, or all files below a directory; no rule can forbid one. So the
 * parents of the secrets, up to the root, get no rule, and each of their other entries gets one.
 * Any entry that is later created in such a parent is unreadable too, for example a renewed key.
 * Rules belong to inodes, so entries are compared by inode and not by name: a hard link or a bind
 * mount among them does not expose a secret. A symbolic link needs no rule, as its target decides.
 *
 * The only right that is handled is to read a file, which each ABI of Landlock has. Directories can
 * still be listed; sandbox.c forbids changes, unless landlock_limit_changes confines them.
 */
#include "processors/isolation/landlock.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/landlock.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

/* A secret, or a parent of one. */
struct place {
    dev_t device;
    ino_t inode;
    char *parent; /* the path of a parent; NULL: a secret */
};

struct rules {
    int fd, first_fd;
    struct place *places;
    size_t count, capacity;
};

static const struct place *find_place(const struct rules *rules, const struct stat *file)
{
    for (size_t i = 0; i < rules->count; i++)
        if (rules->places[i].device == file->st_dev && rules->places[i].inode == file->st_ino)
            return &rules->places[i];
    return NULL;
}

static void add_place(struct rules *rules, const struct stat *file, const char *parent)
{
    mem_grow(rules->places, &rules->capacity, rules->count + 1);
    rules->places[rules->count++] =
        (struct place){ file->st_dev, file->st_ino, parent ? mem_strdup(parent) : NULL };
}

/* ---- the secrets and their parents ----------------------------------------------------------- */

static void add_secret(struct rules *rules, const char *path)
{
    struct stat file;
    if (stat(path, &file) == 0)
        add_place(rules, &file, NULL);
}

/* Add the directories from the root down to a path, or to the first secret on the way. Returns
 * false if the path does not exist. */
static bool add_way(struct rules *rules, const char *path)
{
    char real[PATH_MAX];
    if (!realpath(path, real))
        return false;
    for (size_t len = 1;; len += 1 + strcspn(real + len + 1, "/")) {
        struct stat file;
        char after = real[len];
        real[len] = '\0';
        if (stat(real, &file) < 0)
            return false;
        const struct place *known = find_place(rules, &file);
        bool secret = known && !known->parent;
        if (!known)
            add_place(rules, &file, real);
        if (secret || !after)
            return true;
        real[len] = after;
    }
}

/* Add the parent directories of a secret. A file may later replace a secret that is a symbolic
 * link, and a missing secret may appear. So the last existing directory in the path also counts as
 * a parent. */
static void add_parents(struct rules *rules, const char *path)
{
    char *directory = mem_printf("%s%s", *path == '/' ? "/" : "./", path), *slash;
    (void)add_way(rules, path);
    while ((slash = strrchr(directory, '/'))) {
        *slash = '\0';
        if (add_way(rules, *directory ? directory : "/"))
            break;
    }
    mem_free(directory);
}

/* ---- rules ----------------------------------------------------------------------------------- */

/* Allow reading a file or directory, unless it is a secret or a parent of one, and close `fd`.
 * A file that can't get a rule stays unreadable.
 *
 * procfs and some network file systems make a new inode for a file that the kernel has dropped from
 * its cache, and the rule would be lost. With `keep`, a descriptor keeps the file in the cache. */
static void allow(const struct rules *rules, int fd, bool keep)
{
    struct landlock_path_beneath_attr rule = { LANDLOCK_ACCESS_FS_READ_FILE, fd };
    struct stat file;
    if (fd < 0)
        return;
    if (fstat(fd, &file) == 0 && !S_ISLNK(file.st_mode) && !S_ISBLK(file.st_mode) &&
        !find_place(rules, &file) &&
        syscall(SYS_landlock_add_rule, rules->fd, LANDLOCK_RULE_PATH_BENEATH, &rule, 0) == 0 &&
        keep)
        (void)fcntl(fd, F_DUPFD_CLOEXEC, rules->first_fd);
    (void)close(fd);
}

static void allow_entries(const struct rules *rules, const char *parent)
{
    bool proc = strcmp(parent, "/proc") == 0;
    DIR *entries = opendir(parent);
    if (!entries)
        return;
    for (const struct dirent *entry; (entry = readdir(entries));) {
        const char *name = entry->d_name;
        if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && !(proc && c_isdigit(*name)))
            allow(rules, openat(dirfd(entries), name, O_PATH | O_NOFOLLOW | O_CLOEXEC), proc);
    }
    (void)closedir(entries);
}

static void each_secret(
    struct rules *rules, struct bytes secrets, void (*add)(struct rules *, const char *))
{
    /* Treat these as secrets, so that /proc and /dev count as parents even if the files are
     * missing. */
    static const char *const machine[] = { "/proc/kcore", "/dev/mem" };
    for (size_t i = 0; i < ARRAY_COUNT(machine); i++)
        add(rules, machine[i]);
    for (size_t at = 0; at < secrets.len; at += strlen((const char *)secrets.data + at) + 1)
        add(rules, (const char *)secrets.data + at);
}

int landlock_hide(struct bytes secrets, const char *plugin, const char *own, int first_fd)
{
    struct landlock_ruleset_attr handled = { .handled_access_fs = LANDLOCK_ACCESS_FS_READ_FILE };
    struct rules rules = { .first_fd = first_fd };
    rules.fd = (int)syscall(SYS_landlock_create_ruleset, &handled, sizeof(handled), 0);
    if (rules.fd < 0)
        return -errno;
    each_secret(&rules, secrets, add_secret);
    each_secret(&rules, secrets, add_parents);
    for (size_t i = 0; i < rules.count; i++)
        if (rules.places[i].parent)
            allow_entries(&rules, rules.places[i].parent);
    allow(&rules, open("/proc/self", O_PATH | O_CLOEXEC), true);
    allow(&rules, open(plugin, O_PATH | O_CLOEXEC), true);
    if (own)
        allow(&rules, open(own, O_PATH | O_CLOEXEC), true);
    int r = syscall(SYS_landlock_restrict_self, rules.fd, 0) < 0 ? -errno : 0;
    (void)close(rules.fd);
    for (size_t i = 0; i < rules.count; i++)
        mem_free(rules.places[i].parent);
    mem_free(rules.places);
    return r;
}

int landlock_limit_changes(const char *directory)
{
    const uint64_t granted = LANDLOCK_ACCESS_FS_WRITE_FILE | LANDLOCK_ACCESS_FS_REMOVE_DIR |
                             LANDLOCK_ACCESS_FS_REMOVE_FILE | LANDLOCK_ACCESS_FS_MAKE_DIR |
                             LANDLOCK_ACCESS_FS_MAKE_REG;
    const uint64_t never = LANDLOCK_ACCESS_FS_MAKE_CHAR | LANDLOCK_ACCESS_FS_MAKE_SOCK |
                           LANDLOCK_ACCESS_FS_MAKE_FIFO | LANDLOCK_ACCESS_FS_MAKE_BLOCK |
                           LANDLOCK_ACCESS_FS_MAKE_SYM;
    struct landlock_ruleset_attr handled = { .handled_access_fs = granted | never };
    int fd = (int)syscall(SYS_landlock_create_ruleset, &handled, sizeof(handled), 0), r = 0;
    if (fd < 0)
        return -errno;
    struct landlock_path_beneath_attr rule = { granted,
        open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC) };
    if (rule.parent_fd < 0 ||
        syscall(SYS_landlock_add_rule, fd, LANDLOCK_RULE_PATH_BENEATH, &rule, 0) < 0 ||
        syscall(SYS_landlock_restrict_self, fd, 0) < 0)
        r = -errno;
    if (rule.parent_fd >= 0)
        (void)close(rule.parent_fd);
    (void)close(fd);
    return r;
}

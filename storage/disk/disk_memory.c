/*
 * A disk in memory. See disk_memory.h.
 *
 * One lock protects everything. A call holds it only while it copies bytes or references. If memory
 * runs out, the call fails: it must not abort while it holds the lock.
 *
 * memory_file.h explains which bytes survive a power cut. Directories and names are always durable.
 *
 * The disk outlives the broker that uses it. So its memory is allocated outside the broker's scope
 * (scope.h), which is freed with the broker.
 */
#include "storage/disk/disk_memory.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/scope.h"
#include "protocol/base/tree.h"
#include "storage/disk/memory_file.h"

/* A file or a directory. */
struct node {
    struct tree_node link;
    char *path;          /* NULL: removed, but still open */
    char *new_path;      /* only during a rename */
    struct list unnamed; /* in memory->unnamed, if it was removed */
    bool directory, locked;
    uint32_t users; /* number of open handles; a removed node is freed after the last close */
    struct memory_file file;
};

struct disk_file {
    struct disk *disk; /* must be the first member: see disk.h */
    struct node *node;
    bool locked;
};

struct memory {
    struct disk disk;
    pthread_mutex_t lock;
    struct scope_heap *heap; /* heap of the thread that holds the lock; unlock restores it */
    struct tree nodes;       /* all nodes, ordered by path */
    struct list unnamed;     /* nodes that are removed, but still open */
    uint64_t limit;
    uint64_t used; /* bytes in the pages of all files; a hole counts, too */
    int fault;     /* see disk_memory_set_fault */
    int eventfd;
    struct list submitted, finished; /* used by the loop's thread only */
    size_t pending;
};

static struct memory *memory_of(struct disk *disk)
{
    return container_of(disk, struct memory, disk);
}

static struct memory *lock(struct disk *disk)
{
    struct memory *memory = memory_of(disk);
    (void)pthread_mutex_lock(&memory->lock);
    memory->heap = scope_use_heap(NULL);
    return memory;
}

static int unlock(struct memory *memory, int status)
{
    (void)scope_use_heap(memory->heap);
    (void)pthread_mutex_unlock(&memory->lock);
    return status;
}

/* ---- memory ---------------------------------------------------------------------------------- */

/* Return the concatenation of a and b, or NULL if memory runs out. */
static char *try_join(const char *a, const char *b)
{
    size_t len = strlen(a), size = mem_text_size(b);
    char *text = mem_try_alloc(len + size);
    if (text) {
        memcpy(text, a, len);
        memcpy(text + len, b, size);
    }
    return text;
}

/* ---- content --------------------------------------------------------------------------------- */

/* Update memory->used after a change of a file whose pages took `before` bytes. */
static void count_used(struct memory *memory, const struct node *node, uint64_t before)
{
    memory->used += memory_file_bytes(&node->file) - before;
}

static int write_bytes(
    struct memory *memory, struct node *node, uint64_t position, const void *data, size_t len)
{
    uint64_t before = memory_file_bytes(&node->file);
    uint64_t after = len ? memory_file_bytes_for(position + len) : 0;
    if (memory->fault == -EIO)
        return -EIO;
    if (after > before && (memory->fault || memory->used + (after - before) > memory->limit))
        return -ENOSPC;
    int status = memory_file_write(&node->file, position, data, len);
    count_used(memory, node, before);
    return status ? -ENOSPC : 0; /* report -ENOMEM as -ENOSPC, so that the caller retries */
}

static int truncate_file(struct memory *memory, struct node *node, uint64_t size)
{
    uint64_t before = memory_file_bytes(&node->file);
    int status = memory_file_truncate(&node->file, size);
    count_used(memory, node, before);
    return status;
}

/* ---- names ----------------------------------------------------------------------------------- */

static struct node *node_of(struct tree_node *link)
{
    return link ? container_of(link, struct node, link) : NULL;
}

static int compare_path(const void *path, const struct tree_node *link)
{
    return strcmp(path, container_of_const(link, struct node, link)->path);
}

static struct node *find(const struct memory *memory, const char *path)
{
    return node_of(tree_find(&memory->nodes, path));
}

/* Return the first node inside the directory `path` whose path sorts after `after`, or NULL. To get
 * the first node, pass the directory's path followed by "/". */
static struct node *next_below(const struct memory *memory, const char *path, const char *after)
{
    struct node *node = node_of(tree_after(&memory->nodes, after));
    size_t len = strlen(path);
    return node && strncmp(node->path, path, len) == 0 && node->path[len] == '/' ? node : NULL;
}

/* Add an empty file or a directory. Returns NULL if memory runs out. */
static struct node *add_node(struct memory *memory, const char *path, bool directory)
{
    struct node *node = mem_try_zalloc(sizeof(*node));
    char *copy = mem_try_strdup(path);
    if (!node || !copy) {
        mem_free(node);
        mem_free(copy);
        return NULL;
    }
    node->path = copy;
    node->directory = directory;
    list_init(&node->unnamed);
    tree_insert(&memory->nodes, copy, &node->link);
    return node;
}

static void free_node(struct memory *memory, struct node *node)
{
    memory->used -= memory_file_bytes(&node->file);
    memory_file_done(&node->file);
    list_remove(&node->unnamed);
    mem_free(node->path);
    mem_free(node);
}

/* Remove the node's path from the tree. Free the node unless it is still open. */
static void drop_name(struct memory *memory, struct node *node)
{
    (void)tree_remove(&memory->nodes, node->path);
    mem_free(node->path);
    node->path = NULL;
    if (node->users)
        list_append(&memory->unnamed, &node->unnamed);
    else
        free_node(memory, node);
}

/* Open or create the file at `path`, and fill in the handle `file`. */
static int open_node(struct memory *memory, const char *path, int flags, struct disk_file *file)
{
    struct node *node = find(memory, path);
    if (!node && !(flags & DISK_CREATE))
        return -ENOENT;
    if (node && flags & DISK_EXCLUSIVE)
        return -EEXIST;
    if (node && node->directory)
        return -EISDIR;
    if (!node)
        node = add_node(memory, path, false);
    if (!node)
        return -ENOMEM;
    if (flags & DISK_TRUNCATE)
        (void)truncate_file(memory, node, 0); /* truncating to 0 allocates nothing and can't fail */
    node->users++;
    *file = (struct disk_file){ &memory->disk, node, false };
    return 0;
}

static int memory_open(struct disk *disk, const char *path, int flags, struct disk_file **ret_file)
{
    struct disk_file *file = mem_try_alloc(sizeof(*file));
    if (!file)
        return -ENOMEM;
    struct memory *memory = lock(disk);
    int status = unlock(memory, open_node(memory, path, flags, file));
    if (status)
        mem_free(file);
    else
        *ret_file = file;
    return status;
}

static void memory_close(struct disk_file *file)
{
    struct memory *memory = lock(file->disk);
    struct node *node = file->node;
    node->locked &= !file->locked;
    if (--node->users == 0 && !node->path)
        free_node(memory, node);
    mem_free(file);
    (void)unlock(memory, 0);
}

static int memory_mkdir(struct disk *disk, const char *path)
{
    struct memory *memory = lock(disk);
    if (find(memory, path))
        return unlock(memory, -EEXIST);
    return unlock(memory, add_node(memory, path, true) ? 0 : -ENOMEM);
}

/* Replace *path by the next path inside `directory` (see next_below), or by NULL at the end. */
static int step_below(struct disk *disk, const char *directory, char **path)
{
    struct memory *memory = lock(disk);
    const struct node *node = next_below(memory, directory, *path);
    (void)scope_use_heap(memory->heap);
    char *next = node ? mem_try_strdup(node->path) : NULL;
    int status = unlock(memory, node && !next ? -ENOMEM : 0);
    mem_free(*path);
    *path = next;
    return status;
}

static int memory_list(struct disk *disk, const char *path,
    void (*each)(void *context, const char *name), void *context)
{
    struct memory *memory = lock(disk);
    const struct node *directory = find(memory, path);
    int status = !directory ? -ENOENT : directory->directory ? 0 : -ENOTDIR;
    (void)unlock(memory, status);
    if (status)
        return status;
    char *at = try_join(path, "/");
    if (!at)
        return -ENOMEM;
    while (!(status = step_below(disk, path, &at)) && at) {
        const char *name = at + strlen(path) + 1;
        char *slash = strchr(at + strlen(path) + 1, '/');
        if (!slash)
            each(context, name); /* the lock is not held, because `each` may abort */
        else
            (void)memcpy(slash + 1, "\xff", 2); /* skip the other files of this subdirectory */
    }
    return status;
}

/* Set node->new_path to the node's path with the prefix `from` replaced by `to`. */
static int prepare_move(struct node *node, const char *from, const char *to)
{
    node->new_path = try_join(to, node->path + strlen(from));
    return node->new_path ? 0 : -ENOMEM;
}

/* Re-insert the node under its new path. */
static void move(struct memory *memory, struct node *node)
{
    (void)tree_remove(&memory->nodes, node->path);
    mem_free(node->path);
    node->path = node->new_path;
    node->new_path = NULL;
    tree_insert(&memory->nodes, node->path, &node->link);
}

/* Rename a node. For a directory, also rename everything inside. `begin` is `from` plus "/". */
static int rename_node(
    struct memory *memory, struct node *node, const char *from, const char *to, const char *begin)
{
    struct node *below = next_below(memory, from, begin), *old = find(memory, to);
    int status = prepare_move(node, from, to);
    for (; below && !status; below = next_below(memory, from, below->path))
        status = prepare_move(below, from, to);
    if (!status && old)
        drop_name(memory, old);
    if (!status)
        move(memory, node);
    while (!status && (below = next_below(memory, from, begin)))
        move(memory, below);
    if (!status)
        return 0;
    mem_free(node->new_path);
    node->new_path = NULL;
    for (below = next_below(memory, from, begin); below;
         below = next_below(memory, from, below->path)) {
        mem_free(below->new_path);
        below->new_path = NULL;
    }
    return status;
}

static int memory_rename(struct disk *disk, const char *from, const char *to)
{
    char *begin = try_join(from, "/");
    if (!begin)
        return -ENOMEM;
    struct memory *memory = lock(disk);
    struct node *node = find(memory, from);
    int status = node ? 0 : -ENOENT;
    if (node && node != find(memory, to))
        status = rename_node(memory, node, from, to, begin);
    (void)unlock(memory, status);
    mem_free(begin);
    return status;
}

static int memory_remove(struct disk *disk, const char *path)
{
    char *begin = try_join(path, "/");
    if (!begin)
        return -ENOMEM;
    struct memory *memory = lock(disk);
    struct node *node = find(memory, path);
    int status = !node ? -ENOENT : next_below(memory, path, begin) ? -ENOTEMPTY : 0;
    if (!status)
        drop_name(memory, node);
    (void)unlock(memory, status);
    mem_free(begin);
    return status;
}

/* ---- files ----------------------------------------------------------------------------------- */

static int memory_read(
    struct disk_file *file, uint64_t position, void *to, size_t len, size_t *ret_len)
{
    struct memory *memory = lock(file->disk);
    const struct memory_file *content = &file->node->file;
    uint64_t left = position < content->now.size ? content->now.size - position : 0;
    len = len < left ? len : (size_t)left;
    memory_file_read(content, position, to, len);
    *ret_len = len;
    return unlock(memory, 0);
}

static int memory_writev(
    struct disk_file *file, uint64_t position, const struct iovec *iov, int iov_count)
{
    struct memory *memory = lock(file->disk);
    int status = 0;
    for (int i = 0; status == 0 && i < iov_count; i++) {
        status = write_bytes(memory, file->node, position, iov[i].iov_base, iov[i].iov_len);
        position += iov[i].iov_len;
    }
    return unlock(memory, status);
}

static int memory_fallocate(struct disk_file *file, uint64_t position, uint64_t len)
{
    return -EOPNOTSUPP;
}

static int memory_truncate(struct disk_file *file, uint64_t size)
{
    struct memory *memory = lock(file->disk);
    return unlock(memory, truncate_file(memory, file->node, size));
}

static int memory_size(struct disk_file *file, uint64_t *ret_size)
{
    struct memory *memory = lock(file->disk);
    *ret_size = file->node->file.now.size;
    return unlock(memory, 0);
}

static int memory_sync(struct disk_file *file)
{
    struct memory *memory = lock(file->disk);
    if (memory->fault == -EIO)
        return unlock(memory, -EIO);
    memory_file_sync(&file->node->file);
    return unlock(memory, 0);
}

static int memory_sync_dir(struct disk *disk, const char *path)
{
    return 0;
}

static int memory_space(struct disk *disk, const char *path, struct disk_space *ret_space)
{
    struct memory *memory = lock(disk);
    uint64_t used = memory->used;
    uint64_t available = memory->fault || used > memory->limit ? 0 : memory->limit - used;
    *ret_space = (struct disk_space){ .total = memory->limit, .available = available };
    return unlock(memory, 0);
}

static int memory_lock_file(struct disk_file *file)
{
    struct memory *memory = lock(file->disk);
    if (file->node->locked && !file->locked)
        return unlock(memory, -EBUSY);
    file->node->locked = file->locked = true;
    return unlock(memory, 0);
}

static bool memory_is_buffered(struct disk_file *file)
{
    return false;
}

static uint64_t memory_boot_id(struct disk_file *file)
{
    return 0;
}

static int memory_descriptor(struct disk_file *file)
{
    return -1;
}

/* ---- asynchronous operations ----------------------------------------------------------------- */

static void memory_submit(struct disk *disk, struct disk_op *op)
{
    struct memory *memory = memory_of(disk);
    memory->pending++;
    list_append(&memory->submitted, &op->link);
}

static int run(struct memory *memory, const struct disk_op *op)
{
    struct node *node = op->file->node;
    if (op->kind == DISK_OP_SYNC)
        return memory_sync(op->file);
    (void)lock(&memory->disk);
    int status = write_bytes(memory, node, op->position, op->data, op->len);
    if (status == 0 && op->kind == DISK_OP_WRITE_DURABLE &&
        memory_file_sync_range(&node->file, op->position, op->len))
        status = -ENOSPC;
    return unlock(memory, status);
}

static void memory_flush(struct disk *disk)
{
    struct memory *memory = memory_of(disk);
    if (list_empty(&memory->submitted))
        return;
    for (struct list *node; (node = list_pop(&memory->submitted));) {
        struct disk_op *op = list_entry(node, struct disk_op, link);
        op->status = run(memory, op);
        list_append(&memory->finished, &op->link);
    }
    (void)eventfd_write(memory->eventfd, 1); /* fails only if the eventfd is readable already */
}

static int memory_poll_descriptor(struct disk *disk)
{
    return memory_of(disk)->eventfd;
}

static void memory_poll(struct disk *disk)
{
    struct memory *memory = memory_of(disk);
    eventfd_t ignored;
    struct list finished;
    (void)eventfd_read(memory->eventfd, &ignored); /* fails with EAGAIN if there was no signal */
    list_init(&finished);
    list_splice(&finished, &memory->finished);
    for (struct list *node; (node = list_pop(&finished));) {
        struct disk_op *op = list_entry(node, struct disk_op, link);
        memory->pending--;
        op->done(op, op->status);
    }
}

static bool memory_is_idle(const struct disk *disk)
{
    return container_of_const(disk, struct memory, disk)->pending == 0;
}

/* ---- create, copy and destroy ---------------------------------------------------------------- */

static void memory_destroy(struct disk *disk)
{
    struct memory *memory = memory_of(disk);
    CHECK(memory->pending == 0);
    for (struct node *node; (node = node_of(tree_drain(&memory->nodes)));)
        free_node(memory, node);
    (void)pthread_mutex_destroy(&memory->lock);
    (void)close(memory->eventfd);
    mem_free(memory);
}

static void memory_abandon(struct disk *disk)
{
    struct memory *memory = lock(disk);
    for (struct list *link; (link = list_pop(&memory->unnamed));)
        free_node(memory, list_entry(link, struct node, unnamed));
    list_init(&memory->submitted);
    list_init(&memory->finished);
    memory->pending = 0;
    (void)unlock(memory, 0);
}

static const struct disk_table table = {
    .name = "memory",
    .open = memory_open,
    .close = memory_close,
    .mkdir = memory_mkdir,
    .list = memory_list,
    .read = memory_read,
    .read_nowait = memory_read,
    .writev = memory_writev,
    .fallocate = memory_fallocate,
    .truncate = memory_truncate,
    .size = memory_size,
    .sync = memory_sync,
    .sync_dir = memory_sync_dir,
    .sync_all = memory_sync,
    .rename = memory_rename,
    .remove = memory_remove,
    .space = memory_space,
    .lock = memory_lock_file,
    .is_buffered = memory_is_buffered,
    .boot_id = memory_boot_id,
    .descriptor = memory_descriptor,
    .submit = memory_submit,
    .flush = memory_flush,
    .poll_descriptor = memory_poll_descriptor,
    .poll = memory_poll,
    .is_idle = memory_is_idle,
    .destroy = memory_destroy,
    .abandon = memory_abandon,
};

int disk_memory_create(struct disk **ret_disk, uint64_t limit)
{
    struct scope_heap *heap = scope_use_heap(NULL);
    struct memory *memory = mem_try_zalloc(sizeof(*memory));
    (void)scope_use_heap(heap);
    if (!memory)
        return -ENOMEM;
    memory->eventfd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (memory->eventfd < 0) {
        int status = -errno;
        mem_free(memory);
        return status;
    }
    memory->disk.table = &table;
    memory->limit = limit;
    memory->nodes.compare = compare_path;
    list_init(&memory->unnamed);
    list_init(&memory->submitted);
    list_init(&memory->finished);
    (void)pthread_mutex_init(&memory->lock, NULL);
    *ret_disk = &memory->disk;
    return 0;
}

static int copy_node(struct memory *to, const struct node *node, bool power_cut)
{
    struct node *copy = add_node(to, node->path, node->directory);
    int status = copy ? memory_file_copy(&node->file, power_cut, &copy->file) : -ENOMEM;
    if (!status)
        count_used(to, copy, 0);
    return status;
}

int disk_memory_copy(struct disk *disk, bool power_cut, struct disk **ret_disk)
{
    CHECK(disk->table == &table);
    struct disk *copy = NULL;
    int status = disk_memory_create(&copy, memory_of(disk)->limit);
    if (status)
        return status;
    struct memory *from = lock(disk);
    const struct node *node = node_of(tree_first(&from->nodes));
    for (; node && !status; node = node_of(tree_after(&from->nodes, node->path)))
        status = copy_node(memory_of(copy), node, power_cut);
    (void)unlock(from, status);
    if (status)
        memory_destroy(copy);
    else
        *ret_disk = copy;
    return status;
}

void disk_memory_set_fault(struct disk *disk, int status)
{
    struct memory *memory = lock(disk);
    memory->fault = status;
    (void)unlock(memory, 0);
}

bool disk_memory_is_limited(struct disk *disk)
{
    if (disk->table->space != memory_space)
        return false;
    struct memory *memory = lock(disk);
    return unlock(memory, memory->fault) == 0;
}

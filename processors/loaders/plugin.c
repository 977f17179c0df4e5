/*
 * Loads a plugin in four steps, which protect the broker from damaged files and from constructors
 * that crash or block. See plugin.h.
 *
 *  - Read the file, and let its loader check the content.
 *  - Write the content to dir/<128-bit XXH3 hash>.<suffix>, first under a temporary name. There are
 *    two reasons for this copy: if a mapped file is overwritten, an access can raise SIGBUS; and
 *    for a path that is already open, dlopen returns the old handle.
 *  - If the code is native, try to load the copy in a child process. If the dynamic linker,
 *    a constructor or module_copy crashes, only the child dies. A child that hangs is killed after
 *    PLUGIN_TRY_MS.
 *  - Sync the file, rename it, and load it in this process.
 *
 * The child is killed when its parent dies, and it first closes every inherited descriptor: it must
 * not hold the lock of the data directory or a listening socket after the broker has ended.
 */
#include "processors/loaders/plugin.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include <xxhash.h>

#include "processors/loaders/loader.h"
#include "processors/plugin/module.h"
#include "processors/plugin/settings.h"
#include "protocol/base/mem.h"
#include "protocol/base/process.h"
#include "protocol/text/c_locale.h"
#include "protocol/text/encoding.h"

#define BUILTIN "builtin:"

/* The first loader is the default for files with an unknown suffix. */
static const struct loader *const loaders[] = { &shared_object_loader, &sql_loader };

struct report {
    char *error;
    size_t size;
    const char *file;
    const struct loader *loader;
};

PRINTF_LIKE(3, 4)
static int plugin_fail(const struct report *report, int status, const char *format, ...)
{
    char text[LOADER_ERROR_SIZE];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    (void)snprintf(report->error, report->size, "%s: %s", report->file, text);
    return status;
}

static const struct loader *find_loader(const char *file)
{
    const char *dot = strrchr(file, '.');
    for (size_t i = 0; dot && dot != file && i < ARRAY_COUNT(loaders); i++) {
        if (c_strcasecmp(dot + 1, loaders[i]->suffix) == 0)
            return loaders[i];
    }
    return loaders[0];
}

bool plugin_is_native(const char *file)
{
    return find_loader(file)->native;
}

/* ---- reading the file ------------------------------------------------------------------------ */

static int plugin_read_all(const struct report *report, int fd, struct out *ret)
{
    struct stat stat;
    if (fstat(fd, &stat) < 0)
        return plugin_fail(report, -errno, "%s", c_strerror(errno));
    if (!S_ISREG(stat.st_mode))
        return plugin_fail(report, -EINVAL, "it is not a regular file");
    if (stat.st_size > PLUGIN_SIZE_MAX)
        return plugin_fail(report, -EFBIG, "it has %lld bytes, at most %d are allowed",
            (long long)stat.st_size, PLUGIN_SIZE_MAX);
    size_t size = (size_t)stat.st_size;
    uint8_t *to = out_add(ret, size);
    for (size_t done = 0; done < size;) {
        ssize_t n = read(fd, to + done, size - done);
        if (n == 0)
            return plugin_fail(report, -EAGAIN, "it changed while it was read; try again");
        if (n < 0 && errno != EINTR)
            return plugin_fail(report, -errno, "%s", c_strerror(errno));
        done += n > 0 ? (size_t)n : 0;
    }
    return 0;
}

static int plugin_read_file(const struct report *report, struct out *ret)
{
    /* O_NONBLOCK: opening a named pipe must not block. */
    int fd = open(report->file, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (fd < 0)
        return plugin_fail(report, -errno, "%s", c_strerror(errno));
    int r = plugin_read_all(report, fd, ret);
    (void)close(fd); /* errors do not matter, because the file was only read */
    if (r)
        return r;
    const struct loader *loader = report->loader;
    const char *fault = loader->fault ? loader->fault(bytes_of(ret->data, ret->len)) : NULL;
    return fault ? plugin_fail(report, -ENOEXEC, "%s", fault) : 0;
}

/* ---- the private copy ------------------------------------------------------------------------ */

static int plugin_write_all(int fd, const struct out *content)
{
    for (size_t done = 0; done < content->len;) {
        ssize_t n = write(fd, content->data + done, content->len - done);
        if (n < 0 && errno != EINTR)
            return -errno;
        done += n > 0 ? (size_t)n : 0;
    }
    return 0;
}

static int plugin_write_draft(const char *path, const struct out *content)
{
    process_reserve_standard_files();
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    int r = fd < 0 ? -errno : plugin_write_all(fd, content);
    /* Sync with this descriptor: a descriptor that is opened later may not report that
     * writing has failed. */
    if (r == 0 && fsync(fd) < 0)
        r = -errno;
    if (fd >= 0 && close(fd) < 0 && r == 0)
        r = -errno;
    return r;
}

static int plugin_sync_directory(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    int r = fsync(fd) < 0 ? -errno : 0;
    (void)close(fd);
    return r;
}

/* Rename the new file to its final name, under which it is found after a restart, and sync the
 * directory and its parent, so that the new name is durable even in a new directory. */
static int plugin_rename_draft(const char *draft, const char *path, const char *dir)
{
    char *parent = mem_printf("%s/..", dir);
    int r = rename(draft, path) < 0 ? -errno : plugin_sync_directory(dir);
    if (r == 0)
        r = plugin_sync_directory(parent);
    mem_free(parent);
    return r;
}

/* Return whether the file `path` exists and has exactly this content. */
static bool plugin_is_copied(const char *path, const struct out *content)
{
    char error[LOADER_ERROR_SIZE];
    struct report report = { error, sizeof(error), path, find_loader(path) };
    struct out present = { 0 };
    bool same =
        plugin_read_file(&report, &present) == 0 &&
        bytes_equal(bytes_of(present.data, present.len), bytes_of(content->data, content->len));
    out_done(&present);
    return same;
}

/* ---- calling a loader ------------------------------------------------------------------------ */

/* Store a loader's handle in the plugin. If the loader's `status` is 0, also copy the module's
 * declarations. After an error, `result` has the message, and the caller must close the plugin. */
static int plugin_use(
    struct plugin *plugin, const struct loader *loader, struct loader_result *result, int status)
{
    plugin->loader = loader;
    plugin->handle = result->handle;
    if (status)
        return status;
    arena_init(&plugin->declarations, PLUGIN_DECLARATIONS_MAX);
    return module_copy(result->module, &plugin->declarations, &plugin->module, result->error,
        sizeof(result->error));
}

/* Read a file as UTF-8. *ret points into one of the two buffers. */
static int plugin_read_text(
    const struct report *report, struct out *content, struct out *converted, struct bytes *ret)
{
    int r = plugin_read_file(report, content);
    if (r == 0 && text_decode(bytes_of(content->data, content->len), converted, ret))
        return plugin_fail(report, -EINVAL, "it is not valid UTF-16");
    return r;
}

static int plugin_load_text(const struct report *report, const char *path, struct plugin *ret)
{
    struct report copy = { report->error, report->size, path, report->loader };
    struct loader_result result = { 0 };
    struct out content = { 0 }, converted = { 0 };
    struct bytes text = { NULL, 0 };
    int r = plugin_read_text(&copy, &content, &converted, &text);
    if (r == 0) {
        r = plugin_use(ret, report->loader, &result, report->loader->open_text(text, &result));
        r = r ? plugin_fail(report, r, "%s", result.error) : 0;
    }
    out_done(&content);
    out_done(&converted);
    return r;
}

/* Load a file in this process. After an error, the caller must close the plugin. */
static int plugin_load_copy(const struct report *report, const char *path, struct plugin *ret)
{
    if (report->loader->open_text)
        return plugin_load_text(report, path, ret);
    struct loader_result result = { 0 };
    int r = plugin_use(ret, report->loader, &result, report->loader->open_file(path, &result));
    return r ? plugin_fail(report, r, "%s", result.error) : 0;
}

/* ---- modules without a file ------------------------------------------------------------------ */

bool plugin_is_builtin(const char *file)
{
    return strncmp(file, BUILTIN, strlen(BUILTIN)) == 0;
}

/* Return the loader that makes a built-in module, or NULL if the module is linked. */
static const struct loader *builtin_loader(const char *file)
{
    for (size_t i = 0; plugin_is_builtin(file) && i < ARRAY_COUNT(loaders); i++) {
        if (loaders[i]->setting && strcmp(loaders[i]->suffix, file + strlen(BUILTIN)) == 0)
            return loaders[i];
    }
    return NULL;
}

const char *plugin_builtin_text(const struct plugin_builtin *builtin)
{
    const struct loader *loader = builtin_loader(builtin->file);
    for (size_t i = builtin->setting_count; loader && i-- > 0;) {
        if (strcmp(builtin->settings[i].key, loader->setting) == 0)
            return builtin->settings[i].value;
    }
    return NULL;
}

static int open_setting(
    const struct loader *loader, const struct plugin_builtin *builtin, struct loader_result *result)
{
    const char *text = plugin_builtin_text(builtin);
    if (text)
        return loader->open_text(bytes_text(text), result);
    (void)snprintf(result->error, sizeof(result->error), "%s needs the setting %s, %s",
        builtin->file, loader->setting, loader->setting_help);
    return -EINVAL;
}

static int find_linked(
    const mr_module *const *modules, const char *name, struct loader_result *result)
{
    for (size_t i = 0; modules && modules[i]; i++) {
        result->module = modules[i];
        if (strcmp(modules[i]->name, name) == 0)
            return 0;
    }
    (void)snprintf(result->error, sizeof(result->error), "there is no built-in module '%s'", name);
    return -ENOENT;
}

int plugin_open_builtin(
    struct plugin *plugin, const struct plugin_builtin *builtin, char *error, size_t error_size)
{
    const char *name = builtin->file + strlen(BUILTIN);
    const struct loader *loader = builtin_loader(builtin->file);
    struct loader_result result = { 0 };
    int r = loader ? open_setting(loader, builtin, &result)
                   : find_linked(builtin->modules, name, &result);
    r = plugin_use(plugin, loader, &result, r);
    if (r) {
        (void)snprintf(error, error_size, "%s", result.error);
        plugin_close(plugin);
    }
    return r;
}

int plugin_open_text(
    struct plugin *plugin, const char *file, const char *text, char *error, size_t error_size)
{
    const struct loader *loader =
        plugin_is_builtin(file) ? builtin_loader(file) : find_loader(file);
    const struct report report = { error, error_size, file, loader };
    struct loader_result result = { 0 };
    if (!loader || !loader->open_text)
        return plugin_fail(&report, -EINVAL, "it is not made from a text");
    int r = plugin_use(plugin, loader, &result, loader->open_text(bytes_text(text), &result));
    if (r) {
        (void)snprintf(error, error_size, "%s", result.error);
        plugin_close(plugin);
    }
    return r;
}

int plugin_read_script(const char *path, char **ret, char *error, size_t error_size)
{
    const struct report report = { error, error_size, path, find_loader(path) };
    struct out content = { 0 }, converted = { 0 };
    struct bytes text = { NULL, 0 };
    int r = plugin_read_text(&report, &content, &converted, &text);
    *ret = r == 0 ? mem_strndup((const char *)bytes_or_empty(text).data, text.len) : NULL;
    out_done(&content);
    out_done(&converted);
    return r;
}

/* ---- texts of format 7 ----------------------------------------------------------------------- */

bool plugin_upgrade(const char *file, struct setting *settings, size_t setting_count)
{
    const struct loader *loader = builtin_loader(file);
    for (size_t i = 0; loader && loader->upgrade && i < setting_count; i++) {
        if (strcmp(settings[i].key, loader->setting) != 0)
            continue;
        const char *old = settings[i].value;
        settings[i].value = loader->upgrade(bytes_text(old));
        mem_free((void *)(uintptr_t)old);
    }
    return !plugin_is_builtin(file) && find_loader(file)->upgrade;
}

int plugin_read_upgraded(const char *path, char **ret, char *error, size_t error_size)
{
    const struct loader *loader = find_loader(path);
    char *text;
    int r = plugin_read_script(path, &text, error, error_size);
    *ret = r == 0 && loader->upgrade ? loader->upgrade(bytes_text(text)) : NULL;
    mem_free(text);
    return r;
}

/* ---- trying it in a child process ------------------------------------------------------------ */

static NORETURN void plugin_try_in_child(const struct report *report, const char *path, int to)
{
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    struct rlimit none = { 0, 0 };
    (void)setrlimit(RLIMIT_CORE, &none);
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    for (int fd = 0; fd < 3; fd++)
        /* Discard the output of the plugin's constructors: they run again in the parent process,
         * which prints it. */
        (void)dup2(null, fd);
    if (dup2(to, 3) < 0)
        _exit(1);
    (void)syscall(SYS_close_range, 4U, ~0U, 0U);
    (void)signal(SIGSEGV, SIG_DFL);
    (void)signal(SIGBUS, SIG_DFL);
    struct plugin plugin = { 0 };
    int r = plugin_load_copy(report, path, &plugin);
    plugin_close(&plugin); /* this also tests the plugin's destructors */
    const char *result = r ? report->error : "ok";
    _exit(write(3, result, strlen(result)) < 0);
}

static int64_t plugin_now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* Read the output of the child process until the process ends. Returns false if this takes longer
 * than `try_ms`. */
static bool plugin_read_result(int from, char *text, size_t size, int try_ms)
{
    int64_t deadline = plugin_now_ms() + try_ms;
    size_t len = 0;
    for (;;) {
        text[len] = '\0';
        struct pollfd ready = { .fd = from, .events = POLLIN };
        int64_t left = deadline - plugin_now_ms();
        int n = left > 0 ? poll(&ready, 1, (int)left) : 0;
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return false;
        ssize_t got = read(from, text + len, size - 1 - len);
        if (got < 0 && errno == EINTR)
            continue;
        if (got <= 0)
            return true;
        len += (size_t)got;
    }
}

/* Return 0 if the child process has loaded the plugin, otherwise an error. `result` is the output
 * of the child process: "ok", an error message, or nothing if it crashed. `status` is its wait
 * status. */
static int plugin_try_result(
    const struct report *report, const char *result, bool in_time, int status, int try_ms)
{
    if (!in_time)
        return plugin_fail(report, -ETIMEDOUT,
            "loading it takes longer than %d ms: check whether a constructor blocks", try_ms);
    if (strcmp(result, "ok") == 0)
        return 0;
    if (*result) {
        (void)snprintf(report->error, report->size, "%s", result);
        return -ENOEXEC;
    }
    if (WIFSIGNALED(status))
        return plugin_fail(report, -ENOEXEC,
            "loading it in a child process crashed with %s: the file is damaged, or a constructor "
            "or " MR_ENTRY " crashes",
            c_strsignal(WTERMSIG(status)));
    return plugin_fail(report, -ENOEXEC,
        "loading it ended the child process (status %d): the file is damaged, or a constructor "
        "or " MR_ENTRY " exits",
        WEXITSTATUS(status));
}

static int plugin_try(const struct report *report, const char *path, int try_ms)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0)
        return plugin_fail(
            report, -errno, "can't try it in a child process: no pipe: %s", c_strerror(errno));
    char result[LOADER_ERROR_SIZE];
    pid_t child = fork();
    if (child == 0) {
        struct report in_child = { result, sizeof(result), report->file, report->loader };
        plugin_try_in_child(&in_child, path, ends[1]);
    }
    int status = child < 0 ? -errno : 0;
    (void)close(ends[1]);
    bool in_time = child > 0 && plugin_read_result(ends[0], result, sizeof(result), try_ms);
    (void)close(ends[0]);
    if (child < 0)
        return plugin_fail(
            report, status, "can't try it in a child process: %s", c_strerror(-status));
    if (!in_time)
        (void)kill(child, SIGKILL);
    while (waitpid(child, &status, 0) < 0 && errno == EINTR)
        ;
    return plugin_try_result(report, result, in_time, status, try_ms);
}

/* ---- open and close -------------------------------------------------------------------------- */

/* Write `content` to the file `path`, unless the file already has this content. *ret_created is
 * true if the file is new. If try_ms is not 0, also try to load the file in a child process, and
 * keep a new file only if this succeeds. */
static int plugin_write_copy(const struct report *report, const char *dir, const char *path,
    const struct out *content, int try_ms, bool *ret_created)
{
    *ret_created = false;
    if (plugin_is_copied(path, content))
        return try_ms ? plugin_try(report, path, try_ms) : 0;
    char *draft = mem_printf("%s.new", path);
    int r = mkdir(dir, 0700) < 0 && errno != EEXIST ? -errno : plugin_write_draft(draft, content);
    bool written = r == 0;
    if (written && try_ms)
        r = plugin_try(report, draft, try_ms);
    bool tried = r == 0;
    if (tried)
        r = plugin_rename_draft(draft, path, dir);
    if (r)
        (void)unlink(draft);
    if (r && (tried || !written))
        (void)plugin_fail(report, r, "can't write its private copy %s: %s", path, c_strerror(-r));
    *ret_created = r == 0;
    mem_free(draft);
    return r;
}

/* Return the path of the private copy of a plugin with this content. */
static char *plugin_copy_path(
    const char *dir, const struct loader *loader, const struct out *content)
{
    XXH128_hash_t hash = XXH3_128bits(content->data, content->len);
    return mem_printf("%s/%016llx%016llx.%s", dir, (unsigned long long)hash.high64,
        (unsigned long long)hash.low64, loader->suffix);
}

int plugin_open(
    struct plugin *plugin, const char *file, const char *dir, char *error, size_t error_size)
{
    struct report report = { error, error_size, file, find_loader(file) };
    struct out content = { 0 };
    struct plugin made = { 0 };
    bool created;
    int r = plugin_read_file(&report, &content);
    if (r == 0) {
        made.path = plugin_copy_path(dir, report.loader, &content);
        int try_ms = plugin->try_ms ? plugin->try_ms : PLUGIN_TRY_MS;
        r = plugin_write_copy(
            &report, dir, made.path, &content, report.loader->native ? try_ms : 0, &created);
    }
    if (r == 0)
        r = plugin_load_copy(&report, made.path, &made);
    out_done(&content);
    if (r)
        plugin_close(&made);
    else
        *plugin = made;
    return r;
}

int plugin_load(
    struct plugin *plugin, const char *path, const char *file, char *error, size_t error_size)
{
    struct report report = { error, error_size, file, find_loader(path) };
    struct plugin loaded = { 0 };
    int r = plugin_load_copy(&report, path, &loaded);
    if (r) {
        plugin_close(&loaded);
        return r;
    }
    loaded.path = mem_strdup(path);
    *plugin = loaded;
    return 0;
}

int plugin_load_file(struct plugin *plugin, const char *file, char *error, size_t error_size)
{
    struct report report = { error, error_size, file, find_loader(file) };
    struct out content = { 0 };
    char path[PATH_MAX];
    if (!realpath(file, path)) {
        int r = -errno;
        (void)snprintf(error, error_size, "cannot load %s: %s", file, c_strerror(-r));
        return r;
    }
    int r = plugin_read_file(&report, &content);
    out_done(&content);
    return r ? r : plugin_load(plugin, path, file, error, error_size);
}

int plugin_make_copy(
    struct plugin_copy *copy, const char *file, const char *dir, char *error, size_t error_size)
{
    struct report report = { error, error_size, file, find_loader(file) };
    struct out content = { 0 };
    *copy = (struct plugin_copy){ 0 };
    int r = plugin_read_file(&report, &content);
    if (r == 0) {
        copy->path = plugin_copy_path(dir, report.loader, &content);
        r = plugin_write_copy(&report, dir, copy->path, &content, 0, &copy->created);
    }
    out_done(&content);
    if (r)
        plugin_end_copy(copy, false);
    return r;
}

void plugin_end_copy(struct plugin_copy *copy, bool usable)
{
    if (copy->created && !usable)
        (void)unlink(copy->path);
    mem_free(copy->path);
    *copy = (struct plugin_copy){ 0 };
}

void plugin_close(struct plugin *plugin)
{
    if (plugin->loader && plugin->handle)
        plugin->loader->close(plugin->handle);
    arena_done(&plugin->declarations);
    mem_free(plugin->path);
    *plugin = (struct plugin){ 0 };
}

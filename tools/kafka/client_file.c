/* See client_file.h. */
#include "tools/kafka/client_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "protocol/base/mem.h"

enum { SIZE_MAX_BYTES = 1024 * 1024, READ_SIZE = 16 * 1024, ERROR_SIZE = 1024 };

static int file_error(const struct settings *settings, const char *path, const char *reason)
{
    command_error(settings, "%s: %s", path, reason);
    return EXIT_USAGE;
}

/* Return the path of a profile, or NULL after printing an error message. */
static char *profile_path(const struct settings *settings, const char *profile)
{
    const char *config = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");

    if (strchr(profile, '/')) {
        command_error(settings, "--profile needs a name, not a path; see --command-config");
        return NULL;
    }
    if (config && config[0] == '/')
        return mem_printf("%s/millrace/%s.properties", config, profile);
    if (home && *home)
        return mem_printf("%s/.config/millrace/%s.properties", home, profile);
    command_error(settings, "profile %s: HOME is not set", profile);
    return NULL;
}

/* Read all of the file, which may be a pipe. Returns 0 or -errno. */
static int read_text(struct client_file *file, struct out *text)
{
    struct stat status;
    ssize_t len = 1;
    int fd = open(file->path, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return -errno;
    while (len > 0 && text->len <= SIZE_MAX_BYTES) {
        size_t before = text->len;
        len = read(fd, out_add(text, READ_SIZE), READ_SIZE);
        text->len = before + (len > 0 ? (size_t)len : 0);
    }
    int error = len < 0 ? -errno : text->len > SIZE_MAX_BYTES ? -EFBIG : 0;
    file->readable_by_others = fstat(fd, &status) == 0 && S_ISREG(status.st_mode) &&
                               (status.st_mode & (S_IRGRP | S_IROTH)) != 0;
    (void)close(fd);
    return error;
}

int client_file_read(
    const struct settings *settings, const char *path, const char *profile, struct client_file *ret)
{
    struct out text = { 0 };
    char reason[ERROR_SIZE];

    *ret = (struct client_file){ 0 };
    if (path && profile) {
        command_error(settings, "--command-config and --profile cannot be combined");
        return EXIT_USAGE;
    }
    if (!path && !profile) {
        profile = getenv("MILLRACE_PROFILE");
        path = profile && strchr(profile, '/') ? profile : NULL;
    }
    if (!path && (!profile || !*profile))
        return EXIT_DONE;
    ret->path = path ? mem_strdup(path) : profile_path(settings, profile);
    if (!ret->path)
        return EXIT_USAGE;
    int error = read_text(ret, &text), code = EXIT_DONE;
    if (error)
        code = file_error(settings, ret->path, strerror(-error));
    else if (client_properties_read(bytes_or_empty(bytes_of(text.data, text.len)), &ret->properties,
                 reason, sizeof(reason)))
        code = file_error(settings, ret->path, reason);
    out_done(&text);
    return code;
}

void client_file_print_warnings(const struct settings *settings, const struct client_file *file)
{
    if (file->properties.ignored.len)
        command_error(settings, "%s: these keys have no effect here: %.*s", file->path,
            (int)file->properties.ignored.len, (const char *)file->properties.ignored.data);
    if (file->properties.secret && file->readable_by_others)
        command_error(settings,
            "%s has a password, and other users can read it; this corrects it: chmod 600 '%s'",
            file->path, file->path);
}

void client_file_done(struct client_file *file)
{
    mem_free(file->path);
    client_properties_done(&file->properties);
    *file = (struct client_file){ 0 };
}

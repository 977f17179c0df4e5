/* control_backup.c - the request of the control API that copies the data of the broker. */
#include <errno.h>
#include <string.h>

#include "broker/control/routes.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/backup/backup.h"
#include "storage/disk/disk_parents.h"

static void respond(struct control_request *request, int status)
{
    const char *dir = json_string_value(json_object_get(request->body, "dir"));
    if (status == 0)
        control_respond(request, 201, json_pack("{s:s}", "dir", dir));
    else
        control_refuse(request, status == -EEXIST || status == -EBUSY ? 409 : 500,
            status == -EBUSY    ? "another backup runs"
            : status == -EINVAL ? "%s is in the data directory"
                                : "can't write the backup to %s: %s",
            dir, c_strerror(-status));
}

static void backup_ended(void *context, int status)
{
    respond(context, status);
}

/* Return whether `dir` is in the data directory, also if links or ".." lead there. */
static bool is_in_data_directory(const struct broker_config *config, const char *dir)
{
    char *data = config->in_memory ? NULL : disk_real_path(config->log_dir);
    char *real = data ? disk_real_path(dir) : NULL;
    bool inside = real && disk_path_is_in(real, data);
    mem_free(real);
    mem_free(data);
    return inside;
}

void control_backup(struct control *control, struct control_request *request, const char *unused)
{
    const char *dir = json_string_value(json_object_get(request->body, "dir"));
    struct disk *disk;
    if (!dir || *dir != '/') {
        control_refuse(request, 400, "\"dir\" must be an absolute path");
        return;
    }
    int status =
        is_in_data_directory(control->broker->config, dir) ? -EINVAL : disk_plain_create(&disk);
    if (status == 0)
        status = storage_backup(control->broker->storage, disk, dir, backup_ended, request);
    if (status)
        respond(request, status);
}

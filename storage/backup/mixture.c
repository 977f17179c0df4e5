/* See mixture.h. */
#include "storage/backup/mixture.h"

#include <errno.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "storage/backup/manifest.h"
#include "storage/recovery/checkpoint_file.h"
#include "storage/storage_internal.h"

static int refuse(struct storage *storage, const char *why)
{
    bool accepted = storage->config.accept_loss;
    platform_log(storage->platform, LOG_ERROR,
        "%s is an incomplete backup, or a mixture of a backup and other data: %s; %s", storage->dir,
        why,
        accepted ? "using it as it is" : "use `millrace storage restore BACKUP --replace` instead");
    if (accepted)
        checkpoint_request(storage);
    return accepted ? 0 : -EUCLEAN;
}

int mixture_check_manifest(struct storage *storage)
{
    struct disk *disk = storage->platform->disk;
    char *why = NULL, *path = mem_printf("%s/" MANIFEST_FILE, storage->dir);
    int status = manifest_verify(disk, storage->dir, &why);
    if (status == -EUCLEAN || (status < 0 && storage->config.accept_loss))
        status = refuse(storage, why);
    else if (status < 0)
        platform_log(storage->platform, LOG_ERROR, "the backup in %s: %s", storage->dir, why);
    if (status == 0)
        status = disk->table->remove(disk, path);
    if (status == 0)
        status = disk->table->sync_dir(disk, storage->dir);
    mem_free(path);
    mem_free(why);
    return status;
}

int mixture_check_checkpoints(struct storage *storage)
{
    struct out first = { 0 };
    const char *why = NULL;
    if (storage->checkpoint.generation > 1 &&
        checkpoint_file_read_first(storage->platform->disk, storage->dir, &first)) {
        if (!memmem(first.data, first.len, storage->cluster_id, UUID_TEXT_LEN))
            why = "meta.a and meta.b are of different brokers";
        else if (storage->checkpoint.generation > 2)
            why = "meta.b does not follow meta.a";
    }
    out_done(&first);
    return why ? refuse(storage, why) : 0;
}

int mixture_check_wal(struct storage *storage, const struct wal_recovery_result *wal)
{
    bool mixed = storage->checkpoint.generation == 2 && wal->older_than_checkpoint;
    return mixed ? refuse(storage, "meta.b is newer than the write-ahead log") : 0;
}

/*
 * manifest.h - the manifest, DIR/millrace.backup, lists the files of a backup. It proves that a
 * directory holds the complete backup and nothing else. The first start of a broker on the backup
 * verifies the files and removes the manifest.
 *
 * The manifest is text. It has a line "SIZE HASH NAME" for each file. The last line, "end HASH",
 * has the hash of all earlier lines. Hashes are hexadecimal XXH3. A file is hashed in chunks of 1
 * MiB, and the hash of each chunk is the seed for the next one.
 */
#ifndef STORAGE_BACKUP_MANIFEST_H
#define STORAGE_BACKUP_MANIFEST_H

#include "storage/backup/data_files.h"

#define MANIFEST_FILE "millrace.backup"

/* All functions block, and return 0 or -errno. */

/* Create and sync the manifest of `dir`. */
int manifest_write(const struct data_files *files, struct disk *disk, const char *dir) MUST_CHECK;
/*
 * Compare the files in `dir` with the manifest. Hashes the checkpoints, the write-ahead log and the
 * plugins. Of segments it checks only the size, because they are verified when clients read them.
 * Returns -EUCLEAN for a difference. After any error, the caller frees the explanation in *ret_why.
 */
int manifest_verify(struct disk *disk, const char *dir, char **ret_why) MUST_CHECK;
/*
 * Compare the sizes and hashes of `files` with the manifest of `dir`. Fails like manifest_verify.
 */
int manifest_compare(
    const struct data_files *files, struct disk *disk, const char *dir, char **ret_why) MUST_CHECK;

#endif

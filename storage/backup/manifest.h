/*
 * manifest.h - DIR/millrace.backup, the list of the files of a backup. It proves that a directory
 * holds the complete backup and nothing else. The first start verifies and removes it.
 *
 * The file is text. Each file has a line "SIZE HASH NAME". The last line, "end HASH", has the hash
 * of all bytes before it. Hashes are hexadecimal XXH3; that of a file is chained over each MiB.
 */
#ifndef STORAGE_BACKUP_MANIFEST_H
#define STORAGE_BACKUP_MANIFEST_H

#include "storage/backup/data_files.h"

#define MANIFEST_FILE "millrace.backup"

/* All functions block, and return 0 or -errno. */

/* Create and sync the manifest of `dir`. */
int manifest_write(const struct data_files *files, struct disk *disk, const char *dir) MUST_CHECK;
/* Compare `dir` with its manifest. Reads the checkpoints, the write-ahead log and the plugins, but
 * checks only the sizes of segments, which are verified when clients read them. -EUCLEAN: there is
 * a difference. After any error *ret_why says what is wrong; the caller frees it. */
int manifest_verify(struct disk *disk, const char *dir, char **ret_why) MUST_CHECK;
/* Compare the sizes and hashes of `files` with the manifest of `dir`. Errors are as above. */
int manifest_compare(
    const struct data_files *files, struct disk *disk, const char *dir, char **ret_why) MUST_CHECK;

#endif

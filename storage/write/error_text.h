/* error_text.h - describes why the storage has refused a commit. */
#ifndef STORAGE_ERROR_TEXT_H
#define STORAGE_ERROR_TEXT_H

struct storage;

/* Return the text for an error of log_commit. For -ENOSPC it names what has run out: the disk, a
 * quota, the limit of data in memory, and so on. The text is never freed. */
const char *storage_error_text(const struct storage *storage, int status);

#endif

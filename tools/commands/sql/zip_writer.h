/* zip_writer.h - writes a ZIP archive of less than 4 GiB without seeking. */
#ifndef TOOLS_COMMANDS_SQL_ZIP_WRITER_H
#define TOOLS_COMMANDS_SQL_ZIP_WRITER_H

#include "protocol/base/bytes.h"

struct zip_writer;

/* `write` gets the bytes of the archive. */
struct zip_writer *zip_writer_create(
    void (*write)(void *context, struct bytes data), void *context);
void zip_writer_destroy(struct zip_writer *zip);

/* End the present file, and begin another. An archive has less than 65,535 files. */
void zip_writer_begin(struct zip_writer *zip, const char *name);
/* Append to the present file. Returns 0, or -EFBIG if the files have too many bytes together. */
int zip_writer_add(struct zip_writer *zip, struct bytes data) MUST_CHECK;
/* End the present file and the archive. */
void zip_writer_finish(struct zip_writer *zip);

#endif

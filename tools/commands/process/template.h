/* template.h - writes the directory of a new processor, for `millrace process new`. */
#ifndef TOOLS_COMMANDS_PROCESS_TEMPLATE_H
#define TOOLS_COMMANDS_PROCESS_TEMPLATE_H

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

enum { TEMPLATE_NAME_MAX = 60 };

/* Check that `name` has 1 to TEMPLATE_NAME_MAX characters of [a-z0-9_-] and begins with a letter.
 * Such a name is valid for a file, a topic and a processor. Returns 0 or -EINVAL. */
int template_check_name(const char *name) MUST_CHECK;
/* Write the files into `directory`, which is created if needed. Returns 0 or -errno. If one of the
 * files exists already, returns -EEXIST and writes nothing. After an error, `failed_path` has the
 * path that caused it; free it with out_done. */
int template_write(const char *directory, const char *name, struct out *failed_path) MUST_CHECK;

#endif

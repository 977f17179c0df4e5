/*
 * declarations.h - sends what a plugin declares from its worker process to the broker.
 *
 * The broker gets a mr_module of its own, made from bytes that it does not trust. The callbacks of
 * this module are stubs that always fail, because the plugin's code is in the worker process.
 */
#ifndef PROCESSORS_ISOLATION_DECLARATIONS_H
#define PROCESSORS_ISOLATION_DECLARATIONS_H

#include "processors/include/millrace/processor.h"
#include "protocol/base/arena.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

/* Append the declarations of a module, which must have passed module_check. */
void declarations_write(const mr_module *module, struct out *out);
/* Build a module in the arena. Returns -EBADMSG if the bytes are malformed or need more memory than
 * the arena may have. The caller must check the result with module_check. */
int declarations_read(struct bytes bytes, struct arena *arena, const mr_module **ret) MUST_CHECK;

#endif

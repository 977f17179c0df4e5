/*
 * Says whether allocations begin with a header (mem.c). libmillrace overrides this weak default
 * with true.
 *
 * The definition is in a separate file, because clang inlines the value of a constant that it sees,
 * even if the constant is weak.
 */
#include "protocol/base/scope.h"

__attribute__((weak)) const bool mem_has_headers = false;

/*
 * rocksdb_library.h - loads RocksDB when the first state goes to disk. Linking it would cost every
 * start of every program time and memory: see README.md.
 */
#ifndef PROCESSORS_STATE_DISK_ROCKSDB_LIBRARY_H
#define PROCESSORS_STATE_DISK_ROCKSDB_LIBRARY_H

#include <rocksdb/c.h>
#include <stddef.h>

#include "protocol/base/check.h"

#define ROCKSDB_FUNCTIONS(F)                                                                       \
    F(rocksdb_close)                                                                               \
    F(rocksdb_create_iterator)                                                                     \
    F(rocksdb_envoptions_create)                                                                   \
    F(rocksdb_envoptions_destroy)                                                                  \
    F(rocksdb_free)                                                                                \
    F(rocksdb_get_options_from_string)                                                             \
    F(rocksdb_get_pinned)                                                                          \
    F(rocksdb_ingest_external_file)                                                                \
    F(rocksdb_ingestexternalfileoptions_create)                                                    \
    F(rocksdb_ingestexternalfileoptions_destroy)                                                   \
    F(rocksdb_ingestexternalfileoptions_set_move_files)                                            \
    F(rocksdb_iter_destroy)                                                                        \
    F(rocksdb_iter_get_error)                                                                      \
    F(rocksdb_iter_key)                                                                            \
    F(rocksdb_iter_next)                                                                           \
    F(rocksdb_iter_prev)                                                                           \
    F(rocksdb_iter_seek)                                                                           \
    F(rocksdb_iter_seek_to_last)                                                                   \
    F(rocksdb_iter_valid)                                                                          \
    F(rocksdb_iter_value)                                                                          \
    F(rocksdb_open)                                                                                \
    F(rocksdb_options_create)                                                                      \
    F(rocksdb_options_destroy)                                                                     \
    F(rocksdb_pinnableslice_destroy)                                                               \
    F(rocksdb_pinnableslice_value)                                                                 \
    F(rocksdb_property_int)                                                                        \
    F(rocksdb_property_value)                                                                      \
    F(rocksdb_readoptions_create)                                                                  \
    F(rocksdb_readoptions_destroy)                                                                 \
    F(rocksdb_readoptions_set_iterate_lower_bound)                                                 \
    F(rocksdb_readoptions_set_iterate_upper_bound)                                                 \
    F(rocksdb_sstfilewriter_create)                                                                \
    F(rocksdb_sstfilewriter_delete)                                                                \
    F(rocksdb_sstfilewriter_delete_range)                                                          \
    F(rocksdb_sstfilewriter_destroy)                                                               \
    F(rocksdb_sstfilewriter_finish)                                                                \
    F(rocksdb_sstfilewriter_open)                                                                  \
    F(rocksdb_sstfilewriter_put)

struct rocksdb_library {
#define ROCKSDB_MEMBER(name) __typeof__(name) *(name);
    ROCKSDB_FUNCTIONS(ROCKSDB_MEMBER)
#undef ROCKSDB_MEMBER
};

/* Load the library, which stays loaded. Returns 0, or -ENOPKG with a message in `error`. */
int rocksdb_library_load(struct rocksdb_library *ret, char *error, size_t error_size) MUST_CHECK;

#endif

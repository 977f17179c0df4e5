/*
 * durability_rules.h - names the syncs, orderings and checks without which storage could lose data.
 *
 * In the code each rule is a condition DURABILITY_RULE(NAME), which is always true in the product.
 * The test program tests/sim/storage/sim_mutants.c (built with MILLRACE_MUTANTS) turns off one rule
 * at a time and expects that other tests then fail. When you add a sync, an ordering or a check,
 * add a rule. If no test fails without it, add a test or remove the code.
 *
 * The following have no rule, because no data is lost without them:
 *  - The syncs of a footer: it can be built again from its segment.
 *  - The check that a WAL record has the LSN of its position: the hash chain of the headers also
 *    finds a misplaced record.
 *  - The second copy of a WAL file's header: if the first write of a file is torn, nothing in the
 *    file was acknowledged. The copy only avoids a false report of damage when a bit flips.
 *  - The rule that write-back copies only what the WAL has written: recovery truncates each segment
 *    to the size in its metadata, which removes bytes that were copied too early.
 *  - The stop of the broker after a failed write to a segment: unlike a failed sync, a failed write
 *    could be repeated.
 *  - The wait of write batches for the record that each start appends: the first write of the log
 *    is a durable write and contains this record.
 */
#ifndef STORAGE_WAL_DURABILITY_RULES_H
#define STORAGE_WAL_DURABILITY_RULES_H

#include <stdbool.h>

#define DURABILITY_RULES(X)                                                                        \
    /* rules for writing the write-ahead log */                                                    \
    X(WAL_WRITE_DURABLE, "a write counts as durable only if it was a durable write")               \
    X(WAL_DURABLE_ALONE, "a durable write does not make earlier unsynced writes durable")          \
    X(WAL_SYNC, "unsynced bytes are synced before they count as durable")                          \
    X(WAL_SYNC_EVERY_FILE, "a sync covers every file with unsynced bytes")                         \
    X(WAL_WRITE_FAILS, "a failed write stops the broker")                                          \
    X(WAL_SYNC_FAILS, "a failed sync stops the broker")                                            \
    X(WAL_RING_RELEASED, "the ring is not overwritten before it is released")                      \
    X(WAL_MARK, "an idle log records its durable position")                                        \
    X(WAL_PREPARE_ZEROS, "a file that seems unused is checked for zeros before use")               \
    /* rules for recovering the write-ahead log at a start */                                      \
    X(WAL_OPEN_SYNC, "files are synced before they are read")                                      \
    X(WAL_OPEN_DIR_SYNC, "the directory is synced before the files are read")                      \
    X(WAL_REWRITE, "pages that a failed sync left in the page cache are written again")            \
    X(WAL_CREATE_SYNC, "the first file is synced")                                                 \
    X(WAL_CREATE_DIR_SYNC, "the directory entry of the first file is synced")                      \
    X(WAL_PREPARE_DIR_SYNC, "the directory entry of each further file is synced before its use")   \
    X(WAL_HOLES, "a missing file is damage")                                                       \
    X(WAL_FILE_HEADER_CRC, "the checksum of a file header is checked")                             \
    X(WAL_HEADER_CRC, "the checksum of a record header is checked")                                \
    X(WAL_CHAIN, "a record is valid only after the record it was written after")                   \
    X(WAL_PAYLOAD_CRC, "the checksum of a payload is checked")                                     \
    X(WAL_PAYLOAD_CHECK, "the part of a payload without that checksum is checked by its own")      \
    X(WAL_GROUP_WHOLE, "a group is replayed only if it is complete")                               \
    X(WAL_RESUME_FITS, "a new history continues only at the end that it names")                    \
    X(WAL_DAMAGE, "a record missing below a known durable position is damage, not a torn tail")    \
    X(WAL_SEARCH, "all files are searched for that durable position")                              \
    X(WAL_BOOT, "without a restart of the machine, a record missing before a later one is damage") \
    X(WAL_BOOT_FORGET, "... unless the disk had an error")                                         \
    X(WAL_BOUNDARY, "at the end of a file, that file decides which history the next one has")      \
    /* checkpoints */                                                                              \
    X(SLOT_SYNC, "a checkpoint is synced before the log is recycled")                              \
    X(SLOT_DIR_SYNC, "the directory entry of a new checkpoint file is synced")                     \
    X(SLOT_IN_TURN, "the newest valid checkpoint is never overwritten")                            \
    X(SLOT_REWRITE, "the newest checkpoint is rewritten and synced before it is used at start")    \
    X(SLOT_HEADER_CRC, "the checksum of a checkpoint's header is checked")                         \
    X(SLOT_BODY_CRC, "the checksum of a checkpoint's body is checked")                             \
    X(SLOT_FAILS, "a checkpoint that could not be written does not count")                         \
    X(RECYCLE_AFTER_SLOT, "the log is recycled after the checkpoint is durable")                   \
    X(CHECKPOINT_DURABLE, "a checkpoint ends at or below the durable position of the log")         \
    X(CHECKPOINT_WRITTEN_BACK,                                                                     \
        "... and at or below the position that is written back to segments")                       \
    X(SEGMENT_SYNC, "segments are synced before the checkpoint")                                   \
    X(SEGMENT_DIR_SYNC, "directory entries of segments are synced before the checkpoint")          \
    X(SYNC_ALL, "... or the whole file system is synced instead")                                  \
    X(ROOT_SYNC, "entries of new log directories are synced before the checkpoint")                \
    X(SEGMENT_SYNC_FAILS, "a failed sync of a segment stops the broker")                           \
    X(TRANSIENT_SYNC, "a segment file that is not kept open is synced before it is closed")        \
    X(TRANSIENT_DIR_SYNC, "its directory entry is synced, too")                                    \
    /* write batches and readers */                                                                \
    X(PUT_DURABLE, "a put is durable before it is acknowledged")                                   \
    X(FSYNC_DURABLE, "with durability `fsync`, records are durable before they are acknowledged")  \
    X(INTERVAL_DURABLE, "with durability `interval`, records are durable after the interval")      \
    X(WRITE_BATCH_DURABLE,                                                                         \
        "a write batch that must be durable does not end when it is only written")                 \
    X(VISIBLE_DURABLE, "records that must be durable are not visible when they are only written")  \
    X(EPOCH_RAISED, "leader epochs are raised after an unclean stop")                              \
    X(READ_CRC, "record batches not verified since the start are verified when they are read")     \
    X(READ_EPOCH, "... and must have the leader epoch of their offset")                            \
    X(READ_EXTENT, "... and in a sealed segment the hash in its footer")                           \
    X(LARGE_SYNC, "a large batch is synced before the log refers to it")                           \
    X(LARGE_DIR_SYNC, "the directory entry of its file is synced, too")                            \
    X(LARGE_ROOT_SYNC, "... and the entry of that directory")                                      \
    /* compaction */                                                                               \
    X(CLEAN_SYNC, "a compacted segment is synced before it replaces others")                       \
    X(CLEAN_DIR_SYNC, "its directory entry is synced, too")                                        \
    X(CLEAN_CHECK, "the log cleaner verifies each record batch and the hash of each segment")      \
    X(CLEAN_SEALED_ONLY, "only segments that a checkpoint names as sealed are compacted")          \
    X(CLEAN_STABLE, "records above the last stable offset are not compacted")                      \
    X(CLEAN_NAME_NEW, "a compacted segment gets a file name that was not used since the start")    \
    X(CLEAN_HORIZON, "a tombstone is kept for delete.retention.ms")                                \
    /* the data directory */                                                                       \
    X(PARENT_SYNC, "the directory entry of a new data directory is synced")                        \
    X(MADE_DIR_SYNC, "a new data directory is synced before its format file exists")               \
    X(FORMAT_SYNC, "the format file is synced")                                                    \
    X(FORMAT_DIR_SYNC, "its directory entry is synced, too")                                       \
    X(FORMAT_REWRITE, "the format file is rewritten and synced at each start")                     \
    X(START_DIR_SYNC, "the data directory is synced at start, before its files are used")          \
    X(REMOVAL_DURABLE, "a file is removed after the change that made it obsolete is durable")      \
    X(REMOVAL_BLOCKS, "a file name is not reused while its old file is being removed")

#ifdef MILLRACE_MUTANTS
#define DURABILITY_RULE_NAME(name, text) DURABILITY_RULE_##name,
enum durability_rule { DURABILITY_RULES(DURABILITY_RULE_NAME) DURABILITY_RULE_COUNT };
#undef DURABILITY_RULE_NAME
/* Returns false for the rule that is turned off. Defined by the test program. */
bool durability_rule_applies(enum durability_rule rule);
#define DURABILITY_RULE(name) durability_rule_applies(DURABILITY_RULE_##name)
#else
#define DURABILITY_RULE(name) true
#endif

#endif

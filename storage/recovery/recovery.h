/*
 * recovery.h - opens a data directory: loads the newest checkpoint and replays the write-ahead log.
 * Only for files in storage/.
 *
 *     DIR/lock             locked while a process uses the directory
 *     DIR/millrace.format  STORAGE_FORMAT and a newline. This file is created last, so a directory
 *                          without it is new
 *     DIR/millrace.backup  only in a backup before its first start (manifest.h)
 *     DIR/meta.a, meta.b   checkpoints (checkpoint_file.h)
 *     DIR/wal/             the write-ahead log (wal.h)
 *     DIR/reserve          a file that keeps disk space free for emergencies (reserve.h)
 *     DIR/<topic>-<partition>/<20 digits>.log   segments (segment.h)
 *     DIR/<topic>-<partition>/<20 digits>.idx   their footers (footer.h)
 */
#ifndef STORAGE_RECOVERY_RECOVERY_H
#define STORAGE_RECOVERY_RECOVERY_H

#include "protocol/base/check.h"

struct storage;
struct wal_events;

/*
 * The format of the data directory. A start reads all older formats and upgrades the directory.
 *   2  checkpoints contain transactions
 *   3  segment metadata has flags and a digest; sealed segments have a footer (footer.h)
 *   4  entries of the key-value store have the lsn of their last change
 *   5  committed offsets may have an expiry time
 *   6  offsets committed by a transaction have the LSN of their TxnOffsetCommit. Versions with this
 *      format wrote 5 into millrace.format
 *   7  write-ahead files may replace others (wal_format.h), and records refer to large batches
 *   8  stored SQL has the current dialect, unless it has a hint; queries have new kinds of state
 */
#define STORAGE_FORMAT 8

/* Open the data directory and recover its state. Blocks. Returns and logs the errors of
 * storage_open. */
int recovery_run(struct storage *storage, const struct wal_events *events) MUST_CHECK;

#endif

/*
 * measures.h - storage figures for the broker's metrics, besides the counters in struct
 * storage_stats.
 */
#ifndef STORAGE_MEASURES_H
#define STORAGE_MEASURES_H

#include <stdint.h>

#include "protocol/base/histogram.h"

struct storage;

struct storage_measures {
    /* Positions in the write-ahead log, in bytes since the data directory was created (wal.h). */
    uint64_t appended, written, durable, released;
    uint64_t disk_size, disk_free; /* bytes in the data's file system; 0: unknown */
    /* Latency histograms. The pointers are valid until storage_destroy. */
    const struct histogram *sync;   /* durable writes and syncs of the write-ahead log */
    const struct histogram *commit; /* time until a request for durability is met */
};
struct storage_measures storage_measure(const struct storage *storage);

#endif

/*
 * search.h - finds records of a topic, forwards or backwards, in the order of their timestamps.
 *
 * A search ends when it has enough records, at the end of the partitions, or when it has read for
 * SEARCH_MS or has read SEARCH_SIZE_MAX bytes. It then knows where the next search can go on.
 */
#ifndef TOOLS_CONSOLE_ROUTES_SEARCH_H
#define TOOLS_CONSOLE_ROUTES_SEARCH_H

#include "tools/console/reader.h"

enum { SEARCH_MS = 2000, SEARCH_SIZE_MAX = 16 * 1024 * 1024 };

/* The range of offsets to search in one partition. After the search, the range has only the offsets
 * that remain for the next search. */
struct search_part {
    int32_t id;
    int64_t low, high; /* from `low` to before `high` */
    /* the rest is for search.c */
    int64_t from, until; /* the window that is being read, or was read last */
    rd_kafka_message_t **found;
    size_t first, last, capacity; /* found[first..last) is not returned yet */
    bool reading;
};

struct search {
    /* The caller sets these. */
    const char *topic;
    struct search_part *parts;
    size_t part_count;
    bool backwards;
    size_t limit;            /* how many records to return */
    int64_t until_ms;        /* skip records with a later timestamp; INT64_MAX: none */
    struct bytes key, value; /* text that key and value must contain; null: anything */
    /* The result. */
    rd_kafka_message_t **records;
    size_t count;
    int64_t scanned; /* number of records that were read */
    /* the rest is for search.c */
    struct readers *readers;
    struct console_reader *reader;
    rd_kafka_topic_t *handle;
    rd_kafka_queue_t *queue;
    size_t reading;       /* number of partitions that are being read */
    bool progress;        /* a window has been read to its end */
    int64_t window;       /* number of offsets to read from a partition at once */
    int64_t size, end_ms; /* bytes read, and the time limit */
    int64_t latest_ms;    /* when the search fails if no record has arrived */
    rd_kafka_resp_err_t error;
};

/* Run the search. Returns an error if a partition cannot be read. */
rd_kafka_resp_err_t search_run(struct search *search, struct readers *readers) MUST_CHECK;
/* Free the result. search_run must have been called, or the result must be zeroed. */
void search_done(struct search *search);

#endif

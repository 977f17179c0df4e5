/* sql_test.h - runs queries over records in memory. */
#ifndef TESTS_UNIT_PROCESSORS_SQL_SQL_TEST_H
#define TESTS_UNIT_PROCESSORS_SQL_SQL_TEST_H

#include "processors/sql/adhoc/run.h"
#include "protocol/base/arena.h"

enum { SQL_TEST_TOPICS = 8, SQL_TEST_PARTITIONS = 4 };

/* Topics in memory, and the source that reads them. */
struct sql_topics {
    struct sql_source source;
    struct sql_topic {
        char name[64];
        struct out partitions[SQL_TEST_PARTITIONS]; /* record batches */
        size_t *places[SQL_TEST_PARTITIONS];        /* where the batch of each offset begins */
        size_t capacities[SQL_TEST_PARTITIONS];
        int64_t ends[SQL_TEST_PARTITIONS];
        size_t partition_count;
    } topics[SQL_TEST_TOPICS];
    size_t count;
};
void sql_topics_init(struct sql_topics *topics);
void sql_topics_done(struct sql_topics *topics);
/* Append a record. The topic is created if it is missing. NULL: a null key or value. */
void sql_topics_add(struct sql_topics *topics, const char *name, int partition, int64_t ts,
    const char *key, const char *value);
void sql_topics_add_bytes(struct sql_topics *topics, const char *topic, int partition, int64_t ts,
    struct bytes key, struct bytes value);

/* Run a script of declarations and one SELECT. Returns its rows as text, "a|b" and a newline for
 * each, or "error: ..."; NULL is written as NULL. Free it with mem_free. `memory`: 0 for the
 * default. */
char *sql_test_select(
    const struct sql_topics *topics, const char *text, enum sql_engine engine, size_t memory);
/* Put the lines of a result in order, because the rows can come in any order. */
void sql_test_sort(char *rows);

enum sql_test_form {
    FORM_RECORDS, /* all records that the query writes */
    FORM_TABLE,   /* the newest record of each key, in the order of the keys */
};
/* Run the continuous queries of a script over the topics, from their start to their end. Returns
 * what they write, "topic key value" and a newline for each record, or "error: ...". Free it with
 * mem_free. */
char *sql_test_live(const struct sql_topics *topics, const char *script, enum sql_test_form form);
/* The same, but add the records to other topics. Returns NULL, or "error: ...". */
char *sql_test_live_to(
    const struct sql_topics *topics, const char *script, struct sql_topics *written);

#endif

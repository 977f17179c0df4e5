/* infer.h - finds the columns of a topic in its newest records. */
#ifndef SQL_INFER_H
#define SQL_INFER_H

#include "processors/sql/adhoc/source.h"
#include "processors/sql/language/syntax.h"

enum {
    INFER_RECORDS = 1000,          /* limit of records sampled per partition */
    INFER_RECORDS_PER_MISFIT = 10, /* if more than one of these is no JSON object, all are texts */
};

/* Call `each` for the non-null values of the newest records in all partitions. Returns 0, -ENOENT
 * if there is no such topic, or another error of the source. */
int sql_each_newest(const struct sql_source *source, struct bytes topic,
    void (*each)(void *context, struct bytes value, int64_t ts), void *context) MUST_CHECK;
/* Check that CREATE STREAM name FROM TOPIC can infer its columns from JSON records. Append its
 * properties except the topic and the format, each after a comma. Returns false on an error. */
bool sql_infer_properties(
    const struct sql_statement *statement, struct out *ret, struct sql_error *error);
/* Append the statement that declares a stream over the topic: CREATE STREAM name (columns) WITH
 * (...). `properties`: see sql_infer_properties; or null. Returns 0, -ENOENT (there is no such
 * topic), -ENODATA (it has no records) or another error of the source. */
int sql_infer(const struct sql_source *source, struct bytes topic, struct bytes name,
    struct bytes properties, struct out *ret) MUST_CHECK;

#endif

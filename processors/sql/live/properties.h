/* properties.h - what the properties of a continuous query mean for its keys and times. */
#ifndef SQL_PROPERTIES_H
#define SQL_PROPERTIES_H

#include "processors/sql/live/task.h"

/* Check that the query's keys can have the key_format of its output. */
void live_check_key_format(const struct live_query *query, struct sql_error *error);
/* Append the key with these columns to task->key. Returns false if it is null. If the output's
 * format can't have the key, the frame fails. */
bool live_encode_key(struct live_task *task, struct sql_row key);
/* If the key columns of the output are to be taken from the result row, write them to task->key as
 * live_encode_key does, and return true. */
bool live_key_from_row(struct live_task *task, const struct sql_value *row, bool *ret_has_key);

/* Prepare to compute the times of written records. Returns NULL without the property timestamp. */
struct live_stamp *live_stamp_create(const struct live_query *query);
/* Accepts NULL. */
void live_stamp_destroy(struct live_stamp *stamp);
/* Set task->stamp_ms to the time that a result row has, or fail the frame. */
void live_stamp_row(struct live_task *task, const struct sql_value *row);

#endif

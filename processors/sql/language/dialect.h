/* dialect.h - the hints that keep the meaning and the plan of a stored statement: SQL_DIALECT_7 for
 * those of format 7 or earlier, and the numbers of a query's tasks and partitions. */
#ifndef SQL_DIALECT_H
#define SQL_DIALECT_H

#include "processors/sql/language/token.h"

/* Return whether the text of a statement begins with the hint. */
bool sql_is_dialect_7(struct bytes statement);
/* Return a script with the hint before each statement that lacks it. Free it with mem_free. */
char *sql_in_dialect_7(struct bytes script);

/* Append the hint that the next statement runs in this number of tasks. To the parser, it is a
 * comment. */
void sql_tasks_hint_write(struct out *out, int32_t tasks);
/* Return the number in the hint that a statement begins with, and remove the hint. Returns 0 if
 * there is none. */
int32_t sql_tasks_hint_take(struct bytes *statement);

/* Append the hint of the tasks, which also says over how many partitions of its result the query
 * spreads its keys. With 0, the broker is to fill in those that the topic has. */
void sql_partitions_hint_write(struct out *out, int32_t tasks, int32_t partitions);
/* Return the partitions in the hint that a statement begins with; -1 if it has none. */
int32_t sql_partitions_hint(struct bytes statement);

#endif

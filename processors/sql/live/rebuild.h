/* rebuild.h - writes the statement that builds a changed query beside the running one. */
#ifndef SQL_REBUILD_H
#define SQL_REBUILD_H

#include "processors/sql/live/script.h"

/* Append the last query of a valid script, which is a CREATE ... AS SELECT, with another name, and
 * with another topic if it names one; and the statement that lets it replace the running query. */
void live_rebuild_write(struct out *out, const struct sql_script *script);

#endif

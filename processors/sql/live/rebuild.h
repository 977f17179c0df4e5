/* rebuild.h - writes the statement that builds a changed query beside the running one. */
#ifndef SQL_REBUILD_H
#define SQL_REBUILD_H

#include "processors/sql/live/script.h"

/* Append the statements that rebuild a query beside the running one. The first is the valid
 * script's last query, a CREATE ... AS SELECT, with a new name and, if it names a topic, a new
 * topic. The second lets the new query replace the running one. */
void live_rebuild_write(struct out *out, const struct sql_script *script);

#endif

/*
 * follow.h - SELECT ... EMIT CHANGES: a temporary continuous query, whose results a cursor reads.
 *
 * The query writes to a topic of its own. When the cursor is closed, the query and the topic are
 * deleted; after a crash, this happens at the next start.
 */
#ifndef BROKER_SQL_FOLLOW_H
#define BROKER_SQL_FOLLOW_H

#include "broker/sql/service.h"

#define SQL_FOLLOW_PREFIX "_select-"

struct follow {
    char name[SQL_FOLLOW_NAME_SIZE]; /* of the query, its processor and its topic */
    int64_t position;                /* offset of the next row */
    int64_t page_end;                /* the current page ends before this offset */
    bool limited; /* the query has LIMIT; `left` counts the rows still to return */
    uint64_t left;
    struct sql_script script; /* the declaration of the query's output */
};

/* Start the query that a worker has made of a SELECT, and open a cursor for it. */
void sql_follow_open(struct sql_service *service, struct sql_call *call);
/* Choose the rows of the next page. Returns false if there are no new ones. */
bool sql_follow_ready(const struct sql_service *service, struct follow *follow);
/* Return the SELECT that reads the records of the page. The caller closes it. */
struct sql_execution *sql_follow_select(
    const struct sql_service *service, const struct follow *follow);
/* Append the row of a record, as a JSON array. A row that was deleted has only the columns of its
 * key. */
void sql_follow_row(
    struct follow *follow, const struct sql_value *values, bool as_text, struct out *out);
/* Return the error of the query, or NULL while it runs. Valid until the next turn of the loop. */
const char *sql_follow_error(const struct sql_service *service, const struct follow *follow);
/* Delete the temporary query and its topic. */
void sql_follow_close(struct sql_service *service, struct follow *follow);
void sql_follow_free(struct follow *follow);
/* Delete the temporary queries and topics that a crash has left. */
void sql_follow_clean(struct sql_service *service);

#endif

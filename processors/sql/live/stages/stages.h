/*
 * stages.h - runs a continuous query as a tree of stages, within one processor.
 *
 * This is for the queries that plan.h can't run: those over subqueries, joins by ranges of times,
 * LAG and so on. Each record passes through all stages, inputs first. A stage turns the rows that
 * its inputs have added and retracted into such rows of its own, and the last ones are written.
 * All state is in the store `state`; event timers delete it when it can't be needed any more.
 *
 * stage.h has what the stages share, and each kind of stage has a file.
 */
#ifndef SQL_STAGES_H
#define SQL_STAGES_H

#include "processors/sql/live/task.h"

enum { STAGE_STORE = 0 }; /* the index of the store `state` */

/* A topic that the stages read. Its index is that of the processor's input. */
struct stage_topic {
    const struct sql_from *from; /* the first relation over it */
    uint32_t flags;              /* MR_IN_* */
};

struct stage_plan {
    struct stage **stages; /* each comes after its inputs; the last one has the result */
    size_t count;
    struct stage_topic *topics;
    size_t topic_count;
    size_t timer_count;   /* stages that set timers */
    bool waits;           /* a stage holds rows back until a timer fires */
    size_t aggregate_max; /* the greatest number of aggregates of a stage */
    struct bytes shape;   /* everything that determines the state */
};

/* Plan a bound query, and set query->stages and the parts of query->plan that describe the output.
 * query->output must be set. Returns false, with an error, if the query can't run continuously. */
bool stages_plan(struct arena *arena, const struct sql_statement *statement,
    struct live_query *query, struct sql_error *error);
/* Return a sentence about a stage, for EXPLAIN. */
const char *stages_explain(const struct stage_plan *plan, size_t index);

/* Call sql_check_lookups for each table whose rows are looked up by the bytes of their keys. */
int stages_check_lookups(const struct live_query *query, char *error, size_t error_size);
struct stage_run *stages_create(struct live_task *task);
/* Free what a task keeps for its stages, which may be NULL. */
void stages_destroy(struct stage_run *run);
/* Process task->current, or a timer. Both return an MR_* verdict. */
int stages_record(struct stage_run *run, const struct sql_record *record);
int stages_timer(struct stage_run *run, const mr_timer *timer);

#endif

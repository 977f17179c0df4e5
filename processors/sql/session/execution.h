/*
 * execution.h - executes one statement, for the broker and for `millrace sql -b`.
 *
 * The caller supplies a catalog and a source. No function uses both, so the functions that block on
 * the source can run on another thread. An execution never modifies the catalog or the source. Its
 * state says what the caller must do next.
 *
 *     sql_execution_open        parse
 *     sql_execution_resolve     look up the names in the catalog; never uses the source
 *     sql_execution_fetch       in the state EXECUTION_FETCH; blocks
 *     sql_execution_bind        in the state EXECUTION_SELECT, before sql_run_next; blocks
 *     sql_execution_close
 */
#ifndef PROCESSORS_SQL_SESSION_EXECUTION_H
#define PROCESSORS_SQL_SESSION_EXECUTION_H

#include "processors/sql/adhoc/run.h"
#include "processors/sql/catalog/catalog.h"
#include "processors/sql/live/script.h"

enum sql_execution_state {
    /* The caller must execute the statement: it drops an entry, or needs a broker. */
    EXECUTION_CALLER,
    EXECUTION_FAILED,   /* see `status` and `error` */
    EXECUTION_FETCH,    /* call sql_execution_fetch to get a topic's columns or a schema */
    EXECUTION_SELECT,   /* its rows come from an ad-hoc query */
    EXECUTION_DECLARED, /* the caller must put `declaration` into its catalog */
    EXECUTION_ANSWERED, /* the result is `message`, and `rows` if there are `columns` */
};

struct sql_execution {
    enum sql_execution_state state;
    const struct sql_statement *statement; /* NULL after a syntax error */
    struct bytes text;                     /* of the statement, without its semicolon */
    /* Why it has failed. The place in `error` is one in the text of sql_execution_open.
     *     -EINVAL   the statement is wrong
     *     -ENOENT   `topic` does not exist
     *     -ENODATA  the topic or the registry has no schema that fits the statement
     *     -EEXIST   the registry has a schema that is not compatible
     *     -EIO      the topic, the registry or the catalog can't be read */
    int status;
    struct sql_error error;
    struct bytes topic;     /* the topic whose records give the columns, or null */
    struct out declaration; /* a CREATE's declaration, or those that a SELECT reads */
    bool inferred;          /* the columns of `declaration` were found in records */
    const char *columns;    /* as page.h writes them; or NULL */
    struct out rows, message;
    const struct sql_from **files; /* csv() and the like, which sql_execution_bind has met */
    size_t file_count;
    struct out warning;       /* what a user should know about how these files are read */
    struct sql_script script; /* declares what a SELECT reads or a statement writes */

    /* ---- private ---- */
    struct arena arena;
    char *copy; /* copy of the text given to sql_execution_open */
    struct sql_query *query;
    struct out properties; /* see sql_infer_properties */
    bool has_topic, has_script;
};

/* Parse a statement. The execution keeps a copy of the text. */
struct sql_execution *sql_execution_open(struct bytes text);
/* Free the execution, which may be NULL. Call sql_run_done first. */
void sql_execution_close(struct sql_execution *execution);
/* Execute the statement as far as is possible with only the catalog. */
void sql_execution_resolve(struct sql_execution *execution, const struct sql_catalog *catalog);
/* Instead of sql_execution_resolve: treat the query of INSERT INTO ... SELECT as one that ends. */
void sql_execution_select(struct sql_execution *execution, const struct sql_catalog *catalog);
/* Read records or ask the registry, and move to the next state. `cancel` may be NULL; see
 * registry_cancel_by. */
void sql_execution_fetch(
    struct sql_execution *execution, const struct sql_source *source, const atomic_bool *cancel);
/* Bind the query, and set run->query and run->arena. Reads the files that the query names, with
 * run->source. Returns false if the execution has failed. */
bool sql_execution_bind(struct sql_execution *execution, struct sql_run *run);
/* Prepare to write records: read the declaration of the target stream or table into `script`. If
 * its schema is in a registry, the state becomes EXECUTION_FETCH, and returns to EXECUTION_CALLER
 * after the fetch. Only the first call has an effect. Returns whether the state is
 * EXECUTION_CALLER. */
bool sql_execution_write(struct sql_execution *execution, struct bytes declaration);
/* Complete the answer of EXPLAIN with the tasks of a continuous query. Unlike the other functions,
 * this one uses both the catalog and the source. */
void sql_execution_explain_tasks(struct sql_execution *execution, const struct sql_catalog *catalog,
    const struct sql_source *source);

#endif

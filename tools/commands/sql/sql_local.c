/* sql_local.c - executes statements in this process, over any Kafka cluster. See sql.h. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "processors/sql/language/words.h"
#include "processors/sql/session/execution.h"
#include "processors/sql/session/page.h"
#include "protocol/base/mem.h"
#include "storage/platform/clock.h"
#include "tools/commands/sql/sql.h"
#include "tools/commands/sql/sql_kafka.h"

struct declaration {
    char *name, *text;
};

struct local_backend {
    struct sql_backend backend;
    struct sql_kafka kafka;
    struct declaration *declarations; /* valid until the command ends */
    size_t count, capacity;
};

/* ---- the catalog ----------------------------------------------------------------------------- */

static struct declaration *find(const struct local_backend *local, struct bytes name)
{
    for (size_t i = 0; i < local->count; i++) {
        if (word_equal(name, local->declarations[i].name))
            return &local->declarations[i];
    }
    return NULL;
}

static bool find_entry(void *context, struct bytes name, struct sql_entry *ret)
{
    const struct declaration *found = find(context, name);
    if (found)
        *ret = (struct sql_entry){ .name = mem_strdup(found->name),
            .declaration = mem_strdup(found->text),
            .query = mem_strdup(""),
            .processor = mem_strdup("") };
    return found;
}

static bool has_topic(void *context, struct bytes name)
{
    struct local_backend *local = context;
    return sql_kafka_has(&local->kafka, name);
}

static void each_name(void *context, void (*offer)(void *user, const char *name), void *user)
{
    struct local_backend *local = context;
    for (size_t i = 0; i < local->count; i++)
        offer(user, local->declarations[i].name);
    sql_kafka_each(&local->kafka, offer, user);
}

static void declare(
    struct local_backend *local, const struct sql_execution *execution, struct sql_printer *printer)
{
    struct bytes name = execution->statement->name;
    struct declaration *declaration = find(local, name);
    if (!declaration) {
        mem_grow(local->declarations, &local->capacity, local->count + 1);
        declaration = &local->declarations[local->count++];
        declaration->name = mem_strndup((const char *)name.data, name.len);
    } else {
        mem_free(declaration->text);
    }
    declaration->text =
        mem_strndup((const char *)execution->declaration.data, execution->declaration.len);
    if (execution->inferred)
        sql_print_message(printer, declaration->text);
}

static void drop(
    struct local_backend *local, const struct sql_statement *statement, struct sql_error *error)
{
    struct declaration *declaration = find(local, statement->name);
    if (declaration) {
        mem_free(declaration->name);
        mem_free(declaration->text);
        *declaration = local->declarations[--local->count];
    } else if (!statement->if_exists) {
        sql_fail(error, statement->name_place.at, statement->name_place.end,
            "there is no such stream or table");
    }
}

/* ---- SELECT ---------------------------------------------------------------------------------- */

struct selecting {
    struct sql_printer *printer;
    struct sql_run run;
    struct out row;
    int done[2]; /* a pipe that is closed when the query has ended */
    int status;
};

static bool print_row(void *context, const struct sql_value *values)
{
    struct selecting *selecting = context;
    const struct sql_query *query = selecting->run.query;
    selecting->row.len = 0;
    out_text(&selecting->row, "[");
    sql_page_row(&selecting->row, query->columns, values, query->column_count, false);
    out_text(&selecting->row, "]");
    if (!sql_print_rows(selecting->printer, bytes_of(selecting->row.data, selecting->row.len)))
        atomic_store(&selecting->run.cancelled, true);
    return true;
}

static void *run_query(void *context)
{
    struct selecting *selecting = context;
    do
        selecting->status = sql_run_next(&selecting->run);
    while (selecting->status > 0);
    (void)close(selecting->done[1]);
    return NULL;
}

/* Run a query on a new thread, so that the calling thread can wait for Ctrl-C. */
static int run_select(
    struct local_backend *local, struct sql_execution *execution, struct sql_printer *printer)
{
    const struct sql_settings *settings = local->backend.settings;
    struct selecting selecting = { .printer = printer };
    struct out columns = { 0 };
    struct clock clock = clock_real();
    pthread_t thread;
    selecting.run = (struct sql_run){ .source = &local->kafka.source,
        .memory_option = "--memory",
        .memory_max = (size_t)settings->memory_mb << 20,
        .now_ms = clock_wall_ms(&clock),
        .row = print_row,
        .context = &selecting };
    if (!sql_execution_bind(execution, &selecting.run))
        return EXIT_FAILED;
    const struct sql_query *query = selecting.run.query;
    sql_page_columns(&columns, query->columns, query->column_count);
    sql_print_columns(printer, bytes_of(columns.data, columns.len));
    out_done(&columns);
    if (pipe(selecting.done) || pthread_create(&thread, NULL, run_query, &selecting)) {
        sql_complain(&local->backend, "can't start the query: %s", strerror(errno));
        return EXIT_FAILED;
    }
    int64_t limit_ms = settings->common.timeout_s ? settings->common.timeout_s * 1000 : -1;
    bool too_long = false;
    while (!interrupt_wait(local->backend.interrupt, selecting.done[0], (int)limit_ms)) {
        too_long = !local->backend.interrupt->happened;
        atomic_store(&selecting.run.cancelled, true);
        limit_ms = -1;
    }
    (void)pthread_join(thread, NULL);
    (void)close(selecting.done[0]);
    uint64_t misfits = atomic_load(&selecting.run.misfits);
    if (too_long && selecting.status == -ECANCELED)
        selecting.status =
            sql_run_fails(&selecting.run, -ETIMEDOUT, "the query has taken too long");
    if (selecting.status == 0)
        sql_print_flush(printer);
    else if (selecting.status != -ECANCELED && *selecting.run.error)
        sql_complain(&local->backend, "%s", selecting.run.error);
    if (selecting.status == 0 && execution->warning.len)
        sql_complain(&local->backend, "%.*s", (int)execution->warning.len,
            (const char *)execution->warning.data);
    if (selecting.status == 0 && misfits)
        sql_complain_skipped(&local->backend, misfits, selecting.run.misfit);
    sql_run_done(&selecting.run);
    out_done(&selecting.row);
    return selecting.status == -ECANCELED ? EXIT_INTERRUPTED
           : selecting.status             ? EXIT_FAILED
                                          : EXIT_DONE;
}

/* ---- all statements -------------------------------------------------------------------------- */

/* Execute a statement. Returns an exit code; the caller prints execution->error. */
static int execute_statement(
    struct local_backend *local, struct sql_execution *execution, struct sql_printer *printer)
{
    const struct sql_catalog catalog = { local, find_entry, has_topic, each_name };
    const struct sql_statement *statement = execution->statement;
    if (statement->kind != STATEMENT_SHOW && statement->kind != STATEMENT_EXPLAIN)
        sql_execution_resolve(execution, &catalog);
    if (execution->state == EXECUTION_FETCH)
        sql_execution_fetch(execution, &local->kafka.source, NULL);
    if (execution->state == EXECUTION_SELECT)
        return run_select(local, execution, printer);
    if (execution->state == EXECUTION_DECLARED) {
        declare(local, execution, printer);
    } else if (execution->state == EXECUTION_ANSWERED && execution->columns) {
        sql_print_columns(printer, bytes_text(execution->columns));
        sql_print_rows(printer, bytes_of(execution->rows.data, execution->rows.len));
        sql_print_flush(printer);
    } else if (statement->kind == STATEMENT_DROP && !statement->delete_topic) {
        drop(local, statement, &execution->error);
    } else if (execution->state == EXECUTION_CALLER) {
        sql_fail(&execution->error, statement->place.at, statement->place.end,
            "only a Millrace broker can execute this statement; on its machine, use --socket, or "
            "leave out -b and $MILLRACE_PROFILE");
    }
    return *execution->error.text ? EXIT_FAILED : EXIT_DONE;
}

static int execute(
    struct sql_backend *backend, struct bytes text, struct sql_printer *printer, size_t *ret_end)
{
    struct local_backend *local = container_of(backend, struct local_backend, backend);
    int code = EXIT_DONE;
    if (!local->kafka.session.rk)
        code = sql_kafka_open(&local->kafka, &backend->settings->common);
    if (code)
        return code;
    struct sql_execution *execution = sql_execution_open(text);
    const struct sql_statement *statement = execution->statement;
    if (statement && statement->kind == STATEMENT_SHOW && word_equal(statement->name, "topics")) {
        sql_execution_close(execution); /* the source has only the names of topics */
        execution = sql_execution_open(bytes_text("SELECT name FROM system.topics"));
    }
    code = execution->statement ? execute_statement(local, execution, printer) : EXIT_FAILED;
    if (*execution->error.text)
        sql_complain_error(backend, &execution->error, text);
    sql_execution_close(execution);
    sql_kafka_rest(&local->kafka);
    *ret_end = text.len;
    return code;
}

static void close_local(struct sql_backend *backend)
{
    struct local_backend *local = container_of(backend, struct local_backend, backend);
    for (size_t i = 0; i < local->count; i++) {
        mem_free(local->declarations[i].name);
        mem_free(local->declarations[i].text);
    }
    mem_free(local->declarations);
    if (local->kafka.session.rk)
        sql_kafka_close(&local->kafka);
    mem_free(local);
}

struct sql_backend *sql_local_open(const struct sql_settings *settings)
{
    struct local_backend *local = mem_zalloc(1, sizeof(*local));
    local->backend =
        (struct sql_backend){ .settings = settings, .execute = execute, .close = close_local };
    return &local->backend;
}

/* sql_local.c - executes SELECT in this process, over the topics of any Kafka cluster. See sql.h.
 * */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "processors/sql/adhoc/file.h"
#include "processors/sql/adhoc/infer.h"
#include "processors/sql/adhoc/page.h"
#include "processors/sql/adhoc/registered.h"
#include "processors/sql/adhoc/run.h"
#include "processors/sql/catalog/declare.h"
#include "processors/sql/catalog/describe.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "processors/sql/live/script.h"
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

/* ---- declarations ---------------------------------------------------------------------------- */

static struct declaration *find(const struct local_backend *local, struct bytes name)
{
    for (size_t i = 0; i < local->count; i++) {
        if (word_equal(name, local->declarations[i].name))
            return &local->declarations[i];
    }
    return NULL;
}

static bool declare(void *context, struct bytes name, struct out *script)
{
    struct local_backend *local = context;
    const struct declaration *found = find(local, name);
    if (found)
        out_printf(script, "%s;\n", found->text);
    else if (sql_kafka_has(&local->kafka, name))
        sql_catalog_topic(script, name);
    else
        return false;
    return true;
}

static void each_name(void *context, void (*offer)(void *user, const char *name), void *user)
{
    struct local_backend *local = context;
    for (size_t i = 0; i < local->count; i++)
        offer(user, local->declarations[i].name);
    sql_kafka_each(&local->kafka, offer, user);
}

static void keep(struct local_backend *local, struct bytes name, struct bytes text)
{
    struct declaration *declaration = find(local, name);
    if (!declaration) {
        mem_grow(local->declarations, &local->capacity, local->count + 1);
        declaration = &local->declarations[local->count++];
        declaration->name = mem_strndup((const char *)name.data, name.len);
    } else {
        mem_free(declaration->text);
    }
    declaration->text = mem_strndup((const char *)text.data, text.len);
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

/* Run a query on a thread of its own, so that this one can wait for Ctrl-C. */
static int run_select(struct local_backend *local, struct sql_query *query, struct arena *arena,
    struct sql_printer *printer)
{
    const struct sql_settings *settings = local->backend.settings;
    struct selecting selecting = { .printer = printer };
    struct out columns = { 0 };
    struct clock clock = clock_real();
    pthread_t thread;
    selecting.run = (struct sql_run){ .source = &local->kafka.source,
        .query = query,
        .arena = arena,
        .memory_option = "--memory",
        .memory_max = (size_t)settings->memory_mb << 20,
        .now_ms = clock_wall_ms(&clock),
        .row = print_row,
        .context = &selecting };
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
    if (selecting.status == 0 && misfits)
        sql_complain_skipped(&local->backend, misfits, selecting.run.misfit);
    sql_run_done(&selecting.run);
    sql_kafka_rest(&local->kafka);
    out_done(&selecting.row);
    return selecting.status == -ECANCELED ? EXIT_INTERRUPTED
           : selecting.status             ? EXIT_FAILED
                                          : EXIT_DONE;
}

static int select_rows(struct local_backend *local, struct sql_statement *statement,
    struct sql_error *error, struct sql_printer *printer)
{
    const struct sql_catalog catalog = { declare, each_name, local };
    struct out text = { 0 };
    struct sql_script script;
    int code = EXIT_FAILED;
    if (sql_catalog_declare(&catalog, statement->query, &text, error)) {
        CHECK(sql_script_read(&script, bytes_of(text.data, text.len), error) == 0);
        struct sql_names names = sql_script_names(&script);
        names.file = sql_file_declare;
        names.file_context = &local->kafka.source;
        struct sql_prepared prepared = { 0 };
        if (sql_bind(&script.arena, statement->query, &names, &prepared, error) == 0)
            code = run_select(local, statement->query, &script.arena, printer);
        sql_release(&prepared);
        sql_script_done(&script);
    }
    out_done(&text);
    return code;
}

/* ---- other statements ------------------------------------------------------------------------ */

static int create(struct local_backend *local, const struct sql_statement *statement,
    struct bytes text, struct sql_error *error)
{
    struct sql_script script;
    int r = sql_script_read(&script, text, error);
    sql_script_done(&script);
    if (r == 0)
        keep(local, statement->name, text);
    return r ? EXIT_FAILED : EXIT_DONE;
}

/* Execute a CREATE whose columns a schema registry has. */
static int create_registered(struct local_backend *local, const struct sql_statement *statement,
    struct bytes text, struct sql_error *error)
{
    struct out whole = { 0 };
    struct sql_error fault = { 0 };
    int code = EXIT_FAILED;
    struct bytes topic =
        statement->topic.data ? statement->topic : sql_property(statement, "topic");
    bool exists = sql_kafka_has(&local->kafka, topic.data ? topic : statement->name);
    sql_check_properties(statement, error);
    if (statement->topic.data && !exists)
        sql_infer_error(error, statement, -ENOENT);
    if (!*error->text &&
        sql_registered(exists ? &local->kafka.source : NULL, text, NULL, &whole, &fault))
        code = create(local, statement, bytes_of(whole.data, whole.len), &fault);
    if (*fault.text) /* its place is one in the complete statement */
        sql_fail(error, statement->name_place.at, statement->name_place.end, "%s", fault.text);
    sql_kafka_rest(&local->kafka);
    out_done(&whole);
    return code;
}

static int create_from(struct local_backend *local, const struct sql_statement *statement,
    struct sql_error *error, struct sql_printer *printer)
{
    struct out text = { 0 }, properties = { 0 };
    struct sql_error fault = { 0 };
    int code = EXIT_FAILED;
    if (sql_infer_properties(statement, &properties, error)) {
        int r = sql_kafka_has(&local->kafka, statement->topic)
                    ? sql_infer(&local->kafka.source, statement->topic, statement->name,
                          bytes_of(properties.data, properties.len), &text)
                    : -ENOENT;
        sql_kafka_rest(&local->kafka);
        if (r)
            sql_infer_error(error, statement, r);
        else
            code = create(local, statement, bytes_of(text.data, text.len), &fault);
    }
    if (*fault.text) /* a property does not fit the columns */
        sql_fail(error, statement->name_place.at, statement->name_place.end, "%s", fault.text);
    if (code == EXIT_DONE) {
        char *shown = mem_strndup((const char *)text.data, text.len);
        sql_print_message(printer, shown);
        mem_free(shown);
    }
    out_done(&text);
    out_done(&properties);
    return code;
}

static int describe(struct local_backend *local, const struct sql_statement *statement,
    struct sql_error *error, struct sql_printer *printer)
{
    struct out text = { 0 }, rows = { 0 };
    struct sql_script script;
    const struct declaration *known = find(local, statement->name);
    struct bytes topic = statement->topic.data ? statement->topic : statement->name;
    int r = 0;
    if (known && !statement->topic.data)
        out_text(&text, known->text);
    else if (!sql_kafka_has(&local->kafka, topic))
        r = -ENOENT;
    else
        r = sql_infer(&local->kafka.source, topic, topic, bytes_of(NULL, 0), &text);
    sql_kafka_rest(&local->kafka);
    if (r)
        sql_infer_error(error, statement, r);
    if (r == 0 && sql_script_read(&script, bytes_of(text.data, text.len), error) == 0) {
        sql_describe(&rows, script.relations[0]);
        sql_print_columns(printer, bytes_text(sql_describe_columns));
        sql_print_rows(printer, bytes_of(rows.data, rows.len));
        sql_print_flush(printer);
        sql_script_done(&script);
    }
    out_done(&text);
    out_done(&rows);
    return r ? EXIT_FAILED : EXIT_DONE;
}

static int drop(
    struct local_backend *local, const struct sql_statement *statement, struct sql_error *error)
{
    struct declaration *declaration = find(local, statement->name);
    if (!declaration && !statement->if_exists)
        sql_fail(error, statement->name_place.at, statement->name_place.end,
            "there is no such stream or table");
    if (!declaration)
        return statement->if_exists ? EXIT_DONE : EXIT_FAILED;
    mem_free(declaration->name);
    mem_free(declaration->text);
    *declaration = local->declarations[--local->count];
    return EXIT_DONE;
}

/* Execute SHOW TOPICS; streams and tables are those of this command. */
static int show(struct local_backend *local, const struct sql_statement *statement,
    struct sql_error *error, struct sql_printer *printer)
{
    struct out text = { 0 };
    struct arena arena;
    out_printf(&text, "SELECT name FROM system.%.*s", (int)statement->name.len,
        (const char *)statement->name.data);
    arena_init(&arena, SQL_ARENA_MAX);
    struct sql_statement *select = sql_parse(&arena, bytes_of(text.data, text.len), error);
    int code = select ? select_rows(local, select, error, printer) : EXIT_FAILED;
    arena_done(&arena);
    out_done(&text);
    return code;
}

static int execute_statement(struct local_backend *local, struct sql_statement *statement,
    struct bytes text, struct sql_error *error, struct sql_printer *printer)
{
    if (sql_is_incomplete(statement))
        return create_registered(local, statement, text, error);
    switch (statement->kind) {
    case STATEMENT_EMPTY: return EXIT_DONE;
    case STATEMENT_SELECT:
        if (!statement->query->emit)
            return select_rows(local, statement, error, printer);
        break;
    case STATEMENT_CREATE: return create(local, statement, text, error);
    case STATEMENT_CREATE_FROM: return create_from(local, statement, error, printer);
    case STATEMENT_DESCRIBE: return describe(local, statement, error, printer);
    case STATEMENT_DROP:
        if (!statement->delete_topic)
            return drop(local, statement, error);
        break;
    case STATEMENT_SHOW:
        if (word_equal(statement->name, "topics"))
            return show(local, statement, error, printer);
        break;
    case STATEMENT_CREATE_TOPIC:
    case STATEMENT_CREATE_AS:
    case STATEMENT_INSERT:
    case STATEMENT_INSERT_VALUES:
    case STATEMENT_EXPLAIN:
    case STATEMENT_PAUSE:
    case STATEMENT_RESUME:
    case STATEMENT_RENAME:
    default: break;
    }
    sql_fail(error, statement->place.at, statement->place.end,
        "only a Millrace broker can execute this statement; on its machine, use --socket, or leave "
        "out -b and $MILLRACE_PROFILE");
    return EXIT_FAILED;
}

static int execute(
    struct sql_backend *backend, struct bytes text, struct sql_printer *printer, size_t *ret_end)
{
    struct local_backend *local = container_of(backend, struct local_backend, backend);
    struct sql_error error = { 0 };
    struct arena arena;
    int code = EXIT_DONE;
    if (!local->kafka.session.rk)
        code = sql_kafka_open(&local->kafka, &backend->settings->common);
    if (code)
        return code;
    arena_init(&arena, SQL_ARENA_MAX);
    struct sql_statement *statement = sql_parse(&arena, text, &error);
    struct bytes own = statement ? bytes_of(text.data + statement->place.at,
                                       statement->place.end - statement->place.at)
                                 : text;
    code = statement ? execute_statement(local, statement, own, &error, printer) : EXIT_FAILED;
    if (*error.text)
        sql_complain_error(backend, &error, text);
    arena_done(&arena);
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

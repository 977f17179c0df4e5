/*
 * sql.h - `millrace sql`: executes SQL statements and prints their rows.
 *
 *     sql.c        the command: reads the statements
 *     sql_shell.c  asks for them, if the command gets none
 *     sql_broker.c lets the broker execute them, by its control socket
 *     sql_local.c  executes them in this process, over the topics of any Kafka cluster
 *     sql_print.c  prints the rows
 */
#ifndef TOOLS_COMMANDS_SQL_SQL_H
#define TOOLS_COMMANDS_SQL_SQL_H

#include "processors/sql/language/token.h"
#include "protocol/base/bytes.h"
#include "tools/cli/interrupt.h"
#include "tools/commands/sql/workbook.h"
#include "tools/kafka/session.h"

struct sql_settings {
    struct common common; /* options of a Kafka client; `json` selects the output format */
    const char *socket, *file;
    bool csv, xlsx;
    int64_t memory_mb;
};

extern const struct command sql_command;

/* ---- sql_print.c ----------------------------------------------------------------------------- */

enum sql_output {
    OUTPUT_TABLE,
    OUTPUT_JSON,
    OUTPUT_CSV,
    OUTPUT_WORKBOOK,
    OUTPUT_KEPT, /* print nothing; the caller reads `cells` */
};

/* Prints the rows of one statement. A zeroed struct is valid. */
struct sql_printer {
    enum sql_output output;
    struct workbook *workbook; /* of OUTPUT_WORKBOOK */
    char **names, **types;
    size_t column_count;
    char **cells; /* of OUTPUT_TABLE and OUTPUT_KEPT, row by row; an element can be NULL */
    size_t cell_count, cell_capacity;
    size_t *widths;
    uint64_t rows;
    bool heads; /* the names of the columns were printed */
};

/* Set the columns, a JSON array of {"name", "type"}. */
void sql_print_columns(struct sql_printer *printer, struct bytes columns);
/* Print rows, a JSON array of arrays. Returns false if the output can take no more. */
bool sql_print_rows(struct sql_printer *printer, struct bytes rows);
/* Print the message of a statement that has no rows, unless the output is for a program. */
void sql_print_message(const struct sql_printer *printer, const char *message);
/* Print the rows that were buffered in order to align the columns. */
void sql_print_flush(struct sql_printer *printer);
void sql_print_done(struct sql_printer *printer);

/* ---- executing ------------------------------------------------------------------------------- */

struct sql_backend {
    const struct sql_settings *settings;
    struct interrupt *interrupt;
    struct workbook *workbook; /* with --xlsx */
    bool quiet;                /* print no errors */
    /* Execute the first statement of `text`, and print its rows. *ret_end is the position of the
     * next statement. Prints any error, and returns an exit code. */
    int (*execute)(struct sql_backend *backend, struct bytes text, struct sql_printer *printer,
        size_t *ret_end);
    void (*close)(struct sql_backend *backend);
};

/* Return a backend; `close` frees it. */
struct sql_backend *sql_broker_open(const struct sql_settings *settings);
struct sql_backend *sql_local_open(const struct sql_settings *settings);

/* Print a message on stderr. */
void sql_complain(const struct sql_backend *backend, const char *format, ...) PRINTF_LIKE(2, 3);
/* Print an error, with its place in the text of the statement. */
void sql_complain_error(
    const struct sql_backend *backend, const struct sql_error *error, struct bytes text);
/* Print how many records were skipped because they did not fit the columns, and why. */
void sql_complain_skipped(const struct sql_backend *backend, uint64_t skipped, const char *reason);
/* Execute all statements of a text. */
int sql_execute_all(struct sql_backend *backend, struct bytes text, bool shell);

/* ---- sql_shell.c ----------------------------------------------------------------------------- */

int sql_shell_run(struct sql_backend *backend);

#endif

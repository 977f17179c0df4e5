/* sql_print.c - prints rows as a table, as JSON lines, as CSV or into a workbook. See sql.h. */
#include <stdio.h>

#include "processors/sql/language/names.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"
#include "protocol/text/terminal.h"
#include "tools/cli/table.h"
#include "tools/commands/sql/sql.h"

enum { TABLE_CELLS_MAX = 50000 }; /* cells that are buffered to align the columns */

/* Return the text of a JSON value; NULL for null. */
static char *cell_text(struct bytes value)
{
    struct json_string string;
    const char *at = (const char *)value.data;
    if (*at == 'n')
        return NULL;
    if (*at != '"' || !json_read_string(at + 1, at + value.len, &string))
        return mem_strndup(at, value.len);
    char *text = mem_alloc(string.raw.len + 1);
    text[json_unescape(string.raw, text)] = '\0';
    return text;
}

static void free_texts(char **texts, size_t count)
{
    for (size_t i = 0; i < count; i++)
        mem_free(texts[i]);
}

/* Make the names differ, because a JSON object keeps only one member of a name. */
static void rename_duplicates(struct sql_printer *printer)
{
    struct arena arena;
    struct sql_column *columns = mem_zalloc(printer->column_count + 1, sizeof(*columns));
    arena_init(&arena, SIZE_MAX);
    for (size_t i = 0; i < printer->column_count; i++)
        columns[i].name = bytes_text(printer->names[i] ? printer->names[i] : "");
    sql_rename_duplicates(&arena, columns, printer->column_count);
    for (size_t i = 0; i < printer->column_count; i++) {
        char *name = mem_strndup((const char *)columns[i].name.data, columns[i].name.len);
        mem_free(printer->names[i]);
        printer->names[i] = name;
    }
    arena_done(&arena);
    mem_free(columns);
}

void sql_print_columns(struct sql_printer *printer, struct bytes columns)
{
    struct json_iter iter, members;
    struct json_string name;
    struct bytes column, value;
    size_t capacity = 0, type_capacity = 0;
    if (printer->column_count || !json_open(&iter, columns))
        return;
    while (json_next(&iter, &name, &column)) {
        size_t at = printer->column_count++;
        mem_grow(printer->names, &capacity, at + 1);
        mem_grow(printer->types, &type_capacity, at + 1);
        printer->names[at] = printer->types[at] = NULL;
        if (!json_open(&members, column))
            continue;
        while (json_next(&members, &name, &value))
            *(json_string_is(&name, bytes_text("name")) ? &printer->names[at]
                                                        : &printer->types[at]) = cell_text(value);
    }
    if (printer->output == OUTPUT_JSON)
        rename_duplicates(printer);
    if (printer->output != OUTPUT_WORKBOOK)
        return;
    workbook_sheet(printer->workbook);
    workbook_row(printer->workbook);
    for (size_t i = 0; i < printer->column_count; i++)
        workbook_text(printer->workbook, bytes_text_or_null(printer->names[i]));
}

/* ---- workbooks ------------------------------------------------------------------------------- */

static void add_cell(struct workbook *book, struct bytes value, const char *type)
{
    struct json_string string;
    const char *at = (const char *)value.data;
    if (*at == 'n') {
        workbook_empty(book);
    } else if (*at == 't' || *at == 'f') {
        workbook_boolean(book, *at == 't');
    } else if (*at == '-' || (*at >= '0' && *at <= '9')) {
        workbook_number(book, value, !type || strcmp(type, "DOUBLE") != 0);
    } else if (*at == '"' && json_read_string(at + 1, at + value.len, &string)) {
        char *text = mem_alloc(string.raw.len + 1);
        workbook_text(book, bytes_of(text, json_unescape(string.raw, text)));
        mem_free(text);
    } else {
        workbook_text(book, value);
    }
}

static void add_workbook_row(const struct sql_printer *printer, struct bytes row)
{
    struct json_iter iter;
    struct json_string name;
    struct bytes value;
    size_t i = 0;
    workbook_row(printer->workbook);
    for (bool more = json_open(&iter, row); more && json_next(&iter, &name, &value); i++)
        add_cell(printer->workbook, value, i < printer->column_count ? printer->types[i] : NULL);
}

/* ---- CSV ------------------------------------------------------------------------------------- */

/* Append a cell. An empty text is in quotes, because an empty cell is NULL. */
static void write_cell(struct out *out, const char *text)
{
    bool quotes = text && (!*text || strpbrk(text, "\",\r\n") || *text == ' ');
    if (!text)
        return;
    out_text(out, quotes ? "\"" : "");
    for (; *text; text++) {
        if (*text == '"')
            out_text(out, "\"");
        out_bytes(out, text, 1);
    }
    out_text(out, quotes ? "\"" : "");
}

static void print_csv_header(struct sql_printer *printer)
{
    struct out line = { 0 };
    if (printer->heads || !printer->column_count)
        return;
    for (size_t i = 0; i < printer->column_count; i++) {
        out_text(&line, i ? "," : "");
        write_cell(&line, printer->names[i]);
    }
    out_text(&line, "\r\n");
    (void)terminal_data(bytes_of(line.data, line.len));
    out_done(&line);
    printer->heads = true;
}

static void print_csv(struct sql_printer *printer, struct bytes row)
{
    struct json_iter iter;
    struct json_string name;
    struct bytes value;
    struct out line = { 0 };
    print_csv_header(printer);
    bool first = true;
    for (bool more = json_open(&iter, row); more && json_next(&iter, &name, &value);
         first = false) {
        char *text = cell_text(value);
        out_text(&line, first ? "" : ",");
        write_cell(&line, text);
        mem_free(text);
    }
    out_text(&line, "\r\n");
    (void)terminal_data(bytes_of(line.data, line.len));
    out_done(&line);
}

/* ---- JSON ------------------------------------------------------------------------------------ */

static void print_json_row(const struct sql_printer *printer, struct bytes row)
{
    struct json_iter iter;
    struct json_string name;
    struct bytes value;
    struct out line = { 0 };
    size_t i = 0;
    out_text(&line, "{");
    for (bool more = json_open(&iter, row); more && json_next(&iter, &name, &value); i++) {
        out_text(&line, i ? "," : "");
        json_write_string(&line, bytes_text(i < printer->column_count ? printer->names[i] : ""));
        out_text(&line, ":");
        out_bytes(&line, value.data, value.len);
    }
    out_text(&line, "}");
    terminal_json(bytes_of(line.data, line.len));
    out_done(&line);
}

/* ---- tables ---------------------------------------------------------------------------------- */

void sql_print_flush(struct sql_printer *printer)
{
    struct table table;
    if (printer->output == OUTPUT_CSV)
        print_csv_header(printer);
    (void)terminal_flush();
    if (printer->output != OUTPUT_TABLE || !printer->column_count ||
        (!printer->cell_count && printer->heads))
        return;
    const char **heads = mem_zalloc(printer->column_count, sizeof(*heads));
    for (size_t i = 0; i < printer->column_count; i++) {
        const char *type = printer->types[i] ? printer->types[i] : "";
        bool number = strcmp(type, "BIGINT") == 0 || strcmp(type, "DOUBLE") == 0 ||
                      strncmp(type, "DECIMAL", 7) == 0;
        heads[i] = mem_printf("%s%s", number ? ">" : "", printer->names[i]);
    }
    table_init(&table, heads, printer->column_count);
    if (!printer->widths)
        printer->widths = mem_zalloc(printer->column_count, sizeof(*printer->widths));
    table.widths = printer->widths;
    table.continued = printer->heads;
    for (size_t i = 0; i < printer->cell_count; i++)
        table_cell(&table, "%s", printer->cells[i] ? printer->cells[i] : "NULL");
    table_print(&table, stdout);
    table_done(&table);
    for (size_t i = 0; i < printer->column_count; i++)
        mem_free((void *)(uintptr_t)heads[i]);
    mem_free(heads);
    free_texts(printer->cells, printer->cell_count);
    printer->cell_count = 0;
    printer->heads = true;
    (void)terminal_flush();
}

static void keep_row(struct sql_printer *printer, struct bytes row)
{
    struct json_iter iter;
    struct json_string name;
    struct bytes value;
    if (!json_open(&iter, row))
        return;
    while (json_next(&iter, &name, &value)) {
        mem_grow(printer->cells, &printer->cell_capacity, printer->cell_count + 1);
        char *text = cell_text(value);
        for (char *at = text; at && *at; at++)
            *at = strchr("\t\r\n", *at) ? ' ' : *at; /* a row of a table is one line */
        printer->cells[printer->cell_count++] = text;
    }
    if (printer->cell_count >= TABLE_CELLS_MAX)
        sql_print_flush(printer);
}

/* ---- all forms ------------------------------------------------------------------------------- */

bool sql_print_rows(struct sql_printer *printer, struct bytes rows)
{
    struct json_iter iter;
    struct json_string name;
    struct bytes row;
    if (!json_open(&iter, rows))
        return true;
    while (json_next(&iter, &name, &row)) {
        printer->rows++;
        if (printer->output == OUTPUT_TABLE || printer->output == OUTPUT_KEPT)
            keep_row(printer, row);
        else if (printer->output == OUTPUT_JSON)
            print_json_row(printer, row);
        else if (printer->output == OUTPUT_WORKBOOK)
            add_workbook_row(printer, row);
        else
            print_csv(printer, row);
    }
    if (printer->workbook)
        return !workbook_error(printer->workbook);
    return printer->output == OUTPUT_KEPT || terminal_status() == 0;
}

void sql_print_message(const struct sql_printer *printer, const char *message)
{
    if (printer->output == OUTPUT_TABLE)
        terminal_print("%s\n", message);
}

void sql_print_done(struct sql_printer *printer)
{
    free_texts(printer->names, printer->column_count);
    free_texts(printer->types, printer->column_count);
    free_texts(printer->cells, printer->cell_count);
    mem_free(printer->names);
    mem_free(printer->types);
    mem_free(printer->cells);
    mem_free(printer->widths);
}

/*
 * table.c - stores all cells, because the widths of the columns depend on all rows.
 *
 * The width of a text is the sum of the widths of its characters: 2 for CJK and emoji, 0 for
 * combining marks. A terminal that joins several emoji to one picture takes fewer columns for them.
 */
#include "tools/cli/table.h"

#include <stdarg.h>
#include <stdbool.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/cli/character.h"

enum {
    COLUMN_GAP = 2,                /* spaces between two columns */
    TERMINAL_COLUMNS_DEFAULT = 80, /* if the terminal does not report its width */
};

void table_init(struct table *table, const char *const *heads, size_t columns)
{
    *table = (struct table){ .heads = heads, .columns = columns };
}

void table_cell(struct table *table, const char *format, ...)
{
    char *text;
    va_list arguments;

    va_start(arguments, format);
    int len = vsnprintf(NULL, 0, format, arguments);
    va_end(arguments);
    CHECK(len >= 0);
    text = mem_alloc((size_t)len + 2);
    va_start(arguments, format);
    (void)vsnprintf(text, (size_t)len + 1, format, arguments);
    va_end(arguments);
    if (len == 0)
        memcpy(text, "-", 2);
    if (table->count == table->capacity)
        mem_grow(table->cells, &table->capacity, table->count + 1);
    table->cells[table->count++] = text;
}

/* ---- lines ---------------------------------------------------------------------------------- */

static size_t text_width(const char *text)
{
    size_t width = 0;

    while (*text) {
        struct character character = character_at(text);
        text += character.len;
        width += character.width;
    }
    return width;
}

/* Return how many bytes of `text` fit into `limit` columns, but at least one character. *ret_width
 * is the width of that part. If possible, the part ends after a space or punctuation. */
static size_t line_length(const char *text, size_t limit, size_t *ret_width)
{
    size_t len = 0, width = 0, good_len = 0, good_width = 0;

    while (text[len]) {
        struct character character = character_at(text + len);
        if (width + character.width > limit && len > 0)
            break;
        len += character.len;
        width += character.width;
        if (strchr(" ,;:/.-_", text[len - 1]) && width > limit / 2) {
            good_len = len;
            good_width = width;
        }
    }
    bool whole = !text[len] || !good_len;
    *ret_width = whole ? width : good_width;
    return whole ? len : good_len;
}

static void print_text(const char *text, size_t len, FILE *to)
{
    for (size_t i = 0; i < len;) {
        struct character character = character_at(text + i);
        (void)fwrite(character.shown, 1, character.shown_len, to);
        i += character.len;
    }
}

/* ---- rows ----------------------------------------------------------------------------------- */

struct layout {
    size_t *widths;     /* of each column */
    const char **rests; /* for each cell of the current row: the text still to print */
};

/* Print one line of a row, and remove it from `rests`. Blank cells at its end are left out. Returns
 * whether text remains. */
static bool print_line(const struct table *table, struct layout *layout, FILE *to)
{
    size_t used = 0, gap = 0;
    bool more = false;

    for (size_t c = 0; c < table->columns; c++)
        if (layout->rests[c][0])
            used = c + 1;
    for (size_t c = 0; c < used; c++) {
        const char *text = layout->rests[c];
        size_t width, len = line_length(text, layout->widths[c], &width);
        size_t fill = layout->widths[c] > width ? layout->widths[c] - width : 0;
        bool right = table->heads[c][0] == '>';
        (void)fprintf(to, "%*s", (int)(gap + (right ? fill : 0)), "");
        print_text(text, len, to);
        gap = (right ? 0 : fill) + COLUMN_GAP;
        layout->rests[c] += len;
        more = more || layout->rests[c][0];
    }
    (void)fputc('\n', to);
    if (to == stdout)
        (void)terminal_status();
    return more;
}

static void print_row(
    const struct table *table, const char *const *cells, struct layout *layout, FILE *to)
{
    for (size_t c = 0; c < table->columns; c++)
        layout->rests[c] = cells[c] + (cells == table->heads && cells[c][0] == '>');
    while (print_line(table, layout, to))
        continue;
}

/* Make the widest left-aligned columns narrower until the table fits into `limit` columns. No
 * column gets narrower than its title. */
static void fit_widths(const struct table *table, struct layout *layout, size_t limit)
{
    size_t sum = COLUMN_GAP * (table->columns - 1);

    for (size_t c = 0; c < table->columns; c++)
        sum += layout->widths[c];
    while (sum > limit) {
        size_t *widest = NULL;
        for (size_t c = 0; c < table->columns; c++) {
            const char *head = table->heads[c];
            if (head[0] != '>' && layout->widths[c] > text_width(head) &&
                (!widest || layout->widths[c] > *widest))
                widest = &layout->widths[c];
        }
        if (!widest)
            return;
        (*widest)--;
        sum--;
    }
}

void table_print_within(const struct table *table, size_t limit, FILE *to)
{
    size_t rows = table->count / table->columns;
    struct layout layout = { .widths = mem_zalloc(table->columns, sizeof(*layout.widths)),
        .rests = mem_zalloc(table->columns, sizeof(*layout.rests)) };
    locale_t locale = character_begin();

    for (size_t c = 0; c < table->columns; c++) {
        layout.widths[c] = text_width(table->heads[c]) - (table->heads[c][0] == '>');
        for (size_t r = 0; r < rows; r++) {
            size_t cell = text_width(table->cells[r * table->columns + c]);
            layout.widths[c] = cell > layout.widths[c] ? cell : layout.widths[c];
        }
        if (table->widths && table->widths[c] > layout.widths[c])
            layout.widths[c] = table->widths[c];
    }
    if (limit > 0)
        fit_widths(table, &layout, limit);
    for (size_t c = 0; c < table->columns && table->widths; c++)
        table->widths[c] = layout.widths[c];
    if (!table->continued)
        print_row(table, table->heads, &layout, to);
    for (size_t r = 0; r < rows; r++)
        print_row(table, (const char *const *)&table->cells[r * table->columns], &layout, to);
    character_end(locale);
    mem_free(layout.widths);
    mem_free(layout.rests);
}

void table_print(const struct table *table, FILE *to)
{
    struct winsize size = { 0 };
    bool terminal = isatty(fileno(to)) && ioctl(fileno(to), TIOCGWINSZ, &size) == 0;

    table_print_within(table,
        !terminal     ? 0
        : size.ws_col ? size.ws_col
                      : TERMINAL_COLUMNS_DEFAULT,
        to);
}

void table_done(struct table *table)
{
    for (size_t i = 0; i < table->count; i++)
        mem_free(table->cells[i]);
    mem_free(table->cells);
    *table = (struct table){ 0 };
}

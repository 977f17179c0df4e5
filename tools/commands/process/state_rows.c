/* state_rows.c - see state_rows.h. */
#include "tools/commands/process/state_rows.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/control/state_json.h"
#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/cli/table.h"

void state_rows_add(struct state_rows *rows, json_t *row)
{
    struct out key = { 0 };
    mem_grow(rows->rows, &rows->capacity, rows->count + 1);
    struct state_list_row *added = &rows->rows[rows->count++];
    *added = (struct state_list_row){ .row = row };
    if (state_json_get(row, "key", &key))
        return;
    out_bytes(&key, "", 1); /* so that an empty key is not NULL */
    added->key = key.data;
    added->key_len = key.len - 1;
}

/* ---- sorting --------------------------------------------------------------------------------- */

/* The members that distinguish the rows of one key. */
static const char *const numbers[] = { "end", "time", "tag" };

static int compare_rows(const void *a, const void *b)
{
    const struct state_list_row *left = a, *right = b;
    int order =
        bytes_compare(bytes_of(left->key, left->key_len), bytes_of(right->key, right->key_len));
    for (size_t i = 0; order == 0 && i < ARRAY_COUNT(numbers); i++) {
        json_int_t x = json_integer_value(json_object_get(left->row, numbers[i]));
        json_int_t y = json_integer_value(json_object_get(right->row, numbers[i]));
        order = (x > y) - (x < y);
    }
    return order;
}

void state_rows_sort(struct state_rows *rows)
{
    if (rows->count)
        qsort(rows->rows, rows->count, sizeof(*rows->rows), compare_rows);
}

void state_rows_cut(struct state_rows *rows, size_t count)
{
    while (rows->count > count) {
        const struct state_list_row *last = &rows->rows[--rows->count];
        json_decref(last->row);
        mem_free(last->key);
    }
}

/* ---- printing -------------------------------------------------------------------------------- */

static const struct column {
    const char *member, *head;
} columns[] = { { "key", "KEY" }, { "value", "VALUE" }, { "number", ">NUMBER" },
    { "clock", "CLOCK" }, { "tag", ">TAG" }, { "start", ">START" }, { "end", ">END" },
    { "time", ">TIME" } };

/* Return the member of a row as text, which the caller frees with mem_free. Bytes that are not text
 * are shown in base64. */
static char *member_text(const json_t *row, const char *member)
{
    char *encoded = mem_printf("%s_base64", member);
    const json_t *value = json_object_get(row, member), *base64 = json_object_get(row, encoded);
    mem_free(encoded);
    if (base64)
        return mem_printf("base64:%s", json_string_value(base64));
    if (json_is_integer(value))
        return mem_printf("%" JSON_INTEGER_FORMAT, json_integer_value(value));
    return mem_strdup(json_is_string(value) ? json_string_value(value) : "");
}

/* Choose the columns that `row`, the first row, has. Returns the number of columns. */
static size_t choose_columns(const json_t *row, bool with_key, const struct column **ret)
{
    size_t count = 0;
    for (size_t i = with_key ? 0 : 1; i < ARRAY_COUNT(columns); i++) {
        char *encoded = mem_printf("%s_base64", columns[i].member);
        if (json_object_get(row, columns[i].member) || json_object_get(row, encoded))
            ret[count++] = &columns[i];
        mem_free(encoded);
    }
    return count;
}

/* Print a single value without a table. Unless stdout is a terminal, the bytes are not filtered. */
static void print_alone(const char *text)
{
    if (isatty(STDOUT_FILENO))
        terminal_print("%s", text);
    else
        (void)terminal_data(bytes_text(text));
    terminal_print("\n");
}

void state_rows_print(const struct state_rows *rows, bool with_key)
{
    const struct column *chosen[ARRAY_COUNT(columns)];
    const char *heads[ARRAY_COUNT(columns)];
    struct table table;
    if (!rows->count)
        return;
    size_t count = choose_columns(rows->rows[0].row, with_key, chosen);
    for (size_t i = 0; i < count; i++)
        heads[i] = chosen[i]->head;
    table_init(&table, heads, count);
    for (size_t i = 0; i < rows->count; i++) {
        for (size_t j = 0; j < count; j++) {
            char *text = member_text(rows->rows[i].row, chosen[j]->member);
            if (count == 1)
                print_alone(text);
            else
                table_cell(&table, "%s", text);
            mem_free(text);
        }
    }
    if (count > 1)
        table_print(&table, stdout);
    table_done(&table);
}

void state_rows_done(struct state_rows *rows)
{
    state_rows_cut(rows, 0);
    mem_free(rows->rows);
    *rows = (struct state_rows){ 0 };
}

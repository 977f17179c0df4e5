/*
 * state_rows.h - collects the rows of a store, and prints them in the order of their keys.
 *
 * Rows have the form of broker/control/state_json.h.
 */
#ifndef TOOLS_COMMANDS_PROCESS_STATE_ROWS_H
#define TOOLS_COMMANDS_PROCESS_STATE_ROWS_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "protocol/base/bytes.h"

struct state_list_row {
    json_t *row;
    uint8_t *key; /* the decoded key; NULL for a null key */
    size_t key_len;
};

/* A zeroed struct is valid and empty. */
struct state_rows {
    struct state_list_row *rows;
    size_t count, capacity;
};

/* Add a row. Takes over the reference. */
void state_rows_add(struct state_rows *rows, json_t *row);
/* Sort the rows by key, and those of one key by window and time. */
void state_rows_sort(struct state_rows *rows);
/* Keep only the first `count` rows. */
void state_rows_cut(struct state_rows *rows, size_t count);
/* Print the rows as a table. `with_key`: with a column for the keys. If only one column is left,
 * print its values without a heading. */
void state_rows_print(const struct state_rows *rows, bool with_key);
void state_rows_done(struct state_rows *rows);

#endif

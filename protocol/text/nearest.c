/*
 * Compares names by edit distance, with swaps of neighbours as one edit (optimal string alignment).
 * See nearest.h.
 *
 * Of the usual table of distances only three rows are kept: the current row and the two before it.
 * The older one is needed for swaps.
 */
#include "protocol/text/nearest.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

static size_t nearest_min(size_t a, size_t b)
{
    return a < b ? a : b;
}

static char lower_case(char c)
{
    return c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
}

static size_t edit_distance(const char *a, size_t a_len, const char *b, size_t b_len)
{
    size_t rows[3][NEAREST_NAME_MAX + 1];

    for (size_t j = 0; j <= b_len; j++)
        rows[0][j] = j;
    for (size_t i = 1; i <= a_len; i++) {
        size_t *row = rows[i % 3], *above = rows[(i + 2) % 3], *swap = rows[(i + 1) % 3];
        row[0] = i;
        for (size_t j = 1; j <= b_len; j++) {
            size_t change = a[i - 1] == b[j - 1] ? 0 : 1;
            row[j] = nearest_min(nearest_min(above[j], row[j - 1]) + 1, above[j - 1] + change);
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                row[j] = nearest_min(row[j], swap[j - 2] + 1);
        }
    }
    return rows[a_len % 3][b_len];
}

/* Copy a name in lower case. Returns its length, or 0 if it is empty or too long. */
static size_t copy_lower_case(const char *name, char to[NEAREST_NAME_MAX])
{
    size_t len = strlen(name);

    if (len > NEAREST_NAME_MAX)
        return 0;
    for (size_t i = 0; i < len; i++)
        to[i] = lower_case(name[i]);
    return len;
}

size_t nearest_changes(const char *a, const char *b)
{
    char a_folded[NEAREST_NAME_MAX], b_folded[NEAREST_NAME_MAX];
    size_t a_len = copy_lower_case(a, a_folded), b_len = copy_lower_case(b, b_folded);

    return a_len && b_len ? edit_distance(a_folded, a_len, b_folded, b_len) : SIZE_MAX;
}

void nearest_init(struct nearest *nearest, const char *wanted)
{
    nearest->wanted = wanted;
    nearest->best = NULL;
    nearest->best_distance = 0;
}

void nearest_offer(struct nearest *nearest, const char *name)
{
    char a[NEAREST_NAME_MAX], b[NEAREST_NAME_MAX];
    size_t a_len = copy_lower_case(nearest->wanted, a), b_len = copy_lower_case(name, b);
    bool same_case = strcmp(nearest->wanted, name) == 0;

    if (a_len == 0 || b_len == 0)
        return;

    size_t changes = edit_distance(a, a_len, b, b_len);
    if (changes == 0 && !same_case)
        changes = 1;
    if (a_len >= 3 && b_len > a_len && memcmp(a, b, a_len) == 0)
        changes = 1;
    size_t allowed = a_len / 3;
    if (a_len < 6)
        allowed = a_len < 3 ? 1 : 2;
    if (changes > allowed)
        return;
    if (!nearest->best || changes < nearest->best_distance) {
        nearest->best = name;
        nearest->best_distance = changes;
    }
}

void nearest_offer_bytes(struct nearest *nearest, struct bytes name)
{
    char text[NEAREST_NAME_MAX + 1];
    if (name.len > NEAREST_NAME_MAX)
        return;
    memcpy(text, name.data, name.len);
    text[name.len] = '\0';
    nearest_offer(nearest, text);
    if (nearest->best != text)
        return;
    memcpy(nearest->copy, text, name.len + 1);
    nearest->best = nearest->copy;
}

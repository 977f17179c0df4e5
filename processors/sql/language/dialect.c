/* dialect.c - see dialect.h. */
#include "processors/sql/language/dialect.h"

#include "protocol/base/mem.h"
#include "protocol/text/trim.h"

bool sql_is_dialect_7(struct bytes statement)
{
    return bytes_begin_with(text_trim(statement), bytes_text(SQL_DIALECT_7));
}

char *sql_in_dialect_7(struct bytes script)
{
    struct out out = { 0 };
    while (script.len) {
        bool complete;
        size_t len = sql_statement_end(script, &complete);
        struct bytes words = text_trim(bytes_of(script.data, len));
        size_t space = (size_t)(words.data - script.data);
        out_bytes(&out, script.data, space);
        if (words.len && !sql_is_dialect_7(words))
            out_text(&out, SQL_DIALECT_7 " ");
        out_bytes(&out, words.data, len - space);
        script = bytes_of(script.data + len, script.len - len);
    }
    char *result = mem_strndup(out.len ? (const char *)out.data : "", out.len);
    out_done(&out);
    return result;
}

#define TASKS_BEGIN "/*+ tasks "
#define PARTITIONS  " partitions "
#define TASKS_END   " */ "

void sql_tasks_hint_write(struct out *out, int32_t tasks)
{
    out_printf(out, TASKS_BEGIN "%d" TASKS_END, (int)tasks);
}

void sql_partitions_hint_write(struct out *out, int32_t tasks, int32_t partitions)
{
    out_printf(out, TASKS_BEGIN "%d" PARTITIONS "%d" TASKS_END, (int)tasks, (int)partitions);
}

/* Remove `label` and a number from the start of a text. Returns the number, or else -1. */
static int32_t take_number(struct bytes *text, const char *label)
{
    size_t at = strlen(label);
    int32_t number = 0;
    if (!bytes_begin_with(*text, bytes_text(label)))
        return -1;
    for (; at < text->len && text->data[at] >= '0' && text->data[at] <= '9' && number < 100000;
         at++)
        number = 10 * number + text->data[at] - '0';
    *text = bytes_of(text->data + at, text->len - at);
    return number;
}

int32_t sql_tasks_hint_take(struct bytes *statement)
{
    struct bytes text = text_trim(*statement);
    int32_t tasks = take_number(&text, TASKS_BEGIN);
    (void)take_number(&text, PARTITIONS);
    if (tasks < 0 || !bytes_begin_with(text, bytes_text(TASKS_END)))
        return 0;
    const uint8_t *rest = text.data + strlen(TASKS_END);
    *statement = bytes_of(rest, (size_t)(bytes_end(*statement) - rest));
    return tasks;
}

int32_t sql_partitions_hint(struct bytes statement)
{
    struct bytes text = text_trim(statement);
    return take_number(&text, TASKS_BEGIN) < 0 ? -1 : take_number(&text, PARTITIONS);
}

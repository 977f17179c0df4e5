/* Prints all that the broker reports about one processor. See process_show.h. */
#include "tools/commands/process/process_show.h"

#include <string.h>

#include "protocol/text/terminal.h"
#include "tools/cli/when.h"

static void print_scalar(const json_t *value)
{
    struct out text = { 0 };
    size_t flags = JSON_COMPACT | JSON_ENCODE_ANY, len = json_dumpb(value, NULL, 0, flags);
    if (json_is_string(value))
        out_text(&text, json_string_value(value));
    else if (json_is_null(value))
        out_text(&text, "-");
    else
        (void)json_dumpb(value, (char *)out_add(&text, len), len, flags);
    terminal_print("%.*s", (int)text.len, text.len ? (const char *)text.data : "");
    out_done(&text);
}

static void print_array(const json_t *array)
{
    size_t i;
    const json_t *item;
    json_array_foreach(array, i, item)
    {
        terminal_print("%s", i ? ", " : "");
        print_scalar(item);
    }
}

/* Print each warning on a line of its own, below the heading. */
static void print_warnings(const json_t *warnings)
{
    size_t i;
    const json_t *warning;
    terminal_print("%s", json_array_size(warnings) ? "" : "-");
    json_array_foreach(warnings, i, warning)
    {
        const json_t *task = json_object_get(warning, "task");
        json_int_t others = json_integer_value(json_object_get(warning, "count")) - 1;
        struct out where = { 0 };
        when_write(&where, json_integer_value(json_object_get(warning, "since_ms")), WHEN_UTC);
        if (json_is_integer(task))
            out_printf(&where, ", task %" JSON_INTEGER_FORMAT, json_integer_value(task));
        if (others > 0)
            out_printf(&where, " and %" JSON_INTEGER_FORMAT " more", others);
        terminal_print("\n    ");
        print_scalar(json_object_get(warning, "kind"));
        terminal_print(" (since %.*s): ", (int)where.len, (const char *)where.data);
        print_scalar(json_object_get(warning, "text"));
        out_done(&where);
    }
}

void process_show(json_t *processor)
{
    const char *key, *inner_key;
    json_t *value, *inner;
    json_object_foreach(processor, key, value)
    {
        terminal_print("%-15s", key);
        if (strcmp(key, "warnings") == 0)
            print_warnings(value);
        else if (json_is_array(value))
            print_array(value);
        else if (!json_is_object(value))
            print_scalar(value);
        terminal_print("\n");
        json_object_foreach(value, inner_key, inner)
        {
            terminal_print("    %s = ", inner_key);
            print_scalar(inner);
            terminal_print("\n");
        }
    }
}

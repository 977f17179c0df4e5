/* processors.c - see processors.h. */
#include "tools/console/routes/processors.h"

#include <stdlib.h>

#include "protocol/base/mem.h"
#include "tools/cli/when.h"
#include "tools/console/console.h"
#include "tools/console/routes/status.h"

void processors_open(struct console_processors *processors)
{
    history_open(&processors->records);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct history_entry *)a)->name, ((const struct history_entry *)b)->name);
}

/* Add the numbers of records to the history. `list` has the processors as the control API describes
 * them. */
static void add_sample(struct history *history, const json_t *list)
{
    size_t count = 0;
    struct history_entry *entries = mem_zalloc(json_array_size(list) + 1, sizeof(*entries));

    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *one = json_array_get(list, i);
        const char *name = json_string_value(json_object_get(one, "name"));
        if (name)
            entries[count++] =
                (struct history_entry){ name, json_integer_value(json_object_get(one, "records")) };
    }
    qsort(entries, count, sizeof(*entries), by_name);
    history_add(history, when_now_ms(), entries, count);
    mem_free(entries);
}

/* Return the response of the control API, or NULL if there is no Millrace broker. */
static json_t *request_list(struct console *console)
{
    json_t *response = status_control(console, "/v1/processors");

    if (response)
        add_sample(&console->processors.records, json_object_get(response, "processors"));
    return response;
}

void processors_refresh(struct console *console)
{
    json_decref(request_list(console));
}

void processors_list(struct console *console, struct http *http, const char *name)
{
    json_t *response = request_list(console);
    json_t *list = json_object_get(response, "processors");

    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *one = json_array_get(list, i);
        const char *processor = json_string_value(json_object_get(one, "name"));
        (void)json_object_set_new(one, "rates",
            history_rates(&console->processors.records, processor ? processor : "", when_now_ms()));
    }
    cluster_respond(http, 200,
        json_pack("{s:b, s:o}", "available", response != NULL, "processors",
            list ? json_incref(list) : json_array()));
    json_decref(response);
}

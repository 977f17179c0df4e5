/* processors.h - the stream processors of a Millrace broker. */
#ifndef TOOLS_CONSOLE_ROUTES_PROCESSORS_H
#define TOOLS_CONSOLE_ROUTES_PROCESSORS_H

#include "tools/console/history.h"
#include "tools/http/http.h"

struct console;

struct console_processors {
    struct history records; /* how many records each processor has read */
};

void processors_open(struct console_processors *processors);
/* Take a sample for the rates, if a Millrace broker answers. */
void processors_refresh(struct console *console);

/* GET /api/processors */
void processors_list(struct console *console, struct http *http, const char *name);

#endif

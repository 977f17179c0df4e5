/* process_show.h - prints all that the broker reports about one processor. */
#ifndef TOOLS_PROCESS_SHOW_H
#define TOOLS_PROCESS_SHOW_H

#include <jansson.h>

/* Print one line for each member of the object, and an indented line for each member of an object
 * in it. */
void process_show(json_t *processor);

#endif

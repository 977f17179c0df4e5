/* embedded.h - text files that are embedded in the program; embed.py generates them. */
#ifndef TOOLS_EMBEDDED_H
#define TOOLS_EMBEDDED_H

#include <stddef.h>

struct embedded_file {
    const char *name; /* for example "NAME.c"; NAME stands for the processor's name */
    const char *text; /* @NAME@ stands for the processor's name */
};

/* The last entry has no name. */
extern const struct embedded_file embedded_files[];

#endif

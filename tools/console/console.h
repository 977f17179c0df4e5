/*
 * console.h - `millrace console`: a web page about a Kafka cluster.
 *
 * The process serves the page and a JSON API for it. Each connection has a thread of its own. The
 * functions that handle requests are in api.c and the files that it names.
 */
#ifndef CONSOLE_CONSOLE_H
#define CONSOLE_CONSOLE_H

#include "tools/console/cluster.h"
#include "tools/console/guard.h"
#include "tools/console/reader.h"
#include "tools/console/routes/groups.h"
#include "tools/console/routes/post.h"
#include "tools/console/routes/processors.h"
#include "tools/console/routes/topics.h"
#include "tools/console/sampler.h"
#include "tools/kafka/session.h"

struct console {
    struct cluster cluster;
    struct console_topics topics;
    struct groups groups;
    struct console_processors processors;
    struct readers readers;
    struct console_producer producer;
    struct sampler sampler;
    struct guard guard;
    char *socket;      /* path of Millrace's control socket; status.h says whether to use it */
    bool socket_given; /* by --socket */
    bool writable;     /* records can be produced, and SQL can change something */
};

extern const struct command console_command;

#endif

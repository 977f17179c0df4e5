/* time_plugin.h - what sim_time knows of time_plugin.c. */
#ifndef TESTS_SIM_PROCESSORS_TIME_PLUGIN_H
#define TESTS_SIM_PROCESSORS_TIME_PLUGIN_H

/* The bits of an id from ID_BITS on say how `split` passes the event on. A large event becomes
 * pieces whose ids add up to its own, and which together exceed a commit. */
enum { ID_BITS = 40, PIECES = 40, PIECE_SIZE = 3000 };
enum event_size {
    EVENT_SMALL,
    EVENT_AT_ONCE,  /* in one call, so the broker needs its journal */
    EVENT_IN_PARTS, /* with `again` */
};

#endif

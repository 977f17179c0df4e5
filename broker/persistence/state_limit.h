/*
 * state_limit.h - limits the memory for stored state to a share of memory.limit. Groups with their
 * committed offsets have one share, and transactional ids have another. A warning is logged when
 * three quarters of the share are used.
 */
#ifndef BROKER_PERSISTENCE_STATE_LIMIT_H
#define BROKER_PERSISTENCE_STATE_LIMIT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct platform;
struct storage;

enum {
    STATE_LIMIT_NUMERATOR = 3, /* each kind of state may use 3/16 of memory.limit */
    STATE_LIMIT_DENOMINATOR = 16,
};

struct state_limit {
    struct platform *platform;
    const char *what;      /* the kind of state, such as "transactional ids" */
    const char *retention; /* the configuration key that limits how long unused state is kept */
    size_t max;            /* bytes */
    bool warned, refused;  /* the warning and the error were already logged */
};

struct state_limit state_limit_of(
    struct platform *platform, int64_t memory_limit, const char *what, const char *retention);
/* Return whether more state may be added if `bytes` are in use. Logs a warning at three quarters of
 * the limit, and an error at the limit. These messages are repeated only after the usage has
 * dropped below half of the limit. */
bool state_limit_has_room(struct state_limit *limit, size_t bytes);

/* Return how many bytes of memory all rows of a kind (enum store_kind) use, in the store and in the
 * index of the internal topics. */
size_t state_bytes(const struct storage *storage, uint16_t kind);

#endif

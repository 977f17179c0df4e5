/*
 * group_world.h - runs a classic group with a clock that the test controls. Each response becomes a
 * line of text that begins with the time in milliseconds. Used by test_classic_group.c and
 * test_group_story.c. After each event the group's invariants are checked.
 */
#ifndef TESTS_UNIT_BROKER_GROUPS_GROUP_WORLD_H
#define TESTS_UNIT_BROKER_GROUPS_GROUP_WORLD_H

#include "broker/groups/classic_group.h"

#define MS INT64_C(1000000)

struct group_world {
    struct classic_group *group;
    struct classic_limits limits;
    struct group_owner owner;
    struct classic_callbacks callbacks;
    struct out said;
    int64_t now;
    int ids;
    int16_t persist_error;
};

void world_init(struct group_world *w, int64_t delay_ms);
void world_done(struct group_world *w);
/* Advance the clock by `ms`. Each deadline in this time expires when the clock reaches it. */
void pass(struct group_world *w, int64_t ms);
/* Compare `text` with the lines for all responses and persisted states since the last call. Fails
 * the test if they differ. */
void expect(struct group_world *w, const char *text);

/* Return `text` as bytes, or null bytes if it is NULL. */
static inline struct bytes maybe(const char *text)
{
    return text ? bytes_text(text) : (struct bytes){ 0 };
}

struct who {
    const char *name;     /* client id; it names the client in the lines for its responses */
    const char *id;       /* member id; "" on the first join */
    const char *instance; /* group.instance.id; NULL for a dynamic member */
    const char *protocols[3];
    int version;
    const char *metadata; /* metadata in JoinGroup; NULL: `name` is sent */
    int32_t session_ms;   /* session timeout; 0: 10,000 ms */
    int32_t rebalance_ms; /* rebalance timeout; 0: 30,000 ms */
    bool hurried;         /* the rebalance timeout is 0 */
};

void join(struct group_world *w, struct who who);
/* Send a SyncGroup request. `name` is the name of the client in the line for the response. */
void synced(struct group_world *w, const char *name, const char *id, int32_t generation,
    const struct classic_assignment *assignments, size_t count);
const char *heartbeat(struct group_world *w, const char *id, int32_t generation);

#endif

/* See group_model.h. */
#include "tests/sim/broker/group_model.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "tests/sim/broker/cluster.h"

enum { UUID_LEN = 36 };

void group_model_done(struct group_model *group_model)
{
    for (int g = 0; g < GROUP_MODEL_GROUPS; g++) {
        mem_free(group_model->groups[g].generations);
        for (int k = 0; k < GROUP_MODEL_KEYS; k++)
            mem_free(group_model->groups[g].registers[k].commits);
    }
}

const char *group_model_group_name(int group)
{
    static const char *const names[GROUP_MODEL_GROUPS] = { "group-a", "group-b", "simple",
        "group-c", "group-d", "group-e" };
    return names[group];
}

/* ---- topics ---- */

bool group_model_ready(struct sim_cluster *cluster)
{
    for (int t = 0; t < GROUP_MODEL_TOPICS; t++) {
        struct group_model_topic *topic = &cluster->group_model.topics[t];
        if (!topic->name || topic->partitions > 0)
            continue;
        const struct ledger_topic *known =
            topic->slot < 0 ? NULL : cluster->ledger.newest[topic->slot];
        if (!known || !known->known)
            return false;
        topic->id = known->id;
        topic->partitions = slots[topic->slot].partitions;
    }
    return true;
}

uint32_t group_model_keys(const struct sim_cluster *cluster, uint32_t topics)
{
    uint32_t keys = 0;
    for (int key = 0; key < GROUP_MODEL_KEYS; key++) {
        if (topics & 1u << key / GROUP_MODEL_PARTITIONS &&
            group_model_partition(key) < group_model_topic(cluster, key)->partitions)
            keys |= 1u << key;
    }
    return keys;
}

const struct group_model_topic *group_model_topic(const struct sim_cluster *cluster, int key)
{
    return &cluster->group_model.topics[key / GROUP_MODEL_PARTITIONS];
}

int32_t group_model_partition(int key)
{
    return key % GROUP_MODEL_PARTITIONS;
}

/* ---- removed members ---- */

static uint64_t hash_of(int group, const char *id)
{
    uint64_t hash = UINT64_C(14695981039346656037) + (uint64_t)group;
    for (; *id; id++)
        hash = (hash ^ (uint8_t)*id) * UINT64_C(1099511628211);
    return hash;
}

void group_model_gone(struct sim_cluster *cluster, int group, const char *id)
{
    struct group_model *group_model = &cluster->group_model;
    if (!id[0])
        return;
    size_t at = group_model->gone_count++ % GROUP_MODEL_GONE;
    group_model->gone[at].hash = hash_of(group, id);
    group_model->gone[at].known = cluster->moment;
    group_model->gone[at].life = cluster->life;
}

static bool is_gone(const struct sim_cluster *cluster, const struct group_model_claim *claim)
{
    const struct group_model *group_model = &cluster->group_model;
    uint64_t hash = hash_of(claim->group, claim->id);
    for (size_t i = 0; i < group_model->gone_count && i < GROUP_MODEL_GONE; i++) {
        if (group_model->gone[i].hash == hash && group_model->gone[i].life == cluster->life &&
            group_model->gone[i].known < claim->sent)
            return true;
    }
    return false;
}

/* ---- deleted groups ---- */

bool group_model_is_closed(const struct sim_cluster *cluster, int group)
{
    return !cluster->calm &&
           cluster->group_model.groups[group].closed_ns > cluster->server.sim.now_ns;
}

void group_model_deletion(struct sim_cluster *cluster, int group)
{
    cluster->group_model.groups[group].deletes++;
    cluster->group_model.groups[group].deleting = true;
}

static void reset_producer(struct group_model_group *group)
{
    group->count = 0;
    group->epoch = 0;
    for (int seat = 0; seat < GROUP_MODEL_SEATS; seat++)
        group->seats[seat].keys = 0;
}

void group_model_vanished(struct sim_cluster *cluster, int group)
{
    struct group_model_group *g = &cluster->group_model.groups[group];
    cluster_log(cluster, "    %s begins again", group_model_group_name(group));
    cluster->totals->groups_vanished++;
    g->deletes++;
    g->anew = cluster->moment;
    reset_producer(g);
}

void group_model_deletion_told(struct sim_cluster *cluster, int group, int64_t sent_ns)
{
    struct group_model_group *g = &cluster->group_model.groups[group];
    if (g->joined_ns >= sent_ns)
        return;
    g->deleting = false;
    reset_producer(g);
}

/* ---- generations ---- */

static struct generation *generation_find(struct group_model_group *group, int32_t number)
{
    for (size_t i = group->count; i-- > 0;) {
        if (group->generations[i].number == number)
            return &group->generations[i];
    }
    return NULL;
}

/* Return a newer generation that was already known at the moment `sent`, or NULL. */
static const struct generation *generation_newer(
    const struct group_model_group *group, int32_t number, uint64_t sent)
{
    for (size_t i = group->count; i-- > 0;) {
        const struct generation *generation = &group->generations[i];
        if (generation->number > number && generation->known < sent)
            return generation;
    }
    return NULL;
}

void group_model_accepted(
    struct sim_cluster *cluster, const struct group_model_claim *claim, const char *what)
{
    const struct group_model_group *g = &cluster->group_model.groups[claim->group];
    const struct generation *newer = generation_newer(g, claim->generation, claim->sent);
    if (newer && !g->deleting && claim->sent >= g->anew)
        cluster_fail(cluster, "%s: %s of generation %" PRId32 " was accepted, there is %" PRId32,
            group_model_group_name(claim->group), what, claim->generation, newer->number);
    if (claim->id[0] && is_gone(cluster, claim))
        cluster_fail(cluster, "%s: %s of the removed member %s was accepted",
            group_model_group_name(claim->group), what, claim->id);
}

/* Return the length of a member id without its random part: a static member gets a new random part
 * when it joins again. */
static size_t prefix_len(const char *id)
{
    size_t len = strlen(id);
    return len > UUID_LEN ? len - UUID_LEN : 0;
}

static bool same_leader(const char *a, const char *b)
{
    return prefix_len(a) == prefix_len(b) && strncmp(a, b, prefix_len(a)) == 0;
}

/* Return the last known owner of partition `key` in the generations before `number`, as 1 + the
 * index of this client (its seat); 0: none is known. */
static int owner_before(const struct group_model_group *group, int key, int32_t number)
{
    const struct generation *newest = NULL;
    for (size_t i = 0; i < group->count; i++) {
        const struct generation *generation = &group->generations[i];
        if (generation->number < number && generation->owners[key] &&
            (!newest || generation->number > newest->number))
            newest = generation;
    }
    return newest ? newest->owners[key] : 0;
}

/* Fail if the member at `seat` still owns a partition that another member got in the generation
 * `now`. This is no error if a third member owned the partition in between: then this member was
 * absent, and learns only from its next response that it has lost the partition. */
static void check_holder(
    struct sim_cluster *cluster, int group, const struct generation *now, int seat)
{
    const struct group_model_group *g = &cluster->group_model.groups[group];
    const struct seat *holder = &g->seats[seat];
    for (int key = 0; key < GROUP_MODEL_KEYS; key++) {
        if (holder->keys & 1u << key && holder->generation == now->number && now->owners[key] &&
            now->owners[key] != seat + 1 && owner_before(g, key, now->number) == seat + 1)
            cluster_fail(cluster,
                "%s: seat %d was given key %d in generation %" PRId32 ", and seat %d holds it",
                group_model_group_name(group), now->owners[key] - 1, key, now->number, seat);
    }
}

/* Store the member id of the request in the seat of its client, which is the place of the client in
 * the model. If the seat has another member id, both members have the same instance id, and the
 * older member is fenced. */
static void sit(struct sim_cluster *cluster, const struct group_model_claim *claim)
{
    struct seat *seat = &cluster->group_model.groups[claim->group].seats[claim->seat];
    if (strcmp(seat->id, claim->id) != 0) {
        if (seat->id_moment < claim->sent)
            group_model_gone(cluster, claim->group, seat->id);
        (void)snprintf(seat->id, sizeof(seat->id), "%s", claim->id);
    }
    seat->id_moment = cluster->moment;
    seat->generation = claim->generation;
}

void group_model_joined(struct sim_cluster *cluster, const struct group_model_claim *claim,
    const char *leader, bool keeps)
{
    struct group_model_group *g = &cluster->group_model.groups[claim->group];
    struct generation *known = generation_find(g, claim->generation);
    /* A leader with another id may be the same client after it joined again, or the leader of a
     * group that was created after a deletion. */
    if (g->count && claim->generation <= g->generations[g->count - 1].number &&
        !(known && strcmp(known->leader, leader) == 0) &&
        (g->deleting || group_model_may_vanish(cluster, claim->group))) {
        if (g->deleting)
            reset_producer(g);
        else
            group_model_vanished(cluster, claim->group);
        known = NULL;
    }
    if (!known && claim->sent < g->anew)
        return; /* the response may belong to the deleted group */
    group_model_accepted(cluster, claim, "a join");
    g->joined_ns = cluster->server.sim.now_ns;
    sit(cluster, claim);
    if (!keeps)
        g->seats[claim->seat].keys = 0;
    if (known) {
        if (!same_leader(known->leader, leader))
            cluster_fail(cluster, "%s: generation %" PRId32 " has two leaders: %s and %s",
                group_model_group_name(claim->group), claim->generation, known->leader, leader);
        check_holder(cluster, claim->group, known, claim->seat);
        return;
    }
    mem_grow(g->generations, &g->capacity, g->count + 1);
    known = &g->generations[g->count++];
    *known = (struct generation){ .number = claim->generation, .known = cluster->moment };
    (void)snprintf(known->leader, sizeof(known->leader), "%s", leader);
    cluster->totals->rebalances++;
}

void group_model_synced(struct sim_cluster *cluster, const struct group_model_claim *claim,
    uint32_t nonce, uint32_t keys)
{
    struct group_model_group *g = &cluster->group_model.groups[claim->group];
    struct generation *known = generation_find(g, claim->generation);
    group_model_accepted(cluster, claim, "a sync");
    if (!known && g->deletes)
        return; /* the group was deleted between JoinGroup and SyncGroup */
    if (!known)
        cluster_fail(cluster, "%s: sync of an unknown generation %" PRId32,
            group_model_group_name(claim->group), claim->generation);
    if (known->nonce && nonce && known->nonce != nonce)
        cluster_fail(cluster, "%s: generation %" PRId32 " has two assignments",
            group_model_group_name(claim->group), claim->generation);
    if (nonce)
        known->nonce = nonce;
    /* if the ids differ, the client was replaced by another one with the same instance id */
    if (strcmp(g->seats[claim->seat].id, claim->id) == 0)
        g->seats[claim->seat].keys = keys;
    for (int k = 0; k < GROUP_MODEL_KEYS; k++) {
        if (!(keys & 1u << k))
            continue;
        if (known->owners[k] && known->owners[k] != claim->seat + 1)
            cluster_fail(cluster, "%s: generation %" PRId32 ": partition %d has two owners",
                group_model_group_name(claim->group), claim->generation, k);
        known->owners[k] = claim->seat + 1;
    }
    for (int seat = 0; seat < GROUP_MODEL_SEATS; seat++) {
        if (seat != claim->seat)
            check_holder(cluster, claim->group, known, seat);
    }
}

void group_model_lets_go(struct sim_cluster *cluster, int group, int seat)
{
    cluster->group_model.groups[group].seats[seat].keys = 0;
}

/* ---- KIP-848 ---- */

void group_model_epoch(struct sim_cluster *cluster, int group, int32_t epoch)
{
    struct group_model_group *g = &cluster->group_model.groups[group];
    cluster->totals->rebalances += epoch > g->epoch;
    if (epoch > g->epoch)
        g->joined_ns = cluster->server.sim.now_ns;
    if (epoch > g->epoch)
        g->epoch = epoch;
}

void group_model_granted(
    struct sim_cluster *cluster, int group, const struct group_model_grant *grant)
{
    struct group_model_group *g = &cluster->group_model.groups[group];
    for (int key = 0; key < GROUP_MODEL_KEYS; key++) {
        if (!(grant->keys & 1u << key))
            continue;
        g->holders[key].seat = grant->seat;
        g->holders[key].moment = grant->sure ? cluster->moment : 0;
        g->holders[key].since = grant->since;
    }
}

void group_model_holds(struct sim_cluster *cluster, const struct group_model_claim *claim,
    uint32_t keys, const char *what)
{
    const struct group_model_group *g = &cluster->group_model.groups[claim->group];
    for (int key = 0; key < GROUP_MODEL_KEYS; key++) {
        if (keys & 1u << key && g->holders[key].moment && g->holders[key].seat != claim->seat &&
            g->holders[key].moment < claim->sent)
            cluster_fail(cluster,
                "%s: %s of %s in epoch %" PRId32 " was accepted, and seat %d has key %d",
                group_model_group_name(claim->group), what, claim->id, claim->generation,
                g->holders[key].seat, key);
        if (keys & 1u << key && g->holders[key].moment && g->holders[key].seat == claim->seat &&
            g->holders[key].moment < claim->sent && claim->generation < g->holders[key].since)
            cluster_fail(cluster,
                "%s: %s of %s in epoch %" PRId32
                " was accepted, and it had key %d only from %" PRId32 " on",
                group_model_group_name(claim->group), what, claim->id, claim->generation, key,
                g->holders[key].since);
    }
}

/* ---- offsets ---- */

static struct register_of *register_find(struct sim_cluster *cluster, int group, int key)
{
    return &cluster->group_model.groups[group].registers[key];
}

int64_t group_model_commit(
    struct sim_cluster *cluster, int group, int key, enum commit_outcome outcome)
{
    struct register_of *reg = register_find(cluster, group, key);
    if (reg->count == 0)
        reg->count = 1;
    mem_grow(reg->commits, &reg->capacity, reg->count + 1);
    reg->commits[reg->count] =
        (struct commit_note){ .outcome = outcome, .sent = UINT64_MAX, .keep_ms = -1 };
    return (int64_t)reg->count++;
}

int64_t group_model_erase(struct sim_cluster *cluster, int group, int key)
{
    int64_t number = group_model_commit(cluster, group, key, COMMIT_PENDING);
    register_find(cluster, group, key)->commits[number].erases = true;
    return number;
}

void group_model_commit_sent(struct sim_cluster *cluster, int group, int key, int64_t offset)
{
    struct commit_note *note = &register_find(cluster, group, key)->commits[offset];
    if (note->sent != UINT64_MAX)
        return; /* the client repeats the request */
    note->sent = cluster->moment;
    note->sent_ms = sim_true_ms(&cluster->server.sim);
}

static void resolve(const struct sim_cluster *cluster, struct commit_note *note)
{
    if (note->resolved)
        return;
    note->resolved = cluster->moment;
    note->resolved_ms = sim_true_ms(&cluster->server.sim);
}

void group_model_committed(
    struct sim_cluster *cluster, int group, int key, int64_t offset, enum commit_outcome outcome)
{
    struct commit_note *note = &register_find(cluster, group, key)->commits[offset];
    /* true: an OffsetFetch has returned this offset before the response to its commit arrived */
    bool told = note->outcome == COMMIT_DONE;
    if (told && outcome == COMMIT_REFUSED)
        cluster_fail(cluster, "%s: key %d: offset %" PRId64 " was returned, and then refused",
            group_model_group_name(group), key, offset);
    if (!told)
        note->outcome = outcome;
    if (outcome == COMMIT_PENDING)
        return;
    resolve(cluster, note);
    if (outcome == COMMIT_DONE)
        ledger_durable(cluster, note->sent);
}

void group_model_commit_placed(struct sim_cluster *cluster, int group, int key, int64_t offset)
{
    struct commit_note *note = &register_find(cluster, group, key)->commits[offset];
    if (note->placed)
        return;
    note->placed = cluster->moment;
    note->placed_ms = sim_true_ms(&cluster->server.sim);
}

size_t group_model_overwritten(const struct register_of *reg, size_t a, uint64_t sent)
{
    const struct commit_note *old = reg->count ? &reg->commits[a] : NULL;
    for (size_t b = 1; b < reg->count; b++) {
        const struct commit_note *note = &reg->commits[b];
        uint64_t placed = a == 0 ? 0 : old->placed ? old->placed : old->resolved;
        bool before = a == 0 || (placed && placed < note->sent);
        if (b != a && note->outcome == COMMIT_DONE && note->resolved < sent && before)
            return b;
    }
    return 0;
}

/* Check an OffsetFetch response without an offset. It is right if nothing was committed or if a
 * deletion took effect. Returns 0 if that is possible, otherwise the number of a commit that the
 * response lacks. */
static size_t none_overwritten(const struct register_of *reg, uint64_t sent)
{
    size_t by = group_model_overwritten(reg, 0, sent);
    for (size_t i = reg->count; by && i-- > 1;) {
        const struct commit_note *note = &reg->commits[i];
        if (note->erases && note->outcome != COMMIT_REFUSED && note->sent != UINT64_MAX &&
            !group_model_overwritten(reg, i, sent))
            by = 0;
    }
    return by;
}

bool group_model_may_be_none(struct sim_cluster *cluster, int group, int key, uint64_t sent)
{
    return none_overwritten(register_find(cluster, group, key), sent) == 0 ||
           group_model_time_takes(cluster, group, key, sent, false);
}

/* Handle an OffsetFetch response without an offset. All commits that had taken effect before the
 * request have been deleted or have expired, so mark them: later responses must not return them
 * again. */
static void none_told(struct sim_cluster *cluster, struct register_of *reg, uint64_t sent)
{
    for (size_t i = reg->count; i-- > 1;) {
        struct commit_note *note = &reg->commits[i];
        if (note->outcome == COMMIT_DONE && note->resolved < sent && !note->left)
            note->left = cluster->moment;
    }
}

void group_model_fetched(
    struct sim_cluster *cluster, int group, int key, int64_t offset, uint64_t sent)
{
    struct register_of *reg = register_find(cluster, group, key);
    size_t told = offset < 0 ? 0 : (size_t)offset;
    if (offset == 0 || (told && (told >= reg->count || reg->commits[told].erases)))
        cluster_fail(cluster, "%s: key %d: offset %" PRId64 " was never committed",
            group_model_group_name(group), key, offset);
    size_t by = told ? group_model_overwritten(reg, told, sent) : none_overwritten(reg, sent);
    bool expired = !told && by && group_model_time_takes(cluster, group, key, sent, true);
    cluster->totals->offsets_expired += expired && reg->told;
    if (by && !expired)
        cluster_fail(cluster,
            "%s: key %d: offset %" PRId64 " was returned, but %zu was committed after it",
            group_model_group_name(group), key, offset, by);
    cluster->totals->offset_fetches++;
    if (reg->told && reg->told != told && reg->told_moment < sent)
        reg->commits[reg->told].left = cluster->moment;
    if (!told) {
        none_told(cluster, reg, sent);
        if (reg->told_moment < sent)
            reg->told = 0;
        return;
    }
    struct commit_note *note = &reg->commits[told];
    if (note->outcome == COMMIT_REFUSED || note->outcome == COMMIT_HELD)
        cluster_fail(cluster, "%s: key %d: offset %" PRId64 " was returned, but was %s",
            group_model_group_name(group), key, offset,
            note->outcome == COMMIT_HELD ? "never to be committed" : "refused");
    if (note->left && note->left < sent)
        cluster_fail(cluster,
            "%s: key %d: offset %" PRId64 " was returned again, after another one",
            group_model_group_name(group), key, offset);
    reg->told = told;
    reg->told_moment = cluster->moment;
    /* OffsetFetch has returned the offset. So its commit has taken effect and is durable, as if it
     * had been acknowledged. */
    if (note->outcome == COMMIT_PENDING || note->outcome == COMMIT_UNKNOWN) {
        note->outcome = COMMIT_DONE;
        resolve(cluster, note);
    }
    group_model_time_spares(cluster, group, key, note);
}

/* ---- producers ---- */

void group_model_producer(struct sim_cluster *cluster, int producer, int64_t id, int16_t epoch)
{
    struct group_model *group_model = &cluster->group_model;
    bool first = group_model->producers[producer].moment == 0;
    if (!first && group_model->producers[producer].id == id &&
        epoch <= group_model->producers[producer].epoch)
        return;
    group_model->producers[producer].id = id;
    group_model->producers[producer].epoch = epoch;
    group_model->producers[producer].moment = cluster->moment;
}

bool group_model_fenced(
    const struct sim_cluster *cluster, int producer, int64_t id, int16_t epoch, uint64_t sent)
{
    const struct group_model *group_model = &cluster->group_model;
    return group_model->producers[producer].moment &&
           group_model->producers[producer].moment < sent &&
           (group_model->producers[producer].id != id ||
               group_model->producers[producer].epoch > epoch);
}

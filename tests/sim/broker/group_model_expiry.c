/*
 * The part of group_model.h about the expiry of offsets and groups.
 *
 * The broker does not report when it searches for expired offsets. So once the retention time of an
 * offset may be over, a response may or may not contain the offset. The earliest possible time
 * follows from the requests: a commit is not older than its request, a member whose last request
 * was accepted within the session timeout is still in the group, and offsets of subscribed topics
 * do not expire. At the end, when all groups are empty (emptied_ms), everything must expire.
 *
 * An offset must not expire while an open transaction has an offset for the partition. The model
 * checks this when the transaction was committed, because only then it is certain that the
 * transaction had the offset.
 *
 * All times are those of a right wall clock, in milliseconds; the broker's clock may be wrong.
 */
#include <inttypes.h>

#include "protocol/base/numbers.h"
#include "tests/sim/broker/cluster.h"
#include "tests/sim/broker/sim_clients.h"

/* the longest time until an expired offset is deleted: the interval between two searches (500 ms in
 * sim_groups.c), and the time that a search takes */
enum { LOOK_MS = 1000 };

static int64_t now_ms(const struct sim_cluster *cluster)
{
    return sim_true_ms(&cluster->server.sim);
}

/* ---- known times ---- */

void group_model_commit_keeps(
    struct sim_cluster *cluster, int group, int key, int64_t offset, int64_t keep_ms)
{
    cluster->group_model.groups[group].registers[key].commits[offset].keep_ms = keep_ms;
}

void group_model_commit_ending(struct sim_cluster *cluster, int group, int key, int64_t offset)
{
    cluster->group_model.groups[group].registers[key].commits[offset].ending = true;
}

void group_model_commit_ended(struct sim_cluster *cluster, int group, int key, int64_t offset)
{
    if (cluster->group_model.groups[group].registers[key].commits[offset].robbed)
        cluster_fail(cluster,
            "%s: key %d: the offset expired while a transaction held offset %" PRId64,
            group_model_group_name(group), key, offset);
}

static int64_t read_since(const struct sim_cluster *cluster, int group, int key)
{
    int64_t members = sim_members_read_since(cluster, group, key);
    int64_t followers = sim_kip848_members_read_since(cluster, group, key);
    return members < followers ? members : followers;
}

bool group_model_is_occupied(const struct sim_cluster *cluster, int group)
{
    for (int topic = 0; topic < GROUP_MODEL_TOPICS; topic++)
        if (read_since(cluster, group, topic * GROUP_MODEL_PARTITIONS) != INT64_MAX)
            return true;
    return false;
}

void group_model_seen(struct sim_cluster *cluster, int group)
{
    struct group_model_group *g = &cluster->group_model.groups[group];
    if (now_ms(cluster) - g->seen_ms >= cluster->group_model.retention_ms)
        g->lapsed_ms = now_ms(cluster);
    g->seen_ms = now_ms(cluster);
}

void group_model_suspend(struct sim_cluster *cluster, int64_t by_ms)
{
    bool occupied[GROUP_MODEL_GROUPS];
    for (int g = 0; g < GROUP_MODEL_GROUPS; g++) {
        occupied[g] = group_model_is_occupied(cluster, g);
        if (occupied[g])
            group_model_seen(cluster, g);
    }
    cluster_log(cluster, "cluster: the machine is suspended for %" PRId64 " ms", by_ms);
    sim_suspend(&cluster->server.sim, by_ms);
    for (int g = 0; g < GROUP_MODEL_GROUPS; g++)
        if (occupied[g])
            cluster->group_model.groups[g].seen_ms = now_ms(cluster);
}

/* ---- what may go ---- */

/* Return the earliest time at which an offset may expire. */
static int64_t over_ms(const struct sim_cluster *cluster, const struct group_model_group *group,
    const struct commit_note *note)
{
    int64_t since_ms = note->sent_ms;
    if (note->keep_ms >= 0)
        return since_ms + note->keep_ms;
    if (!group->choosy && since_ms >= group->lapsed_ms)
        since_ms = int64_max(since_ms, group->seen_ms);
    return since_ms + cluster->group_model.retention_ms;
}

/* Return whether the offset of this commit certainly belongs to an open transaction. A deletion may
 * have removed the offset from its transaction. */
static bool is_held(const struct register_of *reg, const struct commit_note *held, uint64_t sent)
{
    if (held->outcome != COMMIT_HELD || held->ending || !held->placed || held->placed >= sent)
        return false;
    for (size_t i = 1; i < reg->count; i++) {
        const struct commit_note *note = &reg->commits[i];
        if (note->erases && note->outcome != COMMIT_REFUSED &&
            (!note->resolved || note->resolved > held->sent))
            return false;
    }
    return true;
}

bool group_model_time_takes(
    struct sim_cluster *cluster, int group, int key, uint64_t sent, bool told)
{
    const struct group_model_group *g = &cluster->group_model.groups[group];
    const struct register_of *reg = &g->registers[key];
    int64_t first_ms = INT64_MAX, read_ms;
    if (!cluster->group_model.retention_ms)
        return false;
    read_ms = read_since(cluster, group, key);
    for (size_t i = reg->count; i-- > 1;) {
        const struct commit_note *note = &reg->commits[i];
        int64_t at_ms =
            note->erases || note->sent == UINT64_MAX ? INT64_MAX : over_ms(cluster, g, note);
        if (at_ms <= now_ms(cluster) && at_ms < read_ms && at_ms < first_ms &&
            note->outcome != COMMIT_HELD && note->outcome != COMMIT_REFUSED &&
            !group_model_overwritten(reg, i, sent))
            first_ms = at_ms;
    }
    for (size_t i = reg->count; told && first_ms != INT64_MAX && i-- > 1;) {
        struct commit_note *note = &reg->commits[i];
        note->robbed |= note->placed_ms < first_ms && is_held(reg, note, sent);
    }
    return first_ms != INT64_MAX;
}

bool group_model_may_vanish(struct sim_cluster *cluster, int group)
{
    if (!cluster->group_model.retention_ms || group_model_is_occupied(cluster, group))
        return false;
    for (int key = 0; key < GROUP_MODEL_KEYS; key++)
        if (!group_model_may_be_none(cluster, group, key, cluster->moment + 1))
            return false;
    return true;
}

/* ---- what must go ---- */

void group_model_time_spares(
    struct sim_cluster *cluster, int group, int key, const struct commit_note *note)
{
    const struct group_model *group_model = &cluster->group_model;
    const struct register_of *reg = &group_model->groups[group].registers[key];
    int64_t keep_ms = note->keep_ms >= 0 ? note->keep_ms : group_model->retention_ms;
    if (!group_model->retention_ms || note->resolved_ms + keep_ms + LOOK_MS >= now_ms(cluster))
        return;
    int64_t empty_ms =
        group_model->emptied_ms + (note->keep_ms >= 0 ? 0 : group_model->retention_ms);
    if (group_model->emptied_ms && empty_ms + LOOK_MS < now_ms(cluster))
        cluster_fail(cluster, "%s: key %d: offset %" PRId64 " was returned, but must have expired",
            group_model_group_name(group), key, (int64_t)(note - reg->commits));
    if (read_since(cluster, group, key) <= note->sent_ms + keep_ms)
        cluster->totals->offsets_read++;
    for (size_t i = 1; i < reg->count; i++)
        if (is_held(reg, &reg->commits[i], cluster->moment)) {
            cluster->totals->offsets_waited++;
            break;
        }
}

/* See share_model.h. */
#include "tests/sim/broker/share_model.h"

#include <inttypes.h>

#include "protocol/base/mem.h"

const char *const share_model_topics[SHARE_MODEL_TOPICS] = { "sa", "sb" };
const char share_model_group[] = "shared";

void share_model_done(struct share_model *model)
{
    for (int part = 0; part < SHARE_MODEL_PARTS; part++)
        mem_free(model->parts[part].items);
}

int share_model_part_of(
    const struct share_model *model, const struct uuid *topic, int32_t partition)
{
    for (int t = 0; t < SHARE_MODEL_TOPICS; t++)
        if (uuid_equal(model->ids[t], *topic) && partition >= 0 &&
            partition < SHARE_MODEL_PARTITIONS)
            return t * SHARE_MODEL_PARTITIONS + partition;
    return -1;
}

struct shared_record *share_model_item(struct share_model *model, int part, int64_t offset)
{
    struct share_model_part *p = &model->parts[part];
    while (p->count <= (size_t)offset) {
        mem_grow(p->items, &p->capacity, p->count + 1);
        p->items[p->count++] = (struct shared_record){ .seat = -1, .lost = p->lost };
    }
    return &p->items[offset];
}

static void see(struct sim_cluster *cluster, int part, int64_t offset, uint32_t number)
{
    struct shared_record *item = share_model_item(share_model_of(cluster), part, offset);
    if (item->known && item->number != number)
        cluster_fail(cluster,
            "part %d: record %" PRIu32 " at offset %" PRId64 ", where %" PRIu32 " was", part,
            number, offset, item->number);
    item->known = true;
    item->number = number;
}

void share_model_stocked(
    struct sim_cluster *cluster, int part, int64_t base, uint32_t number, int32_t count)
{
    for (int32_t i = 0; i < count; i++) {
        see(cluster, part, base + i, number + (uint32_t)i);
        share_model_item(share_model_of(cluster), part, base + i)->acked = true;
    }
    share_model_of(cluster)->counts->produced += (uint64_t)count;
}

static bool is_held(struct sim_cluster *cluster, const struct shared_record *item)
{
    return item->seat >= 0 && item->life == cluster->life &&
           item->sure_ns > cluster->server.sim.now_ns &&
           item->session == share_model_of(cluster)->sessions[item->seat] &&
           share_model_of(cluster)->seats[item->seat]->socket.connection;
}

bool share_model_holds(struct sim_cluster *cluster, int part, int64_t offset, int seat)
{
    const struct shared_record *item = share_model_item(share_model_of(cluster), part, offset);
    return item->seat == seat && is_held(cluster, item);
}

void share_model_given(struct sim_cluster *cluster, const struct delivery *delivery)
{
    struct share_model *model = share_model_of(cluster);
    see(cluster, delivery->part, delivery->offset, delivery->number);
    struct shared_record *item = share_model_item(model, delivery->part, delivery->offset);
    if (item->done && item->done < delivery->sent)
        cluster_fail(cluster,
            "part %d: offset %" PRId64 " is given to seat %d, but was acknowledged", delivery->part,
            delivery->offset, delivery->seat);
    if (model->parts[delivery->part].start > delivery->offset &&
        model->parts[delivery->part].start_told < delivery->sent)
        cluster_fail(cluster, "part %d: offset %" PRId64 " is given to seat %d, below the start",
            delivery->part, delivery->offset, delivery->seat);
    if (item->told < delivery->sent && is_held(cluster, item))
        cluster_fail(cluster,
            "part %d: offset %" PRId64 " is given to seat %d, and seat %d holds it", delivery->part,
            delivery->offset, delivery->seat, item->seat);
    if (delivery->delivery < 1 || delivery->delivery > SHARE_MODEL_LIMIT)
        cluster_fail(cluster, "part %d: offset %" PRId64 " is given for the %dth time",
            delivery->part, delivery->offset, delivery->delivery);
    if (item->told && item->told < delivery->sent && item->life == cluster->life &&
        delivery->delivery <= item->deliveries)
        cluster_fail(cluster,
            "part %d: offset %" PRId64 " is given for the %dth time, it was the %dth before",
            delivery->part, delivery->offset, delivery->delivery, item->deliveries);
    model->counts->given++;
    model->counts->again += delivery->delivery > 1;
    model->counts->redelivered_after_crash += item->told && item->life != cluster->life;
    model->counts->at_limit += delivery->delivery == SHARE_MODEL_LIMIT;
    model->counts->timed_out += item->seat >= 0 && item->life == cluster->life;
    item->seat = delivery->seat;
    item->told = cluster->moment;
    item->sure_ns = delivery->sent_ns + SHARE_MODEL_LOCK_MS * CLOCK_NS_PER_MS;
    item->life = cluster->life;
    item->session = model->sessions[delivery->seat];
    item->deliveries = delivery->delivery;
    if (item->deliveries_most < delivery->delivery)
        item->deliveries_most = delivery->delivery;
}

static bool is_through(const struct share_model_part *part, const struct shared_record *item)
{
    return item->outcome != SHARED_RECORD_OPEN || item->saying ||
           (uint64_t)item->deliveries_most + (part->lost - item->lost) + part->flying >=
               SHARE_MODEL_LIMIT;
}

void share_model_started(
    struct sim_cluster *cluster, int part, int64_t start, int64_t lag, uint64_t sent)
{
    struct share_model *model = share_model_of(cluster);
    struct share_model_part *p = &model->parts[part];
    if (p->start_told < sent && start < p->start)
        cluster_fail(cluster, "part %d: the group starts at %" PRId64 ", it was %" PRId64, part,
            start, p->start);
    for (int64_t offset = p->start; offset < start; offset++) {
        const struct shared_record *item = share_model_item(model, part, offset);
        if (!is_through(p, item))
            cluster_fail(cluster,
                "part %d: the group starts at %" PRId64 ", and offset %" PRId64
                " was skipped: given %d times, %" PRIu64 " fetches were lost",
                part, start, offset, item->deliveries_most, p->lost - item->lost);
    }
    model->counts->starts++;
    if (start < p->start)
        return;
    p->start = start;
    p->start_told = cluster->moment;
    p->lag = lag;
}

bool share_model_is_empty(struct sim_cluster *cluster)
{
    const struct share_model *model = share_model_of(cluster);
    for (int part = 0; part < SHARE_MODEL_PARTS; part++) {
        const struct share_model_part *p = &model->parts[part];
        if (p->lag != 0 || p->start != (int64_t)p->count)
            return false;
    }
    return true;
}

/*
 * See assignor.h.
 *
 * The uniform assignor works in three steps.
 *  1. Every member keeps its partitions of topics that it is still subscribed to. If two members
 *     own a partition, the first one keeps it.
 *  2. Each free partition goes to the subscriber of its topic that has the fewest partitions.
 *     Topics with the fewest subscribers come first, since they leave the least choice.
 *  3. The member with the most partitions gives a partition to another subscriber of its topic that
 *     has at least two partitions fewer. This is repeated until no member can give one away. Each
 *     move makes the members' numbers of partitions more equal, and so lowers the sum of their
 *     squares. Therefore the repetition ends.
 *
 * Members with equal subscriptions form a class. The heap of a class orders its members by their
 * number of partitions. So to find the subscriber of a topic that has the fewest partitions, it is
 * enough to compare the first members of the classes that are subscribed to the topic.
 */
#include "broker/groups/assignor.h"

#include <stdlib.h>
#include <string.h>

#include "protocol/base/heap.h"
#include "protocol/base/mem.h"

/* ---- state of one assignment ---- */

struct topic_row {
    struct topic_info info;
    size_t subscriber_count;
    size_t *owners;  /* for each partition: index of its owner in `slots`, plus 1; 0: free */
    size_t *classes; /* indexes in round.classes: the classes that are subscribed to the topic */
    size_t class_count;
};

/* A member. Its load is the number of its partitions. */
struct slot {
    struct assignor_member *member;
    size_t class_index;
    struct heap_node load;    /* in the heap `loads` of its class */
    struct heap_node surplus; /* in round.most_loaded */
};

/* Members with equal subscriptions. */
struct subscriber_class {
    const struct topic_list *topics;
    struct heap loads; /* struct slot, ordered by load */
    size_t member_count;
};

struct round {
    struct slot *slots;
    size_t slot_count;
    struct subscriber_class *classes;
    size_t class_count;
    struct topic_row *rows; /* all subscribed topics, sorted by id */
    size_t row_count;
    /* Contains struct slot. The key is the negative load, so the slot with the largest load comes
     * first. */
    struct heap most_loaded;
};

static bool topics_equal(const struct topic_list *a, const struct topic_list *b)
{
    if (a->count != b->count)
        return false;
    for (size_t i = 0; i < a->count; i++)
        if (!uuid_equal(a->items[i].id, b->items[i].id))
            return false;
    return true;
}

static size_t round_find_class(struct round *round, const struct topic_list *topics)
{
    for (size_t c = 0; c < round->class_count; c++)
        if (topics_equal(round->classes[c].topics, topics))
            return c;
    round->classes[round->class_count].topics = topics;
    return round->class_count++;
}

static int topic_row_compare(const void *a, const void *b)
{
    const struct topic_row *x = a, *y = b;
    return memcmp(x->info.id.b, y->info.id.b, sizeof(x->info.id.b));
}

static struct topic_row *topic_row_find(const struct round *round, const struct uuid *id)
{
    struct topic_row key = { .info = { .id = *id } };
    return round->row_count
               ? bsearch(&key, round->rows, round->row_count, sizeof(key), topic_row_compare)
               : NULL;
}

static void round_add_topics(struct round *round)
{
    struct topic_list all = { 0 };
    for (size_t c = 0; c < round->class_count; c++) {
        const struct topic_list *topics = round->classes[c].topics;
        mem_grow(all.items, &all.capacity, all.count + topics->count);
        for (size_t i = 0; i < topics->count; i++)
            all.items[all.count++] = topics->items[i];
    }
    topic_list_sort(&all);
    round->rows = mem_zalloc(all.count, sizeof(*round->rows));
    round->row_count = all.count;
    for (size_t i = 0; i < all.count; i++) {
        struct topic_row *row = &round->rows[i];
        row->info = all.items[i];
        row->owners = mem_zalloc((size_t)row->info.partition_count, sizeof(*row->owners));
        row->classes = mem_zalloc(round->class_count, sizeof(*row->classes));
        for (size_t c = 0; c < round->class_count; c++) {
            if (!topic_list_find(round->classes[c].topics, &row->info.id))
                continue;
            row->classes[row->class_count++] = c;
            row->subscriber_count += round->classes[c].member_count;
        }
    }
    topic_list_done(&all);
}

static void round_init(struct round *round, struct assignor_member *members, size_t count)
{
    *round = (struct round){ .slot_count = count };
    round->slots = mem_zalloc(count, sizeof(*round->slots));
    round->classes = mem_zalloc(count, sizeof(*round->classes));
    for (size_t i = 0; i < count; i++) {
        struct slot *slot = &round->slots[i];
        slot->member = &members[i];
        slot->class_index = round_find_class(round, &members[i].topics);
        round->classes[slot->class_index].member_count++;
        partition_set_clear(&members[i].result);
    }
    round_add_topics(round);
}

static void round_done(struct round *round)
{
    for (size_t i = 0; i < round->row_count; i++) {
        mem_free(round->rows[i].owners);
        mem_free(round->rows[i].classes);
    }
    for (size_t c = 0; c < round->class_count; c++)
        heap_done(&round->classes[c].loads);
    heap_done(&round->most_loaded);
    mem_free(round->rows);
    mem_free(round->classes);
    mem_free(round->slots);
}

/* ---- uniform ---- */

static void uniform_keep_owned(struct round *round)
{
    for (size_t s = 0; s < round->slot_count; s++) {
        struct assignor_member *member = round->slots[s].member;
        for (size_t i = 0; i < member->owned->count; i++) {
            const struct assigned_partition *item = &member->owned->items[i];
            struct topic_row *row = topic_row_find(round, &item->id.topic_id);
            if (!row || item->id.partition >= row->info.partition_count ||
                row->owners[item->id.partition] ||
                !topic_list_find(&member->topics, &item->id.topic_id))
                continue;
            row->owners[item->id.partition] = s + 1;
            partition_set_add(&member->result, &item->id.topic_id, item->id.partition, 0);
        }
    }
}

static int64_t slot_partition_count(const struct slot *slot)
{
    return (int64_t)slot->member->result.count;
}

static void slot_load_changed(struct round *round, struct slot *slot)
{
    struct heap *loads = &round->classes[slot->class_index].loads;
    heap_remove(loads, &slot->load);
    heap_insert(loads, &slot->load, slot_partition_count(slot));
}

/* Return the subscriber with the fewest partitions, or NULL if the topic has no subscribers. */
static struct slot *topic_row_least_loaded(struct round *round, const struct topic_row *row)
{
    struct heap_node *least = NULL;
    for (size_t i = 0; i < row->class_count; i++) {
        struct heap_node *head = heap_first(&round->classes[row->classes[i]].loads);
        if (!least || head->key < least->key)
            least = head;
    }
    return least ? container_of(least, struct slot, load) : NULL;
}

static int topic_row_compare_subscribers(const void *a, const void *b)
{
    const struct topic_row *x = *(struct topic_row *const *)a, *y = *(struct topic_row *const *)b;
    if (x->subscriber_count != y->subscriber_count)
        return x->subscriber_count < y->subscriber_count ? -1 : 1;
    return topic_row_compare(x, y);
}

static void uniform_assign_free(struct round *round)
{
    struct topic_row **order = mem_zalloc(round->row_count, sizeof(*order));
    for (size_t i = 0; i < round->row_count; i++)
        order[i] = &round->rows[i];
    if (round->row_count)
        qsort(order, round->row_count, sizeof(struct topic_row *), topic_row_compare_subscribers);
    for (size_t i = 0; i < round->row_count; i++) {
        for (int32_t p = 0; p < order[i]->info.partition_count; p++) {
            struct slot *slot =
                order[i]->owners[p] ? NULL : topic_row_least_loaded(round, order[i]);
            if (!slot)
                continue;
            partition_set_add(&slot->member->result, &order[i]->info.id, p, 0);
            slot_load_changed(round, slot);
        }
    }
    mem_free(order);
}

/* Find a partition of `slot` to move to a member that has at least two partitions fewer. Prefers a
 * partition that `slot` did not own in the last assignment. Sets `*ret_item` to the partition's
 * index and returns the receiving member. Returns NULL if no partition can be moved. */
static struct slot *uniform_find_taker(
    struct round *round, const struct slot *slot, size_t *ret_item)
{
    struct slot *taker = NULL;
    const struct partition_set *result = &slot->member->result;
    for (size_t i = 0; i < result->count; i++) {
        const struct assigned_partition *item = &result->items[i];
        struct slot *least =
            topic_row_least_loaded(round, topic_row_find(round, &item->id.topic_id));
        if (slot_partition_count(least) + 1 >= slot_partition_count(slot))
            continue;
        bool fresh =
            !partition_set_find(slot->member->owned, &item->id.topic_id, item->id.partition);
        if (!taker || fresh) {
            taker = least;
            *ret_item = i;
        }
        if (fresh)
            break;
    }
    return taker;
}

static void uniform_move(struct round *round, struct slot *from, struct slot *to, size_t item)
{
    struct partition_set *set = &from->member->result;
    struct assigned_partition moved = set->items[item];
    set->items[item] = set->items[--set->count];
    partition_set_add(&to->member->result, &moved.id.topic_id, moved.id.partition, 0);
    slot_load_changed(round, from);
    slot_load_changed(round, to);
}

/* Move partitions from members with many to members with few. Returns whether any partition was
 * moved. Once a member has nothing to give away, this call does not try that member again, although
 * later moves may change the situation. So call this function until it returns false. */
static bool uniform_balance(struct round *round)
{
    bool moved = false;
    for (size_t s = 0; s < round->slot_count; s++)
        heap_insert(
            &round->most_loaded, &round->slots[s].surplus, -slot_partition_count(&round->slots[s]));
    struct heap_node *node;
    while ((node = heap_first(&round->most_loaded))) {
        struct slot *slot = container_of(node, struct slot, surplus);
        size_t item = 0;
        heap_remove(&round->most_loaded, node);
        /* The slot has received partitions since it was inserted: insert it with its new load. */
        if (-node->key != slot_partition_count(slot)) {
            heap_insert(&round->most_loaded, node, -slot_partition_count(slot));
            continue;
        }
        struct slot *taker = uniform_find_taker(round, slot, &item);
        if (!taker)
            continue;
        uniform_move(round, slot, taker, item);
        heap_insert(&round->most_loaded, node, -slot_partition_count(slot));
        moved = true;
    }
    return moved;
}

static void assign_uniform(struct assignor_member *members, size_t count)
{
    struct round round;
    round_init(&round, members, count);
    uniform_keep_owned(&round);
    for (size_t s = 0; s < count; s++)
        heap_insert(&round.classes[round.slots[s].class_index].loads, &round.slots[s].load,
            slot_partition_count(&round.slots[s]));
    uniform_assign_free(&round);
    while (uniform_balance(&round))
        ;
    for (size_t s = 0; s < count; s++)
        partition_set_sort(&members[s].result);
    round_done(&round);
}

/* ---- range ---- */

static int range_compare_members(const void *a, const void *b)
{
    const struct assignor_member *x = *(struct assignor_member *const *)a,
                                 *y = *(struct assignor_member *const *)b;
    if (x->instance_id && y->instance_id)
        return strcmp(x->instance_id, y->instance_id);
    if (x->instance_id || y->instance_id)
        return x->instance_id ? -1 : 1;
    return strcmp(x->id, y->id);
}

static void range_assign_topic(
    const struct topic_row *row, struct assignor_member **order, size_t member_count)
{
    int32_t total = row->info.partition_count, at = 0;
    int32_t each = total / (int32_t)row->subscriber_count,
            extra = total % (int32_t)row->subscriber_count;
    for (size_t i = 0; i < member_count; i++) {
        if (!topic_list_find(&order[i]->topics, &row->info.id))
            continue;
        int32_t end = at + each + (extra > 0);
        extra -= extra > 0;
        for (; at < end; at++)
            partition_set_add(&order[i]->result, &row->info.id, at, 0);
    }
}

static void assign_range(struct assignor_member *members, size_t count)
{
    struct round round;
    struct assignor_member **order = mem_zalloc(count, sizeof(*order));
    for (size_t i = 0; i < count; i++)
        order[i] = &members[i];
    if (count)
        qsort(order, count, sizeof(struct assignor_member *), range_compare_members);
    round_init(&round, members, count);
    for (size_t i = 0; i < round.row_count; i++)
        range_assign_topic(&round.rows[i], order, count);
    for (size_t i = 0; i < count; i++)
        partition_set_sort(&members[i].result);
    round_done(&round);
    mem_free(order);
}

static const struct assignor assignors[] = {
    { "uniform", assign_uniform },
    { "range", assign_range },
};

const struct assignor *assignor_find(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_COUNT(assignors); i++)
        if (bytes_equal_text(name, assignors[i].name))
            return &assignors[i];
    return NULL;
}

/*
 * consumer_protocol.h - decodes and encodes the subscriptions and assignments that consumers
 * exchange through JoinGroup and SyncGroup (protocol type "consumer"; KIP-415, KIP-429, KIP-792).
 *
 * In a classic group, the broker passes this data from member to member. It decodes the data only
 * to find the subscribed topics, whose committed offsets must be kept, and to convert a group from
 * one protocol to the other.
 */
#ifndef BROKER_GROUPS_CONSUMER_PROTOCOL_H
#define BROKER_GROUPS_CONSUMER_PROTOCOL_H

#include <stdbool.h>

#include "broker/groups/partition_set.h"
#include "broker/groups/topic_view.h"
#include "protocol/base/arena.h"
#include "protocol/base/bytes.h"
#include "protocol/kafka/messages.h"

struct consumer_subscription {
    struct arena arena;
    int16_t version; /* the version in which `body` was decoded */
    struct consumer_protocol_subscription body;
};

/* Decode a subscription. The result points into `data`. Call consumer_subscription_done after
 * success. Returns -EBADMSG if `data` is not a subscription. */
int consumer_subscription_read(
    struct consumer_subscription *subscription, struct bytes data) MUST_CHECK;
void consumer_subscription_done(struct consumer_subscription *subscription);
/* Return the partitions that the member reports as owned, without topics that do not exist. */
void consumer_subscription_owned(const struct consumer_subscription *subscription,
    const struct topic_view *topics, struct partition_set *ret_owned);

/* Decode an assignment. Empty data is an empty assignment. Returns -EBADMSG if `data` is not an
 * assignment. */
int consumer_assignment_read(
    struct bytes data, const struct topic_view *topics, struct partition_set *ret_assigned);
/* Append an encoded assignment. `version` is the version of the member's subscription. */
void consumer_assignment_write(struct out *out, int16_t version,
    const struct partition_set *assigned, const struct topic_view *topics);

#endif

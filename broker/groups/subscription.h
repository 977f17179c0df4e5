/*
 * subscription.h - finds the topics that a consumer group member is subscribed to. A subscription
 * is a list of topic names and a regular expression (KIP-848, SubscribedTopicRegex).
 *
 * The expression must match the whole topic name. Kafka uses the syntax of RE2. Millrace uses PCRE2
 * without back references, which is equivalent for topic names. Matching does not backtrack and has
 * limits on steps and memory, so no expression can be very expensive.
 */
#ifndef BROKER_GROUPS_SUBSCRIPTION_H
#define BROKER_GROUPS_SUBSCRIPTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "broker/groups/topic_view.h"
#include "protocol/base/bytes.h"

struct cursor;

/* Topic names, sorted and unique. */
struct name_list {
    char **names;
    size_t count;
};

void name_list_done(struct name_list *list);
/* Replace the list by copies of the names. */
void name_list_set(struct name_list *list, const struct bytes *names, size_t count);
bool name_list_has(const struct name_list *list, struct bytes name);
bool name_list_equal(const struct name_list *a, const struct name_list *b);
/* Return whether the list has exactly these names, in any order. */
bool name_list_matches(const struct name_list *list, const struct bytes *names, size_t count);
void name_list_copy(struct name_list *to, const struct name_list *from);
size_t name_list_size(const struct name_list *list); /* memory in bytes */
/* Serialize and deserialize a list for a stored row. The format is a u32 number of names, then each
 * name as written by group_put_blob. */
void name_list_put(struct out *out, const struct name_list *list);
void name_list_read(struct cursor *cursor, struct name_list *ret_list);

/* Longest accepted regular expression, in bytes. */
enum { REGEX_LEN_MAX = 1024 };
/* Check a regular expression. If it is invalid, returns -EINVAL and sets `*why` to the reason,
 * which the caller must free. */
int regex_check(struct bytes regex, char **why);
/* Set `ret_list` to the names of the topics that match `regex`. An invalid expression matches no
 * topic. */
void regex_resolve(struct bytes regex, const struct topic_view *topics, struct name_list *ret_list);

/* ---- subscribed topics ---- */

struct topic_list {
    struct topic_info *items; /* sorted by id, unique */
    size_t count, capacity;
};
void topic_list_done(struct topic_list *list);
/* Append the topics with these names; names of missing topics are skipped. Afterwards, call
 * topic_list_sort before using the list. */
void topic_list_add(
    struct topic_list *list, const struct name_list *names, const struct topic_view *topics);
void topic_list_sort(struct topic_list *list);
/* Return the topic in the list, or NULL. */
const struct topic_info *topic_list_find(const struct topic_list *list, const struct uuid *id);
/* Return a hash of the topics' names, ids and partition counts. A group needs a new assignment when
 * this hash changes. */
uint64_t topic_list_hash(const struct topic_list *list);

#endif

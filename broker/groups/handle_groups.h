/*
 * handle_groups.h - functions that several request handlers of this folder use: responses of the
 * classic protocol, and checks of ids.
 */
#ifndef BROKER_GROUPS_HANDLE_GROUPS_H
#define BROKER_GROUPS_HANDLE_GROUPS_H

#include "broker/groups/classic_group.h"

struct request;

/* Send the response to a JoinGroup or SyncGroup request. Everything in `from` is copied. The
 * callbacks of classic_group.h pass the request as their token. */
void handle_join_group_response(
    struct request *request, struct group *group, const struct classic_join_response *from);
void handle_sync_group_response(
    struct request *request, struct group *group, const struct classic_sync_response *from);

/* Set `ret_text` to a copy of `from` that is valid as long as the response, or to null if `from` is
 * NULL. Returns false if the request has failed. */
bool group_response_copy_text(struct request *request, const char *from, struct bytes *ret_text);

/* Return the group, or NULL if it does not exist. Also delays the response until the group's state,
 * or the group's deletion, is durable. */
struct group *group_for_response(struct request *request, struct bytes id);

/* Check that the client may join the group and may describe each of `topics`. Returns a Kafka error
 * code. */
int16_t group_subscription_access(
    const struct request *request, struct bytes group, const struct bytes *topics, int32_t count);
/* The error message for a client that describes a group but may not describe all topics that are
 * assigned to the group's members. */
#define GROUP_TOPICS_HIDDEN "The client may not describe all topics of the group's members."

/* Return whether a member may use this group id. The id must not be empty (as in Kafka), and must
 * not contain a NUL. */
bool group_id_valid(struct bytes id);
/* Return whether the text is empty or only white space. A null text is not blank. Kafka refuses
 * blank ids. */
bool group_text_blank(struct bytes text);

#endif

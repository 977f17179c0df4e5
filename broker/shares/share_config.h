/*
 * share_config.h - the settings of a share group. Each function returns the value that was set for
 * the group (IncrementalAlterConfigs), or else the broker's default. A group's value is clamped to
 * the broker's current group.share.min.* and group.share.max.*.
 */
#ifndef BROKER_SHARES_SHARE_CONFIG_H
#define BROKER_SHARES_SHARE_CONFIG_H

#include <stdbool.h>
#include <stdint.h>

#include "broker/shares/share_partition.h"
#include "protocol/base/bytes.h"

struct broker;

struct share_limits share_config_limits(struct broker *broker, struct bytes group);
int32_t share_config_lock_ms(struct broker *broker, struct bytes group);
int32_t share_config_heartbeat_ms(struct broker *broker, struct bytes group);
int32_t share_config_session_ms(struct broker *broker, struct bytes group);
/* Returns the least time between two assignments, in ms. */
int32_t share_config_assignment_ms(struct broker *broker, struct bytes group);
/* Returns the isolation level with which the group reads: an enum isolation of
 * records/partition.h. */
int8_t share_config_isolation(struct broker *broker, struct bytes group);
/* Returns whether members may renew acquisition locks. */
bool share_config_allows_renewal(struct broker *broker, struct bytes group);

enum share_reset { SHARE_RESET_LATEST, SHARE_RESET_EARLIEST, SHARE_RESET_DURATION };
/* Returns where the group starts to read a partition. SHARE_RESET_DURATION means that the group
 * starts with the records of the last *ret_duration_ms milliseconds. */
enum share_reset share_config_reset(
    struct broker *broker, struct bytes group, int64_t *ret_duration_ms);
/* Converts an ISO 8601 duration, PnDTnHnMn.nS, to milliseconds. Returns 0 if the text is invalid,
 * and never more than INT64_MAX / 4. */
int64_t share_config_duration(struct bytes text);

#endif

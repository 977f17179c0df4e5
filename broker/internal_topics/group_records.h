/*
 * group_records.h - turns the stored rows of groups and members into Kafka's records of
 * __consumer_offsets (internal_topics.h). Each kind of group has its own records:
 *
 *   row of      classic            consumer (KIP-848)          share (KIP-932)
 *   the group   GroupMetadata (2)  Metadata (3)                Metadata (11)
 *                                  TargetAssignmentMetadata    TargetAssignmentMetadata (12)
 *                                  (6)                         StatePartitionMetadata (15)
 *   a member    -                  MemberMetadata (5)          MemberMetadata (10)
 *                                  TargetAssignmentMember (7)  TargetAssignmentMember (13)
 *                                  CurrentMemberAssignment     CurrentMemberAssignment (14)
 *                                  (8)
 *                                  RegularExpression (16)
 *
 * (The names of the last two columns start with ConsumerGroup or ShareGroup in Kafka.)
 *
 * Differences from Kafka, because the stored rows contain less than Kafka's records:
 * - StatePartitionMetadata lists the partitions that are initialized when the record is read. A
 *   later change does not produce a new record.
 * - There is a RegularExpression record for each member that uses the expression, but only after
 *   the group has resolved the expression since the broker started. It never gets a tombstone.
 * - The metadata hash has another value (0 for share groups), and the timestamp of an assignment is
 *   missing.
 * - Records of a member have the time of the group's last change.
 *
 * The functions below serve as callbacks of struct virtual_topic_kind (virtual_topic.h).
 */
#ifndef BROKER_INTERNAL_TOPICS_GROUP_RECORDS_H
#define BROKER_INTERNAL_TOPICS_GROUP_RECORDS_H

#include "broker/internal_topics/virtual_topic.h"

struct broker;
struct message;

/* Adds a record. Its key is `key_type` and the encoded key, its value is `version` and the encoded
 * value. If `value_message` is NULL, the record is a tombstone. A record that cannot be encoded is
 * left out; data that came from clients can always be encoded. */
void internal_record_add(struct virtual_records *to, int16_t key_type,
    const struct message *key_message, const void *key, int16_t version,
    const struct message *value_message, const void *value);

/* Callbacks for rows of kind STORE_GROUP. */
int64_t group_records_time_ms(struct bytes value);
void group_records_write(const struct broker *broker, struct bytes key, struct bytes value,
    bool deleted, struct virtual_records *to);

/* Callbacks for rows of kind STORE_GROUP_MEMBER. member_records_group returns the group of a key,
 * or null if the key is invalid. */
struct bytes member_records_group(struct bytes key);
int64_t member_records_time_ms(const struct broker *broker, struct bytes key);
void member_records_write(const struct broker *broker, struct bytes key, struct bytes value,
    bool deleted, struct virtual_records *to);

#endif

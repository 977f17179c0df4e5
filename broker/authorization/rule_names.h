/* rule_names.h - the names of types, operations and patterns of access rules, as in kafka-acls. */
#ifndef BROKER_AUTHORIZATION_RULE_NAMES_H
#define BROKER_AUTHORIZATION_RULE_NAMES_H

#include "broker/authorization/rules.h"

/* Return the name of a type, such as "topic" or "transactional-id". */
const char *access_type_name(enum access_type type);
/* Return the name of an operation (one bit), such as "DESCRIBE_CONFIGS". */
const char *access_operation_name(int32_t operation);
/* Return "literal" or "prefixed". */
const char *access_pattern_name(enum access_pattern pattern);

/* Convert Kafka's number of an operation to its bit. Returns 0 for an unknown number. */
int32_t access_operation_bit(int8_t number);
/* Append a rule to a line of the log: `ALLOW READ of prefixed topic "a" to "User:ada" at "*"`. */
void access_rule_describe(struct out *line, const struct access_rule *rule);

/* Look up a type, an operation or a pattern by name. Returns 0 for an unknown name. Letter case and
 * word separators are ignored, so "DescribeConfigs" finds DESCRIBE_CONFIGS. */
int access_type_find(const char *name);
int32_t access_operation_find(const char *name);
int access_pattern_find(const char *name);

#endif

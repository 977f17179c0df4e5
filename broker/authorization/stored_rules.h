/*
 * stored_rules.h - access rules in the store (STORE_ACCESS_RULE).
 *
 *   key    type u8 | pattern u8 | operation u8 (Kafka's number) | allows u8 |
 *          name length u16, principal length u16, host length u16 | name, principal, host
 *   value  format u8 = 1
 *
 * The rules in force (broker->access_rules) mirror the store: stored_rules_changed applies each
 * change.
 */
#ifndef BROKER_AUTHORIZATION_STORED_RULES_H
#define BROKER_AUTHORIZATION_STORED_RULES_H

#include "broker/authorization/rules.h"
#include "storage/storage.h"

struct broker_config;

/* The error text for when log_commit returns -EMSGSIZE. */
#define STORED_RULES_TOO_MANY                                                                      \
    "These are too many access rules for one request; change fewer at a time"

/* Create the set of rules, and fill it from the store. Sets *ret_rules to NULL if no authorizer is
 * configured. Returns 0, or -EBADMSG if this version cannot read a stored rule. */
int stored_rules_load(struct access_rules **ret_rules, const struct broker_config *config,
    const struct storage *storage) MUST_CHECK;
/* Apply a change of the store to the rules. Ignores changes that are not about access rules. */
void stored_rules_changed(struct access_rules *rules, const struct store_change *change);
/* Add a rule to the write batch: its creation if `exists` is true, otherwise its deletion. */
void stored_rules_put(struct write_batch *writes, const struct access_rule *rule, bool exists);

#endif

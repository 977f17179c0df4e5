/*
 * rules.h - a set of access rules, and the decisions that follow from it, with the semantics of
 * Kafka's StandardAuthorizer.
 *
 * A rule allows or denies an operation on resources to a principal ("User:ada", "User:*" for all)
 * that connects from a host (an address, "*" for all). Its pattern is the name of one resource, "*"
 * for all resources of the type, or the prefix of their names.
 *
 *   - Super users may do everything.
 *   - A rule that denies has precedence over all rules that allow.
 *   - A rule that allows READ, WRITE, DELETE or ALTER also allows DESCRIBE, and ALTER_CONFIGS
 *     includes DESCRIBE_CONFIGS. A rule that denies implies nothing else.
 *   - An operation that no rule allows is denied. With `allow_everyone`, everything is allowed on a
 *     resource that matches no pattern.
 *
 * A decision looks up the rules by pattern, principal and host, so its cost grows with the
 * logarithm of the number of rules.
 */
#ifndef BROKER_AUTHORIZATION_RULES_H
#define BROKER_AUTHORIZATION_RULES_H

#include "broker/request/access.h"

struct access_rules;

/* Kafka's numbers. The values outside enum access_pattern are valid only in filters. */
enum access_pattern { PATTERN_LITERAL = 3, PATTERN_PREFIXED = 4 };
enum { PATTERN_ANY = 1, PATTERN_MATCH = 2 };
enum { ACCESS_ANY = 1 };
enum { PERMISSION_ANY = 1, PERMISSION_DENY = 2, PERMISSION_ALLOW = 3 };

enum {
    ACCESS_RULES_MAX = 100000,   /* rules in a set */
    ACCESS_RULE_TEXT_MAX = 4096, /* total bytes of a rule's name, principal and host */
};

/* The error text for when access_rules_room returns false. */
#define ACCESS_RULES_FULL "There are too many access rules"

struct access_rule {
    enum access_type type;
    enum access_pattern pattern;
    struct bytes name; /* not empty */
    struct bytes principal, host;
    int32_t operation; /* one bit: OPERATION_ALL, OPERATION_READ ... */
    bool allows;       /* false: the rule denies */
};

/* Return why the rule is invalid, or NULL if it is valid. */
const char *access_rule_problem(const struct access_rule *rule);
/* Return the length of all texts of a rule. */
size_t access_rule_text(const struct access_rule *rule);

/* Selects rules, as Kafka's filters do. */
struct access_filter {
    int type;                           /* ACCESS_ANY or an enum access_type */
    int pattern;                        /* PATTERN_MATCH: all patterns that match `name` */
    struct bytes name, principal, host; /* null: any */
    int32_t operation;                  /* 0: any */
    int permission;
};

/* A client that asks for access. */
struct access_client {
    struct bytes principal; /* "User:ada" */
    /* The client's address, in each spelling that a rule may use. An IPv6 address has two, such as
     * "::1" and "0:0:0:0:0:0:0:1". If there is only one spelling, hosts[1] is null. */
    struct bytes hosts[2];
};

/* The reason of a decision, for the log. */
enum access_reason {
    REASON_SUPER_USER,
    REASON_RULE,
    REASON_NO_RULE,     /* rules match the resource, but none is for this client and operation */
    REASON_NO_RESOURCE, /* no rule matches the resource: `allow_everyone` decides */
};
struct access_decision {
    bool allowed;
    enum access_reason reason;
    struct access_rule rule; /* with REASON_RULE; its texts are valid until the rule is removed */
};

/* Create an empty set. `super_users`: principals, separated by semicolons; may be NULL. `bytes_max`
 * limits the memory of the rules and of their copies in the store. */
struct access_rules *access_rules_create(
    const char *super_users, bool allow_everyone, size_t bytes_max);
void access_rules_destroy(struct access_rules *rules);
/* Return the number of rules. */
size_t access_rules_count(const struct access_rules *rules);
/* Return whether `more` rules with `bytes` bytes of text fit, besides those in the set. Call this
 * before adding a rule that a client has sent. */
bool access_rules_room(const struct access_rules *rules, size_t more, size_t bytes);

/* Add a rule, or remove it. Return false if nothing has changed. */
bool access_rules_add(struct access_rules *rules, const struct access_rule *rule);
bool access_rules_remove(struct access_rules *rules, const struct access_rule *rule);
bool access_rules_has(const struct access_rules *rules, const struct access_rule *rule);
/* Call `each` for the rules that match the filter, until it returns false. Rules with the same
 * pattern are adjacent, and share the same name pointer. `each` must not change the set. */
void access_rules_match(const struct access_rules *rules, const struct access_filter *filter,
    bool (*each)(void *context, const struct access_rule *rule), void *context);

/* Return the operations that the client may perform on a resource, as bits. The result can include
 * operations that do not apply to this resource type. */
int32_t access_rules_operations(const struct access_rules *rules,
    const struct access_client *client, enum access_type type, struct bytes name);
/* Return whether the client may perform the operation (one bit) on a resource, and why. */
struct access_decision access_rules_decide(const struct access_rules *rules,
    const struct access_client *client, int32_t operation, enum access_type type,
    struct bytes name);
/* Return whether the client may perform the operation on at least one resource of a type. This
 * follows Kafka's algorithm. It first tries a resource named "hardcode". After that, it considers
 * only rules for exactly this operation or for all operations. */
bool access_rules_any(const struct access_rules *rules, const struct access_client *client,
    int32_t operation, enum access_type type);

#endif

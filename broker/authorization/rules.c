/*
 * See rules.h.
 *
 * The set has a tree of patterns. Each pattern has a tree of grants, which hold the rules of one
 * principal and host as bits. A second tree has all grants sorted by principal, for questions about
 * any resource of a type.
 */
#include "broker/authorization/rules.h"

#include "protocol/base/mem.h"
#include "protocol/base/tree.h"

#define ANYTHING      "*" /* all resources of a type, and all hosts */
#define ANY_PRINCIPAL "User:*"
/* The resource name that Kafka uses to check access to all resources. */
#define SAMPLE_NAME "hardcode"

enum {
    STORED_COST = 100, /* bytes for the copy of a rule in the store, besides its texts */
    INCLUDE_DESCRIBE = OPERATION_READ | OPERATION_WRITE | OPERATION_DELETE | OPERATION_ALTER,
    EVERYTHING = INT32_MAX,
};

struct pattern_key {
    enum access_type type;
    enum access_pattern pattern;
    struct bytes name;
};

struct pattern {
    struct tree_node node; /* in rules->patterns */
    struct tree grants;    /* struct grant; not empty */
    struct pattern_key key;
    uint8_t name[];
};

struct grant_key {
    struct bytes principal, host;
};

/* The rules of one principal and host for one pattern. */
struct grant {
    struct tree_node node;         /* in pattern->grants */
    struct tree_node by_principal; /* in rules->grants */
    struct pattern *pattern;
    int32_t allowed, denied; /* operation bits, without implied operations */
    struct grant_key key;
    uint8_t texts[];
};

struct access_rules {
    struct tree patterns;
    struct tree grants;
    size_t count, bytes, bytes_max;
    bool allow_everyone;
    char *super_users;
};

/* ---- order ---- */

static int compare_patterns(const struct pattern_key *a, const struct pattern_key *b)
{
    if (a->type != b->type)
        return a->type < b->type ? -1 : 1;
    if (a->pattern != b->pattern)
        return a->pattern < b->pattern ? -1 : 1;
    return bytes_compare(a->name, b->name);
}

static int compare_grants(const struct grant_key *a, const struct grant_key *b)
{
    int order = bytes_compare(a->principal, b->principal);
    return order ? order : bytes_compare(a->host, b->host);
}

static int compare_pattern(const void *key, const struct tree_node *node)
{
    return compare_patterns(key, &container_of_const(node, struct pattern, node)->key);
}

static int compare_grant(const void *key, const struct tree_node *node)
{
    return compare_grants(key, &container_of_const(node, struct grant, node)->key);
}

/* A position in rules->grants. */
struct grant_position {
    enum access_type type;
    struct grant_key key;
    struct pattern_key pattern;
};

static int compare_position(const void *key, const struct tree_node *node)
{
    const struct grant_position *position = key;
    const struct grant *grant = container_of_const(node, struct grant, by_principal);
    if (position->type != grant->pattern->key.type)
        return position->type < grant->pattern->key.type ? -1 : 1;
    int order = compare_grants(&position->key, &grant->key);
    return order ? order : compare_patterns(&position->pattern, &grant->pattern->key);
}

static struct grant_position grant_position(const struct grant *grant)
{
    return (struct grant_position){ grant->pattern->key.type, grant->key, grant->pattern->key };
}

/* ---- the set ---- */

static bool has_nul(struct bytes text)
{
    return text.len && memchr(text.data, 0, text.len);
}

const char *access_rule_problem(const struct access_rule *rule)
{
    if (rule->type < ACCESS_TOPIC || rule->type > ACCESS_USER)
        return "Invalid resource type";
    if (rule->pattern != PATTERN_LITERAL && rule->pattern != PATTERN_PREFIXED)
        return "The pattern type must be LITERAL or PREFIXED";
    if (rule->operation < OPERATION_ALL || rule->operation > OPERATION_LAST ||
        rule->operation & (rule->operation - 1))
        return "Invalid operation";
    if (rule->type == ACCESS_CLUSTER && !bytes_equal_text(rule->name, ACCESS_CLUSTER_NAME))
        return "The only valid name for the CLUSTER resource is " ACCESS_CLUSTER_NAME;
    if (!rule->name.len)
        return "Invalid empty resource name";
    if (!rule->principal.data || !memchr(rule->principal.data, ':', rule->principal.len))
        return "The principal must have the form User:NAME";
    if (has_nul(rule->name) || has_nul(rule->principal) || has_nul(rule->host))
        return "The rule contains a NUL character";
    return access_rule_text(rule) > ACCESS_RULE_TEXT_MAX ? "The rule is too long" : NULL;
}

size_t access_rule_text(const struct access_rule *rule)
{
    return rule->name.len + rule->principal.len + rule->host.len;
}

struct access_rules *access_rules_create(
    const char *super_users, bool allow_everyone, size_t bytes_max)
{
    struct access_rules *rules = mem_zalloc(1, sizeof(*rules));
    rules->patterns.compare = compare_pattern;
    rules->grants.compare = compare_position;
    rules->allow_everyone = allow_everyone;
    rules->bytes_max = bytes_max;
    rules->super_users = mem_strdup(super_users ? super_users : "");
    return rules;
}

void access_rules_destroy(struct access_rules *rules)
{
    struct tree_node *node, *inner;
    if (!rules)
        return;
    while ((node = tree_drain(&rules->patterns))) {
        struct pattern *pattern = container_of(node, struct pattern, node);
        while ((inner = tree_drain(&pattern->grants)))
            mem_free(container_of(inner, struct grant, node));
        mem_free(pattern);
    }
    mem_free(rules->super_users);
    mem_free(rules);
}

size_t access_rules_count(const struct access_rules *rules)
{
    return rules->count;
}

/* Return an upper bound for the memory of a rule with `text` bytes of text. */
static size_t rule_bytes(size_t text)
{
    return sizeof(struct pattern) + sizeof(struct grant) + STORED_COST + 2 * text;
}

bool access_rules_room(const struct access_rules *rules, size_t more, size_t bytes)
{
    return rules->count + more <= ACCESS_RULES_MAX &&
           rules->bytes + more * rule_bytes(0) + 2 * bytes <= rules->bytes_max;
}

static struct pattern *find_pattern(const struct access_rules *rules, const struct pattern_key *key)
{
    struct tree_node *node = tree_find(&rules->patterns, key);
    return node ? container_of(node, struct pattern, node) : NULL;
}

static struct grant *find_grant(const struct pattern *pattern, const struct grant_key *key)
{
    struct tree_node *node = pattern ? tree_find(&pattern->grants, key) : NULL;
    return node ? container_of(node, struct grant, node) : NULL;
}

static struct pattern *add_pattern(struct access_rules *rules, const struct pattern_key *key)
{
    struct pattern *pattern = find_pattern(rules, key);
    if (pattern)
        return pattern;
    pattern = mem_alloc(sizeof(*pattern) + key->name.len);
    *pattern = (struct pattern){ .grants.compare = compare_grant, .key = *key };
    memcpy(pattern->name, key->name.data, key->name.len);
    pattern->key.name.data = pattern->name;
    tree_insert(&rules->patterns, &pattern->key, &pattern->node);
    return pattern;
}

static struct grant *add_grant(
    struct access_rules *rules, struct pattern *pattern, const struct grant_key *key)
{
    struct grant *grant = find_grant(pattern, key);
    if (grant)
        return grant;
    grant = mem_alloc(sizeof(*grant) + key->principal.len + key->host.len);
    *grant = (struct grant){ .pattern = pattern, .key = *key };
    memcpy(grant->texts, key->principal.data, key->principal.len);
    memcpy(grant->texts + key->principal.len, key->host.data, key->host.len);
    grant->key.principal.data = grant->texts;
    grant->key.host.data = grant->texts + key->principal.len;
    tree_insert(&pattern->grants, &grant->key, &grant->node);
    struct grant_position position = grant_position(grant);
    tree_insert(&rules->grants, &position, &grant->by_principal);
    return grant;
}

static void remove_grant(struct access_rules *rules, struct grant *grant)
{
    struct pattern *pattern = grant->pattern;
    struct grant_position position = grant_position(grant);
    CHECK(tree_remove(&rules->grants, &position) == &grant->by_principal);
    CHECK(tree_remove(&pattern->grants, &grant->key) == &grant->node);
    mem_free(grant);
    if (pattern->grants.count)
        return;
    CHECK(tree_remove(&rules->patterns, &pattern->key) == &pattern->node);
    mem_free(pattern);
}

static struct pattern_key rule_pattern(const struct access_rule *rule)
{
    return (struct pattern_key){ rule->type, rule->pattern, rule->name };
}

static struct grant *find_rule(const struct access_rules *rules, const struct access_rule *rule)
{
    struct pattern_key key = rule_pattern(rule);
    struct grant *grant =
        find_grant(find_pattern(rules, &key), &(struct grant_key){ rule->principal, rule->host });
    return grant && (rule->allows ? grant->allowed : grant->denied) & rule->operation ? grant
                                                                                      : NULL;
}

bool access_rules_has(const struct access_rules *rules, const struct access_rule *rule)
{
    return find_rule(rules, rule) != NULL;
}

bool access_rules_add(struct access_rules *rules, const struct access_rule *rule)
{
    CHECK(!access_rule_problem(rule));
    if (access_rules_has(rules, rule))
        return false;
    struct pattern_key key = rule_pattern(rule);
    struct grant *grant = add_grant(
        rules, add_pattern(rules, &key), &(struct grant_key){ rule->principal, rule->host });
    *(rule->allows ? &grant->allowed : &grant->denied) |= rule->operation;
    rules->count++;
    rules->bytes += rule_bytes(access_rule_text(rule));
    return true;
}

bool access_rules_remove(struct access_rules *rules, const struct access_rule *rule)
{
    struct grant *grant = find_rule(rules, rule);
    if (!grant)
        return false;
    *(rule->allows ? &grant->allowed : &grant->denied) &= ~rule->operation;
    rules->count--;
    rules->bytes -= rule_bytes(access_rule_text(rule));
    if (!grant->allowed && !grant->denied)
        remove_grant(rules, grant);
    return true;
}

static struct access_rule make_rule(const struct grant *grant, int32_t operation, bool allows)
{
    const struct pattern_key *key = &grant->pattern->key;
    return (struct access_rule){ key->type, key->pattern, key->name, grant->key.principal,
        grant->key.host, operation, allows };
}

/* ---- decisions ---- */

static bool is_super_user(const struct access_rules *rules, struct bytes principal)
{
    for (const char *text = rules->super_users; *text;) {
        size_t len = strcspn(text, ";"), start = strspn(text, " \t"), end = len;
        while (end > start && (text[end - 1] == ' ' || text[end - 1] == '\t'))
            end--;
        if (start < end && bytes_equal(bytes_of(text + start, end - start), principal))
            return true;
        text += len + (text[len] == ';');
    }
    return false;
}

/* The combined effect of the rules that match a resource and a client. */
struct verdict {
    int32_t allowed, denied; /* operation bits, without implied operations */
    bool matched;            /* a rule matches the resource, perhaps one for another client */
    /* the first grants that allow and deny one of the operations in `wanted` */
    int32_t wanted;
    const struct grant *allowed_by, *denied_by;
};

/* Return the operations that imply this one when a rule allows them. */
static int32_t allowing(int32_t operation)
{
    return operation | OPERATION_ALL | (operation & OPERATION_DESCRIBE ? INCLUDE_DESCRIBE : 0) |
           (operation & OPERATION_DESCRIBE_CONFIGS ? OPERATION_ALTER_CONFIGS : 0);
}

/* Maximum number of (principal, host) pairs under which rules can name a client. */
enum { CLIENT_KEYS = 6 };
static size_t client_keys(const struct access_client *client, struct grant_key keys[CLIENT_KEYS])
{
    const struct bytes principals[] = { client->principal, bytes_text(ANY_PRINCIPAL) };
    const struct bytes hosts[] = { client->hosts[0], bytes_text(ANYTHING), client->hosts[1] };
    size_t count = 0;
    for (size_t p = 0; p < ARRAY_COUNT(principals); p++)
        for (size_t h = 0; h < ARRAY_COUNT(hosts); h++)
            if (hosts[h].data)
                keys[count++] = (struct grant_key){ principals[p], hosts[h] };
    return count;
}

static void judge(
    struct verdict *verdict, const struct pattern *pattern, const struct access_client *client)
{
    struct grant_key keys[CLIENT_KEYS];
    if (!pattern)
        return;
    verdict->matched = true;
    for (size_t i = 0, count = client_keys(client, keys); i < count; i++) {
        const struct grant *grant = find_grant(pattern, &keys[i]);
        if (!grant)
            continue;
        verdict->allowed |= grant->allowed;
        verdict->denied |= grant->denied;
        if (!verdict->allowed_by && grant->allowed & allowing(verdict->wanted))
            verdict->allowed_by = grant;
        if (!verdict->denied_by && grant->denied & (verdict->wanted | OPERATION_ALL))
            verdict->denied_by = grant;
    }
}

static size_t common_length(struct bytes a, struct bytes b)
{
    size_t len = 0, shorter = a.len < b.len ? a.len : b.len;
    while (len < shorter && a.data[len] == b.data[len])
        len++;
    return len;
}

/* Return the longest prefix pattern that matches the name, or NULL. */
static const struct pattern *longest_prefix(
    const struct access_rules *rules, enum access_type type, struct bytes name)
{
    while (name.len) {
        struct pattern_key key = { type, PATTERN_PREFIXED, name };
        struct tree_node *node = tree_floor(&rules->patterns, &key);
        const struct pattern *pattern = node ? container_of(node, struct pattern, node) : NULL;
        if (!pattern || pattern->key.type != type || pattern->key.pattern != PATTERN_PREFIXED)
            return NULL;
        size_t common = common_length(pattern->key.name, name);
        if (common == pattern->key.name.len)
            return pattern;
        /* A matching pattern sorts before `pattern`, so it is a prefix of the common part. */
        name.len = common;
    }
    return NULL;
}

static void judge_prefixes(struct verdict *verdict, const struct access_rules *rules,
    const struct access_client *client, enum access_type type, struct bytes name)
{
    const struct pattern *pattern;
    while ((pattern = longest_prefix(rules, type, name))) {
        judge(verdict, pattern, client);
        name.len = pattern->key.name.len - 1;
    }
}

static void judge_literal(struct verdict *verdict, const struct access_rules *rules,
    const struct access_client *client, enum access_type type, struct bytes name)
{
    struct pattern_key key = { type, PATTERN_LITERAL, name };
    judge(verdict, find_pattern(rules, &key), client);
}

static void judge_resource(struct verdict *verdict, const struct access_rules *rules,
    const struct access_client *client, enum access_type type, struct bytes name)
{
    judge_literal(verdict, rules, client, type, name);
    judge_prefixes(verdict, rules, client, type, name);
    judge_literal(verdict, rules, client, type, bytes_text(ANYTHING));
}

int32_t access_rules_operations(const struct access_rules *rules,
    const struct access_client *client, enum access_type type, struct bytes name)
{
    struct verdict verdict = { 0 };
    if (is_super_user(rules, client->principal))
        return EVERYTHING;
    judge_resource(&verdict, rules, client, type, name);
    if (!verdict.matched)
        return rules->allow_everyone ? EVERYTHING : 0;
    if (verdict.denied & OPERATION_ALL)
        return 0;
    int32_t allowed = verdict.allowed & OPERATION_ALL ? EVERYTHING : verdict.allowed;
    if (allowed & INCLUDE_DESCRIBE)
        allowed |= OPERATION_DESCRIBE;
    if (allowed & OPERATION_ALTER_CONFIGS)
        allowed |= OPERATION_DESCRIBE_CONFIGS;
    return allowed & ~verdict.denied;
}

/* Return the rule of a grant that caused a decision. Prefer the rule for exactly `operation`. */
static struct access_rule deciding_rule(
    const struct grant *grant, int32_t rules, int32_t operation, bool allows)
{
    int32_t deciding = rules & operation ? operation : rules & -rules;
    return make_rule(grant, deciding, allows);
}

struct access_decision access_rules_decide(const struct access_rules *rules,
    const struct access_client *client, int32_t operation, enum access_type type, struct bytes name)
{
    struct verdict verdict = { .wanted = operation };
    if (is_super_user(rules, client->principal))
        return (struct access_decision){ .allowed = true, .reason = REASON_SUPER_USER };
    judge_resource(&verdict, rules, client, type, name);
    const struct grant *denied = verdict.denied_by, *allowed = verdict.allowed_by;
    if (denied)
        return (struct access_decision){ false, REASON_RULE,
            deciding_rule(denied, denied->denied & (operation | OPERATION_ALL), operation, false) };
    if (allowed)
        return (struct access_decision){ true, REASON_RULE,
            deciding_rule(allowed, allowed->allowed & allowing(operation), operation, true) };
    if (verdict.matched)
        return (struct access_decision){ .reason = REASON_NO_RULE };
    return (
        struct access_decision){ .allowed = rules->allow_everyone, .reason = REASON_NO_RESOURCE };
}

/* ---- any resource of a type ---- */

/* Return whether a rule denies the operation on everything that the pattern matches. */
static bool is_overruled(const struct access_rules *rules, const struct access_client *client,
    int32_t exact, const struct pattern *pattern)
{
    struct verdict verdict = { 0 };
    if (pattern->key.pattern == PATTERN_LITERAL)
        judge(&verdict, pattern, client);
    judge_prefixes(&verdict, rules, client, pattern->key.type, pattern->key.name);
    return verdict.denied & exact;
}

/* Return whether the rules of one principal and host allow the operation on a resource. */
static bool grants_any(const struct access_rules *rules, const struct access_client *client,
    int32_t exact, enum access_type type, const struct grant_key *key)
{
    struct grant_position position = { type, *key, { .name = bytes_of("", 0) } };
    struct tree_node *node = tree_at(&rules->grants, &position);
    while (node) {
        const struct grant *grant = container_of(node, struct grant, by_principal);
        if (grant->pattern->key.type != type || compare_grants(key, &grant->key) != 0)
            return false;
        if (grant->allowed & exact && !is_overruled(rules, client, exact, grant->pattern))
            return true;
        position = grant_position(grant);
        node = tree_after(&rules->grants, &position);
    }
    return false;
}

bool access_rules_any(const struct access_rules *rules, const struct access_client *client,
    int32_t operation, enum access_type type)
{
    struct grant_key keys[CLIENT_KEYS];
    struct verdict everything = { 0 };
    int32_t exact = operation | OPERATION_ALL;
    if (access_rules_operations(rules, client, type, bytes_text(SAMPLE_NAME)) & operation)
        return true;
    judge_literal(&everything, rules, client, type, bytes_text(ANYTHING));
    if ((everything.denied | everything.allowed) & exact)
        return !(everything.denied & exact);
    for (size_t i = 0, count = client_keys(client, keys); i < count; i++)
        if (grants_any(rules, client, exact, type, &keys[i]))
            return true;
    return false;
}

/* ---- filters ---- */

struct match {
    const struct access_rules *rules;
    const struct access_filter *filter;
    bool (*each)(void *context, const struct access_rule *rule);
    void *context;
};

/* Call `each` for the rules of a grant that match. Returns false if `each` has returned false. */
static bool match_grant(const struct match *match, const struct grant *grant)
{
    const struct access_filter *filter = match->filter;
    int32_t wanted = filter->operation ? filter->operation : EVERYTHING;
    bool any = filter->permission == PERMISSION_ANY;
    int32_t allowed = any || filter->permission == PERMISSION_ALLOW ? grant->allowed & wanted : 0;
    int32_t denied = any || filter->permission == PERMISSION_DENY ? grant->denied & wanted : 0;
    if ((filter->principal.data && !bytes_equal(filter->principal, grant->key.principal)) ||
        (filter->host.data && !bytes_equal(filter->host, grant->key.host)))
        return true;
    for (int32_t bit = OPERATION_ALL; bit <= OPERATION_LAST; bit <<= 1) {
        struct access_rule allow = make_rule(grant, bit, true), deny = make_rule(grant, bit, false);
        if ((allowed & bit && !match->each(match->context, &allow)) ||
            (denied & bit && !match->each(match->context, &deny)))
            return false;
    }
    return true;
}

static bool match_pattern(const struct match *match, const struct pattern *pattern)
{
    const struct access_filter *filter = match->filter;
    const struct grant *grant;
    struct tree_node *node;
    if (!pattern)
        return true;
    if (filter->principal.data && filter->host.data) {
        grant = find_grant(pattern, &(struct grant_key){ filter->principal, filter->host });
        return !grant || match_grant(match, grant);
    }
    for (node = tree_first(&pattern->grants); node;
         node = tree_after(&pattern->grants, &grant->key)) {
        grant = container_of(node, struct grant, node);
        if (!match_grant(match, grant))
            return false;
    }
    return true;
}

static bool match_key(const struct match *match, enum access_type type, enum access_pattern pattern,
    struct bytes name)
{
    return match_pattern(
        match, find_pattern(match->rules, &(struct pattern_key){ type, pattern, name }));
}

/* Match the patterns of one type that a filter with a name selects. */
static bool match_name(const struct match *match, enum access_type type)
{
    struct bytes name = match->filter->name;
    int kind = match->filter->pattern;
    const struct pattern *pattern;
    if (kind != PATTERN_PREFIXED && !match_key(match, type, PATTERN_LITERAL, name))
        return false;
    if (kind == PATTERN_LITERAL)
        return true;
    if (kind != PATTERN_MATCH)
        return match_key(match, type, PATTERN_PREFIXED, name);
    if (!bytes_equal_text(name, ANYTHING) &&
        !match_key(match, type, PATTERN_LITERAL, bytes_text(ANYTHING)))
        return false;
    while ((pattern = longest_prefix(match->rules, type, name))) {
        if (!match_pattern(match, pattern))
            return false;
        name.len = pattern->key.name.len - 1;
    }
    return true;
}

/* Match all patterns of one type. */
static bool match_type(const struct match *match, enum access_type type)
{
    int kind = match->filter->pattern;
    const struct tree *patterns = &match->rules->patterns;
    struct pattern_key first = { .type = type, .name = bytes_of("", 0) };
    struct tree_node *node = tree_at(patterns, &first);
    while (node) {
        const struct pattern *pattern = container_of(node, struct pattern, node);
        if (pattern->key.type != type)
            return true;
        bool wanted =
            kind == PATTERN_ANY || kind == PATTERN_MATCH || kind == (int)pattern->key.pattern;
        if (wanted && !match_pattern(match, pattern))
            return false;
        node = tree_after(patterns, &pattern->key);
    }
    return true;
}

void access_rules_match(const struct access_rules *rules, const struct access_filter *filter,
    bool (*each)(void *context, const struct access_rule *rule), void *context)
{
    struct match match = { rules, filter, each, context };
    if (filter->pattern < PATTERN_ANY || filter->pattern > (int)PATTERN_PREFIXED)
        return;
    for (int type = ACCESS_TOPIC; type <= ACCESS_USER; type++) {
        if (filter->type != ACCESS_ANY && filter->type != type)
            continue;
        if (!(filter->name.data ? match_name : match_type)(&match, (enum access_type)type))
            return;
    }
}

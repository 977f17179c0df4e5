/* test_access_rules.c - decisions about access, compared with Apache Kafka's (access_rules.tsv) and
 * with a simple implementation that looks at all rules. */
#include <stdio.h>

#include "broker/authorization/rules.h"
#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/test.h"

static const int32_t all_operations[] = { OPERATION_READ, OPERATION_WRITE, OPERATION_CREATE,
    OPERATION_DELETE, OPERATION_ALTER, OPERATION_DESCRIBE, OPERATION_CLUSTER_ACTION,
    OPERATION_DESCRIBE_CONFIGS, OPERATION_ALTER_CONFIGS, OPERATION_IDEMPOTENT_WRITE };

/* ---- Kafka's answers ---- */

enum { ROW_SIZE = 4096, WORD_SIZE = 64, ROWS_MIN = 300 };

static enum access_type read_type(char letter)
{
    switch (letter) {
    case 't': return ACCESS_TOPIC;
    case 'g': return ACCESS_GROUP;
    case 'c': return ACCESS_CLUSTER;
    default: break;
    }
    cr_assert_eq(letter, 'x');
    return ACCESS_TRANSACTIONAL_ID;
}

static int32_t read_operation(const char *word)
{
    static const struct {
        const char *name;
        int32_t operation;
    } names[] = { { "ALL", OPERATION_ALL }, { "READ", OPERATION_READ },
        { "WRITE", OPERATION_WRITE }, { "CREATE", OPERATION_CREATE },
        { "DELETE", OPERATION_DELETE }, { "ALTER", OPERATION_ALTER },
        { "DESCRIBE", OPERATION_DESCRIBE }, { "DESCRIBE_CONFIGS", OPERATION_DESCRIBE_CONFIGS },
        { "ALTER_CONFIGS", OPERATION_ALTER_CONFIGS } };
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (strcmp(names[i].name, word) == 0)
            return names[i].operation;
    cr_assert_fail("%s", word);
    return 0;
}

static void read_rule(struct access_rules *rules, const char *text)
{
    char resource[WORD_SIZE], user[WORD_SIZE], host[WORD_SIZE], operation[WORD_SIZE];
    char principal[WORD_SIZE + 5];
    cr_assert_eq(sscanf(text + 1, "%63s %63s %63s %63s", resource, user, host, operation), 4);
    (void)snprintf(principal, sizeof(principal), "User:%s", user);
    (void)access_rules_add(
        rules, &(struct access_rule){ .type = read_type(resource[0]),
                   .pattern = resource[1] == '^' ? PATTERN_PREFIXED : PATTERN_LITERAL,
                   .name = bytes_text(resource + 2),
                   .principal = bytes_text(principal),
                   .host = bytes_text(host),
                   .operation = read_operation(operation),
                   .allows = text[0] == '+' });
}

static struct access_rules *read_rules(char *text)
{
    static const char super[] = "super.users=";
    const char *super_users = strstr(text, super);
    char *rest = mem_strdup(text);
    struct access_rules *rules =
        access_rules_create(super_users ? super_users + strlen(super) : NULL,
            strstr(text, "allow.everyone.if.no.acl.found=true"), SIZE_MAX);
    for (char *rule = strtok(rest, ","); rule; rule = strtok(NULL, ",")) {
        rule += strspn(rule, " ");
        if (*rule == '+' || *rule == '-')
            read_rule(rules, rule);
    }
    mem_free(rest);
    return rules;
}

static bool answer_question(const struct access_rules *rules, const char *text)
{
    char resource[WORD_SIZE], user[WORD_SIZE], host[WORD_SIZE], operation[WORD_SIZE];
    char principal[WORD_SIZE + 5];
    cr_assert_eq(sscanf(text, "%63s %63s %63s %63s", resource, user, host, operation), 4);
    (void)snprintf(principal, sizeof(principal), "User:%s", user);
    struct access_client client = { bytes_text(principal), { bytes_text(host) } };
    if (resource[1] == '?')
        return access_rules_any(rules, &client, read_operation(operation), read_type(resource[0]));
    return access_rules_operations(
               rules, &client, read_type(resource[0]), bytes_text(resource + 2)) &
           read_operation(operation);
}

TEST(access_rules, decide_as_kafka_does)
{
    char row[ROW_SIZE];
    size_t rows = 0, wrong = 0;
    FILE *file = fopen(MILLRACE_SOURCE "/tests/unit/broker/authorization/access_rules.tsv", "r");
    cr_assert_not_null(file);
    while (fgets(row, sizeof(row), file)) {
        if (*row == '#' || *row == '\n')
            continue;
        row[strcspn(row, "\n")] = 0;
        char *question = strchr(row, '\t'), *text = question ? strchr(question + 1, '\t') : NULL;
        cr_assert(question && text, "%s", row);
        struct access_rules *rules = read_rules(text + 1);
        if (answer_question(rules, question + 1) != (row[0] == 'y')) {
            wrong++;
            (void)fprintf(stderr, "differs: %s\n", row);
        }
        access_rules_destroy(rules);
        rows++;
    }
    (void)fclose(file);
    cr_assert_eq(wrong, 0, "%zu of %zu rows differ", wrong, rows);
    cr_assert_geq(rows, ROWS_MIN);
}

/* ---- a simple implementation ---- */

enum { MODEL_MAX = 400, MODEL_STEPS = 500, MODEL_SEEDS = 20 };

struct model {
    struct access_rule rules[MODEL_MAX];
    size_t count;
    bool allow_everyone;
};

static bool same_rule(const struct access_rule *a, const struct access_rule *b)
{
    return a->type == b->type && a->pattern == b->pattern && bytes_equal(a->name, b->name) &&
           bytes_equal(a->principal, b->principal) && bytes_equal(a->host, b->host) &&
           a->operation == b->operation && a->allows == b->allows;
}

static size_t model_find(const struct model *model, const struct access_rule *rule)
{
    size_t i = 0;
    while (i < model->count && !same_rule(&model->rules[i], rule))
        i++;
    return i;
}

static bool model_matches(const struct access_rule *rule, enum access_type type, struct bytes name)
{
    if (rule->type != type)
        return false;
    if (rule->pattern == PATTERN_PREFIXED)
        return bytes_begin_with(name, rule->name);
    return bytes_equal(rule->name, name) || bytes_equal_text(rule->name, "*");
}

static bool model_is_for(const struct access_rule *rule, const struct access_client *client)
{
    return (bytes_equal(rule->principal, client->principal) ||
               bytes_equal_text(rule->principal, "User:*")) &&
           (bytes_equal(rule->host, client->hosts[0]) || bytes_equal_text(rule->host, "*"));
}

static bool model_includes(const struct access_rule *rule, int32_t operation)
{
    if (rule->operation == operation || rule->operation == OPERATION_ALL)
        return true;
    if (!rule->allows)
        return false;
    if (operation == OPERATION_DESCRIBE)
        return rule->operation == OPERATION_READ || rule->operation == OPERATION_WRITE ||
               rule->operation == OPERATION_DELETE || rule->operation == OPERATION_ALTER;
    return operation == OPERATION_DESCRIBE_CONFIGS && rule->operation == OPERATION_ALTER_CONFIGS;
}

static bool model_decide(const struct model *model, const struct access_client *client,
    int32_t operation, enum access_type type, struct bytes name)
{
    bool matched = false, allowed = false;
    for (size_t i = 0; i < model->count; i++) {
        const struct access_rule *rule = &model->rules[i];
        if (!model_matches(rule, type, name))
            continue;
        matched = true;
        if (!model_is_for(rule, client) || !model_includes(rule, operation))
            continue;
        if (!rule->allows)
            return false;
        allowed = true;
    }
    return matched ? allowed : model->allow_everyone;
}

static struct bytes random_text(struct random *random, const char *const *texts, size_t count)
{
    return bytes_text(texts[random_below(random, count)]);
}
#define RANDOM_TEXT(random, texts) random_text((random), (texts), ARRAY_COUNT(texts))

static const char *const names[] = { "a", "aa", "aab", "ab", "abc", "b", "*", "orders", "orders.eu",
    "order", "o" };
static const char *const principals[] = { "User:ada", "User:bob", "User:*", "Group:ada" };
static const char *const hosts[] = { "10.0.0.1", "10.0.0.2", "*" };

static struct access_rule random_rule(struct random *random)
{
    int32_t operation = all_operations[random_below(random, ARRAY_COUNT(all_operations))];
    return (struct access_rule){
        .type = random_chance(random, 3, 4) ? ACCESS_TOPIC : ACCESS_GROUP,
        .pattern = random_chance(random, 1, 2) ? PATTERN_LITERAL : PATTERN_PREFIXED,
        .name = RANDOM_TEXT(random, names),
        .principal = RANDOM_TEXT(random, principals),
        .host = RANDOM_TEXT(random, hosts),
        .operation = random_chance(random, 1, 8) ? OPERATION_ALL : operation,
        .allows = random_chance(random, 3, 4),
    };
}

static void change_both(struct random *random, struct model *model, struct access_rules *rules)
{
    struct access_rule rule = random_rule(random);
    size_t at = model_find(model, &rule);
    bool exists = at < model->count;
    cr_assert_eq(access_rules_has(rules, &rule), exists);
    if (random_chance(random, 1, 2) && model->count < MODEL_MAX) {
        cr_assert_eq(access_rules_add(rules, &rule), !exists);
        if (!exists)
            model->rules[model->count++] = rule;
    } else {
        if (model->count && random_chance(random, 1, 2)) /* one that exists */
            at = random_below(random, model->count), rule = model->rules[at], exists = true;
        cr_assert_eq(access_rules_remove(rules, &rule), exists);
        if (exists)
            model->rules[at] = model->rules[--model->count];
    }
}

static void compare_decisions(
    struct random *random, const struct model *model, const struct access_rules *rules)
{
    struct access_client client = { RANDOM_TEXT(random, principals),
        { RANDOM_TEXT(random, hosts) } };
    enum access_type type = random_chance(random, 3, 4) ? ACCESS_TOPIC : ACCESS_GROUP;
    struct bytes name = RANDOM_TEXT(random, names);
    int32_t operations = access_rules_operations(rules, &client, type, name);
    for (size_t i = 0; i < ARRAY_COUNT(all_operations); i++) {
        int32_t operation = all_operations[i];
        bool allowed = model_decide(model, &client, operation, type, name);
        cr_assert_eq((operations & operation) != 0, allowed);
        struct access_decision decision =
            access_rules_decide(rules, &client, operation, type, name);
        cr_assert_eq(decision.allowed, allowed);
        if (decision.reason != REASON_RULE)
            continue;
        cr_assert_lt(model_find(model, &decision.rule), model->count);
        cr_assert_eq(decision.rule.allows, allowed);
        cr_assert(model_matches(&decision.rule, type, name));
        cr_assert(model_is_for(&decision.rule, &client));
        cr_assert(model_includes(&decision.rule, operation));
    }
}

static bool filter_selects(const struct access_filter *filter, const struct access_rule *rule)
{
    bool named =
        !filter->name.data || bytes_equal(filter->name, rule->name) ||
        (filter->pattern == PATTERN_MATCH && model_matches(rule, rule->type, filter->name));
    if (filter->pattern == PATTERN_MATCH && rule->pattern == PATTERN_PREFIXED && filter->name.data)
        named = bytes_begin_with(filter->name, rule->name);
    return named && (filter->type == ACCESS_ANY || filter->type == (int)rule->type) &&
           (filter->pattern == PATTERN_ANY || filter->pattern == PATTERN_MATCH ||
               filter->pattern == (int)rule->pattern) &&
           (!filter->principal.data || bytes_equal(filter->principal, rule->principal)) &&
           (!filter->host.data || bytes_equal(filter->host, rule->host)) &&
           (!filter->operation || filter->operation == rule->operation) &&
           (filter->permission == PERMISSION_ANY ||
               filter->permission == (rule->allows ? PERMISSION_ALLOW : PERMISSION_DENY));
}

struct selection {
    const struct access_filter *filter;
    size_t count;
};

static bool check_selected(void *context, const struct access_rule *rule)
{
    struct selection *selection = context;
    cr_assert(filter_selects(selection->filter, rule));
    selection->count++;
    return true;
}

static void compare_filters(
    struct random *random, const struct model *model, const struct access_rules *rules)
{
    struct access_rule like = random_rule(random);
    struct access_filter filter = { random_chance(random, 1, 2) ? ACCESS_ANY : (int)like.type,
        (int)random_between(random, PATTERN_ANY, PATTERN_PREFIXED + 1) };
    struct selection selection = { .filter = &filter };
    size_t expected = 0;
    if (random_chance(random, 2, 3))
        filter.name = like.name;
    if (random_chance(random, 1, 2))
        filter.principal = like.principal;
    if (random_chance(random, 1, 2))
        filter.host = like.host;
    if (random_chance(random, 1, 4))
        filter.operation = like.operation;
    filter.permission = (int)random_between(random, PERMISSION_ANY, PERMISSION_ALLOW + 1);
    access_rules_match(rules, &filter, check_selected, &selection);
    for (size_t i = 0; i < model->count; i++)
        expected += filter_selects(&filter, &model->rules[i]);
    cr_assert_eq(selection.count, expected);
}

static bool count_known(void *context, const struct access_rule *rule)
{
    struct model *model = context;
    size_t at = model_find(model, rule);
    cr_assert_lt(at, model->count);
    model->rules[at] = model->rules[--model->count];
    return true;
}

TEST(access_rules, equal_a_simple_implementation)
{
    for (uint64_t seed = 1; seed <= MODEL_SEEDS; seed++) {
        struct random random = random_seeded(seed);
        struct model model = { .allow_everyone = seed % 2 };
        struct access_rules *rules = access_rules_create(NULL, model.allow_everyone, SIZE_MAX);
        for (int step = 0; step < MODEL_STEPS; step++) {
            change_both(&random, &model, rules);
            cr_assert_eq(access_rules_count(rules), model.count);
            compare_decisions(&random, &model, rules);
            compare_filters(&random, &model, rules);
        }
        struct access_filter all = { ACCESS_ANY, PATTERN_ANY, .permission = PERMISSION_ANY };
        access_rules_match(rules, &all, count_known, &model);
        cr_assert_eq(model.count, 0, "%zu rules are missing", model.count);
        access_rules_destroy(rules);
    }
}

/* ---- single cases ---- */

static struct access_rule allow_read(const char *name, const char *host)
{
    return (struct access_rule){ ACCESS_TOPIC, PATTERN_LITERAL, bytes_text(name),
        bytes_text("User:ada"), bytes_text(host), OPERATION_READ, true };
}

TEST(access_rules, super_users_are_separated_by_semicolons_only)
{
    struct access_rules *rules =
        access_rules_create("User:CN=ada,O=a b; User:bob ;;User:", false, SIZE_MAX);
    static const struct {
        const char *principal;
        bool is_super;
    } clients[] = { { "User:CN=ada,O=a b", true }, { "User:bob", true }, { "User:", true },
        { "User:CN=ada", false }, { "User:b", false }, { "User:*", false }, { "", false } };
    for (size_t i = 0; i < ARRAY_COUNT(clients); i++) {
        struct access_client client = { bytes_text(clients[i].principal), { bytes_text("::1") } };
        struct access_decision decision = access_rules_decide(
            rules, &client, OPERATION_ALTER, ACCESS_CLUSTER, bytes_text("kafka-cluster"));
        cr_assert_eq(decision.allowed, clients[i].is_super, "%s", clients[i].principal);
        cr_assert_eq(decision.reason, clients[i].is_super ? REASON_SUPER_USER : REASON_NO_RESOURCE);
    }
    access_rules_destroy(rules);
}

TEST(access_rules, match_both_forms_of_an_address)
{
    struct access_rules *rules = access_rules_create(NULL, false, SIZE_MAX);
    struct access_client client = { bytes_text("User:ada"),
        { bytes_text("::1"), bytes_text("0:0:0:0:0:0:0:1") } };
    const struct access_rule named[] = { allow_read("short", "::1"),
        allow_read("long", "0:0:0:0:0:0:0:1"), allow_read("other", "::2") };
    for (size_t i = 0; i < ARRAY_COUNT(named); i++) {
        cr_assert(access_rules_add(rules, &named[i]));
        int32_t operations = access_rules_operations(rules, &client, ACCESS_TOPIC, named[i].name);
        cr_assert_eq(operations, i < 2 ? OPERATION_READ | OPERATION_DESCRIBE : 0);
    }
    access_rules_destroy(rules);
}

TEST(access_rules, have_a_limit)
{
    enum { BYTES_MAX = 100 << 20 };
    struct access_rules *rules = access_rules_create(NULL, false, BYTES_MAX);
    char name[16];
    cr_assert(access_rules_room(rules, ACCESS_RULES_MAX, 0));
    cr_assert_not(access_rules_room(rules, ACCESS_RULES_MAX + 1, 0));
    cr_assert_not(access_rules_room(rules, 1, BYTES_MAX / 2));
    for (int i = 0; i < ACCESS_RULES_MAX; i++) {
        (void)snprintf(name, sizeof(name), "%d", i);
        struct access_rule rule = allow_read(name, "*");
        cr_assert(access_rules_add(rules, &rule));
    }
    cr_assert(access_rules_room(rules, 0, 0));
    cr_assert_not(access_rules_room(rules, 1, 0));
    access_rules_destroy(rules);
}

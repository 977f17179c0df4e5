/* See rule_names.h. */
#include "broker/authorization/rule_names.h"

#include "broker/request/client_log.h"
#include "protocol/text/c_locale.h"

struct name {
    int32_t value;
    const char *text;
};

static const struct name types[] = {
    { ACCESS_TOPIC, "topic" },
    { ACCESS_GROUP, "group" },
    { ACCESS_CLUSTER, "cluster" },
    { ACCESS_TRANSACTIONAL_ID, "transactional-id" },
    { ACCESS_DELEGATION_TOKEN, "delegation-token" },
    { ACCESS_USER, "user" },
    { 0, NULL },
};

static const struct name operations[] = {
    { OPERATION_ALL, "ALL" },
    { OPERATION_READ, "READ" },
    { OPERATION_WRITE, "WRITE" },
    { OPERATION_CREATE, "CREATE" },
    { OPERATION_DELETE, "DELETE" },
    { OPERATION_ALTER, "ALTER" },
    { OPERATION_DESCRIBE, "DESCRIBE" },
    { OPERATION_CLUSTER_ACTION, "CLUSTER_ACTION" },
    { OPERATION_DESCRIBE_CONFIGS, "DESCRIBE_CONFIGS" },
    { OPERATION_ALTER_CONFIGS, "ALTER_CONFIGS" },
    { OPERATION_IDEMPOTENT_WRITE, "IDEMPOTENT_WRITE" },
    { OPERATION_CREATE_TOKENS, "CREATE_TOKENS" },
    { OPERATION_DESCRIBE_TOKENS, "DESCRIBE_TOKENS" },
    { OPERATION_TWO_PHASE_COMMIT, "TWO_PHASE_COMMIT" },
    { 0, NULL },
};

static const struct name patterns[] = {
    { PATTERN_LITERAL, "literal" },
    { PATTERN_PREFIXED, "prefixed" },
    { 0, NULL },
};

static const char *name_of(const struct name *names, int32_t value)
{
    while (names->text && names->value != value)
        names++;
    return names->text ? names->text : "unknown";
}

/* Return the next letter in lower case, skipping word separators; 0 at the end. */
static int next_letter(const char **at)
{
    while (**at == '-' || **at == '_' || **at == ' ')
        (*at)++;
    return **at ? c_tolower((unsigned char)*(*at)++) : 0;
}

static bool same_name(const char *a, const char *b)
{
    int letter;
    do {
        letter = next_letter(&a);
        if (letter != next_letter(&b))
            return false;
    } while (letter);
    return true;
}

static int32_t value_of(const struct name *names, const char *text)
{
    while (names->text && !same_name(names->text, text))
        names++;
    return names->value;
}

const char *access_type_name(enum access_type type)
{
    return name_of(types, (int32_t)type);
}

const char *access_operation_name(int32_t operation)
{
    return name_of(operations, operation);
}

const char *access_pattern_name(enum access_pattern pattern)
{
    return name_of(patterns, (int32_t)pattern);
}

int32_t access_operation_bit(int8_t number)
{
    enum { BITS = 31 };
    return number > 0 && number < BITS ? 1 << number : 0;
}

void access_rule_describe(struct out *line, const struct access_rule *rule)
{
    out_printf(line, "%s %s of %s %s ", rule->allows ? "ALLOW" : "DENY",
        access_operation_name(rule->operation), access_pattern_name(rule->pattern),
        access_type_name(rule->type));
    audit_quote(line, rule->name);
    out_text(line, " to ");
    audit_quote(line, rule->principal);
    out_text(line, " at ");
    audit_quote(line, rule->host);
}

int access_type_find(const char *name)
{
    return value_of(types, name);
}

int32_t access_operation_find(const char *name)
{
    return value_of(operations, name);
}

int access_pattern_find(const char *name)
{
    return value_of(patterns, name);
}

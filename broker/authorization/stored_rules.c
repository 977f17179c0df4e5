/* See stored_rules.h. */
#include "broker/authorization/stored_rules.h"

#include <errno.h>

#include "broker/config/config.h"
#include "protocol/base/cursor.h"

enum { VALUE_FORMAT = 1 };

static void encode(const struct access_rule *rule, struct out *to)
{
    const struct bytes texts[] = { rule->name, rule->principal, rule->host };
    out_u8(to, (uint8_t)rule->type);
    out_u8(to, (uint8_t)rule->pattern);
    out_u8(to, (uint8_t)__builtin_ctz((uint32_t)rule->operation));
    out_u8(to, rule->allows);
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        out_u16(to, (uint16_t)texts[i].len);
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        out_bytes(to, texts[i].data, texts[i].len);
}

/* Decode a key. Returns false if this version cannot read it. */
static bool decode(struct bytes key, struct access_rule *ret)
{
    struct cursor cursor = cursor_of(key);
    uint16_t lengths[3];
    uint8_t type = cursor_u8(&cursor), pattern = cursor_u8(&cursor);
    uint8_t operation = cursor_u8(&cursor), allows = cursor_u8(&cursor);
    for (size_t i = 0; i < ARRAY_COUNT(lengths); i++)
        lengths[i] = cursor_u16(&cursor);
    *ret = (struct access_rule){ .type = (enum access_type)type,
        .pattern = (enum access_pattern)pattern,
        .name = cursor_bytes(&cursor, lengths[0]),
        .principal = cursor_bytes(&cursor, lengths[1]),
        .host = cursor_bytes(&cursor, lengths[2]),
        .operation = operation < 31 ? 1 << operation : 0,
        .allows = allows };
    return !cursor.bad && cursor.left == 0 && allows <= 1 && !access_rule_problem(ret);
}

struct loading {
    struct access_rules *rules;
    bool failed;
};

static bool load_one(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct loading *loading = context;
    struct access_rule rule;
    if (value.len != 1 || value.data[0] != VALUE_FORMAT || !decode(key, &rule))
        loading->failed = true;
    else
        (void)access_rules_add(loading->rules, &rule);
    return !loading->failed;
}

int stored_rules_load(struct access_rules **ret_rules, const struct broker_config *config,
    const struct storage *storage)
{
    *ret_rules = NULL;
    if (!config->authorizer)
        return 0;
    struct loading loading = { .rules = access_rules_create(config->super_users,
                                   config->allow_everyone, (size_t)config->memory_limit / 8) };
    store_each(storage, STORE_ACCESS_RULE, bytes_of("", 0), load_one, &loading);
    *ret_rules = loading.rules;
    return loading.failed ? -EBADMSG : 0;
}

void stored_rules_changed(struct access_rules *rules, const struct store_change *change)
{
    struct access_rule rule;
    if (!rules || change->kind != STORE_ACCESS_RULE)
        return;
    CHECK(decode(change->key, &rule));
    if (change->value.data)
        (void)access_rules_add(rules, &rule);
    else
        (void)access_rules_remove(rules, &rule);
}

void stored_rules_put(struct write_batch *writes, const struct access_rule *rule, bool exists)
{
    static const uint8_t value[] = { VALUE_FORMAT };
    struct out key = { 0 };
    encode(rule, &key);
    write_batch_put(writes, STORE_ACCESS_RULE, bytes_of(key.data, key.len),
        exists ? bytes_of(value, sizeof(value)) : bytes_of(NULL, 0));
    out_done(&key);
}

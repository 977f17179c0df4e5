/*
 * See dynamic_config.h.
 *
 * `given` is the configuration from the start of the process. `live` is a copy with the stored
 * values, which the broker uses. Both have the same pointers to texts and arrays, because only
 * numbers and booleans can change at run time. Texts that were set at run time, such as ssl.*, are
 * in live.extras, where broker_config_listener_value finds them.
 *
 * Another version of the broker may have stored a value that this version does not know or allow.
 * Such a value is logged once at the start and has no effect. An administrator can still delete it.
 */
#include "broker/config/dynamic_config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "broker/config/config_table.h"
#include "protocol/base/cursor.h"
#include "protocol/base/mem.h"
#include "storage/storage.h"

enum { VALUE_FORMAT = 1, LEVELS = 2 };

/* Names and values, including those of single listeners (listener.name.NAME.ssl.KEY). */
struct named_values {
    struct config_extra *items;
    size_t count, capacity;
};

struct dynamic_config {
    struct storage *storage;
    struct platform *platform;
    const struct broker_config **in_force; /* the broker's pointer to its configuration */
    const struct broker_config *given;     /* the configuration at the start of the process */
    struct broker_config live;
    struct config_extra *extras; /* the array that live.extras points to */
    /* Values set at run time, in the order of config_keys: [0] for this broker, [1] for all
     * brokers. */
    char **texts[LEVELS];
    struct named_values named[LEVELS]; /* the same values by name, including listener keys */
    uint64_t version;
    int32_t log_level; /* set by dynamic_config_set_log_level; -1: not set */
};

/* ---- entries of the store ------------------------------------------------------------------ */

static struct bytes dynamic_config_key(uint8_t *to, int8_t type, struct bytes name)
{
    to[0] = (uint8_t)type;
    if (name.len)
        memcpy(to + 1, name.data, name.len);
    return bytes_of(to, name.len + 1);
}

bool dynamic_config_next(struct cursor *cursor, struct bytes *name, struct bytes *value)
{
    uint16_t name_len = cursor_u16(cursor);
    uint32_t value_len = cursor_u32(cursor);
    *name = cursor_bytes(cursor, name_len);
    *value = cursor_bytes(cursor, value_len);
    return !cursor->bad;
}

uint32_t dynamic_config_begin(struct bytes value, struct cursor *ret_cursor)
{
    *ret_cursor = cursor_of(value);
    if (!value.data || cursor_u8(ret_cursor) != VALUE_FORMAT)
        return 0;
    return cursor_count(ret_cursor, 6);
}

struct bytes dynamic_config_stored(
    const struct dynamic_config *config, int8_t type, struct bytes name, uint64_t *ret_lsn)
{
    struct bytes value = { 0 };
    uint8_t *key = mem_alloc(name.len + 1);
    *ret_lsn = 0;
    (void)store_get(
        config->storage, STORE_CONFIG, dynamic_config_key(key, type, name), &value, ret_lsn);
    mem_free(key);
    return value;
}

void dynamic_config_put(
    struct write_batch *writes, int8_t type, struct bytes name, const struct config_entries *list)
{
    uint8_t *key = mem_alloc(name.len + 1);
    struct out value = { 0 };
    out_u8(&value, VALUE_FORMAT);
    out_u32(&value, (uint32_t)list->count);
    for (size_t i = 0; i < list->count; i++) {
        out_u16(&value, (uint16_t)strlen(list->items[i].name));
        out_u32(&value, (uint32_t)strlen(list->items[i].value));
        out_text(&value, list->items[i].name);
        out_text(&value, list->items[i].value);
    }
    write_batch_put(writes, STORE_CONFIG, dynamic_config_key(key, type, name),
        list->count ? bytes_of(value.data, value.len) : bytes_of(NULL, 0));
    out_done(&value);
    mem_free(key);
}

/* ---- reading ------------------------------------------------------------------------------- */

struct bytes dynamic_config_find(
    const struct dynamic_config *config, int8_t type, struct bytes name, const char *key_name)
{
    uint64_t lsn;
    struct cursor cursor;
    struct bytes entry_name, text;
    uint32_t count = dynamic_config_begin(dynamic_config_stored(config, type, name, &lsn), &cursor);
    for (uint32_t i = 0; i < count && dynamic_config_next(&cursor, &entry_name, &text); i++)
        if (bytes_equal_text(entry_name, key_name))
            return text;
    return bytes_of(NULL, 0);
}

struct names_walk {
    bool (*each)(void *context, struct bytes name, uint64_t lsn);
    void *context;
};

static bool dynamic_config_visit(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct names_walk *walk = context;
    return walk->each(walk->context, bytes_of(key.data + 1, key.len - 1), lsn);
}

void dynamic_config_each(const struct dynamic_config *config, int8_t type,
    bool (*each)(void *context, struct bytes name, uint64_t lsn), void *context)
{
    struct names_walk walk = { each, context };
    uint8_t prefix = (uint8_t)type;
    store_each(config->storage, STORE_CONFIG, bytes_of(&prefix, 1), dynamic_config_visit, &walk);
}

static bool dynamic_config_count(void *context, struct bytes name, uint64_t lsn)
{
    size_t *count = context;
    return ++*count < DYNAMIC_CONFIG_RESOURCES_MAX;
}

bool dynamic_config_room(const struct dynamic_config *config, int8_t type, struct bytes name)
{
    uint64_t lsn;
    size_t count = 0;
    if (dynamic_config_stored(config, type, name, &lsn).data)
        return true;
    dynamic_config_each(config, type, dynamic_config_count, &count);
    return count < DYNAMIC_CONFIG_RESOURCES_MAX;
}

/* ---- the configuration of the broker ------------------------------------------------------- */

const char *dynamic_config_text(
    const struct dynamic_config *config, const struct config_key *key, enum config_origin origin)
{
    size_t count;
    return config->texts[origin - ORIGIN_THIS_BROKER][key - config_keys(&count)];
}

struct cleaner_config config_cleaner(const struct broker_config *config)
{
    int64_t share = config->memory_limit / 8;
    int64_t bytes = config->cleaner_dedupe_bytes < share ? config->cleaner_dedupe_bytes : share;
    return (struct cleaner_config){ .enable = config->cleaner_enable,
        .backoff_ms = config->cleaner_backoff_ms,
        .dedupe_bytes = bytes > 0 ? (uint64_t)bytes : 0,
        .bytes_per_second = config->cleaner_bytes_per_second };
}

/* Return the value of the key that comes from `origin`, or NULL if there is none. */
static const char *dynamic_config_text_at(
    const struct dynamic_config *config, const struct config_key *key, enum config_origin origin)
{
    enum config_source source;
    if (origin == ORIGIN_DEFAULT)
        return key->default_text;
    if (origin != ORIGIN_START)
        return dynamic_config_text(config, key, origin);
    const char *text = broker_config_value(&config->live, key, &source);
    return source == CONFIG_FROM_DEFAULT ? NULL : text;
}

size_t dynamic_config_synonyms(const struct dynamic_config *config, const struct config_key *key,
    struct config_synonym links[CONFIG_SYNONYMS_MAX])
{
    static const enum config_origin origins[] = { ORIGIN_THIS_BROKER, ORIGIN_ALL_BROKERS,
        ORIGIN_START, ORIGIN_DEFAULT };
    const struct config_key *keys[CONFIG_KEY_SYNONYMS_MAX];
    size_t key_count = config_key_synonyms(key, keys), count = 0;
    for (size_t o = 0; o < ARRAY_COUNT(origins); o++) {
        for (size_t k = 0; k < key_count; k++) {
            const char *text = dynamic_config_text_at(config, keys[k], origins[o]);
            if (text && (count > 0 || keys[k] == key))
                links[count++] = (struct config_synonym){ keys[k]->name, text, origins[o] };
        }
    }
    return count;
}

const struct config_key *dynamic_config_key_of(struct bytes name)
{
    const struct config_key *key = config_key_find(name);
    if (key)
        return key;
    key = config_key_of_listener(name);
    return key && strncmp(key->name, "ssl.", 4) == 0 ? key : NULL;
}

/* Set the value of a key for this broker (level 0) or for all brokers (level 1). Returns false if
 * the key or the value is invalid. */
static bool dynamic_config_set_text(
    struct dynamic_config *config, int level, struct bytes name, struct bytes value)
{
    size_t count;
    const struct config_key *key = dynamic_config_key_of(name);
    struct out why = { 0 };
    char *text = NULL;
    bool good = key && config_key_dynamic(key) && config_value_check(key, value, &text, &why) == 0;
    out_done(&why);
    if (!good)
        return false;
    struct named_values *named = &config->named[level];
    if (named->count == named->capacity)
        mem_grow(named->items, &named->capacity, named->count + 1);
    named->items[named->count++] =
        (struct config_extra){ .name = mem_strndup((const char *)name.data, name.len),
            .text = mem_strdup(text) };
    if (bytes_equal_text(name, key->name)) {
        char **slot = &config->texts[level][key - config_keys(&count)];
        mem_free(*slot);
        *slot = text;
    } else {
        mem_free(text);
    }
    return true;
}

static void dynamic_config_free_texts(struct dynamic_config *config, int level)
{
    size_t count;
    struct named_values *named = &config->named[level];
    (void)config_keys(&count);
    for (size_t i = 0; i < count; i++) {
        mem_free(config->texts[level][i]);
        config->texts[level][i] = NULL;
    }
    for (size_t i = 0; i < named->count; i++) {
        mem_free(named->items[i].name);
        mem_free(named->items[i].text);
    }
    mem_free(named->items);
    *named = (struct named_values){ 0 };
}

static void dynamic_config_read_level(
    struct dynamic_config *config, int level, struct bytes name, bool complain)
{
    uint64_t lsn;
    struct cursor cursor;
    struct bytes key, value;
    dynamic_config_free_texts(config, level);
    uint32_t count =
        dynamic_config_begin(dynamic_config_stored(config, RESOURCE_BROKER, name, &lsn), &cursor);
    for (uint32_t i = 0; i < count && dynamic_config_next(&cursor, &key, &value); i++)
        if (!dynamic_config_set_text(config, level, key, value) && complain)
            platform_log(config->platform, LOG_WARNING,
                "%.*s, which was set at run time, has no effect: unknown key or invalid value",
                (int)key.len, (const char *)key.data);
}

/* Rebuild live.extras: the extras from the start, followed by the texts that were set at run time.
 * The last entry with a name wins. */
static void dynamic_config_list_texts(struct dynamic_config *config)
{
    size_t count = config->given->extra_count, capacity = count + 1;
    for (int level = 0; level < LEVELS; level++)
        capacity += config->named[level].count;
    struct config_extra *extras = mem_zalloc(capacity, sizeof(*extras));
    if (count)
        memcpy(extras, config->given->extras, count * sizeof(*extras));
    for (int level = LEVELS - 1; level >= 0; level--)
        for (size_t i = 0; i < config->named[level].count; i++)
            extras[count++] = config->named[level].items[i];
    mem_free(config->extras);
    config->live.extras = config->extras = extras;
    config->live.extra_count = count;
}

static void dynamic_config_apply(struct dynamic_config *config)
{
    struct storage *storage = config->storage;
    size_t count;
    const struct config_key *keys = config_keys(&count);
    config->live = *config->given;
    config->version++;
    dynamic_config_list_texts(config);
    for (int level = LEVELS - 1; level >= 0; level--)
        for (size_t i = 0; i < count; i++)
            if (config->texts[level][i])
                broker_config_apply(&config->live, &keys[i], config->texts[level][i]);
    if (config->log_level >= 0)
        config->live.log_level = config->log_level;
    storage_set_defaults(storage, &config->live.topic_defaults);
    storage_set_producer_expiration(storage, config->live.producer_id_expiration_ms);
    struct cleaner_config cleaner = config_cleaner(&config->live);
    storage_set_cleaner(storage, &cleaner);
}

static void dynamic_config_read_levels(struct dynamic_config *config, bool complain)
{
    char id[16];
    int len = snprintf(id, sizeof(id), "%d", config->given->node_id);
    dynamic_config_read_level(config, 0, bytes_of(id, (size_t)len), complain);
    dynamic_config_read_level(config, 1, bytes_of("", 0), complain);
    dynamic_config_apply(config);
}

void dynamic_config_preview(const struct dynamic_config *config, bool all_brokers,
    const struct config_entries *list, struct broker_config *ret)
{
    const struct named_values *other = &config->named[all_brokers ? 0 : 1];
    size_t count = config->given->extra_count;
    *ret = config->live;
    ret->extras = mem_zalloc(count + other->count + list->count + 1, sizeof(*ret->extras));
    if (count)
        memcpy(ret->extras, config->given->extras, count * sizeof(*ret->extras));
    for (size_t i = 0; !all_brokers && i < other->count; i++)
        ret->extras[count++] = other->items[i];
    for (size_t i = 0; i < list->count; i++)
        ret->extras[count++] =
            (struct config_extra){ .name = list->items[i].name, .text = list->items[i].value };
    for (size_t i = 0; all_brokers && i < other->count; i++)
        ret->extras[count++] = other->items[i];
    ret->extra_count = count;
}

uint64_t dynamic_config_version(const struct dynamic_config *config)
{
    return config->version;
}

void dynamic_config_changed(struct dynamic_config *config)
{
    dynamic_config_read_levels(config, false);
}

void dynamic_config_set_log_level(struct dynamic_config *config, int32_t level)
{
    config->log_level = level;
    config->live.log_level = level;
}

struct dynamic_config *dynamic_config_create(
    struct storage *storage, struct platform *platform, const struct broker_config **in_force)
{
    struct dynamic_config *config = mem_zalloc(1, sizeof(*config));
    size_t count;
    (void)config_keys(&count);
    config->storage = storage;
    config->platform = platform;
    config->in_force = in_force;
    config->given = *in_force;
    config->log_level = -1;
    for (int level = 0; level < LEVELS; level++)
        config->texts[level] = mem_zalloc(count, sizeof(char *));
    dynamic_config_read_levels(config, true);
    *in_force = &config->live;
    return config;
}

void dynamic_config_destroy(struct dynamic_config *config)
{
    if (!config)
        return;
    for (int level = 0; level < LEVELS; level++) {
        dynamic_config_free_texts(config, level);
        mem_free(config->texts[level]);
    }
    *config->in_force = config->given;
    mem_free(config->extras);
    mem_free(config);
}

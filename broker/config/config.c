/*
 * See config.h.
 *
 * A source (config_sources.c, config_environment.c) passes a key and a text. config_value.c checks
 * the text by the key's type, and config_put stores it with its source in config->values, which has
 * the order of config_keys. After all sources, broker_config_finish fills the fields of struct
 * broker_config.
 *
 * The report has one line for each error, so that a user sees all of them at once.
 */
#include "broker/config/config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/config/config_table.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "protocol/text/url_passwords.h"
#include "storage/platform/platform.h"

static const int64_t MS_PER_MINUTE = 60000, MS_PER_HOUR = 3600000;

enum { WAL_FILE_IN_MEMORY = 1 << 20 }; /* a small file keeps the start quick */

/* ---- keys ----------------------------------------------------------------------------------- */

static int config_compare_key(const void *wanted, const void *key)
{
    const struct config_key *at = key;
    return bytes_compare(*(const struct bytes *)wanted, bytes_text(at->name));
}

const struct config_key *config_key_find(struct bytes name)
{
    size_t count;
    const struct config_key *keys = config_keys(&count);
    if (name.len == 0)
        return NULL;
    return bsearch(&name, keys, count, sizeof(*keys), config_compare_key);
}

enum config_effect config_key_effect(const struct config_key *key)
{
    if (!key->topic_key)
        return key->effect;
    const struct topic_config_key *topic_key = topic_config_key(bytes_text(key->topic_key));
    return topic_key && topic_key->effective ? CONFIG_SUPPORTED : CONFIG_WITHOUT_EFFECT;
}

bool config_key_sensitive(const struct config_key *key)
{
    return key->type == CONFIG_PASSWORD;
}

static size_t config_key_index(const struct config_key *key)
{
    size_t count;
    return (size_t)(key - config_keys(&count));
}

const char *broker_config_value(const struct broker_config *config, const struct config_key *key,
    enum config_source *ret_source)
{
    const struct config_value *value = &config->values[config_key_index(key)];
    if (ret_source)
        *ret_source = value->source;
    return value->text ? value->text : key->default_text;
}

char *broker_config_control_socket(const struct broker_config *config)
{
    if (config->control_socket)
        return mem_strdup(config->control_socket);
    return config->in_memory ? NULL : mem_printf("%s/control.sock", config->log_dir);
}

struct config_setting config_setting(const struct broker_config *config, const char *name)
{
    const struct config_key *key = config_key_find(bytes_text(name));
    CHECK(key);
    const struct config_value *value = &config->values[config_key_index(key)];
    return (struct config_setting){
        .text = value->text ? value->text : key->default_text,
        .where = value->where ? value->where : "default",
        .set = value->source != CONFIG_FROM_DEFAULT,
    };
}

/* ---- reports -------------------------------------------------------------------------------- */

void config_report_done(struct config_report *report)
{
    out_done(&report->errors);
    out_done(&report->warnings);
}

void config_error(struct config_report *report, const char *where, const char *key,
    const char *value, const char *format, ...)
{
    char why[512];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(why, sizeof(why), format, args);
    va_end(args);
    char *shown = value ? url_passwords_hide(mem_strdup(value)) : NULL;
    out_printf(&report->errors, "%s: %s%s%.200s: %s\n", where, key, shown ? "=" : "",
        shown ? shown : "", url_passwords_hide(why));
    mem_free(shown);
}

/* ---- create and free ------------------------------------------------------------------------ */

void broker_config_init(struct broker_config *config)
{
    size_t count;
    (void)config_keys(&count);
    *config = (struct broker_config){ 0 };
    config->values = mem_zalloc(count, sizeof(*config->values));
}

static void config_value_done(struct config_value *value)
{
    mem_free(value->text);
    mem_free(value->where);
    *value = (struct config_value){ 0 };
}

void broker_config_done(struct broker_config *config)
{
    size_t count;
    const struct config_key *keys = config_keys(&count);
    for (size_t i = 0; i < count; i++) {
        if (config->values)
            config_value_done(&config->values[i]);
        if (keys[i].store == STORE_TEXT)
            mem_free(*(char **)((char *)config + keys[i].offset));
    }
    text_list_done(&config->secret_paths);
    for (size_t i = 0; i < config->extra_count; i++) {
        mem_free(config->extras[i].name);
        explicit_bzero(config->extras[i].text, strlen(config->extras[i].text)); /* e.g. passwords */
        mem_free(config->extras[i].text);
        mem_free(config->extras[i].where);
    }
    for (size_t i = 0; i < config->listener_count; i++) {
        mem_free(config->listeners[i].name);
        mem_free(config->listeners[i].host);
        mem_free(config->listeners[i].advertised_host);
        config_logins_done(&config->listeners[i]);
    }
    for (size_t i = 0; i < config->address_limit_count; i++)
        mem_free(config->address_limits[i].host);
    mem_free(config->values);
    mem_free(config->extras);
    mem_free(config->listeners);
    mem_free(config->address_limits);
    mem_free(config->log_dir);
    *config = (struct broker_config){ 0 };
}

/* ---- values --------------------------------------------------------------------------------- */

void config_put(struct broker_config *config, const struct config_key *key,
    enum config_source source, const char *where, char *text)
{
    struct config_value *to = &config->values[config_key_index(key)];
    config_value_done(to);
    *to = (struct config_value){ .text = text, .where = mem_strdup(where), .source = source };
}

void config_put_extra(
    struct broker_config *config, const char *where, struct bytes name, struct bytes value)
{
    if (config->extra_count == config->extra_capacity)
        mem_grow(config->extras, &config->extra_capacity, config->extra_count + 1);
    config->extras[config->extra_count++] = (struct config_extra){
        .name = mem_strndup((const char *)name.data, name.len),
        .text = mem_strndup(value.len ? (const char *)value.data : "", value.len),
        .where = mem_strdup(where),
    };
}

/* ---- finish --------------------------------------------------------------------------------- */

void text_list_split(struct text_list *list, const char *text)
{
    *list = (struct text_list){ 0 };
    while (text && *text) {
        size_t len = strcspn(text, ","), start = 0, end = len;
        while (start < end && strchr(" \t", text[start]))
            start++;
        while (end > start && strchr(" \t", text[end - 1]))
            end--;
        if (end > start) {
            if (list->count == list->capacity)
                mem_grow(list->items, &list->capacity, list->count + 1);
            list->items[list->count++] = mem_strndup(text + start, end - start);
        }
        text += len + (text[len] == ',');
    }
}

void text_list_done(struct text_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        mem_free(list->items[i]);
    mem_free(list->items);
    *list = (struct text_list){ 0 };
}

static int64_t config_setting_number(const struct broker_config *config, const char *name)
{
    struct config_setting given = config_setting(config, name);
    int64_t number;
    CHECK(given.text && config_number(given.text, INT64_MIN, INT64_MAX, &number) == 0);
    return number;
}

static void config_store_value(
    struct broker_config *config, const struct config_key *key, const char *text)
{
    void *to = (char *)config + key->offset;
    int64_t number = 0;
    switch ((enum config_store)key->store) {
    case STORE_NOWHERE: return;
    case STORE_TEXT:
        mem_free(*(char **)to);
        *(char **)to = text && *text ? mem_strdup(text) : NULL;
        return;
    case STORE_DOUBLE: *(double *)to = text ? c_strtod(text, NULL) : 0; return;
    case STORE_BOOL: *(bool *)to = text && strcmp(text, "true") == 0; return;
    case STORE_INT32:
    case STORE_INT64: break;
    }
    if (text)
        CHECK(config_number(text, INT64_MIN, INT64_MAX, &number) == 0);
    if (key->store == STORE_INT32)
        *(int32_t *)to = (int32_t)number;
    else
        *(int64_t *)to = number;
}

static int32_t config_log_level(const char *text)
{
    static const char *const levels[] = { "error", "warning", "info", "debug" };
    for (size_t i = 0; i < ARRAY_COUNT(levels); i++)
        if (strcmp(text, levels[i]) == 0)
            return (int32_t)i;
    return LOG_INFO;
}

void broker_config_apply(
    struct broker_config *config, const struct config_key *key, const char *text)
{
    CHECK(key->store != STORE_TEXT);
    if (strcmp(key->name, "log.level") == 0) {
        config->log_level = config_log_level(text);
    } else if (!key->topic_key) {
        config_store_value(config, key, text);
    } else {
        int status = topic_config_set(
            &config->topic_defaults, bytes_text(key->topic_key), bytes_text(text), NULL, 0);
        CHECK(status == 0 || status == -ENOENT); /* -ENOENT: there is no such topic key */
    }
}

static void config_set_topic_default(struct broker_config *config, const char *topic_key,
    const char *text, const char *where, struct config_report *report)
{
    char error[200] = "";
    int status = topic_config_set(
        &config->topic_defaults, bytes_text(topic_key), bytes_text(text), error, sizeof(error));
    if (status && status != -ENOENT)
        config_error(report, where, topic_key, text, "%s", error);
}

/* Sets the default of a topic key from a broker key in another unit, such as log.retention.hours.
 * If log.retention.ms is set too, it wins, because it is applied later. */
static void config_set_from_unit(struct broker_config *config, const char *name, int64_t factor,
    const char *topic_key, struct config_report *report)
{
    struct config_setting given = config_setting(config, name);
    if (!given.set)
        return;
    int64_t number = config_setting_number(config, name), product;
    if (number < 0)
        product = strcmp(topic_key, "flush.ms") == 0 ? INT64_MAX : -1;
    else if (__builtin_mul_overflow(number, factor, &product))
        product = INT64_MAX;
    char text[32];
    (void)snprintf(text, sizeof(text), "%" PRId64, product);
    config_set_topic_default(config, topic_key, text, given.where, report);
}

/* Refuses a retention of 0 in minutes or hours, which would delete every record. config_value.c
 * refuses log.retention.ms=0. */
static void config_check_retention(struct broker_config *config, struct config_report *report)
{
    const char *name = config_setting(config, "log.retention.minutes").set ? "log.retention.minutes"
                                                                           : "log.retention.hours";
    struct config_setting given = config_setting(config, name);
    if (config->topic_defaults.retention_ms == 0)
        config_error(report, given.where, name, given.text, CONFIG_RETENTION_ZERO);
}

static void config_finish_topics(struct broker_config *config, struct config_report *report)
{
    size_t count;
    const struct config_key *keys = config_keys(&count);
    config->topic_defaults = topic_config_default();
    config_set_from_unit(config, "log.retention.hours", MS_PER_HOUR, "retention.ms", report);
    config_set_from_unit(config, "log.retention.minutes", MS_PER_MINUTE, "retention.ms", report);
    config_set_from_unit(config, "log.roll.hours", MS_PER_HOUR, "segment.ms", report);
    config_set_from_unit(config, "log.roll.jitter.hours", MS_PER_HOUR, "segment.jitter.ms", report);
    config_set_from_unit(config, "log.flush.scheduler.interval.ms", 1, "flush.ms", report);
    for (size_t i = 0; i < count; i++) {
        const struct config_value *value = &config->values[i];
        if (keys[i].topic_key && value->text)
            config_set_topic_default(config, keys[i].topic_key, value->text, value->where, report);
    }
    config_check_retention(config, report);
}

static char *config_absolute_path(const char *path)
{
    char here[4096];
    if (path[0] == '/')
        return mem_strdup(path);
    if (!getcwd(here, sizeof(here)))
        return mem_strdup(path);
    return mem_printf("%s/%s", here, path);
}

char *config_default_dir(const char *home, bool root)
{
    if (root || !home || home[0] != '/')
        return mem_strdup("/var/lib/millrace");
    return mem_printf("%s/.local/share/millrace", home);
}

/* Stores the text of a computed default, so that broker_config_value returns it. Does nothing if
 * the key was set. Takes over `text`. */
static void config_set_computed(struct broker_config *config, const char *name, char *text)
{
    struct config_value *value =
        &config->values[config_key_index(config_key_find(bytes_text(name)))];
    if (value->text)
        mem_free(text);
    else
        *value = (struct config_value){ .text = text, .source = CONFIG_FROM_DEFAULT };
}

static void config_finish_dir(struct broker_config *config, const struct config_machine *machine,
    struct config_report *report)
{
    const char *name = config_setting(config, "log.dirs").set ? "log.dirs" : "log.dir";
    struct config_setting given = config_setting(config, name);
    struct text_list dirs;
    text_list_split(&dirs, given.text);
    if (given.set && dirs.count == 0)
        config_error(report, given.where, name, given.text, "expected a directory");
    config->in_memory = dirs.count && strcmp(dirs.items[0], CONFIG_IN_MEMORY) == 0;
    if (config->in_memory)
        config->log_dir = mem_strdup(CONFIG_IN_MEMORY);
    else
        config->log_dir = dirs.count ? config_absolute_path(dirs.items[0])
                                     : config_default_dir(machine->home, machine->root);
    if (dirs.count > 1)
        out_printf(&report->warnings, "%s: %s: only the first of %zu directories is used: %s\n",
            given.where, name, dirs.count, config->log_dir);
    text_list_done(&dirs);
    config_set_computed(config, "log.dirs", mem_strdup(config->log_dir));
}

static void config_check_roles(struct broker_config *config, struct config_report *report)
{
    static const char key[] = "process.roles";
    struct config_setting roles = config_setting(config, key);
    struct text_list list;
    bool is_broker = false;
    text_list_split(&list, roles.text);
    for (size_t i = 0; i < list.count; i++) {
        is_broker = is_broker || strcmp(list.items[i], "broker") == 0;
        if (strcmp(list.items[i], "broker") != 0 && strcmp(list.items[i], "controller") != 0)
            config_error(report, roles.where, key, roles.text,
                "'%s' is neither broker nor controller", list.items[i]);
    }
    if (list.count && !is_broker)
        config_error(report, roles.where, key, roles.text,
            "this configures a controller; Millrace is a broker and needs none");
    text_list_done(&list);
}

/* Sets node_id from broker.id, the older name of node.id. If broker.id is not set, gives broker.id
 * the value of node.id. */
static void config_finish_node_id(struct broker_config *config, struct config_report *report)
{
    struct config_setting broker_id = config_setting(config, "broker.id");
    int64_t id = broker_id.set ? config_setting_number(config, "broker.id") : -1;
    if (id < 0) {
        config_set_computed(config, "broker.id", mem_printf("%" PRId32, config->node_id));
        return;
    }
    if (config_setting(config, "node.id").set && config->node_id != id)
        config_error(report, broker_id.where, "broker.id", broker_id.text,
            "differs from node.id=%" PRId32, config->node_id);
    config->node_id = (int32_t)id;
}

/* Chooses the size of the write-ahead log's ring buffer, unless wal.file.bytes is set. A write
 * batch can use 5/16 of the ring. The ring is enlarged until a record batch of message.max.bytes
 * fits into a write batch, but to at most 1/8 of memory.limit. A record batch that does not fit
 * gets a separate segment (storage/write/large_batch.h), but millrace_commit refuses such a batch.
 * With data in memory, a small ring makes the start quick. */
static void config_finish_ring(struct broker_config *config)
{
    int64_t largest = config->topic_defaults.max_message_bytes, max = config->memory_limit / 8;
    int64_t before = config->wal_file_bytes;
    if (config_setting(config, "wal.file.bytes").set)
        return;
    if (config->in_memory)
        config->wal_file_bytes = WAL_FILE_IN_MEMORY;
    while (config->wal_file_bytes / 16 * 5 < largest && config->wal_file_bytes * 2 <= max)
        config->wal_file_bytes *= 2;
    if (config->wal_file_bytes == before)
        return;
    config_set_computed(config, "wal.file.bytes", mem_printf("%" PRId64, config->wal_file_bytes));
}

/* Replaces the text of a value with the number that the broker uses. */
static void config_set_in_force(struct broker_config *config, const char *name, int64_t number)
{
    struct config_value *value =
        &config->values[config_key_index(config_key_find(bytes_text(name)))];
    mem_free(value->text);
    value->text = mem_printf("%" PRId64, number);
}

/* Returns the value of the key `name`, but at most `share` bytes. Adds a warning if this reduces a
 * value that the user has set. */
static int64_t config_limit_to_memory(
    struct broker_config *config, const char *name, int64_t share, struct config_report *report)
{
    int64_t number = config_setting_number(config, name);
    if (number <= share)
        return number;
    struct config_setting given = config_setting(config, name);
    if (given.set)
        out_printf(&report->warnings,
            "%s: %s=%s: reduced to %" PRId64 ", the most that memory.limit=%" PRId64 " allows\n",
            given.where, name, given.text, share, config->memory_limit);
    config_set_in_force(config, name, share);
    return share;
}

/* Divides memory.limit into the limits of the broker's parts. The ring of the write-ahead log,
 * indexes and processors use the rest. One request at a time may use up to seven sixteenths of
 * memory.limit; meanwhile the other requests have lower limits (broker_frame_fits). */
static void config_finish_memory(
    struct broker_config *config, int64_t memory_available, struct config_report *report)
{
    static const int64_t limit_default = INT64_C(256) << 20, limit_min = INT64_C(64) << 20;
    if (config->memory_limit == 0) {
        config->memory_limit = limit_default;
        if (memory_available > 0 && memory_available / 2 < limit_default)
            config->memory_limit = memory_available / 2;
        if (config->memory_limit < limit_min)
            config->memory_limit = limit_min;
        config_set_computed(config, "memory.limit", mem_printf("%" PRId64, config->memory_limit));
    }
    int64_t queued = config_setting_number(config, "queued.max.request.bytes");
    config->frames_bytes_max = config->memory_limit / 8;
    if (queued > 0)
        config->frames_bytes_max = queued < 65536 ? 65536 : queued;
    config->requests_bytes_max = config->memory_limit / 8;
    config->responses_bytes_max = config->memory_limit / 4;
    config->fetch_sessions_bytes_max = config->memory_limit / 32;
    config->groups_bytes_max = config->memory_limit / 8;
    config->buffers_kept_max = config->memory_limit / 16;
    config->request_arena_max_bytes =
        config_limit_to_memory(config, "request.arena.max.bytes", config->memory_limit / 4, report);
    config->fetch_max_bytes =
        config_limit_to_memory(config, "fetch.max.bytes", config->responses_bytes_max, report);
    config->cleaner_dedupe_bytes = config_limit_to_memory(
        config, "log.cleaner.dedupe.buffer.size", config->memory_limit / 8, report);
    config->socket_request_max_bytes = (int32_t)config_limit_to_memory(
        config, "socket.request.max.bytes", config->memory_limit / 16 * 7, report);
    config_finish_ring(config);
    if (config->wal_file_bytes & (config->wal_file_bytes - 1)) {
        struct config_setting given = config_setting(config, "wal.file.bytes");
        config_error(report, given.where, "wal.file.bytes", given.text, "must be a power of two");
    }
}

/* Returns whether groups/assignor.c has an assignor of this name. */
static bool config_is_assignor(const char *name)
{
    return strcmp(name, "uniform") == 0 || strcmp(name, "range") == 0;
}

static void config_finish_groups(struct broker_config *config, struct config_report *report)
{
    struct text_list assignors = { 0 };
    struct config_setting given = config_setting(config, "group.consumer.assignors");
    const char *policy = config_setting(config, "group.consumer.migration.policy").text;
    config->group_consumer_upgrade =
        c_strcasecmp(policy, "upgrade") == 0 || c_strcasecmp(policy, "bidirectional") == 0;
    config->group_consumer_downgrade =
        c_strcasecmp(policy, "downgrade") == 0 || c_strcasecmp(policy, "bidirectional") == 0;
    if (config->group_initial_rebalance_delay_ms < 0)
        config->group_initial_rebalance_delay_ms = 0;
    text_list_split(&assignors, given.text ? given.text : "");
    for (size_t i = 0; i < assignors.count; i++)
        if (!config_is_assignor(assignors.items[i]))
            config_error(report, given.where, "group.consumer.assignors", given.text,
                "there is no assignor %s, only uniform and range", assignors.items[i]);
    if (assignors.count == 0)
        config_error(report, given.where, "group.consumer.assignors", given.text ? given.text : "",
            "needs at least one of uniform and range");
    text_list_done(&assignors);
}

/* Adds one warning that names all keys that are set but have no effect. */
static void config_warn_ignored(struct broker_config *config, struct config_report *report)
{
    size_t count, named = 0;
    const struct config_key *keys = config_keys(&count);
    for (size_t i = 0; i < count; i++) {
        if (config->values[i].source == CONFIG_FROM_DEFAULT ||
            config_key_effect(&keys[i]) != CONFIG_WITHOUT_EFFECT)
            continue;
        out_printf(
            &report->warnings, "%s %s", named++ ? "," : "without effect here:", keys[i].name);
    }
    for (size_t i = 0; i < config->extra_count; i++) {
        if (config->extras[i].used)
            continue;
        out_printf(&report->warnings, "%s %s",
            named++ ? "," : "without effect here:", config->extras[i].name);
    }
    if (named)
        out_text(&report->warnings, "\n");
}

static enum disk_choice config_disk_choice(const char *text)
{
    if (strcmp(text, "io_uring") == 0)
        return DISK_CHOICE_URING;
    return strcmp(text, "plain") == 0 ? DISK_CHOICE_PLAIN : DISK_CHOICE_AUTO;
}

void broker_config_finish(struct broker_config *config, const struct config_machine *machine,
    struct config_report *report)
{
    size_t count;
    const struct config_key *keys = config_keys(&count);
    for (size_t i = 0; i < count; i++)
        config_store_value(config, &keys[i], broker_config_value(config, &keys[i], NULL));
    config->disk = config_disk_choice(config_setting(config, "disk").text);
    config->clock_manual = strcmp(config_setting(config, "clock").text, "manual") == 0;
    config->log_level = config_log_level(config_setting(config, "log.level").text);
    config_check_roles(config, report);
    config_finish_node_id(config, report);
    config_finish_dir(config, machine, report);
    config_finish_topics(config, report);
    config_finish_memory(config, machine->memory_available, report);
    config_finish_groups(config, report);
    config_set_listeners(config, report);
    config_set_address_limits(config, report);
    config_check_rules(config, report);
    config_warn_ignored(config, report);
}

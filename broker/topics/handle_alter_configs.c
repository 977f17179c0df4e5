/*
 * handle_alter_configs.c - IncrementalAlterConfigs (versions 0 and 1) and AlterConfigs (0 to 2):
 * change the configuration of topics, brokers, groups and client metrics.
 *
 *   request ──▶ check all edits ──▶ commit one write batch ──▶ response when it is durable
 *                                     │
 *                                     └──▶ the new values take effect immediately
 *
 * An edit has one of four operations: set a value, delete a value, add items to a list, or remove
 * items from a list. AlterConfigs replaces the whole configuration of a resource: values that the
 * request does not name return to their defaults. An error in one resource does not stop the
 * changes to other resources. If the write-ahead log is full, the request waits for space and then
 * starts again with the checks, since topics may have been created or deleted meanwhile.
 *
 * The checks look at the whole configuration that the resource would have after the edits. Error
 * codes are those of Kafka 4.3: an unknown key or an invalid value is INVALID_CONFIG for a topic or
 * a group, and INVALID_REQUEST for a broker. Unlike Kafka, Millrace refuses unknown keys of a
 * broker, as it does in server.properties.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/config/dynamic_config.h"
#include "broker/persistence/commit.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/request/topic_name.h"
#include "broker/topics/config_view.h"
#include "processors/engine/processors.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "protocol/text/c_locale.h"

enum edit_op { EDIT_SET, EDIT_DELETE, EDIT_APPEND, EDIT_SUBTRACT };

struct edit {
    struct bytes name, value;
    int8_t op;
};

/* A resource of the request and its edits. */
struct target {
    int8_t type;
    struct bytes name;
    struct edit *edits;
    int32_t edit_count;
    int16_t fault;       /* an error in the request itself, see alter_check_request */
    struct bytes reason; /* message of `fault` */
    int16_t *ret_code;   /* points into the response */
    struct bytes *ret_message;
};

struct alter {
    struct target *targets;
    int32_t count;
    bool replace; /* AlterConfigs: delete the values that have no edit */
    bool validate_only;
    struct commit *commit; /* write batch that is being filled, or NULL */
    bool brokers;          /* the write batch changes values of a broker */
    int32_t log_level;     /* the new log level; -1: unchanged */
};

static void alter_fail(struct target *target, int16_t code, struct bytes message)
{
    *target->ret_code = code;
    *target->ret_message = message;
}

/* ---- lists of values ----------------------------------------------------------------------- */

static struct topic_config_entry *alter_find_entry(struct config_entries *list, struct bytes name)
{
    for (size_t i = 0; i < list->count; i++)
        if (bytes_equal_text(name, list->items[i].name))
            return &list->items[i];
    return NULL;
}

static void alter_remove_entry(struct config_entries *list, struct bytes name)
{
    struct topic_config_entry *entry = alter_find_entry(list, name);
    if (!entry)
        return;
    size_t after = list->count - 1 - (size_t)(entry - list->items);
    memmove(entry, entry + 1, after * sizeof(*entry));
    list->count--;
}

/* Sets the value of a key in the list. Stores the pointers, not copies, so both texts must be in
 * the request's arena. */
static void alter_set_entry(struct config_entries *list, char *name, char *value)
{
    struct topic_config_entry *entry = alter_find_entry(list, bytes_text(name));
    if (!entry) {
        CHECK(list->count < list->capacity);
        entry = &list->items[list->count++];
        entry->name = name;
    }
    entry->value = value;
}

/* Copies the entries into an array that has room for the edits, too. Returns false if the request
 * has failed. */
static bool alter_copy_entries(struct request *request, const struct target *target,
    const struct topic_config_entry *entries, size_t count, struct config_entries *ret_list)
{
    size_t capacity = count + (size_t)target->edit_count;
    ret_list->items = request_alloc(request, capacity * sizeof(*ret_list->items));
    if (!ret_list->items)
        return false;
    if (count)
        memcpy(ret_list->items, entries, count * sizeof(*entries));
    ret_list->count = count;
    ret_list->capacity = capacity;
    return true;
}

/* Sets `ret_part` to the next item of a comma-separated list, without blanks around it. Skips empty
 * items. Returns false at the end of the list. */
static bool list_next_item(struct bytes *rest, struct bytes *ret_part)
{
    while (rest->len) {
        const uint8_t *comma = memchr(rest->data, ',', rest->len);
        size_t len = comma ? (size_t)(comma - rest->data) : rest->len;
        struct bytes part = bytes_of(rest->data, len);
        *rest = bytes_of(rest->data + len + (comma != NULL), rest->len - len - (comma != NULL));
        while (part.len && part.data[0] == ' ')
            part = bytes_of(part.data + 1, part.len - 1);
        while (part.len && part.data[part.len - 1] == ' ')
            part.len--;
        *ret_part = part;
        if (part.len)
            return true;
    }
    return false;
}

static bool list_has_item(struct bytes list, struct bytes wanted)
{
    struct bytes part;
    while (list_next_item(&list, &part))
        if (bytes_equal(part, wanted))
            return true;
    return false;
}

static size_t list_put_item(char *to, size_t len, struct bytes part)
{
    if (len)
        to[len++] = ',';
    memcpy(to + len, part.data, part.len);
    return len + part.len;
}

/* Returns the comma-separated list `old` with the items of `more` added, or removed if `subtract`
 * is set. Returns NULL if the request has failed. */
static char *list_edit_items(
    struct request *request, struct bytes old, struct bytes more, bool subtract)
{
    struct bytes rest = old, part;
    size_t len = 0;
    char *text = request_alloc(request, old.len + more.len + 2);
    if (!text)
        return NULL;
    while (list_next_item(&rest, &part))
        if (!subtract || !list_has_item(more, part))
            len = list_put_item(text, len, part);
    rest = more;
    while (!subtract && list_next_item(&rest, &part))
        if (!list_has_item(bytes_of(text, len), part))
            len = list_put_item(text, len, part);
    text[len] = 0;
    return text;
}

/* ---- keys of all types --------------------------------------------------------------------- */

/* Returns whether the key's type is a list. Writes the key's default value for this resource to
 * `ret_text`. */
static bool alter_list_default(struct request *request, const struct target *target,
    struct bytes name, char *ret_text, size_t size)
{
    const struct config_key *key = NULL;
    const char *text = NULL;
    if (target->type == RESOURCE_TOPIC) {
        const struct topic_config_key *topic_key = topic_config_key(name);
        if (topic_key && topic_key->type == CONFIG_LIST)
            topic_key->print(&request->broker->config->topic_defaults, ret_text, size);
        return topic_key && topic_key->type == CONFIG_LIST;
    }
    if (target->type == RESOURCE_BROKER) {
        struct config_synonym links[CONFIG_SYNONYMS_MAX];
        key = config_key_find(name);
        if (key && dynamic_config_synonyms(request->broker->dynamic_config, key, links))
            text = links[0].text;
    } else {
        key = resource_key_find(target->type, name);
        text = key ? key->default_text : NULL;
    }
    (void)snprintf(ret_text, size, "%s", text ? text : "");
    return key && key->type == CONFIG_LIST;
}

/* Applies one edit to `list`, and returns true on success. If the edit is invalid, sets the error
 * in `target` and returns false. If the request has failed, clears *ret_alive and returns false. */
static bool alter_apply_edit(struct request *request, struct target *target,
    const struct edit *edit, struct config_entries *list, bool *ret_alive)
{
    char text[TOPIC_CONFIG_VALUE_MAX + 1];
    if (edit->op == EDIT_DELETE) {
        alter_remove_entry(list, edit->name);
        return true;
    }
    char *name = response_strdup(request, edit->name), *value = NULL;
    if (name && edit->op == EDIT_SET) {
        value = response_strdup(request, edit->value);
    } else if (name) {
        if (!alter_list_default(request, target, edit->name, text, sizeof(text))) {
            alter_fail(target, KAFKA_ERROR_INVALID_CONFIG,
                response_text(
                    request, "%s is not a list: APPEND and SUBTRACT are not allowed", name));
            return false;
        }
        const struct topic_config_entry *entry = alter_find_entry(list, edit->name);
        value = list_edit_items(request, bytes_text(entry ? entry->value : text), edit->value,
            edit->op == EDIT_SUBTRACT);
    }
    *ret_alive = value;
    if (value)
        alter_set_entry(list, name, value);
    return value;
}

/* Builds the list of values that the resource would have after the edits. Returns false in the same
 * cases as alter_apply_edit. */
static bool alter_apply_edits(struct request *request, struct target *target,
    const struct topic_config_entry *entries, size_t count, struct config_entries *ret_list,
    bool *ret_alive)
{
    const struct alter *alter = request->state;
    *ret_alive = alter_copy_entries(request, target, entries, alter->replace ? 0 : count, ret_list);
    for (int32_t i = 0; *ret_alive && i < target->edit_count; i++)
        if (!alter_apply_edit(request, target, &target->edits[i], ret_list, ret_alive))
            return false;
    return *ret_alive;
}

static struct commit *alter_commit(struct request *request);

/* ---- topics -------------------------------------------------------------------------------- */

/* Checks the new configuration of a topic and adds it to the write batch. */
static void alter_check_topic(struct request *request, struct target *target, struct topic *topic,
    const struct config_entries *list)
{
    struct alter *alter = request->state;
    struct topic_config effective = request->broker->config->topic_defaults;
    char error[256];
    int status = 0;
    for (size_t i = 0; i < list->count && !status; i++) {
        const char *name = list->items[i].name;
        status = topic_config_set(
            &effective, bytes_text(name), bytes_text(list->items[i].value), error, sizeof(error));
        if (status == -ENOENT)
            (void)snprintf(error, sizeof(error), "Unknown topic config name: %s", name);
    }
    if (status) {
        alter_fail(target, KAFKA_ERROR_INVALID_CONFIG, response_text(request, "%s", error));
        return;
    }
    if (topic_config_check(&effective, error, sizeof(error))) {
        alter_fail(target, KAFKA_ERROR_INVALID_CONFIG, response_text(request, "%s", error));
        return;
    }
    if (alter->validate_only)
        return;
    status = write_batch_set_topic_config(
        &alter_commit(request)->writes, request->broker->storage, topic, list->items, list->count);
    if (status)
        alter_fail(target, request_error_of(status), response_error_text(request_error_of(status)));
}

/* Checks the edits of a topic and adds the change to the write batch. Returns false if the request
 * has failed. alter_broker and alter_resource do the same for their resources. */
static bool alter_topic(struct request *request, struct target *target)
{
    bool alive = true;
    struct config_entries list;
    if (target->name.len == 0) {
        alter_fail(
            target, KAFKA_ERROR_INVALID_REQUEST, bytes_text("the topic name must not be empty"));
        return true;
    }
    const char *fault = topic_name_fault(target->name);
    if (fault) {
        alter_fail(target, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION, bytes_text(fault));
        return true;
    }
    struct topic *topic = response_topic(request, target->name, NULL);
    if (!topic) {
        alter_fail(target, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION,
            response_text(request, "The topic '%.*s' does not exist.", (int)target->name.len,
                (const char *)target->name.data));
        return true;
    }
    if (topic->is_virtual) {
        alter_fail(target, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION,
            bytes_text("the broker keeps this topic itself: it can only be read"));
        return true;
    }
    if (alter_apply_edits(request, target, topic->entries, topic->entry_count, &list, &alive))
        alter_check_topic(request, target, topic, &list);
    return alive;
}

/* ---- brokers ------------------------------------------------------------------------------- */

/* Returns whether the target's name is the id of this node. If not, sets an error in the target. */
static bool alter_is_this_node(struct request *request, struct target *target)
{
    int64_t id = -1;
    char text[16];
    size_t len = target->name.len;
    if (len > 0 && len < sizeof(text)) {
        memcpy(text, target->name.data, len);
        text[len] = 0;
        char *end;
        id = strtol(text, &end, 10);
        if (*end)
            id = -1;
    }
    if (id == request->broker->config->node_id)
        return true;
    alter_fail(target, KAFKA_ERROR_INVALID_REQUEST,
        id < 0 ? bytes_text("the resource name of a broker is its id, a number")
               : response_text(request, "Unexpected broker id, expected %d, but received %d",
                     request->broker->config->node_id, (int)id));
    return false;
}

/* Checks one edited value and replaces it with its normal form, in which numbers have no units.
 * Returns false in the same cases as alter_apply_edit. */
static bool alter_check_broker(struct request *request, struct target *target,
    const struct edit *edit, struct config_entries *list, bool *ret_alive)
{
    struct out why = { 0 };
    char *kept = NULL;
    const struct config_key *key = dynamic_config_key_of(edit->name);
    struct topic_config_entry *entry = alter_find_entry(list, edit->name);
    if (edit->op == EDIT_DELETE || !entry)
        return true;
    if (!key)
        out_text(&why, "unknown configuration key");
    else if (!config_key_dynamic(key))
        out_text(&why, "Cannot update these configs dynamically: set it in the configuration file "
                       "and restart");
    else if (config_value_check(key, bytes_text(entry->value), &kept, &why) == 0)
        entry->value = response_strdup(request, bytes_text(kept));
    if (why.len)
        alter_fail(target, KAFKA_ERROR_INVALID_REQUEST,
            response_text(request, "%s: %.*s", entry->name, (int)why.len, (const char *)why.data));
    *ret_alive = entry->value;
    bool good = entry->value && !why.len;
    out_done(&why);
    mem_free(kept);
    return good;
}

static void alter_put_values(
    struct request *request, struct target *target, const struct config_entries *list)
{
    const struct alter *alter = request->state;
    if (!dynamic_config_room(request->broker->dynamic_config, target->type, target->name))
        alter_fail(target, KAFKA_ERROR_POLICY_VIOLATION,
            response_text(request, "at most %d resources may have a configuration",
                DYNAMIC_CONFIG_RESOURCES_MAX));
    else if (!alter->validate_only)
        dynamic_config_put(&alter_commit(request)->writes, target->type, target->name, list);
}

/* If the edits change ssl.* keys, checks that the listeners can use the new values. Returns false
 * if they cannot. With unusable values the broker would keep its old certificates while it runs,
 * but would then fail to restart. */
static bool alter_check_tls(
    struct request *request, struct target *target, const struct config_entries *list)
{
    struct broker *broker = request->broker;
    struct broker_config config;
    struct out why = { 0 };
    bool concerned = false;
    for (int32_t i = 0; i < target->edit_count; i++) {
        const struct config_key *key = dynamic_config_key_of(target->edits[i].name);
        concerned |= key && strncmp(key->name, "ssl.", 4) == 0;
    }
    if (!concerned || !broker->check_tls)
        return true;
    dynamic_config_preview(broker->dynamic_config, target->name.len == 0, list, &config);
    int status = broker->check_tls(&config, &why);
    if (status)
        alter_fail(target, KAFKA_ERROR_INVALID_REQUEST,
            response_text(request, "%.*s", (int)why.len, (const char *)why.data));
    mem_free(config.extras);
    out_done(&why);
    return status == 0;
}

static bool alter_broker(struct request *request, struct target *target)
{
    struct alter *alter = request->state;
    bool alive = true;
    struct config_entries old, list;
    if (target->name.len && !alter_is_this_node(request, target))
        return true;
    if (!config_view_read(request, target->type, target->name, &old))
        return false;
    if (!alter_apply_edits(request, target, old.items, old.count, &list, &alive))
        return alive;
    for (int32_t i = 0; i < target->edit_count; i++)
        if (!alter_check_broker(request, target, &target->edits[i], &list, &alive))
            return alive;
    if (!alter_check_tls(request, target, &list))
        return true;
    alter_put_values(request, target, &list);
    alter->brokers |= !alter->validate_only && *target->ret_code == 0;
    return true;
}

/* Maps a log level of Kafka to enum log_level. Returns -1 for any other text. */
static int32_t alter_log_level(struct bytes text)
{
    static const struct {
        const char *name;
        int32_t level;
    } levels[] = { { "FATAL", 0 }, { "ERROR", 0 }, { "WARN", 1 }, { "INFO", 2 }, { "DEBUG", 3 },
        { "TRACE", 3 } };
    for (size_t i = 0; i < ARRAY_COUNT(levels); i++)
        if (text.len == strlen(levels[i].name) &&
            c_strncasecmp((const char *)text.data, levels[i].name, text.len) == 0)
            return levels[i].level;
    return -1;
}

static void alter_logger(struct request *request, struct target *target)
{
    struct alter *alter = request->state;
    int32_t level = -1;
    if (!alter_is_this_node(request, target))
        return;
    for (int32_t i = 0; i < target->edit_count; i++) {
        const struct edit *edit = &target->edits[i];
        if (!bytes_equal_text(edit->name, "root")) {
            alter_fail(target, KAFKA_ERROR_INVALID_CONFIG,
                bytes_text("unknown logger: the only one is root"));
            return;
        }
        level = edit->op == EDIT_SET ? alter_log_level(edit->value) : -1;
        if (level < 0) {
            alter_fail(target,
                edit->op == EDIT_SET ? KAFKA_ERROR_INVALID_CONFIG : KAFKA_ERROR_INVALID_REQUEST,
                bytes_text("set the level of root to DEBUG, ERROR, FATAL, INFO, TRACE or WARN"));
            return;
        }
    }
    if (!alter->validate_only && level >= 0)
        alter->log_level = level;
}

/* ---- groups and client metrics ------------------------------------------------------------- */

static int16_t alter_resource_code(const struct target *target, const struct config_key *key)
{
    if (target->type == RESOURCE_GROUP || (key && strcmp(key->name, "match") == 0))
        return KAFKA_ERROR_INVALID_CONFIG;
    return KAFKA_ERROR_INVALID_REQUEST;
}

/* Checks all values of a group or of client metrics. Returns 0, or a Kafka error code with the
 * reason in `why`. */
static int16_t alter_check_resource(struct request *request, const struct target *target,
    const struct config_entries *list, struct out *why)
{
    size_t key_count;
    const struct broker_config *config = request->broker->config;
    const struct config_key *keys = resource_keys(target->type, &key_count);
    const char *texts[32] = { 0 };
    CHECK(key_count <= ARRAY_COUNT(texts));
    for (size_t i = 0; i < list->count; i++) {
        const struct config_key *key =
            resource_key_find(target->type, bytes_text(list->items[i].name));
        char *kept = NULL;
        int status =
            key ? config_value_check(key, bytes_text(list->items[i].value), &kept, why) : -ENOENT;
        if (!key)
            out_printf(why, "unknown configuration key '%s'", list->items[i].name);
        else if (status)
            out_printf(why, " (%s)", key->name);
        if (!status)
            status = resource_value_check(config, key, kept, why);
        mem_free(kept);
        if (status)
            return alter_resource_code(target, key);
        texts[key - keys] = list->items[i].value;
    }
    return resource_values_check(config, target->type, texts, why) ? KAFKA_ERROR_INVALID_CONFIG : 0;
}

static bool alter_resource(struct request *request, struct target *target)
{
    bool alive = true;
    struct config_entries old, list;
    if (target->name.len == 0) {
        alter_fail(
            target, KAFKA_ERROR_INVALID_REQUEST, bytes_text("the resource name must not be empty"));
        return true;
    }
    if (!config_view_read(request, target->type, target->name, &old))
        return false;
    if (!alter_apply_edits(request, target, old.items, old.count, &list, &alive))
        return alive;
    struct out why = { 0 };
    int16_t code = alter_check_resource(request, target, &list, &why);
    if (code)
        alter_fail(
            target, code, response_text(request, "%.*s", (int)why.len, (const char *)why.data));
    else
        alter_put_values(request, target, &list);
    out_done(&why);
    return true;
}

/* ---- the request --------------------------------------------------------------------------- */

/* Returns the write batch to which the request adds its changes. The first call creates it. */
static struct commit *alter_commit(struct request *request)
{
    struct alter *alter = request->state;
    if (!alter->commit)
        alter->commit = commit_create(request);
    return alter->commit;
}

/* Checks and changes one resource. Returns false if the request has failed. */
static bool alter_target(struct request *request, struct target *target)
{
    const struct alter *alter = request->state;
    alter_fail(target, target->fault, target->reason);
    if (target->fault)
        return true;
    int16_t refusal =
        config_view_refusal(request, OPERATION_ALTER_CONFIGS, target->type, target->name);
    if (refusal) {
        alter_fail(target, refusal, response_error_text(refusal));
        return true;
    }
    switch (target->type) {
    case RESOURCE_TOPIC: return alter_topic(request, target);
    case RESOURCE_BROKER: return alter_broker(request, target);
    case RESOURCE_CLIENT_METRICS:
    case RESOURCE_GROUP: return alter_resource(request, target);
    case RESOURCE_BROKER_LOGGER:
        if (!alter->replace) {
            alter_logger(request, target);
            return true;
        }
        break;
    default: break;
    }
    alter_fail(target, KAFKA_ERROR_INVALID_REQUEST,
        response_text(request, "Unknown resource type %d", target->type));
    return true;
}

static void alter_attempt(struct request *request)
{
    struct alter *alter = request->state;
    struct dynamic_config *dynamic = request->broker->dynamic_config;
    alter->commit = NULL;
    alter->brokers = false;
    alter->log_level = -1;
    for (int32_t i = 0; i < alter->count; i++) {
        if (!alter_target(request, &alter->targets[i])) {
            commit_drop(alter->commit);
            return;
        }
    }
    if (alter->log_level >= 0)
        dynamic_config_set_log_level(dynamic, alter->log_level);
    struct commit *commit = alter->commit;
    if (!commit) {
        request_finish(request);
        return;
    }
    int status = commit_run_or_park(commit, alter_attempt);
    if (status > 0 && alter->brokers) {
        const struct broker *broker = request->broker;
        dynamic_config_changed(dynamic);
        broker_config_each_secret_path(broker->config, processors_hide_path, broker->processors);
    }
    if (status >= 0)
        return;
    int16_t code = status == -EMSGSIZE ? KAFKA_ERROR_POLICY_VIOLATION : request_error_of(status);
    for (int32_t i = 0; i < alter->count; i++)
        if (*alter->targets[i].ret_code == 0)
            alter_fail(&alter->targets[i], code, response_error_text(code));
    request_finish(request);
}

/* Finds errors in the edits that do not depend on the broker's state. Kafka checks these first. */
static void alter_check_edits(
    struct request *request, struct target *target, struct name_set *names)
{
    int32_t before;
    for (int32_t i = 0; i < target->edit_count; i++) {
        const struct edit *edit = &target->edits[i];
        struct bytes name = bytes_of(edit->name.data, edit->name.len < 100 ? edit->name.len : 100);
        struct bytes reason = { 0 };
        if (!name_set_add(names, edit->name, i, &before, NULL))
            reason = bytes_text("Error due to duplicate config keys");
        else if (edit->op < EDIT_SET || edit->op > EDIT_SUBTRACT)
            reason = response_text(request, "operation %d is not one of 0 to 3", edit->op);
        else if (edit->op != EDIT_DELETE && !edit->value.data)
            reason = response_text(request, "Null value not supported for : %.*s", (int)name.len,
                (const char *)name.data);
        else if (edit->op != EDIT_DELETE && (edit->value.len > TOPIC_CONFIG_VALUE_MAX ||
                                                memchr(edit->value.data, 0, edit->value.len)))
            reason = response_text(
                request, "a value may have at most %d bytes and no NUL", TOPIC_CONFIG_VALUE_MAX);
        else if (edit->name.len == 0 || edit->name.len > 249 ||
                 memchr(edit->name.data, 0, edit->name.len))
            reason = bytes_text("the name of a key must have 1 to 249 bytes and no NUL");
        if (reason.data) {
            target->fault = KAFKA_ERROR_INVALID_REQUEST;
            target->reason = reason;
            return;
        }
    }
}

/* Finds errors in the edits of all resources, and resources that the request names more than once.
 * Returns false if the request has failed. */
static bool alter_check_request(struct request *request)
{
    struct alter *alter = request->state;
    struct name_set seen;
    uint64_t seed = random_u64(request->broker->platform->random);
    if (name_set_init(&seen, &request->arena, (size_t)alter->count, seed, false)) {
        request_fail(request, "the request names too many resources");
        return false;
    }
    for (int32_t i = 0; i < alter->count; i++) {
        struct target *target = &alter->targets[i];
        struct name_set names;
        int32_t before;
        uint8_t *key = request_alloc(request, target->name.len + 1);
        if (!key)
            return false;
        if (name_set_init(&names, &request->arena, (size_t)target->edit_count, seed, false)) {
            request_fail(request, "the request names too many keys");
            return false;
        }
        key[0] = (uint8_t)target->type;
        if (target->name.len)
            memcpy(key + 1, target->name.data, target->name.len);
        alter_check_edits(request, target, &names);
        if (name_set_add(&seen, bytes_of(key, target->name.len + 1), i, &before, NULL))
            continue;
        target->fault = alter->targets[before].fault = KAFKA_ERROR_INVALID_REQUEST;
        target->reason = alter->targets[before].reason =
            bytes_text("Each resource must appear at most once.");
    }
    return true;
}

/* Creates the state of the request, with room for `count` resources, in request->state. Returns
 * NULL if the request has failed. */
static struct alter *alter_create(struct request *request, int32_t count, bool validate_only)
{
    struct alter *alter = request_alloc(request, sizeof(*alter));
    if (!alter)
        return NULL;
    alter->targets = request_alloc(request, (size_t)count * sizeof(*alter->targets));
    if (!alter->targets)
        return NULL;
    alter->count = count;
    alter->validate_only = validate_only;
    request->state = alter;
    return alter;
}

static void alter_begin(struct request *request)
{
    if (alter_check_request(request))
        alter_attempt(request);
}

static void alter_set_target(struct target *target, int8_t type, struct bytes name,
    int16_t *ret_code, struct bytes *ret_message)
{
    target->type = type;
    target->name = name;
    target->ret_code = ret_code;
    target->ret_message = ret_message;
}

/* Creates room for `count` edits of the target. Returns NULL if the request has failed. */
static struct edit *alter_create_edits(
    struct request *request, struct target *target, int32_t count)
{
    target->edits = request_alloc(request, (size_t)count * sizeof(*target->edits));
    target->edit_count = count;
    return target->edits;
}

void handle_incremental_alter_configs(struct request *request)
{
    const struct incremental_alter_configs_request *body = request->body;
    struct incremental_alter_configs_response *response = request->response;
    struct alter *alter = alter_create(request, body->resources_count, body->validate_only);
    response->responses = response_array(request,
        &incremental_alter_configs_response_alter_configs_resource_response_table,
        body->resources_count);
    if (!alter || !response->responses)
        return;
    response->responses_count = body->resources_count;
    for (int32_t i = 0; i < body->resources_count; i++) {
        const struct incremental_alter_configs_request_alter_configs_resource *from =
            &body->resources[i];
        struct edit *edits = alter_create_edits(request, &alter->targets[i], from->configs_count);
        if (!edits)
            return;
        for (int32_t e = 0; e < from->configs_count; e++)
            edits[e] = (struct edit){ from->configs[e].name, from->configs[e].value,
                from->configs[e].config_operation };
        response->responses[i].resource_type = from->resource_type;
        response->responses[i].resource_name = from->resource_name;
        alter_set_target(&alter->targets[i], from->resource_type, from->resource_name,
            &response->responses[i].error_code, &response->responses[i].error_message);
    }
    alter_begin(request);
}

void handle_alter_configs(struct request *request)
{
    const struct alter_configs_request *body = request->body;
    struct alter_configs_response *response = request->response;
    struct alter *alter = alter_create(request, body->resources_count, body->validate_only);
    response->responses = response_array(
        request, &alter_configs_response_resource_response_table, body->resources_count);
    if (!alter || !response->responses)
        return;
    alter->replace = true;
    response->responses_count = body->resources_count;
    for (int32_t i = 0; i < body->resources_count; i++) {
        const struct alter_configs_request_resource *from = &body->resources[i];
        struct edit *edits = alter_create_edits(request, &alter->targets[i], from->configs_count);
        if (!edits)
            return;
        for (int32_t e = 0; e < from->configs_count; e++)
            edits[e] = (struct edit){ from->configs[e].name, from->configs[e].value, EDIT_SET };
        response->responses[i].resource_type = from->resource_type;
        response->responses[i].resource_name = from->resource_name;
        alter_set_target(&alter->targets[i], from->resource_type, from->resource_name,
            &response->responses[i].error_code, &response->responses[i].error_message);
    }
    alter_begin(request);
}

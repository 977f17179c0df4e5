/*
 * topics_alter.c - `millrace topics alter`: changes settings and adds partitions.
 *
 * librdkafka 2.0 has no IncrementalAlterConfigs; its AlterConfigs replaces all settings of a topic.
 * So the command reads the present settings, changes some of them, and sends all. Then it waits
 * until the cluster reports the result: otherwise a second call could read old settings from
 * another broker and remove the new ones.
 */
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/commands/topics/topics.h"
#include "tools/kafka/topic_admin.h"

enum { PARTITIONS_MAX = 1000000 };

struct alter_settings {
    struct common common;
    struct texts set, unset;
    int64_t partitions; /* 0: not given */
};

#define FIELD(member) offsetof(struct alter_settings, member)
static const struct option alter_options[] = {
    { 's', "set", "KEY=VALUE", "a topic setting, such as retention.ms=86400000 (repeatable)", NULL,
        OPTION_TEXTS, FIELD(set), 0, 0 },
    { 0, "unset", "KEY", "return a setting to its default (repeatable)", NULL, OPTION_TEXTS,
        FIELD(unset), 0, 0 },
    { 'p', "partitions", "N",
        "increase the number of partitions to N; new records of a key may\n"
        "go to another partition than its old ones",
        NULL, OPTION_INTEGER, FIELD(partitions), 1, PARTITIONS_MAX },
    { 0 },
};
#undef FIELD

struct alter {
    const struct alter_settings *settings;
    const char *topic;
    struct session session;
    json_t *changes;        /* {"key": new value, or null to unset it} */
    json_t *own;            /* settings that are set on the topic itself */
    json_t *before, *after; /* all settings that apply to the topic */
    int partitions_before, partitions;
};

/* ---- settings ------------------------------------------------------------------------------- */

static int add_change(struct alter *alter, const char *name, size_t len, json_t *value)
{
    char *key = mem_strndup(name, len);
    bool twice = json_object_get(alter->changes, key) != NULL;

    (void)json_object_set_new_nocheck(alter->changes, key, value);
    if (twice)
        command_error(&alter->settings->common.settings, "%s is given twice", key);
    mem_free(key);
    return twice ? EXIT_USAGE : EXIT_DONE;
}

static int parse_changes(struct alter *alter)
{
    const struct alter_settings *settings = alter->settings;
    int code = EXIT_DONE;

    for (size_t i = 0; i < settings->set.count && !code; i++) {
        const char *text = settings->set.items[i], *equals = strchr(text, '=');
        if (!equals || equals == text) {
            command_error(&settings->common.settings, "--set needs KEY=VALUE, not '%s'", text);
            return EXIT_USAGE;
        }
        code = add_change(alter, text, (size_t)(equals - text), json_string_nocheck(equals + 1));
    }
    for (size_t i = 0; i < settings->unset.count && !code; i++)
        code = add_change(
            alter, settings->unset.items[i], strlen(settings->unset.items[i]), json_null());
    if (!code && json_object_size(alter->changes) == 0 && settings->partitions == 0) {
        command_error(&settings->common.settings,
            "no change is given; use --set KEY=VALUE, --unset KEY or --partitions N");
        return EXIT_USAGE;
    }
    return code;
}

/* Apply the changes to alter->own. Fails if a setting would be lost because its value is hidden. */
static int change_own(struct alter *alter)
{
    const struct settings *settings = &alter->settings->common.settings;
    const char *key;
    json_t *value;

    json_object_foreach(alter->changes, key, value)
    {
        if (!json_is_null(value)) {
            (void)json_object_set_nocheck(alter->own, key, value);
        } else if (!json_object_get(alter->before, key)) {
            command_error(settings, "%s has no setting '%s'", alter->topic, key);
            return EXIT_FAILED;
        } else {
            (void)json_object_del(alter->own, key);
        }
    }
    json_object_foreach(alter->own, key, value)
    {
        if (!json_is_null(value))
            continue;
        command_error(settings,
            "the cluster hides the value of %s, so it cannot be kept; give it with --set, too",
            key);
        return EXIT_FAILED;
    }
    return EXIT_DONE;
}

/* Return whether the cluster reports the settings that were sent. */
static bool is_applied(const struct alter *alter, const json_t *own)
{
    const char *key;
    json_t *value;

    json_object_foreach(alter->own, key, value)
    {
        if (!json_equal(json_object_get(alter->after, key), value))
            return false;
    }
    json_object_foreach(alter->changes, key, value)
    {
        if (json_is_null(value) && json_object_get(own, key))
            return false;
    }
    return true;
}

static int await_settings(struct alter *alter)
{
    int64_t end = session_now_ms() + session_timeout_ms(&alter->session);

    for (;;) {
        json_t *own = json_object();
        (void)json_object_clear(alter->after);
        int code = topic_configs_read(&alter->session, alter->topic, own, alter->after);
        bool applied = !code && is_applied(alter, own);
        json_decref(own);
        if (code || applied)
            return code;
        if (!session_pause(end)) {
            command_error(&alter->settings->common.settings,
                "%s: the cluster accepted the settings but reports others; see: millrace topics "
                "describe %s",
                alter->topic, alter->topic);
            return EXIT_FAILED;
        }
    }
}

static int alter_settings(struct alter *alter)
{
    if (json_object_size(alter->changes) == 0)
        return EXIT_DONE;
    int code = topic_configs_read(&alter->session, alter->topic, alter->own, alter->before);
    if (!code)
        code = change_own(alter);
    if (!code)
        code = admin_check(
            &alter->session, topic_configs_replace(&alter->session, alter->topic, alter->own));
    return code ? code : await_settings(alter);
}

/* ---- partitions ----------------------------------------------------------------------------- */

/* Get the number of partitions, and check before any change that --partitions is not lower. */
static int check_partitions(struct alter *alter)
{
    int wanted = (int)alter->settings->partitions;

    int code = session_partitions(&alter->session, alter->topic, false, &alter->partitions_before);
    if (code)
        return code;
    alter->partitions = wanted ? wanted : alter->partitions_before;
    if (alter->partitions >= alter->partitions_before)
        return EXIT_DONE;
    command_error(&alter->settings->common.settings,
        "%s has %d partitions; their number can only grow", alter->topic, alter->partitions_before);
    return EXIT_FAILED;
}

/* Add the missing partitions. With `check_only` the cluster only checks whether it would do so. */
static int add_partitions(struct alter *alter, bool check_only)
{
    struct session *session = &alter->session;
    int32_t count;

    if (alter->partitions == alter->partitions_before)
        return EXIT_DONE;
    int code = admin_check(
        session, topic_admin_add_partitions(session, alter->topic, alter->partitions, check_only));
    if (code || check_only)
        return code;
    return session_await_partitions(session, alter->topic, alter->partitions, &count);
}

/* ---- output --------------------------------------------------------------------------------- */

static const char *value_text(const json_t *values, const char *key)
{
    const char *text = json_string_value(json_object_get(values, key));

    return text ? text : "(hidden)";
}

static void print_changes(const struct alter *alter)
{
    const char *key;
    json_t *value, *list = json_array();

    json_object_foreach(alter->changes, key, value)
    {
        json_t *old = json_object_get(alter->before, key),
               *new = json_object_get(alter->after, key);
        (void)json_array_append_new(list,
            json_pack("{s:s, s:O, s:O}", "name", key, "old", old ? old : json_null(), "new", new));
        if (!alter->settings->common.json)
            terminal_print("%s: %s=%s%s (was %s)\n", alter->topic, key,
                value_text(alter->after, key), json_is_null(value) ? ", the default" : "",
                value_text(alter->before, key));
    }
    if (alter->settings->common.json)
        print_json(json_pack("{s:s, s:{s:i, s:i}, s:O}", "name", alter->topic, "partitions", "old",
            alter->partitions_before, "new", alter->partitions, "configs", list));
    else if (alter->settings->partitions)
        terminal_print("%s: %d partitions (was %d)\n", alter->topic, alter->partitions,
            alter->partitions_before);
    json_decref(list);
}

static int topics_alter_run(struct settings *base)
{
    struct alter_settings *settings = container_of(base, struct alter_settings, common.settings);
    struct alter alter = { .settings = settings,
        .topic = base->arguments.items[0],
        .changes = json_object(),
        .own = json_object(),
        .before = json_object(),
        .after = json_object() };

    int code = parse_changes(&alter);
    if (!code)
        code = session_start(&alter.session, &settings->common);
    if (!code)
        code = check_partitions(&alter);
    if (!code)
        code = add_partitions(&alter, true);
    if (!code)
        code = alter_settings(&alter);
    if (!code)
        code = add_partitions(&alter, false);
    if (!code)
        print_changes(&alter);
    json_decref(alter.changes);
    json_decref(alter.own);
    json_decref(alter.before);
    json_decref(alter.after);
    session_close(&alter.session);
    return code;
}

const struct command topics_alter_command = {
    .name = "alter",
    .synopsis = "TOPIC [OPTION]...",
    .summary = "Change settings of a topic, or add partitions.",
    .details = "Settings that are not named stay as they are.\n\n"
               "Examples:\n"
               "  millrace topics alter posts --set retention.ms=86400000 --unset cleanup.policy\n"
               "  millrace topics alter posts --partitions 8\n",
    .shared = common_options,
    .own = alter_options,
    .arguments_min = 1,
    .arguments_max = 1,
    .settings_size = sizeof(struct alter_settings),
    .run = topics_alter_run,
};

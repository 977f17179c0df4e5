/*
 * config_sources.c - sets keys from a properties file and from --set options. config_environment.c
 * does so from environment variables.
 */
#include <errno.h>
#include <string.h>

#include "broker/config/config_table.h"
#include "broker/config/properties.h"
#include "protocol/base/mem.h"
#include "protocol/text/nearest.h"

/* ---- unknown keys --------------------------------------------------------------------------
 *
 * Apache Kafka passes unknown keys to its plugins, so files have keys that are not the broker's
 * (strimzi.*, keys of reporters). Such a key causes a warning. An unknown key that is similar to a
 * key of the broker causes an error, because a typing mistake would silently leave the default in
 * force. */

/* Copies the name without the separators of its words, so that num_partitions equals
 * num.partitions. Returns the length. */
static size_t source_squeeze_name(struct bytes name, char to[NEAREST_NAME_MAX + 1])
{
    size_t len = 0;
    for (size_t i = 0; i < name.len && len < NEAREST_NAME_MAX; i++)
        if (!memchr("._- ", name.data[i], 4))
            to[len++] = (char)name.data[i];
    to[len] = 0;
    return len;
}

const struct config_key *config_key_nearest(struct bytes name)
{
    char wanted[NEAREST_NAME_MAX + 1], known[NEAREST_NAME_MAX + 1];
    size_t count, len = source_squeeze_name(name, wanted), allowed = len < 6 ? 0 : len < 9 ? 1 : 2;
    const struct config_key *keys = config_keys(&count), *best = NULL;
    for (size_t i = 0; i < count; i++) {
        size_t known_len = source_squeeze_name(bytes_text(keys[i].name), known);
        if (known_len + allowed < len || len + allowed < known_len)
            continue;
        size_t changes = nearest_changes(wanted, known);
        if (changes > allowed || (best && changes == allowed))
            continue;
        best = &keys[i];
        if (changes == 0)
            break;
        allowed = changes;
    }
    return best;
}

/* Returns the length of "listener.name.NAME." in listener.name.NAME.KEY, or 0 for other names. */
static size_t source_listener_prefix(struct bytes name)
{
    static const char prefix[] = "listener.name.";
    static const size_t len = sizeof(prefix) - 1;
    if (name.len <= len || memcmp(name.data, prefix, len) != 0)
        return 0;
    const uint8_t *dot = memchr(name.data + len, '.', name.len - len);
    return dot ? (size_t)(dot - name.data) + 1 : 0;
}

static void source_report_unknown(
    struct config_report *report, const char *where, const char *variable, struct bytes name)
{
    int shown = (int)(name.len < 200 ? name.len : 200);
    const char *text = name.len ? (const char *)name.data : "";
    size_t prefix = source_listener_prefix(name);
    const struct topic_config_key *of_topics = topic_config_key(name);
    if (of_topics && of_topics->broker_name) {
        out_printf(&report->warnings,
            "%s: %s is a key of topics and is ignored; the key of the broker is %s\n", where,
            of_topics->name, of_topics->broker_name);
        return;
    }
    const struct config_key *nearest =
        config_key_nearest(bytes_of(text + prefix, name.len - prefix));
    if (nearest && variable) {
        char *right = config_variable(variable, nearest->name);
        out_printf(&report->errors, "%s: unknown key '%.*s'; did you mean %s (%s)?\n", where, shown,
            text, right, nearest->name);
        mem_free(right);
    } else if (nearest)
        out_printf(&report->errors, "%s: unknown key '%.*s'; did you mean %.*s%s?\n", where, shown,
            text, (int)prefix, text, nearest->name);
    else
        out_printf(&report->warnings, "%s: unknown key '%.*s', ignored\n", where, shown, text);
}

/* ---- one value ---- */

/* Prefixes of keys that belong to other programs and to plugins. These keys are not checked. */
static const char *const ignored_prefixes[] = {
    "log4j",
    "confluent.",
    "cruise.control.metrics.",
    "rsm.config.",
    "rlmm.config.",
    "remote.log.storage.manager.impl.",
    "remote.log.metadata.manager.impl.",
    "metrics.jmx.",
    "config.providers.",
    "metrics.context.",
};

static bool source_has_prefix(struct bytes text, const char *prefix)
{
    size_t len = strlen(prefix);
    return text.len > len && memcmp(text.data, prefix, len) == 0;
}

const struct config_key *config_key_of_listener(struct bytes name)
{
    static const size_t prefix = sizeof("listener.name.") - 1;
    if (!source_has_prefix(name, "listener.name."))
        return NULL;
    for (size_t i = prefix; i < name.len; i++) {
        if (name.data[i] != '.')
            continue;
        struct bytes rest = bytes_of(name.data + i + 1, name.len - i - 1);
        const struct config_key *key = config_key_find(rest);
        if (key)
            return key;
    }
    return NULL;
}

/* Characters to remove from both ends of a text. Text that was copied from a web page may have a
 * no-break space, a zero-width space or a byte-order mark. */
static const char *const blanks[] = { "\xc2\xa0", "\xe2\x80\x8b", "\xef\xbb\xbf", " ", "\t", "\r",
    "\n" };

static struct bytes source_trim(struct bytes text)
{
    for (size_t i = 0; i < ARRAY_COUNT(blanks);) {
        struct bytes blank = bytes_text(blanks[i++]);
        if (text.len < blank.len)
            continue;
        const uint8_t *end = text.data + text.len - blank.len;
        bool first = bytes_begin_with(text, blank);
        if (!first && memcmp(end, blank.data, blank.len) != 0)
            continue;
        text = bytes_of(text.data + (first ? blank.len : 0), text.len - blank.len);
        i = 0; /* start again, because another kind of blank may follow */
    }
    return text;
}

/* Returns whether the value has quotation marks around it. Docker's --env-file and some editors
 * keep quotation marks that a shell would remove. */
static bool source_is_quoted(struct bytes value)
{
    return value.len >= 2 && (value.data[0] == '"' || value.data[0] == '\'') &&
           value.data[value.len - 1] == value.data[0];
}

/* Warns if the value has quotation marks around it or is not UTF-8, which is probably a mistake. */
static void source_check_text(struct config_report *report, const char *where,
    const struct config_key *key, struct bytes value)
{
    if (source_is_quoted(value))
        out_printf(&report->warnings, "%s: the quotation marks are part of the value of %s\n",
            where, key->name);
    if (!bytes_utf8(value))
        out_printf(&report->warnings, "%s: the value of %s is not UTF-8: save the file as UTF-8\n",
            where, key->name);
}

void config_set_value(struct broker_config *config, enum config_source source, const char *where,
    const char *variable, struct bytes name, struct bytes value, struct config_report *report)
{
    name = source_trim(name);
    value = source_trim(value);
    const struct config_key *key = config_key_find(name), *checked = key;
    if (!key)
        checked = config_key_of_listener(name);
    for (size_t i = 0; !checked && i < ARRAY_COUNT(ignored_prefixes); i++) {
        if (source_has_prefix(name, ignored_prefixes[i])) {
            config_put_extra(config, where, name, value);
            return;
        }
    }
    if (!checked) {
        source_report_unknown(report, where, variable, name);
        return;
    }
    struct out why = { 0 };
    char *text = NULL;
    if (config_value_check(checked, value, &text, &why)) {
        char *shown = config_key_sensitive(checked)
                          ? mem_strdup("(hidden)")
                          : mem_strndup(value.len ? (const char *)value.data : "", value.len);
        if (source_is_quoted(value))
            out_text(&why, "; the quotation marks are part of the value, leave them out");
        out_bytes(&why, "", 1);
        config_error(report, where, checked->name, shown, "%s", (const char *)why.data);
        mem_free(shown);
    } else if (key) {
        source_check_text(report, where, key, value);
        config_put(config, key, source, where, text);
        text = NULL;
    } else {
        config_put_extra(config, where, name, bytes_text(text));
    }
    out_done(&why);
    mem_free(text);
}

void broker_config_set(struct broker_config *config, enum config_source source, const char *where,
    struct bytes key, struct bytes value, struct config_report *report)
{
    config_set_value(config, source, where, NULL, key, value, report);
}

/* ---- sources ---- */

void broker_config_set_properties(
    struct broker_config *config, const char *name, struct bytes text, struct config_report *report)
{
    struct properties properties;
    int status;
    properties_init(&properties, text);
    while ((status = properties_next(&properties)) != -ENOENT) {
        char *where = mem_printf("%s:%d", name, properties.line);
        struct bytes key = bytes_of(properties.key.data, properties.key.len);
        struct bytes value = bytes_of(properties.value.data, properties.value.len);
        if (status == -EILSEQ)
            out_printf(
                &report->errors, "%s: the file begins as UTF-16, but is not valid UTF-16\n", name);
        else if (status)
            out_printf(&report->errors, "%s: invalid \\u escape or NUL character\n", where);
        else
            config_set_value(config, CONFIG_FROM_FILE, where, NULL, key, value, report);
        mem_free(where);
    }
    properties_done(&properties);
}

void broker_config_set_option(
    struct broker_config *config, const char *option, struct config_report *report)
{
    const char *equals = strchr(option, '=');
    if (!equals || equals == option) {
        out_printf(&report->errors, "--set %s: expected KEY=VALUE\n", option);
        return;
    }
    config_set_value(config, CONFIG_FROM_OPTION, "--set", NULL,
        bytes_of(option, (size_t)(equals - option)), bytes_text(equals + 1), report);
}

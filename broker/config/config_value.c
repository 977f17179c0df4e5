/*
 * config_value.c - checks whether a text is a valid value of a key, and converts it to its normal
 * form.
 *
 * A number may have a unit (quantity.h) if the name of the key shows that it measures bytes or
 * milliseconds. The normal form is the plain number, which is what Kafka's tools expect.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "broker/config/config_table.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "protocol/text/quantity.h"

static enum quantity key_quantity(const char *name)
{
    size_t len = strlen(name);
    if (len > 3 && strcmp(name + len - 3, ".ms") == 0)
        return QUANTITY_DURATION;
    if (strstr(name, ".bytes") || strcmp(name, "memory.limit") == 0)
        return QUANTITY_SIZE;
    return QUANTITY_COUNT;
}

int config_number(const char *text, int64_t min, int64_t max, int64_t *ret_number)
{
    char *end;
    errno = 0;
    int64_t number = strtoimax(text, &end, 10);
    if (errno || end == text || *end || c_isspace((unsigned char)*text) || number < min ||
        number > max)
        return -EINVAL;
    *ret_number = number;
    return 0;
}

static int value_check_number(
    const struct config_key *key, const char *text, char **ret_text, struct out *why)
{
    enum quantity kind = key_quantity(key->name);
    int64_t min = key->min, max = key->max, number;
    if (quantity_read(bytes_text(text), kind, 1, &number) == 0 && number >= min && number <= max) {
        *ret_text = mem_printf("%" PRId64, number);
        return 0;
    }
    out_text(why, "not a whole number");
    if (min > INT32_MIN && max < INT32_MAX)
        out_printf(why, " from %" PRId64 " to %" PRId64, min, max);
    else if (min > INT32_MIN)
        out_printf(why, " of at least %" PRId64, min);
    else if (max <= INT32_MAX)
        out_text(why, " of 32 bits");
    if (max > INT32_MAX && max < INT64_MAX)
        out_printf(why, " and at most %" PRId64, max);
    if (kind == QUANTITY_SIZE)
        out_text(why, " (a unit may follow: KiB, MiB, GiB)");
    if (kind == QUANTITY_DURATION)
        out_text(why, " (a unit may follow: ms, s, min, h, d)");
    return -EINVAL;
}

static int value_check_boolean(const char *text, char **ret_text, struct out *why)
{
    if (c_strcasecmp(text, "true") == 0 || c_strcasecmp(text, "false") == 0) {
        *ret_text = mem_strdup(c_strcasecmp(text, "true") == 0 ? "true" : "false");
        return 0;
    }
    out_text(why, "not true or false");
    return -EINVAL;
}

static int value_check_double(const char *text, char **ret_text, struct out *why)
{
    char *end;
    (void)c_strtod(text, &end);
    size_t len = (size_t)(end - text);
    if (len && (!*end || (strchr("fFdD", *end) && !end[1]))) { /* Java accepts 1.5f and 1.5d */
        *ret_text = mem_strndup(text, len);
        return 0;
    }
    out_text(why, "not a number");
    return -EINVAL;
}

/* Checks that the text is one of key->allowed. Ignores the letter case, as Kafka does for some of
 * its keys. */
static int value_check_choice(
    const struct config_key *key, const char *text, char **ret_text, struct out *why)
{
    const char *at = key->allowed;
    while (at) {
        size_t len = strcspn(at, "|");
        if (strlen(text) == len && c_strncasecmp(at, text, len) == 0) {
            *ret_text = mem_strndup(at, len);
            return 0;
        }
        at = at[len] ? at + len + 1 : NULL;
    }
    out_text(why, "not one of ");
    for (at = key->allowed; *at; at++)
        out_printf(why, *at == '|' ? ", " : "%c", *at);
    return -EINVAL;
}

static int value_check_type(
    const struct config_key *key, const char *text, char **ret_text, struct out *why)
{
    switch (key->type) {
    case CONFIG_BOOLEAN: return value_check_boolean(text, ret_text, why);
    case CONFIG_INT:
    case CONFIG_SHORT:
    case CONFIG_LONG: return value_check_number(key, text, ret_text, why);
    case CONFIG_DOUBLE: return value_check_double(text, ret_text, why);
    case CONFIG_STRING:
    case CONFIG_LIST:
    case CONFIG_CLASS:
    case CONFIG_PASSWORD: break;
    }
    if (key->allowed)
        return value_check_choice(key, text, ret_text, why);
    *ret_text = mem_strdup(text);
    return 0;
}

/* Normalizes a negative value of log.retention.ms or log.flush.interval.ms. For these two keys,
 * Kafka takes any negative number as "no limit". The corresponding topic key accepts only one
 * number for "no limit", so the value is replaced by that number. */
static void value_resolve_negative(const struct config_key *key, char **text)
{
    const char *off = NULL;
    if (strcmp(key->name, "log.retention.ms") == 0)
        off = "-1";
    else if (strcmp(key->name, "log.flush.interval.ms") == 0)
        off = "9223372036854775807";
    if (!off || **text != '-')
        return;
    mem_free(*text);
    *text = mem_strdup(off);
}

/* Refuses log.retention.ms=0, which would delete every record of all topics. As in Kafka, a single
 * topic may have retention.ms=0. */
static int value_check_loss(const struct config_key *key, const char *text, struct out *why)
{
    if (strcmp(key->name, "log.retention.ms") != 0 || strcmp(text, "0") != 0)
        return 0;
    out_text(why, CONFIG_RETENTION_ZERO);
    return -EINVAL;
}

/* Checks the value of a key that sets the default of a topic's key. The value must be valid for the
 * topic's key, too. */
static int value_check_topic(const struct config_key *key, const char *text, struct out *why)
{
    char error[200] = "";
    struct topic_config scratch = topic_config_default();
    int status = topic_config_set(
        &scratch, bytes_text(key->topic_key), bytes_text(text), error, sizeof(error));
    if (status == 0 || status == -ENOENT)
        return 0;
    out_text(why, error[0] ? error : "not a value of this key");
    return -EINVAL;
}

static int value_check_refused(const struct config_key *key, const char *text, struct out *why)
{
    const char *harmless = key->default_text ? key->default_text : "";
    if (!*text || c_strcasecmp(text, harmless) == 0)
        return 0;
    out_printf(why, "refused. %s", key->doc);
    return -EINVAL;
}

static int value_check_authorizer(const struct config_key *key, const char *text, struct out *why)
{
    if (strcmp(key->name, "authorizer.class.name") != 0 || !*text ||
        strcmp(text, CONFIG_STANDARD_AUTHORIZER) == 0)
        return 0;
    out_text(why, "refused. The broker can't load Java classes; the only authorizer that it "
                  "has is " CONFIG_STANDARD_AUTHORIZER);
    return -EINVAL;
}

int config_value_check(
    const struct config_key *key, struct bytes value, char **ret_text, struct out *why)
{
    while (value.len && c_isspace(value.data[0]))
        value = bytes_of(value.data + 1, value.len - 1);
    while (value.len && c_isspace(value.data[value.len - 1]))
        value.len--;
    if (memchr(value.len ? (const char *)value.data : "", 0, value.len)) {
        out_text(why, "contains a NUL character");
        return -EINVAL;
    }
    char *text = mem_strndup(value.len ? (const char *)value.data : "", value.len), *kept = NULL;
    int status = 0;
    if (key->effect == CONFIG_REFUSED)
        status = value_check_refused(key, text, why);
    if (!status)
        status = value_check_authorizer(key, text, why);
    if (!status)
        status = value_check_type(key, text, &kept, why);
    if (!status && key->topic_key) {
        value_resolve_negative(key, &kept);
        status = value_check_loss(key, kept, why);
    }
    if (!status && key->topic_key)
        status = value_check_topic(key, kept, why);
    mem_free(text);
    if (status)
        mem_free(kept);
    else
        *ret_text = kept;
    return status;
}

/* See client_properties.h. */
#include "tools/kafka/client_properties.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "broker/config/jaas.h"
#include "broker/config/properties.h"
#include "protocol/base/mem.h"
#include "tools/kafka/client_stores.h"

struct reading {
    struct client_properties *to;
    struct client_properties stores; /* the keys for client_stores_translate */
    const char *key, *value;         /* of the file; the value is trimmed, as Java clients do */
    int line;
    char *error;
    size_t error_size;
};

static int reading_error(struct reading *reading, const char *format, ...) PRINTF_LIKE(2, 3);
static int reading_error(struct reading *reading, const char *format, ...)
{
    va_list arguments;
    int len = snprintf(reading->error, reading->error_size, "line %d: ", reading->line);

    va_start(arguments, format);
    (void)vsnprintf(reading->error + len, reading->error_size - (size_t)len, format, arguments);
    va_end(arguments);
    return -EINVAL;
}

void client_properties_add(
    struct client_properties *to, const char *key, const char *value, int line)
{
    if (to->count == to->capacity)
        mem_grow(to->items, &to->capacity, to->count + 1);
    to->items[to->count++] = (struct client_property){ mem_strdup(key), mem_strdup(value), line };
    to->secret = to->secret || strstr(key, "password") || strstr(key, "secret") ||
                 strcmp(key, "ssl.key.pem") == 0;
}

static int add(struct reading *reading, const char *key, const char *value)
{
    client_properties_add(reading->to, key, value, reading->line);
    return 0;
}

/* ---- keys with rules of their own ------------------------------------------------------------ */

static int read_jaas(struct reading *reading)
{
    struct jaas jaas;
    int error = jaas_read(bytes_text(reading->value), &jaas);
    const char *module = error ? "" : jaas_module_name(&jaas);
    const char *username = jaas_option(&jaas, "username");
    const char *password = jaas_option(&jaas, "password");

    if (error)
        error = reading_error(reading,
            "%s must be like: MODULE required username=\"NAME\" password=\"TEXT\";", reading->key);
    else if (strcmp(module, "PlainLoginModule") != 0 && strcmp(module, "ScramLoginModule") != 0)
        error = reading_error(reading,
            "%s: %s is not supported, only PlainLoginModule and ScramLoginModule", reading->key,
            module);
    else if (!username || !password)
        error = reading_error(
            reading, "%s has no %s", reading->key, username ? "password" : "username");
    else if (!add(reading, "sasl.username", username))
        error = add(reading, "sasl.password", password);
    jaas_done(&jaas);
    return error;
}

/* Keep a key of a truststore or a keystore until the whole file was read: the password of a store
 * can come after its path. */
static int keep_for_stores(struct reading *reading)
{
    client_properties_add(&reading->stores, reading->key, reading->value, reading->line);
    return 0;
}

/* Keep a password for the stores, and pass it to librdkafka for the files that it reads itself. */
static int read_key_password(struct reading *reading)
{
    (void)keep_for_stores(reading);
    return add(reading, reading->key, reading->value);
}

static int read_endpoint_check(struct reading *reading)
{
    return add(reading, reading->key, *reading->value ? reading->value : "none");
}

/* Translate a socket buffer size. The system's default is -1 in Java, and 0 in librdkafka. */
static int read_buffer_size(struct reading *reading)
{
    return add(reading,
        strcmp(reading->key, "send.buffer.bytes") == 0 ? "socket.send.buffer.bytes"
                                                       : "socket.receive.buffer.bytes",
        strcmp(reading->value, "-1") == 0 ? "0" : reading->value);
}

static int refuse_providers(struct reading *reading)
{
    return reading_error(reading, "%s: values from other places are not supported", reading->key);
}

static int ignore(struct reading *reading)
{
    client_properties_ignore(reading->to, reading->key);
    return 0;
}

/* Drop a key that only gives the type of a store: the type is detected from the file's contents. */
static int skip(struct reading *reading)
{
    (void)reading;
    return 0;
}

/* ---- all keys -------------------------------------------------------------------------------- */

static const struct rule {
    const char *key, *name;                    /* a key of Java, and its name in librdkafka */
    int (*translate)(struct reading *reading); /* NULL: only the name differs */
} rules[] = {
    { "auto.offset.reset", NULL, ignore }, /* --from */
    { "compression.type", "compression.codec", NULL },
    { "config.providers", NULL, refuse_providers },
    { "fetch.max.wait.ms", "fetch.wait.max.ms", NULL },
    { "group.id", NULL, ignore }, /* --group */
    { "max.request.size", "message.max.bytes", NULL },
    { "partition.assignment.strategy", NULL, ignore }, /* Java classes */
    { "receive.buffer.bytes", NULL, read_buffer_size },
    { "request.timeout.ms", "socket.timeout.ms", NULL },
    { "sasl.jaas.config", NULL, read_jaas },
    { "send.buffer.bytes", NULL, read_buffer_size },
    { "ssl.cipher.suites", NULL, ignore }, /* OpenSSL has other names */
    { "ssl.endpoint.identification.algorithm", NULL, read_endpoint_check },
    { "ssl.key.password", NULL, read_key_password },
    { "ssl.keystore.certificate.chain", NULL, keep_for_stores },
    { "ssl.keystore.key", NULL, keep_for_stores },
    { "ssl.keystore.location", NULL, keep_for_stores },
    { "ssl.keystore.password", NULL, read_key_password },
    { "ssl.keystore.type", NULL, skip },
    { "ssl.truststore.certificates", NULL, keep_for_stores },
    { "ssl.truststore.location", NULL, keep_for_stores },
    { "ssl.truststore.password", NULL, keep_for_stores },
    { "ssl.truststore.type", NULL, skip },
};

static int read_pair(struct reading *reading)
{
    for (size_t i = 0; i < ARRAY_COUNT(rules); i++)
        if (strcmp(rules[i].key, reading->key) == 0)
            return rules[i].translate ? rules[i].translate(reading)
                                      : add(reading, rules[i].name, reading->value);
    return add(reading, reading->key, reading->value);
}

/* Return a copy without the white space around it. */
static char *copy_trimmed(const struct out *text)
{
    size_t start = 0, end = text->len;

    while (start < end && text->data[start] <= ' ')
        start++;
    while (end > start && text->data[end - 1] <= ' ')
        end--;
    return mem_strndup(start < end ? (const char *)text->data + start : "", end - start);
}

int client_properties_read(
    struct bytes text, struct client_properties *ret, char *error, size_t error_size)
{
    struct reading reading = { .to = ret, .error = error, .error_size = error_size };
    struct properties properties;
    int status;

    *ret = (struct client_properties){ 0 };
    properties_init(&properties, text);
    while ((status = properties_next(&properties)) == 0) {
        char *key = copy_trimmed(&properties.key), *value = copy_trimmed(&properties.value);
        reading.key = key;
        reading.value = value;
        reading.line = properties.line;
        status = read_pair(&reading);
        mem_free(key);
        mem_free(value);
        if (status)
            break;
    }
    reading.line = properties.line;
    if (status == -EBADMSG)
        (void)reading_error(&reading, "an invalid \\u escape, or a NUL");
    else if (status == -EILSEQ)
        (void)reading_error(&reading, "the text begins as UTF-16, but is not valid");
    else if (status == -ENOENT)
        status = client_stores_translate(&reading.stores, ret, error, error_size);
    properties_done(&properties);
    client_properties_done(&reading.stores);
    return status ? -EINVAL : 0;
}

const char *client_properties_find(const struct client_properties *properties, const char *key)
{
    for (size_t i = properties->count; i > 0; i--)
        if (strcmp(properties->items[i - 1].key, key) == 0)
            return properties->items[i - 1].value;
    return NULL;
}

void client_properties_ignore(struct client_properties *properties, const char *key)
{
    out_printf(&properties->ignored, "%s%s", properties->ignored.len ? ", " : "", key);
}

void client_properties_done(struct client_properties *properties)
{
    for (size_t i = 0; i < properties->count; i++) {
        mem_free(properties->items[i].key);
        mem_free(properties->items[i].value);
    }
    mem_free(properties->items);
    out_done(&properties->ignored);
    *properties = (struct client_properties){ 0 };
}

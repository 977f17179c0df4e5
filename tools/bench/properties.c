/* See properties.h. */
#include "tools/bench/properties.h"

#include <strings.h>

#include "protocol/base/mem.h"

static bool is_known(const char *key)
{
    static const char *const keys[] = { "bootstrap.servers", "security.protocol", "ssl.ca.location",
        "ssl.ca.pem", "ssl.certificate.location", "ssl.certificate.pem", "ssl.key.location",
        "ssl.key.pem", "ssl.key.password", "ssl.keystore.location", "ssl.keystore.password",
        "ssl.endpoint.identification.algorithm", "sasl.mechanism", "sasl.username",
        "sasl.password" };
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        if (strcmp(keys[i], key) == 0)
            return true;
    }
    return false;
}

/* Change the key sasl.mechanisms, an alias in librdkafka, to sasl.mechanism. */
static void normalize_key(char *key)
{
    if (strcmp(key, "sasl.mechanisms") == 0)
        key[strlen(key) - 1] = '\0';
}

const char *property(const struct bench *bench, const char *key)
{
    const char *value = client_properties_find(&bench->file.properties, key);
    return value && *value ? value : NULL;
}

static bool protocol_is(const struct bench *bench, const char *name)
{
    const char *protocol = property(bench, "security.protocol");
    return strcasecmp(protocol ? protocol : "plaintext", name) == 0;
}

bool properties_use_tls(const struct bench *bench)
{
    return protocol_is(bench, "ssl") || protocol_is(bench, "sasl_ssl");
}

bool properties_use_sasl(const struct bench *bench)
{
    return protocol_is(bench, "sasl_plaintext") || protocol_is(bench, "sasl_ssl");
}

static bool read_file(struct bench *bench)
{
    const struct bench_settings *settings = bench->settings;
    struct client_properties *properties = &bench->file.properties;
    bench->exit_code = client_file_read(
        &settings->settings, settings->command_config, settings->profile, &bench->file);
    if (bench->exit_code)
        return false;
    for (size_t i = 0; i < properties->count; i++) {
        normalize_key(properties->items[i].key);
        if (!is_known(properties->items[i].key))
            client_properties_ignore(properties, properties->items[i].key);
    }
    client_file_print_warnings(&settings->settings, &bench->file);
    return true;
}

static bool add_option(struct bench *bench, const char *text)
{
    size_t len = strcspn(text, "=");
    char *key = mem_strndup(text, len);
    normalize_key(key);
    bool known = text[len] && is_known(key);
    if (known)
        client_properties_add(&bench->file.properties, key, text + len + 1, 0);
    mem_free(key);
    return known || bench_fail(bench, EXIT_USAGE,
                        "cannot use -X %.*s: bench has only the properties that --help lists",
                        (int)len, text);
}

/* Set bench->bootstrap to the addresses, without the spaces that a file can have between them. */
static void set_bootstrap(struct bench *bench)
{
    const char *from = bench->settings->bootstrap;
    from = from ? from : property(bench, "bootstrap.servers");
    from = from ? from : "127.0.0.1:9092";
    char *to = bench->bootstrap = mem_zalloc(strlen(from) + 1, 1);
    for (; *from; from++) {
        if (*from != ' ' && *from != '\t')
            *to++ = *from;
    }
}

bool properties_open(struct bench *bench)
{
    const struct texts *options = &bench->settings->properties;
    if (!read_file(bench))
        return false;
    for (size_t i = 0; i < options->count; i++) {
        if (!add_option(bench, options->items[i]))
            return false;
    }
    set_bootstrap(bench);
    return protocol_is(bench, "plaintext") || properties_use_tls(bench) ||
           properties_use_sasl(bench) ||
           bench_fail(bench, EXIT_USAGE,
               "security.protocol is plaintext, ssl, sasl_plaintext or sasl_ssl, not '%.40s'",
               property(bench, "security.protocol"));
}

void properties_close(struct bench *bench)
{
    client_file_done(&bench->file);
    mem_free(bench->bootstrap);
}

/* See secure_setup.h. */
#include "broker/setup/secure_setup.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <unistd.h>

#include "broker/authentication/credentials.h"
#include "broker/config/properties.h"
#include "broker/network/listener_tls.h"
#include "broker/setup/certificates.h"
#include "broker/setup/setup_files.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "protocol/text/terminal.h"
#include "storage/platform/clock.h"

enum {
    PASSWORD_BYTES = 16, /* encoded as two characters each */
    SALT_SIZE = 16,
};

#define ADMIN                 "admin"
#define MARKER                "unfinished"
#define PROPERTIES            "broker.properties"
#define CLIENT_PROPERTIES     "client.properties"
#define LIBRDKAFKA_PROPERTIES "librdkafka.properties"
#define AUTHORITY             "ca.pem"
#define AUTHORITY_KEY         "ca.key"
#define CERTIFICATE           "broker.pem"

const char *const secure_setup_secrets[] = { AUTHORITY_KEY, CERTIFICATE, CLIENT_PROPERTIES,
    LIBRDKAFKA_PROPERTIES, NULL };

static const int64_t renewal_interval_ns = INT64_C(24) * 60 * 60 * 1000 * CLOCK_NS_PER_MS;

struct secure_setup {
    char *directory;  /* an absolute path */
    char *properties; /* the path of the configuration file */
    int lock;         /* locks the marker file; -1: no first start in progress */
    char password[2 * PASSWORD_BYTES + 1];
    struct out news, warnings; /* lines for the log */
    struct listeners *listeners;
    struct write_batch writes; /* stores the admin user */
    struct timer renewal;
};

const char *secure_setup_properties(const struct secure_setup *setup)
{
    return setup->properties;
}

/* Return whether this is a first start that is not complete. */
static bool is_first(const struct secure_setup *setup)
{
    return setup->lock >= 0;
}

/* Write a file and free its text. Returns 0, or -errno and appends the reason to `why`. */
static int write_file(
    const struct secure_setup *setup, const char *name, struct out *text, struct out *why)
{
    int status = setup_file_write(setup->directory, name, bytes_of(text->data, text->len));
    if (status)
        out_printf(why, "%s/%s: %s", setup->directory, name, c_strerror(-status));
    OPENSSL_cleanse(text->data, text->len);
    out_done(text);
    return status;
}

/* ---- the configuration of the broker ---- */

/* Append `name` and its value, if an option or an environment variable has set it. */
static void put_given(struct out *to, const struct broker_config *config, const char *name)
{
    enum config_source source;
    const char *value = broker_config_value(config, config_key_find(bytes_text(name)), &source);
    if (source <= CONFIG_FROM_FILE || !value)
        return;
    out_printf(to, "%s=", name);
    properties_put_value(to, value);
    out_text(to, "\n");
}

static void put_path(
    struct out *to, const char *key, const struct secure_setup *setup, const char *name)
{
    char *path = mem_printf("%s/%s", setup->directory, name);
    out_printf(to, "%s=", key);
    properties_put_value(to, path);
    out_text(to, "\n");
    mem_free(path);
}

/* Write the configuration file. It keeps the listeners of the first start, because the files for
 * clients name them. `config` is NULL before the configuration was read. */
static int write_properties(
    const struct secure_setup *setup, const struct broker_config *config, struct out *why)
{
    struct out text = { 0 }, listeners = { 0 };
    if (config) {
        put_given(&listeners, config, "listeners");
        put_given(&listeners, config, "advertised.listeners");
        put_given(&listeners, config, "listener.security.protocol.map");
    }
    out_text(&text, "# For `millrace serve --secure`, which does not change this file.\n");
    if (listeners.len)
        out_bytes(&text, listeners.data, listeners.len);
    else
        out_text(&text, "listeners=SASL_SSL://localhost:9092\n");
    put_path(&text, "log.dirs", setup, "data");
    put_path(&text, "ssl.keystore.location", setup, CERTIFICATE);
    out_text(&text, "sasl.enabled.mechanisms=SCRAM-SHA-512\n"
                    "authorizer.class.name=" CONFIG_STANDARD_AUTHORIZER "\n"
                    "super.users=User:" ADMIN "\n");
    out_done(&listeners);
    return write_file(setup, PROPERTIES, &text, why);
}

/* ---- open ---- */

static int begin_first(struct secure_setup *setup, const char *directory, struct out *why)
{
    int status = setup_directory_create(directory);
    setup->directory = status ? NULL : setup_directory_path(directory);
    if (!status && !setup->directory)
        status = -errno;
    if (setup->directory && strchr(setup->directory, ',')) { /* a comma would split log.dirs */
        out_printf(why, "%s: the path must not contain a comma", setup->directory);
        return -EINVAL;
    }
    if (!status)
        status = setup->lock = setup_file_lock(setup->directory, MARKER);
    if (status == -EWOULDBLOCK)
        out_printf(why, "%s: another first start is running", directory);
    else if (status < 0)
        out_printf(why, "%s: %s", directory, c_strerror(-status));
    return status < 0 ? status : write_properties(setup, NULL, why);
}

static int open_directory(
    struct secure_setup *setup, const char *directory, bool only_existing, struct out *why)
{
    enum setup_state state;
    int status = setup_directory_state(directory, MARKER, PROPERTIES, &state);
    if (status) {
        out_printf(why, "%s: %s", directory, c_strerror(-status));
        return status;
    }
    if (state == SETUP_FOREIGN) {
        out_printf(
            why, "%s has other files, and no " PROPERTIES ": choose an empty directory", directory);
        return -EINVAL;
    }
    if (state != SETUP_COMPLETE && only_existing) {
        out_printf(why, "%s has no configuration yet: the first start makes it", directory);
        return -EINVAL;
    }
    if (state != SETUP_COMPLETE)
        return begin_first(setup, directory, why);
    setup->directory = setup_directory_path(directory);
    if (!setup->directory)
        out_printf(why, "%s: %s", directory, c_strerror(errno));
    return setup->directory ? 0 : -EINVAL;
}

int secure_setup_open(
    const char *directory, bool only_existing, struct secure_setup **ret_setup, struct out *why)
{
    struct secure_setup *setup = mem_zalloc(1, sizeof(*setup));
    setup->lock = -1;
    int status = open_directory(setup, directory, only_existing, why);
    if (status) {
        secure_setup_destroy(setup);
        return status;
    }
    setup->properties = mem_printf("%s/" PROPERTIES, setup->directory);
    *ret_setup = setup;
    return 0;
}

void secure_setup_destroy(struct secure_setup *setup)
{
    if (!setup)
        return;
    if (setup->lock >= 0)
        (void)close(setup->lock);
    write_batch_done(&setup->writes);
    out_done(&setup->news);
    out_done(&setup->warnings);
    mem_free(setup->directory);
    mem_free(setup->properties);
    OPENSSL_cleanse(setup, sizeof(*setup));
    mem_free(setup);
}

/* ---- certificates ---- */

/* Read a PEM file of the directory. Returns false if it is missing or damaged. */
static bool read_pem(const struct secure_setup *setup, const char *name, struct keystore *to)
{
    const struct keystore_passwords none = { 0 };
    struct out ignored = { 0 };
    char *path = mem_printf("%s/%s", setup->directory, name);
    bool done = keystore_read_file(to, path, &none, &ignored) == 0;
    out_done(&ignored);
    mem_free(path);
    return done;
}

static int make_authority(const struct secure_setup *setup, struct out *why)
{
    struct out key = { 0 }, certificate = { 0 };
    certificates_make_authority(&key, &certificate);
    int status = write_file(setup, AUTHORITY_KEY, &key, why);
    if (!status)
        return write_file(setup, AUTHORITY, &certificate, why);
    out_done(&certificate);
    return status;
}

static int issue_certificate(
    const struct secure_setup *setup, const struct host_names *names, struct out *why)
{
    struct keystore authority = { 0 };
    struct out text = { 0 };
    int status = -EINVAL;
    if (!read_pem(setup, AUTHORITY_KEY, &authority) || !read_pem(setup, AUTHORITY, &authority))
        out_text(why, AUTHORITY_KEY " or " AUTHORITY " is missing or damaged");
    else
        status = certificates_issue(&authority, names, &text, why);
    keystore_done(&authority);
    return status ? status : write_file(setup, CERTIFICATE, &text, why);
}

/* Append why the broker's certificate must be replaced. Appends nothing if it is good, or if
 * another authority has issued it. */
static void find_fault(
    const struct secure_setup *setup, const struct host_names *names, struct out *fault)
{
    struct keystore authority = { 0 }, own = { 0 };
    bool complete = read_pem(setup, AUTHORITY, &authority) && read_pem(setup, CERTIFICATE, &own);
    X509 *issuer = complete ? sk_X509_value(authority.certificates, 0) : NULL;
    X509 *certificate = complete ? sk_X509_value(own.certificates, 0) : NULL;
    if (issuer && certificate && certificate_is_issued_by(certificate, issuer)) {
        int days = certificate_days_left(certificate);
        const char *missing = certificate_missing_name(certificate, names);
        if (days < 0)
            out_text(fault, "it has expired");
        else if (days < RENEWAL_DAYS)
            out_printf(fault, "it expires in %d days", days);
        else if (!certificate_has_begun(certificate) && certificate_has_begun(issuer))
            out_text(fault, "it is not valid yet; the clock was ahead when it was made");
        else if (missing)
            out_printf(fault, "it is not valid for %s", missing);
    }
    keystore_done(&own);
    keystore_done(&authority);
}

/* Return whether any listener uses the certificate in this directory. */
static bool is_in_use(const struct secure_setup *setup, const struct broker_config *config)
{
    char *path = mem_printf("%s/" CERTIFICATE, setup->directory);
    bool used = false;
    for (size_t i = 0; i < config->listener_count && !used; i++) {
        struct tls_settings settings = tls_settings_of(config, &config->listeners[i]);
        used = config->listeners[i].tls && settings.keystore_location &&
               strcmp(settings.keystore_location, path) == 0;
    }
    mem_free(path);
    return used;
}

/* Replace the certificate if that is necessary. Returns whether there is a new one. */
static bool renew(struct secure_setup *setup, const struct broker_config *config)
{
    struct host_names names;
    struct out fault = { 0 }, why = { 0 };
    bool renewed = false;
    if (!is_in_use(setup, config))
        return false;
    host_names_find(config, &names);
    find_fault(setup, &names, &fault);
    if (fault.len) {
        renewed = issue_certificate(setup, &names, &why) == 0;
        if (renewed)
            out_printf(&setup->news, "%s/" CERTIFICATE " is new. The old certificate: %.*s\n",
                setup->directory, (int)fault.len, (const char *)fault.data);
        else
            out_printf(&setup->warnings,
                "%s/" CERTIFICATE " must be replaced: %.*s. This failed: %.*s\n", setup->directory,
                (int)fault.len, (const char *)fault.data, (int)why.len, (const char *)why.data);
    }
    host_names_done(&names);
    out_done(&fault);
    out_done(&why);
    return renewed;
}

/* Return whether the listener has the TLS and SCRAM settings that the client files assume. */
static bool listener_is_secure(const struct listener_config *listener)
{
    return listener->tls && listener->sasl && listener->logins[SASL_SCRAM_SHA_512].enabled;
}

int secure_setup_certify(
    struct secure_setup *setup, const struct broker_config *config, struct out *why)
{
    struct host_names names;
    bool secure = false;
    if (!is_first(setup)) {
        (void)renew(setup, config);
        return 0;
    }
    for (size_t i = 0; i < config->listener_count; i++)
        secure = secure || listener_is_secure(&config->listeners[i]);
    if (!secure) {
        out_text(why, "--secure needs a listener with the protocol SASL_SSL");
        return -EINVAL;
    }
    struct clock clock = clock_real();
    if (!clock_is_set(clock_wall_ms(&clock))) {
        out_text(why, "the system's clock is not set: certificates made now would have expired");
        return -EINVAL;
    }
    int status = write_properties(setup, config, why);
    if (!status)
        status = make_authority(setup, why);
    host_names_find(config, &names);
    if (!status)
        status = issue_certificate(setup, &names, why);
    host_names_done(&names);
    return status;
}

/* ---- files for clients ---- */

/* Append HOST:PORT for clients: the advertised host if there is one, else a local one. */
static void put_address(struct out *to, const struct listeners *listeners)
{
    const struct listener *listener = listeners->items;
    while (!listener_is_secure(listener->config))
        listener++;
    const char *host = listener->config->advertised_host;
    if (!host)
        host = host_is_wildcard(listener->config->host) ? "localhost" : listener->config->host;
    out_printf(
        to, strchr(host, ':') ? "[%s]:%" PRId32 : "%s:%" PRId32, host, listener->endpoint.port);
}

/* Append a PEM text as a value in a properties file, escaping its line ends. */
static void put_pem_value(struct out *to, struct bytes pem)
{
    while (pem.len && pem.data[pem.len - 1] == '\n')
        pem.len--;
    for (size_t i = 0; i < pem.len; i++) {
        if (pem.data[i] == '\n')
            out_text(to, "\\n\\");
        out_bytes(to, pem.data + i, 1);
    }
    out_text(to, "\n");
}

static void put_client_properties(
    struct out *to, const struct secure_setup *setup, const char *address, struct bytes authority)
{
    out_printf(to,
        "# The user " ADMIN
        ", for the client commands of `millrace`, and for Java clients such as\n"
        "# Kafka's tools (--command-config). The file also works on other machines.\n"
        "bootstrap.servers=%s\n"
        "security.protocol=SASL_SSL\n"
        "sasl.mechanism=SCRAM-SHA-512\n"
        "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\\n"
        "    username=\"" ADMIN "\" password=\"%s\";\n"
        "ssl.truststore.type=PEM\n"
        "ssl.truststore.certificates=",
        address, setup->password);
    put_pem_value(to, authority);
}

static void put_librdkafka_properties(
    struct out *to, const struct secure_setup *setup, const char *address)
{
    out_printf(to,
        "# The user " ADMIN ", for clients with librdkafka, such as kcat -F " LIBRDKAFKA_PROPERTIES
        "\n"
        "bootstrap.servers=%s\n"
        "security.protocol=SASL_SSL\n"
        "sasl.mechanisms=SCRAM-SHA-512\n"
        "sasl.username=" ADMIN "\n"
        "sasl.password=%s\n"
        "ssl.ca.location=%s/" AUTHORITY "\n",
        address, setup->password, setup->directory);
}

/* Return the certificate of the authority as PEM. */
static struct out read_authority(const struct secure_setup *setup)
{
    struct keystore store = { 0 };
    struct out text = { 0 };
    if (read_pem(setup, AUTHORITY, &store))
        certificate_put_pem(sk_X509_value(store.certificates, 0), &text);
    keystore_done(&store);
    return text;
}

static int write_client_files(
    const struct secure_setup *setup, const char *address, struct out *why)
{
    struct out java = { 0 }, librdkafka = { 0 }, authority = read_authority(setup);
    put_client_properties(&java, setup, address, bytes_of(authority.data, authority.len));
    put_librdkafka_properties(&librdkafka, setup, address);
    out_done(&authority);
    int status = write_file(setup, CLIENT_PROPERTIES, &java, why);
    if (!status)
        return write_file(setup, LIBRDKAFKA_PROPERTIES, &librdkafka, why);
    OPENSSL_cleanse(librdkafka.data, librdkafka.len);
    out_done(&librdkafka);
    return status;
}

static void print_help(const struct secure_setup *setup, const char *address)
{
    const char *directory = setup->directory;
    char *socket = broker_config_control_socket(setup->listeners->broker->config);
    terminal_print("\n"
                   "%s has a new configuration. The broker listens at %s with TLS,\n"
                   "and the user " ADMIN " has all rights. In another terminal:\n"
                   "\n"
                   "  export MILLRACE_PROFILE='%s/" CLIENT_PROPERTIES "'\n",
        directory, address, directory);
    if (socket)
        terminal_print("  export MILLRACE_SOCKET='%s'\n", socket);
    terminal_print("  millrace topics list\n");
    if (socket) /* the next commands need the socket */
        terminal_print("  millrace users create ada                  # asks for a password\n"
                       "  millrace acls add --allow-principal User:ada --producer --topic posts\n");
    terminal_print("\n"
                   "Kafka's tools take the first file as --command-config, and kcat -F\n"
                   "'%s/" LIBRDKAFKA_PROPERTIES "'.\n"
                   "\n",
        directory);
    (void)terminal_flush();
    mem_free(socket);
}

/* ---- the user ---- */

static void finish_first(struct write_batch *writes)
{
    struct secure_setup *setup = container_of(writes, struct secure_setup, writes);
    struct out address = { 0 }, why = { 0 };
    put_address(&address, setup->listeners);
    out_bytes(&address, "", 1);
    int status = write_client_files(setup, (const char *)address.data, &why);
    if (!status) {
        status = setup_file_remove(setup->directory, MARKER);
        if (status)
            out_printf(&why, "%s/" MARKER ": %s", setup->directory, c_strerror(-status));
    }
    if (status)
        platform_log(setup->listeners->platform, LOG_ERROR,
            "the set-up is not complete, and the next start begins again: %.*s", (int)why.len,
            (const char *)why.data);
    else
        print_help(setup, (const char *)address.data);
    (void)close(setup->lock);
    setup->lock = -1;
    OPENSSL_cleanse(setup->password, sizeof(setup->password));
    out_done(&address);
    out_done(&why);
}

static void make_password(char password[2 * PASSWORD_BYTES + 1])
{
    uint8_t random[PASSWORD_BYTES];
    CHECK(RAND_bytes(random, sizeof(random)) == 1);
    for (size_t i = 0; i < sizeof(random); i++)
        (void)snprintf(password + 2 * i, 3, "%02x", random[i]);
    OPENSSL_cleanse(random, sizeof(random));
}

static void create_user(struct secure_setup *setup)
{
    struct storage *storage = setup->listeners->broker->storage;
    uint8_t salt[SALT_SIZE], salted[SCRAM_DIGEST_MAX];
    const char *why = NULL;
    make_password(setup->password);
    CHECK(RAND_bytes(salt, sizeof(salt)) == 1);
    scram_salt_password(SASL_SCRAM_SHA_512, setup->password, bytes_of(salt, sizeof(salt)),
        SCRAM_ITERATIONS_DEFAULT, salted);
    const struct credential_change change = {
        .name = bytes_text(ADMIN),
        .mechanism = SASL_SCRAM_SHA_512,
        .iterations = SCRAM_ITERATIONS_DEFAULT,
        .salt = bytes_of(salt, sizeof(salt)),
        .salted_password = bytes_of(salted, scram_digest_size(SASL_SCRAM_SHA_512)),
    };
    write_batch_init(&setup->writes, finish_first);
    if (!credentials_change(storage, &setup->writes, &change, &why)) {
        int status = log_commit(storage, &setup->writes);
        why = status ? c_strerror(-status) : NULL;
    }
    if (why)
        platform_log(setup->listeners->platform, LOG_ERROR,
            "the user " ADMIN " cannot be stored, and the next start tries again: %s", why);
    OPENSSL_cleanse(salted, sizeof(salted));
}

/* ---- the running broker ---- */

/* Log the lines of `lines`, and empty it. */
static void log_lines(struct platform *platform, enum log_level level, struct out *lines)
{
    struct bytes text = bytes_or_empty(bytes_of(lines->data, lines->len));
    const char *at = (const char *)text.data, *end = at + text.len;
    while (at < end) {
        const char *newline = memchr(at, '\n', (size_t)(end - at));
        platform_log(platform, level, "%.*s", (int)(newline - at), at);
        at = newline + 1;
    }
    lines->len = 0;
}

static void log_news(struct secure_setup *setup)
{
    log_lines(setup->listeners->platform, LOG_INFO, &setup->news);
    log_lines(setup->listeners->platform, LOG_WARNING, &setup->warnings);
}

static void set_renewal(struct secure_setup *setup)
{
    struct platform *platform = setup->listeners->platform;
    timer_set(platform->timers, &setup->renewal,
        clock_monotonic_ns(platform->clock) + renewal_interval_ns);
}

static void renewal_is_due(struct timer *timer)
{
    struct secure_setup *setup = container_of(timer, struct secure_setup, renewal);
    bool renewed = renew(setup, setup->listeners->broker->config);
    log_news(setup);
    if (renewed)
        (void)listeners_load_tls(setup->listeners); /* logs its errors */
    set_renewal(setup);
}

void secure_setup_start(struct secure_setup *setup, struct listeners *listeners)
{
    setup->listeners = listeners;
    setup->renewal.fire = renewal_is_due;
    log_news(setup);
    set_renewal(setup);
    if (is_first(setup))
        create_user(setup);
}

void secure_setup_stop(struct secure_setup *setup)
{
    timer_cancel(setup->listeners->platform->timers, &setup->renewal);
}

/*
 * config_oauth.c - sets how the tokens of OAUTHBEARER are verified on a listener.
 *
 * Each value comes from listener.name.NAME.oauthbearer.KEY, listener.name.NAME.KEY or KEY. Kafka
 * accepts unsigned tokens if sasl.server.callback.handler.class is not set. This broker always
 * verifies signatures, so it needs a JWKS, and refuses the classes that do not use one.
 */
#include <errno.h>

#include "broker/config/config_table.h"
#include "broker/config/jaas.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

static struct login_value oauth_value(
    struct broker_config *config, const struct listener_config *listener, const char *key)
{
    return config_login_value(config, listener, SASL_OAUTHBEARER, key, true);
}

/* Returns a copy of the value, or of `empty` if it is not set or empty. */
static char *oauth_text(struct broker_config *config, const struct listener_config *listener,
    const char *key, const char *empty)
{
    const char *text = oauth_value(config, listener, key).text;
    text = text && *text ? text : empty;
    return text ? mem_strdup(text) : NULL;
}

static int64_t oauth_number(
    struct broker_config *config, const struct listener_config *listener, const char *key)
{
    int64_t number;
    const char *text = oauth_value(config, listener, key).text;
    CHECK(config_number(text, INT64_MIN, INT64_MAX, &number) == 0); /* checked earlier */
    return number > 0 ? number : 0;
}

/* Returns the path in "file:///PATH" or "file:/PATH", or NULL if it is not absolute. */
static char *oauth_path(const char *url)
{
    const char *from = url + strlen("file:");
    if (strncmp(from, "//", 2) == 0)
        from += 2;
    if (*from != '/' || !from[1])
        return NULL;
    char *path = mem_strdup(from), *to = path;
    for (; *from; from++) {
        int high = *from == '%' ? hex_value(from[1]) : -1;
        int low = high >= 0 ? hex_value(from[2]) : -1;
        *to++ = low >= 0 ? (char)(high << 4 | low) : *from;
        from += low >= 0 ? 2 : 0;
    }
    *to = 0;
    return path;
}

static void oauth_set_keys(
    struct broker_config *config, struct listener_config *listener, struct config_report *report)
{
    struct oauth_config *oauth = &listener->oauth;
    struct login_value given = oauth_value(config, listener, "sasl.oauthbearer.jwks.endpoint.url");
    if (!given.text || !*given.text) {
        out_printf(&report->errors,
            "listener %s: OAUTHBEARER has no keys to verify tokens: set "
            "sasl.oauthbearer.jwks.endpoint.url to the https: address of a JWKS, or to its file as "
            "file:///PATH\n",
            listener->name);
        return;
    }
    oauth->keys_url = mem_strdup(given.text);
    if (c_strncasecmp(given.text, "file:", strlen("file:")) == 0)
        oauth->keys_path = oauth_path(given.text);
    else if (c_strncasecmp(given.text, "http://", strlen("http://")) == 0)
        out_printf(&report->warnings,
            "listener %s: the keys that verify tokens come by http:, so anyone on the way can "
            "replace them; use https:\n",
            listener->name);
    if (!oauth->keys_path && c_strncasecmp(given.text, "http://", strlen("http://")) != 0 &&
        c_strncasecmp(given.text, "https://", strlen("https://")) != 0)
        /* Hide the value: config_error cannot find a password in a URL without a scheme. */
        config_error(report, given.where, given.key, strchr(given.text, '@') ? NULL : given.text,
            "expected https://HOST/PATH, http://HOST/PATH or file:///PATH");
}

/* Refuses the login module and the Java classes that verify tokens in another way. */
static void oauth_check_classes(
    struct broker_config *config, struct listener_config *listener, struct config_report *report)
{
    static const struct {
        const char *key;
        bool general; /* the key may also be set for all mechanisms */
        const char *allowed[2];
    } classes[] = {
        { "sasl.server.callback.handler.class", false, { "OAuthBearerValidatorCallbackHandler" } },
        { "sasl.oauthbearer.jwt.validator.class", true,
            { "DefaultJwtValidator", "BrokerJwtValidator" } },
    };
    for (size_t i = 0; i < ARRAY_COUNT(classes); i++) {
        struct login_value given = config_login_value(
            config, listener, SASL_OAUTHBEARER, classes[i].key, classes[i].general);
        const char *dot = given.text ? strrchr(given.text, '.') : NULL;
        const char *name = dot ? dot + 1 : given.text, *const *allowed = classes[i].allowed;
        if (name && *name && strcmp(name, allowed[0]) != 0 &&
            (!allowed[1] || strcmp(name, allowed[1]) != 0))
            config_error(report, given.where, given.key, given.text,
                "the broker can't load Java classes, and always verifies signatures; leave this "
                "key out or set it to org.apache.kafka.common.security.oauthbearer.%s",
                allowed[0]);
    }
    struct login_value given =
        config_login_value(config, listener, SASL_OAUTHBEARER, "sasl.jaas.config", false);
    if (!given.text)
        return;
    struct jaas jaas;
    if (jaas_read(bytes_text(given.text), &jaas) ||
        strcmp(jaas_module_name(&jaas), "OAuthBearerLoginModule") != 0)
        config_error(report, given.where, given.key, "(hidden)",
            "expected org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule "
            "required;");
    jaas_done(&jaas);
}

void config_set_oauth(
    struct broker_config *config, struct listener_config *listener, struct config_report *report)
{
    struct oauth_config *oauth = &listener->oauth;
    oauth_check_classes(config, listener, report);
    oauth_set_keys(config, listener, report);
    text_list_split(&oauth->audiences,
        oauth_value(config, listener, "sasl.oauthbearer.expected.audience").text);
    oauth->issuer = oauth_text(config, listener, "sasl.oauthbearer.expected.issuer", NULL);
    oauth->scope_claim = oauth_text(config, listener, "sasl.oauthbearer.scope.claim.name", "scope");
    oauth->subject_claim = oauth_text(config, listener, "sasl.oauthbearer.sub.claim.name", "sub");
    oauth->clock_skew_s = oauth_number(config, listener, "sasl.oauthbearer.clock.skew.seconds");
    oauth->refresh_ms = oauth_number(config, listener, "sasl.oauthbearer.jwks.endpoint.refresh.ms");
    oauth->retry_ms =
        oauth_number(config, listener, "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms");
    oauth->retry_max_ms =
        oauth_number(config, listener, "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms");
    if (!oauth->issuer || oauth->audiences.count == 0)
        out_printf(&report->warnings,
            "listener %s: OAUTHBEARER accepts tokens %s; set sasl.oauthbearer.expected.issuer and "
            "sasl.oauthbearer.expected.audience\n",
            listener->name, oauth->issuer ? "without an audience" : "of any issuer");
}

void config_oauth_done(struct oauth_config *oauth)
{
    mem_free(oauth->keys_url);
    mem_free(oauth->keys_path);
    text_list_done(&oauth->audiences);
    mem_free(oauth->issuer);
    mem_free(oauth->scope_claim);
    mem_free(oauth->subject_claim);
    *oauth = (struct oauth_config){ 0 };
}

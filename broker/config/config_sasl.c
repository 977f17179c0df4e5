/*
 * config_sasl.c - sets how clients log in to the listeners with SASL: their mechanisms and the
 * users of sasl.jaas.config.
 *
 * The first of these keys that is set is in force for a listener and a mechanism, as in Kafka:
 *
 *     listener.name.NAME.MECHANISM.KEY    such as listener.name.sasl_ssl.plain.sasl.jaas.config
 *     listener.name.NAME.KEY              not for sasl.jaas.config
 *     KEY                                 not for sasl.jaas.config
 *
 * A mechanism that is not implemented is a configuration error. If it were skipped instead, its
 * clients would get an error that does not name the reason.
 */
#include <errno.h>
#include <stdio.h>

#include "broker/config/config_table.h"
#include "broker/config/jaas.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

enum { KEY_SIZE = 128 };

static const char *const mechanism_names[SASL_MECHANISMS] = {
    [SASL_PLAIN] = "PLAIN",
    [SASL_SCRAM_SHA_256] = "SCRAM-SHA-256",
    [SASL_SCRAM_SHA_512] = "SCRAM-SHA-512",
    [SASL_OAUTHBEARER] = "OAUTHBEARER",
};

const char *sasl_mechanism_name(enum sasl_mechanism mechanism)
{
    return mechanism_names[mechanism];
}

/* ---- values of one listener ---- */

/* Returns the value of `key` for a listener, and marks the key as one that has an effect. */
static struct login_value login_value(
    struct broker_config *config, const struct listener_config *listener, const char *key)
{
    const char *text = broker_config_listener_value(config, listener, key);
    for (size_t i = 0; i < config->extra_count; i++) {
        struct config_extra *extra = &config->extras[i];
        if (extra->text != text)
            continue;
        extra->used = true;
        return (struct login_value){ text, extra->where, extra->name };
    }
    const struct config_key *known = config_key_find(bytes_text(key));
    return (
        struct login_value){ text, known ? config_setting(config, known->name).where : "", key };
}

/* Returns the value of `key` with the mechanism before it: plain.sasl.jaas.config. */
static struct login_value mechanism_value(struct broker_config *config,
    const struct listener_config *listener, enum sasl_mechanism mechanism, const char *key)
{
    char name[KEY_SIZE];
    int len = snprintf(name, sizeof(name), "%s.%s", mechanism_names[mechanism], key);
    CHECK(len > 0 && (size_t)len < sizeof(name));
    for (size_t i = 0; i < strlen(mechanism_names[mechanism]); i++)
        name[i] = (char)c_tolower((unsigned char)name[i]);
    return login_value(config, listener, name);
}

struct login_value config_login_value(struct broker_config *config,
    const struct listener_config *listener, enum sasl_mechanism mechanism, const char *key,
    bool general)
{
    struct login_value given = mechanism_value(config, listener, mechanism, key);
    return given.text || !general ? given : login_value(config, listener, key);
}

/* ---- users ---- */

static void logins_add_user(struct sasl_config *login, const char *name, const char *password)
{
    if (login->user_count == login->user_capacity)
        mem_grow(login->users, &login->user_capacity, login->user_count + 1);
    login->users[login->user_count++] =
        (struct sasl_user){ mem_strdup(name), mem_strdup(password) };
}

/* Adds the options user_NAME="PASSWORD". Returns why the value is invalid, or NULL. */
static const char *logins_read_jaas(
    struct sasl_config *login, enum sasl_mechanism mechanism, const struct jaas *jaas)
{
    static const char prefix[] = "user_";
    const char *module = mechanism == SASL_PLAIN ? "PlainLoginModule" : "ScramLoginModule";
    if (strcmp(jaas_module_name(jaas), module) != 0)
        return mechanism == SASL_PLAIN
                   ? "only org.apache.kafka.common.security.plain.PlainLoginModule is implemented"
                   : "only org.apache.kafka.common.security.scram.ScramLoginModule is implemented";
    for (size_t i = 0; i < jaas->count; i++) {
        const struct jaas_option *option = &jaas->options[i];
        if (strncmp(option->name, prefix, sizeof(prefix) - 1) != 0)
            continue;
        if (!option->name[sizeof(prefix) - 1] || !*option->value)
            return "a user has no name or no password";
        logins_add_user(login, option->name + sizeof(prefix) - 1, option->value);
    }
    return NULL;
}

static void logins_set_users(struct broker_config *config, struct listener_config *listener,
    enum sasl_mechanism mechanism, struct config_report *report)
{
    static const char form[] = "expected MODULE required user_NAME=\"PASSWORD\" ...;";
    struct sasl_config *login = &listener->logins[mechanism];
    struct login_value given = mechanism_value(config, listener, mechanism, "sasl.jaas.config");
    if (given.text) {
        struct jaas jaas;
        const char *wrong = jaas_read(bytes_text(given.text), &jaas)
                                ? form
                                : logins_read_jaas(login, mechanism, &jaas);
        if (wrong)
            config_error(report, given.where, given.key, "(hidden)", "%s", wrong);
        jaas_done(&jaas);
        if (wrong)
            return;
    }
    if (mechanism == SASL_PLAIN && login->user_count == 0)
        out_printf(&report->errors,
            "listener %s: PLAIN has no users: set listener.name.%s.plain.sasl.jaas.config="
            "org.apache.kafka.common.security.plain.PlainLoginModule required "
            "user_NAME=\"PASSWORD\";\n",
            listener->name, listener->name);
}

/* ---- mechanisms ---- */

static void logins_enable(struct broker_config *config, struct listener_config *listener,
    enum sasl_mechanism mechanism, struct config_report *report)
{
    static const char handler[] = "sasl.server.callback.handler.class";
    static const char session[] = "connections.max.reauth.ms";
    struct sasl_config *login = &listener->logins[mechanism];
    if (login->enabled) /* listed twice */
        return;
    login->enabled = true;
    struct login_value given = config_login_value(config, listener, mechanism, session, true);
    if (config_number(given.text, INT64_MIN, INT64_MAX, &login->session_ms) ||
        login->session_ms < 0)
        login->session_ms = 0;
    if ((mechanism == SASL_PLAIN || mechanism == SASL_OAUTHBEARER) && !listener->tls)
        out_printf(&report->warnings,
            "listener %s: %s without TLS sends %s in clear text; use SCRAM or SASL_SSL\n",
            listener->name, mechanism_names[mechanism],
            mechanism == SASL_PLAIN ? "passwords" : "tokens");
    if (mechanism == SASL_OAUTHBEARER) {
        config_set_oauth(config, listener, report);
        return;
    }
    given = mechanism_value(config, listener, mechanism, handler);
    if (given.text && *given.text)
        config_error(report, given.where, given.key, given.text,
            "this is a Java class, and the broker can't load Java classes");
    logins_set_users(config, listener, mechanism, report);
}

static void logins_set_mechanisms(
    struct broker_config *config, struct listener_config *listener, struct config_report *report)
{
    struct login_value given = login_value(config, listener, "sasl.enabled.mechanisms");
    struct text_list names;
    text_list_split(&names, given.text ? given.text : "");
    for (size_t i = 0; i < names.count; i++) {
        int mechanism = 0;
        while (
            mechanism < SASL_MECHANISMS && strcmp(names.items[i], mechanism_names[mechanism]) != 0)
            mechanism++;
        if (mechanism < SASL_MECHANISMS)
            logins_enable(config, listener, (enum sasl_mechanism)mechanism, report);
        else
            config_error(report, given.where ? given.where : "default", given.key, given.text,
                "listener %s needs the mechanism %s, which is not implemented; set "
                "sasl.enabled.mechanisms to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER",
                listener->name, names.items[i]);
    }
    if (names.count == 0)
        config_error(report, given.where, given.key, given.text ? given.text : "",
            "listener %s has SASL, so it needs at least one mechanism", listener->name);
    text_list_done(&names);
}

void config_set_logins(struct broker_config *config, struct config_report *report)
{
    for (size_t i = 0; i < config->listener_count; i++)
        if (config->listeners[i].sasl)
            logins_set_mechanisms(config, &config->listeners[i], report);
}

void config_logins_done(struct listener_config *listener)
{
    for (int mechanism = 0; mechanism < SASL_MECHANISMS; mechanism++) {
        struct sasl_config *login = &listener->logins[mechanism];
        for (size_t i = 0; i < login->user_count; i++) {
            explicit_bzero(login->users[i].password, strlen(login->users[i].password));
            mem_free(login->users[i].password);
            mem_free(login->users[i].name);
        }
        mem_free(login->users);
        *login = (struct sasl_config){ 0 };
    }
    config_oauth_done(&listener->oauth);
}

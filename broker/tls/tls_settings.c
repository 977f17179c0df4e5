/* tls_settings.c - the values of the keys ssl.* for one listener. */
#include <errno.h>

#include "broker/config/config.h"
#include "broker/tls/tls_context.h"

struct tls_settings tls_settings_of(
    const struct broker_config *config, const struct listener_config *of)
{
    /* As in Kafka, ssl.client.auth applies to SASL_SSL only with a listener prefix. */
    const char *client_auth = of->sasl
                                  ? broker_config_listener_own_value(config, of, "ssl.client.auth")
                                  : broker_config_listener_value(config, of, "ssl.client.auth");
#define VALUE(key) broker_config_listener_value(config, of, key)
    return (struct tls_settings){
        .keystore_location = VALUE("ssl.keystore.location"),
        .keystore_password = VALUE("ssl.keystore.password"),
        .key_password = VALUE("ssl.key.password"),
        .keystore_key = VALUE("ssl.keystore.key"),
        .keystore_certificate_chain = VALUE("ssl.keystore.certificate.chain"),
        .truststore_location = VALUE("ssl.truststore.location"),
        .truststore_password = VALUE("ssl.truststore.password"),
        .truststore_certificates = VALUE("ssl.truststore.certificates"),
        .client_auth = client_auth,
        .enabled_protocols = VALUE("ssl.enabled.protocols"),
        .cipher_suites = VALUE("ssl.cipher.suites"),
        .principal_mapping_rules = VALUE("ssl.principal.mapping.rules"),
    };
#undef VALUE
}

int tls_check_listeners(const struct broker_config *config, struct out *why)
{
    int status = 0;
    for (size_t i = 0; i < config->listener_count; i++) {
        const struct listener_config *listener = &config->listeners[i];
        struct tls_settings settings = tls_settings_of(config, listener);
        struct tls_context *context = NULL;
        struct out reason = { 0 };
        if (listener->tls && tls_context_create(&settings, &context, &reason)) {
            out_printf(why, "%slistener %s: %.*s", status ? "\n" : "", listener->name,
                (int)reason.len, (const char *)reason.data);
            status = -EINVAL;
        }
        tls_context_unref(context);
        out_done(&reason);
    }
    return status;
}

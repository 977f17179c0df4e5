/* See config_print.h. */
#include "broker/config/config_print.h"

#include "broker/config/config_table.h"
#include "broker/config/properties.h"
#include "protocol/base/mem.h"
#include "protocol/text/url_passwords.h"

static const char *config_effect_text(const struct config_key *key)
{
    switch (config_key_effect(key)) {
    case CONFIG_SUPPORTED: return "supported";
    case CONFIG_WITHOUT_EFFECT: return "without effect";
    case CONFIG_REFUSED: break;
    }
    return "refused";
}

/* Append KEY=VALUE without a newline. Comment it out if `idle` is set or a secret was hidden. */
static void config_print_line(
    const struct config_key *key, const char *name, const char *value, bool idle, struct out *out)
{
    bool hidden = value && key && config_key_sensitive(key);
    char *shown = url_passwords_hide(mem_strdup(hidden ? "(hidden)" : value ? value : ""));
    hidden = hidden || (value && strcmp(shown, value) != 0);
    out_printf(out, "%s%s=", idle || hidden ? "# " : "", name);
    properties_put_value(out, shown);
    mem_free(shown);
}

static void config_print_key(
    const struct broker_config *config, const struct config_key *key, struct out *out)
{
    static const char *const sources[] = { "default", "file", "environment", "--set" };
    enum config_source source;
    const char *value = broker_config_value(config, key, &source);
    /* A line is idle if the configuration would be the same without it. Idle lines are printed as
     * comments. */
    bool idle = !value || (source == CONFIG_FROM_DEFAULT &&
                              (!*value || config_key_effect(key) == CONFIG_WITHOUT_EFFECT));

    config_print_line(key, key->name, value, idle, out);
    out_printf(out, "\n#     %s, %s%s. %s\n", sources[source], config_effect_text(key),
        config_key_dynamic(key) ? ", may be changed at run time" : "", key->doc);
}

void broker_config_print(const struct broker_config *config, struct out *out)
{
    size_t count;
    const struct config_key *keys = config_keys(&count);
    for (size_t i = 0; i < count; i++)
        config_print_key(config, &keys[i], out);
    for (size_t i = 0; i < config->extra_count; i++) {
        const struct config_extra *extra = &config->extras[i];
        if (!extra->used)
            continue;
        const struct config_key *key = config_key_of_listener(bytes_text(extra->name));
        config_print_line(key, extra->name, extra->text, false, out);
        out_printf(out, "\n#     %s, supported.\n", extra->where);
    }
}

/* config_secret_paths.c - lists the files with secrets, which plugins are not allowed to read. */
#include "broker/config/config_table.h"
#include "protocol/base/mem.h"

void broker_config_add_secret_path(struct broker_config *config, const char *path)
{
    struct text_list *list = &config->secret_paths;
    mem_grow(list->items, &list->capacity, list->count + 1);
    list->items[list->count++] = mem_strdup(path);
}

void broker_config_each_secret_path(const struct broker_config *config,
    void (*each)(void *context, const char *path), void *context)
{
    /* A truststore may have a private key, too. */
    static const char *const keys[] = { "ssl.keystore.location", "ssl.truststore.location" };
    for (size_t i = 0; i < config->secret_paths.count; i++)
        each(context, config->secret_paths.items[i]);
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        for (size_t j = 0; j <= config->listener_count; j++) {
            const char *path = j < config->listener_count ? broker_config_listener_value(config,
                                                                &config->listeners[j], keys[i])
                                                          : config_setting(config, keys[i]).text;
            if (path && *path)
                each(context, path);
        }
    }
}

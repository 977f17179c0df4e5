/* See selection.h. */
#include "processors/plugin/selection.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "processors/plugin/internal_topics.h"
#include "processors/plugin/module.h"
#include "processors/plugin/targets.h"
#include "protocol/base/mem.h"

static int split_settings(struct selection *selection, const char *const *texts, size_t count,
    char *error, size_t error_size)
{
    selection->given = mem_zalloc(count, sizeof(*selection->given));
    for (size_t i = 0; i < count; i++) {
        const char *equals = strchr(texts[i], '=');
        if (!equals || equals == texts[i]) {
            (void)snprintf(error, error_size, "a setting must be KEY=VALUE, not '%s'", texts[i]);
            return -EINVAL;
        }
        selection->given[selection->given_count++] =
            (struct setting){ mem_strndup(texts[i], (size_t)(equals - texts[i])), equals + 1 };
    }
    return 0;
}

/* Read the settings of processor `index` of `all`. A key that none of them has is an error. */
static int read_settings(struct selection *selection, const mr_processor *const *all, size_t index,
    char *error, size_t error_size)
{
    struct setting *own = mem_zalloc(selection->given_count, sizeof(*own));
    size_t count = 0;
    for (size_t i = 0; i < selection->given_count; i++) {
        const char *key = selection->given[i].key;
        bool known = false;
        for (size_t j = 0; all[j]; j++)
            known |= settings_has_key(all[j], key);
        if (!known || settings_has_key(all[index], key))
            own[count++] = selection->given[i];
    }
    int r = settings_init(
        &selection->processors[index].settings, all[index], own, count, error, error_size);
    mem_free(own);
    return r;
}

int selection_init(struct selection *selection, const mr_module *module, const char *name,
    const char *const *settings, size_t setting_count, char *error, size_t error_size)
{
    const mr_processor *named = name ? module_processor(module, name) : NULL;
    const mr_processor *alone = named ? named : module_processor(module, NULL);
    const mr_processor *reader = alone ? module_reader(module, alone) : NULL;
    const mr_processor *const chosen[] = { reader, alone, NULL };
    const mr_processor *const *all = !alone ? module->processors : reader ? chosen : chosen + 1;
    const char *instance = name ? name : alone ? alone->name : module->name ? module->name : "";
    *selection = (struct selection){ .alone = reader ? NULL : alone,
        .processors = mem_zalloc(
            settings_list_count((const void *const *)all), sizeof(*selection->processors)) };
    if (split_settings(selection, settings, setting_count, error, error_size))
        return -EINVAL;
    for (size_t i = 0; all[i]; i++) {
        const char *declared = all[i]->name;
        if (read_settings(selection, all, i, error, error_size))
            return -EINVAL;
        struct selected_processor *processor = &selection->processors[selection->count++];
        processor->name = !name              ? mem_strdup(declared)
                          : all[i] == reader ? mem_printf("%s" MODULE_READER_SUFFIX, name)
                          : alone            ? mem_strdup(name)
                                             : mem_printf("%s-%s", name, declared);
        if (!selection->alone)
            internal_topics_set(&processor->settings, module, instance);
        processor->compression = processor->settings.compression;
        processor->settings.compression = CODEC_NONE;
        processor->targets =
            targets_name(&processor->settings, processor->name, &processor->target_count);
    }
    return 0;
}

void selection_done(struct selection *selection)
{
    for (size_t i = 0; i < selection->count; i++) {
        struct selected_processor *processor = &selection->processors[i];
        for (size_t j = 0; j < processor->target_count; j++)
            mem_free(processor->targets[j]);
        mem_free(processor->targets);
        mem_free(processor->name);
        settings_done(&processor->settings);
    }
    for (size_t i = 0; i < selection->given_count; i++)
        mem_free((void *)(uintptr_t)selection->given[i].key);
    mem_free(selection->given);
    mem_free(selection->processors);
}

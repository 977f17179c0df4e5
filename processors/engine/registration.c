/*
 * Reads and writes the registration of a processor: the value of STORE_PROCESSOR, whose key is the
 * processor's name. After a restart, the broker loads the processor again from its registration.
 *
 *     u8 version | u8 flags (1: trusted, 2: bounded, 4: old text) | text file | text copy
 *   | text declared name | text instance
 *   | u32 number of settings | for each setting: text key | text value
 *
 * Version 1 has no flags. Before version 3, there is no instance: it is the processor's name.
 * Before version 4, SQL has the dialect of format 7. A text is its length (u32) and its bytes.
 * Integers are little-endian. `copy` is the name of the plugin's private copy in `plugins` of the
 * data directory; it is empty for a built-in module.
 */
#include <errno.h>

#include "processors/engine/engine.h"
#include "protocol/base/mem.h"

enum { ENTRY_VERSION = 4, SETTINGS_MAX = 10000 };
enum { FLAG_TRUSTED = 1, FLAG_BOUNDED = 2, FLAG_OLD_TEXT = 4 };

static void registration_put_text(struct out *out, const char *text)
{
    size_t len = text ? strlen(text) : 0;
    le_put32(out_add(out, 4), (uint32_t)len);
    out_bytes(out, text ? text : "", len);
}

void registration_write(const struct processor *processor, struct out *out)
{
    *out_add(out, 1) = ENTRY_VERSION;
    *out_add(out, 1) = (uint8_t)((processor->trusted ? FLAG_TRUSTED : 0) |
                                 (processor->bounded ? FLAG_BOUNDED : 0) |
                                 (processor->old_text ? FLAG_OLD_TEXT : 0));
    registration_put_text(out, processor->file);
    registration_put_text(out, processor->copy);
    registration_put_text(out, processor->declared_name);
    registration_put_text(out, processor->instance);
    le_put32(out_add(out, 4), (uint32_t)processor->config_count);
    for (size_t i = 0; i < processor->config_count; i++) {
        registration_put_text(out, processor->config[i].key);
        registration_put_text(out, processor->config[i].value);
    }
}

/* Read a text and remove it from the start of `from`. Returns NULL if the bytes end too early. */
static char *registration_get_text(struct bytes *from)
{
    if (from->len < 4 || le_get32(from->data) > from->len - 4)
        return NULL;
    size_t len = le_get32(from->data);
    char *text = mem_strndup((const char *)from->data + 4, len);
    from->data += 4 + len;
    from->len -= 4 + len;
    return text;
}

/* Read the settings. Returns false if they are damaged, or if other bytes follow them. */
static bool registration_get_settings(struct bytes *from, struct setting **ret, size_t *ret_count)
{
    if (from->len < 4 || le_get32(from->data) > SETTINGS_MAX)
        return false;
    size_t count = le_get32(from->data);
    from->data += 4;
    from->len -= 4;
    *ret = mem_zalloc(count, sizeof(**ret));
    *ret_count = count;
    for (size_t i = 0; i < count; i++) {
        (*ret)[i].key = registration_get_text(from);
        (*ret)[i].value = (*ret)[i].key ? registration_get_text(from) : NULL;
        if (!(*ret)[i].value)
            return false;
    }
    return from->len == 0;
}

int registration_read(
    struct processors *owner, struct bytes name, struct bytes value, struct processor **ret)
{
    if (value.len < 1 || value.data[0] == 0)
        return -EBADMSG;
    uint8_t version = value.data[0];
    if (version > ENTRY_VERSION)
        return -EPROTO;
    size_t head = version == 1 ? 1 : 2; /* version 1 has no flags */
    if (value.len < head)
        return -EBADMSG;
    struct bytes left = bytes_of(value.data + head, value.len - head);
    char *shown = mem_strndup((const char *)name.data, name.len);
    struct processor *processor = processor_create(owner, shown, "", NULL, 0);
    mem_free(shown);
    mem_free(processor->file);
    mem_free(processor->config);
    processor->config = NULL;
    processor->file = registration_get_text(&left);
    processor->copy = processor->file ? registration_get_text(&left) : NULL;
    processor->declared_name = processor->copy ? registration_get_text(&left) : NULL;
    if (processor->declared_name)
        processor->instance =
            version < 3 ? mem_strdup(processor->name) : registration_get_text(&left);
    if (!processor->declared_name || !processor->instance ||
        !registration_get_settings(&left, &processor->config, &processor->config_count)) {
        processor_free(processor);
        return -EBADMSG;
    }
    if (!*processor->copy) {
        mem_free(processor->copy);
        processor->copy = NULL;
    }
    processor->registered = true;
    processor->trusted = head == 2 && value.data[1] & FLAG_TRUSTED;
    processor->bounded = head == 2 && value.data[1] & FLAG_BOUNDED;
    processor->old_text =
        version < 4 ? plugin_upgrade(processor->file, processor->config, processor->config_count)
                    : value.data[1] & FLAG_OLD_TEXT;
    *ret = processor;
    return 0;
}

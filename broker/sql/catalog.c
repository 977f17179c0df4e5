/* catalog.c - see catalog.h. */
#include "broker/sql/catalog.h"

#include "broker/config/json_text.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

static struct out key_of(struct bytes name)
{
    struct out key = { 0 };
    for (size_t i = 0; i < name.len; i++)
        *out_add(&key, 1) = (uint8_t)c_tolower(name.data[i]);
    return key;
}

static const char *text_of(const json_t *json, const char *name)
{
    const char *text = json_string_value(json_object_get(json, name));
    return text ? text : "";
}

/* Read the value of an entry. Returns false if it is damaged. */
static bool read_entry(struct bytes value, struct catalog_entry *ret)
{
    json_t *json = json_text_read(value, 0, NULL);
    *ret = (struct catalog_entry){ .name = text_of(json, "name"),
        .declaration = text_of(json, "declaration"),
        .query = text_of(json, "query"),
        .processor = text_of(json, "processor"),
        .paused = json_is_true(json_object_get(json, "paused")),
        .json = json };
    return json;
}

bool catalog_find(const struct storage *storage, struct bytes name, struct catalog_entry *ret)
{
    struct out key = key_of(name);
    struct bytes value;
    bool found = store_get(storage, STORE_SQL, bytes_of(key.data, key.len), &value, NULL);
    out_done(&key);
    return found && read_entry(value, ret);
}

void catalog_entry_done(struct catalog_entry *entry)
{
    json_decref(entry->json);
    entry->json = NULL;
}

struct visit {
    bool (*each)(void *context, const struct catalog_entry *entry);
    void *context;
};

static bool visit_entry(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    const struct visit *visit = context;
    struct catalog_entry entry;
    bool continues = !read_entry(value, &entry) || visit->each(visit->context, &entry);
    catalog_entry_done(&entry);
    return continues;
}

void catalog_each(const struct storage *storage,
    bool (*each)(void *context, const struct catalog_entry *entry), void *context)
{
    struct visit visit = { each, context };
    store_each(storage, STORE_SQL, bytes_of("", 0), visit_entry, &visit);
}

void catalog_put(struct write_batch *writes, const struct catalog_entry *entry)
{
    struct out key = key_of(bytes_text(entry->name));
    json_t *json = json_pack("{s:s, s:s, s:s, s:s, s:b}", "name", entry->name, "declaration",
        entry->declaration, "query", entry->query ? entry->query : "", "processor",
        entry->processor ? entry->processor : "", "paused", entry->paused);
    CHECK(json); /* all texts are UTF-8 */
    struct out value = { 0 };
    json_text_write(&value, json);
    write_batch_put(
        writes, STORE_SQL, bytes_of(key.data, key.len), bytes_of(value.data, value.len));
    out_done(&value);
    json_decref(json);
    out_done(&key);
}

void catalog_delete(struct write_batch *writes, struct bytes name)
{
    struct out key = key_of(name);
    write_batch_put(writes, STORE_SQL, bytes_of(key.data, key.len), bytes_of(NULL, 0));
    out_done(&key);
}

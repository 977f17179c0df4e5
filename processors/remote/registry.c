/*
 * The client of a schema registry. See registry.h.
 *
 * The schemas are in a tree under a lock, which is held only to search and to insert. So two
 * threads may fetch the same schema at the same time; the second one drops its copy.
 *
 * A schema can refer to others: types of Avro, imports of Protobuf. They are fetched first, in
 * dependency order, as avro_schema_parse requires.
 */
#include "processors/remote/registry.h"

#include <errno.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>

#include "processors/remote/http_client.h"
#include "protocol/base/arena.h"
#include "protocol/base/mem.h"
#include "protocol/base/tree.h"
#include "protocol/formats/avro/avro.h"
#include "protocol/formats/json/json.h"
#include "protocol/formats/json/json_read.h"
#include "protocol/formats/protobuf/protobuf.h"
#include "protocol/formats/uuid_text.h"
#include "storage/platform/clock.h"

enum {
    FAILURES = 64,
    FAILURE_MS = 1000,
    ERROR_SIZE = 300,
    REASON_MAX = 1000,
    FETCH_MEMORY_MAX = 64 << 20,
};

/* The tag of a schema, followed by zeros. */
struct tag {
    uint8_t data[REGISTRY_TAG_MAX];
};

struct registry_entry {
    struct tree_node node;
    struct tag tag;
    struct registry_schema schema;
};

struct registry {
    char *url;  /* without a slash at the end */
    char *host; /* the URL without password and parameters, for messages */
    bool uses_proxy;
    struct bytes authorities;
    pthread_mutex_t lock; /* guards what follows */
    struct http_client http;
    const atomic_bool *cancel; /* or NULL */
    struct tree schemas;       /* struct registry_entry by tag */
    const struct registry_schema *written;
    /* Recent failures, indexed by a byte of the tag. */
    struct failure {
        struct tag tag;
        int status; /* 0: none */
        int64_t until_ns;
        char error[ERROR_SIZE];
    } failures[FAILURES];
};

/* A schema that is being fetched, with those it refers to. */
struct fetch {
    struct registry *registry;
    struct http_client http;
    struct arena arena;
    int64_t deadline_ns;
    char *error;
    size_t error_size;
    struct reference {
        struct bytes subject;
        int64_t version;
    } references[REGISTRY_REFERENCES_MAX];               /* references seen so far */
    struct protobuf_file files[REGISTRY_REFERENCES_MAX]; /* schemas fetched so far */
    size_t reference_count, file_count;
};

static PRINTF_LIKE(3, 4) int fetch_failed(struct fetch *fetch, int status, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(fetch->error, fetch->error_size, format, args);
    va_end(args);
    return status;
}

static int compare_tags(const void *key, const struct tree_node *node)
{
    return memcmp(
        key, &container_of_const(node, struct registry_entry, node)->tag, sizeof(struct tag));
}

static struct tag tag_of(uint32_t id)
{
    struct tag tag = { 0 };
    be_put32(tag.data + 1, id);
    return tag;
}

static void write_name(const struct tag *tag, char name[UUID_TEXT_SIZE + 1])
{
    name[UUID_TEXT_SIZE] = 0;
    if (tag->data[0])
        uuid_text_write(tag->data + 1, (uint8_t *)name);
    else
        (void)snprintf(name, UUID_TEXT_SIZE, "%u", be_get32(tag->data + 1));
}

/* Append text to a URL, percent-encoding all but letters, digits and "-._". */
static void write_escaped(struct out *url, struct bytes text)
{
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i], letter = c | 0x20;
        bool plain = (letter >= 'a' && letter <= 'z') || (c >= '0' && c <= '9') || c == '-' ||
                     c == '.' || c == '_';
        out_printf(url, plain ? "%c" : "%%%02X", c);
    }
}

/* Return a copy of a URL with the user and password, from `user` up to `end`, percent-encoded. What
 * is encoded already stays as it is. */
static char *escape_user(struct bytes url, const char *user, const char *end)
{
    struct out text = { 0 };
    const char *colon = memchr(user, ':', (size_t)(end - user));
    out_bytes(&text, url.data, (size_t)(user - (const char *)url.data));
    for (const char *at = user; at < end; at++) {
        if (at == colon ||
            (*at == '%' && hex_value((uint8_t)at[1]) >= 0 && hex_value((uint8_t)at[2]) >= 0))
            out_bytes(&text, at, 1);
        else
            write_escaped(&text, bytes_of(at, 1));
    }
    out_bytes(&text, end, (size_t)((const char *)bytes_end(url) - end));
    char *copy = mem_strndup((const char *)text.data, text.len);
    out_done(&text);
    return copy;
}

int registry_create(const char *url, struct registry **ret, char *error, size_t error_size)
{
    const char *host = strstr(url, "://");
    size_t len = strlen(url);
    if ((strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0) || !host[3] ||
        host[3] == '/') {
        (void)snprintf(error, error_size,
            "the URL of the schema registry must begin with http:// or https:// and a host");
        return -EINVAL;
    }
    while (url[len - 1] == '/')
        len--;
    struct registry *registry = mem_zalloc(1, sizeof(*registry));
    const char *user = host + 3, *user_end = strrchr(user, '@'), *query = strchr(user, '?');
    /* If the '@' is in a parameter, what follows it may be the rest of a secret. */
    bool in_query =
        user_end && query && query < user_end && memchr(query, '=', (size_t)(user_end - query));
    registry->url = escape_user(bytes_of(url, len), user, user_end && !in_query ? user_end : user);
    host = user_end ? user_end + 1 : user;
    size_t shown = strcspn(host, "?"), rest = (size_t)(url + len - host);
    registry->host = in_query ? mem_strdup("***") : mem_strndup(host, shown < rest ? shown : rest);
    registry->schemas.compare = compare_tags;
    CHECK(pthread_mutex_init(&registry->lock, NULL) == 0);
    *ret = registry;
    return 0;
}

void registry_connect_by(struct registry *registry, bool uses_proxy, struct bytes authorities)
{
    registry->uses_proxy = uses_proxy;
    registry->authorities = authorities;
}

void registry_cancel_by(struct registry *registry, const atomic_bool *cancel)
{
    registry->cancel = cancel;
}

static void free_entry(struct registry_entry *entry)
{
    avro_schema_free(entry->schema.avro);
    protobuf_schema_free(entry->schema.protobuf);
    mem_free(entry);
}

void registry_destroy(struct registry *registry)
{
    struct tree_node *node;
    if (!registry)
        return;
    while ((node = tree_drain(&registry->schemas)))
        free_entry(container_of(node, struct registry_entry, node));
    (void)pthread_mutex_destroy(&registry->lock);
    mem_free(registry->url);
    mem_free(registry->host);
    mem_free(registry);
}

/* ---- fetching -------------------------------------------------------------------------------- */

/* Turn an HTTP status into an error. The body usually explains it in a member "message". Only the
 * registry's own answer, which has an "error_code", is final: a proxy sends the same statuses while
 * it has no route. The codes for a missing subject, version or schema are 404xx. */
static int check_code(struct fetch *fetch, long code, struct bytes body)
{
    struct json_values values = { 0 };
    if (code == 200)
        return 0;
    if (json_values_read(body, &values))
        values.values = NULL;
    int64_t own = json_member_count(values.values, "error_code", 0);
    int status = code == 404 && own / 100 == 404 ? -ENOENT
                 : code == 401 || code == 403    ? -EACCES
                 : code == 409 && own            ? -EEXIST
                 : code == 422 && own            ? -EINVAL
                                                 : -EIO;
    struct bytes reason = json_member_text(values.values, "message");
    (void)fetch_failed(fetch, status, "the schema registry %s has answered %ld%s%.*s",
        fetch->registry->host, code, reason.len ? ": " : "",
        (int)(reason.len < REASON_MAX ? reason.len : REASON_MAX),
        reason.data ? (const char *)reason.data : "");
    json_values_done(&values);
    return status;
}

/* Fetch a path, or send JSON to it, and read the JSON of the response. The caller frees `text` and
 * `values`, also after an error. */
static int fetch_json(struct fetch *fetch, const char *path, struct bytes sent, struct out *text,
    struct json_values *values)
{
    struct clock clock = clock_real();
    char reason[ERROR_SIZE];
    int64_t left_ms = (fetch->deadline_ns - clock_monotonic_ns(&clock)) / CLOCK_NS_PER_MS;
    char *url = mem_printf("%s%s", fetch->registry->url, path);
    struct http_request request = {
        .url = url,
        .timeout_ms = left_ms > 1 ? left_ms : 1,
        .size_max = REGISTRY_RESPONSE_MAX,
        .cancel = fetch->registry->cancel,
        .body = text,
        .uses_proxy = fetch->registry->uses_proxy,
        .authorities = fetch->registry->authorities,
        .sent = sent,
        .sent_type = "application/vnd.schemaregistry.v1+json",
    };
    int status = http_client_send(&fetch->http, &request, reason, sizeof(reason));
    mem_free(url);
    if (status == -EIO)
        return fetch_failed(fetch, status, "the schema registry %s cannot be read: %s",
            fetch->registry->host, reason);
    if (!status)
        status = check_code(fetch, request.code, bytes_or_empty(bytes_of(text->data, text->len)));
    if (!status)
        status = json_values_read(bytes_or_empty(bytes_of(text->data, text->len)), values);
    if (status == -EBADMSG)
        return fetch_failed(
            fetch, -EIO, "the schema registry %s has not answered JSON", fetch->registry->host);
    return status;
}

static int fetch_references(struct fetch *fetch, const struct json_value *schema);

/* Copy a text into the arena of the fetch. */
static struct bytes keep(struct fetch *fetch, struct bytes text)
{
    return bytes_of(arena_copy(&fetch->arena, text.data, text.len), text.len);
}

/* Fetch a referenced schema, after the schemas that it refers to itself. */
static int fetch_reference(struct fetch *fetch, const struct json_value *json)
{
    struct bytes subject = json_member_text(json, "subject"), name = json_member_text(json, "name");
    int64_t version = json_member_count(json, "version", -1);
    struct json_values values = { 0 };
    struct out text = { 0 }, path = { 0 };
    if (!subject.data || !name.data || version < 0)
        return fetch_failed(fetch, -EINVAL, "a reference has no subject, name or version");
    for (size_t i = 0; i < fetch->reference_count; i++) {
        if (fetch->references[i].version == version &&
            bytes_equal(fetch->references[i].subject, subject))
            return 0;
    }
    if (fetch->reference_count == REGISTRY_REFERENCES_MAX)
        return fetch_failed(
            fetch, -EINVAL, "it refers to more than %d others", REGISTRY_REFERENCES_MAX);
    fetch->references[fetch->reference_count++] =
        (struct reference){ keep(fetch, subject), version };
    out_text(&path, "/subjects/");
    write_escaped(&path, subject);
    /* Old records still need a version that was soft-deleted. */
    out_printf(&path, "/versions/%lld?deleted=true", (long long)version);
    *out_add(&path, 1) = 0;
    int status = fetch_json(fetch, (const char *)path.data, bytes_of(NULL, 0), &text, &values);
    if (!status)
        status = fetch_references(fetch, values.values);
    struct protobuf_file file = { keep(fetch, name),
        keep(fetch, bytes_or_empty(json_member_text(values.values, "schema"))) };
    if (!status && (!file.name.data || !file.text.data))
        status = -ENOMEM;
    if (!status)
        fetch->files[fetch->file_count++] = file;
    json_values_done(&values);
    out_done(&text);
    out_done(&path);
    return status;
}

static int fetch_references(struct fetch *fetch, const struct json_value *schema)
{
    const struct json_value *references = json_member(schema, "references");
    int status = 0;
    if (!references || references->kind != JSON_IS_ARRAY)
        return 0;
    json_each_item(reference, references)
    {
        if (!status)
            status = fetch_reference(fetch, reference);
    }
    return status;
}

/* Read the schema in a response of the registry. */
static int read_schema(
    struct fetch *fetch, const struct json_value *json, struct registry_schema *schema)
{
    struct bytes text = json_member_text(json, "schema"),
                 type = json_member_text(json, "schemaType");
    char reason[ERROR_SIZE] = "";
    int status = 0;
    if (!text.data)
        return fetch_failed(fetch, -EIO, "the schema registry %s has answered without a schema",
            fetch->registry->host);
    if (!type.data || bytes_equal_text(type, "AVRO")) {
        struct bytes references[REGISTRY_REFERENCES_MAX];
        for (size_t i = 0; i < fetch->file_count; i++)
            references[i] = fetch->files[i].text;
        schema->format = REGISTRY_AVRO;
        status = avro_schema_parse(
            text, references, fetch->file_count, &schema->avro, reason, sizeof(reason));
    } else if (bytes_equal_text(type, "PROTOBUF")) {
        schema->format = REGISTRY_PROTOBUF;
        status = protobuf_schema_parse(
            text, fetch->files, fetch->file_count, &schema->protobuf, reason, sizeof(reason));
        if (!status && !protobuf_message_by_name(schema->protobuf, NULL))
            return fetch_failed(fetch, -EINVAL, "the schema %s has no message", schema->name);
    } else if (bytes_equal_text(type, "JSON")) {
        schema->format = REGISTRY_JSON;
    } else {
        return fetch_failed(fetch, -EINVAL, "the schema %s has the unknown type '%.*s'",
            schema->name, (int)(type.len < 50 ? type.len : 50), (const char *)type.data);
    }
    if (status == -EINVAL)
        return fetch_failed(
            fetch, status, "the schema %s is not understood: %s", schema->name, reason);
    return status;
}

/* ---- the schemas that were fetched ----------------------------------------------------------- */

/* Return a schema that was fetched before, or NULL. */
static const struct registry_schema *find_schema(struct registry *registry, const struct tag *tag)
{
    (void)pthread_mutex_lock(&registry->lock);
    struct tree_node *node = tree_find(&registry->schemas, tag);
    (void)pthread_mutex_unlock(&registry->lock);
    return node ? &container_of(node, struct registry_entry, node)->schema : NULL;
}

/* Cache a schema, or free it if another thread has cached it first. Returns the one to use, or NULL
 * if the cache is full. */
static const struct registry_schema *keep_schema(
    struct registry *registry, struct registry_entry *entry)
{
    (void)pthread_mutex_lock(&registry->lock);
    struct tree_node *node = tree_find(&registry->schemas, &entry->tag);
    if (!node && registry->schemas.count < REGISTRY_SCHEMAS_MAX) {
        node = &entry->node;
        tree_insert(&registry->schemas, &entry->tag, node);
    }
    (void)pthread_mutex_unlock(&registry->lock);
    if (node != &entry->node)
        free_entry(entry);
    return node ? &container_of(node, struct registry_entry, node)->schema : NULL;
}

/* Load libcurl if no call has done it yet, and copy its functions. */
static int load_http(struct fetch *fetch)
{
    struct registry *registry = fetch->registry;
    int status = 0;
    (void)pthread_mutex_lock(&registry->lock);
    if (!registry->http.easy_init)
        status = http_client_load(&registry->http, fetch->error, fetch->error_size);
    fetch->http = registry->http;
    (void)pthread_mutex_unlock(&registry->lock);
    return status;
}

/* Return the schema in a response, after fetching its references. */
static int take_schema(struct fetch *fetch, const struct json_value *json, const struct tag *tag,
    const struct registry_schema **ret)
{
    *ret = find_schema(fetch->registry, tag);
    int status = *ret ? 0 : fetch_references(fetch, json);
    if (status || *ret)
        return status;
    struct registry_entry *entry = mem_zalloc(1, sizeof(*entry));
    entry->tag = *tag;
    entry->schema.id = tag->data[0] ? 0 : be_get32(tag->data + 1);
    write_name(tag, entry->schema.name);
    status = read_schema(fetch, json, &entry->schema);
    if (status) {
        free_entry(entry);
        return status;
    }
    *ret = keep_schema(fetch->registry, entry);
    if (!*ret)
        return fetch_failed(fetch, -ENOSPC, "there are more than %d schemas", REGISTRY_SCHEMAS_MAX);
    return 0;
}

static int fetch_schema(
    struct fetch *fetch, const struct tag *tag, const struct registry_schema **ret)
{
    struct json_values values = { 0 };
    struct out text = { 0 };
    char path[80], name[UUID_TEXT_SIZE + 1];
    int status = load_http(fetch);
    write_name(tag, name);
    (void)snprintf(path, sizeof(path), "/schemas/%s/%s", tag->data[0] ? "guids" : "ids", name);
    if (!status)
        status = fetch_json(fetch, path, bytes_of(NULL, 0), &text, &values);
    if (!status)
        status = take_schema(fetch, values.values, tag, ret);
    json_values_done(&values);
    out_done(&text);
    return status;
}

static struct fetch begin_fetch(struct registry *registry, char *error, size_t error_size)
{
    struct clock clock = clock_real();
    struct fetch fetch = { .registry = registry, .error = error, .error_size = error_size };
    fetch.deadline_ns = clock_after_ms(clock_monotonic_ns(&clock), REGISTRY_TIMEOUT_MS);
    arena_init(&fetch.arena, FETCH_MEMORY_MAX);
    return fetch;
}

/* Return the error of a schema that could not be fetched a moment ago, or 0. */
static int recent_failure(
    struct registry *registry, const struct tag *tag, char *error, size_t error_size)
{
    struct clock clock = clock_real();
    struct failure *failure = &registry->failures[tag->data[4] % FAILURES];
    int64_t now_ns = clock_monotonic_ns(&clock);
    int status = 0;
    (void)pthread_mutex_lock(&registry->lock);
    if (failure->status && !memcmp(&failure->tag, tag, sizeof(*tag)) &&
        now_ns < failure->until_ns) {
        status = failure->status;
        (void)snprintf(error, error_size, "%s", failure->error);
    }
    (void)pthread_mutex_unlock(&registry->lock);
    return status;
}

static void remember_failure(
    struct registry *registry, const struct tag *tag, int status, const char *error)
{
    struct clock clock = clock_real();
    struct failure *failure = &registry->failures[tag->data[4] % FAILURES];
    int64_t now_ns = clock_monotonic_ns(&clock);
    (void)pthread_mutex_lock(&registry->lock);
    failure->tag = *tag;
    failure->status = status;
    failure->until_ns = clock_after_ms(now_ns, FAILURE_MS);
    (void)snprintf(failure->error, sizeof(failure->error), "%s", error);
    (void)pthread_mutex_unlock(&registry->lock);
}

int registry_tagged(struct registry *registry, struct bytes tag, const struct registry_schema **ret,
    char *error, size_t error_size)
{
    char reason[ERROR_SIZE] = "out of memory";
    struct tag key = { 0 };
    CHECK(tag.len <= sizeof(key.data));
    memcpy(key.data, tag.data, tag.len);
    const struct registry_schema *schema = find_schema(registry, &key);
    int status = schema ? 0 : recent_failure(registry, &key, error, error_size);
    if (status)
        return status;
    if (!schema) {
        struct fetch fetch = begin_fetch(registry, reason, sizeof(reason));
        status = fetch_schema(&fetch, &key, &schema);
        arena_done(&fetch.arena);
    }
    if (status) {
        remember_failure(registry, &key, status, reason);
        (void)snprintf(error, error_size, "%s", reason);
        return status;
    }
    *ret = schema;
    return 0;
}

int registry_schema(struct registry *registry, uint32_t id, const struct registry_schema **ret,
    char *error, size_t error_size)
{
    struct tag tag = tag_of(id);
    return registry_tagged(registry, bytes_of(tag.data, sizeof(tag.data)), ret, error, error_size);
}

/* ---- subjects -------------------------------------------------------------------------------- */

/* Send a request to /subjects/SUBJECT/versions. `version` is appended to this path; it may be
 * "". */
static int fetch_subject(struct fetch *fetch, struct bytes subject, const char *version,
    struct bytes sent, struct out *text, struct json_values *values, int64_t *ret_id)
{
    struct out path = { 0 };
    int status = load_http(fetch);
    out_text(&path, "/subjects/");
    write_escaped(&path, subject);
    out_printf(&path, "/versions%s", version);
    *out_add(&path, 1) = 0;
    if (!status)
        status = fetch_json(fetch, (const char *)path.data, sent, text, values);
    *ret_id = status ? -1 : json_member_count(values->values, "id", -1);
    if (!status && *ret_id < 0)
        status = fetch_failed(fetch, -EIO, "the schema registry %s has answered without an id",
            fetch->registry->host);
    out_done(&path);
    return status;
}

int registry_newest(struct registry *registry, struct bytes subject,
    const struct registry_schema **ret, int64_t *ret_version, char *error, size_t error_size)
{
    struct fetch fetch = begin_fetch(registry, error, error_size);
    struct json_values values = { 0 };
    struct out text = { 0 };
    int64_t id;
    (void)snprintf(error, error_size, "out of memory");
    int status = fetch_subject(&fetch, subject, "/latest", bytes_of(NULL, 0), &text, &values, &id);
    struct tag tag = tag_of((uint32_t)id);
    if (!status && ret_version)
        *ret_version = json_member_count(values.values, "version", 1);
    if (!status)
        status = take_schema(&fetch, values.values, &tag, ret);
    json_values_done(&values);
    out_done(&text);
    arena_done(&fetch.arena);
    return status;
}

int registry_register(struct registry *registry, struct bytes subject, enum registry_format format,
    struct bytes text, const struct registry_schema **ret, char *error, size_t error_size)
{
    struct fetch fetch = begin_fetch(registry, error, error_size);
    struct json_values values = { 0 };
    struct out sent = { 0 }, received = { 0 };
    int64_t id;
    (void)snprintf(error, error_size, "out of memory");
    /* Old registries support only Avro, without the member "schemaType". */
    out_text(&sent, format == REGISTRY_PROTOBUF ? "{\"schemaType\":\"PROTOBUF\",\"schema\":"
                    : format == REGISTRY_JSON   ? "{\"schemaType\":\"JSON\",\"schema\":"
                                                : "{\"schema\":");
    json_write_string(&sent, text);
    out_text(&sent, "}");
    int status =
        fetch_subject(&fetch, subject, "", bytes_of(sent.data, sent.len), &received, &values, &id);
    json_values_done(&values);
    out_done(&sent);
    out_done(&received);
    arena_done(&fetch.arena);
    return status ? status : registry_schema(registry, (uint32_t)id, ret, error, error_size);
}

void registry_keep_written(struct registry *registry, const struct registry_schema *schema)
{
    (void)pthread_mutex_lock(&registry->lock);
    registry->written = schema;
    (void)pthread_mutex_unlock(&registry->lock);
}

const struct registry_schema *registry_written(struct registry *registry)
{
    (void)pthread_mutex_lock(&registry->lock);
    const struct registry_schema *schema = registry->written;
    (void)pthread_mutex_unlock(&registry->lock);
    return schema;
}

const char *registry_host(const struct registry *registry)
{
    return registry->host;
}

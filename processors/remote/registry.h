/*
 * registry.h - records in Confluent's framing, and the schema registry that knows their schemas.
 *
 *     0 | schema id, 4 bytes, big-endian | for Protobuf: message indexes | record
 *     1 | schema GUID, 16 bytes          | for Protobuf: message indexes | record
 *
 * The first two parts are called the schema's tag. All that precedes the record can be in the
 * header __value_schema_id or __key_schema_id instead.
 *
 * A schema is fetched by HTTP when it is first needed, and kept until registry_destroy. A failure
 * is remembered for a second, so that many records with a wrong id do not cause as many requests.
 *
 * All functions can be called by several threads at once. Those that may ask the registry can take
 * REGISTRY_TIMEOUT_MS, so do not call them on the loop's thread. Messages never contain the
 * password.
 */
#ifndef PROCESSORS_REMOTE_REGISTRY_H
#define PROCESSORS_REMOTE_REGISTRY_H

#include <stdatomic.h>

#include "protocol/base/bytes.h"

enum {
    REGISTRY_TIMEOUT_MS = 10 * 1000,
    REGISTRY_RESPONSE_MAX = 1 << 20, /* bytes */
    REGISTRY_REFERENCES_MAX = 100,   /* other schemas that a schema needs */
    REGISTRY_SCHEMAS_MAX = 10000,
    REGISTRY_TAG_MAX = 17, /* bytes */
};

enum registry_format {
    REGISTRY_AVRO,
    REGISTRY_PROTOBUF,
    REGISTRY_JSON, /* records are JSON, and their schema is not checked */
};

struct registry_schema {
    uint32_t id;   /* 0 if it was found by its GUID */
    char name[40]; /* the id or the GUID, for messages */
    enum registry_format format;
    struct avro_schema *avro;         /* REGISTRY_AVRO */
    struct protobuf_schema *protobuf; /* REGISTRY_PROTOBUF */
};

struct registry;
struct protobuf_message;
struct protobuf_schema;

/* Create a client for a registry at a URL such as "http://user:password@host:8081". It does not
 * connect yet. Special characters in the password may be percent-encoded, but need not be.
 * Returns 0, or -EINVAL with a message in `error`. */
int registry_create(
    const char *url, struct registry **ret, char *error, size_t error_size) MUST_CHECK;
/* Say how to connect: see struct http_request. `authorities` must outlive the client. */
void registry_connect_by(struct registry *registry, bool uses_proxy, struct bytes authorities);
/* Set a flag that aborts requests within a second of becoming true. Call this before the first
 * request. */
void registry_cancel_by(struct registry *registry, const atomic_bool *cancel);
/* Free the client and all its schemas. Accepts NULL. */
void registry_destroy(struct registry *registry);

/* Return the schema with this id. It is valid until registry_destroy. Errors, with a message in
 * `error`:
 *   -ENOENT  the registry itself says that it does not have it
 *   -EINVAL  it is not understood
 *   -EACCES  the registry refuses the user
 *   -EIO     the registry cannot be reached or has failed: try again later
 *   -ENOSPC  the client has REGISTRY_SCHEMAS_MAX schemas
 *   -ENOPKG  libcurl is missing
 *   -ENOMEM  memory has run out */
int registry_schema(struct registry *registry, uint32_t id, const struct registry_schema **ret,
    char *error, size_t error_size) MUST_CHECK;
/* Like registry_schema, for a tag from registry_split. */
int registry_tagged(struct registry *registry, struct bytes tag, const struct registry_schema **ret,
    char *error, size_t error_size) MUST_CHECK;

/*
 * A subject is a name under which a registry keeps the versions of a schema; for the values of a
 * topic it is TOPIC-value. The next two functions ask the registry in each call, and return the
 * errors of registry_schema, and also
 *   -ENOENT  there is no such subject
 *   -EEXIST  the schema is not compatible with the versions that the subject has
 */
/* Return the newest schema of a subject, and its version unless `ret_version` is NULL. */
int registry_newest(struct registry *registry, struct bytes subject,
    const struct registry_schema **ret, int64_t *ret_version, char *error,
    size_t error_size) MUST_CHECK;
/* Register a schema under a subject, and return it. If it is already registered, it keeps its
 * id. */
int registry_register(struct registry *registry, struct bytes subject, enum registry_format format,
    struct bytes text, const struct registry_schema **ret, char *error,
    size_t error_size) MUST_CHECK;
/* registry_keep_written stores the schema with which the caller writes its records.
 * registry_written returns that schema, or NULL if none is stored yet. */
void registry_keep_written(struct registry *registry, const struct registry_schema *schema);
const struct registry_schema *registry_written(struct registry *registry);
/* Return the part of the URL that is safe to show in messages. */
const char *registry_host(const struct registry *registry);

/* Split a framed record into the tag and the rest. Returns false if it has no frame. */
bool registry_split(struct bytes data, struct bytes *ret_tag, struct bytes *ret_rest);
/* Split a framed record into its schema id and the rest. Returns false if it has no frame. */
bool registry_frame(struct bytes data, uint32_t *ret_id, struct bytes *ret_rest);
/* Append the frame of a record: its schema id and, if `message` is not NULL, the Protobuf message
 * indexes. */
void registry_write_frame(struct out *data, uint32_t id, const struct protobuf_message *message);
/* Parse and remove the message indexes at the start of `data`, and return the Protobuf message type
 * that they select, or NULL. */
const struct protobuf_message *registry_read_place(
    const struct protobuf_schema *schema, struct bytes *data);

#endif

/*
 * client_properties.h - translates the configuration of a Java client, as in the files for
 * `--command-config` of Kafka's tools, to properties of librdkafka.
 *
 * A key that Java and librdkafka share is kept. So is an unknown key, because librdkafka may know
 * it. Keys that librdkafka would understand differently, and those that options of the commands
 * replace, are listed in `ignored`.
 */
#ifndef TOOLS_KAFKA_CLIENT_PROPERTIES_H
#define TOOLS_KAFKA_CLIENT_PROPERTIES_H

#include "protocol/base/bytes.h"

struct client_property {
    char *key, *value;
    int line;
};

struct client_properties {
    struct client_property *items;
    size_t count, capacity;
    struct out ignored; /* names of keys, separated by ", " */
    bool secret;        /* there is a password or a private key in the text */
};

/* Read and translate the text of a file. Returns 0, or -EINVAL with a message in `error`. The
 * caller always calls client_properties_done. */
int client_properties_read(
    struct bytes text, struct client_properties *ret, char *error, size_t error_size) MUST_CHECK;
/* Add a property with the line from which it comes. */
void client_properties_add(
    struct client_properties *to, const char *key, const char *value, int line);
/* Return the value of a key of librdkafka, or NULL. */
const char *client_properties_find(const struct client_properties *properties, const char *key);
/* Add a key to `ignored`. */
void client_properties_ignore(struct client_properties *properties, const char *key);
void client_properties_done(struct client_properties *properties);

#endif

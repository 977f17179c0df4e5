/*
 * client_stores.h - translates the truststore and the keystore of a Java client to properties of
 * librdkafka with PEM. librdkafka reads no JKS, and not all PKCS #12 files that Java reads.
 *
 * The format of a file is found from its content, because ssl.keystore.type is often missing or
 * wrong: Java opens PKCS #12 files as JKS, too.
 */
#ifndef TOOLS_KAFKA_CLIENT_STORES_H
#define TOOLS_KAFKA_CLIENT_STORES_H

#include "tools/kafka/client_properties.h"

/* Translate `keys`, the file's ssl.truststore.*, ssl.keystore.* and ssl.key.password, and add the
 * resulting properties to `to`. Returns 0, or -EINVAL with a message in `error`. */
int client_stores_translate(const struct client_properties *keys, struct client_properties *to,
    char *error, size_t error_size) MUST_CHECK;

#endif

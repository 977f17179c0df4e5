/*
 * properties.h - the properties of `millrace bench`. They come from the client file (client_file.h)
 * and then from the options -X. Their names and defaults are as in librdkafka.
 */
#ifndef BENCH_PROPERTIES_H
#define BENCH_PROPERTIES_H

#include "tools/bench/bench.h"

/* Read the file and the options, and set bench->bootstrap. */
bool properties_open(struct bench *bench) MUST_CHECK;
void properties_close(struct bench *bench);
/* Return the value of a property, or NULL if it is missing or empty. */
const char *property(const struct bench *bench, const char *key);
/* Return whether security.protocol has TLS, and whether it has SASL. */
bool properties_use_tls(const struct bench *bench);
bool properties_use_sasl(const struct bench *bench);

#endif

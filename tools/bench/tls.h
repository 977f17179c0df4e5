/*
 * tls.h - TLS for the links of `millrace bench`. TLS records have the maximum size, as with Kafka's
 * Java client.
 */
#ifndef BENCH_TLS_H
#define BENCH_TLS_H

#include "tools/bench/bench.h"

/* Create bench->tls if the properties ask for TLS. */
bool tls_open(struct bench *bench) MUST_CHECK;
void tls_close(struct bench *bench);

/* Add TLS to a link that has started to connect to `host`. */
void tls_begin(struct bench *bench, struct link *link, const char *host);
/* Continue the handshake. Returns 0 when it is finished, the poll event to wait for, or -errno. If
 * this function or the link returns -EKEYREJECTED, tls_reason describes the failure. */
int tls_handshake(struct link *link) MUST_CHECK;
const char *tls_reason(const struct bench *bench);

#endif

/*
 * sasl.h - the login of the links of `millrace bench`: PLAIN (RFC 4616), SCRAM-SHA-256 and
 * SCRAM-SHA-512 (RFC 5802). A link does not log in again when its session expires.
 */
#ifndef BENCH_SASL_H
#define BENCH_SASL_H

#include "tools/bench/bench.h"

/* Create bench->sasl if the properties ask for SASL. */
bool sasl_open(struct bench *bench) MUST_CHECK;
void sasl_close(struct bench *bench);

/* Log in on a connected link. Returns 0 or an error for bench_fail_link. After -ENOKEY, sasl_reason
 * describes the failure. */
int sasl_login(struct bench *bench, struct link *link) MUST_CHECK;
const char *sasl_reason(const struct bench *bench);

#endif

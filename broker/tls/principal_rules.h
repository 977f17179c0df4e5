/*
 * principal_rules.h - computes the name of a client from the subject of its certificate, by the
 * rules of ssl.principal.mapping.rules.
 *
 * A rule is DEFAULT, which takes the whole subject, or RULE:pattern/replacement/ with an optional
 * L or U at its end for lower and upper case. The first rule whose pattern matches the whole
 * subject is used. Patterns are Java's regular expressions, and run with PCRE2.
 */
#ifndef BROKER_TLS_PRINCIPAL_RULES_H
#define BROKER_TLS_PRINCIPAL_RULES_H

#include <openssl/x509.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

struct principal_rules;

/* Parse ssl.principal.mapping.rules. Returns 0, or -EINVAL and appends the reason to `why`. */
int principal_rules_parse(
    const char *text, struct principal_rules **ret_rules, struct out *why) MUST_CHECK;
void principal_rules_destroy(struct principal_rules *rules);

/* Return the name that the rules give to a subject, or NULL if no rule matches. Free it with
 * mem_free. Can run on several threads at the same time. */
char *principal_rules_apply(const struct principal_rules *rules, const char *subject);

/* Append the name as Java's X500Principal.getName() writes it, which is the form in ACLs: RFC 2253,
 * with OIDs for attributes that the RFC does not name, and their values as #DER. */
void principal_subject(const X509_NAME *name, struct out *to);

#endif

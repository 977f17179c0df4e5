/*
 * certificates.h - creates a private certificate authority (CA) and broker certificates.
 *
 * The keys are for ECDSA with P-256, which all clients support. All texts are PEM.
 */
#ifndef BROKER_SETUP_CERTIFICATES_H
#define BROKER_SETUP_CERTIFICATES_H

#include "broker/setup/host_names.h"
#include "broker/tls/keystore.h"

enum {
    AUTHORITY_DAYS = 20 * 365,
    CERTIFICATE_DAYS = 397, /* some clients refuse certificates with a longer life */
    RENEWAL_DAYS = 60,      /* renew this many days before the expiry */
};

/* Create a CA. Append its private key to `key`, and its certificate to `certificate`. */
void certificates_make_authority(struct out *key, struct out *certificate);

/* Create a private key and a certificate for `names`, signed by `authority`, and append both to
 * `text`. Returns 0, or -EINVAL and appends the reason to `why`. */
int certificates_issue(const struct keystore *authority, const struct host_names *names,
    struct out *text, struct out *why) MUST_CHECK;

/* Append a certificate as PEM. */
void certificate_put_pem(X509 *certificate, struct out *to);
/* Return whether the authority has issued the certificate. */
bool certificate_is_issued_by(X509 *certificate, X509 *authority);
/* Return in how many days the certificate expires; below 0: it has expired. */
int certificate_days_left(const X509 *certificate);
/* Return whether the certificate's notBefore time has been reached. */
bool certificate_has_begun(const X509 *certificate);
/* Return the first of the names that the certificate does not contain, or NULL. */
const char *certificate_missing_name(X509 *certificate, const struct host_names *names);

#endif

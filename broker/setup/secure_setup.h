/*
 * secure_setup.h - the directory of `millrace serve --secure DIR`: a broker with TLS, the user
 * `admin` and access rules, and the files with which clients connect.
 *
 * The first start creates all files. It is complete when the admin user is in the store. Until then
 * the file `unfinished` exists, and the next start redoes the setup. That start may use other
 * listeners, for example because a port was in use.
 *
 * Later starts use these files. The only file that they replace is the broker's certificate, if
 * it expires soon or lacks a name, and if the authority of this directory has issued it. A running
 * broker checks this once a day.
 *
 * The order of a start: secure_setup_open, the configuration is read, secure_setup_certify, the
 * server opens, secure_setup_start, the server runs and stops, secure_setup_stop.
 */
#ifndef BROKER_SETUP_SECURE_SETUP_H
#define BROKER_SETUP_SECURE_SETUP_H

#include "broker/network/listener.h"
#include "protocol/base/check.h"

struct secure_setup;

/* The names of the files that contain a private key or the password; NULL-terminated. */
extern const char *const secure_setup_secrets[];

/* Open a directory, and create it for a first start. With `only_existing`, a first start is an
 * error. Returns 0, or -errno and appends the reason to `why`. */
int secure_setup_open(const char *directory, bool only_existing, struct secure_setup **ret_setup,
    struct out *why) MUST_CHECK;
/* Overwrite the password and free the memory. Accepts NULL. */
void secure_setup_destroy(struct secure_setup *setup);

/* Return the path of the configuration file. */
const char *secure_setup_properties(const struct secure_setup *setup);

/* Make the certificates that the configuration needs. Returns 0, or -errno and appends the reason
 * to `why`. */
int secure_setup_certify(
    struct secure_setup *setup, const struct broker_config *config, struct out *why) MUST_CHECK;

/* Finish a first start in later turns of the event loop, and print how to connect. Start the daily
 * check of the certificate. `listeners` must have started. */
void secure_setup_start(struct secure_setup *setup, struct listeners *listeners);
/* Cancel the daily check of the certificate. */
void secure_setup_stop(struct secure_setup *setup);

#endif

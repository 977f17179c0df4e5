/* host_names.h - the names and addresses under which clients can reach the listeners. */
#ifndef BROKER_SETUP_HOST_NAMES_H
#define BROKER_SETUP_HOST_NAMES_H

#include "broker/config/config.h"

enum { HOST_NAMES_MAX = 64 };

/* Names and addresses without duplicates. A zeroed struct is valid and empty. */
struct host_names {
    char *items[HOST_NAMES_MAX];
    size_t count;
};

/* List the names of this machine and those of its TLS listeners. A listener on all addresses adds
 * each address of the machine. Leaves out what exceeds HOST_NAMES_MAX. */
void host_names_find(const struct broker_config *config, struct host_names *ret_names);
/* Add a name or an address, unless it is a duplicate or cannot appear in a certificate. */
void host_names_add(struct host_names *names, const char *text);
void host_names_done(struct host_names *names);

/* Return whether the text is an IPv4 or IPv6 address. */
bool host_is_address(const char *text);

#endif

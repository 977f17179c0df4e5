/*
 * jaas.h - reads the value of Java's `sasl.jaas.config`, for example
 *     org.apache.kafka.common.security.plain.PlainLoginModule required username="u" password="p";
 *
 * Words may have single or double quotes, with the escapes of Java's StreamTokenizer. Comments
 * are skipped.
 */
#ifndef BROKER_CONFIG_JAAS_H
#define BROKER_CONFIG_JAAS_H

#include "protocol/base/bytes.h"

struct jaas_option {
    char *name, *value;
};

struct jaas {
    struct out module; /* the class name of the login module, with a NUL at its end */
    struct jaas_option *options;
    size_t count, capacity;
};

/* Parse the configuration. Returns 0, or -EINVAL if it is malformed. Always call jaas_done. */
int jaas_read(struct bytes text, struct jaas *ret) MUST_CHECK;
/* Return the value of an option, or NULL if it is missing. The last one counts if there are
 * several. */
const char *jaas_option(const struct jaas *jaas, const char *name);
/* Return the class name of the module without its package, such as "PlainLoginModule". */
const char *jaas_module_name(const struct jaas *jaas);
/* Overwrite the texts, which may be passwords, and free them. */
void jaas_done(struct jaas *jaas);

#endif

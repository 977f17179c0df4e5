/* url.h - the parts of a request's URL: the path and the parameters of the query, decoded. */
#ifndef PROTOCOL_HTTP_URL_H
#define PROTOCOL_HTTP_URL_H

#include <stdbool.h>

#include "protocol/base/bytes.h"

enum { URL_PARAMETERS_MAX = 32 };

struct url_parameter {
    char *name, *value;
};

struct url {
    char *path;
    struct url_parameter parameters[URL_PARAMETERS_MAX];
    size_t count;
};

/* Return the path of a URL with %XX decoded. The result need not be UTF-8; free it with mem_free.
 * Returns NULL if the path is malformed or contains a zero byte. */
char *url_path(struct bytes text);
/* Split and decode a URL such as "/api/records?topic=a%20b&key=c+d". Returns 0, or -EINVAL if it is
 * malformed, has a zero byte, is not UTF-8 or has too many parameters. Call url_done in any case.
 */
int url_parse(struct bytes text, struct url *ret) MUST_CHECK;
void url_done(struct url *url);

/* Return the value of a parameter, or NULL if it is missing or empty. */
const char *url_get(const struct url *url, const char *name);
/* Read a parameter that is a whole number from min to max. *ret stays unchanged if the parameter is
 * missing or empty. Returns 0, or -EINVAL if it is anything else. */
int url_number(
    const struct url *url, const char *name, int64_t min, int64_t max, int64_t *ret) MUST_CHECK;

/* Parse a decimal integer. A minus sign is allowed only if min < 0. Returns 0, or -EINVAL for any
 * other text and for numbers outside of [min, max]. */
int url_integer(const char *text, int64_t min, int64_t max, int64_t *ret) MUST_CHECK;

#endif

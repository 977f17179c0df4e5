/* url.c - see url.h. */
#include "protocol/http/url.h"

#include <errno.h>
#include <stdlib.h>

#include "protocol/base/mem.h"

/* Decode %XX, and with `plus` also + as a space. Returns NULL if the text is malformed. */
static char *decode(struct bytes text, bool plus)
{
    char *decoded = mem_alloc(text.len + 1);
    size_t len = 0;

    for (size_t i = 0; i < text.len; i++) {
        int c = text.data[i];
        if (c == '%') {
            int high = i + 2 < text.len ? hex_value(text.data[i + 1]) : -1;
            int low = i + 2 < text.len ? hex_value(text.data[i + 2]) : -1;
            c = high < 0 || low < 0 ? 0 : high << 4 | low;
            i += 2;
        } else if (c == '+' && plus) {
            c = ' ';
        }
        if (c == 0) {
            mem_free(decoded);
            return NULL;
        }
        decoded[len++] = (char)c;
    }
    decoded[len] = '\0';
    return decoded;
}

/* Return the part of `rest` before the first `mark`, and advance `rest` past that mark. */
static struct bytes cut(struct bytes *rest, char mark)
{
    const uint8_t *at = rest->len ? memchr(rest->data, mark, rest->len) : NULL;
    struct bytes part = bytes_of(rest->data, at ? (size_t)(at - rest->data) : rest->len);
    size_t used = part.len + (at ? 1 : 0);

    *rest = bytes_of(rest->data + used, rest->len - used);
    return part;
}

char *url_path(struct bytes text)
{
    return decode(cut(&text, '?'), false);
}

static bool is_text(const char *decoded)
{
    return decoded && bytes_utf8(bytes_text(decoded));
}

int url_parse(struct bytes text, struct url *ret)
{
    *ret = (struct url){ 0 };
    ret->path = decode(cut(&text, '?'), false);
    if (!is_text(ret->path))
        return -EINVAL;
    while (text.len > 0) {
        struct bytes value = cut(&text, '&');
        struct bytes name = cut(&value, '=');
        if (name.len == 0)
            continue;
        if (ret->count == URL_PARAMETERS_MAX)
            return -EINVAL;
        struct url_parameter *parameter = &ret->parameters[ret->count++];
        parameter->name = decode(name, true);
        parameter->value = decode(value, true);
        if (!is_text(parameter->name) || !is_text(parameter->value))
            return -EINVAL;
    }
    return 0;
}

void url_done(struct url *url)
{
    for (size_t i = 0; i < url->count; i++) {
        mem_free(url->parameters[i].name);
        mem_free(url->parameters[i].value);
    }
    mem_free(url->path);
    *url = (struct url){ 0 };
}

const char *url_get(const struct url *url, const char *name)
{
    for (size_t i = 0; i < url->count; i++)
        if (strcmp(url->parameters[i].name, name) == 0)
            return url->parameters[i].value[0] ? url->parameters[i].value : NULL;
    return NULL;
}

int url_integer(const char *text, int64_t min, int64_t max, int64_t *ret)
{
    const char *digits = text + (*text == '-' && min < 0);
    char *end;

    if (*digits < '0' || *digits > '9')
        return -EINVAL;
    errno = 0;
    long long number = strtoll(text, &end, 10);
    if (errno || *end || number < min || number > max)
        return -EINVAL;
    *ret = number;
    return 0;
}

int url_number(const struct url *url, const char *name, int64_t min, int64_t max, int64_t *ret)
{
    const char *text = url_get(url, name);

    return text ? url_integer(text, min, max, ret) : 0;
}

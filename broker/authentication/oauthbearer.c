/* See oauthbearer.h. */
#include "broker/authentication/oauthbearer.h"

#include <errno.h>

#include "protocol/text/c_locale.h"

enum { SEPARATOR = 1 };

/* Cut the part before the next `end` from the front of `rest`. Returns false if there is none. */
static bool message_cut(struct bytes *rest, uint8_t end, struct bytes *part)
{
    const uint8_t *at = rest->len ? memchr(rest->data, end, rest->len) : NULL;
    if (!at)
        return false;
    *part = bytes_of(rest->data, (size_t)(at - rest->data));
    *rest = bytes_of(at + 1, rest->len - part->len - 1);
    return true;
}

/* Read "Bearer TOKEN". */
static bool message_read_token(struct bytes value, struct bytes *ret)
{
    static const char scheme[] = "Bearer ";
    static const size_t len = sizeof(scheme) - 1;
    if (value.len <= len || c_strncasecmp((const char *)value.data, scheme, len) != 0)
        return false;
    value = bytes_of(value.data + len, value.len - len);
    while (value.len && value.data[0] == ' ')
        value = bytes_of(value.data + 1, value.len - 1);
    for (size_t i = 0; i < value.len; i++)
        if (value.data[i] <= ' ' || value.data[i] >= 0x7f)
            return false;
    *ret = value;
    return value.len > 0;
}

/* Return whether the pair is NAME=VALUE with a name of letters and a value of printable text. */
static bool message_cut_pair(struct bytes pair, struct bytes *name, struct bytes *value)
{
    *value = pair;
    if (!message_cut(value, '=', name) || name->len == 0 || value->len == 0)
        return false;
    for (size_t i = 0; i < name->len; i++)
        if (!c_isalpha(name->data[i]) || name->data[i] >= 0x80)
            return false;
    for (size_t i = 0; i < value->len; i++)
        if (value->data[i] == 0 || value->data[i] >= 0x7f ||
            (value->data[i] < ' ' && !strchr("\t\r\n", value->data[i])))
            return false;
    return true;
}

int oauthbearer_read(struct bytes message, struct oauthbearer_message *ret)
{
    struct bytes part, name, value;
    *ret = (struct oauthbearer_message){ 0 };
    if (!message_cut(&message, ',', &part) || !bytes_equal_text(part, "n") ||
        !message_cut(&message, ',', &part))
        return -EBADMSG;
    if (part.len > 0) {
        if (part.len <= 2 || !bytes_begin_with(part, bytes_text("a=")))
            return -EBADMSG;
        ret->authorization_id = bytes_of(part.data + 2, part.len - 2);
    }
    if (!message_cut(&message, SEPARATOR, &part) || part.len > 0)
        return -EBADMSG;
    while (message_cut(&message, SEPARATOR, &part) && part.len > 0) {
        if (!message_cut_pair(part, &name, &value))
            return -EBADMSG;
        if (bytes_equal_text(name, "auth") &&
            (ret->token.data || !message_read_token(value, &ret->token)))
            return -EBADMSG;
    }
    return part.len == 0 && part.data && message.len == 0 && ret->token.data ? 0 : -EBADMSG;
}

/* See url_passwords.h. If it is unclear where a secret ends, this file hides too much. */
#include "protocol/text/url_passwords.h"

#include "protocol/base/bytes.h"

/* Maximum distance from "://" to the '@' if the user or password contains blanks. */
enum { BLANK_PASSWORD_MAX = 256 };

/* The state of an in-place edit: text is read at `from` and written at `to`, with to <= from. */
struct hiding {
    char *to;
    const char *from;
};

static void keep(struct hiding *hiding, size_t len)
{
    memmove(hiding->to, hiding->from, len);
    hiding->to += len;
    hiding->from += len;
}

static void hide(struct hiding *hiding, size_t len)
{
    size_t stars = len < 3 ? len : 3;
    memset(hiding->to, '*', stars);
    hiding->to += stars;
    hiding->from += len;
}

/* Return the length of the rest of a URL. It ends at a blank, or at the closing quote of an SQL
 * string. */
static size_t url_length(const char *text)
{
    size_t len = 0;
    for (; !strchr(" \t\r\n", text[len]); len++) {
        if (text[len] == '\'' && text[len + 1] == '\'')
            len++;
        else if (text[len] == '\'' && strchr(" \t\r\n,)", text[len + 1]))
            break;
    }
    return len;
}

/* Return whether `text`, which follows a colon, is a port number rather than a password. */
static bool is_port(const char *text)
{
    return strchr(" \t\r\n/?#,;:.'\")", text[strspn(text, "0123456789")]);
}

/* Hide the user and the password after "://", in a URL that ends at `end`. */
static void hide_user(struct hiding *hiding, const char *end, bool http)
{
    const char *text = hiding->from;
    size_t len = (size_t)(end - text), name = strcspn(text, ":/?@ \t\r\n");
    if (name >= len || *text == '[' || !strchr(":@", text[name]))
        return;
    const char *at = memrchr(text, '@', len);
    if (!at && is_port(text + name + 1))
        return;
    if (!at)
        at = memchr(text, '@', strnlen(text, BLANK_PASSWORD_MAX));
    if (at) {
        hide(hiding, (size_t)(at - text));
    } else if (http) {
        keep(hiding, name + 1);
        hide(hiding, len - name - 1);
    }
}

static bool names_secret(const char *name, size_t len)
{
    static const char *const endings[] = { "password", "passwd", "pwd", "secret", "token", "key",
        "signature" };
    for (size_t i = 0; i < ARRAY_COUNT(endings); i++) {
        size_t left = strlen(endings[i]), at = len;
        while (left && at && (name[at - 1] | 0x20) == endings[i][left - 1])
            left--, at--;
        if (!left)
            return true;
    }
    return false;
}

/*
 * Hide the values of secret parameters. Stop at `end`, or at the "://" of the next URL in a list.
 */
static void hide_parameters(struct hiding *hiding, const char *end)
{
    const char *name = NULL; /* the current parameter's name, in the result */
    while (hiding->from < end && strncmp(hiding->from, "://", 3) != 0) {
        char c = *hiding->from;
        keep(hiding, 1);
        if (strchr("?&;", c)) {
            name = hiding->to;
        } else if (c == '=' && name && names_secret(name, (size_t)(hiding->to - 1 - name))) {
            size_t len = 0;
            while (hiding->from + len < end && !strchr("&;", hiding->from[len]))
                len++;
            hide(hiding, len);
        }
    }
}

char *url_passwords_hide(char *text)
{
    struct hiding hiding = { text, text };
    const char *end = text; /* end of the most recent URL */
    for (const char *mark; (mark = strstr(hiding.from, "://"));) {
        keep(&hiding, (size_t)(mark - hiding.from));
        size_t before = (size_t)(hiding.to - text);
        bool http = (before >= 4 && memcmp(hiding.to - 4, "http", 4) == 0) ||
                    (before >= 5 && memcmp(hiding.to - 5, "https", 5) == 0);
        keep(&hiding, 3);
        if (end <= hiding.from)
            end = hiding.from + url_length(hiding.from);
        hide_user(&hiding, end, http);
        if (end <= hiding.from)
            end = hiding.from + url_length(hiding.from);
        hide_parameters(&hiding, end);
    }
    keep(&hiding, strlen(hiding.from) + 1);
    return text;
}

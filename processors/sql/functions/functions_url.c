/* functions_url.c - the parts of URLs (RFC 3986), and their escapes. See functions.h. */
#include "processors/sql/functions/characters.h"
#include "processors/sql/language/words.h"

enum url_part {
    URL_PROTOCOL,
    URL_AUTHORITY,
    URL_USERINFO,
    URL_HOST,
    URL_PORT,
    URL_PATH,
    URL_QUERY,
    URL_FILE, /* the path and the query */
    URL_FRAGMENT,
    URL_PARTS
};

/* ---- escapes --------------------------------------------------------------------------------- */

/* Return the byte of the escape at a position, or -1 if there is none. */
static int escaped_byte(struct sql_value text, size_t at)
{
    if (text.p[at] != '%' || at + 2 >= text.n)
        return -1;
    int high = hex_value((uint8_t)text.p[at + 1]), low = hex_value((uint8_t)text.p[at + 2]);
    return high < 0 || low < 0 ? -1 : high << 4 | low;
}

/* Decode the escapes of a text or of NULL. In a form, + is a blank. */
static struct sql_value decoded(struct sql_frame *frame, struct sql_value text, bool form)
{
    if (text.tag == VALUE_NULL)
        return text;
    char *to = sql_scratch_alloc(&frame->scratch, text.n);
    size_t len = 0;
    for (size_t at = 0; at < text.n; at++) {
        int byte = escaped_byte(text, at);
        if (byte < 0 && text.p[at] == '%')
            return sql_row_fails(frame, "%% in a URL must be followed by two hexadecimal digits");
        to[len++] = (char)(byte >= 0 ? byte : form && text.p[at] == '+' ? ' ' : text.p[at]);
        at += byte >= 0 ? 2 : 0;
    }
    return bytes_utf8(bytes_of(to, len))
               ? value_text(to, len)
               : sql_row_fails(frame, "the escapes of a URL are not valid UTF-8");
}

static struct sql_value url_decode(const struct sql_expr *expr, struct sql_frame *frame)
{
    return decoded(frame, sql_run(expr->args[0], frame), true);
}

/* Encode a text as application/x-www-form-urlencoded. */
static struct sql_value url_encode(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out encoded = { 0 };
    SQL_ARG(text, 0);
    for (size_t i = 0; i < text.n && encoded.len <= SQL_TEXT_VALUE_MAX; i++) {
        uint8_t c = (uint8_t)text.p[i];
        if (c_isalnum(c) || (c && strchr(" *-._", c)))
            *out_add(&encoded, 1) = c == ' ' ? '+' : c;
        else
            out_printf(&encoded, "%%%02X", c);
    }
    return sql_out_result(frame, &encoded);
}

/* ---- parts ----------------------------------------------------------------------------------- */

/* Remove the start of a text, up to one of these characters, and return it. */
static struct sql_value take_until(struct sql_value *text, const char *ends)
{
    size_t len = 0;
    while (len < text->n && !strchr(ends, text->p[len]))
        len++;
    struct sql_value start = value_text(text->p, len);
    *text = value_text(text->p + len, text->n - len);
    return start;
}

/* Remove a prefix of a text. Returns false if the text does not have it. */
static bool take_prefix(struct sql_value *text, const char *prefix)
{
    if (!bytes_begin_with(value_bytes(*text), bytes_text(prefix)))
        return false;
    *text = value_text(text->p + strlen(prefix), text->n - strlen(prefix));
    return true;
}

static bool split_authority(struct sql_value rest, struct sql_value *parts)
{
    const char *sign = memrchr(rest.p, '@', rest.n);
    if (sign) {
        parts[URL_USERINFO] = value_text(rest.p, (size_t)(sign - rest.p));
        rest = value_text(sign + 1, rest.n - parts[URL_USERINFO].n - 1);
    }
    bool bracket = rest.n && *rest.p == '[';
    struct sql_value host = take_until(&rest, bracket ? "]" : ":");
    if (bracket && !take_prefix(&rest, "]"))
        return false;
    if (host.n)
        parts[URL_HOST] = value_text(host.p, host.n + bracket);
    if ((rest.n && !take_prefix(&rest, ":")) || rest.n > 9)
        return false;
    for (size_t i = 0; i < rest.n; i++) {
        if (!c_isdigit((uint8_t)rest.p[i]))
            return false;
        parts[URL_PORT] = value_int(parts[URL_PORT].i * 10 + rest.p[i] - '0');
    }
    return true;
}

static bool is_scheme(struct sql_value text)
{
    bool valid = text.n && c_isalpha((uint8_t)*text.p);
    for (size_t i = 0; i < text.n; i++)
        valid &= c_isalnum((uint8_t)text.p[i]) || strchr("+-.", text.p[i]);
    return valid;
}

/* Split a URL. The parts that it lacks are NULL. Returns false if it is not valid. */
static bool split_url(struct sql_value url, struct sql_value parts[URL_PARTS])
{
    for (size_t i = 0; i < URL_PARTS; i++)
        parts[i] = value_null();
    for (size_t i = 0; i < url.n; i++) {
        if ((uint8_t)url.p[i] <= ' ' || (url.p[i] == '%' && escaped_byte(url, i) < 0))
            return false;
    }
    struct sql_value rest = url, scheme = take_until(&rest, ":/?#");
    if (!take_prefix(&rest, ":"))
        rest = url;
    else if (is_scheme(scheme))
        parts[URL_PROTOCOL] = scheme;
    else
        return false;
    if (take_prefix(&rest, "//")) {
        struct sql_value authority = take_until(&rest, "/?#");
        if (!split_authority(authority, parts))
            return false;
        parts[URL_AUTHORITY] = authority.n ? authority : value_null();
    }
    parts[URL_PATH] = take_until(&rest, "?#");
    if (take_prefix(&rest, "?"))
        parts[URL_QUERY] = take_until(&rest, "#");
    parts[URL_FILE] = value_text(parts[URL_PATH].p, (size_t)(rest.p - parts[URL_PATH].p));
    if (take_prefix(&rest, "#"))
        parts[URL_FRAGMENT] = rest;
    return true;
}

/* Return the value of the first parameter with this name, or NULL. */
static struct sql_value find_parameter(
    struct sql_frame *frame, struct sql_value query, struct sql_value wanted, bool decodes)
{
    while (query.n) {
        struct sql_value value = take_until(&query, "&"), name = take_until(&value, "=");
        (void)take_prefix(&query, "&");
        if (!value_same(decodes ? decoded(frame, name, true) : name, wanted))
            continue;
        if (!take_prefix(&value, "="))
            break;
        return decodes ? decoded(frame, value, true) : value;
    }
    return value_null();
}

static struct sql_value url_extract(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value parts[URL_PARTS];
    int part = expr->function->variant;
    SQL_ARG(url, 0);
    if (!split_url(url, parts))
        return value_null();
    if (expr->arg_count == 1)
        return part >= URL_PATH ? decoded(frame, parts[part], false) : parts[part];
    SQL_ARG(name, 1);
    return find_parameter(frame, parts[URL_QUERY], name, true);
}

/* PARSE_URL(url, part [, parameter]), which leaves the escapes as they are. */
static struct sql_value parse_url(const struct sql_expr *expr, struct sql_frame *frame)
{
    static const char *const names[URL_PARTS] = { "protocol", "authority", "userinfo", "host", NULL,
        "path", "query", "file", "ref" };
    struct sql_value parts[URL_PARTS];
    size_t part = 0;
    SQL_ARG(url, 0);
    SQL_ARG(wanted, 1);
    while (part < URL_PARTS && !(names[part] && word_equal(value_bytes(wanted), names[part])))
        part++;
    if (part == URL_PARTS || (expr->arg_count > 2 && part != URL_QUERY))
        return sql_row_fails(frame,
            "the part of a URL must be PROTOCOL, AUTHORITY, USERINFO, HOST, "
            "PATH, QUERY, FILE or REF; only QUERY takes a name");
    if (!split_url(url, parts))
        return value_null();
    if (expr->arg_count == 2)
        return parts[part];
    SQL_ARG(name, 2);
    return find_parameter(frame, parts[URL_QUERY], name, false);
}

const struct sql_function sql_url_functions[] = {
    { "url_encode", "v>v", url_encode, "URL_ENCODE(text): as a parameter of a URL; a blank is +" },
    { "url_encode_param", "v>v", url_encode },
    { "url_decode", "v>v", url_decode, "URL_DECODE(text): the reverse of URL_ENCODE" },
    { "url_decode_param", "v>v", url_decode },
    { "url_extract_protocol", "v>v", url_extract, "URL_EXTRACT_PROTOCOL(url): such as https",
        .variant = URL_PROTOCOL },
    { "url_extract_host", "v>v", url_extract, "URL_EXTRACT_HOST(url): its host",
        .variant = URL_HOST },
    { "url_extract_port", "v>i", url_extract, "URL_EXTRACT_PORT(url): its port, if it names one",
        .variant = URL_PORT },
    { "url_extract_path", "v>v", url_extract, "URL_EXTRACT_PATH(url): its path, decoded",
        .variant = URL_PATH },
    { "url_extract_query", "v>v", url_extract, "URL_EXTRACT_QUERY(url): what follows ?, decoded",
        .variant = URL_QUERY },
    { "url_extract_fragment", "v>v", url_extract,
        "URL_EXTRACT_FRAGMENT(url): what follows #, decoded", .variant = URL_FRAGMENT },
    { "url_extract_parameter", "vv>v", url_extract,
        "URL_EXTRACT_PARAMETER(url, name): the first value of a parameter, decoded" },
    { "parse_url", "vv>v", parse_url,
        "PARSE_URL(url, part [, name]): its 'HOST', 'PATH', 'QUERY', 'REF' and so on, as written" },
    { "parse_url", "vvv>v", parse_url },
    { 0 },
};

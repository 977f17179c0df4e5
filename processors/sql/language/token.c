/* token.c - see token.h. */
#include "processors/sql/language/token.h"

#include <stdarg.h>
#include <stdio.h>

#include "processors/sql/language/words.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "protocol/text/url_passwords.h"

void sql_vfail(struct sql_error *error, uint32_t at, uint32_t end, const char *format, va_list args)
{
    if (*error->text)
        return;
    (void)vsnprintf(error->text, sizeof(error->text), format, args);
    url_passwords_hide(error->text);
    error->at = at;
    error->end = end;
}

void sql_fail(struct sql_error *error, uint32_t at, uint32_t end, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    sql_vfail(error, at, end, format, args);
    va_end(args);
}

/* Copy a part of a text without the passwords of URLs. The caller frees it with mem_free. */
static char *copy_shown(struct bytes text, size_t from, size_t to)
{
    return url_passwords_hide(mem_strndup((const char *)text.data + from, to - from));
}

/* Return the number of characters in a part of a text, after URL passwords are hidden. */
static size_t count_shown(struct bytes text, size_t from, size_t to)
{
    char *shown = copy_shown(text, from, to);
    size_t count = 0;
    for (const char *at = shown; *at; at++)
        count += (*at & 0xc0) != 0x80;
    mem_free(shown);
    return count;
}

void sql_error_write(struct out *out, const struct sql_error *error, struct bytes text)
{
    size_t at = error->at < text.len ? error->at : text.len, line = 1, from = 0, to = at;
    out_text(out, error->text);
    if (!text.len)
        return;
    for (size_t i = 0; i < at; i++) {
        bool ends = text.data[i] == '\r' || text.data[i] == '\n';
        line += ends && !(text.data[i] == '\n' && i && text.data[i - 1] == '\r');
        from = ends ? i + 1 : from;
    }
    while (to < text.len && text.data[to] != '\n' && text.data[to] != '\r')
        to++;
    char *shown = copy_shown(text, from, to);
    size_t column = count_shown(text, from, at);
    size_t end = error->end > at ? count_shown(text, from, error->end < to ? error->end : to) : 0;
    out_printf(out, "\nline %zu: %s\n%*s^", line, shown,
        snprintf(NULL, 0, "line %zu: ", line) + (int)column, "");
    for (size_t i = column + 1; i < end; i++)
        out_text(out, "~");
    mem_free(shown);
}

/* ---- tokens ---------------------------------------------------------------------------------- */

struct lexer {
    struct arena *arena; /* NULL: only the ends of the tokens are needed, not their texts */
    struct bytes text;
    struct sql_error *error;
    size_t at;
    bool dialect_7; /* its hint has been read */
};

static int peek(const struct lexer *lexer, size_t ahead)
{
    size_t at = lexer->at + ahead;
    return at < lexer->text.len ? lexer->text.data[at] : -1;
}

/* Return whether the text continues with these bytes. */
static bool follows(const struct lexer *lexer, const char *text)
{
    size_t len = strlen(text);
    return lexer->text.len - lexer->at >= len &&
           memcmp(lexer->text.data + lexer->at, text, len) == 0;
}

/* Return the length of the space at the current position: a blank, one of Unicode's other spaces,
 * or a byte-order mark. */
static size_t space_len(const struct lexer *lexer)
{
    static const char *const others[] = { "\u2028", "\u2029", "\u202f", "\u205f", "\u2060",
        "\u3000" };
    int c = peek(lexer, 0);
    if (c < 0x80)
        return c == ' ' || (c >= '\t' && c <= '\r');
    if (follows(lexer, "\xc2\xa0"))
        return 2;
    bool other = follows(lexer, "\xe2\x80") && peek(lexer, 2) >= 0x80 && peek(lexer, 2) <= 0x8a;
    for (size_t i = 0; i < ARRAY_COUNT(others); i++)
        other |= follows(lexer, others[i]);
    return follows(lexer, "\ufeff") || follows(lexer, "\u200b") || (other && !lexer->dialect_7) ? 3
                                                                                                : 0;
}

/* A character that word processors put in place of one of SQL. */
struct typographic {
    const char *text, *kind, *plain;
};

static const struct typographic *find_typographic(const struct lexer *lexer)
{
    static const struct typographic all[] = { { "\u2018", "quote", "'" },
        { "\u2019", "quote", "'" }, { "\u201a", "quote", "'" }, { "\u00b4", "quote", "'" },
        { "\u201c", "quote", "\"" }, { "\u201d", "quote", "\"" }, { "\u201e", "quote", "\"" },
        { "\u00ab", "quote", "\"" }, { "\u00bb", "quote", "\"" }, { "\u2011", "dash", "-" },
        { "\u2013", "dash", "- or --" }, { "\u2014", "dash", "- or --" },
        { "\u2212", "minus", "-" }, { "\u00d7", "sign", "*" }, { "\u2260", "sign", "<>" },
        { "\u2264", "sign", "<=" }, { "\u2265", "sign", ">=" } };
    for (size_t i = 0; i < ARRAY_COUNT(all) && peek(lexer, 0) >= 0x80 && !lexer->dialect_7; i++) {
        if (follows(lexer, all[i].text))
            return &all[i];
    }
    return NULL;
}

static void refuse_typographic(struct lexer *lexer, const struct typographic *found)
{
    sql_fail(lexer->error, (uint32_t)lexer->at, (uint32_t)(lexer->at + strlen(found->text)),
        "this is a typographic %s: write %s", found->kind, found->plain);
}

/* Skip a comment. Returns false if there is none. */
static bool skip_comment(struct lexer *lexer)
{
    size_t start = lexer->at;
    if (follows(lexer, "--")) {
        while (peek(lexer, 0) >= 0 && peek(lexer, 0) != '\n' &&
               (peek(lexer, 0) != '\r' || lexer->dialect_7))
            lexer->at++;
        return true;
    }
    if (!follows(lexer, "/*") || follows(lexer, SQL_DIALECT_7))
        return false;
    for (lexer->at += 2; !follows(lexer, "*/"); lexer->at++) {
        if (lexer->at >= lexer->text.len) {
            sql_fail(lexer->error, (uint32_t)start, (uint32_t)start + 2, "this comment has no end");
            return true;
        }
    }
    lexer->at += 2;
    return true;
}

static void skip_space(struct lexer *lexer)
{
    for (size_t len; !*lexer->error->text;) {
        if ((len = space_len(lexer)))
            lexer->at += len;
        else if (!skip_comment(lexer))
            return;
    }
}

/* Read a text in quotes, in which a doubled quote stands for one. */
static struct bytes quoted(struct lexer *lexer, char quote)
{
    size_t start = lexer->at, from = ++lexer->at, len = 0;
    bool doubled = false;
    for (;; lexer->at++) {
        int c = peek(lexer, 0);
        if (c < 0) {
            for (lexer->at = from; lexer->at < lexer->text.len; lexer->at++) {
                const struct typographic *found = find_typographic(lexer);
                if (found && *found->plain == quote)
                    refuse_typographic(lexer, found);
            }
            sql_fail(lexer->error, (uint32_t)start, (uint32_t)start + 1,
                quote == '\'' ? "this text has no closing quote"
                              : "this name has no closing quote");
            return bytes_of("", 0);
        }
        if (c != quote)
            continue;
        if (peek(lexer, 1) != quote)
            break;
        doubled = true;
        lexer->at++;
    }
    struct bytes inside = bytes_of(lexer->text.data + from, lexer->at++ - from);
    if (!doubled || !lexer->arena)
        return inside;
    char *copy = arena_alloc(lexer->arena, inside.len + 1);
    CHECK(copy);
    for (size_t i = 0; i < inside.len; i++) {
        copy[len++] = (char)inside.data[i];
        i += inside.data[i] == (uint8_t)quote;
    }
    return bytes_of(copy, len);
}

static bool starts_word(int c)
{
    return c_isalpha(c) || c == '_' || c == '$' || c >= 0x80;
}

static struct bytes word(struct lexer *lexer)
{
    size_t from = lexer->at;
    while (starts_word(peek(lexer, 0)) || c_isdigit(peek(lexer, 0))) {
        if (space_len(lexer) || find_typographic(lexer))
            break;
        lexer->at++;
    }
    return bytes_of(lexer->text.data + from, lexer->at - from);
}

static struct bytes number(struct lexer *lexer)
{
    size_t from = lexer->at;
    while (c_isdigit(peek(lexer, 0)))
        lexer->at++;
    if (peek(lexer, 0) == '.' && peek(lexer, 1) != '.')
        for (lexer->at++; c_isdigit(peek(lexer, 0));)
            lexer->at++;
    int sign = peek(lexer, 1) == '+' || peek(lexer, 1) == '-';
    if ((peek(lexer, 0) | 0x20) == 'e' && c_isdigit(peek(lexer, 1 + (size_t)sign)))
        for (lexer->at += 1 + (size_t)sign; c_isdigit(peek(lexer, 0));)
            lexer->at++;
    if (starts_word(peek(lexer, 0)) && !space_len(lexer) && !find_typographic(lexer))
        sql_fail(lexer->error, (uint32_t)from, (uint32_t)lexer->at + 1,
            "a name can't begin with a digit, unless it is in double quotes");
    return bytes_of(lexer->text.data + from, lexer->at - from);
}

/* Read X'0aff'. */
static struct bytes hex_bytes(struct lexer *lexer)
{
    size_t start = lexer->at++;
    struct bytes digits = quoted(lexer, '\'');
    if (!lexer->arena)
        return digits;
    uint8_t *bytes = arena_alloc(lexer->arena, digits.len / 2 + 1);
    CHECK(bytes);
    bool valid = digits.len % 2 == 0;
    for (size_t i = 0; valid && i < digits.len; i += 2) {
        int high = hex_value(digits.data[i]), low = hex_value(digits.data[i + 1]);
        valid = high >= 0 && low >= 0;
        bytes[i / 2] = (uint8_t)(high * 16 + low);
    }
    if (!valid)
        sql_fail(lexer->error, (uint32_t)start, (uint32_t)lexer->at,
            "X'..' must have pairs of hexadecimal digits");
    return bytes_of(bytes, digits.len / 2);
}

static struct bytes sign(struct lexer *lexer)
{
    static const char *const signs[] = { "->>", "->", "=>", "<>", "!=", "<=", ">=", "||",
        "::", ":=", ":", "{", "}", "==", "+", "-", "*", "/", "%", "=", "<", ">", "(", ")", "[", "]",
        ",", ".", ";" };
    const struct typographic *typographic = find_typographic(lexer);
    if (follows(lexer, SQL_DIALECT_7)) {
        lexer->at += strlen(SQL_DIALECT_7);
        lexer->dialect_7 = true;
        return bytes_text(SQL_DIALECT_7);
    }
    for (size_t i = 0; i < ARRAY_COUNT(signs); i++) {
        if (!follows(lexer, signs[i]))
            continue;
        lexer->at += strlen(signs[i]);
        return bytes_text(signs[i]);
    }
    if (typographic)
        refuse_typographic(lexer, typographic);
    sql_fail(lexer->error, (uint32_t)lexer->at, (uint32_t)lexer->at + 1,
        c_isprint(peek(lexer, 0)) ? "unexpected character '%c'" : "unexpected character 0x%02x",
        peek(lexer, 0));
    lexer->at++;
    return bytes_of("", 0);
}

static struct sql_token next_token(struct lexer *lexer)
{
    struct sql_token token = { .kind = TOKEN_END };
    skip_space(lexer);
    token.at = (uint32_t)lexer->at;
    int c = peek(lexer, 0);
    bool typographic = find_typographic(lexer);
    if (c >= 0) {
        token.kind = c == '\''                                                 ? TOKEN_STRING
                     : c == '"' || c == '`'                                    ? TOKEN_NAME
                     : typographic                                             ? TOKEN_SIGN
                     : (c | 0x20) == 'x' && peek(lexer, 1) == '\''             ? TOKEN_BYTES
                     : starts_word(c)                                          ? TOKEN_WORD
                     : c_isdigit(c) || (c == '.' && c_isdigit(peek(lexer, 1))) ? TOKEN_NUMBER
                                                                               : TOKEN_SIGN;
        token.text = token.kind == TOKEN_STRING   ? quoted(lexer, '\'')
                     : token.kind == TOKEN_NAME   ? quoted(lexer, (char)c)
                     : token.kind == TOKEN_BYTES  ? hex_bytes(lexer)
                     : token.kind == TOKEN_WORD   ? word(lexer)
                     : token.kind == TOKEN_NUMBER ? number(lexer)
                                                  : sign(lexer);
    }
    token.end = (uint32_t)lexer->at;
    return token;
}

const struct sql_token *sql_tokens(
    struct arena *arena, struct bytes text, size_t *ret_count, struct sql_error *error)
{
    struct lexer lexer = { arena, text, error, 0 };
    struct sql_token *tokens = NULL;
    size_t count = 0, capacity = 0;
    if (text.len > SQL_TEXT_MAX) {
        sql_fail(error, 0, 0, "the statement is longer than %d bytes", SQL_TEXT_MAX);
        return NULL;
    }
    if (!bytes_utf8(text)) {
        sql_fail(error, 0, 0, "the statement is not valid UTF-8");
        return NULL;
    }
    do {
        mem_grow(tokens, &capacity, count + 1);
        tokens[count] = next_token(&lexer);
    } while (!*error->text && tokens[count++].kind != TOKEN_END);
    struct sql_token *copy = arena_copy(arena, tokens, count * sizeof(*tokens));
    mem_free(tokens);
    *ret_count = count;
    return *error->text ? NULL : copy;
}

size_t sql_statement_end(struct bytes text, bool *ret_complete)
{
    struct sql_error error = { 0 };
    struct lexer lexer = { NULL, text, &error, 0 };
    *ret_complete = false;
    for (struct sql_token token; !*ret_complete;) {
        token = next_token(&lexer);
        if (token.kind == TOKEN_END)
            break;
        /* An unexpected character is an error of this statement, not of the next one. */
        if (lexer.at < text.len)
            *error.text = '\0';
        *ret_complete = token.kind == TOKEN_SIGN && bytes_equal_text(token.text, ";");
    }
    return lexer.at;
}

/* parse.c - tokens, names and types. See parse.h. */
#include "processors/sql/language/parse.h"

#include <stdarg.h>
#include <stdlib.h>

#include "processors/sql/language/nested.h"
#include "processors/sql/language/parse/parse_time.h"
#include "processors/sql/language/words.h"
#include "protocol/text/c_locale.h"

void *sql_new(struct arena *arena, size_t size)
{
    void *memory = arena_alloc(arena, size);
    CHECK(memory);
    return memory;
}

bool sql_tree_full(const struct arena *arena, struct sql_place place, struct sql_error *error)
{
    bool full = arena->used > SQL_TREE_MAX;
    if (full)
        sql_fail(error, place.at, place.end, "the statement is too complex");
    return full;
}

struct bytes sql_copy(struct arena *arena, struct bytes text)
{
    if (!text.len)
        return bytes_text("");
    return bytes_of(memcpy(sql_new(arena, text.len), text.data, text.len), text.len);
}

void *sql_grown(struct arena *arena, void *array, size_t count, size_t element_size)
{
    if (count && (count & (count - 1))) /* the capacity is a power of two */
        return array;
    void *grown = sql_new(arena, (count ? 2 * count : 1) * element_size);
    if (count)
        memcpy(grown, array, count * element_size);
    return grown;
}

/* ---- tokens ---------------------------------------------------------------------------------- */

void parse_fail(struct sql_parser *parser, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    sql_vfail(parser->error, parser->token->at, parser->token->end, format, args);
    va_end(args);
    parser->token = parser->last;
}

void parse_expected(struct sql_parser *parser, const char *what)
{
    const struct sql_token *token = parser->token;
    struct bytes text = bytes_of(parser->text.data + token->at, token->end - token->at);
    if (token->kind == TOKEN_END)
        parse_fail(parser, "expected %s, but the statement ends here", what);
    else
        parse_fail(parser, "expected %s, not %.*s", what, text.len > 40 ? 40 : (int)text.len,
            (const char *)text.data);
}

static const struct sql_token *token_ahead(const struct sql_parser *parser, size_t ahead)
{
    return (size_t)(parser->last - parser->token) > ahead ? parser->token + ahead : parser->last;
}

bool parse_sees_word(const struct sql_parser *parser, size_t ahead, const char *word)
{
    const struct sql_token *token = token_ahead(parser, ahead);
    return token->kind == TOKEN_WORD && word_equal(token->text, word);
}

bool parse_sees_sign(const struct sql_parser *parser, size_t ahead, const char *sign)
{
    const struct sql_token *token = token_ahead(parser, ahead);
    return token->kind == TOKEN_SIGN && bytes_equal_text(token->text, sign);
}

bool parse_word(struct sql_parser *parser, const char *word)
{
    bool found = parse_sees_word(parser, 0, word);
    parser->token += found;
    return found;
}

bool parse_sign(struct sql_parser *parser, const char *sign)
{
    bool found = parse_sees_sign(parser, 0, sign);
    parser->token += found;
    return found;
}

bool parse_words(struct sql_parser *parser, const char *first, const char *second)
{
    bool found = parse_sees_word(parser, 0, first) && parse_sees_word(parser, 1, second);
    parser->token += found ? 2 : 0;
    return found;
}

void parse_need_word(struct sql_parser *parser, const char *word)
{
    char upper[32] = "";
    for (size_t i = 0; word[i] && i + 1 < sizeof(upper); i++)
        upper[i] = (char)c_toupper(word[i]);
    if (!parse_word(parser, word))
        parse_expected(parser, upper);
}

void parse_need_sign(struct sql_parser *parser, const char *sign)
{
    if (!parse_sign(parser, sign))
        parse_expected(parser, sign);
}

bool parse_sees_name(const struct sql_parser *parser)
{
    return parser->token->kind == TOKEN_NAME ||
           (parser->token->kind == TOKEN_WORD && !word_is_reserved(parser->token->text));
}

struct bytes parse_name(struct sql_parser *parser, const char *what)
{
    if (parse_sees_name(parser) && parser->token->text.len)
        return parser->token++->text;
    if (parser->token->kind == TOKEN_WORD)
        parse_fail(parser, "expected %s; %.*s is a keyword, so as a name it must be in \"\"", what,
            (int)parser->token->text.len, (const char *)parser->token->text.data);
    else
        parse_expected(parser, what);
    return bytes_of("", 0);
}

/* Return whether a token can be a part of a topic's name, and has no space before it. */
static bool continues_name(const struct sql_token *token)
{
    bool separator = token->kind == TOKEN_SIGN &&
                     (bytes_equal_text(token->text, ".") || bytes_equal_text(token->text, "-"));
    return token->at == token[-1].end &&
           (separator || token->kind == TOKEN_WORD || token->kind == TOKEN_NUMBER);
}

struct bytes parse_topic_name(struct sql_parser *parser, const char *what)
{
    const struct sql_token *first = parser->token, *last = first;
    while (first->kind == TOKEN_WORD && continues_name(last + 1))
        last++;
    while (last > first && last->kind == TOKEN_SIGN)
        last--;
    if (last == first)
        return parse_name(parser, what);
    parser->token = last + 1;
    return bytes_of(parser->text.data + first->at, last->end - first->at);
}

/* Return whether an expression can start with the token after the next one. */
static bool sees_value_ahead(const struct sql_parser *parser)
{
    static const char *const starts[] = { "not", "case", "cast", "exists", "true", "false",
        "null" };
    const struct sql_token *token = token_ahead(parser, 1);
    if (token->kind == TOKEN_SIGN)
        return parse_sees_sign(parser, 1, "(") || parse_sees_sign(parser, 1, "-");
    for (size_t i = 0; i < ARRAY_COUNT(starts); i++) {
        if (parse_sees_word(parser, 1, starts[i]))
            return true;
    }
    return token->kind != TOKEN_END &&
           (token->kind != TOKEN_WORD || !word_is_reserved(token->text));
}

bool parse_sees_alias(const struct sql_parser *parser)
{
    static const char *const clauses[][2] = { { "partition", "by" }, { "fetch", "first" },
        { "fetch", "next" }, { "lateral", "view" }, { "for", "system_time" } };
    static const char *const joins[] = { "natural", "semi", "anti", "asof", "positional" };
    static const char *const sides[] = { "join", "inner", "left", "right", "full" };
    bool clause = parse_sees_word(parser, 0, "window") && parse_sees_word(parser, 2, "as");
    for (size_t i = 0; i < ARRAY_COUNT(clauses); i++)
        clause |=
            parse_sees_word(parser, 0, clauses[i][0]) && parse_sees_word(parser, 1, clauses[i][1]);
    if (parser->dialect_7)
        return !clause && parse_sees_name(parser);
    for (size_t i = 0; i < ARRAY_COUNT(joins); i++) {
        for (size_t j = 0; j < ARRAY_COUNT(sides); j++)
            clause |= parse_sees_word(parser, 0, joins[i]) && parse_sees_word(parser, 1, sides[j]);
    }
    if (parse_sees_word(parser, 0, "qualify") || parse_sees_word(parser, 0, "offset"))
        clause |= sees_value_ahead(parser);
    return !clause && parse_sees_name(parser);
}

struct bytes *parse_names(struct sql_parser *parser, size_t *ret_count)
{
    struct bytes *names = NULL;
    *ret_count = 0;
    parse_need_sign(parser, "(");
    do
        *SQL_APPEND(parser->arena, names, *ret_count) = parse_name(parser, "the name of a column");
    while (parse_sign(parser, ","));
    parse_need_sign(parser, ")");
    return names;
}

struct bytes parse_string(struct sql_parser *parser, const char *what)
{
    if (parser->token->kind == TOKEN_STRING)
        return parser->token++->text;
    parse_expected(parser, what);
    return bytes_of("", 0);
}

bool parse_enter(struct sql_parser *parser)
{
    if (++parser->depth <= SQL_DEPTH_MAX)
        return true;
    parse_fail(parser, "more than %d expressions or queries are inside each other", SQL_DEPTH_MAX);
    return false;
}

/* ---- types ----------------------------------------------------------------------------------- */

static int parse_digits(struct sql_parser *parser, int max)
{
    const struct sql_token *token = parser->token;
    char text[8] = "";
    if (token->kind != TOKEN_NUMBER || token->text.len >= sizeof(text)) {
        parse_expected(parser, "a number");
        return 0;
    }
    memcpy(text, token->text.data, token->text.len);
    long value = strtol(text, NULL, 10);
    if (value > max) {
        parse_fail(parser, "a DECIMAL has at most %d digits here", SQL_DECIMAL_DIGITS_MAX);
        return 0;
    }
    parser->token++;
    return (int)value;
}

static struct sql_type parse_decimal(struct sql_parser *parser)
{
    int precision = SQL_NARROW_DIGITS_MAX, scale = 0;
    if (parse_sign(parser, "(")) {
        precision = parse_digits(parser, SQL_DECIMAL_DIGITS_MAX);
        if (parse_sign(parser, ","))
            scale = parse_digits(parser, precision);
        parse_need_sign(parser, ")");
    }
    return sql_decimal(precision, scale);
}

static struct sql_type parse_nested(struct sql_parser *parser, enum sql_kind kind)
{
    struct sql_field *fields = NULL;
    size_t count = 0;
    bool round = kind == SQL_STRUCT && parse_sign(parser, "(");
    if (!round)
        parse_need_sign(parser, "<");
    do {
        struct sql_field field = { 0 };
        if (kind == SQL_STRUCT)
            field.name = parse_name(parser, "the name of a field");
        for (size_t i = 0; kind == SQL_STRUCT && i < count && !parser->dialect_7; i++) {
            if (bytes_equal(fields[i].name, field.name))
                parse_fail(
                    parser, "the STRUCT has two fields named %.*s", BYTES_ARG(fields[i].name));
        }
        if (count == SQL_FIELDS_MAX && !parser->dialect_7)
            parse_fail(parser, "a STRUCT can have at most %d fields", SQL_FIELDS_MAX);
        field.type = parse_type(parser);
        if (kind == SQL_MAP && count == 0 && field.type.kind != SQL_VARCHAR)
            parse_fail(parser, "the keys of a MAP are VARCHAR");
        *SQL_APPEND(parser->arena, fields, count) = field;
    } while (kind != SQL_ARRAY && parse_sign(parser, ","));
    if (kind == SQL_MAP && count != 2)
        parse_expected(parser, "MAP<VARCHAR, type>");
    size_t skip = kind == SQL_MAP && count == 2;
    struct sql_nested *nested =
        sql_new(parser->arena, sizeof(*nested) + (count - skip) * sizeof(*fields));
    nested->count = count - skip;
    memcpy(nested->fields, fields + skip, nested->count * sizeof(*fields));
    if (!parse_sign(parser, round ? ")" : ">"))
        parse_expected(parser, round ? ")" : ">");
    return (struct sql_type){ .kind = (uint8_t)kind, .nested = nested };
}

struct sql_type parse_type(struct sql_parser *parser)
{
    static const struct {
        const char *name;
        enum sql_kind kind;
    } types[] = { { "boolean", SQL_BOOLEAN }, { "bool", SQL_BOOLEAN }, { "bigint", SQL_BIGINT },
        { "int", SQL_BIGINT }, { "integer", SQL_BIGINT }, { "smallint", SQL_BIGINT },
        { "tinyint", SQL_BIGINT }, { "long", SQL_BIGINT }, { "double", SQL_DOUBLE },
        { "float", SQL_DOUBLE }, { "real", SQL_DOUBLE }, { "varchar", SQL_VARCHAR },
        { "string", SQL_VARCHAR }, { "text", SQL_VARCHAR }, { "char", SQL_VARCHAR },
        { "bytes", SQL_BYTES }, { "varbinary", SQL_BYTES }, { "binary", SQL_BYTES },
        { "blob", SQL_BYTES }, { "timestamp", SQL_TIMESTAMP }, { "timestamptz", SQL_TIMESTAMP },
        { "timestamp_ltz", SQL_TIMESTAMP }, { "datetime", SQL_TIMESTAMP }, { "date", SQL_DATE },
        { "time", SQL_TIME }, { "interval", SQL_INTERVAL }, { "array", SQL_ARRAY },
        { "map", SQL_MAP }, { "struct", SQL_STRUCT }, { "row", SQL_STRUCT } };
    struct sql_type type = sql_type_of(SQL_NULL);
    if (!parse_enter(parser))
        return type;
    if (parse_word(parser, "decimal") || parse_word(parser, "numeric") || parse_word(parser, "dec"))
        type = parse_decimal(parser);
    for (size_t i = 0; i < ARRAY_COUNT(types) && !type.kind; i++) {
        if (!parse_word(parser, types[i].name))
            continue;
        type = sql_is_nested(sql_type_of(types[i].kind)) ? parse_nested(parser, types[i].kind)
                                                         : sql_type_of(types[i].kind);
        if (type.kind == SQL_DOUBLE)
            (void)parse_word(parser, "precision");
        else if (!sql_is_nested(type) && parse_sign(parser, "(")) { /* the length of a VARCHAR */
            parser->token += parser->token->kind == TOKEN_NUMBER;
            parse_need_sign(parser, ")");
        }
        parse_time_type(parser, &type);
    }
    parser->depth--;
    if (!type.kind)
        parse_expected(parser, "a type: BOOLEAN, BIGINT, DOUBLE, DECIMAL(p,s), VARCHAR, BYTES, "
                               "TIMESTAMP, DATE, TIME, ARRAY<..>, MAP<..> or STRUCT<..>");
    return type;
}

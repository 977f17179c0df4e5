/* parse_number.c - parses numbers, and the type of a CAST. See parse.h. */
#include <math.h>

#include "processors/sql/language/decimal.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "protocol/text/c_locale.h"

enum { NUMBER_SIZE = 400 }; /* more than any DOUBLE needs without an exponent */

static void set_whole(struct sql_parser *parser, struct sql_expr *literal, sql_wide number)
{
    if (number == (int64_t)number) {
        literal->type = sql_type_of(SQL_BIGINT);
        literal->constant = value_int((int64_t)number);
        return;
    }
    literal->type = sql_decimal(sql_decimal_digits(number), 0);
    literal->constant = sql_wide_value(number, sql_new(parser->arena, SQL_WIDE_SIZE));
}

void parse_number_value(struct sql_parser *parser, struct sql_expr *literal)
{
    struct bytes text = bytes_or_empty(parser->token->text); /* null after an error */
    char copy[NUMBER_SIZE] = "";
    sql_wide number;
    if (text.len >= sizeof(copy)) {
        parse_fail(parser, "this number is too long");
        return;
    }
    memcpy(copy, text.data, text.len);
    const char *point = strchr(copy, '.');
    int scale = point ? (int)strlen(point + 1) : 0;
    bool plain = !strpbrk(copy, "eE");
    bool exact = plain && scale <= SQL_DECIMAL_DIGITS_MAX &&
                 sql_decimal_read(text, scale, ROUND_NEVER, &number);
    if (exact && !point) {
        set_whole(parser, literal, number);
    } else if (plain && !point) {
        parse_fail(parser, "this number has more than %d digits; with a point it is a DOUBLE",
            SQL_DECIMAL_DIGITS_MAX);
        return;
    } else if (exact && !parser->dialect_7) {
        sql_set_exact(parser->arena, literal, number, scale);
    } else {
        literal->type = sql_type_of(SQL_DOUBLE);
        literal->constant = value_double(c_strtod(copy, NULL));
    }
    parser->token++;
}

/* Return the length in VARCHAR(n), if the tokens from `name` on have one; otherwise 0. */
static uint32_t length_of(struct sql_parser *parser, const struct sql_token *name)
{
    sql_wide length = 0;
    if (parser->token - name < 4 || parser->token[-2].kind != TOKEN_NUMBER)
        return 0;
    if (!sql_decimal_read(parser->token[-2].text, 0, ROUND_NEVER, &length) || length < 1 ||
        length > INT32_MAX)
        sql_fail(
            parser->error, name->at, parser->token[-1].end, "a length is from 1 to %d", INT32_MAX);
    return (uint32_t)length;
}

void parse_cast_type(struct sql_parser *parser, struct sql_expr *cast)
{
    static const struct {
        const char *name;
        uint8_t bits;
    } narrow[] = { { "tinyint", 8 }, { "smallint", 16 }, { "int", 32 }, { "integer", 32 },
        { "real", 32 } };
    const struct sql_token *name = parser->token;
    cast->type = parse_type(parser);
    if (parser->dialect_7 || *parser->error->text)
        return;
    for (size_t i = 0; i < ARRAY_COUNT(narrow); i++) {
        if (word_equal(name->text, narrow[i].name))
            cast->cast.bits = narrow[i].bits;
    }
    /* As in PostgreSQL. CAST(x AS DECIMAL) has no fraction, as in Flink and Spark. */
    cast->cast.any_digits =
        cast->type.kind == SQL_DECIMAL && parser->token == name + 1 &&
        (word_equal(name->text, "numeric") || bytes_equal_text(name[-1].text, "::"));
    if (cast->type.kind == SQL_VARCHAR) {
        cast->cast.length = length_of(parser, name);
        cast->cast.pads = word_equal(name->text, "char");
    }
    if (cast->cast.pads && cast->cast.length > SQL_TEXT_VALUE_MAX)
        sql_fail(parser->error, name->at, parser->token[-1].end,
            "a text can't be longer than %d MiB", SQL_TEXT_VALUE_MAX >> 20);
    if (cast->type.kind == SQL_BYTES && length_of(parser, name))
        sql_fail(parser->error, name->at, parser->token[-1].end,
            "CAST can't limit the length of bytes: write BYTES");
}

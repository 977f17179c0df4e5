/* parse_forms.c - parses the constructors of nested values, and the functions that have words
 * between their arguments. Each becomes a plain call. See parse.h. */
#include <stdio.h>

#include "processors/sql/language/nested.h"
#include "processors/sql/language/parse/parse_nodes.h"
#include "processors/sql/language/words.h"

static struct sql_expr *text_literal(struct sql_parser *parser, uint32_t at, struct bytes text)
{
    struct sql_expr *literal = new_expr(parser, EXPR_LITERAL, at);
    literal->type = sql_type_of(SQL_VARCHAR);
    literal->constant = value_text(text.data, text.len);
    return literal;
}

static void add_further_args(struct sql_parser *parser, struct sql_expr *call)
{
    while (parse_sign(parser, ","))
        add_arg(parser, call, parse_expr(parser));
}

/* ---- constructors ---------------------------------------------------------------------------- */

static bool list_continues(const struct sql_parser *parser, const char *closing)
{
    return !parse_sees_sign(parser, 0, closing) && parser->token->kind != TOKEN_END;
}

/* a, b, ... up to the bracket of ARRAY[...] or MAP[...] */
static void parse_elements(struct sql_parser *parser, struct sql_expr *call)
{
    while (list_continues(parser, "]")) {
        add_arg(parser, call, parse_expr(parser));
        if (!parse_sign(parser, ","))
            break;
    }
}

/* 'name': x, ... up to the brace of {...} or MAP {...} */
static void parse_members(struct sql_parser *parser, struct sql_expr *call)
{
    bool is_struct = word_equal(call->names[0], "struct");
    while (list_continues(parser, "}")) {
        uint32_t at = parser->token->at;
        add_arg(parser, call,
            is_struct && parse_sees_name(parser)
                ? text_literal(parser, at, parse_name(parser, "the name of a field"))
                : parse_expr(parser));
        parse_need_sign(parser, ":");
        add_arg(parser, call, parse_expr(parser));
        if (!parse_sign(parser, ","))
            break;
    }
}

/* Return the name of a field that has none: that of its column, or one for its position. */
static struct bytes default_field_name(
    struct sql_parser *parser, const struct sql_expr *value, size_t position)
{
    char name[32];
    if (value->kind == EXPR_COLUMN && value->name_count)
        return value->names[value->name_count - 1];
    size_t len = (size_t)snprintf(name, sizeof(name), SQL_UNNAMED_FIELD, position);
    return bytes_of(memcpy(sql_new(parser->arena, len), name, len), len);
}

/* STRUCT(name := x, y AS name, z) */
static void parse_fields(struct sql_parser *parser, struct sql_expr *call)
{
    do {
        uint32_t at = parser->token->at;
        struct bytes name = { NULL, 0 };
        if (parse_sees_sign(parser, 1, ":=")) {
            name = parse_name(parser, "the name of a field");
            parse_need_sign(parser, ":=");
        }
        struct sql_expr *value = parse_expr(parser);
        if (!name.data)
            name = parse_word(parser, "as")
                       ? parse_name(parser, "the name of a field")
                       : default_field_name(parser, value, call->arg_count / 2 + 1);
        add_arg(parser, call, text_literal(parser, at, name));
        add_arg(parser, call, value);
    } while (parse_sign(parser, ","));
}

/* MAP(key := x, ...), or with commas only */
static void parse_entries(struct sql_parser *parser, struct sql_expr *call)
{
    if (!list_continues(parser, ")"))
        return;
    do
        add_arg(parser, call, parse_expr(parser));
    while ((call->arg_count % 2 && parse_sign(parser, ":=")) || parse_sign(parser, ","));
}

/* ---- functions ------------------------------------------------------------------------------- */

/* POSITION(part IN text) */
static void parse_position(struct sql_parser *parser, struct sql_expr *call)
{
    add_arg(parser, call, parse_operand(parser));
    if (parse_word(parser, "in"))
        add_arg(parser, call, parse_expr(parser));
    add_further_args(parser, call);
}

/* SUBSTRING(text [FROM n] [FOR count]) and OVERLAY(text PLACING part FROM n [FOR count]) */
static void parse_range(struct sql_parser *parser, struct sql_expr *call)
{
    bool overlay = word_equal(call->names[0], "overlay");
    add_arg(parser, call, parse_expr(parser));
    if (parse_sees_sign(parser, 0, ",")) {
        add_further_args(parser, call);
        return;
    }
    if (overlay) {
        parse_need_word(parser, "placing");
        add_arg(parser, call, parse_expr(parser));
    }
    if (!overlay && parse_sees_word(parser, 0, "for")) {
        struct sql_expr *one = new_expr(parser, EXPR_LITERAL, parser->token->at);
        one->type = sql_type_of(SQL_BIGINT);
        one->constant = value_int(1);
        add_arg(parser, call, one);
    } else {
        parse_need_word(parser, "from");
        add_arg(parser, call, parse_expr(parser));
    }
    if (parse_word(parser, "for"))
        add_arg(parser, call, parse_expr(parser));
}

/* Return whether the next word is the side of TRIM, and not a column of this name. */
static bool sees_side(const struct sql_parser *parser, const char *side)
{
    if (!parse_sees_word(parser, 0, side))
        return false;
    const struct sql_token *next = parser->token + 1;
    return next->kind != TOKEN_SIGN || bytes_equal_text(next->text, "(");
}

/* TRIM([LEADING|TRAILING|BOTH] [characters] FROM text) */
static void parse_trim(struct sql_parser *parser, struct sql_expr *call)
{
    bool leading = sees_side(parser, "leading"), trailing = sees_side(parser, "trailing");
    if (leading || trailing)
        call->names[0] = bytes_text(leading ? "ltrim" : "rtrim");
    parser->token += leading || trailing || sees_side(parser, "both");
    struct sql_expr *first = parse_sees_word(parser, 0, "from") ? NULL : parse_expr(parser);
    if (parse_word(parser, "from"))
        add_arg(parser, call, parse_expr(parser));
    if (first)
        add_arg(parser, call, first);
    add_further_args(parser, call);
}

/* JSON_VALUE(json, path [RETURNING type]), which with a type is a CAST */
static void parse_json_value(struct sql_parser *parser, struct sql_expr *expr)
{
    add_arg(parser, expr, parse_expr(parser));
    add_further_args(parser, expr);
    if (!parse_word(parser, "returning"))
        return;
    struct sql_expr *call = new_expr(parser, EXPR_CALL, expr->place.at);
    *call = *expr;
    *expr = (struct sql_expr){ .kind = EXPR_CAST, .place = call->place };
    add_arg(parser, expr, call);
    parse_cast_type(parser, expr);
}

/* ---- choosing -------------------------------------------------------------------------------- */

/* Return whether `map[` begins a MAP, and not an element of a column with this name: it does if the
 * brackets are empty or have a comma. */
static bool sees_map_elements(const struct sql_parser *parser)
{
    int depth = 0;
    for (const struct sql_token *token = parser->token + 1; token < parser->last; token++) {
        int sign = token->kind == TOKEN_SIGN ? token->text.data[0] : 0;
        depth += (sign == '(' || sign == '[' || sign == '{') -
                 (sign == ')' || sign == ']' || sign == '}');
        if (!depth || (depth == 1 && sign == ','))
            return depth || token == parser->token + 2;
    }
    return false;
}

static const struct form {
    const char *word; /* NULL: the form begins with its bracket */
    const char *name, *opening, *closing;
    void (*parse)(struct sql_parser *parser, struct sql_expr *call);
} forms[] = {
    { "array", "array", "[", "]", parse_elements },
    { NULL, "array", "[", "]", parse_elements },
    { NULL, "struct", "{", "}", parse_members },
    { "map", "map", "[", "]", parse_elements },
    { "map", "map", "{", "}", parse_members },
    { "map", NULL, "(", ")", parse_entries },
    { "struct", NULL, "(", ")", parse_fields },
    { "struct_pack", NULL, "(", ")", parse_fields },
    { "position", NULL, "(", ")", parse_position },
    { "substring", NULL, "(", ")", parse_range },
    { "substr", NULL, "(", ")", parse_range },
    { "overlay", NULL, "(", ")", parse_range },
    { "trim", NULL, "(", ")", parse_trim },
    { "json_value", NULL, "(", ")", parse_json_value },
};

static bool sees_form(const struct sql_parser *parser, const struct form *form)
{
    if (!form->word)
        return parse_sees_sign(parser, 0, form->opening);
    if (!parse_sees_sign(parser, 1, form->opening) || !parse_sees_word(parser, 0, form->word))
        return false;
    return form->parse != parse_elements || strcmp(form->word, "map") != 0 ||
           sees_map_elements(parser);
}

struct sql_expr *parse_form(struct sql_parser *parser)
{
    const struct sql_token *first = parser->token;
    const struct form *form = forms;
    while (form < forms + ARRAY_COUNT(forms) && !sees_form(parser, form))
        form++;
    if (form == forms + ARRAY_COUNT(forms))
        return NULL;
    parser->token += form->word ? 2 : 1;
    struct sql_expr *call = new_expr(parser, EXPR_CALL, first->at);
    *SQL_APPEND(parser->arena, call->names, call->name_count) =
        form->name ? bytes_text(form->name) : first->text;
    form->parse(parser, call);
    parse_need_sign(parser, form->closing);
    call->place.end = parser->token[-1].end;
    return call;
}

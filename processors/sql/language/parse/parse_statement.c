/* parse_statement.c - parses whole statements. See parse.h. */
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"

static void parse_object(struct sql_parser *parser, struct sql_statement *statement)
{
    statement->name_place = (struct sql_place){ parser->token->at, parser->token->end };
    statement->name = parse_topic_name(parser, "the name of a stream or a table");
    if (!*parser->error->text)
        statement->name_place.end = parser->token[-1].end;
}

/* ---- CREATE ---------------------------------------------------------------------------------- */

/* Parse WITH (key='value', ...). A value can also be a number, TRUE or FALSE. */
static void parse_properties(struct sql_parser *parser, struct sql_statement *statement)
{
    if (!parse_word(parser, "with"))
        return;
    parse_need_sign(parser, "(");
    do {
        struct sql_property property = { .place = { parser->token->at, parser->token->end } };
        struct out key = { 0 };
        property.key = parser->token->kind == TOKEN_STRING
                           ? parser->token++->text
                           : parse_name(parser, "the name of a property");
        out_bytes(&key, property.key.data, property.key.len);
        while (parse_sign(parser, ".")) { /* retention.ms */
            struct bytes part = parse_name(parser, "the name of a property");
            out_printf(&key, ".%.*s", (int)part.len, (const char *)part.data);
        }
        property.key = bytes_of(arena_copy(parser->arena, key.data, key.len), key.len);
        out_done(&key);
        parse_need_sign(parser, "=");
        bool negative = parse_sign(parser, "-");
        property.place.end = parser->token->end;
        if (parser->token->kind == TOKEN_END || parser->token->kind == TOKEN_SIGN)
            parse_expected(parser, "a value");
        else
            property.value = parser->token++->text;
        if (negative && property.value.len) {
            char *text = sql_new(parser->arena, property.value.len + 1);
            text[0] = '-';
            memcpy(text + 1, property.value.data, property.value.len);
            property.value = bytes_of(text, property.value.len + 1);
        }
        *SQL_APPEND(parser->arena, statement->properties, statement->property_count) = property;
    } while (parse_sign(parser, ","));
    parse_need_sign(parser, ")");
}

/* WATERMARK FOR time AS time - INTERVAL '5' SECOND */
static void parse_watermark(struct sql_parser *parser, struct sql_statement *statement)
{
    if (statement->watermark.len)
        parse_fail(parser, "there can be only one WATERMARK");
    parse_need_word(parser, "for");
    statement->watermark_place = (struct sql_place){ parser->token->at, parser->token->end };
    statement->watermark = parse_name(parser, "the column with the time of the record");
    if (!parse_word(parser, "as"))
        return;
    if (!word_same(parse_name(parser, "the same column"), statement->watermark))
        parse_fail(parser, "expected the same column: WATERMARK FOR t AS t - INTERVAL '5' SECOND");
    if (parse_sign(parser, "-"))
        statement->delay_ms = parse_interval(parser);
}

static void parse_column_def(struct sql_parser *parser, struct sql_statement *statement)
{
    struct sql_column_def column = { .place = { parser->token->at, parser->token->end } };
    column.name = parse_name(parser, "the name of a column");
    if (parse_word(parser, "as")) {
        column.expr = parse_expr(parser);
    } else {
        column.four_bytes =
            parse_sees_word(parser, 0, "int") || parse_sees_word(parser, 0, "integer") ||
            parse_sees_word(parser, 0, "float") || parse_sees_word(parser, 0, "real");
        column.type = parse_type(parser);
        if (parse_word(parser, "header")) {
            parse_need_sign(parser, "(");
            column.header = parse_string(parser, "the name of a header in quotes");
            parse_need_sign(parser, ")");
        }
        (void)parse_words(parser, "not", "null");
        column.key = parse_words(parser, "primary", "key") || parse_word(parser, "key");
        if (column.key && parse_words(parser, "not", "enforced"))
            column.key = true;
    }
    *SQL_APPEND(parser->arena, statement->columns, statement->column_count) = column;
}

/* PRIMARY KEY (a, b) after the columns. */
static void parse_key_list(struct sql_parser *parser, struct sql_statement *statement)
{
    size_t count;
    struct bytes *names = parse_names(parser, &count);
    (void)parse_words(parser, "not", "enforced");
    for (size_t i = 0; i < count; i++) {
        size_t j = 0;
        while (j < statement->column_count && !word_same(names[i], statement->columns[j].name))
            j++;
        if (j == statement->column_count)
            parse_fail(
                parser, "there is no column %.*s", (int)names[i].len, (const char *)names[i].data);
        else
            statement->columns[j].key = true;
    }
}

static void parse_view(struct sql_parser *parser, struct sql_statement *statement)
{
    statement->kind = STATEMENT_CREATE_VIEW;
    if (parse_sees_sign(parser, 0, "("))
        statement->into_names = parse_names(parser, &statement->into_count);
    parse_need_word(parser, "as");
    statement->query = parse_query(parser);
}

static void parse_create(struct sql_parser *parser, struct sql_statement *statement)
{
    if (parse_word(parser, "topic")) {
        statement->kind = STATEMENT_CREATE_TOPIC;
        parse_object(parser, statement);
        return;
    }
    statement->replace = parse_words(parser, "or", "replace");
    (void)parse_word(parser, "source"); /* accept ksqlDB's CREATE SOURCE */
    statement->table = parse_word(parser, "table");
    bool view = !statement->table && parse_word(parser, "view");
    if (!statement->table && !view && !parse_word(parser, "stream"))
        parse_expected(parser, "STREAM, TABLE or VIEW");
    if (parse_word(parser, "if")) {
        parse_need_word(parser, "not");
        parse_need_word(parser, "exists");
        statement->if_exists = true;
    }
    parse_object(parser, statement);
    if (view) {
        parse_view(parser, statement);
        return;
    }
    statement->kind = STATEMENT_CREATE;
    if (parse_sign(parser, "(")) {
        do {
            if (parse_sees_word(parser, 0, "watermark") && parse_sees_word(parser, 1, "for")) {
                parser->token++;
                parse_watermark(parser, statement);
            } else if (parse_sees_word(parser, 0, "primary") && parse_sees_word(parser, 1, "key")) {
                parser->token += 2;
                parse_key_list(parser, statement);
            } else {
                parse_column_def(parser, statement);
            }
        } while (parse_sign(parser, ","));
        statement->columns_end = parser->token->at;
        parse_need_sign(parser, ")");
    } else if (parse_words(parser, "from", "topic")) {
        statement->kind = STATEMENT_CREATE_FROM;
        statement->topic = parser->token->kind == TOKEN_STRING
                               ? parser->token++->text
                               : parse_topic_name(parser, "the name of a topic");
    }
    parse_properties(parser, statement);
    if (statement->kind == STATEMENT_CREATE && parse_word(parser, "as")) {
        if (statement->columns)
            parse_fail(parser, "the columns come from the query, so they can't be declared");
        statement->kind = STATEMENT_CREATE_AS;
        statement->query = parse_outer_query(parser);
    }
}

/* ---- other statements ------------------------------------------------------------------------ */

static void parse_insert(struct sql_parser *parser, struct sql_statement *statement)
{
    parse_need_word(parser, "into");
    parse_object(parser, statement);
    if (parse_sees_sign(parser, 0, "(") && !parse_sees_word(parser, 1, "select") &&
        !parse_sees_word(parser, 1, "with"))
        statement->into_names = parse_names(parser, &statement->into_count);
    const struct sql_query *query = statement->query = parse_outer_query(parser);
    bool values = query->row_count && !query->limit && !query->offset && !query->with;
    statement->kind = values ? STATEMENT_INSERT_VALUES : STATEMENT_INSERT;
}

static void parse_drop(struct sql_parser *parser, struct sql_statement *statement)
{
    statement->kind = STATEMENT_DROP;
    statement->table = parse_word(parser, "table");
    statement->view = !statement->table && parse_word(parser, "view");
    if (!statement->table && !statement->view && !parse_word(parser, "query"))
        parse_need_word(parser, "stream");
    statement->if_exists = parse_words(parser, "if", "exists");
    parse_object(parser, statement);
    statement->delete_topic = !statement->view && parse_words(parser, "delete", "topic");
}

static void parse_show(struct sql_parser *parser, struct sql_statement *statement)
{
    static const char *const lists[] = { "topics", "streams", "tables", "views", "queries",
        "functions", "groups", "processors" };
    statement->kind = STATEMENT_SHOW;
    for (size_t i = 0; i < ARRAY_COUNT(lists); i++) {
        if (parse_word(parser, lists[i])) {
            statement->name = bytes_text(lists[i]);
            return;
        }
    }
    parse_expected(
        parser, "TOPICS, STREAMS, TABLES, VIEWS, QUERIES, FUNCTIONS, GROUPS or PROCESSORS");
}

static void parse_describe(struct sql_parser *parser, struct sql_statement *statement)
{
    statement->kind = STATEMENT_DESCRIBE;
    (void)parse_word(parser, "extended");
    if (parse_word(parser, "topic"))
        statement->topic = parse_topic_name(parser, "the name of a topic");
    else
        parse_object(parser, statement);
}

static struct sql_statement *parse_one(struct sql_parser *parser)
{
    static const struct {
        const char *word;
        enum sql_statement_kind kind;
    } controls[] = { { "pause", STATEMENT_PAUSE }, { "resume", STATEMENT_RESUME },
        { "terminate", STATEMENT_DROP } };
    struct sql_statement *statement = sql_new(parser->arena, sizeof(*statement));
    statement->place.at = parser->token->at;
    statement->kind = STATEMENT_EMPTY;
    parser->dialect_7 |= parse_sign(parser, SQL_DIALECT_7);
    statement->dialect_7 = parser->dialect_7;
    for (size_t i = 0; i < ARRAY_COUNT(controls); i++) {
        if (!parse_word(parser, controls[i].word))
            continue;
        statement->kind = controls[i].kind;
        if (!parse_word(parser, "query") && !parse_word(parser, "stream"))
            (void)parse_word(parser, "table");
        parse_object(parser, statement);
        return statement;
    }
    if (parse_word(parser, "create")) {
        parse_create(parser, statement);
    } else if (parse_word(parser, "insert")) {
        parse_insert(parser, statement);
    } else if (parse_word(parser, "alter")) {
        statement->kind = STATEMENT_RENAME;
        if (!parse_word(parser, "stream"))
            parse_need_word(parser, "table");
        parse_object(parser, statement);
        parse_need_word(parser, "rename");
        parse_need_word(parser, "to");
        statement->new_name = parse_topic_name(parser, "the new name");
    } else if (parse_word(parser, "drop")) {
        parse_drop(parser, statement);
    } else if (parse_word(parser, "show") || parse_word(parser, "list")) {
        parse_show(parser, statement);
    } else if (parse_word(parser, "describe") || parse_word(parser, "desc")) {
        parse_describe(parser, statement);
    } else if (parse_word(parser, "explain")) {
        statement->kind = STATEMENT_EXPLAIN;
        if (parse_enter(parser))
            statement->explained = parse_one(parser);
        parser->depth--;
    } else if (parse_sees_word(parser, 0, "select") || parse_sees_word(parser, 0, "with") ||
               parse_sees_word(parser, 0, "values") || parse_sees_sign(parser, 0, "(")) {
        statement->kind = STATEMENT_SELECT;
        statement->query = parse_outer_query(parser);
    } else if (parser->token->kind != TOKEN_END && !parse_sees_sign(parser, 0, ";")) {
        parse_expected(parser,
            "a statement: SELECT, CREATE, INSERT, DROP, SHOW, DESCRIBE, EXPLAIN, "
            "ALTER, PAUSE or RESUME");
    }
    return statement;
}

struct sql_statement *sql_parse(struct arena *arena, struct bytes text, struct sql_error *error)
{
    struct sql_parser parser = { .arena = arena, .text = text, .error = error };
    size_t count;
    parser.tokens = parser.token = sql_tokens(arena, text, &count, error);
    if (!parser.tokens)
        return NULL;
    parser.last = parser.tokens + count - 1;
    struct sql_statement *statement = parse_one(&parser);
    statement->place.end = parser.token > parser.tokens ? parser.token[-1].end : 0;
    if (statement->explained)
        statement->explained->place.end = statement->place.end;
    if (parser.token->kind != TOKEN_END && !parse_sees_sign(&parser, 0, ";"))
        parse_expected(&parser, "the end of the statement or a semicolon");
    return *error->text ? NULL : statement;
}

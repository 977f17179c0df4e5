/* parse_from.c - parses the relations of FROM: names, windows, joins. See parse.h. */
#include "processors/sql/language/parse.h"
#include "processors/sql/language/parse/parse_time.h"
#include "processors/sql/language/words.h"

/* Parse the name of a stream, a table or a topic, or system.name. */
static void parse_relation_name(struct sql_parser *parser, struct sql_from *from, const char *what)
{
    if (parse_sees_word(parser, 0, "system") && parse_sees_sign(parser, 1, "."))
        from->name = parse_name(parser, what);
    else
        from->name = parse_topic_name(parser, what);
    if (parse_sign(parser, ".")) {
        from->schema = from->name;
        from->name = parse_name(parser, "the name of a relation");
    }
}

/* ---- windows --------------------------------------------------------------------------------- */

static enum sql_window_kind window_kind(const struct sql_token *token)
{
    static const struct {
        const char *name;
        enum sql_window_kind kind;
    } kinds[] = { { "tumble", WINDOW_TUMBLE }, { "tumbling", WINDOW_TUMBLE }, { "hop", WINDOW_HOP },
        { "hopping", WINDOW_HOP }, { "session", WINDOW_SESSION } };
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++) {
        if (token->kind == TOKEN_WORD && word_equal(token->text, kinds[i].name))
            return kinds[i].kind;
    }
    return WINDOW_NONE;
}

/* Parse the columns of PARTITION BY in SESSION, up to the time or the gap. */
static void parse_partition(struct sql_parser *parser, struct sql_window *window)
{
    bool more = true;
    while (more) {
        *SQL_APPEND(parser->arena, window->partition, window->partition_count) = parse_expr(parser);
        more = parse_sees_sign(parser, 0, ",") && !parse_sees_word(parser, 1, "descriptor") &&
               !parse_sees_word(parser, 1, "interval");
        parser->token += more;
    }
}

static void parse_zone(struct sql_parser *parser, struct sql_window *window)
{
    if (!parse_words(parser, "time", "zone"))
        parse_expected(parser, "TIME ZONE 'name'");
    window->zone_name = bytes_or_empty(parse_string(parser, "a zone such as 'Europe/Berlin'"));
}

/* Parse TUMBLE(TABLE t, DESCRIPTOR(time), size [, offset] [, TIME ZONE zone]),
 *       HOP(TABLE t, DESCRIPTOR(time), step, size [, offset] [, TIME ZONE zone]) or
 *       SESSION(TABLE t [PARTITION BY columns], DESCRIPTOR(time), gap). */
static void parse_window_function(struct sql_parser *parser, struct sql_from *from)
{
    struct sql_window *window = &from->window;
    window->place = (struct sql_place){ parser->token->at, parser->token->end };
    window->kind = window_kind(parser->token++);
    parse_need_sign(parser, "(");
    (void)parse_word(parser, "data");
    (void)parse_sign(parser, "=>");
    (void)parse_word(parser, "table");
    parse_relation_name(parser, from, "the name of a stream, a table or a topic");
    if (parse_words(parser, "partition", "by"))
        parse_partition(parser, window);
    parse_need_sign(parser, ",");
    if (parse_word(parser, "descriptor")) {
        parse_need_sign(parser, "(");
        window->time = parse_expr(parser);
        parse_need_sign(parser, ")");
        parse_need_sign(parser, ",");
    }
    window->size_ms = parse_interval(parser);
    if (window->kind == WINDOW_HOP) {
        window->step_ms = window->size_ms;
        parse_need_sign(parser, ",");
        window->size_ms = parse_interval(parser);
    }
    if (window->kind != WINDOW_SESSION && !parse_sees_word(parser, 1, "time") &&
        parse_sign(parser, ","))
        window->offset_ms = parse_signed_interval(parser);
    if (parse_sign(parser, ","))
        parse_zone(parser, window);
    parse_need_sign(parser, ")");
}

/* Parse ksqlDB's WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 10 SECONDS), WINDOW HOPPING (SIZE ..,
 * ADVANCE BY ..) and WINDOW SESSION (5 MINUTES). */
static void parse_window_clause(struct sql_parser *parser, struct sql_from *from)
{
    struct sql_window *window = &from->window;
    window->place = (struct sql_place){ parser->token->at, parser->token[1].end };
    parser->token++;
    window->kind = window_kind(parser->token);
    window->implied = true;
    if (!window->kind) {
        parse_expected(parser, "TUMBLING, HOPPING or SESSION");
        return;
    }
    parser->token++;
    parse_need_sign(parser, "(");
    do {
        if (parse_words(parser, "advance", "by"))
            window->step_ms = parse_interval(parser);
        else if (parse_words(parser, "grace", "period"))
            window->grace_ms = parse_interval(parser);
        else if (parse_sees_word(parser, 0, "time"))
            parse_zone(parser, window);
        else if (parse_word(parser, "retention"))
            window->retention_ms = parse_interval(parser);
        else if (parse_word(parser, "size") || window->kind == WINDOW_SESSION)
            window->size_ms = parse_interval(parser);
        else
            parse_expected(parser, "SIZE, ADVANCE BY or GRACE PERIOD");
    } while (parse_sign(parser, ","));
    parse_need_sign(parser, ")");
}

/* ---- relations ------------------------------------------------------------------------------- */

static void parse_alias(struct sql_parser *parser, struct sql_from *from)
{
    bool given = parse_word(parser, "as");
    bool clause = parse_sees_word(parser, 0, "window") && window_kind(parser->token + 1);
    if (given || (parse_sees_alias(parser) && !clause))
        from->alias = parse_name(parser, "another name for the relation");
    if (from->alias.len && parse_sees_sign(parser, 0, "("))
        from->column_names = parse_names(parser, &from->column_name_count);
}

static void parse_as_of(struct sql_parser *parser, struct sql_from *from)
{
    if (!parse_sees_word(parser, 2, "as") || !parse_sees_word(parser, 3, "of") ||
        !parse_words(parser, "for", "system_time"))
        return;
    parser->token += 2;
    from->as_of = parse_expr(parser);
}

static void parse_unnest(struct sql_parser *parser, struct sql_from *from)
{
    from->kind = FROM_UNNEST;
    parse_need_sign(parser, "(");
    from->expr = parse_expr(parser);
    parse_need_sign(parser, ")");
    from->ordinality = parse_words(parser, "with", "ordinality");
}

/* Return whether a function follows that reads a file: csv('path') or json_lines('path'). */
static bool sees_file(const struct sql_parser *parser)
{
    return (parse_sees_word(parser, 0, "csv") || parse_sees_word(parser, 0, "json_lines")) &&
           parse_sees_sign(parser, 1, "(");
}

/* Parse csv('path', option = value, ...). */
static void parse_file(struct sql_parser *parser, struct sql_from *from)
{
    from->kind = FROM_FILE;
    from->name = parser->token->text;
    parser->token += 2;
    struct bytes path = parse_string(parser, "the path of a file in quotes");
    from->expr = sql_new(parser->arena, sizeof(*from->expr));
    from->expr->constant = value_text(path.data, path.len);
    while (parse_sign(parser, ",")) {
        struct sql_property option = { .key = parse_name(parser, "the name of an option") };
        if (!parse_sign(parser, "=>"))
            parse_need_sign(parser, "=");
        if (parser->token->kind == TOKEN_END || parser->token->kind == TOKEN_SIGN)
            parse_expected(parser, "a value");
        else
            option.value = parser->token++->text;
        *SQL_APPEND(parser->arena, from->options, from->option_count) = option;
    }
    parse_need_sign(parser, ")");
}

/* Make `from` stand for a join of several relations. */
static void nest(struct sql_parser *parser, struct sql_from *from, struct sql_from *first)
{
    struct sql_query model = { .place = first->place, .dialect_7 = parser->dialect_7 };
    from->kind = FROM_QUERY;
    from->nested = true;
    from->query = sql_select_all(parser->arena, &model);
    from->query->from = first;
}

/* Parse a query or a join, and the closing parenthesis. */
static void parse_inner(struct sql_parser *parser, struct sql_from *from)
{
    if (parse_sees_query(parser)) {
        from->kind = FROM_QUERY;
        from->query = parse_query(parser);
    } else if (parse_enter(parser)) {
        nest(parser, from, parse_from(parser));
        parser->depth--;
    }
    parse_need_sign(parser, ")");
}

static struct sql_from *parse_relation(struct sql_parser *parser)
{
    struct sql_from *from = sql_new_from(parser->arena, (struct sql_place){ parser->token->at, 0 });
    if (sql_tree_full(parser->arena, from->place, parser->error))
        parser->token = parser->last;
    (void)parse_word(parser, "lateral");
    bool table = parse_sees_word(parser, 0, "table") && parse_sees_sign(parser, 1, "(");
    parser->token += table ? 2 : 0;
    if (window_kind(parser->token) && parse_sees_sign(parser, 1, "(")) {
        parse_window_function(parser, from);
    } else if (parse_word(parser, "unnest")) {
        parse_unnest(parser, from);
    } else if (sees_file(parser)) {
        parse_file(parser, from);
    } else if (parse_sign(parser, "(")) {
        parse_inner(parser, from);
    } else {
        parse_relation_name(parser, from, "a stream, a table, a topic or a query in parentheses");
    }
    if (table)
        parse_need_sign(parser, ")");
    from->place.end = parser->token > parser->tokens ? parser->token[-1].end : from->place.at;
    parse_as_of(parser, from);
    parse_alias(parser, from);
    from->nested &= !from->alias.len; /* an alias hides the names of the relations inside */
    if (parse_sees_word(parser, 0, "window") && window_kind(parser->token + 1))
        parse_window_clause(parser, from);
    return from;
}

/* ---- joins ----------------------------------------------------------------------------------- */

static enum sql_join parse_join(struct sql_parser *parser)
{
    static const struct {
        const char *name;
        enum sql_join join;
    } joins[] = { { "inner", JOIN_INNER }, { "left", JOIN_LEFT }, { "right", JOIN_RIGHT },
        { "full", JOIN_FULL }, { "cross", JOIN_CROSS } };
    static const char *const others[][2] = { { "semi", "WHERE EXISTS (query)" },
        { "anti", "WHERE NOT EXISTS (query)" }, { "asof", "a condition on the times, and QUALIFY" },
        { "positional", "a join on ROW_NUMBER()" } };
    for (size_t i = 0; i < ARRAY_COUNT(others); i++) {
        if (parse_sees_word(parser, parse_sees_word(parser, 0, "left"), others[i][0]))
            parse_fail(parser, "there is no %s join: write %s", others[i][0], others[i][1]);
    }
    if (parse_word(parser, "join"))
        return JOIN_INNER;
    for (size_t i = 0; i < ARRAY_COUNT(joins); i++) {
        if (!parse_word(parser, joins[i].name))
            continue;
        (void)parse_word(parser, "outer");
        parse_need_word(parser, "join");
        return joins[i].join;
    }
    return JOIN_NONE;
}

/* Parse WITHIN 1 HOUR, or WITHIN (1 HOUR, 2 HOURS), perhaps with GRACE PERIOD 5 MINUTES. */
static void parse_within(struct sql_parser *parser, struct sql_from *from)
{
    bool two = parse_sign(parser, "(");
    from->before_ms = from->after_ms = parse_interval(parser);
    if (two) {
        parse_need_sign(parser, ",");
        from->after_ms = parse_interval(parser);
        parse_need_sign(parser, ")");
    }
    if (parse_words(parser, "grace", "period"))
        from->within_grace_ms = parse_interval(parser);
}

/* Parse what follows LATERAL VIEW in Spark: [OUTER] EXPLODE(array) [name] AS column, ... */
static struct sql_from *parse_lateral_view(struct sql_parser *parser)
{
    struct sql_from *from =
        sql_new_from(parser->arena, (struct sql_place){ parser->token->at, parser->token->end });
    from->join = parse_word(parser, "outer") ? JOIN_LEFT : JOIN_CROSS;
    parse_need_word(parser, "explode");
    parse_unnest(parser, from);
    if (!parse_sees_word(parser, 0, "as"))
        from->alias = parse_name(parser, "a name for the relation");
    parse_need_word(parser, "as");
    do
        *SQL_APPEND(parser->arena, from->column_names, from->column_name_count) =
            parse_name(parser, "a name for the column");
    while (parse_sign(parser, ","));
    return from;
}

/* Parse a relation with its JOIN and its condition. Returns NULL if none follows. */
static struct sql_from *parse_joined(struct sql_parser *parser)
{
    if (parse_words(parser, "lateral", "view"))
        return parse_lateral_view(parser);
    bool natural = parse_word(parser, "natural");
    enum sql_join join = parse_join(parser);
    if (natural && (!join || join == JOIN_CROSS))
        parse_expected(parser, "JOIN after NATURAL");
    if (!join)
        return NULL;
    struct sql_from *from = parse_relation(parser);
    from->join = join;
    from->natural = natural;
    if (parse_word(parser, "within"))
        parse_within(parser, from);
    if (join == JOIN_CROSS || natural)
        return from;
    if (parse_word(parser, "using")) {
        from->using_names = parse_names(parser, &from->using_count);
    } else if (from->kind != FROM_UNNEST || parse_sees_word(parser, 0, "on")) {
        parse_need_word(parser, "on");
        from->on = parse_expr(parser);
    }
    return from;
}

static struct sql_from *last_of(struct sql_from *from)
{
    while (from->next)
        from = from->next;
    return from;
}

/* Parse relations with JOIN between them, up to a comma. */
static struct sql_from *parse_join_chain(struct sql_parser *parser, bool after_comma)
{
    struct sql_from *first = parse_relation(parser);
    if (first->nested && !after_comma && !first->window.kind) /* these parentheses change nothing */
        first = first->query->from;
    if (after_comma && parse_word(parser, "within"))
        parse_within(parser, first);
    bool keeps_right = false;
    for (struct sql_from *last = last_of(first); (last->next = parse_joined(parser));
         last = last->next)
        keeps_right |= last->next->join == JOIN_RIGHT || last->next->join == JOIN_FULL;
    if (!after_comma || !keeps_right || parser->dialect_7)
        return first;
    /* JOIN has a higher precedence than the comma. Only RIGHT and FULL make that visible. */
    struct sql_from *from = sql_new_from(parser->arena, first->place);
    nest(parser, from, first);
    return from;
}

struct sql_from *parse_from(struct sql_parser *parser)
{
    struct sql_from *first = parse_join_chain(parser, false), *last = first;
    while (parse_sign(parser, ",")) {
        last = last_of(last);
        last = last->next = parse_join_chain(parser, true);
        last->join = JOIN_CROSS;
        last->comma = true;
    }
    return first;
}

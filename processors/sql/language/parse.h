/*
 * parse.h - makes the syntax tree of a statement, by recursive descent.
 *
 * After the first error, the parser behaves as if the text had ended. So its functions need not
 * check for errors, and never return NULL.
 */
#ifndef SQL_PARSE_H
#define SQL_PARSE_H

#include "processors/sql/language/syntax.h"

enum {
    SQL_ARENA_MAX = 256 << 20,
    SQL_TREE_MAX = 128 << 20,  /* bytes of the arena; the rest is for the steps after the binder */
    SQL_NODES_MAX = 2 << 20,   /* limit of expression nodes; a shared node counts per use */
    SQL_DEPTH_MAX = 256,       /* parentheses, calls and queries inside each other */
    SQL_TREE_DEPTH_MAX = 1000, /* levels of an expression */
    SQL_COLUMNS_MAX = 10000,   /* of a result */
    SQL_SETS_MAX = 4096,       /* grouping sets of a query */
    SQL_NAMES_MAX = 1000,      /* queries of a WITH, and windows of a WINDOW */
};

/* Parse the first statement of `text`, to its semicolon or to the end. The arena and the text must
 * outlive the tree. Returns NULL after an error. */
struct sql_statement *sql_parse(struct arena *arena, struct bytes text, struct sql_error *error);

/* ---- for the parse*.c files ------------------------------------------------------------------ */

struct sql_parser {
    struct arena *arena;
    struct bytes text;
    struct sql_error *error;
    const struct sql_token *tokens, *last;
    const struct sql_token *token; /* the next token */
    bool dialect_7;                /* see SQL_DIALECT_7 */
    int depth;
    size_t nodes; /* parsed so far: see SQL_NODES_MAX */
};

/* Return zeroed memory in the arena. The callers keep the tree below SQL_TREE_MAX. */
void *sql_new(struct arena *arena, size_t size) __attribute__((returns_nonnull));
/* Return a copy in the arena, which is never null. */
struct bytes sql_copy(struct arena *arena, struct bytes text);
/* Append an element to an array in the arena. `count` must be the number of its elements. */
void *sql_grown(struct arena *arena, void *array, size_t count, size_t element_size);
#define SQL_APPEND(arena, array, count)                                                            \
    ((array) = sql_grown((arena), (array), (count), sizeof(*(array))), &(array)[(count)++])

/* Return a relation of FROM that has only its defaults. */
struct sql_from *sql_new_from(struct arena *arena, struct sql_place place);
/* Return SELECT * FROM (query). */
struct sql_query *sql_select_all(struct arena *arena, struct sql_query *query);

/* Return whether the tree has reached SQL_TREE_MAX, and set the error if so. */
bool sql_tree_full(const struct arena *arena, struct sql_place place, struct sql_error *error);

/* Set the error at the next token. */
void parse_fail(struct sql_parser *parser, const char *format, ...) PRINTF_LIKE(2, 3);
/* Set the error that another token was expected. */
void parse_expected(struct sql_parser *parser, const char *what);
/* Return whether the next token, or the one after `ahead` further tokens, is this keyword. */
bool parse_sees_word(const struct sql_parser *parser, size_t ahead, const char *word);
bool parse_sees_sign(const struct sql_parser *parser, size_t ahead, const char *sign);
/* Take the next token if it is this keyword or this sign. */
bool parse_word(struct sql_parser *parser, const char *word);
bool parse_sign(struct sql_parser *parser, const char *sign);
/* Take several keywords, or none of them. */
bool parse_words(struct sql_parser *parser, const char *first, const char *second);
/* Take the next token, and set an error unless it is this keyword or sign. */
void parse_need_word(struct sql_parser *parser, const char *word);
void parse_need_sign(struct sql_parser *parser, const char *sign);
/* Take a name. `what` describes the expected name in the error message. */
struct bytes parse_name(struct sql_parser *parser, const char *what);
bool parse_sees_name(const struct sql_parser *parser);
/* Take the name of a topic, a stream or a table. Dots and dashes inside it need no quotes. */
struct bytes parse_topic_name(struct sql_parser *parser, const char *what);
/* Return whether a name follows that is an alias without AS, not the start of a clause. */
bool parse_sees_alias(const struct sql_parser *parser);
/* Take a list of names in parentheses. */
struct bytes *parse_names(struct sql_parser *parser, size_t *ret_count);
struct bytes parse_string(struct sql_parser *parser, const char *what);
/* Take 5 SECONDS or INTERVAL '5' SECOND, and return it in ms. It must not be negative. */
int64_t parse_interval(struct sql_parser *parser);
/* Parse a text like '5 seconds' or '250ms'. Returns false if it is not valid. */
bool sql_interval_text(struct bytes text, int64_t *ret_ms);
struct sql_type parse_type(struct sql_parser *parser);
/* Take the type of a CAST, with its range or length. */
void parse_cast_type(struct sql_parser *parser, struct sql_expr *cast);
/* Take a number, and set the type and the value of the literal. */
void parse_number_value(struct sql_parser *parser, struct sql_expr *literal);
/* Enter a level of nesting, and refuse more than SQL_DEPTH_MAX. */
bool parse_enter(struct sql_parser *parser);

struct sql_expr *parse_expr(struct sql_parser *parser);
/* Parse an expression without comparisons and logical operators. */
struct sql_expr *parse_operand(struct sql_parser *parser);
/* Parse a constructor or a function with a syntax of its own. Returns NULL if none follows. */
struct sql_expr *parse_form(struct sql_parser *parser);
/* Like parse_operand, without a further level of nesting. */
struct sql_expr *parse_arithmetic(struct sql_parser *parser);
struct sql_expr *parse_comparison(struct sql_parser *parser);
/* Combine one or more terms with "and" or "or". Many terms make a balanced tree. */
struct sql_expr *parse_combine(
    struct sql_parser *parser, const char *name, struct sql_expr **terms, size_t count);
/* Return whether a query follows, after an opening parenthesis that has been taken. */
bool parse_sees_query(const struct sql_parser *parser);
/* Parse a query and its closing parenthesis, as an expression that starts at `at`. */
struct sql_expr *parse_subquery(struct sql_parser *parser, enum sql_expr_kind kind, uint32_t at);
struct sql_expr **parse_exprs(struct sql_parser *parser, size_t *ret_count);
struct sql_order *parse_order(struct sql_parser *parser, size_t *ret_count);
struct sql_over *parse_over(struct sql_parser *parser);
/* Parse the definitions after the word WINDOW. */
void parse_windows(struct sql_parser *parser, struct sql_query *query);
/* Take IGNORE NULLS or RESPECT NULLS, if one of them follows. */
void parse_null_treatment(struct sql_parser *parser, struct sql_expr *call);
/* Parse what follows GROUP BY. */
void parse_groups(struct sql_parser *parser, struct sql_query *query);
/* Parse the query of a statement. */
struct sql_query *parse_outer_query(struct sql_parser *parser);
/* Parse a query inside another one. */
struct sql_query *parse_query(struct sql_parser *parser);
struct sql_from *parse_from(struct sql_parser *parser);

#endif

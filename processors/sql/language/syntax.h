/*
 * syntax.h - the syntax tree of a statement, as parse.h makes it and bind.h annotates it.
 *
 * All nodes are in the arena of the statement, and their names point into its text.
 */
#ifndef SQL_SYNTAX_H
#define SQL_SYNTAX_H

#include "processors/sql/language/token.h"
#include "processors/sql/language/type.h"
#include "processors/sql/language/words.h"

struct sql_query;
struct sql_from;
struct sql_function;
struct sql_frame;
struct zone;

struct sql_place {
    uint32_t at, end; /* byte positions in the text */
};

/* ---- expressions ----------------------------------------------------------------------------- */

enum sql_expr_kind {
    EXPR_LITERAL,  /* `constant` */
    EXPR_COLUMN,   /* `names`: column, or relation and column, or further names for fields */
    EXPR_STAR,     /* *, or relation.*: in COUNT(*), and in a SELECT list, EXCEPT `args` */
    EXPR_CALL,     /* the function or the operator names[0], with `args` */
    EXPR_CASE,     /* args: condition and result in turns, and at the end the result of ELSE */
    EXPR_CAST,     /* args[0] becomes a value of `type` */
    EXPR_IN,       /* args[0] equals one of the others */
    EXPR_QUERY,    /* the only value of `query` */
    EXPR_EXISTS,   /* `query` has a row */
    EXPR_IN_QUERY, /* args[0] is a value of `query`; both have the same type */
};

/* The name of the call that stands for (a, b, ...) until its comparison is rewritten. */
#define SQL_ROW "(,)"

struct sql_order {
    struct sql_expr *expr;
    bool descending, nulls_first;
    bool dialect_7; /* nested values are ordered by their JSON texts */
};

enum sql_over_function {
    OVER_AGGREGATE, /* see sql_expr.aggregate */
    OVER_ROW_NUMBER,
    OVER_RANK,
    OVER_DENSE_RANK,
    OVER_NTILE,
    OVER_PERCENT_RANK,
    OVER_CUME_DIST,
    OVER_LAG, /* args: value [, BIGINT distance [, default of the value's type]] */
    OVER_LEAD,
    OVER_FIRST_VALUE,
    OVER_LAST_VALUE,
    OVER_NTH_VALUE,
};

enum sql_frame_unit { FRAME_RANGE, FRAME_ROWS, FRAME_GROUPS };

/* One end of a frame. */
struct sql_bound {
    enum sql_bound_kind {
        BOUND_FIRST, /* UNBOUNDED PRECEDING */
        BOUND_PRECEDING,
        BOUND_CURRENT,
        BOUND_FOLLOWING,
        BOUND_LAST, /* UNBOUNDED FOLLOWING */
    } kind;
    /* Of PRECEDING and FOLLOWING. After bind.h, a literal from 0 on. For ROWS and GROUPS it is a
     * BIGINT. For RANGE it has the type of the only ORDER BY key, or is an interval (also of
     * months) if that is a TIMESTAMP or a TIME. */
    struct sql_expr *offset;
};

/* OVER (PARTITION BY ... ORDER BY ... frame) */
struct sql_over {
    struct bytes base; /* the named window that bind.h completes this one from; or empty */
    struct sql_expr **partition;
    size_t partition_count;
    struct sql_order *order;
    size_t order_count;
    bool framed; /* if not, the frame is RANGE from BOUND_FIRST to BOUND_CURRENT */
    enum sql_frame_unit unit;
    struct sql_bound start, end;
    enum sql_over_function function; /* set by bind.h */
};

/* WINDOW name AS (...) */
struct sql_named_over {
    struct bytes name;
    struct sql_over *over;
};

struct sql_digits {
    uint8_t precision, scale;
};

/* What a CAST asks for beyond its type. */
struct sql_cast {
    uint32_t length; /* VARCHAR(n) and CHAR(n): the most characters; 0: any number */
    uint8_t bits;    /* TINYINT, SMALLINT, INT and REAL; 0: all 64 */
    bool pads;       /* CHAR(n) */
    bool tries;      /* TRY_CAST */
    bool any_digits; /* NUMERIC without a precision: bind.h chooses the digits */
};

struct sql_expr {
    enum sql_expr_kind kind;
    struct sql_place place;
    struct bytes *names;
    size_t name_count;
    struct sql_expr **args;
    size_t arg_count;
    struct sql_value constant;
    /* Set for a literal with a point, and for arithmetic on such literals. It is this DECIMAL
     * beside a DECIMAL or another literal. Its `type` is DOUBLE, unless that loses digits. */
    struct sql_digits exact;
    struct sql_cast cast;
    struct sql_query *query;
    bool distinct;     /* COUNT(DISTINCT x) */
    bool ignore_nulls; /* LAG(x) IGNORE NULLS */
    bool respect_nulls;
    bool dialect_7; /* see SQL_DIALECT_7; that of its declaration, if it is a computed column */
    /* ORDER BY of an aggregate. Its expressions are the last `order_count` of `args`. */
    const struct sql_order *order;
    size_t order_count;
    struct sql_expr *filter; /* FILTER (WHERE x) */
    struct sql_over *over;

    /* ---- set by bind.h ---- */
    bool bound;
    struct sql_type type;
    const struct sql_function *function;
    struct sql_from *from; /* the relation of a column */
    uint32_t column;       /* index in from->columns; see also bind_group.c */
    uint8_t aggregate;     /* enum sql_aggregate_kind */
    /* Computes the value. NULL for a subquery, a window function and an aggregate. */
    struct sql_value (*run)(const struct sql_expr *expr, struct sql_frame *frame);
    void *data; /* what `run` has prepared, such as a compiled regular expression */
};

/* Return whether an expression calls the function or operator `name` with `count` arguments. */
static inline bool sql_is_call(const struct sql_expr *expr, const char *name, size_t count)
{
    return expr->kind == EXPR_CALL && expr->arg_count == count && expr->name_count &&
           word_equal(expr->names[0], name);
}

/* ---- queries --------------------------------------------------------------------------------- */

enum sql_window_kind { WINDOW_NONE, WINDOW_TUMBLE, WINDOW_HOP, WINDOW_SESSION };

/* TUMBLE(TABLE t, DESCRIPTOR(time), size), and so on. It adds the columns window_start, window_end
 * and window_time to those of t. */
struct sql_window {
    enum sql_window_kind kind;
    struct sql_place place;
    struct sql_expr *time; /* NULL: the time attribute of the relation */
    int64_t size_ms, step_ms, offset_ms;
    struct bytes zone_name;      /* TIME ZONE; null: none */
    const struct zone *zone;     /* set by bind.h: see window.h */
    int64_t end_gap_ms;          /* of SESSION: window_end is this long after its last record */
    int64_t grace_ms;            /* -1: not given */
    int64_t retention_ms;        /* of the topic with the result; 0: not given */
    struct sql_expr **partition; /* of SESSION */
    size_t partition_count;
    bool implied; /* ksqlDB's form: GROUP BY contains the window without naming it */
};

enum sql_from_kind { FROM_NAME, FROM_QUERY, FROM_UNNEST, FROM_FILE };
enum sql_join { JOIN_NONE, JOIN_INNER, JOIN_LEFT, JOIN_RIGHT, JOIN_FULL, JOIN_CROSS };

struct sql_column {
    struct bytes name;
    struct sql_type type;
    bool hidden; /* not part of `*` */
};

struct sql_property {
    struct bytes key, value;
    struct sql_place place;
};

/* A relation of FROM. JOIN joins it to all relations before it. */
struct sql_from {
    enum sql_from_kind kind;
    struct sql_place place;
    struct bytes schema, name; /* for FROM_FILE, `name` is the function */
    struct bytes alias;        /* the name for other parts of the query; empty: none */
    struct bytes *column_names;
    size_t column_name_count;
    bool all_named; /* `column_names` must name each column */
    struct sql_window window;
    struct sql_query *query; /* FROM_QUERY */
    /* `query` stands for a join in parentheses. The names of its relations are visible outside, and
     * bind.h adds the columns that are used there to its SELECT list. */
    bool nested;
    struct sql_expr *expr;        /* the array of UNNEST; the path of a file */
    bool ordinality;              /* UNNEST ... WITH ORDINALITY */
    bool exploded;                /* UNNEST that stands for EXPLODE in the SELECT list */
    struct sql_property *options; /* of a file */
    size_t option_count;
    enum sql_join join;
    bool comma, natural; /* JOIN_CROSS was written as a comma; NATURAL JOIN */
    struct sql_expr *on;
    struct bytes *using_names;
    size_t using_count;
    int64_t before_ms, after_ms; /* WITHIN; -1: not given */
    int64_t within_grace_ms;
    struct sql_expr *as_of; /* FOR SYSTEM_TIME AS OF; or NULL */
    struct sql_from *next;

    /* ---- set by bind.h ---- */
    struct sql_column *columns;
    size_t column_count;
    /* For FROM_NAME: the named relation. NULL if the name is that of a WITH query, `query`. A view,
     * and a WITH query that is read only here, become FROM_QUERY. */
    const struct sql_relation *relation;
    uint32_t index;         /* unique among the statement's relations: see sql_frame.rows */
    bool by_fields;         /* UNNEST: the query names the fields of the element, not the element */
    bool *used;             /* which columns the query needs */
    uint32_t window_column; /* index of window_start, if there is a window */
    struct sql_expr *time;  /* the time attribute, if it is needed; or NULL */
};

struct sql_item {
    struct sql_expr *expr;
    struct bytes name; /* of the column; never empty after bind.h */
    bool named;        /* it has an alias */
    bool after_number; /* the alias follows a number, without AS */
    bool is_column;    /* set by bind.h: it was written as the name of a column */
};

enum sql_emit { EMIT_DEFAULT, EMIT_CHANGES, EMIT_FINAL, EMIT_EVERY };
/* A chain of set operations is computed from left to right. The parser puts operands that must be
 * computed first into subqueries. */
enum sql_set {
    SET_NONE,
    SET_UNION,
    SET_UNION_ALL,
    SET_INTERSECT,
    SET_INTERSECT_ALL,
    SET_EXCEPT,
    SET_EXCEPT_ALL,
};

struct sql_with {
    struct bytes name;
    struct sql_place place;
    struct bytes *column_names;
    size_t column_name_count;
    struct sql_query *query;
    /* After bind.h: the last SELECT of `query` has `query` itself in its FROM, once. */
    bool recursive;
    struct sql_with *next;
};

/* One SELECT. If UNION or a similar operator combines several, the first one holds ORDER BY and the
 * later clauses for the whole result. */
struct sql_query {
    struct sql_place place;
    bool dialect_7; /* see SQL_DIALECT_7 */
    struct sql_with *with;
    bool distinct;
    struct sql_item *items;
    size_t item_count;
    struct sql_from *from;
    struct sql_expr *where;
    struct sql_expr **groups;
    size_t group_count;
    bool group_all; /* GROUP BY ALL */
    uint64_t *sets; /* ROLLUP, CUBE and GROUPING SETS: each has a bit for each of `groups` */
    size_t set_count;
    struct sql_expr *having;
    struct sql_expr *qualify; /* bind.h turns it into the WHERE of an outer query */
    struct sql_named_over *windows;
    size_t window_count;
    struct sql_expr **values; /* VALUES (...), (...): all values, in place of a SELECT list */
    size_t value_count, row_count;

    enum sql_set set; /* how this query is combined with the ones before it */
    struct sql_query *other;

    struct sql_order *order;
    size_t order_count;
    struct sql_expr *limit, *offset;
    struct sql_expr **partition; /* PARTITION BY: the key of a stream's records */
    size_t partition_count;
    enum sql_emit emit;
    int64_t every_ms;

    /* ---- set by bind.h ---- */
    struct sql_query *parent;   /* the outer query, whose columns this query can use */
    struct sql_column *columns; /* of the result */
    size_t column_count;
    bool grouped; /* it has groups or aggregates */
    struct sql_expr **aggregates;
    size_t aggregate_count;
    /* What to compute for the result: the expressions of the SELECT list, HAVING and ORDER BY. If
     * the query has groups, they read the values of a group and of its aggregates. */
    struct sql_expr **outputs, *having_output, **order_outputs;
    /* Of a query in an expression: what it reads from the query that has this expression. */
    struct sql_expr **outer_values;
    size_t outer_value_count;
    bool has_times;       /* sql_bind_times has seen it */
    bool correlated;      /* it uses columns of `parent` */
    bool needs_operators; /* it has subqueries, window functions or the like */
};

/* ---- statements ------------------------------------------------------------------------------ */

enum sql_statement_kind {
    STATEMENT_SELECT,
    STATEMENT_CREATE,       /* declares a stream or a table over a topic */
    STATEMENT_CREATE_FROM,  /* the same, with columns found in the topic's records */
    STATEMENT_CREATE_TOPIC, /* in scripts: a topic that is used without a declaration */
    STATEMENT_CREATE_AS,    /* starts a continuous query */
    STATEMENT_CREATE_VIEW,
    STATEMENT_INSERT, /* INSERT INTO name SELECT: also continuous */
    STATEMENT_INSERT_VALUES,
    STATEMENT_DROP,
    STATEMENT_SHOW,
    STATEMENT_DESCRIBE,
    STATEMENT_EXPLAIN,
    STATEMENT_PAUSE,
    STATEMENT_RESUME,
    STATEMENT_RENAME, /* ALTER TABLE name RENAME TO new_name */
    STATEMENT_EMPTY,
};

struct sql_column_def {
    struct bytes name;
    struct sql_place place;
    struct sql_type type;
    bool key;              /* KEY or PRIMARY KEY: it comes from the record's key */
    bool four_bytes;       /* its type was written as INT or FLOAT, which matters to FORMAT_KAFKA */
    struct bytes header;   /* HEADER('name'): the header that it comes from; or null */
    struct sql_expr *expr; /* name AS expr: computed; or NULL */
};

struct sql_statement {
    enum sql_statement_kind kind;
    struct sql_place place;
    bool dialect_7;          /* see SQL_DIALECT_7 */
    bool table;              /* TABLE, not STREAM */
    bool view;               /* DROP VIEW */
    bool replace, if_exists; /* OR REPLACE; IF EXISTS or IF NOT EXISTS */
    bool delete_topic;       /* DROP ... DELETE TOPIC */
    struct bytes name;
    struct sql_place name_place;
    struct bytes topic; /* FROM TOPIC */
    struct bytes new_name;
    struct sql_column_def *columns;
    size_t column_count;
    uint32_t columns_end; /* the position of the parenthesis after the columns; 0: there is none */
    struct sql_property *properties;
    size_t property_count;
    struct bytes watermark; /* WATERMARK FOR this column */
    struct sql_place watermark_place;
    int64_t delay_ms;
    struct sql_query *query;
    struct bytes *into_names; /* INSERT INTO name (columns), or those of a view */
    size_t into_count;
    struct sql_statement *explained;
};

#endif

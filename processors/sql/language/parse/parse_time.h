/* parse_time.h - parses intervals, and the literals, types and calls of times. See also parse.h. */
#ifndef SQL_PARSE_TIME_H
#define SQL_PARSE_TIME_H

#include "processors/sql/language/parse.h"

/* Parse an interval, or DATE, TIME or TIMESTAMP and a text. Returns NULL if none follows. */
struct sql_expr *parse_time_literal(struct sql_parser *parser);
/* Like parse_interval, but it can be negative. */
int64_t parse_signed_interval(struct sql_parser *parser);
/* Take the words after the name of a type, such as WITH TIME ZONE or YEAR TO MONTH. */
void parse_time_type(struct sql_parser *parser, struct sql_type *type);
/* Take the words AT TIME ZONE, if they follow. */
bool parse_at_time_zone(struct sql_parser *parser);
/* Finish a call before its closing parenthesis: TIMESTAMPADD(DAY, ...), FLOOR(time TO HOUR). */
void parse_time_call(struct sql_parser *parser, struct sql_expr *call);

#endif

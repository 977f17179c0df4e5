/* select_grammar.h - generates random SELECT statements and records for them. */
#ifndef TESTS_UNIT_PROCESSORS_SQL_ADHOC_SELECT_GRAMMAR_H
#define TESTS_UNIT_PROCESSORS_SQL_ADHOC_SELECT_GRAMMAR_H

#include "protocol/base/bytes.h"
#include "protocol/base/random.h"

/* Declares the stream `t`, over which all statements run. */
extern const char select_declaration[];

/* Append the value of a record of `t`. Some fields are missing, NULL or of a wrong type. */
void select_write_record(struct random *random, struct out *out);
/* Append a SELECT. Returns whether ORDER BY determines the order of all rows. */
bool select_write_query(struct random *random, struct out *out);

#endif

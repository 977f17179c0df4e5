/* describe.h - the columns of a relation as the rows of DESCRIBE. */
#ifndef PROCESSORS_SQL_CATALOG_DESCRIBE_H
#define PROCESSORS_SQL_CATALOG_DESCRIBE_H

#include "processors/sql/language/relation.h"

/* The columns of the rows, as page.h writes them. */
extern const char sql_describe_columns[];
/* Append the rows, as a JSON array of arrays. */
void sql_describe(struct out *out, const struct sql_relation *relation);
/* The same for the result of a bound query. */
void sql_describe_view(struct out *out, const struct sql_query *query);
/* Append a sentence about the relation: its topic and the format of the records. */
void sql_describe_topic(struct out *out, const struct sql_relation *relation);

#endif

/* nested_cases.h - makes random queries over subqueries, for the records of live_cases.h. */
#ifndef TESTS_UNIT_PROCESSORS_SQL_LIVE_NESTED_CASES_H
#define TESTS_UNIT_PROCESSORS_SQL_LIVE_NESTED_CASES_H

#include "tests/unit/processors/sql/live/live_cases.h"

/* Append a query to made->select, and set made->emit. Also add a last record to each partition,
 * which is in no result but closes all windows. */
void nested_case_make(struct live_case *made, struct random *random);

#endif

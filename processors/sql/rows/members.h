/*
 * members.h - reads the members of JSON objects to the columns of a relation.
 *
 * Most objects of a topic have the same members in the same order. The text between two values,
 * such as `, "name": `, is called a head. The reader caches the heads that it has seen, and which
 * heads follow each other. A correctly predicted head costs only one comparison.
 */
#ifndef SQL_MEMBERS_H
#define SQL_MEMBERS_H

#include "processors/sql/language/eval.h"
#include "processors/sql/language/relation.h"

enum {
    MEMBERS_HEADS_MAX = 128, /* heads beyond this number are not cached */
    MEMBERS_HEAD_SIZE = 48,  /* longer heads are not cached */
};

struct sql_members {
    /* Set by the caller; the rest is zero at first. */
    const struct sql_relation *relation;
    const bool *used; /* which columns are read */
    bool in_key;      /* the objects are keys of records */
    bool as_written;  /* nested values keep the text that they have in the object: for dialect 7 */

    struct member_head *heads;
    size_t head_count, head_capacity;
    struct out padded;  /* the current object, followed by zeros */
    uint8_t *spellings; /* for each column: how the members that were seen have spelled its name */
    bool mixed;         /* a column was found both by its exact name and in another letter case */

    /* After MEMBERS_MISFIT: the column, and the text of its value. */
    size_t misfit_column;
    struct bytes misfit_value;
};

enum members_outcome { MEMBERS_READ, MEMBERS_NO_OBJECT, MEMBERS_MALFORMED, MEMBERS_MISFIT };

void sql_members_done(struct sql_members *members);
/* Set the values of the used columns that an object has. They point into `json` or `scratch`. A
 * column takes the member of exactly its name, otherwise one that differs only in letter case and
 * is not the exact name of another column. Of several such members, the last one counts. */
enum members_outcome sql_members_read(struct sql_members *members, struct bytes json,
    struct sql_scratch *scratch, struct sql_value *values);

#endif

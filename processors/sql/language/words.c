/* words.c - see words.h. */
#include "processors/sql/language/words.h"

/* The grammar reserves as few words as it can, because columns often have such names. */
bool word_is_reserved(struct bytes word)
{
    static const char *const reserved[] = { "all", "and", "as", "between", "by", "case", "cast",
        "cross", "distinct", "else", "emit", "end", "except", "exists", "false", "from", "full",
        "group", "having", "in", "inner", "intersect", "into", "is", "join", "left", "like",
        "limit", "not", "null", "on", "or", "order", "outer", "right", "select", "then", "true",
        "union", "unnest", "using", "when", "where", "with", "within" };
    for (size_t i = 0; i < ARRAY_COUNT(reserved); i++) {
        if (word_equal(word, reserved[i]))
            return true;
    }
    return false;
}

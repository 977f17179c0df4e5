/* dialect.c - see dialect.h. */
#include "processors/sql/language/dialect.h"

#include "protocol/base/mem.h"
#include "protocol/text/trim.h"

bool sql_is_dialect_7(struct bytes statement)
{
    return bytes_begin_with(text_trim(statement), bytes_text(SQL_DIALECT_7));
}

char *sql_in_dialect_7(struct bytes script)
{
    struct out out = { 0 };
    while (script.len) {
        bool complete;
        size_t len = sql_statement_end(script, &complete);
        struct bytes words = text_trim(bytes_of(script.data, len));
        size_t space = (size_t)(words.data - script.data);
        out_bytes(&out, script.data, space);
        if (words.len && !sql_is_dialect_7(words))
            out_text(&out, SQL_DIALECT_7 " ");
        out_bytes(&out, words.data, len - space);
        script = bytes_of(script.data + len, script.len - len);
    }
    char *result = mem_strndup(out.len ? (const char *)out.data : "", out.len);
    out_done(&out);
    return result;
}

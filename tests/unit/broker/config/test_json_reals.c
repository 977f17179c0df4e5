/* Compares broker/config/json_text.h with jansson in the locale "C". */
#include <string.h>

#include "broker/config/json_text.h"
#include "tests/test.h"

static void compare(struct bytes text, size_t flags)
{
    json_t *ours = json_text_read(text, flags, NULL);
    json_t *theirs = json_loadb((const char *)text.data, text.len, flags, NULL);
    cr_assert(theirs ? json_equal(ours, theirs) : !ours, "%.*s", (int)text.len, text.data);
    if (ours) {
        struct out written = { 0 };
        json_text_write(&written, ours);
        json_t *again = json_loadb((const char *)written.data, written.len, 0, NULL);
        cr_assert(json_equal(again, theirs), "%.*s", (int)written.len, written.data);
        json_decref(again);
        out_done(&written);
    }
    json_decref(ours);
    json_decref(theirs);
}

TEST(json_reals, agrees_with_jansson_also_if_a_character_is_changed)
{
    static const char *const texts[] = {
        "{\"a\":[1.5,-2e3,7,{\"b\":0.1E-2}],\"c\":\"1.5\\\"\\\\\",\"d\":[true,false,null,\"\"]}",
        "[1.0,1e15,1e17,1e22,1e308,-0.0,5e-324,9223372036854775807,\"\\u0001\\n\xc3\xa4\"]",
        "[\"\\u00001.5\",2.5]", "[\"\\\\u0000\",2.5]", "{\"a\":1.5,\"a\":2}", "{1.5:2}", "[1e999]",
        "[01.5]", "[1.5.5]", "[[],{}]", "1.5"
    };
    static const size_t flags[] = { 0, JSON_REJECT_DUPLICATES, JSON_DECODE_INT_AS_REAL };
    char changed[100];
    for (size_t i = 0; i < ARRAY_COUNT(texts) * ARRAY_COUNT(flags); i++) {
        struct bytes text = bytes_text(texts[i / ARRAY_COUNT(flags)]);
        size_t flag = flags[i % ARRAY_COUNT(flags)];
        compare(text, flag);
        for (size_t at = 0; at < text.len; at++) {
            compare(bytes_of(text.data, at), flag);
            for (const char *c = "\"\\.e-+09, "; *c; c++) {
                memcpy(changed, text.data, text.len);
                changed[at] = *c;
                compare(bytes_of(changed, text.len), flag);
            }
        }
    }
}

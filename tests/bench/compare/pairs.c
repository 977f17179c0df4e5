/* pairs.c - joins each click with the likes of the same key that are at most a day away. */
#include "tests/bench/compare/json.h"
#include "tests/bench/compare/text.h"

enum { CLICKS, LIKES };
enum { WITHIN_MS = 86400000 };

static void emit_pair(mr_task *t, mr_buf key, mr_buf click, mr_buf like)
{
    struct text text;
    text.n = 0;
    text_add(&text, TEXT_LITERAL("{\"click\":"));
    text_add(&text, json_member(click, "id"));
    text_add(&text, TEXT_LITERAL(",\"like\":"));
    text_add(&text, json_member(like, "id"));
    text_add(&text, TEXT_LITERAL("}"));
    if (text.n <= sizeof(text.p))
        mr_emit(t, 0, key, mr_bytes(text.p, text.n));
}

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));) {
        int is_click = r->input == CLICKS;
        mr_iter *others = mr_near(t, is_click ? LIKES : CLICKS, r->key, r->ts, WITHIN_MS);
        for (mr_row other; t->h->next(t, others, &other);)
            emit_pair(
                t, r->key, is_click ? r->value : other.value, is_click ? other.value : r->value);
        mr_put(t, r->input, r->key, r->value);
    }
    return MR_OK;
}

MR_MODULE("pairs", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "pairs", "clicks with their likes", batch);
    mr_input(p, CLICKS, MR_IN_STREAM, "clicks")->flags = MR_IN_COPARTITION;
    mr_input(p, LIKES, MR_IN_STREAM, "likes")->flags = MR_IN_COPARTITION;
    mr_output(p, 0, 0, "out");
    mr_store(p, CLICKS, MR_STORE_TIMED, "clicks")->ttl_ms = 2 * WITHIN_MS + 2;
    mr_store(p, LIKES, MR_STORE_TIMED, "likes")->ttl_ms = 2 * WITHIN_MS + 2;
}

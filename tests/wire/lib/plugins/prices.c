/*
 * prices.c - two processors with an internal topic between them. The first gives each order the key
 * of its product. The second looks up the price of the product in a table.
 */
#include <millrace/processor.h>

static int set_key(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_emit(t, 0, r->value, r->key);
    return MR_OK;
}

static int look_up(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_emit(t, 0, r->value, mr_get(t, 0, r->key));
    return MR_OK;
}

MR_MODULE("prices", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "set-key", "orders by product", set_key);
    mr_input(p, 0, MR_IN_STREAM, "orders");
    mr_output(p, 0, MR_TOPIC_INTERNAL, "by-product");

    p = mr_new(m, "look-up", "orders with their prices", look_up);
    mr_input(p, 0, MR_IN_STREAM, "by-product");
    mr_input(p, 1, MR_IN_TABLE, "prices");
    mr_output(p, 0, 0, "priced");
    mr_store(p, 0, MR_STORE_KV, "prices");
}

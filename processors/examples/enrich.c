/*
 * enrich.c - adds to each order its customer, as the customer was at the time of the order.
 *
 * The settings name the formats of the topics; by default all are JSON. `customers` is keyed by
 * customer id, but `orders` is not, so an order and its customer can be in different partitions.
 * Therefore all tasks share one table of customers.
 */
#include "fields.h"

enum { ORDERS, CUSTOMERS }; /* inputs */
enum { TABLE };             /* stores */

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    mr_codec *orders = mr_codec_of(t, "orders.format");
    mr_codec *customers = mr_codec_of(t, "customers.format");
    mr_codec *out = mr_codec_of(t, "orders-enriched.format");
    mr_buf path = t->h->conf_str(t, "field");
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_value order, customer;
        mr_buf id, order_json, customer_json = { NULL, 0 }, both;
        if (mr_read(orders, r->value, &order) || get_name(order, path, &id) ||
            mr_json(order, "", &order_json))
            return mr_reject(t);
        /* An unknown customer is null, which is no error. */
        if (mr_read(customers, mr_get(t, TABLE, id), &customer) < 0 ||
            mr_json(customer, "", &customer_json) < 0)
            return mr_reject(t);
        mr_begin(out);
        mr_write_json(out, "order", order_json);
        mr_write_json(out, "customer", customer_json);
        if (mr_finish(out, &both))
            return mr_reject(t);
        mr_emit(t, 0, r->key, both);
    }
    return MR_OK;
}

MR_MODULE("enrich", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "enrich", "orders with their customers", batch);
    p->flags = MR_P_DEAD; /* for results that are too large for the topic */
    mr_input(p, ORDERS, MR_IN_STREAM, "orders");
    mr_input(p, CUSTOMERS, MR_IN_GLOBAL, "customers")->store = TABLE;
    mr_output(p, 0, 0, "orders-enriched");
    mr_store(p, TABLE, MR_STORE_TIMED, "customers")->ttl_ms = 86400000; /* orders come in a day */
    declare(p, 0, MR_STR, "field", "customer", "the path of the customer id in an order");
    declare(p, 1, MR_FORMAT, "orders.format", "json", "of the orders");
    declare(p, 2, MR_FORMAT, "customers.format", "json", "of the customers");
    declare(p, 3, MR_FORMAT, "orders-enriched.format", "json", "order and customer");
}

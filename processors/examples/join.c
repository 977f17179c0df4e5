/*
 * join.c - joins two streams: orders with the payments made within an hour before or after them.
 *
 * Both are keyed by order id. An order for which no payment comes goes to `unpaid`, so this is a
 * left join. Without the timer it is an inner join; for a full outer join, set the timer for
 * payments, too. The settings name the formats of the topics; by default all are JSON.
 *
 * An order that is more than an hour late and finds no payment is a dead letter, because its
 * payment may be forgotten by then.
 */
#include <millrace/formats.h>

enum { ORDERS, PAYMENTS }; /* inputs; each is kept in the store of the same index */
enum { PAID, UNPAID };     /* outputs */
static const int64_t WITHIN = 3600000;

/* Decode an order or a payment to JSON. Returns like mr_field. */
static int to_json(mr_codec *codec, mr_buf value, mr_buf *ret)
{
    mr_value record;
    int status = mr_read(codec, value, &record);
    return status ? status : mr_json(record, "", ret);
}

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    mr_codec *in[] = { mr_codec_of(t, "orders.format"), mr_codec_of(t, "payments.format") };
    mr_codec *out = mr_codec_of(t, "paid.format");
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_row other;
        mr_buf json[2], paid;
        int64_t now = t->h->current_time(t), watermark = t->h->watermark(t);
        if (to_json(in[r->input], r->value, &json[r->input]))
            return mr_reject(t);
        mr_put(t, r->input, r->key, r->value);
        bool is_paid = false;
        mr_iter *near = mr_near(t, !r->input, r->key, now, WITHIN);
        while (t->h->next(t, near, &other)) {
            if (r->input == PAYMENTS && other.win_start + WITHIN < watermark)
                continue; /* a late payment: the order was reported as unpaid */
            if (to_json(in[!r->input], other.value, &json[!r->input]))
                return mr_reject(t);
            mr_begin(out);
            mr_write_json(out, "order", json[ORDERS]);
            mr_write_json(out, "payment", json[PAYMENTS]);
            if (mr_finish(out, &paid))
                return mr_reject(t);
            mr_emit(t, PAID, r->key, paid);
            is_paid = true;
        }
        if (r->input != ORDERS || is_paid)
            continue;
        if (now + WITHIN + 1 < watermark)
            return t->h->fail(t, MR_DEAD, "the order came too late to tell whether it is paid");
        mr_timer_at(t, r->key, now, now + WITHIN + 1);
    }
    return MR_OK;
}

/* All payments for the orders of the time `tag` have come. */
static int timer(mr_task *t, const mr_timer *due) MR_CB
{
    mr_row r;
    if (t->h->next(t, mr_near(t, PAYMENTS, due->key, due->tag, WITHIN), &r))
        return MR_OK;
    mr_iter *orders = mr_near(t, ORDERS, due->key, due->tag, 0);
    while (t->h->next(t, orders, &r))
        mr_emit(t, UNPAID, r.key, r.value);
    return MR_OK;
}

MR_MODULE("join", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "join", "orders with their payments", batch);
    p->flags = MR_P_DEAD; /* for records without a key */
    p->timer = timer;
    mr_input(p, ORDERS, MR_IN_STREAM, "orders")->flags = MR_IN_COPARTITION;
    mr_input(p, PAYMENTS, MR_IN_STREAM, "payments")->flags = MR_IN_COPARTITION;
    mr_output(p, PAID, 0, "paid");
    mr_output(p, UNPAID, 0, "unpaid");
    mr_store(p, ORDERS, MR_STORE_TIMED, "orders")->ttl_ms = 2 * WITHIN + 2;
    mr_store(p, PAYMENTS, MR_STORE_TIMED, "payments")->ttl_ms = 2 * WITHIN + 2;
    mr_conf(p, 0, MR_FORMAT, "orders.format")->dflt = "json";
    mr_conf(p, 1, MR_FORMAT, "payments.format")->dflt = "json";
    mr_conf(p, 2, MR_FORMAT, "paid.format")->dflt = "json";
}

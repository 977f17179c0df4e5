/* anomaly.c - finds readings that are more than 3 standard deviations (setting `deviations`) away
 * from the mean of all earlier readings of the same sensor (Welford's method). Readings are keyed
 * by sensor, and are one number: see fields.h. */
#include "fields.h"

struct stats {
    int64_t count;
    double mean, squares;
};

/* Return the setting `deviations`, or 0 if it is no number. */
static double limit_of(mr_task *t)
{
    double limit;
    return to_number(t->h->conf_str(t, "deviations"), &limit) ? limit : 0;
}

static int create(mr_task *t) MR_CB
{
    if (limit_of(t) <= 0 || t->h->conf_int(t, "least") < 2)
        return t->h->fail(t, MR_FATAL, "deviations must be a number above 0, and least 2 or more");
    return check_fields(t);
}

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    struct fields fields = fields_of(t);
    mr_codec *out = mr_codec_of(t, "anomalies.format");
    int64_t least = t->h->conf_int(t, "least");
    double limit = limit_of(t);
    for (const mr_rec *r; (r = mr_next(b));) {
        struct stats s = { 0, 0, 0 };
        double x = 0;
        int verdict = read_point(&fields, r->value, &x, 1);
        if (verdict != MR_OK)
            return verdict;

        mr_load(mr_get(t, 0, r->key), &s, sizeof(s));
        double deviation = s.count > 1 ? sqrt(s.squares / (double)(s.count - 1)) : 0;
        if (s.count >= least && fabs(x - s.mean) > limit * deviation) {
            mr_buf anomaly;
            mr_begin(out);
            mr_write_double(out, "value", x);
            mr_write_double(out, "mean", s.mean);
            mr_write_double(out, "deviation", deviation);
            if (mr_finish(out, &anomaly))
                return mr_reject(t);
            mr_emit(t, 0, r->key, anomaly);
        }
        double off = x - s.mean;
        s.mean += off / (double)++s.count;
        s.squares += off * (x - s.mean);
        mr_put(t, 0, r->key, mr_bytes(&s, sizeof(s)));
    }
    return MR_OK;
}

MR_MODULE("anomaly", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "anomaly", "readings beyond 3 standard deviations", batch);
    p->flags = MR_P_DEAD; /* for readings without a sensor */
    p->create = create;
    mr_input(p, 0, MR_IN_STREAM, "readings");
    mr_output(p, 0, 0, "anomalies");
    mr_store(p, 0, MR_STORE_KV, "stats");
    declare_fields(p, "the path of the reading; empty: plain text");
    declare(p, 3, MR_FORMAT, "anomalies.format", "json", "value, mean and deviation");
    declare(p, 4, MR_STR, "deviations", "3", "how far from the mean an anomaly is");
    declare(p, 5, MR_INT, "least", "10", "readings of a sensor before any can be an anomaly");
}

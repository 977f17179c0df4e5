/*
 * regression.c - learns a linear or a logistic regression from a stream, and predicts each sample
 * before it learns from it (stochastic gradient descent).
 *
 * A sample is "y x1 x2 ...": see fields.h. All samples have as many features as the setting
 * `features` says, or else as the first one. For a logistic regression (setting logistic=true) y is
 * 0 or 1. The output is "prediction y". At the end of a bounded run, `model` gets the weights; the
 * first one is the constant.
 */
#include "fields.h"

#include <stdio.h>

enum { WEIGHTS_MAX = 1 + 4096 };
enum { PREDICTIONS, MODEL }; /* outputs */
static const mr_buf KEY = { "model", 5 };

struct model {
    int64_t samples, count;
    double weights[WEIGHTS_MAX]; /* only `count` of them are stored */
};

static void load(mr_task *t, struct model *m)
{
    mr_buf row = mr_get(t, 0, KEY);
    m->samples = m->count = 0;
    if (row.p)
        memcpy(m, row.p, row.n);
}

static void save(mr_task *t, const struct model *m)
{
    size_t size = offsetof(struct model, weights) + (size_t)m->count * sizeof(double);
    mr_put(t, 0, KEY, mr_bytes(m, size));
}

static int create(mr_task *t) MR_CB
{
    int64_t features = t->h->conf_int(t, "features");
    if (features < 0 || features >= WEIGHTS_MAX)
        return t->h->fail(t, MR_FATAL, "features must be 0 to 4096");
    return check_fields(t);
}

/* Learn from a sample whose first feature is that of the constant. Returns the prediction. */
static double learn(struct model *m, double y, const double *x, int n, bool logistic)
{
    double sum = 0, size = 0;
    for (; m->count < n; m->count++)
        m->weights[m->count] = 0;
    for (int i = 0; i < n; i++) {
        sum += m->weights[i] * x[i];
        size += x[i] * x[i];
    }
    double guess = logistic ? 1 / (1 + exp(-sum)) : sum;
    /* The step gets smaller with the number of samples, and with the size of the features. */
    double rate = (logistic ? 4 : 1) / size / (1 + (double)m->samples++ / 1000);
    for (int i = 0; i < n; i++)
        m->weights[i] += rate * (y - guess) * x[i];
    return guess;
}

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    struct fields fields = fields_of(t);
    bool logistic = t->h->conf_int(t, "logistic");
    int64_t features = t->h->conf_int(t, "features");
    struct model m;
    load(t, &m);
    if (features && m.count && m.count != 1 + features)
        return t->h->fail(t, MR_FATAL, "the stored model has another number of features");
    for (const mr_rec *r; (r = mr_next(b));) {
        double x[WEIGHTS_MAX];
        char text[100];
        int n, verdict;
        if ((verdict = begin_fields(&fields, r->value)) ||
            (verdict = read_numbers(&fields, x, WEIGHTS_MAX, &n)))
            return verdict;
        if (n < 2 || (m.count && n != m.count) || (features && n != 1 + features))
            return t->h->fail(
                t, MR_DEAD, "the value is not \"y x1 x2 ...\" with the same features");
        double y = x[0];
        if (logistic && !(y >= 0 && y <= 1))
            return t->h->fail(t, MR_DEAD, "y of a logistic regression must be from 0 to 1");
        x[0] = 1;
        int len = snprintf(text, sizeof(text), "%.6g %g", learn(&m, y, x, n, logistic), y);
        mr_emit(t, PREDICTIONS, r->key, mr_bytes(text, (size_t)len));
        save(t, &m);
    }
    return MR_OK;
}

static int end(mr_task *t) MR_CB
{
    struct model m;
    load(t, &m);
    for (int i = 0; i < m.count; i++) {
        char name[16], text[32];
        int k = snprintf(name, sizeof(name), "%d", i);
        int n = snprintf(text, sizeof(text), "%.6g", m.weights[i]);
        mr_emit(t, MODEL, mr_bytes(name, (size_t)k), mr_bytes(text, (size_t)n));
    }
    return MR_OK;
}

/* Convert version 0 of the store, which has room for 16 weights. */
static int migrate(mr_task *t, uint16_t store, const mr_store_decl *old, mr_rows *rows) MR_CB
{
    (void)store, (void)old;
    for (const mr_row *r; (r = mr_next_row(rows));) {
        struct {
            double weights[16];
            int64_t samples, count;
        } before = { { 0 }, 0, 0 };
        mr_load(r->value, &before, sizeof(before));
        struct model m = { before.samples, before.count, { 0 } };
        memcpy(m.weights, before.weights, sizeof(before.weights));
        save(t, &m);
    }
    return MR_OK;
}

MR_MODULE("regression", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "regression", "linear or logistic regression", batch);
    p->flags = MR_P_ONE_TASK; /* one model for all partitions */
    p->create = create;
    p->end = end;
    p->migrate = migrate;
    mr_input(p, 0, MR_IN_STREAM, "samples");
    mr_output(p, PREDICTIONS, 0, "predictions");
    mr_output(p, MODEL, MR_TOPIC_COMPACT, "model");
    mr_store(p, 0, MR_STORE_KV, "model")->version = 1;
    declare_fields(p, "the paths of y and of the features or their array; empty: plain text");
    declare(p, 3, MR_BOOL, "logistic", "false", "y is 0 or 1");
    declare(p, 4, MR_INT, "features", "0", "how many a sample has; 0: as many as the first one");
}

/*
 * regression.c - learns a linear or a logistic regression from a stream, and predicts each sample
 * before it learns from it.
 *
 * With up to 64 features, their scales do not matter: a linear model is the least squares fit of
 * all samples so far, and a logistic one approaches the best fit by a damped step of Newton's
 * method for each sample. More features are learned by stochastic gradient descent, which is far
 * off unless you scale each of them to a mean of about 0 and a deviation of about 1.
 *
 * A sample is "y x1 x2 ...": see fields.h. All samples have as many features as the setting
 * `features` says, or else as the first one. For a logistic regression (setting logistic=true) y is
 * 0 or 1. The output is "prediction y". At the end of a bounded run, `model` gets the weights; the
 * first one is the constant.
 */
#include "fields.h"

#include <stdio.h>

enum { WEIGHTS_MAX = 1 + 4096, EXACT_MAX = 1 + 64 };
enum { PREDICTIONS, MODEL }; /* outputs */
static const mr_buf KEY = { "model", 5 };

struct model {
    int64_t samples, count;
    /* `count` weights. If these are at most EXACT_MAX, the rows of the triangle R of a QR
     * decomposition of all samples follow. Only the used part is stored. */
    double weights[WEIGHTS_MAX];
};

static size_t numbers_of(const struct model *m)
{
    return (size_t)(m->count + (m->count <= EXACT_MAX ? m->count * (m->count + 1) / 2 : 0));
}

/* Return row i of the triangle. It has the columns from i on. */
static double *row_of(struct model *m, int i)
{
    return m->weights + m->count + i * m->count - i * (i + 1) / 2;
}

static void load(mr_task *t, struct model *m)
{
    mr_buf row = mr_get(t, 0, KEY);
    memset(m, 0, sizeof(*m));
    if (row.p)
        memcpy(m, row.p, row.n);
}

static void save(mr_task *t, const struct model *m)
{
    size_t size = offsetof(struct model, weights) + numbers_of(m) * sizeof(double);
    mr_put(t, 0, KEY, mr_bytes(m, size));
}

static int create(mr_task *t) MR_CB
{
    int64_t features = t->h->conf_int(t, "features");
    if (features < 0 || features >= WEIGHTS_MAX)
        return t->h->fail(t, MR_FATAL, "features must be 0 to 4096");
    return check_fields(t);
}

/* Add the equation "x times the change of the weights = error" to those of the earlier samples, by
 * Givens rotations, and change the weights so that all of them fit best. */
static void fit(struct model *m, double *x, double error, int n)
{
    double change[EXACT_MAX] = { 0 }, size[EXACT_MAX] = { 0 };
    for (int i = 0; i < n; i++) {
        double *row = row_of(m, i);
        /* Of a feature that follows from the earlier ones, only a rounding error is left. */
        if (x[i] == 0 || (row[i] == 0 && fabs(x[i]) <= 1e-9 * size[i]))
            continue;
        double length = hypot(row[i], x[i]), c = row[i] / length, s = x[i] / length;
        for (int j = i; j < n; j++) {
            double before = row[j];
            size[j] = fmax(size[j], fmax(fabs(x[j]), fabs(before) / sqrt((double)m->samples)));
            row[j] = c * before + s * x[j];
            x[j] = c * x[j] - s * before;
        }
        change[i] = s * error;
        error *= c;
    }
    for (int i = n - 1; i >= 0; i--) {
        const double *row = row_of(m, i);
        for (int j = i + 1; j < n; j++)
            change[i] -= row[j] * change[j];
        change[i] = row[i] == 0 ? 0 : change[i] / row[i];
        m->weights[i] += change[i];
    }
}

/* Take a step of Newton's method. The limits keep the first, wild predictions from lasting. */
static void fit_logistic(struct model *m, double *x, double y, double sum, int n)
{
    double rounds = (double)m->samples / n, limit = 1 + 2 * log1p(rounds);
    double near = fmax(-limit, fmin(limit, sum)), p = 1 / (1 + exp(-near));
    double slope = fmax(p * (1 - p), 0.25 / sqrt(1 + rounds)), root = sqrt(slope);
    for (int i = 0; i < n; i++)
        x[i] *= root;
    fit(m, x, root * (near - sum + (y - p) / slope), n);
}

/* Take a step that gets smaller with the number of samples, and with the size of the features. */
static void descend(struct model *m, const double *x, double error, int n)
{
    double size = 0;
    for (int i = 0; i < n; i++)
        size += x[i] * x[i];
    double rate = 1 / size / (1 + (double)(m->samples - 1) / 1000);
    for (int i = 0; i < n; i++)
        m->weights[i] += rate * error * x[i];
}

/* Learn from a sample whose first feature is that of the constant. Returns the prediction, or NaN
 * if the model overflows. */
static double learn(struct model *m, double y, double *x, int n, bool logistic)
{
    double sum = 0;
    m->count = n;
    m->samples++;
    for (int i = 0; i < n; i++)
        sum += m->weights[i] * x[i];
    double guess = logistic ? 1 / (1 + exp(-sum)) : sum;
    if (n > EXACT_MAX)
        descend(m, x, (logistic ? 4 : 1) * (y - guess), n);
    else if (logistic)
        fit_logistic(m, x, y, sum, n);
    else
        fit(m, x, y - guess, n);
    for (int i = 0; i < n; i++)
        if (!isfinite(m->weights[i]))
            return NAN;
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
        double guess = learn(&m, y, x, n, logistic);
        if (isnan(guess))
            return t->h->fail(t, MR_DEAD, "the sample makes a weight overflow");
        int len = snprintf(text, sizeof(text), "%.6g %g", guess, y);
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
        /* Features that are far from 0, such as times, need many digits. */
        int n = snprintf(text, sizeof(text), "%.12g", m.weights[i]);
        mr_emit(t, MODEL, mr_bytes(name, (size_t)k), mr_bytes(text, (size_t)n));
    }
    return MR_OK;
}

/* Convert version 0 of the store, which has room for 16 weights. It has no triangle, so its weights
 * are only where the fit of the further samples starts. */
static int migrate(mr_task *t, uint16_t store, const mr_store_decl *old, mr_rows *rows) MR_CB
{
    (void)store, (void)old;
    for (const mr_row *r; (r = mr_next_row(rows));) {
        struct {
            double weights[16];
            int64_t samples, count;
        } before = { { 0 }, 0, 0 };
        mr_load(r->value, &before, sizeof(before));
        struct model m = { 0, before.count, { 0 } };
        memcpy(m.weights, before.weights, sizeof(before.weights)); /* the unused ones are 0 */
        save(t, &m);
    }
    return MR_OK;
}

MR_MODULE("regression", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "regression",
        "linear or logistic regression; more than 64 features must be scaled", batch);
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

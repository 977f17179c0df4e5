/*
 * kmeans.c - streaming k-means: puts each point into the cluster whose centre is nearest.
 *
 * A point is a text, "x y". It is written with the number of its cluster as the key, and pulls the
 * centre of the cluster towards itself. Old points fade: a point weighs half after about 700 newer
 * ones in its cluster. At the end of a bounded run, `centres` gets the centres.
 */
#include <millrace/processor.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { CLUSTERS = 4 };
enum { POINTS, CENTRES }; /* outputs */

struct centre {
    double x, y, weight;
};

static double distance(const struct centre *c, double x, double y)
{
    return (c->x - x) * (c->x - x) + (c->y - y) * (c->y - y);
}

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    const mr_buf key = mr_bytes("model", 5);
    for (const mr_rec *r; (r = mr_next(b));) {
        char text[100] = "", *middle, *end;
        struct centre c[CLUSTERS] = { { 0, 0, 0 } };
        int best = 0;
        if (r->value.n < sizeof(text))
            memcpy(text, r->value.p ? r->value.p : "", r->value.n);
        double x = strtod(text, &middle), y = strtod(middle, &end);
        if (middle == text || end == middle)
            return t->h->fail(t, MR_DEAD, "the value is not a point");

        mr_load(mr_get(t, 0, key), c, sizeof(c));
        /* The first points are the first centres. */
        for (int i = 0; i < CLUSTERS && c[best].weight > 0; i++)
            if (c[i].weight == 0 || distance(&c[i], x, y) < distance(&c[best], x, y))
                best = i;
        c[best].weight = c[best].weight * 0.999 + 1;
        c[best].x += (x - c[best].x) / c[best].weight;
        c[best].y += (y - c[best].y) / c[best].weight;
        mr_put(t, 0, key, mr_bytes(c, sizeof(c)));
        mr_emit(t, POINTS, mr_bytes(&"0123"[best], 1), r->value);
    }
    return MR_OK;
}

static int end(mr_task *t) MR_CB
{
    struct centre c[CLUSTERS] = { 0 };
    if (!mr_load(mr_get(t, 0, mr_bytes("model", 5)), c, sizeof(c)))
        return MR_OK;
    for (int i = 0; i < CLUSTERS; i++) {
        char text[100];
        int n = snprintf(text, sizeof(text), "%g %g", c[i].x, c[i].y);
        mr_emit(t, CENTRES, mr_bytes(&"0123"[i], 1), mr_bytes(text, (size_t)n));
    }
    return MR_OK;
}

MR_MODULE("kmeans", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "kmeans", "points to 4 clusters", batch);
    p->flags = MR_P_ONE_TASK; /* one model for all partitions */
    p->end = end;
    mr_input(p, 0, MR_IN_STREAM, "points");
    mr_output(p, POINTS, 0, "clusters");
    mr_output(p, CENTRES, MR_TOPIC_COMPACT, "centres");
    mr_store(p, 0, MR_STORE_KV, "model");
}

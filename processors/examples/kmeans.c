/*
 * kmeans.c - streaming k-means: puts each point into the cluster whose centre is nearest.
 *
 * A point is "x y", or as many numbers as the setting `dimensions` says: see fields.h. It is
 * written with the number of its cluster as the key, and pulls the centre of the cluster towards
 * itself. Old points fade: a point weighs half after about 700 newer ones in its cluster. At the
 * end of a bounded run, `centres` gets the centres.
 *
 * The store has a row for each centre: its coordinates and then its weight.
 */
#include "fields.h"

#include <stdio.h>

enum { CLUSTERS_MAX = 10000, DIMENSIONS_MAX = 4096 };
enum { POINTS, CENTRES }; /* outputs */

/* The centres, as a cache of the store. */
struct model {
    int clusters, dimensions, used;
    double rows[];
};

static double *row_of(struct model *m, int cluster)
{
    return m->rows + (size_t)cluster * (size_t)(m->dimensions + 1);
}

static size_t row_size(int64_t dimensions)
{
    return (size_t)(dimensions + 1) * sizeof(double);
}

static mr_buf key_of(int cluster, char text[16])
{
    return mr_bytes(text, (size_t)snprintf(text, 16, "%d", cluster));
}

static int create(mr_task *t) MR_CB
{
    int64_t clusters = t->h->conf_int(t, "clusters"), dimensions = t->h->conf_int(t, "dimensions");
    if (clusters < 1 || clusters > CLUSTERS_MAX || dimensions < 1 || dimensions > DIMENSIONS_MAX)
        return t->h->fail(t, MR_FATAL, "clusters must be 1 to 10000, and dimensions 1 to 4096");
    struct model *m =
        (struct model *)calloc(1, sizeof(*m) + (size_t)clusters * row_size(dimensions));
    if (!m)
        return t->h->fail(t, MR_RETRY, "out of memory");
    m->clusters = (int)clusters;
    m->dimensions = (int)dimensions;
    t->self = m;
    return check_fields(t);
}

static void destroy(mr_task *t) MR_CB
{
    free(t->self);
}

/* Read the centres that the cache lacks. */
static int load(mr_task *t, struct model *m)
{
    char key[16];
    for (mr_buf row; (row = mr_get(t, 0, key_of(m->used, key))).p; m->used++) {
        if (m->used == m->clusters || row.n != row_size(m->dimensions))
            return t->h->fail(
                t, MR_FATAL, "the stored model has more clusters or other dimensions");
        memcpy(row_of(m, m->used), row.p, row.n);
    }
    return MR_OK;
}

static int nearest(struct model *m, const double *point)
{
    double least = INFINITY;
    int best = 0;
    for (int i = 0; i < m->used; i++) {
        const double *centre = row_of(m, i);
        double distance = 0;
        for (int d = 0; d < m->dimensions; d++)
            distance += (centre[d] - point[d]) * (centre[d] - point[d]);
        if (distance < least) {
            least = distance;
            best = i;
        }
    }
    return best;
}

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    struct model *m = (struct model *)t->self;
    struct fields fields = fields_of(t);
    int verdict = load(t, m);
    for (const mr_rec *r; verdict == MR_OK && (r = mr_next(b));) {
        double point[DIMENSIONS_MAX];
        char text[16];
        if ((verdict = read_point(&fields, r->value, point, m->dimensions)))
            break;
        /* The first points are the first centres. */
        int best = m->used < m->clusters ? m->used++ : nearest(m, point);
        double *centre = row_of(m, best), *weight = &centre[m->dimensions];
        *weight = *weight * 0.999 + 1;
        for (int d = 0; d < m->dimensions; d++)
            centre[d] += (point[d] - centre[d]) / *weight;
        mr_buf key = key_of(best, text);
        mr_put(t, 0, key, mr_bytes(centre, row_size(m->dimensions)));
        mr_emit(t, POINTS, key, r->value);
    }
    return verdict;
}

static int end(mr_task *t) MR_CB
{
    struct model *m = (struct model *)t->self;
    int verdict = load(t, m);
    for (int i = 0; verdict == MR_OK && i < m->used; i++) {
        char key[16], text[DIMENSIONS_MAX * 16];
        size_t n = 0;
        for (int d = 0; d < m->dimensions; d++)
            n += (size_t)snprintf(text + n, sizeof(text) - n, "%g ", row_of(m, i)[d]);
        mr_emit(t, CENTRES, key_of(i, key), mr_bytes(text, n - 1));
    }
    return verdict;
}

/* Split version 0 of the store, which has four centres of two dimensions in one row. */
static int migrate(mr_task *t, uint16_t store, const mr_store_decl *old, mr_rows *rows) MR_CB
{
    (void)old;
    for (const mr_row *r; (r = mr_next_row(rows));) {
        double centres[4][3] = { { 0 } };
        char key[16];
        mr_load(r->value, centres, sizeof(centres));
        for (int i = 0; i < 4 && centres[i][2] > 0; i++)
            mr_put(t, store, key_of(i, key), mr_bytes(centres[i], sizeof(centres[i])));
    }
    return MR_OK;
}

MR_MODULE("kmeans", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "kmeans", "points to clusters", batch);
    p->flags = MR_P_ONE_TASK; /* one model for all partitions */
    p->create = create;
    p->destroy = destroy;
    p->end = end;
    p->migrate = migrate;
    mr_input(p, 0, MR_IN_STREAM, "points");
    mr_output(p, POINTS, 0, "clusters");
    mr_output(p, CENTRES, MR_TOPIC_COMPACT, "centres");
    mr_store(p, 0, MR_STORE_KV, "model")->version = 1;
    declare_fields(p, "the paths of the coordinates, or of an array of them; empty: plain text");
    declare(p, 3, MR_INT, "clusters", "4", "how many clusters to find");
    declare(p, 4, MR_INT, "dimensions", "2", "the numbers of a point");
}

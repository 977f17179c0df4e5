/*
 * pagerank.c - ranks the nodes of a graph, as a batch run over its edges.
 *
 *     millrace process run pagerank.so --until-end
 *
 * An edge is "from to" or "from to weight": see fields.h. If it repeats, the last weight counts.
 * The store keeps the edges while the input is read. When the input has ended, the ranks are
 * computed in memory until they no longer change, and `ranks` gets each node with its rank. The
 * ranks of all nodes add up to 1.
 *
 * No callback may take long, so a timer does the work in steps: it reads the edges in pieces,
 * computes one round at a time, and writes the nodes in pieces.
 */
#include "fields.h"

#include <search.h>
#include <stdio.h>

enum { EDGES_PIECE = 100000, NODES_PIECE = 1000 };
static const double TOLERANCE = 1e-10; /* for the sum of the changes of all ranks in a round */

struct node {
    mr_buf name; /* in `text` */
    double rank, next;
    double out; /* the sum of the weights of its edges */
    char text[];
};

struct link {
    struct node *from, *to;
    double weight;
};

/* The host can take task->self away at any time. The work then begins again. */
struct graph {
    void *names;         /* the nodes in a tree of tsearch */
    struct node **nodes; /* ordered by name once all edges are read */
    struct link *links;
    size_t node_count, link_count;
    bool is_read, is_ranked;
    size_t next_len;
    char next[2 * NAME_LEN_MAX + 1]; /* the key of the first edge that is not read yet */
};

/* ---- edges ----------------------------------------------------------------------------------- */

/* Return the setting `damping`, or -1 if it is no number. */
static double damping_of(mr_task *t)
{
    double damping;
    return to_number(t->h->conf_str(t, "damping"), &damping) ? damping : -1;
}

static int create(mr_task *t) MR_CB
{
    if (damping_of(t) < 0 || damping_of(t) > 0.999)
        return t->h->fail(t, MR_FATAL, "damping must be a number from 0 to 0.999");
    t->self = calloc(1, sizeof(struct graph));
    return t->self ? check_fields(t) : t->h->fail(t, MR_RETRY, "out of memory");
}

/* The key of an edge is "from to", with a NUL in place of the space if `from` has a space. Its
 * value is the weight, or is empty for 1. */
static int batch(mr_task *t, mr_batch *b) MR_CB
{
    struct fields fields = fields_of(t);
    for (const mr_rec *r; (r = mr_next(b));) {
        char key[2 * NAME_LEN_MAX + 1];
        struct edge e;
        int verdict = read_edge(&fields, r->value, &e);
        if (verdict != MR_OK)
            return verdict;
        if (e.weight < 0 || memchr(e.from.p, 0, e.from.n) || memchr(e.to.p, 0, e.to.n))
            return t->h->fail(t, MR_DEAD, "the weight is negative, or a name has a NUL");
        memcpy(key, e.from.p, e.from.n);
        key[e.from.n] = memchr(e.from.p, ' ', e.from.n) ? '\0' : ' ';
        memcpy(key + e.from.n + 1, e.to.p, e.to.n);
        mr_put(t, 0, mr_bytes(key, e.from.n + 1 + e.to.n),
            mr_bytes(&e.weight, e.weight == 1 ? 0 : sizeof(e.weight)));
    }
    return MR_OK;
}

/* ---- the graph in memory --------------------------------------------------------------------- */

static int by_name(const void *a, const void *b)
{
    mr_buf x = ((const struct node *)a)->name, y = ((const struct node *)b)->name;
    int order = memcmp(x.p, y.p, x.n < y.n ? x.n : y.n);
    return order ? order : (x.n > y.n) - (x.n < y.n);
}

static int by_name_at(const void *a, const void *b)
{
    return by_name(*(struct node *const *)a, *(struct node *const *)b);
}

/* Return the node of this name, which may be new; NULL if memory runs out. */
static struct node *find(struct graph *g, mr_buf name)
{
    const struct node key = { name, 0, 0, 0 };
    void *found = tfind(&key, &g->names, by_name);
    if (found)
        return *(struct node **)found;
    struct node *node = (struct node *)calloc(1, sizeof(*node) + name.n);
    if (node)
        node->name = mr_bytes(memcpy(node->text, name.p, name.n), name.n);
    if (node && tsearch(node, &g->names, by_name))
        return g->nodes[g->node_count++] = node;
    free(node);
    return NULL;
}

static bool add_link(struct graph *g, const mr_row *row)
{
    const char *key = row->key.p, *gap = (const char *)memchr(key, 0, row->key.n);
    size_t n = (size_t)((gap ? gap : (const char *)memchr(key, ' ', row->key.n)) - key);
    struct link link = { find(g, mr_bytes(key, n)), NULL, 1 };
    link.to = find(g, mr_bytes(key + n + 1, row->key.n - n - 1));
    if (!link.from || !link.to)
        return false;
    mr_load(row->value, &link.weight, sizeof(link.weight));
    link.from->out += link.weight;
    if (link.weight > 0)
        g->links[g->link_count++] = link;
    return true;
}

/* Read the next piece of the edges. Returns false if memory runs out. */
static bool read_edges(mr_task *t, struct graph *g)
{
    void *more = realloc(g->links, (g->link_count + EDGES_PIECE) * sizeof(struct link));
    if (!more)
        return false;
    g->links = (struct link *)more;
    if (!(more = realloc(g->nodes, (g->node_count + 2 * (size_t)EDGES_PIECE) * sizeof(void *))))
        return false;
    g->nodes = (struct node **)more;

    mr_range rest = { sizeof(mr_range), 0, 0, { g->next, g->next_len }, { NULL, 0 }, 0, 0 };
    mr_iter *edges = t->h->scan(t, &rest);
    mr_row row;
    for (int i = 0; t->h->next(t, edges, &row); i++) {
        if (i == EDGES_PIECE) {
            memcpy(g->next, row.key.p, g->next_len = row.key.n);
            return true;
        }
        if (!add_link(g, &row))
            return false;
    }
    qsort(g->nodes, g->node_count, sizeof(void *), by_name_at);
    for (size_t i = 0; i < g->node_count; i++)
        g->nodes[i]->rank = 1 / (double)g->node_count;
    return g->is_read = true;
}

/* Pass the ranks along the edges once. A node without edges passes its rank to all nodes. */
static void compute_round(struct graph *g, double damping)
{
    double lost = 0, change = 0;
    for (const struct link *link = g->links; link < g->links + g->link_count; link++)
        link->to->next += link->from->rank * (link->weight / link->from->out);
    for (size_t i = 0; i < g->node_count; i++)
        lost += g->nodes[i]->out > 0 ? 0 : g->nodes[i]->rank;
    for (size_t i = 0; i < g->node_count; i++) {
        struct node *node = g->nodes[i];
        double rank = damping * node->next + (1 - damping + damping * lost) / (double)g->node_count;
        change += fabs(rank - node->rank);
        node->rank = rank;
        node->next = 0;
    }
    g->is_ranked = change < TOLERANCE;
}

static int end(mr_task *t) MR_CB
{
    return mr_timer_at(t, mr_bytes(NULL, 0), 0, t->h->watermark(t));
}

/* Do the next step. `tag` is the number of nodes that are written. */
static int timer(mr_task *t, const mr_timer *due) MR_CB
{
    struct graph *g = (struct graph *)t->self;
    size_t i = (size_t)due->tag;
    if (!g->is_read && !read_edges(t, g))
        return t->h->fail(t, MR_FATAL, "the graph does not fit into memory");
    if (g->is_read && !g->is_ranked)
        compute_round(g, damping_of(t));
    for (size_t stop = i + NODES_PIECE; g->is_ranked && i < stop && i < g->node_count; i++) {
        char text[32];
        int n = snprintf(text, sizeof(text), "%.6g", g->nodes[i]->rank);
        mr_emit(t, 0, g->nodes[i]->name, mr_bytes(text, (size_t)n));
    }
    if (g->is_ranked && i >= g->node_count)
        return MR_OK;
    return mr_timer_at(t, mr_bytes(NULL, 0), (int64_t)i, due->at);
}

static void destroy(mr_task *t) MR_CB
{
    struct graph *g = (struct graph *)t->self;
    if (!g)
        return;
    for (size_t i = 0; i < g->node_count; i++) {
        tdelete(g->nodes[i], &g->names, by_name);
        free(g->nodes[i]);
    }
    free(g->nodes);
    free(g->links);
    free(g);
}

MR_MODULE("pagerank", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "pagerank", "ranks of the nodes of a graph", batch);
    p->flags = MR_P_ONE_TASK; /* one graph for all partitions */
    p->create = create;
    p->timer = timer;
    p->end = end;
    p->destroy = destroy;
    mr_input(p, 0, MR_IN_STREAM, "edges");
    mr_output(p, 0, MR_TOPIC_COMPACT, "ranks");
    mr_store(p, 0, MR_STORE_KV, "edges");
    declare_fields(p, "the paths of the two nodes, and maybe of a weight; empty: plain text");
    declare(p, 3, MR_STR, "damping", "0.85", "the share of its rank that a node passes on");
}

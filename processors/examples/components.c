/*
 * components.c - finds the connected components of a graph, as a batch run over its edges.
 *
 *     millrace process run components.so --until-end
 *
 * An edge is "from to" or "from to weight": see fields.h. Its direction and weight do not matter.
 * `components` gets each node with the name of its component, which is the smallest name of a node
 * in it.
 *
 * A store has the parent of each node; the parents lead to the root of the component, which is its
 * own parent (union-find). When two components meet, the root of the larger one stays. So no node
 * is more than log2(nodes) steps away from its root.
 */
#include "fields.h"

enum { PARENTS, ROOTS }; /* stores */
enum { PIECE = 1000 };   /* nodes written by one call of `timer` */

/* The row of a root. A root without a row is a component of one node. */
struct component {
    int64_t nodes;
    char name[NAME_LEN_MAX]; /* only the used part is stored */
};

static int compare(mr_buf a, mr_buf b)
{
    int order = memcmp(a.p, b.p, a.n < b.n ? a.n : b.n);
    return order ? order : (a.n > b.n) - (a.n < b.n);
}

static mr_buf copy(mr_buf name, char to[NAME_LEN_MAX])
{
    return mr_bytes(memcpy(to, name.p, name.n), name.n);
}

/* Return the root of a node's component. It is valid until the next change of PARENTS. */
static mr_buf root_of(mr_task *t, mr_buf node)
{
    for (;;) {
        mr_buf parent = mr_get(t, PARENTS, node);
        if (!parent.p || compare(parent, node) == 0)
            return node;
        node = parent;
    }
}

/* Return the name of a root's component, and get its size. */
static mr_buf name_of(mr_task *t, mr_buf root, int64_t *nodes)
{
    mr_buf row = mr_get(t, ROOTS, root);
    *nodes = 1;
    if (!mr_load(row, nodes, sizeof(*nodes)))
        return root;
    return mr_bytes(row.p + sizeof(*nodes), row.n - sizeof(*nodes));
}

static void unite(mr_task *t, mr_buf a, mr_buf b)
{
    struct component both;
    int64_t a_nodes, b_nodes;
    mr_buf a_name = name_of(t, a, &a_nodes), b_name = name_of(t, b, &b_nodes);
    mr_buf name = copy(compare(a_name, b_name) < 0 ? a_name : b_name, both.name);
    mr_buf root = a_nodes < b_nodes ? b : a, child = a_nodes < b_nodes ? a : b;
    both.nodes = a_nodes + b_nodes;
    mr_put(t, ROOTS, root, mr_bytes(&both, sizeof(both.nodes) + name.n));
    if (a_nodes > 1 && b_nodes > 1)
        mr_put(t, ROOTS, child, mr_bytes(NULL, 0));
    mr_put(t, PARENTS, child, root);
}

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    struct fields fields = fields_of(t);
    for (const mr_rec *r; (r = mr_next(b));) {
        struct edge edge;
        int verdict = read_edge(&fields, r->value, &edge);
        if (verdict != MR_OK)
            return verdict;
        if (!mr_get(t, PARENTS, edge.from).p)
            mr_put(t, PARENTS, edge.from, edge.from);
        if (!mr_get(t, PARENTS, edge.to).p)
            mr_put(t, PARENTS, edge.to, edge.to);
        mr_buf from = root_of(t, edge.from), to = root_of(t, edge.to);
        if (compare(from, to))
            unite(t, from, to);
    }
    return MR_OK;
}

/* Write the nodes in pieces, because a large graph does not fit into one commit. */
static int end(mr_task *t) MR_CB
{
    return mr_timer_at(t, mr_bytes("", 0), 0, t->h->watermark(t));
}

/* Write the nodes from `due->key` on, and set a timer for those that follow. */
static int timer(mr_task *t, const mr_timer *due) MR_CB
{
    mr_range range = { sizeof(mr_range), PARENTS, 0, due->key, { NULL, 0 }, 0, 0 };
    mr_iter *nodes = t->h->scan(t, &range);
    mr_row row;
    for (int i = 0; t->h->next(t, nodes, &row); i++) {
        char text[NAME_LEN_MAX];
        int64_t size;
        mr_buf node = copy(row.key, text); /* mr_get makes the row invalid */
        if (i == PIECE)
            return mr_timer_at(t, node, 0, due->at);
        mr_emit(t, 0, node, name_of(t, root_of(t, node), &size));
    }
    return MR_OK;
}

MR_MODULE("components", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "components", "connected components of a graph", batch);
    p->flags = MR_P_ONE_TASK; /* one graph for all partitions */
    p->create = check_fields;
    p->timer = timer;
    p->end = end;
    mr_input(p, 0, MR_IN_STREAM, "edges");
    mr_output(p, 0, MR_TOPIC_COMPACT, "components");
    mr_store(p, PARENTS, MR_STORE_KV, "parents");
    mr_store(p, ROOTS, MR_STORE_KV, "roots");
    declare_fields(p, "the paths of the two nodes; empty: plain text");
}

/* project.c - computes the values of a result; DISTINCT, OFFSET and LIMIT. See operators.h. */
#include <errno.h>

#include "processors/sql/adhoc/operators/operators.h"
#include "processors/sql/rows/writer.h"

/* ---- the SELECT list and VALUES -------------------------------------------------------------- */

struct project {
    struct sql_op op;
    struct exprs outputs;
    size_t width, at; /* `at` is the first output of the next row */
    bool strict;
    struct sql_value *values;
};

static void open_project(struct sql_op *op)
{
    struct project *project = container_of(op, struct project, op);
    project->at = project->outputs.count;
    op_open(op->input);
}

static bool next_project(struct sql_op *op)
{
    struct project *project = container_of(op, struct project, op);
    do {
        if (project->at == project->outputs.count) {
            if (!op_next(op->input))
                return false;
            project->at = 0;
        }
        struct sql_frame *frame = op_begin(op);
        for (size_t i = 0; i < project->width; i++)
            project->values[i] = sql_run(project->outputs.items[project->at++], frame);
        if (frame->failed && project->strict)
            executor_fail(op->executor, -EINVAL, "%s", frame->error);
    } while (!op_end(op));
    return true;
}

struct sql_op *op_project(struct sql_op *input, struct exprs outputs, size_t width, bool strict)
{
    static const struct op_type type = { sizeof(struct project), open_project, next_project, NULL };
    struct project *project = op_new(input->executor, &type, input);
    project->outputs = outputs;
    project->width = width;
    project->strict = strict;
    project->values = executor_alloc(input->executor, width, sizeof(*project->values));
    project->op.values = project->values;
    return &project->op;
}

/* ---- DISTINCT -------------------------------------------------------------------------------- */

struct distinct {
    struct sql_op op;
    size_t width;
    struct row_store *seen;
    struct out *key;
};

static void open_distinct(struct sql_op *op)
{
    row_store_clear(container_of(op, struct distinct, op)->seen);
    op_open(op->input);
}

static bool next_distinct(struct sql_op *op)
{
    struct distinct *distinct = container_of(op, struct distinct, op);
    while (op_next(op->input)) {
        op->values = op->input->values;
        distinct->key->len = 0;
        sql_write_sortable(distinct->key, op->values, distinct->width);
        if (row_store_add_new(distinct->seen, buffer_bytes(distinct->key)))
            return true;
    }
    row_store_clear(distinct->seen);
    return false;
}

struct sql_op *op_distinct(struct sql_op *input, size_t width)
{
    static const struct op_type type = { sizeof(struct distinct), open_distinct, next_distinct,
        NULL };
    struct distinct *distinct = op_new(input->executor, &type, input);
    distinct->width = width;
    distinct->seen = row_store_new(input->executor);
    distinct->key = executor_buffer(input->executor);
    return &distinct->op;
}

/* ---- OFFSET and LIMIT ------------------------------------------------------------------------ */

struct limit {
    struct sql_op op;
    uint64_t offset, limit, skipped, passed;
};

static void open_limit(struct sql_op *op)
{
    struct limit *limit = container_of(op, struct limit, op);
    limit->skipped = limit->passed = 0;
    if (limit->limit)
        op_open(op->input);
}

static bool next_limit(struct sql_op *op)
{
    struct limit *limit = container_of(op, struct limit, op);
    if (limit->passed++ == limit->limit)
        return false;
    while (limit->skipped < limit->offset && op_next(op->input))
        limit->skipped++;
    bool found = op_next(op->input);
    op->values = op->input->values;
    return found;
}

struct sql_op *op_limit(struct sql_op *input, uint64_t offset, uint64_t limit)
{
    static const struct op_type type = { sizeof(struct limit), open_limit, next_limit, NULL };
    struct limit *made = op_new(input->executor, &type, input);
    made->offset = offset;
    made->limit = limit;
    return &made->op;
}

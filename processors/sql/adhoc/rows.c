/* rows.c - see rows.h. */
#include "processors/sql/adhoc/rows.h"

#include <errno.h>
#include <stdio.h>

#include "processors/sql/adhoc/file.h"
#include "processors/sql/language/window.h"
#include "processors/sql/rows/table_key.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"
#include "protocol/text/c_locale.h"

enum {
    UNPACKED_MAX = 256 << 20,
    NEWEST_SHARE = 16, /* a table's keys may take this multiple of the memory limit */
};

/* ---- needed records -------------------------------------------------------------------------- */

static void narrow(struct sql_needed *needed, enum sql_pseudo column, char sign, int64_t value)
{
    int64_t *low = column == PSEUDO_OFFSET ? &needed->from_offset : &needed->from_ms;
    if (column == PSEUDO_PARTITION) {
        if (sign == '=')
            needed->partition = value;
        return;
    }
    if ((sign == '>' || sign == '=' || sign == 'g') && value < INT64_MAX) {
        value += sign == '>';
        *low = value > *low ? value : *low;
        value -= sign == '>';
    }
    if (column == PSEUDO_OFFSET && (sign == '<' || sign == '=' || sign == 'l') &&
        value < INT64_MAX) {
        value += sign != '<';
        needed->to_offset = value < needed->to_offset ? value : needed->to_offset;
    }
}

/* Return whether an expression has neither columns nor functions without arguments, such as NOW().
 * */
static bool is_constant(const struct sql_expr *expr)
{
    if (expr->kind == EXPR_LITERAL)
        return true;
    bool constant = expr->run && !expr->aggregate && expr->arg_count;
    for (size_t i = 0; i < expr->arg_count && constant; i++)
        constant = is_constant(expr->args[i]);
    return constant;
}

/* Return whether a condition without columns is false or NULL. */
static bool is_never_true(const struct sql_expr *condition)
{
    struct sql_frame frame = { 0 };
    bool never = !value_is_true(sql_run(condition, &frame)) && !frame.failed;
    sql_frame_done(&frame);
    return never;
}

void sql_needed_by(
    struct sql_needed *needed, const struct sql_from *from, const struct sql_expr *condition)
{
    static const char *const names[] = { "=", ">", ">=", "<", "<=" };
    static const char operators[] = "=>g<l", mirrored[] = "=<l>g";
    if (is_constant(condition) && is_never_true(condition))
        needed->to_offset = 0;
    if (condition->kind != EXPR_CALL || condition->arg_count != 2 || !from->relation)
        return;
    if (bytes_equal_text(condition->names[0], "and")) {
        sql_needed_by(needed, from, condition->args[0]);
        sql_needed_by(needed, from, condition->args[1]);
        return;
    }
    const struct sql_expr *column = condition->args[0], *value = condition->args[1];
    bool swapped = column->kind == EXPR_LITERAL;
    if (swapped) {
        column = condition->args[1];
        value = condition->args[0];
    }
    if (column->kind != EXPR_COLUMN || column->from != from || value->kind != EXPR_LITERAL ||
        value->constant.tag != VALUE_INT || column->column < from->relation->column_count)
        return;
    size_t pseudo = column->column - from->relation->column_count;
    if (pseudo != PSEUDO_OFFSET && pseudo != PSEUDO_PARTITION && pseudo != PSEUDO_TS)
        return;
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (bytes_equal_text(condition->names[0], names[i]))
            narrow(needed, (enum sql_pseudo)pseudo, (swapped ? mirrored : operators)[i],
                value->constant.i);
    }
}

/* ---- chunks ---------------------------------------------------------------------------------- */

void sql_scanner_stop(struct sql_scanner *scanner, int status, const char *message)
{
    (void)pthread_mutex_lock(&scanner->lock);
    if (!scanner->status && message)
        (void)sql_run_fails(scanner->run, status, "%s", message);
    if (!scanner->status)
        scanner->status = status;
    (void)pthread_cond_broadcast(&scanner->changed);
    (void)pthread_mutex_unlock(&scanner->lock);
}

void sql_scanner_read_ahead(struct sql_scanner *scanner, bool on)
{
    const struct sql_source *source = scanner->run->source;
    scanner->reads_ahead = on && source->begin_read;
    for (struct sql_chunk chunk; !on && scanner->ahead_count;) {
        void *begun = scanner->ahead[--scanner->ahead_count].begun;
        if (source->end_read(source->context, begun, &chunk) == 0)
            source->release(source->context, &chunk);
    }
}

/* Choose the next read: a pending read-ahead, or else a partition that is not busy. Returns false
 * after the last chunk. The caller holds the lock. */
static bool choose_read(struct sql_scanner *scanner, struct sql_read *ret)
{
    while (!scanner->status) {
        bool waits = false;
        if (scanner->ahead_count) {
            *ret = scanner->ahead[0];
            memmove(scanner->ahead, scanner->ahead + 1, --scanner->ahead_count * sizeof(*ret));
            return true;
        }
        for (size_t i = 0; i < scanner->count; i++) {
            size_t at = (scanner->next + i) % scanner->count;
            if (scanner->partitions[at].start >= scanner->partitions[at].end)
                continue;
            if (!scanner->busy[at]) {
                scanner->busy[at] = true;
                scanner->next = at;
                *ret = (struct sql_read){ at, NULL };
                return true;
            }
            waits = true;
        }
        if (!waits)
            break;
        (void)pthread_cond_wait(&scanner->changed, &scanner->lock);
    }
    return false;
}

/* Note that a partition has been read up to `offset`, and begin to read what follows. */
static void continue_partition(struct sql_scanner *scanner, size_t index, int64_t offset)
{
    const struct sql_source *source = scanner->run->source;
    struct sql_offsets *partition = &scanner->partitions[index];
    struct sql_read next = { index, NULL };
    if (scanner->reads_ahead && offset < partition->end)
        next.begun = source->begin_read(source->context, scanner->from->relation->topic,
            (int32_t)index, offset, partition->end);
    (void)pthread_mutex_lock(&scanner->lock);
    partition->start = offset;
    scanner->busy[index] = next.begun != NULL;
    if (next.begun)
        scanner->ahead[scanner->ahead_count++] = next;
    (void)pthread_cond_broadcast(&scanner->changed);
    (void)pthread_mutex_unlock(&scanner->lock);
}

/* Read the next chunk of any partition. Returns false at the end and after an error. */
static bool next_chunk(struct sql_rows *rows)
{
    struct sql_scanner *scanner = rows->scanner;
    const struct sql_source *source = scanner->run->source;
    struct sql_read read;
    if (sql_run_cancelled(scanner->run))
        sql_scanner_stop(scanner, -ECANCELED, NULL);
    (void)pthread_mutex_lock(&scanner->lock);
    bool found = choose_read(scanner, &read);
    (void)pthread_mutex_unlock(&scanner->lock);
    if (!found)
        return false;
    struct sql_offsets left = scanner->partitions[read.partition];
    int r = read.begun ? source->end_read(source->context, read.begun, &rows->chunk)
                       : source->read(source->context, scanner->from->relation->topic,
                             (int32_t)read.partition, left.start, left.end, &rows->chunk);
    if (r) {
        char message[100];
        (void)snprintf(message, sizeof(message), "can't read partition %zu: %s", read.partition,
            c_strerror(-r));
        sql_scanner_stop(scanner, r, message);
        return false;
    }
    continue_partition(scanner, read.partition,
        rows->chunk.end_offset > left.start ? rows->chunk.end_offset : left.end);
    rows->partition = read.partition;
    rows->has_chunk = true;
    rows->run = rows->chunk.batches;
    rows->end = left.end;
    return true;
}

static void release_chunk(struct sql_rows *rows)
{
    const struct sql_source *source = rows->scanner->run->source;
    if (rows->has_chunk)
        source->release(source->context, &rows->chunk);
    rows->has_chunk = false;
}

/* ---- records --------------------------------------------------------------------------------- */

static bool is_hidden(const struct sql_chunk *chunk, const struct batch_view *batch)
{
    for (size_t i = 0; i < chunk->aborted_count; i++) {
        if (chunk->aborted[i] == batch->base_offset)
            return true;
    }
    return batch_is_control(batch);
}

static bool fail_damaged(struct sql_rows *rows)
{
    char message[64];
    (void)snprintf(message, sizeof(message), "partition %zu has damaged records", rows->partition);
    sql_scanner_stop(rows->scanner, -EBADMSG, message);
    return false;
}

/* Begin with the next batch. Returns false at the end and after an error. */
static bool next_batch(struct sql_rows *rows)
{
    for (struct batch_view batch;;) {
        if (!rows->has_chunk && !next_chunk(rows))
            return false;
        enum batch_outcome outcome = batch_next(&rows->run, &batch);
        if (outcome == BATCH_END) {
            release_chunk(rows);
            continue;
        }
        if (outcome != BATCH_OK)
            return fail_damaged(rows);
        struct bytes records = batch.records;
        if (is_hidden(&rows->chunk, &batch) || batch.base_offset >= rows->end)
            continue;
        if (batch_codec(&batch) != CODEC_NONE) {
            rows->unpacked.len = 0;
            if (compressor_unpack(
                    &rows->compressor, batch_codec(&batch), records, UNPACKED_MAX, &rows->unpacked))
                return fail_damaged(rows);
            records = bytes_of(rows->unpacked.data, rows->unpacked.len);
        }
        record_reader_init(&rows->records, &batch, records);
        atomic_fetch_add(&rows->scanner->run->records, (uint64_t)batch.count);
        return true;
    }
}

/* Return the next record of the topic in `ret`. */
static bool next_record(struct sql_rows *rows, struct record_view *ret)
{
    for (;;) {
        if (!rows->in_batch && !next_batch(rows))
            return false;
        rows->in_batch = record_next(&rows->records, ret);
        if (rows->in_batch && ret->offset < rows->end &&
            ret->offset >= rows->scanner->first[rows->partition])
            return true;
        if (!rows->in_batch && record_reader_end(&rows->records))
            return fail_damaged(rows);
    }
}

static uint32_t read_headers(struct sql_rows *rows, const struct record_view *view)
{
    struct bytes left = view->headers;
    struct record_header header;
    uint32_t count = 0;
    if (!rows->reader.needs_headers)
        return 0;
    while (record_header_next(&left, &header)) {
        mem_grow(rows->headers, &rows->header_capacity, count + 1);
        rows->headers[count++] = (struct sql_header){ header.key, header.value };
    }
    return count;
}

/* ---- lists of the broker --------------------------------------------------------------------- */

/* Read the next line of a list. */
static bool next_line(struct sql_rows *rows)
{
    struct sql_scanner *scanner = rows->scanner;
    (void)pthread_mutex_lock(&scanner->lock);
    struct bytes list = bytes_or_empty(bytes_of(scanner->list.data, scanner->list.len));
    struct bytes rest = bytes_of(list.data + scanner->next, list.len - scanner->next);
    const uint8_t *end = rest.len ? memchr(rest.data, '\n', rest.len) : NULL;
    size_t len = end ? (size_t)(end - rest.data) : rest.len;
    scanner->next += len + (end != NULL);
    (void)pthread_mutex_unlock(&scanner->lock);
    sql_scratch_reset(rows->scratch);
    if (!len)
        return false;
    const struct sql_record record = { .value = bytes_of(rest.data, len), .ts = -1 };
    if (!sql_reader_read(&rows->reader, &record, rows->scratch))
        sql_run_misfit(scanner->run, rows->reader.error);
    return true;
}

/* ---- files of the user ----------------------------------------------------------------------- */

static bool next_file_row(struct sql_rows *rows)
{
    struct sql_scanner *scanner = rows->scanner;
    while (!sql_run_cancelled(scanner->run)) {
        sql_scratch_reset(rows->scratch);
        int r = sql_file_next(&scanner->file, &rows->reader, rows->scratch);
        if (r == 0)
            break;
        atomic_fetch_add(&scanner->run->records, 1);
        if (r > 0)
            return true;
        sql_run_misfit(scanner->run, rows->reader.error);
    }
    if (sql_run_cancelled(scanner->run)) {
        sql_scanner_stop(scanner, -ECANCELED, NULL);
    } else if (*scanner->file.error) {
        (void)sql_run_fails(scanner->run, -EIO, "%s, line %llu: %s",
            (const char *)scanner->from->relation->topic.data,
            (unsigned long long)scanner->file.row_line, scanner->file.error);
        sql_scanner_stop(scanner, -EIO, NULL);
    }
    return false;
}

static int open_file(struct sql_scanner *scanner)
{
    const struct sql_relation *relation = scanner->from->relation;
    int r =
        scanner->run->source->reads_files ? sql_file_open(scanner->from, &scanner->file) : -EACCES;
    return r ? sql_run_fails(scanner->run, r, "can't read %s: %s",
                   (const char *)relation->topic.data, c_strerror(-r))
             : 0;
}

/* ---- rows ------------------------------------------------------------------------------------ */

struct sql_windows sql_windows_of(const struct sql_window *window, struct sql_value time)
{
    if (time.tag == VALUE_NULL || !zone_covers(time.i))
        return (struct sql_windows){ 0 };
    int64_t scaled = sql_window_scale(window, time.i), since = scaled % window->step_ms;
    return (struct sql_windows){ scaled, scaled - since - (since < 0 ? window->step_ms : 0), true };
}

bool sql_windows_next(
    struct sql_windows *windows, const struct sql_from *from, struct sql_value *row)
{
    const struct sql_window *window = &from->window;
    if (!windows->begun || windows->start <= windows->time - window->size_ms)
        return false;
    struct sql_value *columns = row + from->window_column;
    columns[WINDOW_START] = value_int(sql_window_bound(window, windows->start));
    columns[WINDOW_END] = value_int(sql_window_bound(window, windows->start + window->size_ms));
    columns[WINDOW_TIME] = value_int(columns[WINDOW_END].i - 1);
    windows->start -= window->step_ms;
    return true;
}

/* Begin with the windows of a record. */
static bool first_window(struct sql_rows *rows)
{
    const struct sql_from *from = rows->scanner->from;
    if (!rows->frame)
        rows->frame = mem_zalloc(1, sizeof(*rows->frame));
    struct sql_frame *frame = rows->frame;
    sql_scratch_reset(&frame->scratch);
    frame->failed = false;
    frame->now_ms = rows->scanner->run->now_ms;
    frame->rows[from->index] = rows->reader.values;
    rows->windows = sql_windows_of(&from->window, sql_run(from->window.time, frame));
    if (!frame->failed)
        return sql_windows_next(&rows->windows, from, rows->reader.values);
    sql_run_misfit(rows->scanner->run, frame->error);
    return rows->windows.begun = false;
}

/* Return the unique key of a row of a table. An error sets rows->reader.status. */
static struct bytes table_key(struct sql_rows *rows, const struct record_view *view)
{
    if (!rows->keys)
        return view->key;
    uint32_t headers = read_headers(rows, view);
    const struct sql_record record = {
        .key = view->key, .header_count = headers, .headers = rows->headers
    };
    struct bytes key = sql_key_reader_read(rows->keys, &record);
    rows->reader.status = rows->keys->reader.status;
    if (rows->reader.status)
        sql_scanner_stop(rows->scanner, rows->reader.status, rows->keys->reader.error);
    return key;
}

static bool read_row(struct sql_rows *rows, const struct record_view *view)
{
    struct sql_scanner *scanner = rows->scanner;
    if (scanner->newest &&
        (!view->value.data ||
            !sql_newest_is(scanner->newest, table_key(rows, view), rows->partition, view->offset)))
        return false;
    uint32_t headers = read_headers(rows, view);
    const struct sql_record record = { view->key, view->value, view->timestamp, view->offset,
        (int32_t)rows->partition, headers, rows->headers };
    if (sql_reader_skips(&rows->reader, &record))
        return false;
    sql_scratch_reset(rows->scratch);
    if (sql_reader_read(&rows->reader, &record, rows->scratch))
        return true;
    if (rows->reader.status)
        sql_scanner_stop(scanner, rows->reader.status, rows->reader.error);
    else
        sql_run_misfit(scanner->run, rows->reader.error);
    return false;
}

static bool read_version(struct sql_rows *rows, const struct record_view *view)
{
    struct bytes key = table_key(rows, view);
    if (rows->reader.status)
        return false;
    rows->version[VERSION_KEY] = value_text(key.data, key.len);
    rows->version[VERSION_TIME] = value_int(view->timestamp);
    rows->version[VERSION_EXISTS] = value_int(view->value.data && read_row(rows, view));
    return !rows->reader.status;
}

bool sql_rows_next(struct sql_rows *rows)
{
    const struct sql_from *from = rows->scanner->from;
    struct record_view view;
    if (from->relation->kind == RELATION_LIST)
        return next_line(rows);
    if (from->relation->kind == RELATION_FILE)
        return next_file_row(rows);
    if (rows->windows.begun && sql_windows_next(&rows->windows, from, rows->reader.values))
        return true;
    while (!rows->reader.status && next_record(rows, &view)) {
        if (from->as_of)
            return read_version(rows, &view);
        if (read_row(rows, &view) &&
            (!from->window.kind || from->window.kind == WINDOW_SESSION || first_window(rows)))
            return true;
    }
    return false;
}

void sql_rows_init(struct sql_rows *rows, struct sql_scanner *scanner, struct sql_scratch *scratch)
{
    *rows = (struct sql_rows){ .scanner = scanner, .scratch = scratch };
    sql_reader_init(&rows->reader, scanner->from->relation, scanner->from->used);
    if (sql_keys_vary(scanner->from->relation))
        rows->keys = sql_key_reader_create(scanner->from->relation);
    compressor_init(&rows->compressor);
}

void sql_rows_done(struct sql_rows *rows)
{
    release_chunk(rows);
    sql_reader_done(&rows->reader);
    sql_key_reader_destroy(rows->keys);
    compressor_done(&rows->compressor);
    out_done(&rows->unpacked);
    mem_free(rows->headers);
    if (rows->frame)
        sql_frame_done(rows->frame);
    mem_free(rows->frame);
}

/* ---- scanners -------------------------------------------------------------------------------- */

/* Find the newest record of each key. It reads the whole topic, but only the keys. Returns false if
 * it must be repeated with `ordered`. An error sets scanner->status. */
static bool find_newest(struct sql_scanner *scanner, bool ordered)
{
    struct sql_scratch scratch = { 0 };
    struct sql_offsets *all = scanner->partitions;
    struct sql_newest *newest = scanner->newest;
    struct sql_rows rows;
    struct record_view view;
    size_t size = scanner->count * sizeof(*all), limit = NEWEST_SHARE * scanner->run->memory_max;
    uint64_t records = atomic_load(&scanner->run->records);
    struct sql_offsets *copy = mem_alloc(size + 1);
    bool added = true;
    memcpy(copy, all, size);
    scanner->partitions = copy;
    sql_newest_done(newest);
    sql_newest_init(newest, all, scanner->count, ordered, scanner->run->now_ms);
    sql_rows_init(&rows, scanner, &scratch);
    while (added && !scanner->status && next_record(&rows, &view)) {
        added = sql_newest_add(newest, table_key(&rows, &view), rows.partition, &view);
        if (sql_newest_size(newest) > limit) /* no other thread uses the scanner yet */
            scanner->status =
                sql_run_lacks_memory(scanner->run, "the list of the table's keys", limit);
    }
    sql_newest_finish(newest);
    sql_rows_done(&rows);
    mem_free(copy);
    scanner->partitions = all;
    scanner->next = 0;
    atomic_store(&scanner->run->records, records);
    return added;
}

/* Restrict the offsets to those that the query needs. */
static int restrict_offsets(struct sql_scanner *scanner, const struct sql_needed *needed)
{
    const struct sql_source *source = scanner->run->source;
    int r = 0;
    for (size_t i = 0; i < scanner->count && r == 0; i++) {
        struct sql_offsets *offsets = &scanner->partitions[i];
        if (needed->partition >= 0 && needed->partition != (int64_t)i)
            offsets->start = offsets->end;
        if (offsets->end > needed->to_offset)
            offsets->end = needed->to_offset;
        if (offsets->start < needed->from_offset)
            offsets->start = needed->from_offset;
        int64_t found = offsets->start;
        if (needed->from_ms > 0 && offsets->start < offsets->end)
            r = source->find_time(source->context, scanner->from->relation->topic, (int32_t)i,
                needed->from_ms, offsets->end, &found);
        offsets->start = found > offsets->start ? found : offsets->start;
    }
    return r;
}

int sql_scanner_open(struct sql_scanner *scanner, struct sql_run *run, const struct sql_from *from,
    const struct sql_needed *needed)
{
    const struct sql_source *source = run->source;
    const struct sql_relation *relation = from->relation;
    *scanner = (struct sql_scanner){ .run = run, .from = from, .file.fd = -1 };
    (void)pthread_mutex_init(&scanner->lock, NULL);
    (void)pthread_cond_init(&scanner->changed, NULL);
    if (relation->kind == RELATION_LIST)
        return source->list(source->context, relation->topic, &scanner->list);
    if (relation->kind == RELATION_FILE)
        return open_file(scanner);
    int r = source->open(source->context, relation->topic, &scanner->partitions, &scanner->count);
    if (r)
        return sql_run_fails(run, r, "can't read the topic %.*s: %s", (int)relation->topic.len,
            (const char *)relation->topic.data,
            r == -ENOENT ? "it does not exist" : c_strerror(-r));
    scanner->busy = mem_zalloc(scanner->count + 1, sizeof(*scanner->busy));
    scanner->first = mem_zalloc(scanner->count + 1, sizeof(*scanner->first));
    const struct sql_topic_end *noted = sql_run_topic_end(run, relation->topic);
    for (size_t i = 0; i < scanner->count; i++) {
        int64_t end = !noted ? INT64_MAX : i < noted->count ? noted->partitions[i].end : 0;
        scanner->first[i] = scanner->partitions[i].start;
        if (scanner->partitions[i].end > end)
            scanner->partitions[i].end = end;
    }
    if (relation->kind == RELATION_TABLE && !from->as_of) {
        scanner->newest = mem_zalloc(1, sizeof(*scanner->newest));
        if (!find_newest(scanner, false))
            (void)find_newest(scanner, true);
    }
    return scanner->status ? scanner->status : restrict_offsets(scanner, needed);
}

void sql_scanner_done(struct sql_scanner *scanner)
{
    if (scanner->newest)
        sql_newest_done(scanner->newest);
    mem_free(scanner->newest);
    mem_free(scanner->partitions);
    mem_free(scanner->busy);
    mem_free(scanner->first);
    out_done(&scanner->list);
    text_rows_done(&scanner->file);
    (void)pthread_mutex_destroy(&scanner->lock);
    (void)pthread_cond_destroy(&scanner->changed);
}

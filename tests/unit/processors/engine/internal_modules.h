/*
 * internal_modules.h - modules whose processors pass records through internal topics, for tests.
 *
 * The module `two` splits lines into words and counts them in windows. The module `one` does the
 * same without an internal topic, in one task for all partitions.
 */
#ifndef TESTS_UNIT_PROCESSORS_ENGINE_INTERNAL_MODULES_H
#define TESTS_UNIT_PROCESSORS_ENGINE_INTERNAL_MODULES_H

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "tests/sim/processors/streams.h"
#include "tests/test.h"

#define LIST(type, name, ...) static const type *const name[] = { __VA_ARGS__, NULL }
#define MODULE(variable, name, list)                                                               \
    static const mr_module variable = { MR_MAGIC, sizeof(mr_module), MR_ABI_MAJOR, MR_ABI_MINOR,   \
        2, 0, name, "1", "", list, NULL }

static const mr_in_decl lines = { sizeof(lines), MR_IN_STREAM, 0, 0, 0, "lines" };
LIST(mr_in_decl, lines_in, &lines);
static const mr_out_decl words_out = { sizeof(words_out), MR_TOPIC_INTERNAL, "words", 0, 0 };
LIST(mr_out_decl, words_outs, &words_out);
static const mr_in_decl words = { sizeof(words), MR_IN_STREAM, 0, 0, 0, "words" };
LIST(mr_in_decl, words_in, &words);
static const mr_out_decl counts_out = { sizeof(counts_out), 0, "counts", 1, 0 };
LIST(mr_out_decl, counts_outs, &counts_out);
static const mr_win_decl ten = { sizeof(ten), MR_WIN_TUMBLE, 0, 10000, 0, 2000, 0, 0, "ten" };
LIST(mr_win_decl, windows, &ten);
static const mr_store_decl counts = { sizeof(counts), MR_STORE_WINDOW_COUNT, 1, 0, 0, 0, 0,
    "counts" };
LIST(mr_store_decl, stores, &counts);

/* Call `each` for every word of a record. */
static void each_word(mr_task *t, const mr_rec *r, void (*each)(mr_task *t, mr_buf word))
{
    for (size_t i = 0, n; i < r->value.n; i += n + 1) {
        for (n = 0; i + n < r->value.n && isalnum((unsigned char)r->value.p[i + n]); n++)
            ;
        if (n)
            each(t, mr_bytes(r->value.p + i, n));
    }
}

static void emit_word(mr_task *t, mr_buf word)
{
    mr_emit(t, 0, word, mr_bytes("", 0));
}

static void count_word(mr_task *t, mr_buf word)
{
    mr_win_add(t, 0, word, 1);
}

static int split(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        if (r->value.n && r->value.p[0] == '!')
            return t->h->fail(t, MR_FATAL, "a bang");
        each_word(t, r, emit_word);
    }
    return MR_OK;
}

static int count(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_win_add(t, 0, r->key, 1);
    return MR_OK;
}

static int split_and_count(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));)
        each_word(t, r, count_word);
    return MR_OK;
}

static int report(mr_task *t, const mr_window *w, mr_rows *rows)
{
    for (const mr_row *r; (r = mr_next_row(rows));) {
        char text[64];
        int n =
            snprintf(text, sizeof(text), "%07lld: %lld", (long long)w->start, (long long)r->num);
        mr_emit(t, 0, r->key, mr_bytes(text, (size_t)n));
    }
    return MR_OK;
}

static const mr_processor splitter = { sizeof(splitter), 0, "split", "1", "", lines_in, words_outs,
    NULL, NULL, NULL, NULL, NULL, split, NULL };
static const mr_processor counter = { sizeof(counter), 0, "count", "1", "", words_in, counts_outs,
    stores, windows, NULL, NULL, NULL, count, report };
LIST(mr_processor, both, &splitter, &counter);
MODULE(two, "two", both);
static const mr_processor single = { sizeof(single), MR_P_ONE_TASK, "single", "1", "", lines_in,
    counts_outs, stores, windows, NULL, NULL, NULL, split_and_count, report };
LIST(mr_processor, alone, &single);
MODULE(one, "one", alone);

/* The module `chain` passes the results of windows to a processor that sums them in larger ones. */
static const mr_out_decl parts_out = { sizeof(parts_out), MR_TOPIC_INTERNAL, "parts", 3, 0 };
LIST(mr_out_decl, parts_outs, &parts_out);
static const mr_in_decl parts = { sizeof(parts), MR_IN_STREAM, 0, 0, 0, "parts" };
LIST(mr_in_decl, parts_in, &parts);
static const mr_out_decl sums_out = { sizeof(sums_out), 0, "sums", 1, 0 };
LIST(mr_out_decl, sums_outs, &sums_out);
static const mr_win_decl minute = { sizeof(minute), MR_WIN_TUMBLE, 0, 60000, 0, 0, 0, 0, "minute" };
LIST(mr_win_decl, minutes, &minute);

static int sum(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        char text[32];
        (void)snprintf(text, sizeof(text), "%.*s", (int)r->value.n, r->value.p);
        mr_win_add(t, 0, r->key, strtoll(strchr(text, ' '), NULL, 10));
    }
    return MR_OK;
}

static const mr_processor first_stage = { sizeof(counter), 0, "parts", "1", "", words_in,
    parts_outs, stores, windows, NULL, NULL, NULL, count, report };
static const mr_processor second_stage = { sizeof(counter), 0, "sums", "1", "", parts_in, sums_outs,
    stores, minutes, NULL, NULL, NULL, sum, report };
LIST(mr_processor, stages, &splitter, &first_stage, &second_stage);
MODULE(chain, "chain", stages);

/* In the module `fork`, two processors read the words. The second one fails at the word "fail". */
static const mr_out_decl others_out = { sizeof(others_out), 0, "others", 1, 0 };
LIST(mr_out_decl, others_outs, &others_out);

static int count_others(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        if (r->key.n == 4 && memcmp(r->key.p, "fail", 4) == 0)
            return t->h->fail(t, MR_FATAL, "as requested");
        mr_win_add(t, 0, r->key, 1);
    }
    return MR_OK;
}

static const mr_processor second_reader = { sizeof(counter), 0, "others", "1", "", words_in,
    others_outs, stores, windows, NULL, NULL, NULL, count_others, report };
LIST(mr_processor, three, &splitter, &counter, &second_reader);
MODULE(forked, "fork", three);
LIST(mr_module, modules, &two, &one, &chain, &forked);

/* ---- helpers --------------------------------------------------------------------------------- */

/* With an even seed, the writers of internal topics often pause.
 * `wal_bytes`: size of the files of the write-ahead log, which limits write batches; 0: default. */
static inline struct engine *begin_with(uint64_t seed, uint32_t wal_bytes)
{
    struct engine *engine = mem_alloc(sizeof(*engine));
    engine_begin(engine, seed, modules);
    if (wal_bytes)
        engine->storage_config.wal_file_bytes = wal_bytes;
    if (seed % 2 == 0)
        engine->config.unread_bytes_max = 1000;
    engine_open(engine);
    engine_make_topic(engine, "lines", PARTITIONS);
    return engine;
}

static inline struct engine *begin(uint64_t seed)
{
    return begin_with(seed, 0);
}

static inline void end(struct engine *engine)
{
    engine_end(engine);
    mem_free(engine);
}

static inline void produce(struct engine *engine, int32_t partition, int64_t ts, const char *line)
{
    struct engine_record record = { ts, NULL, line };
    engine_produce(engine, "lines", partition, &record, 1);
}

static inline void load(struct engine *engine, const char *module, const char *const *settings)
{
    char error[PROCESSORS_ERROR_SIZE];
    cr_assert_eq(engine_load(engine, module, NULL, settings, error), 0, "%s", error);
}

static inline int compare_lines(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Return the keys and values of a topic, sorted. */
static inline char *results(struct engine *engine, const char *topic)
{
    char *text = engine_text(engine, topic), *all[4096];
    size_t count = 0;
    struct out sorted = { 0 };
    for (char *line = strtok(text, "\n"); line; line = strtok(NULL, "\n")) {
        cr_assert(count < ARRAY_COUNT(all));
        for (int i = 0; i < 3; i++) /* partition, offset and timestamp */
            line = strchr(line, ' ') + 1;
        all[count++] = line;
    }
    qsort(all, count, sizeof(*all), compare_lines);
    for (size_t i = 0; i < count; i++)
        out_printf(&sorted, "%s\n", all[i]);
    out_bytes(&sorted, "", 1);
    mem_free(text);
    return (char *)sorted.data;
}

/* Compare the results with the expected ones. Reports the first line that differs. */
static inline void expect(struct engine *engine, const char *topic, const char *expected)
{
    char *text = results(engine, topic);
    size_t at = 0;
    while (text[at] && text[at] == expected[at])
        at++;
    bool same = text[at] == expected[at];
    while (at > 0 && text[at - 1] != '\n')
        at--;
    cr_assert(same, "%s has '%.*s', expected is '%.*s'", topic, (int)strcspn(text + at, "\n"),
        text + at, (int)strcspn(expected + at, "\n"), expected + at);
    mem_free(text);
}

#endif

/* Calls every function of the first millrace.h. It was built with that header, and must run with
 * each later library. */
#include <millrace/millrace.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EXPECT(condition)                                                                          \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            (void)fprintf(stderr, "line %d: not true: %s\n", __LINE__, #condition);                \
            exit(1);                                                                               \
        }                                                                                          \
    } while (0)

/* Count the records of each minute. */
static int count(mr_task *task, mr_batch *batch)
{
    for (const mr_rec *record; (record = mr_next(batch));)
        mr_win_add(task, 0, record->key, 1);
    return MR_OK;
}

static int report(mr_task *task, const mr_window *window, mr_rows *rows)
{
    (void)window;
    for (const mr_row *row; (row = mr_next_row(rows));)
        mr_emit(task, 0, row->key, row->num == 2 ? mr_bytes("two", 3) : mr_bytes("wrong", 5));
    return MR_OK;
}

MR_MODULE("counter", "1", "MIT")
{
    mr_processor *p = mr_new(m, "counter", "", count);
    p->window = report;
    mr_input(p, 0, MR_IN_STREAM, "posts");
    mr_output(p, 0, 0, "counts");
    mr_win(p, 0, MR_WIN_TUMBLE, "minute")->size_ms = 60000;
    mr_store(p, 0, MR_STORE_WINDOW_COUNT, "posts");
}

static void count_line(void *context, int level, const char *line)
{
    (void)level;
    *(int *)context += line[0] != '\0';
}

static millrace_broker *open_broker(millrace_broker *copy_of, int *lines)
{
    static const char *const config[] = { "log.dirs=:memory:", "clock=manual",
        "listeners=PLAINTEXT://127.0.0.1:0", NULL };
    const mr_module *modules[] = { mr_module_v0(), NULL };
    millrace_options options = { .size = sizeof(options),
        .config = config,
        .modules = modules,
        .log = count_line,
        .context = lines,
        .copy_of = copy_of };
    millrace_error error;
    millrace_broker *broker;
    if (millrace_open(&broker, &options, &error)) {
        (void)fprintf(stderr, "%s\n", error.text);
        exit(1);
    }
    EXPECT(strncmp(millrace_address(broker), "127.0.0.1:", 10) == 0);
    return broker;
}

/* Copy the value "two" from `counts` to `results`, together with the position of the reader. */
static void copy_result(millrace_broker *broker)
{
    static const char *const counts[] = { "counts", NULL }, *const results[] = { "results", NULL };
    static const char *const group[] = { "group.id=g", NULL };
    millrace_reader *reader;
    const mr_rec *records;
    EXPECT(millrace_reader_open(&reader, broker, counts, group, NULL) == 0);
    EXPECT(millrace_reader_fd(reader) >= 0);
    EXPECT(millrace_read(reader, &records, 0, NULL) == 1 && records->value.n == 3);
    mr_out record = { .size = sizeof(record), .key = records->key, .value = records->value };
    millrace_unit unit = {
        .size = sizeof(unit), .topics = results, .records = &record, .count = 1, .reader = reader
    };
    EXPECT(millrace_commit(broker, &unit, -1, NULL) == 0);
    millrace_reader_close(reader);
    EXPECT(millrace_reader_open(&reader, broker, counts, group, NULL) == 0);
    EXPECT(millrace_read(reader, &records, 0, NULL) == 0);
    millrace_reader_close(reader);
}

int main(void)
{
    millrace_error error;
    char *answer;
    int lines = 0;
    millrace_broker *first = open_broker(NULL, &lines);
    for (int i = 0; i < 2; i++)
        EXPECT(millrace_send(first, "posts", mr_bytes("k", 1), mr_bytes("", 0), NULL) == 0);
    millrace_broker *broker = open_broker(first, &lines);
    EXPECT(millrace_close(first, NULL) == 0);
    EXPECT(millrace_pass(broker, 600000, NULL) == 0);
    copy_result(broker);
    EXPECT(millrace_ask(broker, "GET /v1/processors", NULL, &answer, NULL) == 0);
    EXPECT(strstr(answer, "counter"));
    millrace_free(answer);
    EXPECT(millrace_ask(broker, "GET /v1/nothing", NULL, NULL, &error) == MILLRACE_EREFUSED);
    EXPECT(error.code == MILLRACE_EREFUSED && error.text[0]);
    EXPECT(millrace_wait(broker, 0, NULL) == MILLRACE_ETIME);
    millrace_stop(broker);
    EXPECT(millrace_wait(broker, -1, NULL) == 0);
    EXPECT(
        millrace_send(broker, "posts", mr_bytes("", 0), mr_bytes("", 0), NULL) == MILLRACE_ECLOSED);
    EXPECT(millrace_close(broker, NULL) == 0 && lines > 0);
    return 0;
}

/* The messages of a worker process, apart from its results: round trips, versions and bounds. */
#include "processors/isolation/declarations.h"
#include "processors/plugin/module.h"
#include "tests/test.h"
#include "tests/unit/processors/isolation/task_pair.h"

static const mr_conf_decl conf = { sizeof(conf), MR_INT, 0, "number", "5", "a number" };
LIST(mr_conf_decl, confs, &conf);
static const mr_processor second = { sizeof(second), 0, "second", "2", NULL, ins, NULL, NULL, NULL,
    confs, NULL, NULL, busy_batch, NULL };
LIST(mr_processor, both, &busy, &second);
static const mr_module module = { MR_MAGIC, sizeof(module), MR_ABI_MAJOR, MR_ABI_MINOR, 0, 0,
    "both", "1", "Apache-2.0", both, NULL };

static struct bytes all_of(const struct out *message)
{
    return bytes_of(message->data, message->len);
}

TEST(worker_protocol, sends_all_declarations)
{
    struct out sent = { 0 }, again = { 0 };
    struct arena arena;
    const mr_module *copy;
    char error[512];
    arena_init(&arena, 1 << 20);
    declarations_write(&module, &sent);
    cr_assert_eq(declarations_read(all_of(&sent), &arena, &copy), 0);
    cr_assert_eq(module_check(copy, error, sizeof(error)), 0, "%s", error);
    cr_assert_str_eq(copy->license, "Apache-2.0");
    const mr_processor *first = copy->processors[0];
    cr_assert_eq(first->flags, MR_P_ONE_TASK);
    cr_assert(first->window && !copy->processors[1]->window);
    cr_assert_eq(memcmp(&first->windows[0]->size_ms, &hop.size_ms, 40), 0);
    cr_assert_eq(first->stores[1]->window, all.window);
    cr_assert_null(copy->processors[1]->help);
    cr_assert_str_eq(copy->processors[1]->conf[0]->dflt, "5");
    declarations_write(copy, &again);
    cr_assert(bytes_equal(all_of(&sent), all_of(&again)));
    for (size_t len = 0; len < sent.len; len++)
        cr_assert_eq(declarations_read(bytes_of(sent.data, len), &arena, &copy), -EBADMSG);
    arena_done(&arena);
    arena_init(&arena, 1000);
    cr_assert_eq(declarations_read(all_of(&sent), &arena, &copy), -EBADMSG, "too little memory");
    arena_done(&arena);
    out_done(&sent);
    out_done(&again);
}

TEST(worker_protocol, refuses_other_versions)
{
    struct out sent = { 0 };
    struct arena arena;
    struct message_load load = { "/path", "file", 77, bytes_of("/a\0/b", 6) }, copy;
    arena_init(&arena, 1 << 20);
    message_load_write(&load, &sent);
    cr_assert_eq(message_load_read(all_of(&sent), &arena, &copy), 0);
    cr_assert_str_eq(copy.path, "/path");
    cr_assert_str_eq(copy.file, "file");
    cr_assert_eq(copy.memory_max, 77);
    cr_assert(bytes_equal(copy.secrets, load.secrets));
    le_put32(sent.data, PROTOCOL_VERSION + 1);
    cr_assert_eq(message_load_read(all_of(&sent), &arena, &copy), -EPROTO);
    le_put32(sent.data, PROTOCOL_VERSION);
    for (size_t len = 0; len < sent.len; len++)
        cr_assert_eq(message_load_read(bytes_of(sent.data, len), &arena, &copy), -EBADMSG);
    arena_done(&arena);
    out_done(&sent);
}

TEST(worker_protocol, sends_the_configuration)
{
    static const struct setting given[] = { { "a", "1" }, { "b", "" } };
    struct out sent = { 0 };
    struct arena arena;
    struct message_choose choose = { "busy", "copy", given, 2 }, copy;
    arena_init(&arena, 1 << 20);
    message_choose_write(&choose, &sent);
    cr_assert_eq(message_choose_read(all_of(&sent), &arena, &copy), 0);
    cr_assert_str_eq(copy.name, "busy");
    cr_assert_eq(copy.count, 2);
    cr_assert_str_eq(copy.settings[0].value, "1");
    cr_assert_str_eq(copy.settings[1].value, "");
    for (size_t len = 0; len < sent.len; len++)
        cr_assert_eq(message_choose_read(bytes_of(sent.data, len), &arena, &copy), -EBADMSG);
    arena_done(&arena);
    out_done(&sent);
}

TEST(worker_protocol, sends_the_request)
{
    struct pair pair;
    enum task_job job;
    pair_begin(&pair);
    struct task_skip skip = { { 17, 1, 0 }, true, "it killed the process" };
    struct task_request *from = task_request(pair.broker), *to = task_request(pair.worker);
    from->now_ms = 5;
    from->advance_to = 6;
    from->write_batch_bytes = 7000;
    from->write_batch_bytes_max = 8000;
    from->inputs[1].active = false;
    from->targets[2].size_max = 999;
    from->log_next[3] = 1234;
    from->skips = &skip;
    from->skip_count = 1;
    pair.message.len = 0;
    message_run_write(3, TASK_RESTORE, from, &pair.message);
    struct bytes fields = bytes_of(pair.message.data + 8, pair.message.len - 8);
    for (size_t len = 0; len < fields.len; len++) {
        struct cursor cut = cursor_of(bytes_of(fields.data, len));
        cr_assert_eq(message_run_read(&cut, &pair.texts, to, &job), -EBADMSG);
    }
    struct cursor whole = cursor_of(fields);
    cr_assert_eq(message_run_read(&whole, &pair.texts, to, &job), 0);
    cr_assert_eq(job, TASK_RESTORE);
    cr_assert(to->now_ms == 5 && to->advance_to == 6);
    cr_assert(to->write_batch_bytes == 7000 && to->write_batch_bytes_max == 8000);
    cr_assert(to->inputs[0].active && !to->inputs[1].active);
    cr_assert_eq(to->targets[2].size_max, 999);
    cr_assert_eq(to->log_next[3], 1234);
    cr_assert_eq(to->skip_count, 1);
    cr_assert_eq(to->skips[0].place.offset, 17);
    cr_assert(to->skips[0].dead);
    cr_assert_str_eq(to->skips[0].reason, "it killed the process");
    pair_end(&pair);
}

TEST(worker_protocol, refuses_a_task_that_does_not_fit)
{
    struct pair pair;
    struct task *task = NULL;
    pair_begin(&pair);
    struct bytes fields = bytes_of(pair.message.data + 8, pair.message.len - 8);
    for (size_t len = 0; len < fields.len; len++) {
        struct cursor cut = cursor_of(bytes_of(fields.data, len));
        cr_assert_eq(message_open_read(&cut, &pair.settings, TASK_DISK_FREE, &task), -EBADMSG);
    }
    struct task_settings other;
    char error[512];
    cr_assert_eq(settings_init(&other, &second, NULL, 0, error, sizeof(error)), 0);
    struct cursor whole = cursor_of(fields);
    cr_assert_eq(
        message_open_read(&whole, &other, TASK_DISK_FREE, &task), -EBADMSG, "it has other stores");
    pair.message.data[16]++; /* the declared input of the first partition */
    whole = cursor_of(fields);
    cr_assert_eq(message_open_read(&whole, &pair.settings, TASK_DISK_FREE, &task), -EBADMSG,
        "no such input");
    settings_done(&other);
    pair_end(&pair);
}

TEST(worker_protocol, passes_on_that_early_results_are_pending)
{
    struct pair pair;
    struct task *task = NULL;
    struct task_checkpoint saved;
    struct out encoded = { 0 };
    pair_begin(&pair);
    task_checkpoint_write(&task_result(pair.broker)->progress, &encoded);
    cr_assert_eq(task_checkpoint_read(all_of(&encoded), &saved), 0);
    saved.stores[WORDS].unreported = saved.stores[SUMS].unreported = true;
    cr_assert_eq(task_apply_checkpoint(pair.broker, &saved), 0);
    pair.message.len = 0;
    message_open_write(pair.broker, &pair.message);
    struct cursor from = cursor_of(bytes_of(pair.message.data + 8, pair.message.len - 8));
    cr_assert_eq(message_open_read(&from, &pair.settings, TASK_DISK_FREE, &task), 0);
    cr_assert(task->stores[WORDS].unreported && !task->stores[ALL].unreported);
    cr_assert(!pair.broker->stores[SUMS].unreported, "it has no windows");
    task_destroy(task);
    task_checkpoint_done(&saved);
    out_done(&encoded);
    pair_end(&pair);
}

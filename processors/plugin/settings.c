/*
 * Reads the settings of a processor from its declaration and its configuration. See settings.h.
 *
 * Each given key is looked up among the keys that the processor declares, then in common_keys, then
 * by the prefixes input., output., window. and store. An unknown key is refused with a suggestion.
 */
#include "processors/plugin/settings.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "processors/plugin/idle_settings.h"
#include "processors/plugin/module.h"
#include "protocol/base/mem.h"
#include "protocol/text/nearest.h"
#include "protocol/text/quantity.h"
#include "protocol/text/url_passwords.h"

#define DAYS_400_MS (INT64_C(400) * 24 * 3600 * 1000)

struct parse {
    struct task_settings *settings;
    char *error;
    size_t error_size;
};

PRINTF_LIKE(2, 3)
static int settings_refuse(struct parse *parse, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(parse->error, parse->error_size, format, args);
    va_end(args);
    if (parse->error_size)
        url_passwords_hide(parse->error);
    return -EINVAL;
}

size_t settings_list_count(const void *const *list)
{
    size_t count = 0;
    while (list && list[count])
        count++;
    return count;
}

/* ---- numbers --------------------------------------------------------------------------------- */

static int parse_number(const char *text, enum quantity kind, int64_t *ret)
{
    return quantity_read(bytes_text(text), kind, 1, ret);
}

static int parse_number_within(
    const char *text, enum quantity kind, int64_t min, int64_t max, int64_t *ret)
{
    return parse_number(text, kind, ret) || *ret < min || *ret > max ? -EINVAL : 0;
}

static int parse_bool(const char *text, int64_t *ret)
{
    if (strcmp(text, "true") != 0 && strcmp(text, "false") != 0)
        return -EINVAL;
    *ret = strcmp(text, "true") == 0;
    return 0;
}

/* ---- the common keys ------------------------------------------------------------------------- */

static int set_start(struct task_settings *settings, const char *value)
{
    settings->start_latest = strcmp(value, "latest") == 0;
    return settings->start_latest || strcmp(value, "earliest") == 0 ? 0 : -EINVAL;
}

static int set_idle_ms(struct task_settings *settings, const char *value)
{
    settings->idle_given.ms = true;
    return parse_number_within(value, QUANTITY_DURATION, 1, DAYS_400_MS, &settings->idle_ms);
}

static int set_idle_hold(struct task_settings *settings, const char *value)
{
    settings->idle_given.hold = true;
    return parse_number_within(value, QUANTITY_DURATION, 0, DAYS_400_MS, &settings->idle_hold_ms);
}

static int set_timer_grace(struct task_settings *settings, const char *value)
{
    return parse_number_within(value, QUANTITY_DURATION, 0, DAYS_400_MS, &settings->timer_grace_ms);
}

/* Return the index of `value` in `words`, or -EINVAL. */
static int parse_word(const char *value, const char *const *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(value, words[i]) == 0)
            return (int)i;
    }
    return -EINVAL;
}

static int set_idle_advance(struct task_settings *settings, const char *value)
{
    static const char *const words[] = { "elapsed", "wallclock", "none" };
    int word = parse_word(value, words, ARRAY_COUNT(words));
    if (word < 0)
        return word;
    settings->idle_advance = (enum idle_advance)word;
    settings->idle_given.advance = true;
    return 0;
}

static int set_on_error(struct task_settings *settings, const char *value)
{
    static const char *const words[] = { "fail", "dead", "drop" };
    int word = parse_word(value, words, ARRAY_COUNT(words));
    if (word < 0)
        return word;
    settings->on_error = (enum on_error)word;
    return 0;
}

static int set_time_jump_max(struct task_settings *settings, const char *value)
{
    return parse_number_within(
        value, QUANTITY_DURATION, 1, DAYS_400_MS, &settings->time_jump_max_ms);
}

/* Check the value of `align`, which has no effect (see settings.h). */
static int set_align(struct task_settings *settings, const char *value)
{
    int64_t unused;
    return parse_bool(value, &unused);
}

static int set_commit_interval(struct task_settings *settings, const char *value)
{
    return parse_number_within(value, QUANTITY_DURATION, 0, 60000, &settings->commit_interval_ms);
}

static int set_max_record(struct task_settings *settings, const char *value)
{
    return parse_number_within(value, QUANTITY_DURATION, 1, DAYS_400_MS, &settings->max_record_ms);
}

static int set_record_timeout(struct task_settings *settings, const char *value)
{
    return parse_number_within(
        value, QUANTITY_DURATION, 1, DAYS_400_MS, &settings->record_timeout_ms);
}

static int set_memory_max(struct task_settings *settings, const char *value)
{
    return parse_number_within(
        value, QUANTITY_SIZE, 16 << 20, INT64_C(1) << 50, &settings->memory_max);
}

static int set_workers(struct task_settings *settings, const char *value)
{
    return parse_number_within(value, QUANTITY_COUNT, 1, SETTINGS_WORKERS_MAX, &settings->workers);
}

static int set_state_bytes(struct task_settings *settings, const char *value)
{
    settings->has_state_bytes_max = true;
    return parse_number_within(
        value, QUANTITY_SIZE, 1 << 16, INT64_C(2) << 30, &settings->state_bytes_max);
}

static int set_state_disk(struct task_settings *settings, const char *value)
{
    return parse_number_within(
        value, QUANTITY_SIZE, 1 << 16, INT64_C(1) << 50, &settings->state_disk_max);
}

static int set_compression(struct task_settings *settings, const char *value)
{
    return codec_by_name(bytes_text(value), &settings->compression) ? 0 : -EINVAL;
}

static const struct common_key {
    const char *key, *expects;
    int (*set)(struct task_settings *settings, const char *value);
} common_keys[] = {
    { "start", "earliest or latest", set_start },
    { "idle.ms", "a duration from 1 to 400d, such as 5000 or 5s", set_idle_ms },
    { "idle.advance", "elapsed, wallclock or none", set_idle_advance },
    { "idle.hold.max", "a duration from 0 to 400d, such as 12h or 7d", set_idle_hold },
    { "timer.grace.ms", "a duration from 0 to 400d, such as 2000 or 2s", set_timer_grace },
    { "time.jump.max", "a duration from 1 to 400d, such as 3600000 or 1h", set_time_jump_max },
    { "align", "true or false", set_align },
    { "commit.interval.ms", "a duration from 0 to 60s", set_commit_interval },
    { "max.record.ms", "a duration from 1 to 400d", set_max_record },
    { "record.timeout.ms", "a duration from 1 to 400d", set_record_timeout },
    { "memory.max", "a size from 16m on", set_memory_max },
    { "workers", "a number from 1 to 64", set_workers },
    { "state.bytes.max", "a size from 64k to 2g", set_state_bytes },
    { "state.disk.max", "a size from 64k on", set_state_disk },
    { "compression", "none, gzip, snappy, lz4 or zstd", set_compression },
    { "on.error", "fail, dead or drop", set_on_error },
};

bool settings_is_common_key(const char *key)
{
    for (size_t i = 0; i < ARRAY_COUNT(common_keys); i++) {
        if (strcmp(common_keys[i].key, key) == 0)
            return true;
    }
    return false;
}

/* ---- keys with names in them ----------------------------------------------------------------- */

static int set_topic(struct parse *parse, const struct setting *given, const char *declared,
    char **topics, size_t count, const char *(*name_of)(const mr_processor *, size_t))
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(name_of(parse->settings->processor, i), declared) != 0)
            continue;
        if (!module_name_valid(given->value, MODULE_TOPIC_NAME_MAX))
            return settings_refuse(parse,
                "%s=%s: expected a topic name: 1 to 249 characters of a-z A-Z 0-9 . _ -",
                given->key, given->value);
        mem_free(topics[i]);
        topics[i] = mem_strdup(given->value);
        return 0;
    }
    return settings_refuse(parse, "%s: processor '%s' declares no topic '%s'", given->key,
        parse->settings->processor->name, declared);
}

static const char *input_name(const mr_processor *processor, size_t i)
{
    return processor->inputs[i]->topic;
}

static const char *output_name(const mr_processor *processor, size_t i)
{
    return processor->outputs[i]->topic;
}

/* Return the part of a key after "<name>.", or NULL if the key lacks this prefix. */
static const char *field_of(const char *key, const char *name)
{
    size_t len = strlen(name);
    return strncmp(key, name, len) == 0 && key[len] == '.' ? key + len + 1 : NULL;
}

static int set_window_top(struct parse *parse, const struct setting *given, uint32_t *top)
{
    int64_t number;
    if (parse_number(given->value, QUANTITY_COUNT, &number))
        return settings_refuse(parse, "%s=%s: expected a number", given->key, given->value);
    if (number < 0 || number > 100000)
        return settings_refuse(
            parse, "%s=%s: expected 0 (all) to 100000", given->key, given->value);
    *top = (uint32_t)number;
    return 0;
}

static int set_window_emit(struct parse *parse, const struct setting *given, uint16_t *emit)
{
    static const char *const words[] = { "final", "changes", "every" };
    int word = parse_word(given->value, words, ARRAY_COUNT(words));
    if (word < 0)
        return settings_refuse(
            parse, "%s=%s: expected final, changes or every", given->key, given->value);
    *emit = (uint16_t)word;
    return 0;
}

static int set_window(struct parse *parse, const struct setting *given, const char *rest)
{
    const mr_processor *processor = parse->settings->processor;
    for (size_t i = 0; i < parse->settings->window_count; i++) {
        struct window_spec *window = &parse->settings->windows[i];
        const char *field = field_of(rest, processor->windows[i]->name);
        if (!field)
            continue;
        if (strcmp(field, "top") == 0)
            return set_window_top(parse, given, &window->top);
        if (strcmp(field, "emit") == 0)
            return set_window_emit(parse, given, &window->emit);
        const struct {
            const char *name;
            int64_t *to;
        } fields[] = { { "size.ms", &window->size_ms }, { "step.ms", &window->step_ms },
            { "grace.ms", &window->grace_ms }, { "every.ms", &window->every_ms },
            { "offset.ms", &window->offset_ms } };
        for (size_t j = 0; j < ARRAY_COUNT(fields); j++) {
            if (strcmp(field, fields[j].name) == 0)
                return parse_number(given->value, QUANTITY_DURATION, fields[j].to)
                           ? settings_refuse(parse,
                                 "%s=%s: expected a duration, such as 10000 or 10s", given->key,
                                 given->value)
                           : 0;
        }
        return settings_refuse(parse,
            "%s: unknown key; a window has .size.ms, .step.ms, .offset.ms, .grace.ms, .emit, "
            ".every.ms and .top",
            given->key);
    }
    return settings_refuse(
        parse, "%s: processor '%s' declares no such window", given->key, processor->name);
}

static int set_store(struct parse *parse, const struct setting *given, const char *rest)
{
    for (size_t i = 0; i < parse->settings->store_count; i++) {
        struct store_spec *store = &parse->settings->stores[i];
        const char *field = field_of(rest, store->decl->name);
        if (!field || store->decl->kind == STORE_TIMERS)
            continue;
        if (strcmp(field, "ttl.ms") != 0)
            return settings_refuse(parse, "%s: unknown key; a store has .ttl.ms", given->key);
        if (store->window)
            return settings_refuse(parse, "%s: a window store has no time to live", given->key);
        int64_t least = store->decl->kind == MR_STORE_TIMED;
        if (parse_number_within(
                given->value, QUANTITY_DURATION, least, 10 * DAYS_400_MS, &store->ttl_ms))
            return settings_refuse(parse, "%s=%s: expected a duration from %s to 4000d", given->key,
                given->value, least ? "1" : "0 (for ever)");
        return 0;
    }
    return settings_refuse(parse, "%s: processor '%s' declares no such store", given->key,
        parse->settings->processor->name);
}

/* Check the size and the step of a window, and set those that its kind does not declare. */
static int check_window_size(
    struct parse *parse, const mr_win_decl *decl, struct window_spec *window)
{
    if (decl->kind == MR_WIN_ALL)
        window->size_ms = WINDOW_ALL_MS;
    else if (window->size_ms < 1 || window->size_ms > DAYS_400_MS)
        return settings_refuse(parse, "window '%s': size of %lld ms: expected 1 ms to 400 days",
            decl->name, (long long)window->size_ms);
    if (window->step_ms == 0 || decl->kind != MR_WIN_HOP)
        window->step_ms = window->size_ms;
    if (window->step_ms < 1 || window->step_ms > window->size_ms ||
        (window->size_ms - 1) / window->step_ms >= WINDOW_STEPS_MAX)
        return settings_refuse(parse,
            "window '%s': step of %lld ms: expected 1 ms to the size (%lld ms), and at most %d "
            "steps in a window",
            decl->name, (long long)window->step_ms, (long long)window->size_ms, WINDOW_STEPS_MAX);
    return 0;
}

/* Check the offset of a window, and reduce it to less than one step. */
static int check_window_offset(
    struct parse *parse, const mr_win_decl *decl, struct window_spec *window)
{
    if (window->offset_ms && decl->kind != MR_WIN_TUMBLE && decl->kind != MR_WIN_HOP)
        return settings_refuse(
            parse, "window '%s': only tumbling and hopping windows have an offset", decl->name);
    if (window->offset_ms < -DAYS_400_MS || window->offset_ms > DAYS_400_MS)
        return settings_refuse(parse, "window '%s': offset of %lld ms: expected -400 to 400 days",
            decl->name, (long long)window->offset_ms);
    window->offset_ms = (window->offset_ms % window->step_ms + window->step_ms) % window->step_ms;
    return 0;
}

static int check_windows(struct parse *parse)
{
    for (size_t i = 0; i < parse->settings->window_count; i++) {
        const mr_win_decl *decl = parse->settings->processor->windows[i];
        struct window_spec *window = &parse->settings->windows[i];
        int r = check_window_size(parse, decl, window);
        if (r == 0)
            r = check_window_offset(parse, decl, window);
        if (r)
            return r;
        if (window->grace_ms < 0 || window->grace_ms > DAYS_400_MS)
            return settings_refuse(parse, "window '%s': grace of %lld ms: expected 0 to 400 days",
                decl->name, (long long)window->grace_ms);
        if (window->emit == MR_EMIT_EVERY &&
            (window->every_ms < 1 || window->every_ms > DAYS_400_MS))
            return settings_refuse(parse, "window '%s': every %lld ms: expected 1 ms to 400 days",
                decl->name, (long long)window->every_ms);
    }
    return 0;
}

/* ---- the processor's own keys ---------------------------------------------------------------- */

static const char *type_expects(uint16_t type)
{
    static const char *const words[] = { "", "text", "a number", "true or false", "",
        "a duration, such as 10000 or 10s", "a size, such as 65536 or 64k" };
    return type < ARRAY_COUNT(words) ? words[type] : "";
}

static int parse_declared_value(uint16_t type, const char *text, int64_t *ret)
{
    switch (type) {
    case MR_INT: return parse_number(text, QUANTITY_COUNT, ret);
    case MR_BOOL: return parse_bool(text, ret);
    case MR_DURATION: return parse_number(text, QUANTITY_DURATION, ret);
    case MR_SIZE: return parse_number(text, QUANTITY_SIZE, ret);
    default: return 0;
    }
}

static int set_declared_key(struct parse *parse, size_t i, const char *text)
{
    const mr_conf_decl *decl = parse->settings->processor->conf[i];
    struct setting_value *value = &parse->settings->values[i];
    if (parse_declared_value(decl->type, text, &value->number))
        return settings_refuse(parse, "%s=%s: expected %s (%s)", decl->key, text,
            type_expects(decl->type), decl->help ? decl->help : "no help given");
    mem_free(value->text);
    value->text = mem_strdup(text);
    return 0;
}

/* ---- unknown keys ---------------------------------------------------------------------------- */

static int settings_refuse_unknown(struct parse *parse, const char *key)
{
    struct nearest nearest;
    nearest_init(&nearest, key);
    for (size_t i = 0; i < parse->settings->value_count; i++)
        nearest_offer(&nearest, parse->settings->values[i].key);
    for (size_t i = 0; i < ARRAY_COUNT(common_keys); i++)
        nearest_offer(&nearest, common_keys[i].key);
    const char *name = parse->settings->processor->name;
    if (nearest.best)
        return settings_refuse(
            parse, "processor '%s' has no key '%s'; did you mean '%s'?", name, key, nearest.best);
    return settings_refuse(parse, "processor '%s' has no key '%s'", name, key);
}

/* ---- reading the settings -------------------------------------------------------------------- */

static int settings_apply_one(struct parse *parse, const struct setting *given)
{
    struct task_settings *settings = parse->settings;
    for (size_t i = 0; i < settings->value_count; i++) {
        if (strcmp(settings->values[i].key, given->key) == 0)
            return set_declared_key(parse, i, given->value);
    }
    for (size_t i = 0; i < ARRAY_COUNT(common_keys); i++) {
        const struct common_key *common = &common_keys[i];
        if (strcmp(common->key, given->key) == 0)
            return common->set(settings, given->value)
                       ? settings_refuse(
                             parse, "%s=%s: expected %s", given->key, given->value, common->expects)
                       : 0;
    }
    if (strncmp(given->key, "input.", 6) == 0)
        return set_topic(
            parse, given, given->key + 6, settings->inputs, settings->input_count, input_name);
    if (strncmp(given->key, "output.", 7) == 0)
        return set_topic(
            parse, given, given->key + 7, settings->outputs, settings->output_count, output_name);
    if (strncmp(given->key, "window.", 7) == 0)
        return set_window(parse, given, given->key + 7);
    if (strncmp(given->key, "store.", 6) == 0)
        return set_store(parse, given, given->key + 6);
    return settings_refuse_unknown(parse, given->key);
}

static const mr_store_decl timers_decl = {
    .size = sizeof(timers_decl), .kind = STORE_TIMERS, .name = "(timers)"
};

/* Return the role of the input that fills a store; MR_IN_STREAM: there is none. */
static uint16_t role_of_store(const mr_processor *processor, size_t store)
{
    for (size_t i = 0; processor->inputs[i]; i++) {
        if (processor->inputs[i]->role != MR_IN_STREAM && processor->inputs[i]->store == store)
            return processor->inputs[i]->role;
    }
    return MR_IN_STREAM;
}

/* List the declared stores and, if the processor has timers, the store of the timers. */
static void list_stores(struct task_settings *settings, const mr_processor *processor)
{
    size_t declared = settings_list_count((const void *const *)processor->stores);
    settings->store_count = declared + !!processor->timer;
    settings->stores = mem_zalloc(settings->store_count, sizeof(*settings->stores));
    for (size_t i = 0; i < declared; i++) {
        const mr_store_decl *decl = processor->stores[i];
        bool windowed = decl->kind != MR_STORE_KV && decl->kind != MR_STORE_COUNT &&
                        decl->kind != MR_STORE_TIMED;
        settings->stores[i] = (struct store_spec){ .decl = decl,
            .window = windowed ? &settings->windows[decl->window] : NULL,
            .ttl_ms = decl->ttl_ms,
            .table = role_of_store(processor, i) != MR_IN_STREAM,
            .global = role_of_store(processor, i) == MR_IN_GLOBAL };
    }
    if (processor->timer)
        settings->stores[declared].decl = &timers_decl;
}

static void settings_set_defaults(struct task_settings *settings, const mr_processor *processor)
{
    *settings = (struct task_settings){
        .processor = processor,
        .input_count = settings_list_count((const void *const *)processor->inputs),
        .output_count = settings_list_count((const void *const *)processor->outputs),
        .window_count = settings_list_count((const void *const *)processor->windows),
        .value_count = settings_list_count((const void *const *)processor->conf),
        .idle_ms = 5000,
        .timer_grace_ms = processor->timer_grace_ms,
        .time_jump_max_ms = 3600000,
        .max_record_ms = 1000,
        .record_timeout_ms = 10000,
        .state_bytes_max = 256 << 20,
        .state_disk_max = INT64_C(100) << 30,
        .on_error = processor->flags & MR_P_DEAD   ? ON_ERROR_DEAD
                    : processor->flags & MR_P_DROP ? ON_ERROR_DROP
                                                   : ON_ERROR_FAIL,
    };
    settings->inputs = mem_zalloc(settings->input_count, sizeof(char *));
    settings->internal = mem_zalloc(settings->input_count, sizeof(*settings->internal));
    settings->outputs = mem_zalloc(settings->output_count, sizeof(char *));
    settings->windows = mem_zalloc(settings->window_count, sizeof(*settings->windows));
    settings->values = mem_zalloc(settings->value_count, sizeof(*settings->values));
    for (size_t i = 0; i < settings->input_count; i++)
        settings->inputs[i] = mem_strdup(processor->inputs[i]->topic);
    for (size_t i = 0; i < settings->output_count; i++)
        settings->outputs[i] = mem_strdup(processor->outputs[i]->topic);
    for (size_t i = 0; i < settings->window_count; i++) {
        const mr_win_decl *decl = processor->windows[i];
        settings->windows[i] = (struct window_spec){ decl->size_ms, decl->step_ms, decl->grace_ms,
            (uint32_t)decl->top, decl->kind, decl->emit, decl->every_ms, decl->offset_ms };
    }
    list_stores(settings, processor);
    for (size_t i = 0; i < settings->value_count; i++)
        settings->values[i].key = processor->conf[i]->key;
}

static int settings_apply_all(struct parse *parse, const struct setting *given, size_t given_count)
{
    struct task_settings *settings = parse->settings;
    for (size_t i = 0; i < settings->value_count; i++) {
        const char *text = settings->processor->conf[i]->dflt;
        int r = text ? set_declared_key(parse, i, text) : 0;
        if (r)
            return r;
    }
    for (size_t i = 0; i < given_count; i++) {
        int r = settings_apply_one(parse, &given[i]);
        if (r)
            return r;
    }
    for (size_t i = 0; i < settings->value_count; i++) {
        if (!settings->values[i].text)
            return settings_refuse(parse, "processor '%s' needs the key '%s': %s (%s)",
                settings->processor->name, settings->values[i].key,
                type_expects(settings->processor->conf[i]->type),
                settings->processor->conf[i]->help ? settings->processor->conf[i]->help
                                                   : "no help given");
    }
    idle_set_defaults(settings, false);
    if (settings->idle_hold_ms && settings->idle_advance != IDLE_NONE)
        return settings_refuse(parse, "idle.hold.max needs idle.advance=none");
    return check_windows(parse);
}

int settings_init(struct task_settings *settings, const mr_processor *processor,
    const struct setting *given, size_t given_count, char *error, size_t error_size)
{
    settings_set_defaults(settings, processor);
    struct parse parse = { settings, error, error_size };
    int r = settings_apply_all(&parse, given, given_count);
    if (r)
        settings_done(settings);
    return r;
}

void settings_done(struct task_settings *settings)
{
    for (size_t i = 0; i < settings->input_count; i++)
        mem_free(settings->inputs[i]);
    for (size_t i = 0; i < settings->output_count; i++)
        mem_free(settings->outputs[i]);
    for (size_t i = 0; i < settings->value_count; i++)
        mem_free(settings->values[i].text);
    mem_free(settings->inputs);
    mem_free(settings->internal);
    mem_free(settings->outputs);
    mem_free(settings->windows);
    mem_free(settings->stores);
    mem_free(settings->values);
    *settings = (struct task_settings){ 0 };
}

int64_t settings_memory_max(const struct setting *given, size_t given_count)
{
    struct task_settings settings = { 0 };
    for (size_t i = 0; i < given_count; i++) {
        if (strcmp(given[i].key, "memory.max") == 0 && set_memory_max(&settings, given[i].value))
            return 0;
    }
    return settings.memory_max;
}

const struct setting_value *settings_value(const struct task_settings *settings, const char *key)
{
    for (size_t i = 0; i < settings->value_count; i++) {
        if (strcmp(settings->values[i].key, key) == 0)
            return &settings->values[i];
    }
    return NULL;
}

const char *settings_store_name(const struct store_spec *store)
{
    return store->decl->kind == STORE_TIMERS ? "timers" : store->decl->name;
}

bool settings_aligns_tables(const struct task_settings *settings)
{
    bool streams = false, tables = false, internal = false;
    for (size_t i = 0; i < settings->input_count; i++) {
        uint16_t role = settings->processor->inputs[i]->role;
        streams |= role == MR_IN_STREAM;
        tables |= role == MR_IN_TABLE;
        internal |= role != MR_IN_GLOBAL && settings->internal[i];
    }
    return streams && tables && internal;
}

/* functions_regexp.c - regular expressions, by PCRE2. See functions.h. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <locale.h>
#include <pcre2.h>

#include "processors/sql/functions/functions.h"
#include "protocol/base/mem.h"

enum { GROUPS_MAX = 32, MATCH_STEPS_MAX = 1000000 };

/* Compile the pattern once, because it is a constant. */
static const char *prepare_pattern(struct sql_expr *expr, struct arena *arena)
{
    const struct sql_expr *pattern = expr->args[1];
    int code;
    PCRE2_SIZE at;
    if (pattern->kind != EXPR_LITERAL || pattern->constant.tag != VALUE_TEXT)
        return "the pattern must be a text in quotes";
    expr->data = pcre2_compile((PCRE2_SPTR)pattern->constant.p, pattern->constant.n,
        PCRE2_UTF | PCRE2_UCP, &code, &at, NULL);
    if (!expr->data) {
        char *text = arena_alloc(arena, 200);
        CHECK(text);
        (void)pcre2_get_error_message(code, (PCRE2_UCHAR *)text, 200);
        return text;
    }
    (void)pcre2_jit_compile(expr->data, PCRE2_JIT_COMPLETE);
    return NULL;
}

static void release_pattern(struct sql_expr *expr)
{
    pcre2_code_free(expr->data);
    expr->data = NULL;
}

struct regexp_memory {
    pcre2_match_data *match;
    pcre2_match_context *context;
};

void sql_frame_done(struct sql_frame *frame)
{
    struct regexp_memory *memory = frame->match;
    if (memory) {
        pcre2_match_data_free(memory->match);
        pcre2_match_context_free(memory->context);
    }
    if (frame->locale)
        freelocale(frame->locale);
    sql_scratch_done(&frame->scratch);
    mem_free(memory);
    frame->match = frame->locale = NULL;
}

/* Search from a position on. Returns the positions of the match and its groups, or NULL. */
static const PCRE2_SIZE *search(const struct sql_expr *expr, struct sql_frame *frame,
    struct sql_value text, size_t from, int *ret_groups)
{
    if (!frame->match) {
        struct regexp_memory *memory = mem_zalloc(1, sizeof(*memory));
        memory->match = pcre2_match_data_create(GROUPS_MAX, NULL);
        memory->context = pcre2_match_context_create(NULL);
        CHECK(memory->match && memory->context);
        (void)pcre2_set_match_limit(memory->context, MATCH_STEPS_MAX);
        frame->match = memory;
    }
    const struct regexp_memory *memory = frame->match;
    int found = pcre2_match(expr->data, (PCRE2_SPTR)text.p, text.n, from, PCRE2_NO_UTF_CHECK,
        memory->match, memory->context);
    if (found < 0 && found != PCRE2_ERROR_NOMATCH)
        (void)sql_row_fails(frame, "this regular expression takes too long for a text");
    *ret_groups = found == 0 ? GROUPS_MAX : found;
    return found < 0 ? NULL : pcre2_get_ovector_pointer(memory->match);
}

static struct sql_value regexp_like(const struct sql_expr *expr, struct sql_frame *frame)
{
    int groups;
    SQL_ARG(text, 0);
    const PCRE2_SIZE *found = search(expr, frame, text, 0, &groups);
    return frame->failed ? value_null() : value_int(found != NULL);
}

/* REGEXP_EXTRACT(text, pattern [, group]) */
static struct sql_value regexp_extract(const struct sql_expr *expr, struct sql_frame *frame)
{
    int groups;
    int64_t group = 0;
    SQL_ARG(text, 0);
    if (expr->arg_count > 2) {
        SQL_ARG(given, 2);
        group = given.i;
    }
    const PCRE2_SIZE *found = search(expr, frame, text, 0, &groups);
    if (!found || group < 0 || group >= groups || found[2 * group] == PCRE2_UNSET)
        return value_null();
    return value_text(text.p + found[2 * group], found[2 * group + 1] - found[2 * group]);
}

/* Append the replacement, in which $1 or \1 stands for a group. */
static void add_replacement(
    struct out *to, struct sql_value text, struct sql_value by, const PCRE2_SIZE *found, int groups)
{
    for (size_t i = 0; i < by.n; i++) {
        bool names = (by.p[i] == '$' || by.p[i] == '\\') && i + 1 < by.n && by.p[i + 1] >= '0' &&
                     by.p[i + 1] <= '9';
        int group = names ? by.p[i + 1] - '0' : 0;
        if (!names)
            out_bytes(to, by.p + i, 1);
        else if (group < groups && found[2 * group] != PCRE2_UNSET)
            out_bytes(to, text.p + found[2 * group], found[2 * group + 1] - found[2 * group]);
        i += names;
    }
}

static struct sql_value regexp_replace(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out changed = { 0 };
    size_t at = 0;
    int groups;
    SQL_ARG(text, 0);
    SQL_ARG(by, 2);
    for (const PCRE2_SIZE *found; at <= text.n && changed.len <= SQL_TEXT_VALUE_MAX &&
                                  (found = search(expr, frame, text, at, &groups));) {
        size_t end = found[1];
        out_bytes(&changed, text.p + at, found[0] - at);
        add_replacement(&changed, text, by, found, groups);
        if (end == found[0]) { /* an empty match: copy the next character */
            size_t next = end + 1;
            while (next < text.n && ((uint8_t)text.p[next] & 0xc0) == 0x80)
                next++;
            if (end < text.n)
                out_bytes(&changed, text.p + end, next - end);
            end = next;
        }
        at = end;
    }
    if (at < text.n)
        out_bytes(&changed, text.p + at, text.n - at);
    struct sql_value result = sql_text_result(frame, bytes_of(changed.data, changed.len));
    out_done(&changed);
    return frame->failed ? value_null() : result;
}

const struct sql_function sql_regexp_functions[] = {
    { "regexp_like", "vv>b", regexp_like,
        "REGEXP_LIKE(text, pattern): whether the regular expression matches a part",
        prepare_pattern, release_pattern },
    { "regexp", "vv>b", regexp_like, NULL, prepare_pattern, release_pattern },
    { "regexp_extract", "vv>v", regexp_extract,
        "REGEXP_EXTRACT(text, pattern [, group]): the first match, or a group of it",
        prepare_pattern, release_pattern },
    { "regexp_extract", "vvi>v", regexp_extract, NULL, prepare_pattern, release_pattern },
    { "regexp_replace", "vvv>v", regexp_replace,
        "REGEXP_REPLACE(text, pattern, by): $1 in `by` is the first group", prepare_pattern,
        release_pattern },
    { 0 },
};

/* functions_regexp.c - regular expressions, by PCRE2. See functions.h. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <locale.h>
#include <pcre2.h>

#include "processors/sql/functions/characters.h"
#include "processors/sql/language/nested.h"
#include "protocol/base/mem.h"

enum { GROUPS_MAX = 32, MATCH_STEPS_MAX = 1000000, MATCH_HEAP_KIB_MAX = 16384 };

/* Compile the pattern once, because it is a constant. */
static const char *prepare_pattern(struct sql_expr *expr, struct arena *arena)
{
    const struct sql_expr *pattern = expr->args[1];
    int code;
    PCRE2_SIZE at;
    if (pattern->kind != EXPR_LITERAL || pattern->constant.tag != VALUE_TEXT)
        return "the second argument must be the pattern, as a text in quotes";
    expr->data = pcre2_compile((PCRE2_SPTR)pattern->constant.p, pattern->constant.n,
        PCRE2_UTF | PCRE2_UCP | PCRE2_NEVER_BACKSLASH_C, &code, &at, NULL);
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

/* An iterator over the matches in a text. */
struct matches {
    const struct sql_expr *expr;
    struct sql_frame *frame;
    struct sql_value text;
    size_t from;             /* where the next search begins */
    const PCRE2_SIZE *found; /* the start and the end of the match, and of each of its groups */
    int groups;              /* how many pairs of `found` are set */
};

/* Find the next match. It is valid until the next search with this frame. */
static bool next_match(struct matches *matches)
{
    struct sql_frame *frame = matches->frame;
    struct sql_value text = matches->text;
    if (matches->from > text.n)
        return false;
    if (!frame->match) {
        struct regexp_memory *memory = mem_zalloc(1, sizeof(*memory));
        memory->match = pcre2_match_data_create(GROUPS_MAX, NULL);
        memory->context = pcre2_match_context_create(NULL);
        CHECK(memory->match && memory->context);
        (void)pcre2_set_match_limit(memory->context, MATCH_STEPS_MAX);
        (void)pcre2_set_heap_limit(memory->context, MATCH_HEAP_KIB_MAX);
        frame->match = memory;
    }
    const struct regexp_memory *memory = frame->match;
    int count = pcre2_match(matches->expr->data, (PCRE2_SPTR)text.p, text.n, matches->from,
        PCRE2_NO_UTF_CHECK, memory->match, memory->context);
    if (count == PCRE2_ERROR_JIT_STACKLIMIT) /* the interpreter backtracks on the heap */
        count = pcre2_match(matches->expr->data, (PCRE2_SPTR)text.p, text.n, matches->from,
            PCRE2_NO_UTF_CHECK | PCRE2_NO_JIT, memory->match, memory->context);
    if (count < 0 && count != PCRE2_ERROR_NOMATCH)
        (void)sql_row_fails(frame, "this regular expression takes too long for a text");
    if (count < 0)
        return false;
    const PCRE2_SIZE *found = matches->found = pcre2_get_ovector_pointer(memory->match);
    matches->groups = count ? count : GROUPS_MAX;
    matches->from = found[1] > found[0] ? found[1] : character_end(text, found[1]);
    return true;
}

/* Return the text of a group of the match, or NULL if it has taken no part in it. */
static struct sql_value group_text(const struct matches *matches, int64_t group)
{
    const PCRE2_SIZE *found = matches->found;
    if (group >= GROUPS_MAX)
        return sql_row_fails(
            matches->frame, "only the groups up to %d can be read", GROUPS_MAX - 1);
    if (group < 0 || group >= matches->groups || found[2 * group] == PCRE2_UNSET)
        return value_null();
    return value_text(matches->text.p + found[2 * group], found[2 * group + 1] - found[2 * group]);
}

static struct sql_value regexp_like(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    bool found = next_match(&(struct matches){ expr, frame, text });
    return frame->failed ? value_null() : value_int(found);
}

static struct sql_value wanted_group(const struct sql_expr *expr, struct sql_frame *frame)
{
    return expr->arg_count > 2 ? sql_run(expr->args[2], frame) : value_int(0);
}

static struct sql_value regexp_extract(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    struct sql_value group = wanted_group(expr, frame);
    struct matches matches = { expr, frame, text };
    return group.tag != VALUE_NULL && next_match(&matches) ? group_text(&matches, group.i)
                                                           : value_null();
}

static struct sql_value regexp_extract_all(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    struct sql_value group = wanted_group(expr, frame);
    if (group.tag == VALUE_NULL)
        return group;
    struct sql_builder all = sql_build(&frame->scratch, expr->type);
    for (struct matches matches = { expr, frame, text }; !all.overflowed && next_match(&matches);)
        sql_build_element(&all, group_text(&matches, group.i));
    return frame->failed ? value_null() : sql_build_result(&all, frame);
}

/* An empty match separates nothing at the start of a part, or at the end of the text. */
static struct sql_value regexp_split(const struct sql_expr *expr, struct sql_frame *frame)
{
    size_t at = 0;
    SQL_ARG(text, 0);
    struct sql_builder parts = sql_build(&frame->scratch, expr->type);
    for (struct matches matches = { expr, frame, text };
         !parts.overflowed && next_match(&matches);) {
        size_t start = matches.found[0], end = matches.found[1];
        if (start == end && (start == at || start == text.n))
            continue;
        sql_build_element(&parts, value_text(text.p + at, start - at));
        at = end;
    }
    sql_build_element(&parts, value_text(text.p + at, text.n - at));
    return frame->failed ? value_null() : sql_build_result(&parts, frame);
}

/* Append the replacement. In it, $1 or \1 is a group, and a backslash escapes $ and itself. */
static void add_replacement(struct out *to, const struct matches *matches, struct sql_value by)
{
    for (size_t i = 0; i < by.n && to->len <= SQL_TEXT_VALUE_MAX; i++) {
        int c = (uint8_t)by.p[i], next = i + 1 < by.n ? (uint8_t)by.p[i + 1] : 0;
        if ((c == '$' || c == '\\') && next >= '0' && next <= '9') {
            struct sql_value group = group_text(matches, next - '0');
            out_bytes(to, group.p, group.n);
            i++;
        } else {
            i += c == '\\' && (next == '\\' || next == '$');
            out_bytes(to, by.p + i, 1);
        }
    }
}

static struct sql_value regexp_replace(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out changed = { 0 };
    size_t at = 0;
    SQL_ARG(text, 0);
    SQL_ARG(by, 2);
    for (struct matches matches = { expr, frame, text };
         changed.len <= SQL_TEXT_VALUE_MAX && next_match(&matches); at = matches.found[1]) {
        out_bytes(&changed, text.p + at, matches.found[0] - at);
        add_replacement(&changed, &matches, by);
    }
    out_bytes(&changed, text.p + at, text.n - at);
    struct sql_value result = sql_out_result(frame, &changed);
    return frame->failed ? value_null() : result;
}

const struct sql_function sql_regexp_functions[] = {
    { "regexp_like", "vv>b", regexp_like,
        "REGEXP_LIKE(text, pattern): whether the regular expression matches a part",
        prepare_pattern, release_pattern },
    { "regexp_matches", "vv>b", regexp_like, NULL, prepare_pattern, release_pattern },
    { "rlike", "vv>b", regexp_like, NULL, prepare_pattern, release_pattern },
    { "regexp", "vv>b", regexp_like, NULL, prepare_pattern, release_pattern },
    { "regexp_extract", "vv>v", regexp_extract,
        "REGEXP_EXTRACT(text, pattern [, group]): the first match, or a group of it",
        prepare_pattern, release_pattern },
    { "regexp_extract", "vvi>v", regexp_extract, NULL, prepare_pattern, release_pattern },
    { "regexp_replace", "vvv>v", regexp_replace,
        "REGEXP_REPLACE(text, pattern, by): $1 in `by` is the first group", prepare_pattern,
        release_pattern },
    { "regexp_extract_all", "vv>V", regexp_extract_all,
        "REGEXP_EXTRACT_ALL(text, pattern [, group]): an array of all matches, or of their groups",
        prepare_pattern, release_pattern },
    { "regexp_extract_all", "vvi>V", regexp_extract_all, NULL, prepare_pattern, release_pattern },
    { "regexp_split_to_array", "vv>V", regexp_split,
        "REGEXP_SPLIT_TO_ARRAY(text, pattern): an array of the parts between the matches",
        prepare_pattern, release_pattern },
    { 0 },
};

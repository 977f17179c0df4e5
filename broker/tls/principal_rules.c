/* See principal_rules.h. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include "broker/tls/principal_rules.h"

#include <errno.h>
#include <pcre2.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

enum {
    RULES_MAX = 100,
    NEST_MAX = 50,         /* nesting of parentheses in a pattern */
    MATCH_LIMIT = 100000,  /* steps of one match */
    MATCH_HEAP_KIB = 1024, /* memory of one match */
    GROUPS_MAX = 100,
};

struct rule {
    pcre2_code *pattern; /* NULL: DEFAULT */
    char *replacement;
    char letters; /* 'L': lower case, 'U': upper case, 0: unchanged */
};

struct principal_rules {
    struct rule *items;
    size_t count, capacity;
};

/* ---- parse --------------------------------------------------------------------------------- */

/* Return the position of the next "/" that has no backslash before it, or NULL. */
static const char *rule_part_end(const char *at)
{
    for (; *at; at++) {
        if (*at == '/')
            return at;
        if (*at == '\\' && !*++at)
            return NULL;
    }
    return NULL;
}

static pcre2_code *rule_compile(const char *pattern, size_t len, struct out *why)
{
    int error;
    size_t at;
    pcre2_compile_context *limits = pcre2_compile_context_create(NULL);
    CHECK(limits);
    (void)pcre2_set_parens_nest_limit(limits, NEST_MAX);
    (void)pcre2_set_newline(limits, PCRE2_NEWLINE_ANY); /* "." matches no line end, as in Java */
    pcre2_code *code = pcre2_compile(
        (PCRE2_SPTR)pattern, len, PCRE2_UTF | PCRE2_NEVER_BACKSLASH_C, &error, &at, limits);
    pcre2_compile_context_free(limits);
    if (!code) {
        char text[128] = "";
        (void)pcre2_get_error_message(error, (PCRE2_UCHAR *)text, sizeof(text));
        out_printf(why, "the pattern '%.*s' is invalid: %s", (int)len, pattern, text);
    }
    return code;
}

/* Parse one rule. Returns the text after it, or NULL after an error. */
static const char *rule_parse(struct principal_rules *rules, const char *at, struct out *why)
{
    static const char usual[] = "DEFAULT", begin[] = "RULE:";
    struct rule rule = { 0 };
    const char *first = at;
    if (strncmp(at, usual, strlen(usual)) == 0) {
        at += strlen(usual);
    } else if (strncmp(at, begin, strlen(begin)) == 0) {
        const char *pattern = at + strlen(begin), *middle = rule_part_end(pattern);
        const char *end = middle ? rule_part_end(middle + 1) : NULL;
        if (end) {
            rule.pattern = rule_compile(pattern, (size_t)(middle - pattern), why);
            if (!rule.pattern)
                return NULL;
            rule.replacement = mem_strndup(middle + 1, (size_t)(end - middle) - 1);
            at = end + 1;
        }
        if (end && (*at == 'L' || *at == 'U'))
            rule.letters = *at++;
    }
    bool found = at > first;
    while (found && c_isspace((unsigned char)*at))
        at++;
    if (found && (*at == ',' || !*at) && rules->count < RULES_MAX) {
        if (rules->count == rules->capacity)
            mem_grow(rules->items, &rules->capacity, rules->count + 1);
        rules->items[rules->count++] = rule;
        return at;
    }
    pcre2_code_free(rule.pattern);
    mem_free(rule.replacement);
    out_printf(why, "'%.100s' is neither DEFAULT nor RULE:pattern/replacement/ with L or U", first);
    return NULL;
}

int principal_rules_parse(const char *text, struct principal_rules **ret_rules, struct out *why)
{
    struct principal_rules *rules = mem_zalloc(1, sizeof(*rules));
    const char *at = text && *text ? text : "DEFAULT";
    while (at && *at) {
        if (*at == ',' || c_isspace((unsigned char)*at))
            at++;
        else
            at = rule_parse(rules, at, why);
    }
    if (at) {
        *ret_rules = rules;
        return 0;
    }
    principal_rules_destroy(rules);
    return -EINVAL;
}

void principal_rules_destroy(struct principal_rules *rules)
{
    if (!rules)
        return;
    for (size_t i = 0; i < rules->count; i++) {
        pcre2_code_free(rules->items[i].pattern);
        mem_free(rules->items[i].replacement);
    }
    mem_free(rules->items);
    mem_free(rules);
}

/* ---- apply --------------------------------------------------------------------------------- */

/* A subject and the state of a match. */
struct match {
    struct bytes subject;
    pcre2_match_data *data;
    pcre2_match_context *limits;
};

/* Return whether the pattern matches at `from` or after it. */
static bool match_run(const struct match *match, const pcre2_code *code, size_t from, uint32_t how)
{
    return pcre2_match(code, match->subject.data, match->subject.len, from, how, match->data,
               match->limits) > 0;
}

static struct bytes match_group(const struct match *match, uint32_t group)
{
    const size_t *ends = pcre2_get_ovector_pointer(match->data);
    if (ends[2 * group] == PCRE2_UNSET)
        return bytes_of("", 0);
    return bytes_of(match->subject.data + ends[2 * group], ends[2 * group + 1] - ends[2 * group]);
}

/* Append the replacement: $1 is a group, and a backslash makes the next character literal. As in
 * Kafka, a group that the pattern does not have is literal, too. */
static void match_put_replacement(
    const struct match *match, const char *replacement, uint32_t groups, struct out *to)
{
    for (const char *at = replacement; *at; at++) {
        uint32_t group =
            (uint32_t)(at[0] == '$' && c_isdigit((unsigned char)at[1]) ? at[1] - '0' : GROUPS_MAX);
        if (group > groups) {
            at += *at == '\\' && at[1];
            out_bytes(to, at, 1);
            continue;
        }
        at++;
        while (c_isdigit((unsigned char)at[1]) && group * 10 + (uint32_t)(at[1] - '0') <= groups)
            group = group * 10 + (uint32_t)(*++at - '0');
        struct bytes text = match_group(match, group);
        out_bytes(to, text.data, text.len);
    }
}

/* Replace each match in the subject, as Java's replaceAll does. */
static void match_replace_all(const struct match *match, const struct rule *rule, struct out *to)
{
    const size_t *ends = pcre2_get_ovector_pointer(match->data);
    struct bytes subject = match->subject;
    uint32_t groups = 0;
    size_t at = 0, copied = 0;
    (void)pcre2_pattern_info(rule->pattern, PCRE2_INFO_CAPTURECOUNT, &groups);
    while (at <= subject.len && match_run(match, rule->pattern, at, 0)) {
        size_t first = ends[0], end = ends[1];
        out_bytes(to, subject.data + copied, first - copied);
        match_put_replacement(match, rule->replacement, groups, to);
        copied = at = end;
        if (end > first)
            continue;
        /* After an empty match, continue with the next character. */
        at++;
        while (at < subject.len && (subject.data[at] & 0xc0) == 0x80)
            at++;
    }
    out_bytes(to, subject.data + copied, subject.len - copied);
}

/* Return a copy of the text in lower or upper case. Uses PCRE2 for its Unicode case mapping. */
static char *change_case(const char *text, char letters)
{
    int error;
    size_t at, size = 2 * strlen(text) + 1;
    char *changed = mem_alloc(size);
    pcre2_code *all = pcre2_compile(
        (PCRE2_SPTR) ".+", PCRE2_ZERO_TERMINATED, PCRE2_UTF | PCRE2_DOTALL, &error, &at, NULL);
    CHECK(all);
    int count = pcre2_substitute(all, (PCRE2_SPTR)text, PCRE2_ZERO_TERMINATED, 0,
        PCRE2_SUBSTITUTE_EXTENDED, NULL, NULL, (PCRE2_SPTR)(letters == 'L' ? "\\L$0" : "\\U$0"),
        PCRE2_ZERO_TERMINATED, (PCRE2_UCHAR *)changed, &size);
    pcre2_code_free(all);
    if (count >= 0)
        return changed;
    mem_free(changed);
    return NULL;
}

/* Return the name that one rule gives to the subject, or NULL if its pattern does not match. */
static char *rule_apply(const struct rule *rule, struct bytes subject)
{
    if (!rule->pattern)
        return mem_strndup((const char *)subject.data, subject.len);
    struct match match = { .subject = subject,
        .data = pcre2_match_data_create_from_pattern(rule->pattern, NULL),
        .limits = pcre2_match_context_create(NULL) };
    struct out name = { 0 };
    char *text = NULL;
    CHECK(match.data && match.limits);
    (void)pcre2_set_match_limit(match.limits, MATCH_LIMIT);
    (void)pcre2_set_heap_limit(match.limits, MATCH_HEAP_KIB);
    if (match_run(&match, rule->pattern, 0, PCRE2_ANCHORED | PCRE2_ENDANCHORED)) {
        match_replace_all(&match, rule, &name);
        text = mem_strndup(name.len ? (const char *)name.data : "", name.len);
    }
    pcre2_match_data_free(match.data);
    pcre2_match_context_free(match.limits);
    out_done(&name);
    if (!text || !rule->letters)
        return text;
    char *changed = change_case(text, rule->letters);
    mem_free(text);
    return changed;
}

char *principal_rules_apply(const struct principal_rules *rules, const char *subject)
{
    struct bytes text = bytes_text(subject);
    char *name = NULL;
    for (size_t i = 0; !name && i < rules->count && bytes_utf8(text); i++)
        name = rule_apply(&rules->items[i], text);
    return name;
}

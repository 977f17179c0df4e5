/* pattern.c - parses patterns. See pattern.h. */
#include "processors/sql/time/pattern.h"

#include <stdio.h>

#include "protocol/text/c_locale.h"

/* ---- Java ------------------------------------------------------------------------------------ */

/* A letter that stands from `least` to `most` times. */
static const struct letter {
    char letter;
    uint8_t least, most, field, style;
} letters[] = {
    { 'G', 1, 3, PATTERN_ERA, STYLE_SHORT },
    { 'G', 4, 4, PATTERN_ERA, STYLE_LONG },
    { 'y', 2, 2, PATTERN_YEAR_2000, STYLE_ZEROS },
    { 'y', 1, 3, PATTERN_YEAR_OF_ERA, STYLE_ZEROS },
    { 'y', 4, 9, PATTERN_YEAR_OF_ERA, STYLE_SIGNED },
    { 'u', 2, 2, PATTERN_YEAR_2000, STYLE_ZEROS },
    { 'u', 1, 3, PATTERN_YEAR, STYLE_ZEROS },
    { 'u', 4, 9, PATTERN_YEAR, STYLE_SIGNED },
    { 'Q', 1, 2, PATTERN_QUARTER, STYLE_ZEROS },
    { 'Q', 3, 3, PATTERN_QUARTER, STYLE_SHORT },
    { 'Q', 4, 4, PATTERN_QUARTER, STYLE_LONG },
    { 'M', 1, 2, PATTERN_MONTH, STYLE_ZEROS },
    { 'M', 3, 3, PATTERN_MONTH, STYLE_SHORT },
    { 'M', 4, 4, PATTERN_MONTH, STYLE_LONG },
    { 'M', 5, 5, PATTERN_MONTH, STYLE_NARROW },
    { 'D', 1, 3, PATTERN_DAY_OF_YEAR, STYLE_ZEROS },
    { 'd', 1, 2, PATTERN_DAY, STYLE_ZEROS },
    { 'E', 1, 3, PATTERN_WEEKDAY, STYLE_SHORT },
    { 'E', 4, 4, PATTERN_WEEKDAY, STYLE_LONG },
    { 'E', 5, 5, PATTERN_WEEKDAY, STYLE_NARROW },
    { 'a', 1, 1, PATTERN_PM, STYLE_SHORT },
    { 'H', 1, 2, PATTERN_HOUR, STYLE_ZEROS },
    { 'k', 1, 2, PATTERN_HOUR_1_24, STYLE_ZEROS },
    { 'K', 1, 2, PATTERN_HOUR_0_11, STYLE_ZEROS },
    { 'h', 1, 2, PATTERN_HOUR_1_12, STYLE_ZEROS },
    { 'm', 1, 2, PATTERN_MINUTE, STYLE_ZEROS },
    { 's', 1, 2, PATTERN_SECOND, STYLE_ZEROS },
    { 'S', 1, 9, PATTERN_FRACTION, STYLE_ZEROS },
    { 'A', 1, 8, PATTERN_MS_OF_DAY, STYLE_ZEROS },
    { 'V', 2, 2, PATTERN_ZONE, STYLE_LONG },
    { 'z', 1, 3, PATTERN_ZONE, STYLE_SHORT },
    { 'O', 1, 1, PATTERN_OFFSET, STYLE_SHORT },
    { 'O', 4, 4, PATTERN_OFFSET, STYLE_LONG },
    { 'X', 1, 5, PATTERN_OFFSET, STYLE_X_OR_Z },
    { 'x', 1, 5, PATTERN_OFFSET, STYLE_X },
    { 'Z', 1, 3, PATTERN_OFFSET, STYLE_X },
    { 'Z', 4, 4, PATTERN_OFFSET, STYLE_LONG },
    { 'Z', 5, 5, PATTERN_OFFSET, STYLE_X_OR_Z },
};

struct compiler {
    struct pattern *pattern;
    unsigned flags;
    char *error;
    bool failed;
    int depth;    /* of brackets */
    uint64_t has; /* a bit for each field */
};

static void fail(struct compiler *compiler, struct bytes what, const char *why)
{
    if (!compiler->failed)
        (void)snprintf(compiler->error, PATTERN_ERROR_SIZE, "%.*s%sin the pattern %s",
            what.len < 20 ? (int)what.len : 20, (const char *)what.data, what.len ? " " : "", why);
    compiler->failed = true;
}

static void add(struct compiler *compiler, struct pattern_part part)
{
    struct pattern *pattern = compiler->pattern;
    struct pattern_part *last = pattern->count ? &pattern->parts[pattern->count - 1] : NULL;
    if (compiler->flags & PATTERN_NO_DATE && part.field < PATTERN_PM)
        fail(compiler, part.text, "is a part of a date, which a TIME does not have");
    if ((compiler->flags & (PATTERN_READS | PATTERN_LENIENT)) == PATTERN_READS &&
        (part.style == STYLE_NARROW || part.field == PATTERN_CENTURY ||
            (part.field >= PATTERN_SUNDAY_WEEK && part.field <= PATTERN_MONDAY_WEEK)))
        fail(compiler, part.text, "can be written, but not read");
    compiler->has |= UINT64_C(1) << part.field;
    if (last && last->field == PATTERN_TEXT && part.field == PATTERN_TEXT &&
        bytes_end(last->text) == part.text.data)
        last->text.len += part.text.len;
    else if (pattern->count < PATTERN_PARTS_MAX)
        pattern->parts[pattern->count++] = part;
    else
        fail(compiler, bytes_text(""), "there are more than 200 fields and texts");
}

static void add_text(struct compiler *compiler, const uint8_t *text, size_t len)
{
    add(compiler, (struct pattern_part){ .field = PATTERN_TEXT, .text = bytes_of(text, len) });
}

static void refuse(struct compiler *compiler, struct bytes what, const char *why)
{
    if (compiler->flags & PATTERN_LENIENT)
        add_text(compiler, what.data, what.len);
    else
        fail(compiler, what, why);
}

/* Add a run of one letter. Y is the year of the calendar, because Java's weeks are refused. */
static void add_letters(struct compiler *compiler, struct bytes run)
{
    int c = run.data[0] == 'Y' ? 'y' : run.data[0] == 'L' ? 'M' : run.data[0];
    c = c == 'q' ? 'Q' : c;
    for (const struct letter *at = letters; at < letters + ARRAY_COUNT(letters); at++) {
        if ((uint8_t)at->letter != c || run.len < at->least || run.len > at->most)
            continue;
        uint8_t width = c == 'Z' && run.len <= 3 ? 2 : (uint8_t)run.len;
        add(compiler, (struct pattern_part){ at->field, at->style, width, run });
        return;
    }
    refuse(compiler, run,
        strchr("wWFec", c) ? "depends on a country's weeks: strftime has those of ISO 8601 as %V"
                           : "is not supported; plain text belongs in single quotes");
}

/* Add a text in single quotes, in which two of them are one. Returns its length. */
static size_t add_quoted(struct compiler *compiler, struct bytes text)
{
    if (text.len > 1 && text.data[1] == '\'') {
        add_text(compiler, text.data, 1);
        return 2;
    }
    for (size_t i = 1; i < text.len; i++) {
        if (text.data[i] == '\'' && (++i == text.len || text.data[i] != '\''))
            return i;
        add_text(compiler, text.data + i, 1);
    }
    if (!(compiler->flags & PATTERN_LENIENT))
        fail(compiler, bytes_text("a quote"), "is not closed");
    return text.len;
}

static void add_bracket(struct compiler *compiler, struct bytes bracket)
{
    bool opens = bracket.data[0] == '[';
    if (compiler->flags & PATTERN_LENIENT || (!opens && !compiler->depth)) {
        refuse(compiler, bracket, "has no [ before it");
        return;
    }
    compiler->depth += opens ? 1 : -1;
    add(compiler, (struct pattern_part){ .field = opens ? PATTERN_OPEN : PATTERN_CLOSE });
}

static void compile_java(struct compiler *compiler, struct bytes text)
{
    while (text.len && !compiler->failed) {
        uint8_t c = text.data[0];
        size_t len = 1;
        if (c == '\'') {
            len = add_quoted(compiler, text);
        } else if (c == '[' || c == ']') {
            add_bracket(compiler, bytes_of(text.data, 1));
        } else if (!c_isalpha(c) || c == 'T') { /* Java has no use for the T of ISO 8601 */
            add_text(compiler, text.data, 1);
        } else {
            while (len < text.len && text.data[len] == c)
                len++;
            add_letters(compiler, bytes_of(text.data, len));
        }
        text = bytes_of(text.data + len, text.len - len);
    }
}

/* ---- strftime -------------------------------------------------------------------------------- */

/* %c, %g, %n and %x are missing, because they differ between C and the SQL engines. */
static const struct conversion {
    char letter;
    uint8_t field, style, width;
    const char *same_as;
} conversions[] = {
    { 'Y', PATTERN_YEAR, STYLE_ZEROS, 4 },
    { 'm', PATTERN_MONTH, STYLE_ZEROS, 2 },
    { 'd', PATTERN_DAY, STYLE_ZEROS, 2 },
    { 'H', PATTERN_HOUR, STYLE_ZEROS, 2 },
    { 'M', PATTERN_MINUTE, STYLE_ZEROS, 2 },
    { 'S', PATTERN_SECOND, STYLE_ZEROS, 2 },
    { 'L', PATTERN_FRACTION, STYLE_ZEROS, 3 },
    { 'f', PATTERN_FRACTION, STYLE_ZEROS, 6 },
    { 'y', PATTERN_YEAR_1969, STYLE_ZEROS, 2 },
    { 'C', PATTERN_CENTURY, STYLE_ZEROS, 2 },
    { 'G', PATTERN_ISO_YEAR, STYLE_ZEROS, 4 },
    { 'V', PATTERN_ISO_WEEK, STYLE_ZEROS, 2 },
    { 'U', PATTERN_SUNDAY_WEEK, STYLE_ZEROS, 2 },
    { 'W', PATTERN_MONDAY_WEEK, STYLE_ZEROS, 2 },
    { 'b', PATTERN_MONTH, STYLE_SHORT },
    { 'h', PATTERN_MONTH, STYLE_SHORT },
    { 'B', PATTERN_MONTH, STYLE_LONG },
    { 'j', PATTERN_DAY_OF_YEAR, STYLE_ZEROS, 3 },
    { 'e', PATTERN_DAY, STYLE_BLANKS, 2 },
    { 'a', PATTERN_WEEKDAY, STYLE_SHORT },
    { 'A', PATTERN_WEEKDAY, STYLE_LONG },
    { 'u', PATTERN_WEEKDAY, STYLE_ZEROS, 1 },
    { 'w', PATTERN_SUNDAY_DAY, STYLE_ZEROS, 1 },
    { 's', PATTERN_EPOCH, STYLE_ZEROS, 1 },
    { 'p', PATTERN_PM, STYLE_SHORT },
    { 'P', PATTERN_PM, STYLE_LOWER },
    { 'k', PATTERN_HOUR, STYLE_BLANKS, 2 },
    { 'I', PATTERN_HOUR_1_12, STYLE_ZEROS, 2 },
    { 'l', PATTERN_HOUR_1_12, STYLE_BLANKS, 2 },
    { 'z', PATTERN_OFFSET, STYLE_X, 2 },
    { 'Z', PATTERN_ZONE, STYLE_SHORT },
    { 'F', .same_as = "%Y-%m-%d" },
    { 'D', .same_as = "%m/%d/%y" },
    { 'T', .same_as = "%H:%M:%S" },
    { 'X', .same_as = "%H:%M:%S" },
    { 'R', .same_as = "%H:%M" },
    { 'r', .same_as = "%I:%M:%S %p" },
    { 't', .same_as = "\t" },
};

static void compile_strftime(struct compiler *compiler, struct bytes text);

/* Add %d, %-d (without zeros before it) or %:z (with a colon). */
static void add_conversion(struct compiler *compiler, struct bytes text)
{
    uint8_t c = text.data[text.len - 1], flag = text.len == 3 ? text.data[1] : 0;
    const struct conversion *at = conversions, *end = conversions + ARRAY_COUNT(conversions);
    while (at < end && (uint8_t)at->letter != c)
        at++;
    if (text.len == 2 && c == '%') {
        add_text(compiler, text.data, 1);
    } else if (at == end || (flag == ':' && c != 'z') ||
               (flag == '-' && (!at->width || at->field >= PATTERN_FRACTION))) {
        refuse(compiler, text, "is not supported; %% is a percent sign");
    } else if (at->same_as) {
        compile_strftime(compiler, bytes_text(at->same_as));
    } else {
        uint8_t width = flag == ':' ? 3 : flag ? 1 : at->width;
        add(compiler, (struct pattern_part){ at->field, at->style, width, text });
    }
}

static void compile_strftime(struct compiler *compiler, struct bytes text)
{
    while (text.len && !compiler->failed) {
        size_t len = 1;
        if (text.data[0] == '%') {
            len += text.len > 1 && text.data[1] < 0x80;
            len += len == 2 && text.len > 2 && text.data[2] < 0x80 &&
                   (text.data[1] == '-' || text.data[1] == ':');
            add_conversion(compiler, bytes_of(text.data, len));
        } else {
            add_text(compiler, text.data, 1);
        }
        text = bytes_of(text.data + len, text.len - len);
    }
}

/* ---- both ------------------------------------------------------------------------------------ */

static bool has(const struct compiler *compiler, enum pattern_field field)
{
    return compiler->has >> field & 1;
}

/* Refuse the letters of months and minutes in each other's place, as in yyyy-mm-dd and HH:MM. */
static void check_minutes(struct compiler *compiler)
{
    const struct pattern *pattern = compiler->pattern;
    bool year = false, hour = false, day = has(compiler, PATTERN_DAY);
    for (size_t i = 0; i < pattern->count; i++) {
        const struct pattern_part *part = &pattern->parts[i];
        year |= part->field >= PATTERN_YEAR && part->field <= PATTERN_YEAR_1969;
        if (part->field < PATTERN_HOUR || part->field > PATTERN_HOUR_1_12)
            continue;
        hour = true;
        if (i + 2 < pattern->count && part[1].field == PATTERN_TEXT &&
            bytes_equal_text(part[1].text, ":") && part[2].field == PATTERN_MONTH)
            fail(compiler, part[2].text, "is the month; the minute is m, and M in strftime");
    }
    bool lacks_month = !has(compiler, PATTERN_MONTH) && (hour ? year && day : year || day);
    for (size_t i = 0; i < pattern->count && lacks_month; i++) {
        if (pattern->parts[i].field == PATTERN_MINUTE)
            fail(compiler, pattern->parts[i].text,
                "is the minute; the month is M, and m in strftime");
    }
}

bool pattern_compile(
    struct bytes text, unsigned flags, struct pattern *ret, char error[PATTERN_ERROR_SIZE])
{
    struct compiler compiler = { .pattern = ret, .flags = flags, .error = error };
    bool percent = flags & PATTERN_STRFTIME || (text.len && memchr(text.data, '%', text.len));
    ret->count = 0;
    *error = '\0';
    if (percent)
        compile_strftime(&compiler, text);
    else
        compile_java(&compiler, text);
    for (; compiler.depth > 0; compiler.depth--)
        add(&compiler, (struct pattern_part){ .field = PATTERN_CLOSE });
    if (flags & PATTERN_LENIENT)
        return !compiler.failed;
    check_minutes(&compiler);
    if (!percent && has(&compiler, PATTERN_DAY_OF_YEAR) && has(&compiler, PATTERN_MONTH) &&
        !has(&compiler, PATTERN_DAY))
        fail(&compiler, bytes_text("D"), "is the day of the year; the day of the month is d");
    if (flags & PATTERN_READS && !has(&compiler, PATTERN_PM) &&
        (has(&compiler, PATTERN_HOUR_1_12) || has(&compiler, PATTERN_HOUR_0_11)))
        fail(&compiler, bytes_text("an hour up to 12"),
            "needs AM or PM (a, %p); the hour of the day is H or %H");
    return !compiler.failed;
}

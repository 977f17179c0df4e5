/*
 * fields.h - lets the settings of an example say where a record has its names and numbers.
 *
 *   fields     paths of millrace/formats.h with commas between them, such as "place.x,place.y".
 *              Without it, the value is plain text, and its words are the fields.
 *   format     of values with fields: json, or avro or protobuf with a schema
 *   delimiter  the character between the words of plain text; by default any white space
 *
 * The functions that read return MR_OK, or what the callback must return.
 */
#ifndef EXAMPLES_FIELDS_H
#define EXAMPLES_FIELDS_H

#include <millrace/formats.h>

#include <math.h>
#include <stdlib.h>

#define NUMBER_MAX 1e150 /* sums of the squares of larger numbers overflow */

struct fields {
    mr_task *t;
    mr_codec *codec;
    mr_buf paths;   /* empty: plain text */
    char delimiter; /* between words or paths; 0: white space */
    mr_value record;
    mr_buf rest; /* the words or paths that are still to be read; null: none */
};

static inline void declare(mr_processor *p, unsigned index, uint16_t type, const char *key,
    const char *dflt, const char *help)
{
    mr_conf_decl *conf = mr_conf(p, index, type, key);
    conf->dflt = dflt;
    conf->help = help;
}

/* Declare the settings 0 to 2. */
static inline void declare_fields(mr_processor *p, const char *help)
{
    declare(p, 0, MR_STR, "fields", "", help);
    declare(p, 1, MR_FORMAT, "format", "json", "of values with fields");
    declare(p, 2, MR_STR, "delimiter", "", "between the words of plain text; empty: white space");
}

static inline struct fields fields_of(mr_task *t)
{
    struct fields f = { t, mr_codec_of(t, "format"), t->h->conf_str(t, "fields"), ',',
        { NULL, 0, 0, 0 }, { NULL, 0 } };
    if (!f.paths.n)
        f.delimiter = t->h->conf_str(t, "delimiter").p[0];
    return f;
}

/* Check that a format is not set in vain. `key` is the setting with the paths. */
static inline int check_format(mr_task *t, const char *key)
{
    if (t->h->conf_str(t, key).n || strcmp(t->h->conf_str(t, "format").p, "json") == 0)
        return MR_OK;
    return t->h->fail(t, MR_FATAL, "with a format, the settings must name the fields to read");
}

/* Check the settings, in `create`. */
static inline int check_fields(mr_task *t) MR_CB
{
    if (t->h->conf_str(t, "delimiter").n > 1)
        return t->h->fail(t, MR_FATAL, "the delimiter must be one character");
    return check_format(t, "fields");
}

static inline bool is_space(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static inline mr_buf trim(mr_buf text)
{
    while (text.n && is_space(text.p[0]))
        text = mr_bytes(text.p + 1, text.n - 1);
    while (text.n && is_space(text.p[text.n - 1]))
        text.n--;
    return text;
}

/* Convert a text that is a number and nothing else. */
static inline bool to_number(mr_buf text, double *ret)
{
    char copy[400], *end;
    if (!text.n || text.n >= sizeof(copy))
        return false;
    memcpy(copy, text.p, text.n);
    copy[text.n] = '\0';
    *ret = strtod(copy, &end);
    return end == copy + text.n && isfinite(*ret);
}

static inline int begin_fields(struct fields *f, mr_buf value)
{
    if (f->paths.n) {
        f->rest = f->paths;
        return mr_read(f->codec, value, &f->record) ? mr_reject(f->t) : MR_OK;
    }
    if (value.n >= 3 && memcmp(value.p, "\xef\xbb\xbf", 3) == 0) /* a byte order mark */
        value = mr_bytes(value.p + 3, value.n - 3);
    f->rest = trim(value).n ? value : mr_bytes(NULL, 0);
    return MR_OK;
}

/* Return the next word or path; it is empty after the last one. */
static inline mr_buf next_word(struct fields *f)
{
    mr_buf rest = f->delimiter ? f->rest : trim(f->rest);
    size_t n = 0;
    while (n < rest.n && (f->delimiter ? rest.p[n] != f->delimiter : !is_space(rest.p[n])))
        n++;
    f->rest = n < rest.n ? mr_bytes(rest.p + n + 1, rest.n - n - 1) : mr_bytes(NULL, 0);
    return trim(mr_bytes(rest.p, n));
}

/* Get a field that names something: a text, or the digits of a number. Returns like mr_field. */
static inline int get_name(mr_value record, mr_buf path, mr_buf *ret)
{
    mr_value field;
    int status = mr_field(record, path, MR_T_ANY, &field);
    return status ? status
                  : mr_field(record, path, field.type == MR_T_NUMBER ? MR_T_JSON : MR_T_TEXT, ret);
}

static inline int read_name(struct fields *f, mr_buf *ret)
{
    *ret = next_word(f);
    if (!f->paths.n && f->delimiter && ret->n && ret->p[0] == '"')
        return f->t->h->fail(f->t, MR_DEAD, "names in quotes are not supported");
    if (f->paths.n && ret->n && get_name(f->record, *ret, ret))
        return mr_reject(f->t);
    return ret->n ? MR_OK : f->t->h->fail(f->t, MR_DEAD, "a name is missing");
}

static inline int add_number(mr_task *t, double x, double *to, int max, int *count)
{
    if (!(fabs(x) <= NUMBER_MAX))
        return t->h->fail(t, MR_DEAD, "a number is not finite, or is larger than 1e150");
    if (*count == max)
        return t->h->fail(t, MR_DEAD, "the value has too many numbers");
    to[(*count)++] = x;
    return MR_OK;
}

/* Read all further fields as at most `max` numbers. An array stands for its items. */
static inline int read_numbers(struct fields *f, double *to, int max, int *count)
{
    int verdict = MR_OK;
    for (*count = 0; f->rest.p && verdict == MR_OK;) {
        mr_buf word = next_word(f);
        mr_value items, item = { NULL, 0, 0, 0 };
        double x;
        if (!f->paths.n)
            verdict = to_number(word, &x)
                          ? add_number(f->t, x, to, max, count)
                          : f->t->h->fail(f->t, MR_DEAD, "a word of the value is not a number");
        else if (mr_field(f->record, word, MR_T_NUMBER, &x) == 0)
            verdict = add_number(f->t, x, to, max, count);
        else if (mr_field(f->record, word, MR_T_ARRAY, &items) == 0)
            while (verdict == MR_OK && mr_each(items, &item, NULL))
                verdict =
                    mr_double(item, "", &x) ? mr_reject(f->t) : add_number(f->t, x, to, max, count);
        else /* ask again, so that the cause speaks of a number */
            verdict = mr_field(f->record, word, MR_T_NUMBER, &x) ? mr_reject(f->t) : MR_FATAL;
    }
    return verdict;
}

/* Read a value that has exactly `count` numbers. */
static inline int read_point(struct fields *f, mr_buf value, double *to, int count)
{
    int found = 0, verdict = begin_fields(f, value);
    if (verdict == MR_OK)
        verdict = read_numbers(f, to, count, &found);
    if (verdict == MR_OK && found < count)
        return f->t->h->fail(f->t, MR_DEAD, "the value has too few numbers");
    return verdict;
}

enum { NAME_LEN_MAX = 4096 };
struct edge {
    mr_buf from, to;
    double weight;
};

/* Return whether a word is a name, and not a piece of another notation such as `a, b`, `1 -> 2`,
 * `1: 2` or `'a' 'b'`. Where the settings have a delimiter, only quotes are suspect. */
static inline bool is_plain_name(const struct fields *f, mr_buf word)
{
    bool has_letter = false;
    char last = word.p[word.n - 1];
    if (word.p[0] == '"' || (word.p[0] == '\'' && last == '\''))
        return false;
    for (size_t i = 0; i < word.n && !f->delimiter; i++) {
        unsigned char c = (unsigned char)word.p[i];
        if (c == ',' || c == ';')
            return false;
        has_letter |= c >= 0x80 || (c >= '0' && c <= '9') || ((c | 32) >= 'a' && (c | 32) <= 'z');
    }
    return f->delimiter || (has_letter && last != ':');
}

static inline bool is_in_brackets(mr_buf text)
{
    static const char pairs[] = "[]{}()";
    for (const char *pair = pairs; text.n && *pair; pair += 2)
        if (text.p[0] == pair[0] && text.p[text.n - 1] == pair[1])
            return true;
    return false;
}

/* Read "from to" or "from to weight". */
static inline int read_edge(struct fields *f, mr_buf value, struct edge *ret)
{
    int weights, verdict;
    ret->weight = 1;
    if ((verdict = begin_fields(f, value)) || (verdict = read_name(f, &ret->from)) ||
        (verdict = read_name(f, &ret->to)) ||
        (verdict = read_numbers(f, &ret->weight, 1, &weights)))
        return verdict;
    if (!f->paths.n && ret->from.n == 1 && (ret->from.p[0] == '#' || ret->from.p[0] == '%'))
        return f->t->h->fail(f->t, MR_DEAD, "the value is a comment, not an edge");
    if (!f->paths.n &&
        (is_in_brackets(trim(value)) || !is_plain_name(f, ret->from) || !is_plain_name(f, ret->to)))
        return f->t->h->fail(f->t, MR_DEAD,
            "the value has punctuation around its names: set `delimiter`, or `fields` for JSON");
    if (ret->from.n > NAME_LEN_MAX || ret->to.n > NAME_LEN_MAX)
        return f->t->h->fail(f->t, MR_DEAD, "a name has more than 4096 bytes");
    return MR_OK;
}

/* Declare the settings 0 and 1, for examples that read a text instead of words. */
static inline void declare_text(mr_processor *p)
{
    declare(p, 0, MR_STR, "field", "", "the path of the text; empty: the whole value, as it is");
    declare(p, 1, MR_FORMAT, "format", "json", "of values with a field");
}

static inline int check_text(mr_task *t) MR_CB
{
    return check_format(t, "field");
}

/* Replace a value by the text at `path`. Null counts as no text. Returns like mr_field. */
static inline int get_text(mr_codec *codec, mr_buf path, mr_buf *value)
{
    mr_value record;
    int status = mr_read(codec, *value, &record);
    *value = mr_bytes(NULL, 0);
    if (status == 0)
        status = mr_field(record, path, MR_T_TEXT, value);
    return status == MR_NULL ? 0 : status;
}

#endif

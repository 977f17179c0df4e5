/*
 * hashtags.c - a processor that reads posts and writes the ten most used hashtags of the last 60 s,
 * every 10 s.
 *
 * Input   `posts`: values are JSON lines or plain text. A tag is # and 1 to 100 bytes of letters,
 *         digits and _; A-Z count as a-z. Longer ones are skipped. Those that are not UTF-8 only
 *         raise the counter `malformed-tags`. The time of a post is the timestamp of its record.
 *         The whole value is searched as it is. With the setting `field`, only that text is, with
 *         its escapes decoded; `format` can then also be avro or protobuf.
 * Output  `trending`, one partition: up to ten records for each closed window, rank 1 first:
 *         key    the window's end and the rank, "1700000010000/1"
 *         value  {"window_start":1699999950000,"window_end":1700000010000,"rank":1,"tag":"#x",
 *                "count":42} (one line)
 *         time   the window's end - 1
 *         Tags with equal counts are in the order of their bytes.
 *         With the setting window.hop.emit=changes, lists of open windows come, too. Their values
 *         end with "final":false.
 */
#include "fields.h"

#include <stdio.h>

enum { TAG_MAX = 100 };

/* Return the character in lower case, or 0 if it is no ASCII letter, digit or _. */
static char letter(char c)
{
    char lower = (char)(c | 0x20);
    if (lower >= 'a' && lower <= 'z')
        return lower;
    return (c >= '0' && c <= '9') || c == '_' ? c : 0;
}

/* Return whether a character beyond ASCII is a space, punctuation, a symbol or an emoji. */
static bool ends_tag(unsigned code)
{
    static const unsigned ranges[][2] = { { 0x80, 0xa9 }, { 0xab, 0xb4 }, { 0xb6, 0xb9 },
        { 0xbb, 0xbf }, { 0xd7, 0xd7 }, { 0xf7, 0xf7 }, { 0x60c, 0x60c }, { 0x61b, 0x61f },
        { 0x964, 0x965 }, { 0x2000, 0x200b }, { 0x200e, 0x2bff }, { 0x3000, 0x3004 },
        { 0x3008, 0x3020 }, { 0xfe00, 0xfe6f }, { 0xfeff, 0xff0f }, { 0xff1a, 0xff20 },
        { 0xff5b, 0xff65 }, { 0x1f000, 0x1faff } };
    for (size_t i = 0; i < sizeof(ranges) / sizeof(*ranges) && code >= ranges[i][0]; i++)
        if (code <= ranges[i][1])
            return true;
    return false;
}

/* Decode a character beyond ASCII. Returns its size, or 0 if it is not UTF-8. */
static size_t decode(const char *at, const char *end, unsigned *ret)
{
    static const unsigned least[] = { 0, 0, 0x80, 0x800, 0x10000 };
    unsigned lead = (unsigned char)*at;
    size_t size = lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : 2;
    if (lead < 0xc0 || lead > 0xf4 || size > (size_t)(end - at))
        return 0;
    *ret = lead & (0x7fU >> size);
    for (size_t i = 1; i < size; i++) {
        if ((at[i] & 0xc0) != 0x80)
            return 0;
        *ret = *ret << 6 | (at[i] & 0x3f);
    }
    return *ret >= least[size] && *ret <= 0x10ffff && (*ret < 0xd800 || *ret > 0xdfff) ? size : 0;
}

/* Continue a tag of `n` bytes at a character beyond ASCII. Returns its length; 0: not UTF-8. */
__attribute__((cold, noinline)) static size_t continue_tag(
    mr_task *t, const char *at, const char *end, char *tag, size_t n)
{
    while (at < end) {
        unsigned code = 0;
        size_t size = *at & 0x80 ? decode(at, end, &code) : 1;
        if (!size) {
            t->h->count(t, "malformed-tags", 1);
            return 0;
        }
        if (code ? ends_tag(code) : !letter(*at))
            break;
        for (; size; size--, at++, n++)
            if (n <= TAG_MAX)
                tag[n] = (char)(code ? *at : letter(*at));
    }
    return n;
}

static inline void count_tags(mr_task *t, mr_buf text)
{
    const char *at = text.p, *end = text.n ? at + text.n : at;
    while (at < end && (at = (const char *)memchr(at, '#', (size_t)(end - at)))) {
        char tag[1 + TAG_MAX], c;
        size_t n = 1;
        tag[0] = '#';
        for (++at; at < end && (c = letter(*at)); at++, n++)
            if (n <= TAG_MAX)
                tag[n] = c;
        if (at < end && *at & 0x80)
            n = continue_tag(t, at, end, tag, n);
        if (n > 1 && n <= 1 + TAG_MAX)
            mr_win_add(t, 0, mr_bytes(tag, n), 1);
    }
}

static int read_posts(mr_task *t, mr_batch *b, mr_buf path)
{
    mr_codec *posts = mr_codec_of(t, "format");
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_buf text = r->value;
        if (get_text(posts, path, &text))
            return mr_reject(t);
        count_tags(t, text);
    }
    return MR_OK;
}

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    mr_buf path = t->h->conf_str(t, "field");
    if (path.n)
        return read_posts(t, b, path);
    for (const mr_rec *r; (r = mr_next(b));)
        count_tags(t, r->value);
    return MR_OK;
}

static int window(mr_task *t, const mr_window *w, mr_rows *rows) MR_CB
{
    unsigned long long rank = rows->first;
    for (const mr_row *r; (r = mr_next_row(rows));) {
        char key[64], value[256];
        int k = snprintf(key, sizeof(key), "%lld/%llu", (long long)w->end, ++rank);
        int v = snprintf(value, sizeof(value),
            "{\"window_start\":%lld,\"window_end\":%lld,\"rank\":%llu,\"tag\":\"%.*s\",\"count\":%"
            "lld%s}",
            (long long)w->start, (long long)w->end, rank, (int)r->key.n, r->key.p,
            (long long)r->num, w->flags & MR_WIN_FINAL ? "" : ",\"final\":false");
        mr_emit(t, 0, mr_bytes(key, (size_t)k), mr_bytes(value, (size_t)v));
    }
    return MR_OK;
}

MR_MODULE("hashtags", "1", "Apache-2.0")
{
    mr_processor *p =
        mr_new(m, "hashtags", "posts to trending tags: top 10 of 60 s, every 10 s", batch);
    p->flags = MR_P_ONE_TASK; /* one list for all partitions */
    p->create = check_text;
    p->window = window;
    mr_input(p, 0, MR_IN_STREAM, "posts");
    mr_output(p, 0, 0, "trending")->partitions = 1;
    mr_win_decl *hop = mr_win(p, 0, MR_WIN_HOP, "hop");
    hop->size_ms = 60000;
    hop->step_ms = 10000;
    hop->grace_ms = 2000;
    hop->top = 10;
    mr_store(p, 0, MR_STORE_WINDOW_COUNT, "counts")->version = 1;
    declare_text(p);
}

/*
 * wordcount.c - counts the words of `lines`.
 *
 * The lines of one partition contain any words, so `wc-split` sends each word to the partition of
 * its own, through an internal topic. There `wc-count` counts it. The compacted topic `word-counts`
 * gets the new count of each word that has changed, at every commit.
 *
 * A line is plain text in UTF-8, or the text that the setting `field` names. A-Z count as a-z.
 * Words of more than 64 bytes only raise the counter `long-words`.
 */
#include "fields.h"

#include <stdio.h>

enum { WORD_MAX = 64 };

/* Return how many bytes at text.p[i] separate words; 0 for a letter or digit. Beyond ASCII, these
 * do: the signs of Latin-1, U+2000 to U+2FFF, CJK punctuation, the byte order mark, and emoji. */
static size_t separator(mr_buf text, size_t i)
{
    const unsigned char *c = (const unsigned char *)text.p + i;
    size_t left = text.n - i;
    if (*c < 0x80)
        return !((*c >= '0' && *c <= '9') || ((*c | 0x20) >= 'a' && (*c | 0x20) <= 'z'));
    if (left >= 2 && (c[0] == 0xc2 || (c[0] == 0xc3 && (c[1] == 0x97 || c[1] == 0xb7))))
        return 2;
    if (left >= 3 && (c[0] == 0xe2 || (c[0] == 0xe3 && c[1] == 0x80) ||
                         (c[0] == 0xef && (c[1] == 0xb8 || c[1] == 0xbb))))
        return 3;
    return left >= 4 && c[0] == 0xf0 && c[1] == 0x9f ? 4 : 0;
}

static void split_text(mr_task *t, mr_buf text)
{
    for (size_t i = 0, gap = 0; i < text.n; i += gap) {
        char word[WORD_MAX];
        size_t n = 0;
        for (; i < text.n && !(gap = separator(text, i)); i++, n++)
            if (n < WORD_MAX)
                word[n] =
                    (char)(text.p[i] + (text.p[i] >= 'A' && text.p[i] <= 'Z' ? 'a' - 'A' : 0));
        if (n > WORD_MAX)
            t->h->count(t, "long-words", 1);
        else if (n)
            mr_emit(t, 0, mr_bytes(word, n), mr_bytes("", 0));
    }
}

static int split(mr_task *t, mr_batch *b) MR_CB
{
    mr_buf path = t->h->conf_str(t, "field");
    mr_codec *lines = mr_codec_of(t, "format");
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_buf text = r->value;
        if (path.n && get_text(lines, path, &text))
            return mr_reject(t);
        split_text(t, text);
    }
    return MR_OK;
}

static int count(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_win_add(t, 0, r->key, 1);
    return MR_OK;
}

static int report(mr_task *t, const mr_window *w, mr_rows *rows) MR_CB
{
    (void)w;
    for (const mr_row *r; (r = mr_next_row(rows));) {
        char text[32];
        int n = snprintf(text, sizeof(text), "%lld", (long long)r->num);
        mr_emit(t, 0, r->key, mr_bytes(text, (size_t)n));
    }
    return MR_OK;
}

MR_MODULE("wordcount", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "wc-split", "lines to words", split);
    p->create = check_text;
    mr_input(p, 0, MR_IN_STREAM, "lines");
    mr_output(p, 0, MR_TOPIC_INTERNAL, "words");
    declare_text(p);

    p = mr_new(m, "wc-count", "words to counts", count);
    p->window = report;
    mr_input(p, 0, MR_IN_STREAM, "words");
    mr_output(p, 0, MR_TOPIC_COMPACT, "word-counts");
    mr_win(p, 0, MR_WIN_ALL, "ever")->emit = MR_EMIT_CHANGES;
    mr_store(p, 0, MR_STORE_WINDOW_COUNT, "counts");
}

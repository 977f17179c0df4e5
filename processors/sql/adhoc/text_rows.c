/* text_rows.c - see text_rows.h. */
#include "processors/sql/adhoc/text_rows.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "protocol/base/scope.h"
#include "protocol/text/c_locale.h"

int text_rows_open(struct text_rows *rows, const char *path)
{
    struct stat status;
    *rows = (struct text_rows){ .fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) };
    if (rows->fd < 0)
        return -errno;
    scope_file_opened(rows->fd);
    int r = fstat(rows->fd, &status)  ? -errno
            : S_ISREG(status.st_mode) ? 0
            : S_ISDIR(status.st_mode) ? -EISDIR
                                      : -EINVAL;
    if (r)
        text_rows_done(rows);
    else
        text_rows_rewind(rows);
    return r;
}

void text_rows_done(struct text_rows *rows)
{
    scope_file_closing(rows->fd);
    if (rows->fd >= 0)
        (void)close(rows->fd);
    rows->fd = -1;
    out_done(&rows->text);
}

void text_rows_rewind(struct text_rows *rows)
{
    struct out text = rows->text;
    text.len = 0;
    *rows = (struct text_rows){ .fd = rows->fd,
        .delimiter = rows->delimiter,
        .text = text,
        .line = 1,
        .after_cr = UINT64_MAX };
    if (lseek(rows->fd, 0, SEEK_SET) < 0)
        text_rows_fail(rows, "%s", c_strerror(errno));
}

/* Append a block to the text, converted to UTF-8. */
static void add_block(struct text_rows *rows, struct bytes block)
{
    size_t mark_len = 0;
    if (!rows->begun) {
        rows->mark = text_mark(block, &mark_len);
        rows->utf16.big_endian = rows->mark == TEXT_MARK_UTF16_BE;
        rows->begun = true;
        block = bytes_of(block.data + mark_len, block.len - mark_len);
    }
    if (rows->mark != TEXT_MARK_UTF16_LE && rows->mark != TEXT_MARK_UTF16_BE)
        out_bytes(&rows->text, block.data, block.len);
    else if (utf16_add(&rows->utf16, block, &rows->text) || (!block.len && utf16_end(&rows->utf16)))
        text_rows_fail(rows, "the text is not valid UTF-16");
}

/* Read more of the file. Returns false at its end and after an error. */
static bool read_more(struct text_rows *rows)
{
    uint8_t block[16 << 10];
    size_t kept = rows->text.len - rows->at, wanted = kept + TEXT_BLOCK;
    if (kept && rows->at)
        memmove(rows->text.data, rows->text.data + rows->at, kept);
    rows->dropped += rows->at;
    rows->looked -= rows->at;
    rows->text.len = kept;
    rows->at = 0;
    if (kept > TEXT_ROW_MAX)
        text_rows_fail(rows, "the row is longer than %d MiB%s", TEXT_ROW_MAX >> 20,
            rows->in_quotes ? "; a closing quote may be missing" : "");
    while (!rows->ended && !*rows->error && rows->text.len < wanted) {
        ssize_t size = read(rows->fd, block, sizeof(block));
        if (size < 0 && errno == EINTR)
            continue;
        if (size < 0)
            text_rows_fail(rows, "%s", c_strerror(errno));
        else
            add_block(rows, bytes_of(block, (size_t)size));
        rows->ended = size <= 0;
    }
    return rows->text.len > kept && !*rows->error;
}

/* Count the line that ends at a position. CR LF is one end. */
static void count_line(struct text_rows *rows, size_t at)
{
    uint64_t position = rows->dropped + at;
    bool cr = rows->text.data[at] == '\r';
    rows->line += cr || position != rows->after_cr;
    if (cr)
        rows->after_cr = position + 1;
}

/* Track whether the scan is inside quotes. A quote opens a quoted text at the start of a cell. It
 * also reopens the text directly after a closing quote, because "" stands for one quote. */
static void take_quote(struct text_rows *rows, size_t at)
{
    size_t in_row = at - rows->at;
    bool opens = !in_row || rows->text.data[at - 1] == rows->delimiter || rows->closed == in_row;
    if (rows->in_quotes)
        rows->closed = in_row + 1;
    rows->in_quotes = !rows->in_quotes && opens;
}

/* Look for the end of the current row. Returns false if it is not in the text yet. */
static bool find_end(struct text_rows *rows)
{
    const uint8_t *data = rows->text.data;
    size_t at = rows->looked, len = rows->text.len;
    for (; at < len; at++) {
        if (data[at] > '"') /* fast path for most characters */
            continue;
        bool end = data[at] == '\n' || data[at] == '\r';
        if (end && !rows->in_quotes)
            break;
        if (end)
            count_line(rows, at);
        else if (data[at] == '"' && rows->delimiter)
            take_quote(rows, at);
    }
    rows->looked = at;
    return at < len;
}

/* Return whether a row has only blanks and delimiters, or the mark with which DOS ends a file. */
static bool is_empty(const struct text_rows *rows, struct bytes row)
{
    size_t i = 0;
    while (i < row.len && (row.data[i] == ' ' || row.data[i] == '\t' || row.data[i] == 0x1a ||
                              (rows->delimiter && row.data[i] == rows->delimiter)))
        i++;
    return i == row.len;
}

bool text_rows_next(struct text_rows *rows, struct bytes *ret)
{
    while (!*rows->error) {
        uint64_t line = rows->line;
        while (!find_end(rows) && read_more(rows))
            ;
        if (*rows->error)
            rows->row_line = line;
        if (*rows->error || rows->at == rows->text.len)
            return false;
        size_t from = rows->at, end = rows->looked;
        rows->row_line = line;
        if (end < rows->text.len) {
            count_line(rows, end);
            rows->looked++;
        } else if (rows->in_quotes) {
            text_rows_fail(rows, "a closing quote is missing");
            return false;
        }
        rows->row_at = from;
        rows->at = rows->looked;
        rows->closed = 0;
        *ret = bytes_of(rows->text.data + from, end - from);
        if (!is_empty(rows, *ret))
            return true;
    }
    return false;
}

void text_rows_back(struct text_rows *rows)
{
    rows->at = rows->looked = rows->row_at;
    rows->line = rows->row_line;
    rows->closed = 0;
}

void text_rows_fail(struct text_rows *rows, const char *format, ...)
{
    va_list args;
    if (*rows->error)
        return;
    va_start(args, format);
    (void)vsnprintf(rows->error, sizeof(rows->error), format, args);
    va_end(args);
}

bool text_rows_check(struct text_rows *rows, struct bytes row)
{
    if (!bytes_utf8(row))
        text_rows_fail(rows, "the text is not valid UTF-8: save the file as UTF-8");
    else if (memchr(row.data, 0, row.len))
        text_rows_fail(rows, "the text has a zero byte: save the file as UTF-8");
    return !*rows->error;
}

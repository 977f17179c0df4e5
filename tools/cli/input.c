/*
 * input.c - cuts a file into records, in one buffer.
 *
 *     data:  | returned | from ... searched ... to | free |
 *
 * input_fill moves the bytes that are not returned yet to the front. It doubles a full buffer,
 * until the longest allowed record fits. A longer record is dropped piece by piece (`skipping`)
 * until its delimiter arrives.
 */
#include "tools/cli/input.h"

#include <errno.h>
#include <unistd.h>

#include "protocol/base/mem.h"

enum { READ_SIZE = 256 * 1024 };

void input_init(struct input *input, int fd, struct bytes delimiter, size_t record_max)
{
    bool lines = delimiter.len == 0;

    *input = (struct input){ .fd = fd,
        .delimiter = lines ? bytes_text("\n") : delimiter,
        .lines = lines,
        .record_max = record_max,
        .mark = TEXT_MARK_PARTIAL };
}

void input_done(struct input *input)
{
    mem_free(input->data);
    input->data = NULL;
    out_done(&input->converted);
}

static void input_make_room(struct input *input)
{
    size_t left = input->to - input->from;
    size_t most = input->record_max + input->delimiter.len + READ_SIZE;

    if (left > 0 && input->from > 0)
        memmove(input->data, input->data + input->from, left);
    input->from = 0;
    input->to = left;
    if (input->capacity - left >= READ_SIZE)
        return;
    size_t larger = input->capacity * 2 > left + READ_SIZE ? input->capacity * 2 : left + READ_SIZE;
    input->capacity = larger < most ? larger : most;
    input->data = mem_realloc(input->data, input->capacity);
}

/* Convert data[at..to) from UTF-16 to UTF-8, in place. The result is at most 1.5 times as long.
 * There is room for it, because input_fill reads only READ_SIZE / 2 bytes at a time. */
static int input_convert(struct input *input, size_t at)
{
    input->converted.len = 0;
    int error =
        utf16_add(&input->utf16, bytes_of(input->data + at, input->to - at), &input->converted);
    if (error)
        return error;
    CHECK(at + input->converted.len <= input->capacity);
    if (input->converted.len > 0)
        memcpy(input->data + at, input->converted.data, input->converted.len);
    input->to = at + input->converted.len;
    return input->ended ? utf16_end(&input->utf16) : 0;
}

static bool is_utf16(const struct input *input)
{
    return input->mark == TEXT_MARK_UTF16_LE || input->mark == TEXT_MARK_UTF16_BE;
}

/* Look for a byte-order mark at the start of the input, and skip it. Returns false if more bytes
 * are needed to decide. */
static bool find_mark(struct input *input)
{
    size_t len;

    input->mark = text_mark(bytes_of(input->data + input->from, input->to - input->from), &len);
    if (input->mark == TEXT_MARK_PARTIAL && input->ended)
        input->mark = TEXT_MARK_NONE;
    input->from += len;
    input->utf16.big_endian = input->mark == TEXT_MARK_UTF16_BE;
    return input->mark != TEXT_MARK_PARTIAL;
}

int input_fill(struct input *input)
{
    input_make_room(input);
    bool first = input->mark == TEXT_MARK_PARTIAL;
    size_t at = input->to, most = input->capacity - at;
    if ((first || is_utf16(input)) && most > READ_SIZE / 2)
        most = READ_SIZE / 2;
    ssize_t got = read(input->fd, input->data + at, most);
    if (got < 0)
        return errno == EINTR ? 0 : -errno;
    if (got == 0)
        input->ended = true;
    input->to += (size_t)got;
    if (first && !find_mark(input))
        return 0;
    return is_utf16(input) ? input_convert(input, first ? input->from : at) : 0;
}

/* Return the position of the next delimiter, or NULL. The next call does not search the same bytes
 * again. */
static const uint8_t *find_delimiter(struct input *input)
{
    size_t left = input->to - input->from, len = input->delimiter.len;
    const uint8_t *start = input->data + input->from;
    const uint8_t *at =
        memmem(start + input->searched, left - input->searched, input->delimiter.data, len);

    if (!at)
        input->searched = left >= len ? left - (len - 1) : 0;
    return at;
}

/* Return the next `len` bytes as a record, without the \r at the end of a line, and skip the
 * delimiter of `delimiter_len` bytes after the record. */
static enum input_result input_take(
    struct input *input, size_t len, size_t delimiter_len, struct bytes *ret)
{
    *ret = bytes_of(input->data + input->from, len);
    if (input->lines && len > 0 && ret->data[len - 1] == '\r')
        ret->len--;
    bool too_long = input->skipping || ret->len > input->record_max;
    input->from += len + delimiter_len;
    input->searched = 0;
    input->skipping = false;
    input->number++;
    return too_long ? INPUT_TOO_LONG : INPUT_RECORD;
}

/* Return whether lines end with \r alone, as on old Macs: no line has ended with \n yet, but there
 * is a \r. */
static bool has_old_line_ends(const struct input *input)
{
    return input->lines && input->number == 0 && !input->skipping &&
           memchr(input->data + input->from, '\r', input->to - input->from);
}

enum input_result input_next(struct input *input, struct bytes *ret)
{
    size_t left = input->to - input->from;
    bool full = left > input->record_max + input->delimiter.len;

    if (input->mark == TEXT_MARK_PARTIAL)
        return INPUT_EMPTY;
    const uint8_t *at = left > 0 ? find_delimiter(input) : NULL;
    if (!at && (input->ended || full) && has_old_line_ends(input)) {
        input->delimiter = bytes_text("\r");
        input->searched = 0;
        at = find_delimiter(input);
    }
    if (at)
        return input_take(
            input, (size_t)(at - (input->data + input->from)), input->delimiter.len, ret);
    if (input->ended)
        return left > 0 || input->skipping ? input_take(input, left, 0, ret) : INPUT_END;
    if (full) {
        /* Keep only the bytes that may be the start of the delimiter. */
        input->from = input->to - (input->delimiter.len - 1);
        input->searched = 0;
        input->skipping = true;
    }
    return INPUT_EMPTY;
}

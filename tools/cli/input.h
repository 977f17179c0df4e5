/*
 * input.h - cuts a file or pipe into records: by a delimiter, or into lines of text.
 *
 * Lines end with \n or \r\n; or with \r, if the text has no \n at all. A byte-order mark at the
 * start is dropped, and UTF-16 after such a mark is converted to UTF-8 (encoding.h).
 */
#ifndef TOOLS_CLI_INPUT_H
#define TOOLS_CLI_INPUT_H

#include <stdbool.h>

#include "protocol/base/bytes.h"
#include "protocol/text/encoding.h"

struct input {
    int fd;                 /* borrowed: the caller closes it */
    struct bytes delimiter; /* borrowed: the caller frees it */
    bool lines;             /* the records are lines: a \r before the delimiter is dropped */
    size_t record_max;      /* longer records are skipped and reported */
    enum text_mark mark;    /* byte-order mark; TEXT_MARK_PARTIAL until it is known */
    struct utf16 utf16;
    struct out converted; /* UTF-8 made from UTF-16, before it is copied to `data` */
    uint8_t *data;
    size_t capacity, from, to; /* input_next has not returned data[from..to) yet */
    size_t searched;           /* no delimiter starts in data[from..from + searched) */
    bool ended, skipping;
    uint64_t number; /* number of the last record returned; counts from 1 */
};

enum input_result {
    INPUT_RECORD,   /* *ret is the next record */
    INPUT_TOO_LONG, /* a record longer than record_max was skipped */
    INPUT_EMPTY,    /* no complete record yet: call input_fill when fd is readable */
    INPUT_END,
};

/* Start to read records from `fd`. If `delimiter` is empty, the records are lines. */
void input_init(struct input *input, int fd, struct bytes delimiter, size_t record_max);
void input_done(struct input *input);
/* Read once from fd, which may block. Returns 0 or -errno; -EILSEQ for invalid UTF-16. At the end
 * of the file, the remaining bytes become the last record. */
int input_fill(struct input *input) MUST_CHECK;
/* Return the next record; it is valid until the next input_fill. */
enum input_result input_next(struct input *input, struct bytes *ret) MUST_CHECK;

#endif

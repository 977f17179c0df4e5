/* zip_writer.c - see zip_writer.h. The format is that of PKWARE's APPNOTE.TXT, section 4.3. */
#include "tools/commands/sql/zip_writer.h"

#include <errno.h>
#define ZLIB_CONST
#include <zlib.h>

#include "protocol/base/mem.h"

enum {
    LOCAL_HEADER = 0x04034b50,
    DATA_DESCRIPTOR = 0x08074b50,
    CENTRAL_HEADER = 0x02014b50,
    END_OF_DIRECTORY = 0x06054b50,
    VERSION_DEFLATE = 20,
    SIZES_FOLLOW = 1 << 3,   /* the checksum and the sizes are in a data descriptor */
    FIRST_DATE = 1 << 5 | 1, /* 1980-01-01 */
    MEMORY_LEVEL = 8,        /* zlib's default */
    PIECE_SIZE = 16 << 10,
};

/* The limit for the contents of all files. Sizes and positions have 32 bits; the remainder up to 4
 * GiB is reserved for headers, and for data that deflate expands. */
#define CONTENT_MAX UINT64_C(4000000000)

struct zip_writer {
    void (*write)(void *context, struct bytes data);
    void *context;
    z_stream stream;
    char *name;          /* of the present file, or NULL */
    uint32_t crc, start; /* of the present file */
    uint32_t written;
    uint64_t content;
    struct out directory;
    uint16_t file_count;
};

static void put16(struct out *out, size_t value)
{
    le_put16(out_add(out, 2), (uint16_t)value);
}

static void put32(struct out *out, size_t value)
{
    le_put32(out_add(out, 4), (uint32_t)value);
}

static void emit(struct zip_writer *zip, struct bytes data)
{
    zip->write(zip->context, data);
    zip->written += (uint32_t)data.len;
}

static void emit_and_free(struct zip_writer *zip, struct out *out)
{
    emit(zip, bytes_of(out->data, out->len));
    out_done(out);
}

static void put_sizes(struct out *out, const struct zip_writer *zip)
{
    put32(out, zip->crc);
    put32(out, zip->stream.total_out);
    put32(out, zip->stream.total_in);
}

/* Append the fields that the local and the central header have in common. */
static void put_header(struct out *out, const struct zip_writer *zip)
{
    put16(out, VERSION_DEFLATE);
    put16(out, SIZES_FOLLOW);
    put16(out, Z_DEFLATED);
    put16(out, 0); /* the time of day */
    put16(out, FIRST_DATE);
    put_sizes(out, zip);
    put16(out, strlen(zip->name));
    put16(out, 0); /* no extra field */
}

static void compress_data(struct zip_writer *zip, struct bytes data, int flush)
{
    uint8_t piece[PIECE_SIZE];
    zip->stream.next_in = data.data;
    zip->stream.avail_in = (uInt)data.len;
    do {
        zip->stream.next_out = piece;
        zip->stream.avail_out = sizeof(piece);
        CHECK(deflate(&zip->stream, flush) != Z_STREAM_ERROR);
        emit(zip, bytes_of(piece, sizeof(piece) - zip->stream.avail_out));
    } while (!zip->stream.avail_out);
}

static void end_file(struct zip_writer *zip)
{
    struct out descriptor = { 0 };
    if (!zip->name)
        return;
    compress_data(zip, bytes_of(NULL, 0), Z_FINISH);
    put32(&descriptor, DATA_DESCRIPTOR);
    put_sizes(&descriptor, zip);
    emit_and_free(zip, &descriptor);
    put32(&zip->directory, CENTRAL_HEADER);
    put16(&zip->directory, VERSION_DEFLATE);
    put_header(&zip->directory, zip);
    memset(out_add(&zip->directory, 10), 0, 10); /* no comment, disk 0, no attributes */
    put32(&zip->directory, zip->start);
    out_text(&zip->directory, zip->name);
    zip->file_count++;
    mem_free(zip->name);
    zip->name = NULL;
}

struct zip_writer *zip_writer_create(void (*write)(void *context, struct bytes data), void *context)
{
    struct zip_writer *zip = mem_zalloc(1, sizeof(*zip));
    zip->write = write;
    zip->context = context;
    CHECK(deflateInit2(&zip->stream, Z_BEST_SPEED, Z_DEFLATED, -MAX_WBITS, MEMORY_LEVEL,
              Z_DEFAULT_STRATEGY) == Z_OK);
    return zip;
}

void zip_writer_destroy(struct zip_writer *zip)
{
    (void)deflateEnd(&zip->stream);
    out_done(&zip->directory);
    mem_free(zip->name);
    mem_free(zip);
}

void zip_writer_begin(struct zip_writer *zip, const char *name)
{
    struct out header = { 0 };
    end_file(zip);
    CHECK(zip->file_count < UINT16_MAX - 1 && deflateReset(&zip->stream) == Z_OK);
    zip->name = mem_strdup(name);
    zip->crc = 0;
    zip->start = zip->written;
    put32(&header, LOCAL_HEADER);
    put_header(&header, zip);
    out_text(&header, name);
    emit_and_free(zip, &header);
}

int zip_writer_add(struct zip_writer *zip, struct bytes data)
{
    if (data.len > CONTENT_MAX - zip->content)
        return -EFBIG;
    zip->content += data.len;
    if (data.len) {
        zip->crc = (uint32_t)crc32(zip->crc, data.data, (uInt)data.len);
        compress_data(zip, data, Z_NO_FLUSH);
    }
    return 0;
}

void zip_writer_finish(struct zip_writer *zip)
{
    end_file(zip);
    size_t size = zip->directory.len;
    put32(&zip->directory, END_OF_DIRECTORY);
    put32(&zip->directory, 0); /* disk 0 */
    put16(&zip->directory, zip->file_count);
    put16(&zip->directory, zip->file_count);
    put32(&zip->directory, size);
    put32(&zip->directory, zip->written);
    put16(&zip->directory, 0); /* no comment */
    emit_and_free(zip, &zip->directory);
}

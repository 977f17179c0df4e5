/* functions_bytes.c - bytes as texts and back, and their digests. See functions.h. */
/* OpenSSL's functions for one algorithm read no configuration files and need no shared state. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/md5.h>
#include <openssl/sha.h>

#include "processors/sql/functions/characters.h"
#include "processors/sql/language/words.h"
#include "protocol/text/base64.h"

enum encoding { AS_NAMED, AS_HEX, AS_BASE64, AS_UTF8, AS_ASCII };

/* Return the encoding of a call: that of its function, or the one that its second argument names.
 * Returns AS_NAMED if the argument is NULL or has failed the row. */
static enum encoding encoding_of(const struct sql_expr *expr, struct sql_frame *frame)
{
    static const char *const names[] = { NULL, "hex", "base64", "utf8", "ascii" };
    if (expr->function->variant)
        return (enum encoding)expr->function->variant;
    struct sql_value name = sql_run(expr->args[1], frame);
    if (name.tag == VALUE_NULL)
        return AS_NAMED;
    for (size_t i = AS_HEX; i < ARRAY_COUNT(names); i++) {
        if (word_equal(value_bytes(name), names[i]))
            return (enum encoding)i;
    }
    (void)sql_row_fails(frame, "the encoding must be 'hex', 'base64', 'utf8' or 'ascii'");
    return AS_NAMED;
}

static struct sql_value hex_text(struct sql_frame *frame, struct bytes bytes, const char *digits)
{
    struct out text = { 0 };
    for (size_t i = 0; i < bytes.len && text.len <= SQL_TEXT_VALUE_MAX; i++) {
        uint8_t *to = out_add(&text, 2);
        to[0] = (uint8_t)digits[bytes.data[i] >> 4];
        to[1] = (uint8_t)digits[bytes.data[i] & 15];
    }
    return sql_out_result(frame, &text);
}

/* Return the value itself if its bytes are a text in this encoding. Otherwise fail the row. */
static struct sql_value checked_text(
    struct sql_frame *frame, struct sql_value value, enum encoding encoding)
{
    if (!bytes_utf8(value_bytes(value)))
        return sql_row_fails(frame, "the bytes are not valid UTF-8");
    if (encoding == AS_ASCII && characters_count(value) != value.n)
        return sql_row_fails(frame, "the text is not ASCII");
    return value_text(value.p, value.n);
}

static struct sql_value encode(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out text = { 0 };
    SQL_ARG(bytes, 0);
    enum encoding encoding = encoding_of(expr, frame);
    if (encoding == AS_HEX)
        return hex_text(frame, value_bytes(bytes), "0123456789ABCDEF");
    if (encoding != AS_BASE64)
        return encoding ? checked_text(frame, bytes, encoding) : value_null();
    base64_write(&text, value_bytes(bytes));
    return sql_out_result(frame, &text);
}

static struct sql_value hex_number(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out text = { 0 };
    SQL_ARG(number, 0);
    out_printf(&text, "%llX", (unsigned long long)number.i);
    return sql_out_result(frame, &text);
}

/* Read hexadecimal digits. An odd number of them has an implied 0 at the start. */
static bool read_hex(struct sql_value text, uint8_t *to, size_t *ret_len)
{
    int high = 0;
    *ret_len = 0;
    for (size_t i = 0; i < text.n; i++) {
        int digit = hex_value((uint8_t)text.p[i]);
        if (digit < 0)
            return false;
        if ((text.n - i) % 2)
            to[(*ret_len)++] = (uint8_t)(high << 4 | digit);
        high = digit;
    }
    return true;
}

static struct sql_value decode(const struct sql_expr *expr, struct sql_frame *frame)
{
    size_t len;
    SQL_ARG(text, 0);
    enum encoding encoding = encoding_of(expr, frame);
    if (encoding != AS_HEX && encoding != AS_BASE64)
        return encoding ? checked_text(frame, text, encoding) : value_null();
    uint8_t *to = sql_scratch_alloc(&frame->scratch, text.n);
    if (encoding == AS_HEX ? !read_hex(text, to, &len)
                           : base64_read(value_bytes(text), to, &len) != 0)
        return sql_row_fails(
            frame, "the text is not %s", encoding == AS_HEX ? "hexadecimal" : "base64");
    struct sql_value bytes = value_text(to, len);
    return expr->type.kind == SQL_VARCHAR ? checked_text(frame, bytes, AS_UTF8) : bytes;
}

/* ---- digests --------------------------------------------------------------------------------- */

/* Compute the digest with this number of bits, and return it in hexadecimal digits. */
static struct sql_value digest(const struct sql_expr *expr, struct sql_frame *frame)
{
    uint8_t sum[SHA512_DIGEST_LENGTH];
    int64_t bits = expr->function->variant;
    SQL_ARG(data, 0);
    if (!bits) {
        SQL_ARG(given, 1);
        bits = given.i ? given.i : 256;
        if (bits != 224 && bits != 256 && bits != 384 && bits != 512)
            return sql_row_fails(frame, "SHA2 has 224, 256, 384 or 512 bits");
    }
#define DIGEST(context_type, start, add, finish)                                                   \
    do {                                                                                           \
        context_type context;                                                                      \
        (void)(start(&context) && add(&context, data.p, data.n) && finish(sum, &context));         \
    } while (0)
    switch (bits) {
    case 128: DIGEST(MD5_CTX, MD5_Init, MD5_Update, MD5_Final); break;
    case 160: DIGEST(SHA_CTX, SHA1_Init, SHA1_Update, SHA1_Final); break;
    case 224: DIGEST(SHA256_CTX, SHA224_Init, SHA224_Update, SHA224_Final); break;
    case 256: DIGEST(SHA256_CTX, SHA256_Init, SHA256_Update, SHA256_Final); break;
    case 384: DIGEST(SHA512_CTX, SHA384_Init, SHA384_Update, SHA384_Final); break;
    default: DIGEST(SHA512_CTX, SHA512_Init, SHA512_Update, SHA512_Final);
    }
#undef DIGEST
    return hex_text(frame, bytes_of(sum, (size_t)bits / 8), "0123456789abcdef");
}

const struct sql_function sql_bytes_functions[] = {
    { "hex", "v>v", encode, "HEX(x): a text, BYTES or a BIGINT in hexadecimal digits",
        .variant = AS_HEX },
    { "hex", "y>v", encode, .variant = AS_HEX },
    { "hex", "i>v", hex_number },
    { "unhex", "v>y", decode, "UNHEX(text): the BYTES of hexadecimal digits", .variant = AS_HEX },
    { "to_base64", "v>v", encode, "TO_BASE64(x): a text or BYTES in base64", .variant = AS_BASE64 },
    { "to_base64", "y>v", encode, .variant = AS_BASE64 },
    { "base64", "v>v", encode, .variant = AS_BASE64 },
    { "base64", "y>v", encode, .variant = AS_BASE64 },
    { "from_base64", "v>v", decode, "FROM_BASE64(text): the text that it encodes",
        .variant = AS_BASE64 },
    { "unbase64", "v>y", decode, "UNBASE64(text): the BYTES that it encodes",
        .variant = AS_BASE64 },
    { "to_bytes", "vv>y", decode,
        "TO_BYTES(text, encoding): BYTES from 'hex', 'base64', 'utf8' or 'ascii'" },
    { "from_bytes", "yv>v", encode, "FROM_BYTES(bytes, encoding): the reverse of TO_BYTES" },
    { "md5", "v>v", digest, "MD5(x): the digest of a text or BYTES, in hexadecimal digits",
        .variant = 128 },
    { "md5", "y>v", digest, .variant = 128 },
    { "sha1", "v>v", digest, "SHA1(x): the digest, in hexadecimal digits", .variant = 160 },
    { "sha1", "y>v", digest, .variant = 160 },
    { "sha256", "v>v", digest, "SHA256(x): the digest, in hexadecimal digits", .variant = 256 },
    { "sha256", "y>v", digest, .variant = 256 },
    { "sha512", "v>v", digest, .variant = 512 },
    { "sha512", "y>v", digest, .variant = 512 },
    { "sha2", "vi>v", digest, "SHA2(x, bits): the digest of 224, 256, 384 or 512 bits" },
    { "sha2", "yi>v", digest },
    { 0 },
};

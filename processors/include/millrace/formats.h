/*
 * millrace/formats.h - [0.3] read and write JSON, Avro and Protobuf in a processor, with the code
 * that Millrace's SQL uses. C11 or C++17, nothing to link to.
 *
 *     static int batch(mr_task *t, mr_batch *b) MR_CB
 *     {
 *         mr_codec *in = mr_codec_of(t, "orders.format"), *out = mr_codec_of(t, "totals.format");
 *         for (const mr_rec *r; (r = mr_next(b));) {
 *             mr_value order;
 *             mr_buf city, total;
 *             double price;
 *             int64_t count = 1;
 *             if (mr_read(in, r->value, &order) || mr_text(order, "address.city", &city) ||
 *                 mr_double(order, "price", &price) || mr_int(order, "count", &count) < 0)
 *                 return mr_reject(t);
 *             mr_begin(out);
 *             mr_write_text(out, "city", city);
 *             mr_write_double(out, "total", price * (double)count);
 *             if (mr_finish(out, &total))
 *                 return mr_reject(t);
 *             mr_emit(t, 0, r->key, total);
 *         }
 *         return MR_OK;
 *     }
 *     MR_MODULE("totals", "1", "MIT")
 *     {
 *         ...
 *         mr_conf(p, 0, MR_FORMAT, "orders.format")->dflt = "json";
 *         mr_conf(p, 1, MR_FORMAT, "totals.format")->dflt = "json";
 *     }
 *
 * FORMATS. The host has a codec for each setting of the type MR_FORMAT. Its text is json, avro or
 * protobuf, followed by options with spaces between them. A wrong one is refused before `create`.
 *   schema=TEXT    the Avro schema, or the .proto file. It is the last option: it takes the rest.
 *   message=NAME   the Protobuf message (the first one)
 *   schema_id=N    records begin with this id, in Confluent's framing; others are bad data
 *   framed=BOOL    whether records begin with an id. By default none is written, and Avro has none;
 *                  JSON and Protobuf, whose two forms can't be confused, are read in both.
 *   registry=URL   each record is read with the schema that its id names; `schema` is then the
 *                  reader's schema. A worker process has no network, so this needs --trusted.
 *   subject=NAME   to write with a registry: `schema` is registered under this subject. Without
 *                  `schema`, records get its newest version.
 *
 * VALUES are the same in all formats. Records, messages and maps are objects. Enums, UUIDs and
 * times of day are texts, decimals are numbers, and a union is the value of its branch. A Protobuf
 * field that is not set has its default, or is null if the schema tells these apart. Of two
 * members of the same name, a path finds the last one.
 *
 * TIMES. mr_time and mr_write_time count milliseconds: since 1970, or for a time of day since
 * midnight. mr_int and mr_write_int count in the unit of the schema, such as days for Avro's date
 * and microseconds for timestamp-micros; for Protobuf's Timestamp, in milliseconds.
 *
 * A PATH leads from a value to a part of it: "price", "address.city", "items[0].name", "[2]". ""
 * is the value itself. A backslash takes the next character as part of a name: "host\\.name".
 *
 * MEMORY. Values, and the bytes that you get from them, are valid until the next mr_read with their
 * codec, and only as long as the data that was read. To have two records at once, use two codecs.
 * The result of mr_finish is valid until the next mr_begin with its codec.
 *
 * LIMITS of a record: 64 MiB, 4 million values, 64 levels of nesting (JSON that is read: 256).
 */
#ifndef MILLRACE_FORMATS_H
#define MILLRACE_FORMATS_H

#include "processor.h"

#include <stdbool.h>
#include <string.h>

#ifdef __cplusplus
extern "C" {
#endif

#ifdef __GNUC__
#define MR_CHECKED __attribute__((warn_unused_result))
#else
#define MR_CHECKED
#endif

#define MR_FORMATS "millrace.formats" /* for mr_host.ext. Every host of version 0.3 has it. */

/*
 * Results other than 0. After each of them, `return mr_reject(t)` reports the cause. Test for
 * "not 0" if a field is required, and for "less than 0" if it is optional.
 *   MR_MISSING  There is no such member or item, or the path leads through a null.
 *   MR_NULL     The value is null; from mr_read: the data is Kafka's null.
 *   MR_EDATA    The data is malformed, has another type, or does not fit the type or the schema.
 *   MR_EAGAIN   It is not the fault of the data: the registry does not answer, or memory ran out.
 *   MR_EINVAL   The call or the setting is wrong, such as a malformed path. This is STICKY.
 */
enum { MR_MISSING = 20, MR_NULL = 21, MR_EDATA = -20, MR_EAGAIN = -21 };

/* Types, with what `get` and `write` in mr_formats point to. An mr_value has one with a *. */
enum {
    MR_T_NULL = 0,   /* * nothing; only for `write` */
    MR_T_BOOL = 1,   /* * bool */
    MR_T_NUMBER = 2, /* * double: the nearest one. In JSON also "NaN", "Infinity", "-Infinity". */
    MR_T_TEXT = 3,   /* * mr_buf: UTF-8, with the escapes of JSON decoded */
    MR_T_BINARY = 4, /* * mr_buf; in JSON a text in base64 */
    MR_T_TIME = 5,   /* * int64_t: ms since 1970. Also read from ISO 8601 and from integers. */
    MR_T_ARRAY = 6,  /* * mr_value; for `write` nothing: it begins one */
    MR_T_OBJECT = 7, /* * the same */
    MR_T_INT = 8,    /* int64_t: a number that is exactly such an integer */
    MR_T_UINT = 9,   /* uint64_t: the same */
    MR_T_JSON = 10,  /* mr_buf: any value as JSON, with all digits of numbers and times */
    MR_T_ANY = 11,   /* mr_value; only for `get` */
    MR_T_END = 12,   /* nothing; only for `write`: it ends an array or object */
};

typedef struct mr_formats mr_formats;

/* The host has more data after this member, so do not copy the struct. */
typedef struct {
    const mr_formats *f;
} mr_codec;

/* A record that was read, or a part of it. The layout never changes within a major version. */
typedef struct {
    mr_codec *codec;
    int32_t type;    /* MR_T_* */
    uint32_t at;     /* the host's */
    uint64_t serial; /* the host's */
} mr_value;

/* The functions below say what these do. */
struct mr_formats {
    uint32_t size, rsv;
    mr_codec *(*codec)(mr_task *, const char *key);
    int (*reject)(mr_task *);
    int (*read)(mr_codec *, mr_buf data, mr_value *ret);
    int (*get)(const mr_value *, mr_buf path, int type, void *ret);
    int (*each)(const mr_value *, mr_value *item, mr_buf *name);
    void (*begin)(mr_codec *);
    void (*write)(mr_codec *, mr_buf name, int type, const void *value);
    int (*finish)(mr_codec *, mr_buf *ret);
};

/* Returns the codec of a setting. It is valid as long as the task exists. If the key is no
 * MR_FORMAT, that is a sticky error. */
static inline mr_codec *mr_codec_of(mr_task *t, const char *key)
{
    return ((const mr_formats *)t->h->ext(t, MR_FORMATS))->codec(t, key);
}
/* Calls `fail` with the cause of the last result that was not 0, such as "the field 'price' is a
 * text, not a number". Returns MR_DEAD; after MR_EAGAIN MR_RETRY, and after MR_EINVAL MR_FATAL. */
static inline int mr_reject(mr_task *t)
{
    return ((const mr_formats *)t->h->ext(t, MR_FORMATS))->reject(t);
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Decodes a key, a value or any other bytes, and checks all of it. On failure *ret is null. */
MR_CHECKED static inline int mr_read(mr_codec *c, mr_buf data, mr_value *ret)
{
    const mr_value none = { c, MR_T_NULL, 0, 0 };
    *ret = none;
    return c->f->read(c, data, ret);
}
/* Gets the part of `v` at a path as one of the types above. A text is no number, and a number no
 * text. Unless the result is 0, *ret keeps its content, so it can hold your default; only an
 * mr_value becomes null. */
MR_CHECKED static inline int mr_field(mr_value v, mr_buf path, int type, void *ret)
{
    return v.codec->f->get(&v, path, type, ret);
}

/* The same for each type: int mr_int(mr_value v, const char *path, int64_t *ret), and so on. */
/* clang-format off */
#define MR_READER(name, type, pointer)                                                             \
    MR_CHECKED static inline int name(mr_value v, const char *path, pointer ret)                   \
    {                                                                                              \
        return mr_field(v, mr_bytes(path, strlen(path)), type, ret);                               \
    }
MR_READER(mr_bool, MR_T_BOOL, bool *)
MR_READER(mr_int, MR_T_INT, int64_t *)
MR_READER(mr_uint, MR_T_UINT, uint64_t *)
MR_READER(mr_double, MR_T_NUMBER, double *)
MR_READER(mr_text, MR_T_TEXT, mr_buf *)
MR_READER(mr_binary, MR_T_BINARY, mr_buf *)
MR_READER(mr_time, MR_T_TIME, int64_t *)
MR_READER(mr_json, MR_T_JSON, mr_buf *)
MR_READER(mr_array, MR_T_ARRAY, mr_value *)
MR_READER(mr_object, MR_T_OBJECT, mr_value *)
MR_READER(mr_any, MR_T_ANY, mr_value *)
#undef MR_READER
/* clang-format on */

/* Moves *item, which is all zero at first, to the next item of an array or member of an object.
 * Returns 1, or 0 at the end and for null. Unless `name` is NULL, it gets the name of a member.
 * Any other type, and a name that is not UTF-8, is BAD DATA as in processor.h; mr_array and
 * mr_object check the type.
 *     for (mr_value item = { 0 }; mr_each(items, &item, NULL);) */
static inline int mr_each(mr_value v, mr_value *item, mr_buf *name)
{
    return v.codec->f->each(&v, item, name);
}

/* ---- writing --------------------------------------------------------------------------------- */

/* Begins a record, and discards an unfinished one. Write its members next; or, if it is not an
 * object, one value without a name. */
static inline void mr_begin(mr_codec *c)
{
    c->f->begin(c);
}
/* Adds a member to the open object, in any order; or, with a null name, an item to the open array.
 * An mr_buf that is null is written as null. mr_finish reports errors. */
static inline void mr_write(mr_codec *c, mr_buf name, int type, const void *value)
{
    c->f->write(c, name, type, value);
}

/* The same for each type: void mr_write_int(mr_codec *c, const char *name, int64_t value), and so
 * on. mr_write_array and mr_write_object take no value, and need an mr_write_end. To copy a part of
 * another record, pass the result of mr_json to mr_write_json. */
/* clang-format off */
#define MR_WRITER(function, type, parameters, pointer)                                             \
    static inline void function parameters                                                         \
    {                                                                                              \
        mr_write(c, mr_bytes(name, name ? strlen(name) : 0), type, pointer);                       \
    }
MR_WRITER(mr_write_bool, MR_T_BOOL, (mr_codec *c, const char *name, bool value), &value)
MR_WRITER(mr_write_int, MR_T_INT, (mr_codec *c, const char *name, int64_t value), &value)
MR_WRITER(mr_write_uint, MR_T_UINT, (mr_codec *c, const char *name, uint64_t value), &value)
MR_WRITER(mr_write_double, MR_T_NUMBER, (mr_codec *c, const char *name, double value), &value)
MR_WRITER(mr_write_text, MR_T_TEXT, (mr_codec *c, const char *name, mr_buf value), &value)
MR_WRITER(mr_write_binary, MR_T_BINARY, (mr_codec *c, const char *name, mr_buf value), &value)
MR_WRITER(mr_write_time, MR_T_TIME, (mr_codec *c, const char *name, int64_t value), &value)
MR_WRITER(mr_write_json, MR_T_JSON, (mr_codec *c, const char *name, mr_buf value), &value)
MR_WRITER(mr_write_null, MR_T_NULL, (mr_codec *c, const char *name), NULL)
MR_WRITER(mr_write_array, MR_T_ARRAY, (mr_codec *c, const char *name), NULL)
MR_WRITER(mr_write_object, MR_T_OBJECT, (mr_codec *c, const char *name), NULL)
#undef MR_WRITER
/* clang-format on */
static inline void mr_write_end(mr_codec *c)
{
    mr_write(c, mr_bytes(NULL, 0), MR_T_END, NULL);
}

/* Encodes the record. In Avro and Protobuf, each value is converted from its JSON form to the type
 * of its field: base64 converts between texts and bytes, and a time in a plain integer is
 * milliseconds. A union takes the branch that suits the value best. A field that is left out gets
 * its default or null. One that the schema lacks, a value that does not fit, and a text that is not
 * UTF-8 are MR_EDATA. */
MR_CHECKED static inline int mr_finish(mr_codec *c, mr_buf *ret)
{
    return c->f->finish(c, ret);
}

#ifdef __cplusplus
} /* extern "C" */
#endif
#endif

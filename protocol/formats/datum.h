/*
 * datum.h - the typed values of a decoded Avro record or Protobuf message.
 *
 * They form one array, in which the parts of a record, array or map follow it directly:
 *
 *     RECORD size 5 | id: INT | tags: ARRAY size 3 | STRING | STRING
 *
 * Texts and names are not copied: they point into the encoded record or into its schema.
 */
#ifndef PROTOCOL_FORMATS_DATUM_H
#define PROTOCOL_FORMATS_DATUM_H

#include "protocol/formats/iso_time.h"
#include "protocol/formats/output.h"

enum { DATUMS_MAX = 5000000 }; /* values of one record */

enum datum_kind {
    DATUM_NULL,
    DATUM_BOOLEAN,   /* i */
    DATUM_INT,       /* i */
    DATUM_UINT,      /* u */
    DATUM_FLOAT,     /* d, which a float can hold */
    DATUM_DOUBLE,    /* d */
    DATUM_STRING,    /* bytes; not yet checked to be UTF-8 */
    DATUM_NUMBERED,  /* i: a value of an enum that has no name in the schema */
    DATUM_BYTES,     /* bytes */
    DATUM_UUID,      /* 16 bytes */
    DATUM_DECIMAL,   /* bytes, as in json/decimal.h; scale */
    DATUM_DATE,      /* i: days since 1970 */
    DATUM_TIME,      /* i: 1 / unit seconds since midnight */
    DATUM_TIMESTAMP, /* time; the record has counted it in 1 / unit seconds */
    DATUM_MISSING,   /* the reader's schema needs a field that the record lacks */
    DATUM_UNDEFINED, /* a field whose type is not known */
    DATUM_ARRAY,
    DATUM_MAP, /* its parts are a key, its value, the next key, and so on */
    DATUM_RECORD,
    /* Records that stand for one value. Their fields are in the order of their definition. */
    DATUM_DATE_RECORD,    /* google.type.Date */
    DATUM_TIME_RECORD,    /* google.type.TimeOfDay */
    DATUM_DECIMAL_RECORD, /* confluent.type.Decimal */
};

struct datum_name {
    struct bytes text;
    const struct bytes *aliases; /* earlier names */
    size_t alias_count;
};

struct datum {
    uint32_t kind : 8;             /* enum datum_kind */
    uint32_t size : 24;            /* this value and all its parts */
    int32_t scale;                 /* for times: the unit */
    const struct datum_name *name; /* of a field of a record */
    union {
        int64_t i;
        uint64_t u;
        double d;
        struct bytes bytes;
        struct iso_time time;
    };
};
_Static_assert(DATUMS_MAX < 1 << 24, "a size has 24 bits");

/* All zero at first. It keeps its memory from one record to the next. */
struct datums {
    struct datum *values; /* the first one is the whole record */
    size_t count, capacity;
    bool no_memory;
    struct out marks; /* for the decoder */
};

void datums_done(struct datums *datums);
/* Make room for more values. Returns false at DATUMS_MAX, or if memory runs out. */
bool datums_grow(struct datums *datums);
/* Append a value. Returns false like datums_grow. */
static inline bool datums_add(struct datums *datums, struct datum datum)
{
    if (datums->count == datums->capacity && !datums_grow(datums))
        return false;
    datum.size = 1;
    datums->values[datums->count++] = datum;
    return true;
}
/* Make all values after the one with this index its parts. Returns true. */
static inline bool datums_close(struct datums *datums, size_t index)
{
    datums->values[index].size = (datums->count - index) & 0xffffff;
    return true;
}

static inline const struct datum *datum_after(const struct datum *datum)
{
    return datum + datum->size;
}
static inline bool datum_is_record(const struct datum *datum)
{
    return datum->kind >= DATUM_RECORD;
}
static inline bool datum_has_alias(const struct datum_name *name, struct bytes alias)
{
    for (size_t i = 0; i < name->alias_count; i++) {
        if (bytes_equal(name->aliases[i], alias))
            return true;
    }
    return false;
}

#endif

/*
 * @NAME@.c - a stream processor for Millrace that counts how often each key occurs.
 *
 * Input   `@NAME@-input`: any records. Records with a value shorter than `min.bytes` are ignored.
 *         With the setting `field`, a text in the value takes the place of the key.
 * Output  `@NAME@-output`: one record for each counted record, with the same key. The value is the
 *         count so far, as text.
 *
 * The counts are in a store, so they survive restarts and crashes. Output, counts and the position
 * in the input are committed together. The manual is include/millrace/processor.h, and
 * include/millrace/formats.h for JSON, Avro and Protobuf.
 */
#include <millrace/formats.h>
#include <millrace/processor.h>

#include <stdio.h>

enum { OUTPUT = 0, SEEN = 0 }; /* indexes of the declarations below */

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    int64_t min_bytes = t->h->conf_int(t, "min.bytes");
    mr_buf field = t->h->conf_str(t, "field");
    mr_codec *values = mr_codec_of(t, "format");

    for (const mr_rec *r; (r = mr_next(b));) {
        char text[32];
        mr_value value;
        mr_buf key = r->key;
        if ((int64_t)r->value.n < min_bytes)
            continue;
        if (field.n && (mr_read(values, r->value, &value) || mr_text(value, field.p, &key)))
            return mr_reject(t); /* the record goes to @NAME@.dead, with the cause */
        long long seen = mr_add(t, SEEN, key.p ? key : mr_bytes("", 0), 1);
        int len = snprintf(text, sizeof(text), "%lld", seen);
        mr_emit(t, OUTPUT, key, mr_bytes(text, (size_t)len));
    }
    return MR_OK;
}

MR_MODULE("@NAME@", "1", "")
{
    mr_processor *p = mr_new(m, "@NAME@", "how often has each key been seen?", batch);
    mr_input(p, 0, MR_IN_STREAM, "@NAME@-input");
    mr_output(p, OUTPUT, 0, "@NAME@-output");
    mr_store(p, SEEN, MR_STORE_COUNT, "seen");
    mr_conf_decl *min_bytes = mr_conf(p, 0, MR_INT, "min.bytes");
    min_bytes->dflt = "0";
    min_bytes->help = "records with a shorter value do not count";
    mr_conf(p, 1, MR_STR, "field")->dflt = ""; /* a path, such as address.city */
    mr_conf(p, 2, MR_FORMAT, "format")->dflt = "json";
}

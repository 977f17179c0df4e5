/*
 * converting.c - reads each value in the format `from`, and writes one in the format `to`.
 * The key says what:
 *
 *     none          all of it, part by part
 *     TYPE PATH     the part at the path, read as the type with this number
 *     ?TYPE PATH    the result of this read
 *     !WORD         a mistake, or a fixed record
 */
#include <millrace/formats.h>

#include <stdlib.h>

union scalar {
    bool truth;
    int64_t whole;
    double real;
    mr_buf bytes;
    mr_value value;
};
static const mr_buf none = { NULL, 0 };

static int copy(mr_codec *to, mr_buf name, mr_value value)
{
    union scalar part;
    mr_value item = { NULL, 0, 0, 0 };
    int type = value.type, status = 0;
    if (type == MR_T_ARRAY || type == MR_T_OBJECT) {
        mr_write(to, name, type, NULL);
        while (status == 0 && mr_each(value, &item, &name))
            status = copy(to, name, item);
        mr_write_end(to);
        return status;
    }
    if (type == MR_T_NUMBER || type == MR_T_TIME) /* with all digits */
        type = MR_T_JSON;
    status = type == MR_T_NULL ? 0 : mr_field(value, none, type, &part);
    if (status == 0)
        mr_write(to, name, type, &part);
    return status;
}

static int pick(mr_codec *to, mr_value value, mr_buf key)
{
    union scalar part;
    bool asks = key.p[0] == '?';
    const char *path = (const char *)memchr(key.p, ' ', key.n) + 1;
    int type = (int)strtol(key.p + asks, NULL, 10);
    int status = mr_field(value, mr_bytes(path, key.n - (size_t)(path - key.p)), type, &part);
    if (asks)
        mr_write_int(to, NULL, status);
    else if (status == 0 && (type == MR_T_ARRAY || type == MR_T_OBJECT || type == MR_T_ANY))
        status = copy(to, none, part.value);
    else if (status == 0)
        mr_write(to, none, type, &part);
    return asks ? 0 : status;
}

static bool is(mr_buf key, const char *word)
{
    return key.n == strlen(word) && memcmp(key.p, word, key.n) == 0;
}

static int make_mistake(mr_task *t, mr_codec *to, mr_value value, const mr_rec *r)
{
    mr_value other = { NULL, 0, 0, 0 };
    if (is(r->key, "!stale"))
        return mr_read(value.codec, r->value, &other) || mr_any(value, "", &other);
    if (is(r->key, "!key"))
        return !mr_codec_of(t, "other");
    if (is(r->key, "!each"))
        return mr_each(value, &other, NULL);
    if (is(r->key, "!time")) {
        mr_write_time(to, "ms", 5);
        return 0;
    }
    mr_write_array(to, "a");
    if (is(r->key, "!name"))
        mr_write_null(to, "b");
    if (is(r->key, "!text"))
        mr_write_text(to, NULL, mr_bytes("\xff", 1));
    if (is(r->key, "!json"))
        mr_write_json(to, NULL, mr_bytes("1,2", 3));
    if (!is(r->key, "!open"))
        mr_write_end(to);
    if (is(r->key, "!end"))
        mr_write_end(to);
    return is(r->key, "!leave") ? mr_object(value, "", &other) : 0;
}

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    mr_codec *from = mr_codec_of(t, "from"), *to = mr_codec_of(t, "to");
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_value value;
        mr_buf result;
        if (mr_read(from, r->value, &value))
            return mr_reject(t);
        mr_begin(to);
        int status = !r->key.p            ? copy(to, none, value)
                     : r->key.p[0] == '!' ? make_mistake(t, to, value, r)
                                          : pick(to, value, r->key);
        if (status || mr_finish(to, &result))
            return mr_reject(t);
        mr_emit(t, 0, r->key, result);
    }
    return MR_OK;
}

MR_MODULE("converting", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "converting", "from one format to another", batch);
    p->flags = MR_P_DEAD;
    mr_input(p, 0, MR_IN_STREAM, "in");
    mr_output(p, 0, 0, "out");
    mr_conf(p, 0, MR_FORMAT, "from")->dflt = "json";
    mr_conf(p, 1, MR_FORMAT, "to")->dflt = "json";
}

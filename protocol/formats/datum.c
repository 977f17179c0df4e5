/* Typed values of records. See datum.h. */
#include "protocol/formats/datum.h"

#include "protocol/base/mem.h"

void datums_done(struct datums *datums)
{
    mem_free(datums->values);
    out_done(&datums->marks);
    *datums = (struct datums){ 0 };
}

bool datums_grow(struct datums *datums)
{
    size_t capacity = datums->capacity * 2 + 64;
    if (datums->capacity == DATUMS_MAX)
        return false;
    capacity = capacity < DATUMS_MAX ? capacity : DATUMS_MAX;
    struct datum *values = mem_try_realloc(datums->values, capacity * sizeof(*values));
    datums->no_memory = !values;
    if (!values)
        return false;
    datums->values = values;
    datums->capacity = capacity;
    return true;
}

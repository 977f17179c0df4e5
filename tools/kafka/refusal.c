/* refusal.c - see refusal.h. */
#include "tools/kafka/refusal.h"

#include <string.h>

/* The lines are "TOPIC [0]: MessageSet with 1 message(s) (...) delivered", and the same with
 * "encountered error: DESCRIPTION (actions ...)". */
bool refusal_parse(const char *facility, const char *line, rd_kafka_resp_err_t *ret)
{
    static const char before[] = " encountered error: ";

    if (strcmp(facility, "MSGSET") != 0)
        return false;
    const char *text = strstr(line, before);
    *ret = RD_KAFKA_RESP_ERR_NO_ERROR;
    if (!text)
        return strstr(line, " delivered") != NULL;
    text += strlen(before);
    for (int code = 1; code < RD_KAFKA_RESP_ERR_END_ALL; code++) {
        const char *known = rd_kafka_err2str((rd_kafka_resp_err_t)code);
        size_t len = strlen(known);
        if (strncmp(text, known, len) == 0 && strncmp(text + len, " (", 2) == 0)
            *ret = (rd_kafka_resp_err_t)code;
    }
    return true;
}

const char *refusal_text(rd_kafka_resp_err_t error)
{
    return error == RD_KAFKA_RESP_ERR_KAFKA_STORAGE_ERROR
               ? "the broker's disk, or its memory for data, is full or has failed; its log says "
                 "which"
               : rd_kafka_err2str(error);
}

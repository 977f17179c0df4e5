/* quota_test.h - sets quotas of a broker in memory, for unit tests. */
#ifndef TESTS_UNIT_BROKER_QUOTAS_QUOTA_TEST_H
#define TESTS_UNIT_BROKER_QUOTAS_QUOTA_TEST_H

#include "broker/quotas/quota.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

/* One limit of an entity. A null name is absent, "" the default. */
struct limit {
    const char *user, *client_id, *ip, *key;
    double value; /* 0: remove */
};

/* Set the names of the entity. Returns their number. */
static inline int32_t name_entity(const struct limit *limit,
    struct alter_client_quotas_request_entity_data names[static QUOTA_TYPES])
{
    const char *const texts[QUOTA_TYPES] = { limit->user, limit->client_id, limit->ip };
    int32_t count = 0;
    for (int type = 0; type < QUOTA_TYPES; type++)
        if (texts[type])
            names[count++] = (struct alter_client_quotas_request_entity_data){
                bytes_text(quota_type_name((enum quota_type)type)),
                bytes_text_or_null(*texts[type] ? texts[type] : NULL)
            };
    return count;
}

/* Change one limit. Returns the error code of the response. */
static inline int16_t set_limit(struct client *client, struct limit limit)
{
    struct alter_client_quotas_request_entity_data names[QUOTA_TYPES];
    struct alter_client_quotas_request_op_data op = { bytes_text(limit.key), limit.value,
        limit.value == 0 };
    struct alter_client_quotas_request_entry_data entry = {
        .entity = names, .entity_count = name_entity(&limit, names), .ops = &op, .ops_count = 1
    };
    struct alter_client_quotas_request request;
    codec_defaults(&alter_client_quotas_request_message, &request);
    request.entries = &entry;
    request.entries_count = 1;
    struct alter_client_quotas_response *response =
        client_call(client, API_ALTER_CLIENT_QUOTAS, 1, &request);
    CHECK(response->entries_count == 1);
    return response->entries[0].error_code;
}

#endif

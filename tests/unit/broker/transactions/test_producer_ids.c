/* Producer ids, and InitProducerId requests of clients without a transactional id. */
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

#include "broker/transactions/producer_ids.h"

static struct init_producer_id_response *init(
    struct client *client, int16_t version, const char *transactional_id)
{
    struct init_producer_id_request request;
    codec_defaults(&init_producer_id_request_message, &request);
    request.transactional_id = transactional_id ? bytes_text(transactional_id) : bytes_of(NULL, 0);
    request.transaction_timeout_ms = 60000;
    struct init_producer_id_response *response =
        client_call(client, API_INIT_PRODUCER_ID, version, &request);
    cr_assert_not_null(response);
    return response;
}

TEST(producer_ids, every_request_gets_a_new_id)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    int64_t last = -1;
    for (int i = 0; i < 2 * PRODUCER_IDS_BLOCK + 10; i++) {
        struct init_producer_id_response *response = init(client, (int16_t)(i % 6), NULL);
        cr_assert_eq(response->error_code, 0);
        cr_assert_eq(response->producer_epoch, 0);
        cr_assert_eq(response->producer_id, last + 1);
        last = response->producer_id;
    }
    memory_broker_close(&server);
}

TEST(producer_ids, ids_are_unique_across_crashes)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    int64_t last = -1;
    for (int life = 0; life < 6; life++) {
        struct client *client = client_connect(&server);
        for (int i = 0; i < 3; i++) {
            struct init_producer_id_response *response = init(client, 4, NULL);
            cr_assert(response->producer_id > last);
            last = response->producer_id;
        }
        if (life % 3 == 2)
            memory_broker_stop(&server);
        else
            memory_broker_crash(&server, life % 3 == 0);
        memory_broker_start(&server, NULL);
    }
    memory_broker_close(&server);
}

TEST(producer_ids, empty_transactional_id_is_refused)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    for (int16_t version = 0; version <= 6; version++) {
        struct init_producer_id_response *response = init(client, version, "");
        cr_assert_eq(response->error_code, KAFKA_ERROR_INVALID_REQUEST);
        cr_assert_eq(response->producer_id, -1);
        cr_assert_eq(response->producer_epoch, -1);
        cr_assert_eq(init(client, version, "tx")->error_code, KAFKA_ERROR_NONE);
    }
    memory_broker_close(&server);
}

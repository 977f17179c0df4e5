/* test_config_environment.c - configuration by environment variables, as in container images of
 * Kafka. */
#include "broker/config/config.h"
#include "protocol/base/mem.h"
#include "tests/test.h"

static const struct config_machine machine = { .home = "/home/ada" };

struct reading {
    struct broker_config config;
    struct config_report report;
};

static void read_environment(struct reading *reading, const char *file, const char *const *names)
{
    *reading = (struct reading){ 0 };
    broker_config_init(&reading->config);
    broker_config_set_properties(&reading->config, "f", bytes_text(file), &reading->report);
    broker_config_set_environment(&reading->config, names, &reading->report);
    if (reading->report.errors.len == 0)
        broker_config_finish(&reading->config, &machine, &reading->report);
    out_bytes(&reading->report.errors, "", 1);
    out_bytes(&reading->report.warnings, "", 1);
}

static void finish(struct reading *reading)
{
    broker_config_done(&reading->config);
    config_report_done(&reading->report);
}

#define READ(reading, file, ...)                                                                   \
    read_environment(reading, file, (const char *const[]){ __VA_ARGS__, NULL })

static void expect_fine(const struct reading *reading)
{
    cr_assert_str_empty(
        (const char *)reading->report.errors.data, "%s", (const char *)reading->report.errors.data);
}

static void expect_error(const char *variable, const char *expected)
{
    struct reading reading;
    READ(&reading, "", variable);
    cr_assert_str_eq((const char *)reading.report.errors.data, expected);
    finish(&reading);
}

static void expect_listener(
    const struct reading *reading, size_t index, const char *name, const char *host, int32_t port)
{
    cr_assert_gt(reading->config.listener_count, index);
    const struct listener_config *listener = &reading->config.listeners[index];
    cr_assert_str_eq(listener->name, name);
    cr_assert_str_eq(listener->host, host);
    cr_assert_eq(listener->port, port);
}

/* ---- names ---- */

TEST(config_environment, the_prefix_of_bitnami_is_accepted)
{
    struct reading reading;
    READ(&reading, "", "KAFKA_NODE_ID=3", "KAFKA_CFG_NUM_PARTITIONS=5", "KAFKA_CFG_NODE_ID=2",
        "KAFKA_CFG_BROKER_RACK=a");
    expect_fine(&reading);
    cr_assert_eq(reading.config.num_partitions, 5);
    cr_assert_eq(reading.config.node_id, 3);
    cr_assert_str_eq(reading.config.rack, "a");
    finish(&reading);
}

TEST(config_environment, a_misspelt_variable_gets_a_suggestion)
{
    expect_error("KAFKA_CFG_NUM_PARTITION=5",
        "environment KAFKA_CFG_NUM_PARTITION: unknown key 'num.partition'; did you mean "
        "KAFKA_CFG_NUM_PARTITIONS (num.partitions)?\n");
    expect_error("KAFKA_LOG__DIRS=/x",
        "environment KAFKA_LOG__DIRS: unknown key 'log_dirs'; did you mean KAFKA_LOG_DIRS "
        "(log.dirs)?\n");
}

TEST(config_environment, quotation_marks_are_reported)
{
    struct reading reading;
    expect_error("KAFKA_NUM_PARTITIONS=\"5\"",
        "environment KAFKA_NUM_PARTITIONS: num.partitions=\"5\": not a whole number from 1 to "
        "100000; the quotation marks are part of the value, leave them out\n");
    READ(&reading, "", "KAFKA_LOG_DIRS='/x'");
    expect_fine(&reading);
    cr_assert(strstr((const char *)reading.report.warnings.data,
        "environment KAFKA_LOG_DIRS: the quotation marks are part of the value of log.dirs\n"));
    finish(&reading);
}

TEST(config_environment, invisible_blanks_are_removed)
{
    static const char file[] = "\xc2\xa0num.partitions = 5\xc2\xa0\n"
                               "broker.rack= \xe2\x80\x8b\xc2\xa0 a \xc2\xa0 b\t\xc2\xa0 \n";
    struct reading reading;
    READ(&reading, file, "KAFKA_NODE_ID=3\xc2\xa0\r");
    expect_fine(&reading);
    cr_assert_eq(reading.config.num_partitions, 5);
    cr_assert_eq(reading.config.node_id, 3);
    cr_assert_str_eq(reading.config.rack, "a \xc2\xa0 b");
    finish(&reading);
}

TEST(config_environment, values_that_are_not_utf8_are_reported)
{
    struct reading reading;
    READ(&reading, "\nlog.dirs=/caf\xe9", "X=1");
    expect_fine(&reading);
    cr_assert_str_eq((const char *)reading.report.warnings.data,
        "f:2: the value of log.dirs is not UTF-8: save the file as UTF-8\n");
    finish(&reading);
}

TEST(config_environment, variables_of_scripts_and_kubernetes_are_ignored)
{
    struct reading reading;
    READ(&reading, "", "KAFKA_HEAP_OPTS=-Xmx1G", "KAFKA_SERVICE_HOST=10.0.0.1",
        "KAFKA_UI_SERVICE_HOST=10.0.0.1", "KAFKA_UI_SERVICE_PORT_HTTP=80",
        "KAFKA_UI_PORT=tcp://10.0.0.1:80", "KAFKA_PORT_9092_TCP_ADDR=10.0.0.1",
        "KAFKA_LOG4J_LOGGERS=a=b", "KAFKAESQUE=1", "KAFKA_=1", "NO_VALUE");
    expect_fine(&reading);
    cr_assert_str_empty((const char *)reading.report.warnings.data, "%s",
        (const char *)reading.report.warnings.data);
    finish(&reading);
}

TEST(config_environment, cluster_id)
{
    struct reading reading;
    READ(&reading, "", "CLUSTER_ID=4L6g3nShT-eMCtK--X86sw");
    cr_assert_str_eq(reading.config.cluster_id, "4L6g3nShT-eMCtK--X86sw");
    finish(&reading);
    READ(&reading, "cluster.id=f", "KAFKA_CLUSTER_ID=a", "CLUSTER_ID=b");
    expect_fine(&reading);
    cr_assert_str_eq(reading.config.cluster_id, "a");
    finish(&reading);
    READ(&reading, "", "KAFKA_KRAFT_CLUSTER_ID=k");
    cr_assert_str_eq(reading.config.cluster_id, "k");
    cr_assert_eq(reading.report.warnings.len, 1);
    finish(&reading);
    READ(&reading, "", "CLUSTER_ID=");
    cr_assert_null(reading.config.cluster_id);
    finish(&reading);
}

/* ---- listeners derived from advertised.listeners ---- */

TEST(config_environment, listeners_as_in_container_images)
{
    struct reading reading;
    READ(&reading, "", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,OUT:PLAINTEXT",
        "KAFKA_LISTENERS=",
        "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://broker:29092,OUT://localhost:9092,");
    expect_fine(&reading);
    cr_assert_eq(reading.config.listener_count, 2);
    expect_listener(&reading, 0, "PLAINTEXT", "", 29092);
    expect_listener(&reading, 1, "OUT", "", 9092);
    cr_assert_str_eq(reading.config.listeners[0].advertised_host, "broker");
    cr_assert_str_eq(reading.config.listeners[1].advertised_host, "localhost");
    finish(&reading);
}

TEST(config_environment, explicit_listeners_are_kept)
{
    struct reading reading;
    READ(&reading, "listeners=PLAINTEXT://127.0.0.1:1234",
        "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://broker:29092");
    expect_fine(&reading);
    expect_listener(&reading, 0, "PLAINTEXT", "127.0.0.1", 1234);
    finish(&reading);
}

TEST(config_environment, advertising_a_remote_host_opens_all_addresses)
{
    struct reading reading;
    READ(&reading, "advertised.listeners=PLAINTEXT://broker.example:19092", "X=1");
    expect_fine(&reading);
    expect_listener(&reading, 0, "PLAINTEXT", "", 9092);
    cr_assert_eq(reading.config.listeners[0].advertised_port, 19092);
    finish(&reading);
    READ(&reading, "advertised.listeners=PLAINTEXT://localhost:19092", "X=1");
    expect_fine(&reading);
    expect_listener(&reading, 0, "PLAINTEXT", "127.0.0.1", 9092);
    finish(&reading);
}

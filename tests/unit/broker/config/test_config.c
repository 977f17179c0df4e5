/* test_config.c - configuration keys of the broker: sources, types, listeners, invalid values. */
#include "broker/config/config.h"
#include "protocol/base/mem.h"
#include "tests/test.h"

#include <stdio.h>

static const struct config_machine machine = { .home = "/home/ada" };

/* A configuration that was read from a properties text. Free it with finish(). */
struct reading {
    struct broker_config config;
    struct config_report report;
};

static void start(struct reading *reading)
{
    *reading = (struct reading){ 0 };
    broker_config_init(&reading->config);
}

static void read_text(struct reading *reading, const char *text)
{
    start(reading);
    broker_config_set_properties(&reading->config, "f", bytes_text(text), &reading->report);
    broker_config_finish(&reading->config, &machine, &reading->report);
    out_bytes(&reading->report.errors, "", 1);
    out_bytes(&reading->report.warnings, "", 1);
}

static void finish(struct reading *reading)
{
    broker_config_done(&reading->config);
    config_report_done(&reading->report);
}

static const char *errors(const struct reading *reading)
{
    return (const char *)reading->report.errors.data;
}

static const char *warnings(const struct reading *reading)
{
    return (const char *)reading->report.warnings.data;
}

/* Expects an error that begins with `expected`. */
static void expect_error(const char *text, const char *expected)
{
    struct reading reading;
    read_text(&reading, text);
    cr_assert(strncmp(errors(&reading), expected, strlen(expected)) == 0,
        "for '%s' the error is '%s', not '%s'", text, errors(&reading), expected);
    cr_assert_neq(reading.report.errors.len, 1, "nothing wrong with '%s'", text);
    finish(&reading);
}

static void expect_fine(const char *text)
{
    struct reading reading;
    read_text(&reading, text);
    cr_assert_str_empty(errors(&reading), "for '%s': %s", text, errors(&reading));
    finish(&reading);
}

/* ---- the table ---- */

TEST(config, keys_are_sorted_and_found_by_name)
{
    size_t count;
    const struct config_key *keys = config_keys(&count);
    cr_assert_gt(count, 400);
    for (size_t i = 0; i < count; i++) {
        cr_assert(i == 0 || strcmp(keys[i - 1].name, keys[i].name) < 0, "%s", keys[i].name);
        cr_assert_eq(config_key_find(bytes_text(keys[i].name)), &keys[i]);
        cr_assert(keys[i].doc && strlen(keys[i].doc) > 10, "%s", keys[i].name);
    }
    cr_assert_null(config_key_find(bytes_text("no.such.key")));
    cr_assert_null(config_key_find(bytes_text("listener")));
    cr_assert_null(config_key_find(bytes_of("", 0)));
}

/* Each default must also be accepted as a configured value, because users copy defaults into
 * server.properties. */
TEST(config, every_default_is_valid)
{
    size_t count;
    const struct config_key *keys = config_keys(&count);
    for (size_t i = 0; i < count; i++) {
        struct reading reading;
        start(&reading);
        if (keys[i].default_text)
            broker_config_set(&reading.config, CONFIG_FROM_FILE, "f:1", bytes_text(keys[i].name),
                bytes_text(keys[i].default_text), &reading.report);
        cr_assert_eq(reading.report.errors.len, 0, "%s: %.*s", keys[i].name,
            (int)reading.report.errors.len, (const char *)reading.report.errors.data);
        finish(&reading);
    }
}

TEST(config, numbers_out_of_range_are_refused)
{
    size_t count;
    const struct config_key *keys = config_keys(&count);
    for (size_t i = 0; i < count; i++) {
        const struct config_key *key = &keys[i];
        struct out why = { 0 };
        char text[40];
        struct reading reading;
        if (key->topic_key || (key->type != CONFIG_INT && key->type != CONFIG_LONG) ||
            key->max == INT64_MAX)
            continue;
        start(&reading);
        (void)snprintf(text, sizeof(text), "%lld", (long long)key->max + 1);
        broker_config_set(&reading.config, CONFIG_FROM_FILE, "f:1", bytes_text(key->name),
            bytes_text(text), &reading.report);
        cr_assert_gt(reading.report.errors.len, 0, "%s=%s was taken", key->name, text);
        finish(&reading);
        out_done(&why);
    }
}

/* If the default of a topic key is a key of the broker, the table of broker keys must contain that
 * key and name the topic key. */
TEST(config, topic_keys_have_their_broker_key)
{
    size_t count;
    const struct topic_config_key *topic_keys = topic_config_keys(&count);
    for (size_t i = 0; i < count; i++) {
        if (!topic_keys[i].broker_name)
            continue;
        const struct config_key *key = config_key_find(bytes_text(topic_keys[i].broker_name));
        cr_assert_not_null(key, "%s", topic_keys[i].broker_name);
        cr_assert_not_null(key->topic_key, "%s", key->name);
        cr_assert_str_eq(key->topic_key, topic_keys[i].name);
    }
}

/* ---- values ---- */

TEST(config, defaults)
{
    struct reading reading;
    read_text(&reading, "");
    const struct broker_config *config = &reading.config;
    cr_assert_str_empty(errors(&reading), "%s", errors(&reading));
    cr_assert_str_empty(warnings(&reading), "%s", warnings(&reading));
    cr_assert_eq(config->node_id, 1);
    cr_assert_eq(config->num_partitions, 1);
    cr_assert(config->auto_create_topics);
    cr_assert_str_eq(config->log_dir, "/home/ada/.local/share/millrace");
    cr_assert_eq(config->listener_count, 1);
    cr_assert_str_eq(config->listeners[0].name, "PLAINTEXT");
    cr_assert_str_eq(config->listeners[0].host, "127.0.0.1");
    cr_assert_eq(config->listeners[0].port, 9092);
    cr_assert_str_eq(config->listeners[0].advertised_host, "127.0.0.1");
    cr_assert_eq(config->memory_limit, 256 << 20);
    cr_assert_eq(config->frames_bytes_max, 32 << 20);
    cr_assert_eq(config->socket_request_max_bytes, 100 << 20);
    cr_assert_eq(config->topic_defaults.retention_ms, INT64_C(604800000));
    finish(&reading);
}

TEST(config, the_default_directory_of_root_is_in_var)
{
    char *dir = config_default_dir("/root", true);
    cr_assert_str_eq(dir, "/var/lib/millrace");
    mem_free(dir);
    dir = config_default_dir(NULL, false);
    cr_assert_str_eq(dir, "/var/lib/millrace");
    mem_free(dir);
}

TEST(config, values_and_units)
{
    struct reading reading;
    read_text(&reading, "num.partitions=12\nauto.create.topics.enable=FALSE\nnode.id= 7 \n"
                        "log.segment.bytes=64MiB\nconnections.max.idle.ms=5min\n"
                        "memory.limit=1GiB\nlog.dirs=/data/one\nbroker.rack=r1\n"
                        "group.initial.rebalance.delay.ms=0\ndisk=PLAIN\n");
    const struct broker_config *config = &reading.config;
    cr_assert_str_empty(errors(&reading), "%s", errors(&reading));
    cr_assert_eq(config->num_partitions, 12);
    cr_assert_not(config->auto_create_topics);
    cr_assert_eq(config->node_id, 7);
    cr_assert_eq(config->topic_defaults.segment_bytes, 64 << 20);
    cr_assert_eq(config->connections_max_idle_ms, 300000);
    cr_assert_eq(config->memory_limit, 1 << 30);
    cr_assert_str_eq(config->log_dir, "/data/one");
    cr_assert_str_eq(config->rack, "r1");
    cr_assert_eq(config->disk, DISK_CHOICE_PLAIN);
    finish(&reading);
}

TEST(config, computed_values_are_returned)
{
    enum config_source source;
    struct reading reading;
    read_text(&reading, "log.segment.bytes=1GiB\nlog.dir=/data/one\nssl.key.password=secret\n");
    const struct broker_config *config = &reading.config;
    const struct config_key *key = config_key_find(bytes_text("log.segment.bytes"));
    cr_assert_str_eq(broker_config_value(config, key, &source), "1073741824");
    cr_assert_eq(source, CONFIG_FROM_FILE);
    key = config_key_find(bytes_text("num.partitions"));
    cr_assert_str_eq(broker_config_value(config, key, &source), "1");
    cr_assert_eq(source, CONFIG_FROM_DEFAULT);
    key = config_key_find(bytes_text("log.dirs"));
    cr_assert_str_eq(broker_config_value(config, key, &source), "/data/one");
    key = config_key_find(bytes_text("broker.rack"));
    cr_assert_null(broker_config_value(config, key, &source));
    key = config_key_find(bytes_text("ssl.key.password"));
    cr_assert(config_key_sensitive(key));
    finish(&reading);
}

TEST(config, invalid_values)
{
    expect_error("num.partitions=0", "f:1: num.partitions=0: not a whole number from 1 to 100000");
    expect_error("num.partitions=x", "f:1: num.partitions=x: not a whole number");
    expect_error("\nnum.partitions=", "f:2: num.partitions=: not a whole number");
    expect_error("num.partitions=1 2", "f:1: num.partitions=1 2: not");
    expect_error("num.partitions=99999999999999999999", "f:1: num.partitions=");
    expect_error("log.segment.bytes=1QiB", "f:1: log.segment.bytes=1QiB: not a whole number");
    expect_error("connections.max.idle.ms=1fortnight", "f:1: connections.max.idle.ms=");
    expect_error("memory.limit=99999999999GiB", "f:1: memory.limit=");
    expect_error(
        "auto.create.topics.enable=yes", "f:1: auto.create.topics.enable=yes: not true or");
    expect_error("disk=tape", "f:1: disk=tape: not one of auto, io_uring, plain");
    expect_error("log.cleanup.policy=shred", "f:1: log.cleanup.policy=shred: ");
    expect_error("wal.file.bytes=3000000", "f:1: wal.file.bytes=3000000: must be a power of two");
    expect_error("log.dirs=,", "f:1: log.dirs=,: expected a directory");
    expect_error("a=\\u12", "f:1: invalid \\u escape or NUL character");
}

TEST(config, group_values_have_bounds_and_assignors_exist)
{
    expect_error("group.consumer.session.timeout.ms=1000",
        "f:1: group.consumer.session.timeout.ms=1000: must be greater than or equal to "
        "group.consumer.min.session.timeout.ms");
    expect_error("group.consumer.heartbeat.interval.ms=20000",
        "f:1: group.consumer.heartbeat.interval.ms=20000: must be less than or equal to "
        "group.consumer.max.heartbeat.interval.ms");
    expect_error("group.consumer.assignment.interval.ms=20000",
        "f:1: group.consumer.assignment.interval.ms=20000: must be less than or equal to "
        "group.consumer.max.assignment.interval.ms");
    expect_error("group.consumer.min.session.timeout.ms=1\n"
                 "group.consumer.session.timeout.ms=5000\n",
        "default: group.consumer.heartbeat.interval.ms=5000: must be less than "
        "group.consumer.session.timeout.ms");
    expect_error("group.share.max.share.sessions=199",
        "f:1: group.share.max.share.sessions=199: must be greater than or equal to "
        "group.share.max.size");
    expect_error("group.consumer.assignors=uniform,sticky",
        "f:1: group.consumer.assignors=uniform,sticky: there is no assignor sticky, only uniform "
        "and range");
    expect_error("group.consumer.migration.policy=sideways",
        "f:1: group.consumer.migration.policy=sideways: not one of");
}

TEST(config, secrets_are_not_in_messages)
{
    struct reading reading;
    read_text(&reading, "sasl.jaas.config=hush\nssl.keystore.password=hush\n");
    cr_assert(strstr(warnings(&reading), "sasl.jaas.config"));
    cr_assert(!strstr(warnings(&reading), "hush") && !strstr(errors(&reading), "hush"));
    finish(&reading);
}

TEST(config, all_errors_are_reported)
{
    struct reading reading;
    read_text(&reading, "num.partitions=0\nnode.di=1\ndisk=tape\n");
    cr_assert(strstr(errors(&reading), "f:1:") && strstr(errors(&reading), "f:2:") &&
              strstr(errors(&reading), "f:3:"));
    finish(&reading);
}

static void expect_warning(const char *text, const char *expected)
{
    struct reading reading;
    read_text(&reading, text);
    cr_assert_str_empty(errors(&reading), "for '%s': %s", text, errors(&reading));
    cr_assert(strstr(warnings(&reading), expected), "for '%s' the warning is '%s', not '%s'", text,
        warnings(&reading), expected);
    finish(&reading);
}

TEST(config, misspelt_keys)
{
    expect_error(
        "num.partition=3", "f:1: unknown key 'num.partition'; did you mean num.partitions?\n");
    expect_error("auto.create.topic.enable=true",
        "f:1: unknown key 'auto.create.topic.enable'; did you mean auto.create.topics.enable?\n");
    expect_error("NUM_PARTITIONS=3", "f:1: unknown key 'NUM_PARTITIONS'; did you mean num.part");
    expect_error("advertisedListeners=x", "f:1: unknown key 'advertisedListeners'; did you mean");
    expect_error("log.dris=/d", "f:1: unknown key 'log.dris'; did you mean log.dirs?");
    expect_error("listener.name.a.max.conections=3",
        "f:1: unknown key 'listener.name.a.max.conections'; did you mean "
        "listener.name.a.max.connections?\n");
}

/* Unknown keys are only warnings, as in Kafka: they may belong to plugins or to topics. */
TEST(config, keys_of_other_programs)
{
    expect_warning("my.plugin.setting=1", "f:1: unknown key 'my.plugin.setting', ignored\n");
    expect_warning("\nstrimzi.authorization.x=1", "f:2: unknown key 'strimzi.authorization.x'");
    expect_warning("prometheus.metrics.reporter.listener.enable=true", "unknown key 'prometheus.");
    expect_warning("qwertyuiop=1", "f:1: unknown key 'qwertyuiop', ignored");
    expect_warning("=1", "f:1: unknown key '', ignored");
    expect_warning("listener.name.a.b.c=1", "f:1: unknown key 'listener.name.a.b.c', ignored");
    expect_warning("retention.ms=1000", "f:1: retention.ms is a key of topics and is ignored; the "
                                        "key of the broker is log.retention.ms\n");
    expect_fine("log4j.rootLogger=INFO\nconfluent.metrics.reporter.x=1\nrsm.config.x=1\n");
}

TEST(config, keys_of_kafka_3)
{
    expect_warning("controlled.shutdown.max.retries=3\ncontrolled.shutdown.retry.backoff.ms=5000\n"
                   "zookeeper.sync.time.ms=2000\nmetadata.log.segment.min.bytes=8388608\n"
                   "zookeeper.metadata.migration.min.batch.size=200\n",
        "without effect here: controlled.shutdown.max.retries, ");
}

TEST(config, nearest_key)
{
    cr_assert_str_eq(config_key_nearest(bytes_text("listeners"))->name, "listeners");
    cr_assert_str_eq(config_key_nearest(bytes_text("lsiteners"))->name, "listeners");
    cr_assert_null(config_key_nearest(bytes_text("dsk")));
    cr_assert_null(config_key_nearest(bytes_text("log")));
    cr_assert_null(config_key_nearest(bytes_text("log.policy")));
    cr_assert_null(config_key_nearest(bytes_of("", 0)));
}

/* ---- values that would delete data ---- */

TEST(config, a_retention_of_0_is_refused)
{
    static const char why[] = "=0: would delete every record; -1 keeps records for ever\n";
    char expected[200];
    (void)snprintf(expected, sizeof(expected), "f:1: log.retention.ms%s", why);
    expect_error("log.retention.ms=0", expected);
    expect_error("log.retention.ms=0 d", "f:1: log.retention.ms=0 d: would delete every record");
    (void)snprintf(expected, sizeof(expected), "f:1: log.retention.minutes%s", why);
    expect_error("log.retention.minutes=0\nlog.retention.hours=5", expected);
    (void)snprintf(expected, sizeof(expected), "f:1: log.retention.hours%s", why);
    expect_error("log.retention.hours=0", expected);
    expect_fine("log.retention.hours=0\nlog.retention.ms=5\n");
    expect_fine("log.retention.hours=0\nlog.retention.minutes=-1\n");
}

TEST(config, a_negative_retention_keeps_records)
{
    static const char *const texts[] = { "log.retention.ms=-2", "log.retention.minutes=-2",
        "log.retention.hours=-2", "log.retention.ms=-1\nlog.retention.hours=1" };
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        struct reading reading;
        read_text(&reading, texts[i]);
        cr_assert_str_empty(errors(&reading), "%s", errors(&reading));
        cr_assert_eq(reading.config.topic_defaults.retention_ms, -1);
        finish(&reading);
    }
}

/* ---- order of keys and sources ---- */

TEST(config, milliseconds_win_over_minutes_and_hours)
{
    struct reading reading;
    read_text(&reading, "log.retention.hours=2\n");
    cr_assert_eq(reading.config.topic_defaults.retention_ms, 2 * 3600000);
    finish(&reading);
    read_text(&reading, "log.retention.minutes=3\nlog.retention.hours=2\n");
    cr_assert_eq(reading.config.topic_defaults.retention_ms, 3 * 60000);
    finish(&reading);
    read_text(&reading, "log.retention.ms=4\nlog.retention.minutes=3\nlog.retention.hours=2\n");
    cr_assert_eq(reading.config.topic_defaults.retention_ms, 4);
    finish(&reading);
    read_text(&reading, "log.retention.hours=-1\nlog.roll.hours=1\n");
    cr_assert_eq(reading.config.topic_defaults.retention_ms, -1);
    cr_assert_eq(reading.config.topic_defaults.segment_ms, 3600000);
    finish(&reading);
}

TEST(config, later_sources_win)
{
    const char *const environment[] = { "PATH=/bin", "KAFKA_NUM_PARTITIONS=2",
        "KAFKA_BROKER_RACK=env", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A:PLAINTEXT",
        "KAFKA_OPTS=-Xmx1G", "KAFKA_HEAP_OPTS=-Xmx1G", "KAFKA_JVM_PERFORMANCE_OPTS=x",
        "KAFKA_LOG4J_LOGGERS=x", "KAFKA_SERVICE_HOST=10.0.0.1",
        "KAFKA_PORT_9092_TCP=tcp://10.0.0.1:9092", NULL };
    struct reading reading;
    start(&reading);
    struct broker_config *config = &reading.config;
    broker_config_set_properties(config, "f",
        bytes_text("num.partitions=1\nbroker.rack=file\nnode.id=3\n"), &reading.report);
    broker_config_set_environment(config, environment, &reading.report);
    broker_config_set_option(config, "broker.rack=option", &reading.report);
    broker_config_set_option(config, "listeners=A://localhost:0", &reading.report);
    broker_config_finish(config, &machine, &reading.report);
    cr_assert_eq(reading.report.errors.len, 0, "%.*s", (int)reading.report.errors.len,
        (const char *)reading.report.errors.data);
    cr_assert_eq(config->node_id, 3);
    cr_assert_eq(config->num_partitions, 2);
    cr_assert_eq(reading.report.warnings.len, 0, "%.*s", (int)reading.report.warnings.len,
        (const char *)reading.report.warnings.data);
    cr_assert_str_eq(config->rack, "option");
    cr_assert_str_eq(config->listeners[0].name, "A");
    finish(&reading);
}

/* As in Kafka's container image, ___ in a name stands for a dash, __ for an underscore, and _ for a
 * dot. An unknown variable is a warning, a misspelt key is an error. */
TEST(config, environment_variables)
{
    const char *const strange[] = { "KAFKA_CONFLUENT_A___B__C_D=1", "KAFKA_BROKERS_OF_MY_APP=x",
        "KAFKA_MESSAGE_MAX_BYTES_APP=1", NULL };
    const char *const typo[] = { "KAFKA_NUM_PARTITION=1", NULL };
    struct reading reading;
    start(&reading);
    broker_config_set_environment(&reading.config, strange, &reading.report);
    cr_assert_eq(reading.report.errors.len, 0);
    broker_config_finish(&reading.config, &machine, &reading.report);
    out_bytes(&reading.report.warnings, "", 1);
    cr_assert(strstr(warnings(&reading), "KAFKA_BROKERS_OF_MY_APP"));
    cr_assert(strstr(warnings(&reading), "confluent.a-b_c.d"), "%s", warnings(&reading));
    finish(&reading);
    start(&reading);
    broker_config_set_environment(&reading.config, typo, &reading.report);
    cr_assert_gt(reading.report.errors.len, 0);
    finish(&reading);
}

TEST(config, options)
{
    static const char *const wrong[] = { "num.partitions", "=1", "" };
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        struct reading reading;
        start(&reading);
        broker_config_set_option(&reading.config, wrong[i], &reading.report);
        cr_assert_gt(reading.report.errors.len, 0, "%s", wrong[i]);
        finish(&reading);
    }
}

/* ---- keys without effect ---- */

TEST(config, ignored_keys_are_named_in_one_warning)
{
    struct reading reading;
    read_text(&reading, "num.network.threads=3\nnum.io.threads=8\nnum.partitions=2\n"
                        "log4j.logger=x\n");
    cr_assert_str_eq(warnings(&reading),
        "without effect here: num.io.threads, num.network.threads, log4j.logger\n");
    finish(&reading);
}

TEST(config, authorizer)
{
    struct reading reading;
    read_text(&reading, "authorizer.class.name=" CONFIG_STANDARD_AUTHORIZER "\n"
                        "super.users=User:CN=ada,O=x;User:bob\n"
                        "allow.everyone.if.no.acl.found=true\n");
    cr_assert_str_empty(errors(&reading), "%s", errors(&reading));
    cr_assert_str_empty(warnings(&reading), "%s", warnings(&reading));
    cr_assert_str_eq(reading.config.authorizer, CONFIG_STANDARD_AUTHORIZER);
    cr_assert_str_eq(reading.config.super_users, "User:CN=ada,O=x;User:bob");
    cr_assert(reading.config.allow_everyone);
    finish(&reading);
    read_text(&reading, "super.users=User:ada\n");
    cr_assert_str_eq(warnings(&reading),
        "f:1: super.users has no effect without "
        "authorizer.class.name: every client has all permissions\n");
    cr_assert_null(reading.config.authorizer);
    finish(&reading);
}

TEST(config, security_keys_are_refused)
{
    expect_error("authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
        "f:1: authorizer.class.name=kafka.security.authorizer.AclAuthorizer: refused.");
    expect_error("authorizer.class.name=" CONFIG_STANDARD_AUTHORIZER "\nsuper.users=User:ada;bob",
        "f:2: super.users=User:ada;bob: expected users of the form User:NAME");
    expect_error(
        "create.topic.policy.class.name=my.Policy", "f:1: create.topic.policy.class.name=");
    expect_error("config.providers=file\nbroker.rack=${file:/etc/rack:name}",
        "f:2: broker.rack=${file:/etc/rack:name}: config.providers are Java classes");
    expect_fine("ssl.client.auth=none\nauthorizer.class.name=\n");
}

/* ---- listeners ---- */

TEST(config, several_listeners)
{
    struct reading reading;
    read_text(&reading,
        "listeners=PLAINTEXT://127.0.0.1:9092, inside://:9093,SIX://[::1]:9094,Q://::1:9095\n"
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INSIDE:PLAINTEXT,SIX:plaintext,"
        "Q:PLAINTEXT\n"
        "advertised.listeners=PLAINTEXT://broker.example:19092,INSIDE://:29093\n"
        "listener.name.inside.max.connections=5\n");
    const struct listener_config *listeners = reading.config.listeners;
    cr_assert_str_empty(errors(&reading), "%s", errors(&reading));
    cr_assert_str_empty(warnings(&reading), "%s", warnings(&reading));
    cr_assert_eq(reading.config.listener_count, 4);
    cr_assert_str_eq(listeners[0].advertised_host, "broker.example");
    cr_assert_eq(listeners[0].advertised_port, 19092);
    cr_assert_str_eq(listeners[1].name, "INSIDE");
    cr_assert_str_eq(listeners[1].host, "");
    cr_assert_null(listeners[1].advertised_host);
    cr_assert_eq(listeners[1].advertised_port, 29093);
    cr_assert_eq(listeners[1].connections_max, 5);
    cr_assert_str_eq(listeners[2].host, "::1");
    cr_assert_str_eq(listeners[2].advertised_host, "::1");
    cr_assert_eq(listeners[2].connections_max, INT32_MAX);
    cr_assert_str_eq(listeners[3].host, "::1");
    cr_assert_eq(listeners[3].port, 9095);
    finish(&reading);
}

TEST(config, wildcard_addresses_are_not_advertised)
{
    struct reading reading;
    read_text(&reading, "listeners=PLAINTEXT://0.0.0.0:9092\n");
    cr_assert_null(reading.config.listeners[0].advertised_host);
    finish(&reading);
    expect_error("advertised.listeners=PLAINTEXT://0.0.0.0:9092", "f:1: advertised.listeners=");
    expect_error("advertised.listeners=PLAINTEXT://[::]:9092", "f:1: advertised.listeners=");
}

TEST(config, invalid_listeners)
{
    expect_error("listeners=", "f:1: listeners=: no listener for clients");
    expect_error("listeners=127.0.0.1:9092", "f:1: listeners=");
    expect_error("listeners=PLAINTEXT://h", "f:1: listeners=");
    expect_error("listeners=PLAINTEXT://h:65536", "f:1: listeners=");
    expect_error("listeners=PLAINTEXT://h:-1", "f:1: listeners=");
    expect_error("listeners=PLAINTEXT://h/x:1", "f:1: listeners=");
    expect_error("listeners=://h:1", "f:1: listeners=");
    expect_error("listeners=PLAINTEXT://h:1,plaintext://h:2", "f:1: listeners=");
    expect_error(
        "listeners=A://h:1,B://h:1\nlistener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT",
        "f:1: listeners=");
    expect_error(
        "listeners=MINE://h:1", "f:1: listeners=MINE://h:1: unknown protocol of listener MINE");
    expect_error("listener.security.protocol.map=A:TLS", "f:1: listener.security.protocol.map=");
    expect_error("advertised.listeners=OTHER://h:1", "f:1: advertised.listeners=");
    expect_error("max.connections.per.ip.overrides=h", "f:1: max.connections.per.ip.overrides=h");
}

#define SASL  "listeners=SASL_PLAINTEXT://h:1\n"
#define PLAIN "listener.name.sasl_plaintext.plain.sasl.jaas.config="

TEST(config, invalid_logins)
{
    static const char needs[] = "which is not implemented; set sasl.enabled.mechanisms to PLAIN, ";
    struct reading reading;
    read_text(&reading, SASL); /* the default is GSSAPI, as in Kafka */
    cr_assert(strstr(errors(&reading), "listener SASL_PLAINTEXT needs the mechanism GSSAPI, "));
    cr_assert(strstr(errors(&reading), needs));
    finish(&reading);
    expect_error(SASL "sasl.enabled.mechanisms=", "f:2: sasl.enabled.mechanisms=: listener SASL_");
    expect_error(SASL "sasl.enabled.mechanisms=PLAIN", "listener SASL_PLAINTEXT: PLAIN has no use");
    expect_error(SASL "sasl.enabled.mechanisms=PLAIN\n" PLAIN "x.PlainLoginModule user_a=hush",
        "f:3: " PLAIN "(hidden): expected MODULE required user_NAME=");
    expect_error(SASL "sasl.enabled.mechanisms=PLAIN\n" PLAIN "x.Other required user_a=hush",
        "f:3: " PLAIN "(hidden): only org.apache.kafka.common.security.plain.PlainLoginModule");
    expect_error(SASL "sasl.enabled.mechanisms=PLAIN\n" PLAIN "PlainLoginModule required user_a=b\n"
                      "listener.name.sasl_plaintext.plain.sasl.server.callback.handler.class=x.Y",
        "f:4: listener.name.sasl_plaintext.plain.sasl.server.callback.handler.class=x.Y: this is");
}

#define OAUTH SASL "sasl.enabled.mechanisms=OAUTHBEARER\n"
#define OWN   "listener.name.sasl_plaintext.oauthbearer."
#define KEYS  "sasl.oauthbearer.jwks.endpoint.url="

/* Test that a configuration is refused with a message that contains `text`. */
static void expect_refusal(const char *properties, const char *text)
{
    struct reading reading;
    read_text(&reading, properties);
    cr_assert(strstr(errors(&reading), text), "%s: %s", properties, errors(&reading));
    finish(&reading);
}

/* Without keys, tokens could not be verified. Kafka accepts unsigned tokens by default. */
TEST(config, tokens_need_keys)
{
    static const char no_keys[] =
        "listener SASL_PLAINTEXT: OAUTHBEARER has no keys to verify tokens: set "
        "sasl.oauthbearer.jwks.endpoint.url";
    static const char class[] = OWN "sasl.server.callback.handler.class="
                                    "org.apache.kafka.common.security.oauthbearer.";
    char text[600];
    expect_refusal(OAUTH, no_keys);
    expect_refusal(OAUTH KEYS, no_keys);
    expect_refusal(OAUTH OWN "sasl.jaas.config=x.OAuthBearerLoginModule required;", no_keys);
    static const char *const urls[] = { "/keys", "file:keys", "file://host", "ftp://x/y", "jar:x" };
    for (size_t i = 0; i < ARRAY_COUNT(urls); i++) {
        (void)snprintf(text, sizeof(text), OAUTH KEYS "%s", urls[i]);
        expect_refusal(text, "expected https://HOST/PATH, http://HOST/PATH or file:///PATH");
    }
    (void)snprintf(text, sizeof(text), OAUTH KEYS "file:/k\n%sinternals.unsecured.%s", class,
        "OAuthBearerUnsecuredValidatorCallbackHandler");
    expect_refusal(text, "always verifies signatures");
    expect_refusal(OAUTH KEYS "file:/k\nsasl.oauthbearer.jwt.validator.class=x.ClientJwtValidator",
        "always verifies signatures");
    expect_refusal(OAUTH KEYS "file:/k\n" OWN "sasl.jaas.config=x.PlainLoginModule required;",
        "OAuthBearerLoginModule");
}

/* The keys of a server.properties for Kafka. */
TEST(config, tokens_of_a_listener)
{
    struct reading reading;
    read_text(&reading, OAUTH OWN
        "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule "
        "required;\n" OWN "sasl.server.callback.handler.class="
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler\n"
        "listener.name.sasl_plaintext." KEYS "file:///etc/my%20keys.json\n" KEYS "https://x/y\n"
        "sasl.oauthbearer.expected.audience=kafka, other\n"
        "sasl.oauthbearer.expected.issuer=https://id.example\n"
        "sasl.oauthbearer.sub.claim.name=email\n" OWN "connections.max.reauth.ms=7\n");
    cr_assert_str_empty(errors(&reading), "%s", errors(&reading));
    const struct listener_config *listener = reading.config.listeners;
    const struct oauth_config *oauth = &listener->oauth;
    cr_assert(listener->logins[SASL_OAUTHBEARER].enabled);
    cr_assert_eq(listener->logins[SASL_OAUTHBEARER].session_ms, 7);
    cr_assert_str_eq(oauth->keys_path, "/etc/my keys.json");
    cr_assert_eq(oauth->audiences.count, 2);
    cr_assert_str_eq(oauth->audiences.items[1], "other");
    cr_assert_str_eq(oauth->issuer, "https://id.example");
    cr_assert_str_eq(oauth->subject_claim, "email");
    cr_assert_str_eq(oauth->scope_claim, "scope");
    cr_assert_eq(oauth->clock_skew_s, 30);
    cr_assert(strstr(warnings(&reading), "OAUTHBEARER without TLS sends tokens in clear text"));
    cr_assert_not(strstr(warnings(&reading), "of any issuer"));
    cr_assert_not(strstr(warnings(&reading), "effect"), "%s", warnings(&reading));
    finish(&reading);
}

/* The later source wins, and other listeners have other users. */
TEST(config, logins_of_a_listener)
{
    struct reading reading;
    read_text(&reading,
        "listeners=A://:1,B://"
        ":2\nlistener.security.protocol.map=A:SASL_PLAINTEXT,B:SASL_PLAINTEXT\n"
        "listener.name.a.sasl.enabled.mechanisms=PLAIN\nsasl.enabled.mechanisms=SCRAM-SHA-512\n"
        "listener.name.a.plain.sasl.jaas.config=x.PlainLoginModule required user_a=hush;\n"
        "listener.name.a.plain.sasl.jaas.config=x.PlainLoginModule required username=b user_c=d;\n"
        "listener.name.b.connections.max.reauth.ms=7\nconnections.max.reauth.ms=8\n"
        "sasl.mechanism.inter.broker.protocol=PLAIN\n");
    cr_assert_str_empty(errors(&reading), "%s", errors(&reading));
    const struct listener_config *a = &reading.config.listeners[0], *b = a + 1;
    cr_assert(a->logins[SASL_PLAIN].enabled && !a->logins[SASL_SCRAM_SHA_512].enabled);
    cr_assert(!b->logins[SASL_PLAIN].enabled && b->logins[SASL_SCRAM_SHA_512].enabled);
    cr_assert_eq(a->logins[SASL_PLAIN].session_ms, 8);
    cr_assert_eq(b->logins[SASL_SCRAM_SHA_512].session_ms, 7);
    cr_assert_eq(a->logins[SASL_PLAIN].user_count, 1);
    cr_assert_str_eq(a->logins[SASL_PLAIN].users[0].name, "c");
    cr_assert(strstr(warnings(&reading), "listener A: PLAIN without TLS sends passwords in clear"));
    cr_assert(!strstr(warnings(&reading), "hush"));
    finish(&reading);
}

/* Tests the server.properties that comes with Kafka 4.3, and a file that uses TLS only for the
 * controller. */
TEST(config, server_properties_of_kafka)
{
    struct reading reading;
    read_text(&reading,
        "process.roles=broker,controller\nnode.id=1\n"
        "controller.quorum.bootstrap.servers=localhost:9093\n"
        "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ninter.broker.listener.name=PLAINTEXT\n"
        "advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\n"
        "controller.listener.names=CONTROLLER\n"
        "listener.security.protocol.map=CONTROLLER:SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,"
        "SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL\n"
        "num.network.threads=3\nnum.io.threads=8\nsocket.send.buffer.bytes=102400\n"
        "socket.receive.buffer.bytes=102400\nsocket.request.max.bytes=104857600\n"
        "log.dirs=/tmp/kraft-combined-logs\nnum.partitions=1\n"
        "num.recovery.threads.per.data.dir=1\noffsets.topic.replication.factor=1\n"
        "share.coordinator.state.topic.replication.factor=1\n"
        "share.coordinator.state.topic.min.isr=1\n"
        "transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n"
        "#log.flush.interval.messages=10000\nlog.retention.hours=168\n"
        "log.segment.bytes=1073741824\nlog.retention.check.interval.ms=300000\n");
    cr_assert_str_empty(errors(&reading), "%s", errors(&reading));
    cr_assert_eq(reading.config.listener_count, 1);
    cr_assert_str_eq(reading.config.listeners[0].advertised_host, "localhost");
    cr_assert(strstr(warnings(&reading), "controller.quorum.bootstrap.servers"));
    finish(&reading);
}

TEST(config, the_configuration_of_a_controller_is_refused)
{
    expect_error("process.roles=controller\nlisteners=C://:1\ncontroller.listener.names=C",
        "f:1: process.roles=controller");
    expect_error("process.roles=baker", "f:1: process.roles=baker");
    expect_error("node.id=1\nbroker.id=2", "f:2: broker.id=2: differs from node.id=1");
    expect_fine("broker.id=2");
}

static void expect_control_socket(const char *text, const char *expected)
{
    struct reading reading;
    read_text(&reading, text);
    char *path = broker_config_control_socket(&reading.config);
    cr_assert_str_eq(path ? path : "none", expected);
    mem_free(path);
    finish(&reading);
}

TEST(config, data_in_memory_have_no_control_socket_of_their_own)
{
    expect_control_socket("log.dirs=/a", "/a/control.sock");
    expect_control_socket("log.dirs=/a\ncontrol.socket=/b", "/b");
    expect_control_socket("log.dirs=:memory:", "none");
    expect_control_socket("log.dirs=:memory:\ncontrol.socket=/b", "/b");
}

TEST(config, the_first_of_several_directories_is_used)
{
    struct reading reading;
    read_text(&reading, "log.dirs=/a, /b,/c\nlog.dir=/d\n");
    cr_assert_str_eq(reading.config.log_dir, "/a");
    cr_assert(strstr(warnings(&reading), "only the first of 3 directories"));
    finish(&reading);
}

TEST(config, memory_limit_is_divided)
{
    struct broker_config config;
    struct config_report report = { 0 };
    struct config_machine small = { .home = "/h", .memory_available = 300 << 20 };
    broker_config_init(&config);
    broker_config_finish(&config, &small, &report);
    cr_assert_eq(config.memory_limit, 150 << 20);
    broker_config_done(&config);
    small.memory_available = 10 << 20;
    broker_config_init(&config);
    broker_config_finish(&config, &small, &report);
    cr_assert_eq(config.memory_limit, 64 << 20);
    broker_config_done(&config);
    config_report_done(&report);
}

static const char *in_force(const struct reading *reading, const char *name)
{
    return broker_config_value(&reading->config, config_key_find(bytes_text(name)), NULL);
}

TEST(config, the_ring_fits_message_max_bytes_if_memory_allows)
{
    static const struct {
        const char *text;
        int64_t ring;
    } cases[] = {
        { "", 16 << 20 },
        { "message.max.bytes=6000000\n", 32 << 20 },
        { "message.max.bytes=104857600\n", 32 << 20 },
        { "message.max.bytes=104857600\nmemory.limit=4GiB\n", 512 << 20 },
        { "message.max.bytes=104857600\nwal.file.bytes=1048576\n", 1 << 20 },
        { "log.dirs=:memory:\n", 4 << 20 },
        { "log.dirs=:memory:\nmessage.max.bytes=100000\n", 1 << 20 },
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct reading reading;
        read_text(&reading, cases[i].text);
        cr_assert_eq(reading.config.wal_file_bytes, cases[i].ring, "%s", cases[i].text);
        finish(&reading);
    }
}

TEST(config, values_reduced_to_memory_limit_are_reported)
{
    struct reading reading;
    read_text(&reading, "memory.limit=64MiB\nsocket.request.max.bytes=104857600\n");
    cr_assert_eq(reading.config.socket_request_max_bytes, 28 << 20);
    cr_assert_str_eq(in_force(&reading, "socket.request.max.bytes"), "29360128");
    cr_assert(
        strstr(warnings(&reading), "f:2: socket.request.max.bytes=104857600: reduced to 29360128"));
    cr_assert_not(
        strstr(warnings(&reading), "fetch.max.bytes"), "values that were not set cause no warning");
    cr_assert_eq(reading.config.fetch_max_bytes, 16 << 20);
    cr_assert_str_eq(in_force(&reading, "fetch.max.bytes"), "16777216");
    finish(&reading);
    read_text(&reading, "socket.request.max.bytes=104857600\n");
    cr_assert_str_eq(in_force(&reading, "socket.request.max.bytes"), "104857600");
    cr_assert_str_empty(warnings(&reading), "%s", warnings(&reading));
    finish(&reading);
}

TEST(config, dynamic_keys)
{
    size_t count, dynamic = 0;
    const struct config_key *keys = config_keys(&count);
    for (size_t i = 0; i < count; i++) {
        dynamic += config_key_dynamic(&keys[i]);
        cr_assert(!keys[i].topic_key || config_key_dynamic(&keys[i]), "%s", keys[i].name);
    }
    /* If the list of dynamic keys contains a misspelt name, the count is lower. */
    cr_assert_eq(dynamic, 44 + 29, "%zu", dynamic);
}

TEST(config, values_of_a_listener)
{
    struct reading reading;
    read_text(&reading, "listeners=A://h:1,B://h:2\n"
                        "listener.security.protocol.map=A:SSL,B:SASL_SSL\n"
                        "ssl.client.auth=required\nssl.key.password=one\n"
                        "listener.name.a.ssl.key.password=two\n"
                        "listener.name.a.ssl.key.password=three\n");
    const struct broker_config *config = &reading.config;
    const struct listener_config *a = &config->listeners[0], *b = &config->listeners[1];
    cr_assert(a->tls && !a->sasl && b->tls && b->sasl);
    cr_assert_str_eq(broker_config_listener_value(config, a, "ssl.key.password"), "three");
    cr_assert_str_eq(broker_config_listener_value(config, b, "ssl.key.password"), "one");
    cr_assert_str_eq(broker_config_listener_value(config, a, "ssl.client.auth"), "required");
    cr_assert_null(broker_config_listener_own_value(config, a, "ssl.client.auth"));
    cr_assert_str_empty(warnings(&reading), "%s", warnings(&reading));
    finish(&reading);
}

TEST(config, log_cleaner_keys)
{
    struct reading reading;
    read_text(&reading, "log.cleaner.enable=false\nlog.cleaner.backoff.ms=7\n"
                        "log.cleaner.dedupe.buffer.size=2000000\n"
                        "log.cleaner.io.max.bytes.per.second=1.5e6\n");
    cr_assert_str_eq(errors(&reading), "");
    cr_assert_str_eq(warnings(&reading), "");
    cr_assert_not(reading.config.cleaner_enable);
    cr_assert_eq(reading.config.cleaner_backoff_ms, 7);
    cr_assert_eq(reading.config.cleaner_dedupe_bytes, 2000000);
    cr_assert_float_eq(reading.config.cleaner_bytes_per_second, 1.5e6, 0.1);
    finish(&reading);
    expect_error("log.cleaner.io.max.bytes.per.second=fast",
        "f:1: log.cleaner.io.max.bytes.per.second=fast");
}

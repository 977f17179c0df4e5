/* See command.h. This file has the options and their checks. */
#include "tools/bench/command.h"

#include <inttypes.h>
#include <sys/resource.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "tools/bench/bench.h"
#include "tools/bench/properties.h"
#include "tools/bench/sasl.h"
#include "tools/bench/tls.h"

enum {
    SIZE_MAX_BYTES = 64 << 20,
    TIME_MAX_S = 7 * 24 * 3600,
    DURATION_DEFAULT_S = 10,
    PENDING_MAX = 10 * 1000 * 1000, /* requests in flight on all connections */
    SPARE_DESCRIPTORS = 16,
    TOPIC_LEN_MAX = 249,
};
#define COUNT_MAX INT64_C(1000000000000000)

#define FIELD(member) offsetof(struct bench_settings, member)
static const struct option bench_options[] = {
    { 'b', "bootstrap-server", "HOST:PORT",
        "brokers to ask first, with commas between them\n(default: that of the file, or "
        "127.0.0.1:9092)",
        NULL, OPTION_TEXT, FIELD(bootstrap), 0, 0 },
    { 0, "command-config", "FILE", "address, TLS and login, as for `millrace consume`", NULL,
        OPTION_TEXT, FIELD(command_config), 0, 0 },
    { 0, "profile", "NAME", "the same with ~/.config/millrace/NAME.properties", NULL, OPTION_TEXT,
        FIELD(profile), 0, 0 },
    { 't', "topic", "TOPIC",
        "use this topic and keep it; create it if necessary\n(default: a temporary topic)", NULL,
        OPTION_TEXT, FIELD(topic), 0, 0 },
    { 'p', "partitions", "N", "partitions of a new topic (default: 1)", NULL, OPTION_INTEGER,
        FIELD(partitions), 1, 100000 },
    { 0, "replication-factor", "N", "replicas of a new topic (default: the broker's)", NULL,
        OPTION_INTEGER, FIELD(replication_factor), 1, INT16_MAX },
    { 'c', "config", "KEY=VALUE", "a setting of a new topic; may be repeated", NULL, OPTION_TEXTS,
        FIELD(configs), 0, 0 },
    { 0, "connections", "N", "producing connections, at least one per leader", "1", OPTION_INTEGER,
        FIELD(connections), 1, 50000 },
    { 0, "consumers", "N", "consuming connections per leader, at most one per\npartition", "1",
        OPTION_INTEGER, FIELD(consumers), 1, 10000 },
    { 's', "record-size", "BYTES", "size of a value, at least 16", "1000", OPTION_INTEGER,
        FIELD(record_size), STAMP_SIZE, SIZE_MAX_BYTES },
    { 0, "batch-size", "BYTES", "limit for a batch; 0: one record each", "65536", OPTION_INTEGER,
        FIELD(batch_size), 0, SIZE_MAX_BYTES },
    { 0, "keys", "N", "give the records one of N keys (default: no key)", NULL, OPTION_INTEGER,
        FIELD(keys), 1, COUNT_MAX },
    { 0, "acks", "ACKS", "0, 1 or all", "all", OPTION_TEXT, FIELD(acks), 0, 0 },
    { 0, "in-flight", "N", "unanswered requests per connection", "5", OPTION_INTEGER,
        FIELD(in_flight), 1, 10000 },
    { 0, "fetch-size", "BYTES", "limit per partition and fetch", "1048576", OPTION_INTEGER,
        FIELD(fetch_size), 1, 16 << 20 },
    { 'r', "rate", "N", "records per second (default: as many as possible)", NULL, OPTION_INTEGER,
        FIELD(rate), 1, 1000000000 },
    { 'd', "duration", "SECONDS", "measure for this time (default: 10; consume: to\nthe end)", NULL,
        OPTION_INTEGER, FIELD(duration_s), 1, TIME_MAX_S },
    { 'n', "records", "N", "end after N records instead", NULL, OPTION_INTEGER, FIELD(records), 1,
        COUNT_MAX },
    { 0, "bytes", "BYTES", "end after so many bytes of batches instead", NULL, OPTION_INTEGER,
        FIELD(bytes), 1, COUNT_MAX },
    { 0, "warm-up", "SECONDS", "leave the first seconds out of the figures", "0", OPTION_INTEGER,
        FIELD(warm_up_s), 0, TIME_MAX_S },
    { 0, "interval", "SECONDS", "period of the live line, and of the intervals in\nJSON", "1",
        OPTION_INTEGER, FIELD(interval_s), 1, TIME_MAX_S },
    { 0, "verify", NULL, "check the checksum and the records of each batch", NULL, OPTION_SWITCH,
        FIELD(verify), 0, 0 },
    { 0, "broker-pid", "PID", "also measure the CPU time of this local process", NULL,
        OPTION_INTEGER, FIELD(broker_pid), 1, 1 << 22 },
    { 'X', "property", "KEY=VALUE",
        "security.protocol, sasl.mechanism, sasl.username,\nsasl.password, ssl.ca.*, "
        "ssl.certificate.*,\nssl.key.*, ssl.keystore.* or\n"
        "ssl.endpoint.identification.algorithm, as in\nlibrdkafka; may be repeated",
        NULL, OPTION_TEXTS, FIELD(properties), 0, 0 },
    { 0, "timeout", "SECONDS", "limit for each response", "30", OPTION_INTEGER, FIELD(timeout_s), 1,
        3600 },
    { 0, "json", NULL, "print JSON, with the figures of each interval", NULL, OPTION_SWITCH,
        FIELD(json), 0, 0 },
    { 0 },
};
#undef FIELD

static bool read_mode(struct bench *bench)
{
    const struct bench_settings *settings = bench->settings;
    const struct texts *arguments = &settings->settings.arguments;
    const char *mode = arguments->count ? arguments->items[0] : "produce", *acks = settings->acks;
    bench->produces = strcmp(mode, "produce") == 0 || strcmp(mode, "both") == 0;
    bench->consumes = strcmp(mode, "consume") == 0 || strcmp(mode, "both") == 0;
    if (!bench->produces && !bench->consumes)
        return bench_fail(
            bench, EXIT_USAGE, "the mode is produce, consume or both, not '%s'", mode);
    if (strcmp(acks, "all") == 0 || strcmp(acks, "-1") == 0)
        bench->acks = -1;
    else if (strcmp(acks, "1") == 0)
        bench->acks = 1;
    else if (strcmp(acks, "0") != 0)
        return bench_fail(bench, EXIT_USAGE, "--acks is 0, 1 or all, not '%s'", acks);
    if (!bench->produces && !settings->topic)
        return bench_fail(bench, EXIT_USAGE, "consume needs --topic");
    if (!bench->produces && (settings->rate || settings->keys))
        return bench_fail(bench, EXIT_USAGE, "--rate and --keys do not apply to consume");
    if (!bench->consumes && settings->verify && !settings->json)
        return bench_fail(bench, EXIT_USAGE,
            "produce reads no records; use --verify with consume or both, or add --json to get "
            "the checksum");
    if (!!settings->duration_s + !!settings->records + !!settings->bytes > 1)
        return bench_fail(bench, EXIT_USAGE, "give only one of --duration, --records and --bytes");
    return true;
}

static bool check_cluster(struct bench *bench)
{
    for (const char *rest = bench->bootstrap, *port; rest;) {
        size_t len = strcspn(rest, ",");
        char *address = mem_strndup(rest, len), *host = address_split(address, &port);
        bool valid = host != NULL;
        mem_free(host);
        mem_free(address);
        if (!valid)
            return bench_fail(bench, EXIT_USAGE, "-b needs HOST:PORT, not '%.*s'", (int)len, rest);
        rest = rest[len] ? rest + len + 1 : NULL;
    }
    return true;
}

static bool check_topic(struct bench *bench)
{
    const struct bench_settings *settings = bench->settings;
    if (settings->topic && (!*settings->topic || strlen(settings->topic) > TOPIC_LEN_MAX))
        return bench_fail(bench, EXIT_USAGE, "--topic needs 1 to %d characters", TOPIC_LEN_MAX);
    for (size_t i = 0; i < settings->configs.count; i++) {
        const char *text = settings->configs.items[i];
        if (text[0] == '=' || !strchr(text, '=') || strlen(text) > CODEC_STRING_LEN_MAX)
            return bench_fail(bench, EXIT_USAGE, "--config needs KEY=VALUE, not '%.80s'", text);
    }
    return true;
}

/* Raise the limit of open files, and find the broker's clock. */
static bool check_resources(struct bench *bench)
{
    const struct bench_settings *settings = bench->settings;
    int64_t needed = (bench->produces ? settings->connections : 0) +
                     (bench->consumes ? settings->consumers : 0) + SPARE_DESCRIPTORS;
    struct rlimit files;
    if (settings->connections * settings->in_flight > PENDING_MAX)
        return bench_fail(
            bench, EXIT_USAGE, "--connections times --in-flight must be at most %d", PENDING_MAX);
    CHECK(getrlimit(RLIMIT_NOFILE, &files) == 0);
    if (files.rlim_max < (rlim_t)needed)
        return bench_fail(bench, EXIT_USAGE,
            "the connections need %" PRId64 " open files, but `ulimit -Hn` is %ju", needed,
            (uintmax_t)files.rlim_max);
    files.rlim_cur = files.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &files); /* if this fails, opening a socket fails later */
    if (settings->broker_pid &&
        clock_getcpuclockid((pid_t)settings->broker_pid, &bench->broker_clock) != 0)
        return bench_fail(
            bench, EXIT_USAGE, "--broker-pid: there is no process %" PRId64, settings->broker_pid);
    return true;
}

static void run_checked(struct bench *bench)
{
    bench->random = random_seeded((uint64_t)bench_clock(CLOCK_REALTIME) ^ (uint64_t)getpid() << 40);
    bench->id = random_u64(&bench->random);
    arena_init(&bench->arena, LINK_FRAME_MAX);
    compressor_init(&bench->compressor);
    interrupt_open(&bench->interrupt);
    if (topic_open(bench))
        load_run(bench);
    if (bench->start)
        report_print(bench);
    topic_close(bench);
    interrupt_close(&bench->interrupt);
    compressor_done(&bench->compressor);
    arena_done(&bench->arena);
    mem_free(bench->intervals);
}

static int run_bench(struct settings *base)
{
    struct bench_settings *settings = container_of(base, struct bench_settings, settings);
    struct bench *bench = mem_zalloc(1, sizeof(*bench));
    bench->settings = settings;
    if (read_mode(bench) && properties_open(bench) && check_cluster(bench) && check_topic(bench) &&
        check_resources(bench) && tls_open(bench) && sasl_open(bench)) {
        if (bench->produces && !settings->duration_s && !settings->records && !settings->bytes)
            settings->duration_s = DURATION_DEFAULT_S;
        run_checked(bench);
    }
    int code = bench->exit_code;
    if (*bench->failure)
        command_error(base, "%s", bench->failure);
    sasl_close(bench);
    tls_close(bench);
    properties_close(bench);
    mem_free(bench);
    return code;
}

const struct command bench_commands[] = {
    { .name = "bench",
        .synopsis = "[MODE] [OPTION]...",
        .summary = "Measure the throughput, latency and CPU time of a Kafka broker under load.",
        .details =
            "MODE is produce (the default), consume (read --topic from its beginning), or both\n"
            "(also measure the time until a record is consumed).\n"
            "\n"
            "With --rate, latency counts from the time at which a batch was due, even if it was\n"
            "sent later. Without it, the load can write gigabytes in a few seconds. Errors of the\n"
            "broker, missing records and a rate that is not reached give the exit code 1.\n"
            "\n"
            "Examples:\n"
            "  millrace bench --bytes 1000000000 --broker-pid 4711\n"
            "  millrace bench both -r 10000 --batch-size 0 -p 24 --connections 50 --warm-up 5 -d "
            "60\n"
            "  millrace bench consume -t events --verify --json\n",
        .own = bench_options,
        .arguments_max = 1,
        .settings_size = sizeof(struct bench_settings),
        .run = run_bench },
    { .name = NULL },
};

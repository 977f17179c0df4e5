/*
 * cluster.c - `millrace cluster`: shows brokers, versions and the state of the partitions.
 *
 * The broker at this machine's control socket may not be part of the cluster at --bootstrap-server.
 * So that broker's status is shown only if the cluster ids are equal.
 */
#include "tools/commands/admin/cluster.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/cli/control.h"
#include "tools/cli/table.h"
#include "tools/kafka/cluster_version.h"
#include "tools/kafka/session.h"

enum { VERSION_TIMEOUT_MS = 3000, CONTROL_TIMEOUT_S = 5, PROTOCOL_SIZE = 32 };

struct cluster_settings {
    struct common common;
    const char *socket;
};

static const struct option cluster_options[] = {
    { 's', "socket", "PATH", "control socket of a Millrace broker on this machine", NULL,
        OPTION_TEXT, offsetof(struct cluster_settings, socket), 0, 0 },
    { 0 },
};

struct broker_load {
    int leaders, replicas; /* numbers of partitions */
};

struct cluster_state {
    const struct rd_kafka_metadata *metadata;
    struct broker_load *loads; /* in the order of metadata->brokers */
    char *id;                  /* NULL: not reported */
    int controller;            /* -1: not reported */
    int level;                 /* feature level of the cluster; 0 or -1: unknown */
    int partitions, leaderless, incomplete;
    json_t *status; /* from the control socket, or NULL */
};

/* ---- requests ------------------------------------------------------------------------------- */

static int broker_by_id(const void *a, const void *b)
{
    return ((const struct rd_kafka_metadata_broker *)a)->id -
           ((const struct rd_kafka_metadata_broker *)b)->id;
}

static struct broker_load *load_of(const struct cluster_state *state, int32_t id)
{
    const struct rd_kafka_metadata_broker key = { .id = id }, *brokers = state->metadata->brokers,
                                          *found = bsearch(&key, brokers,
                                              (size_t)state->metadata->broker_cnt, sizeof(key),
                                              broker_by_id);

    return found ? &state->loads[found - brokers] : NULL;
}

static void count_partitions(struct cluster_state *state)
{
    for (int t = 0; t < state->metadata->topic_cnt; t++) {
        const struct rd_kafka_metadata_topic *topic = &state->metadata->topics[t];
        state->partitions += topic->partition_cnt;
        for (int p = 0; p < topic->partition_cnt; p++) {
            const struct rd_kafka_metadata_partition *partition = &topic->partitions[p];
            struct broker_load *leader = load_of(state, partition->leader);
            if (leader)
                leader->leaders++;
            state->leaderless += !leader;
            state->incomplete += partition->isr_cnt < partition->replica_cnt;
            for (int r = 0; r < partition->replica_cnt; r++) {
                struct broker_load *replica = load_of(state, partition->replicas[r]);
                if (replica)
                    replica->replicas++;
            }
        }
    }
}

/* Return the feature level of the cluster from the first broker that responds. */
static int find_level(struct session *session, const struct rd_kafka_metadata *metadata)
{
    char protocol[PROTOCOL_SIZE] = "";
    size_t size = sizeof(protocol);
    int level = -1, limit_ms = session_timeout_ms(session);
    int64_t end =
        session_now_ms() + (limit_ms < VERSION_TIMEOUT_MS ? limit_ms : VERSION_TIMEOUT_MS);

    (void)rd_kafka_conf_get(rd_kafka_conf(session->rk), "security.protocol", protocol, &size);
    if (strcmp(protocol, "plaintext") != 0)
        return 0;
    for (int i = 0; i < metadata->broker_cnt && level < 0 && session_now_ms() < end; i++)
        level = cluster_feature_level(metadata->brokers[i].host,
            (uint16_t)metadata->brokers[i].port, (int)(end - session_now_ms()) + 1);
    return level;
}

/* Get the status of the Millrace broker at the control socket. A missing broker is an error only if
 * --socket is given. */
static int find_status(const struct cluster_settings *settings, struct cluster_state *state)
{
    char *path = control_socket_path(settings->socket);
    struct control_socket control = { .socket = path, .timeout_s = CONTROL_TIMEOUT_S };

    int code = control_request(&control, "GET", "/v1/status", NULL, &state->status);
    if (code)
        state->status = NULL;
    const char *id = json_string_value(json_object_get(state->status, "cluster_id"));
    if (code && settings->socket)
        command_error(&settings->common.settings, "%s", control.error);
    if (!code && (!id || !state->id || strcmp(id, state->id) != 0)) {
        json_decref(state->status);
        state->status = NULL;
        if (settings->socket) {
            command_error(
                &settings->common.settings, "the broker at %s belongs to another cluster", path);
            code = EXIT_FAILED;
        }
    }
    mem_free(path);
    return settings->socket ? code : EXIT_DONE;
}

static int fetch_state(
    struct session *session, const struct cluster_settings *settings, struct cluster_state *state)
{
    int code = session_metadata(session, NULL, &state->metadata);

    if (code) {
        state->metadata = NULL;
        return code;
    }
    size_t brokers = (size_t)state->metadata->broker_cnt;
    qsort(state->metadata->brokers, brokers, sizeof(*state->metadata->brokers), broker_by_id);
    state->loads = mem_zalloc(brokers + 1, sizeof(*state->loads));
    count_partitions(state);
    state->id = rd_kafka_clusterid(session->rk, session_timeout_ms(session));
    state->controller = rd_kafka_controllerid(session->rk, session_timeout_ms(session));
    state->level = find_level(session, state->metadata);
    return find_status(settings, state);
}

/* ---- output --------------------------------------------------------------------------------- */

static void print_as_json(const struct cluster_state *state)
{
    json_t *brokers = json_array(), *version = json_object_get(state->status, "version");

    for (int i = 0; i < state->metadata->broker_cnt; i++) {
        const struct rd_kafka_metadata_broker *broker = &state->metadata->brokers[i];
        (void)json_array_append_new(
            brokers, json_pack("{s:i, s:s, s:i, s:i, s:i}", "id", (int)broker->id, "host",
                         broker->host, "port", broker->port, "leaders", state->loads[i].leaders,
                         "replicas", state->loads[i].replicas));
    }
    print_json(json_pack("{s:o, s:o, s:o, s:o, s:o, s:i, s:i, s:i, s:i, s:O, s:O}", "cluster_id",
        json_text(state->id), "controller", json_known(state->controller), "kafka_version",
        json_text(cluster_release(state->level)), "feature_level",
        state->level > 0 ? json_integer(state->level) : json_null(), "brokers", brokers, "topics",
        state->metadata->topic_cnt, "partitions", state->partitions, "without_leader",
        state->leaderless, "under_replicated", state->incomplete, "millrace",
        version ? version : json_null(), "status", state->status ? state->status : json_null()));
}

static void print_brokers(const struct cluster_state *state)
{
    static const char *const heads[] = { ">ID", "HOST", ">PORT", ">LEADERS", ">REPLICAS",
        "CONTROLLER" };
    struct table table;

    table_init(&table, heads, ARRAY_COUNT(heads));
    for (int i = 0; i < state->metadata->broker_cnt; i++) {
        const struct rd_kafka_metadata_broker *broker = &state->metadata->brokers[i];
        table_cell(&table, "%" PRId32, broker->id);
        table_cell(&table, "%s", broker->host);
        table_cell(&table, "%d", broker->port);
        table_cell(&table, "%d", state->loads[i].leaders);
        table_cell(&table, "%d", state->loads[i].replicas);
        table_cell(&table, "%s", broker->id == state->controller ? "yes" : "");
    }
    table_print(&table, stdout);
    table_done(&table);
}

static void print_status(const json_t *status)
{
    int64_t seconds = json_integer_value(json_object_get(status, "up_ms")) / 1000;

    terminal_print("\nMillrace %s on this machine: process %" PRId64 ", up ",
        json_string_value(json_object_get(status, "version")),
        (int64_t)json_integer_value(json_object_get(status, "pid")));
    if (seconds >= 86400)
        terminal_print("%" PRId64 " d ", seconds / 86400);
    if (seconds >= 3600)
        terminal_print("%" PRId64 " h ", seconds / 3600 % 24);
    terminal_print("%" PRId64 " min, connections: %" PRId64 "\nData: %s\n", seconds / 60 % 60,
        (int64_t)json_integer_value(json_object_get(status, "connections")),
        json_string_value(json_object_get(status, "data")));
}

static void print_as_text(const struct cluster_state *state)
{
    const char *release = cluster_release(state->level);

    terminal_print("Cluster %s", state->id ? state->id : "without an id");
    if (release)
        terminal_print(", Kafka %s", release);
    if (state->level > 0)
        terminal_print(" (metadata.version %d)", state->level);
    terminal_print("\n%d topic%s, %d partition%s", state->metadata->topic_cnt,
        state->metadata->topic_cnt == 1 ? "" : "s", state->partitions,
        state->partitions == 1 ? "" : "s");
    if (state->leaderless)
        terminal_print(", %d without a leader", state->leaderless);
    if (state->incomplete)
        terminal_print(", %d with replicas that are not in sync", state->incomplete);
    terminal_print("\n\n");
    print_brokers(state);
    if (state->status)
        print_status(state->status);
}

static int cluster_run(struct settings *base)
{
    struct cluster_settings *settings =
        container_of(base, struct cluster_settings, common.settings);
    struct cluster_state state = { 0 };
    struct session session;

    int code = session_start(&session, &settings->common);
    if (!code)
        code = fetch_state(&session, settings, &state);
    if (!code && settings->common.json)
        print_as_json(&state);
    else if (!code)
        print_as_text(&state);
    json_decref(state.status);
    if (state.id)
        rd_kafka_mem_free(session.rk, state.id);
    if (state.metadata)
        rd_kafka_metadata_destroy(state.metadata);
    mem_free(state.loads);
    session_close(&session);
    return code;
}

const struct command cluster_command = {
    .name = "cluster",
    .synopsis = "[OPTION]...",
    .summary = "Show the brokers of a cluster, its version, and the state of its partitions.",
    .details =
        "The version is the release of Kafka whose features the cluster has enabled; brokers "
        "report\nit from Kafka 3.3 on, and only connections without TLS can ask for it.\n\n"
        "Examples:\n"
        "  millrace cluster\n"
        "  millrace cluster --json | jq .under_replicated\n",
    .shared = common_options,
    .own = cluster_options,
    .settings_size = sizeof(struct cluster_settings),
    .run = cluster_run,
};

/*
 * metrics_table.c - the table of all metrics: name, type, unit, and the help text.
 *
 * tools/metrics/list.py reads the rows as text and writes tools/manual/metrics.md from them. The
 * names of counters end in _total, as OpenMetrics demands.
 */
#include "broker/metrics/metrics.h"

static const struct metric table[METRIC_COUNT] = {
    /* -- The process -- */
    [METRIC_INFO] = { "millrace_info", METRIC_GAUGE, UNIT_NUMBER,
        "Always 1; version, cluster and node id of the broker are labels." },
    [METRIC_UPTIME] = { "millrace_uptime_seconds", METRIC_GAUGE, UNIT_SECONDS,
        "Time since the broker was started." },
    [METRIC_CPU] = { "process_cpu_seconds_total", METRIC_COUNTER, UNIT_SECONDS,
        "Processor time that the process has used, without its worker processes." },

    /* -- The cluster -- */
    [METRIC_BROKERS] = { "kafka_brokers", METRIC_GAUGE, UNIT_NUMBER,
        "Brokers of the cluster: always 1." },
    [METRIC_CONTROLLERS] = { "kafka_controller_kafkacontroller_activecontrollercount", METRIC_GAUGE,
        UNIT_NUMBER, "Active controllers: always 1." },
    [METRIC_OFFLINE_PARTITIONS] = { "kafka_controller_kafkacontroller_offlinepartitionscount",
        METRIC_GAUGE, UNIT_NUMBER, "Partitions without a leader: always 0." },
    [METRIC_GLOBAL_TOPICS] = { "kafka_controller_kafkacontroller_globaltopiccount", METRIC_GAUGE,
        UNIT_NUMBER, "Topics, including internal ones." },
    [METRIC_GLOBAL_PARTITIONS] = { "kafka_controller_kafkacontroller_globalpartitioncount",
        METRIC_GAUGE, UNIT_NUMBER, "Partitions of all topics." },
    [METRIC_PARTITIONS] = { "kafka_server_replicamanager_partitioncount", METRIC_GAUGE, UNIT_NUMBER,
        "Partitions on this broker: all." },
    [METRIC_LEADERS] = { "kafka_server_replicamanager_leadercount", METRIC_GAUGE, UNIT_NUMBER,
        "Partitions that this broker leads: all." },
    [METRIC_UNDER_REPLICATED] = { "kafka_server_replicamanager_underreplicatedpartitions",
        METRIC_GAUGE, UNIT_NUMBER, "Partitions with missing replicas: always 0." },

    /* -- Topics -- */
    [METRIC_RECORDS_IN] = { "kafka_server_brokertopicmetrics_messagesin_total", METRIC_COUNTER,
        UNIT_NUMBER, "Records that clients have produced, by topic." },
    [METRIC_BYTES_IN] = { "kafka_server_brokertopicmetrics_bytesin_total", METRIC_COUNTER,
        UNIT_BYTES, "Record batches that clients have produced, by topic." },
    [METRIC_BYTES_OUT] = { "kafka_server_brokertopicmetrics_bytesout_total", METRIC_COUNTER,
        UNIT_BYTES, "Record batches that clients have fetched, by topic." },
    [METRIC_TOPIC_PARTITIONS] = { "kafka_topic_partitions", METRIC_GAUGE, UNIT_NUMBER,
        "Partitions, by topic." },
    [METRIC_LOG_SIZE] = { "kafka_log_log_size", METRIC_GAUGE, UNIT_BYTES,
        "Record batches that the log has, by topic and partition." },
    [METRIC_END_OFFSET] = { "kafka_topic_partition_current_offset", METRIC_GAUGE, UNIT_NUMBER,
        "The offset after the last record that consumers can read, by topic and partition." },
    [METRIC_START_OFFSET] = { "kafka_topic_partition_oldest_offset", METRIC_GAUGE, UNIT_NUMBER,
        "The first offset that consumers can read, by topic and partition." },
    [METRIC_TOPICS_SUMMED] = { "millrace_metrics_topics_summed", METRIC_GAUGE, UNIT_NUMBER,
        "Topics without samples of their own: after 1000 topics or 2000 partitions, the others are "
        "summed as topic \"(others)\", without sizes and offsets." },

    /* -- Requests and connections -- */
    [METRIC_REQUESTS] = { "kafka_network_requestmetrics_requests_total", METRIC_COUNTER,
        UNIT_NUMBER, "Requests that have arrived, by API." },
    [METRIC_REQUEST_TIME] = { "millrace_request_seconds", METRIC_HISTOGRAM, UNIT_SECONDS,
        "Time from the arrival of a request until its response is ready, by API. Fetch includes "
        "the time for which the consumer lets the broker wait for records." },
    [METRIC_ERRORS] = { "millrace_errors_total", METRIC_COUNTER, UNIT_NUMBER,
        "Error codes in responses, by the name of the error. Some are normal, as when a group "
        "rebalances." },
    [METRIC_CONNECTIONS] = { "kafka_server_socket_server_metrics_connection_count", METRIC_GAUGE,
        UNIT_NUMBER, "Open connections of clients, by listener." },
    [METRIC_CONNECTIONS_TOTAL] = { "millrace_connections_total", METRIC_COUNTER, UNIT_NUMBER,
        "Connections that were accepted." },
    [METRIC_CONNECTIONS_REFUSED] = { "millrace_connections_refused_total", METRIC_COUNTER,
        UNIT_NUMBER, "Connections that were refused because of a limit." },
    [METRIC_RECEIVED_BYTES] = { "millrace_received_bytes_total", METRIC_COUNTER, UNIT_BYTES,
        "Bytes from clients, of all requests." },
    [METRIC_SENT_BYTES] = { "millrace_sent_bytes_total", METRIC_COUNTER, UNIT_BYTES,
        "Bytes to clients, of all responses." },
    [METRIC_BAD_REQUESTS] = { "millrace_bad_requests_total", METRIC_COUNTER, UNIT_NUMBER,
        "Malformed requests, and requests in versions that are not served." },
    [METRIC_THROTTLED] = { "millrace_throttled_seconds_total", METRIC_COUNTER, UNIT_SECONDS,
        "Time for which clients were throttled, by quota, user and client id, or by quota and "
        "address. A client that was idle for an hour disappears." },

    /* -- Durability and disk -- */
    [METRIC_ACKNOWLEDGED] = { "millrace_acknowledged_records_total", METRIC_COUNTER, UNIT_NUMBER,
        "Records that were acknowledged to producers." },
    [METRIC_COMMIT_TIME] = { "millrace_commit_seconds", METRIC_HISTOGRAM, UNIT_SECONDS,
        "Time from a group commit until its records are on stable media. Measured for one group "
        "commit at a time." },
    [METRIC_SYNC_TIME] = { "millrace_sync_seconds", METRIC_HISTOGRAM, UNIT_SECONDS,
        "Time of each durable write (O_DSYNC) or fdatasync of the write-ahead log." },
    [METRIC_WAL_APPENDED] = { "millrace_wal_appended_bytes_total", METRIC_COUNTER, UNIT_BYTES,
        "Position in the write-ahead log up to which there are records in memory." },
    [METRIC_WAL_WRITTEN] = { "millrace_wal_written_bytes_total", METRIC_COUNTER, UNIT_BYTES,
        "Position up to which the write-ahead log is written to its files." },
    [METRIC_WAL_DURABLE] = { "millrace_wal_durable_bytes_total", METRIC_COUNTER, UNIT_BYTES,
        "Position up to which the write-ahead log is on stable media." },
    [METRIC_WAL_UNRELEASED] = { "millrace_wal_unreleased_bytes", METRIC_GAUGE, UNIT_BYTES,
        "Bytes in the write-ahead log that are not yet copied to the segments of topics." },
    [METRIC_DISK_SIZE] = { "millrace_disk_size_bytes", METRIC_GAUGE, UNIT_BYTES,
        "Size of the file system that has the data directory." },
    [METRIC_DISK_FREE] = { "millrace_disk_free_bytes", METRIC_GAUGE, UNIT_BYTES,
        "Free space of the file system that has the data directory." },

    /* -- Memory -- */
    [METRIC_MEMORY_LIMIT] = { "millrace_memory_limit_bytes", METRIC_GAUGE, UNIT_BYTES,
        "The setting memory.limit." },
    [METRIC_MEMORY] = { "millrace_memory_bytes", METRIC_GAUGE, UNIT_BYTES,
        "Memory that clients cause, by share: frames (large requests), requests (handling), "
        "responses (records and responses), oversized (one batch above the other shares)." },
    [METRIC_MEMORY_SHARE] = { "millrace_memory_share_bytes", METRIC_GAUGE, UNIT_BYTES,
        "Limit of each share. At a limit, connections wait." },

    /* -- Groups -- */
    [METRIC_GROUP_OFFSET] = { "kafka_consumergroup_current_offset", METRIC_GAUGE, UNIT_NUMBER,
        "The committed offset, by group, topic and partition." },
    [METRIC_GROUP_LAG] = { "kafka_consumergroup_lag", METRIC_GAUGE, UNIT_NUMBER,
        "Records after the committed offset, by group, topic and partition." },
    [METRIC_GROUP_LAG_SUM] = { "kafka_consumergroup_lag_sum", METRIC_GAUGE, UNIT_NUMBER,
        "Records after the committed offsets, by group and topic." },
    [METRIC_OFFSETS_UNREAD] = { "millrace_metrics_offsets_unread", METRIC_GAUGE, UNIT_NUMBER,
        "Committed offsets that are missing here: 2000 have samples of their own, and 20000 are in "
        "the sums." },

    /* -- Stream processors -- */
    [METRIC_PROCESSOR_STATE] = { "millrace_processor_state", METRIC_GAUGE, UNIT_NUMBER,
        "Always 1; the state is a label: RUNNING, RESTARTING, FAILED, ..." },
    [METRIC_PROCESSOR_LAG] = { "millrace_processor_lag", METRIC_GAUGE, UNIT_NUMBER,
        "Records in the inputs that are not processed yet, by processor." },
    [METRIC_PROCESSOR_IN] = { "millrace_processor_records_total", METRIC_COUNTER, UNIT_NUMBER,
        "Records that were processed, by processor." },
    [METRIC_PROCESSOR_OUT] = { "millrace_processor_emitted_total", METRIC_COUNTER, UNIT_NUMBER,
        "Records that were written to the outputs, by processor." },
    [METRIC_PROCESSOR_LATE] = { "millrace_processor_late_total", METRIC_COUNTER, UNIT_NUMBER,
        "Records that came too late for their window, by processor." },
    [METRIC_PROCESSOR_PARTLY_LATE] = { "millrace_processor_partly_late_total", METRIC_COUNTER,
        UNIT_NUMBER, "Records that came too late for some of their windows, by processor." },
    [METRIC_PROCESSOR_DROPPED] = { "millrace_processor_dropped_total", METRIC_COUNTER, UNIT_NUMBER,
        "Records that were dropped, by processor." },
    [METRIC_PROCESSOR_DEAD] = { "millrace_processor_dead_letters_total", METRIC_COUNTER,
        UNIT_NUMBER, "Records that were copied to the dead-letter topic, by processor." },
    [METRIC_PROCESSOR_RESTARTS] = { "millrace_processor_restarts_total", METRIC_COUNTER,
        UNIT_NUMBER, "How often the worker process has died, by processor." },
    [METRIC_PROCESSOR_RETRIES] = { "millrace_processor_retries_total", METRIC_COUNTER, UNIT_NUMBER,
        "How often a callback has returned MR_RETRY, by processor." },
    [METRIC_PROCESSOR_STATE_MEMORY] = { "millrace_processor_state_memory_bytes", METRIC_GAUGE,
        UNIT_BYTES, "State in memory, by processor." },
    [METRIC_PROCESSOR_STATE_DISK] = { "millrace_processor_state_disk_bytes", METRIC_GAUGE,
        UNIT_BYTES, "State in files on disk, without the changelogs, by processor." },
    [METRIC_PROCESSOR_STATE_USED] = { "millrace_processor_state_used_bytes", METRIC_GAUGE,
        UNIT_BYTES, "How much of its limit the fullest task uses, by processor." },
    [METRIC_PROCESSOR_STATE_LIMIT] = { "millrace_processor_state_limit_bytes", METRIC_GAUGE,
        UNIT_BYTES,
        "The limit of the fullest task, by processor: state.disk.max, or state.bytes.max "
        "if the state can't move to disk." },
    [METRIC_PROCESSOR_WARNINGS] = { "millrace_processor_warnings", METRIC_GAUGE, UNIT_NUMBER,
        "Present warnings of a processor and its tasks, by processor and kind. Without a warning "
        "there is no sample." },
    [METRIC_PROCESSOR_COUNTER] = { "millrace_processor_counter", METRIC_GAUGE, UNIT_NUMBER,
        "The counters that processors have themselves, by processor and counter." },
};

const struct metric *metric_find(enum metric_id id)
{
    return &table[id];
}

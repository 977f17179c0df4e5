#!/usr/bin/env python3
"""How `process run -b` reads its topics: over its own connections, and with librdkafka where they can't be used."""

import functools
import pathlib
import signal
import socket
import struct
import sys
import threading
import time
import zlib

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import batches
import harness
import logins
import probe
from cluster_runner import (AT_ONCE, DIRECTORY, WAIT_S, Copy, Job, assert_one_window_of_two_posts, before_a_silence,
                            counted, counting, keys, one_post, plugin)
from two_brokers import NOT_LEADER, TwoBrokers

TRANSACTIONAL = 0x10
LEADER_NOT_AVAILABLE = 5
OFFSET_OUT_OF_RANGE, UNKNOWN_TOPIC, TOPIC_AUTHORIZATION_FAILED, STORAGE_ERROR = 1, 3, 29, 56
LOGIN = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanisms=PLAIN", "sasl.username=ada", "sasl.password=hush"]


@functools.cache
def open_and_locked():
    """Return a broker, and the options for its listener that needs a login."""
    port, locked = harness.free_port(), f"127.0.0.1:{harness.free_port()}"
    broker = harness.Broker({
        **AT_ONCE, "listeners": f"PLAINTEXT://127.0.0.1:{port},SASL_PLAINTEXT://{locked}",
        "sasl.enabled.mechanisms": "PLAIN",
        f"{logins.LISTENER}plain.sasl.jaas.config": f'{logins.PLAIN} required user_ada="hush";'}, port=port)
    return broker, ["-b", locked, *(word for setting in LOGIN for word in ("-X", setting))]


@functools.cache
def pair():
    return TwoBrokers(AT_ONCE)


def batch(values, ts=None, **more):
    now = ts or int(time.time() * 1000)
    return batches.build({"records": [{"k": "k", "v": value, "ts": now} for value in values], **more})


class Producer:
    """Writes transactions to partition 0 of a topic."""

    def __init__(self, connection, topic):
        self.connection, self.topic, self.sequence = connection, topic, 0
        self.identity = {"TransactionalId": harness.unique("writer")}
        answer = probe.ask(connection, "InitProducerId", 1, {**self.identity, "TransactionTimeoutMs": 900000})
        self.identity.update(ProducerId=answer["ProducerId"], ProducerEpoch=answer["ProducerEpoch"])

    def send(self, values, codec="none", ts=None):
        probe.ask(self.connection, "AddPartitionsToTxn", 1, {
            **{f"V3AndBelow{name}": value for name, value in self.identity.items()},
            "V3AndBelowTopics": [{"Name": self.topic, "Partitions": [0]}]})
        data = batch(values, ts, codec=codec, attributes=TRANSACTIONAL, pid=self.identity["ProducerId"],
                     epoch=self.identity["ProducerEpoch"], seq=self.sequence)
        answer = probe.ask(self.connection, "Produce", 7, {
            "TransactionalId": self.identity["TransactionalId"], "Acks": -1, "TimeoutMs": WAIT_S * 1000,
            "TopicData": [{"Name": self.topic, "PartitionData": [{"Index": 0, "Records": data}]}]})
        assert answer["Responses"][0]["PartitionResponses"][0]["ErrorCode"] == 0, answer
        self.sequence += len(values)

    def end(self, commit):
        assert probe.ask(self.connection, "EndTxn", 1, {**self.identity, "Committed": commit})["ErrorCode"] == 0


def numbered(values):
    return [f"k={value}{i + 1}" for i, value in enumerate(values)]


def read_committed_and_compressed_records(*words):
    broker, _ = open_and_locked()
    job = counting(1, broker=broker)
    words = (*words, "-X", "compression.codec=gzip", "--state-dir", pathlib.Path(DIRECTORY.name) / job.name)
    with socket.create_connection((broker.host, broker.port), WAIT_S) as connection:
        first, second = Producer(connection, job.topic("a")), Producer(connection, job.topic("a"))
        assert probe.produce(connection, job.topic("a"), 0, batch("--ab", codec="gzip"))[0] == 0
        job.client("groups", "reset", job.name, job.topic("a"), "--to", 2)
        first.send("XX")
        second.send("cd", "zstd")
        first.send("X", "lz4")
        first.end(False)
        second.end(True)
        first.send("e", "snappy")
        first.end(True)
        first.send("X")
        second.send("f", "lz4")
        second.end(True)
        with Copy(job, *words):
            assert job.results(5) == numbered("abcde")
            first.end(False)
            assert job.results(6) == numbered("abcdef")
            harness.wait_until(lambda: all(row["lag"] == 0 for row in job.offsets()), WAIT_S, "no lag after markers")
    job.produce("a", [{"key": "k", "value": "g"}])
    with Copy(job, *words):  # the saved task is compressed
        assert job.results(7) == numbered("abcdefg")


def test_own_connections_read_committed_and_compressed_records():
    read_committed_and_compressed_records()


def test_librdkafka_reads_the_same_after_a_login():
    read_committed_and_compressed_records(*open_and_locked()[1])


def test_both_ways_take_the_statements_out_of_an_internal_topic():
    broker, login = open_and_locked()
    job = Job(plugin("words.c"), {"lines": 1}, "word-counts", broker)
    for count, words in ((100, login), (200, [])):
        job.produce("lines", [{"value": "a " * 100}])
        with Copy(job, *words, "-X", "compression.codec=lz4"):
            assert job.results(count) == [f"a={i + 1}" for i in range(count)]


def test_partitions_follow_their_leaders_also_from_a_broker_that_hangs():
    cluster, hangs, released = pair(), threading.Event(), threading.Event()
    job = counting(1, broker=cluster)
    a, b = (job.topic("a"), 0), (job.topic("b"), 0)

    def hang(node, topic, _):
        if node == 1 and topic == job.topic("a"):
            hangs.set()
            released.wait()
    cluster.moved = {b}
    job.produce("a", keys(9))
    job.produce("b", keys(9))
    with Copy(job, "-X", "socket.timeout.ms=300000", "-X", "transaction.timeout.ms=300000") as copy:
        job.results(18)
        cluster.moved = {a}
        job.produce("a", keys(9))
        job.produce("b", keys(9))
        job.results(36)
        cluster.on_fetch = hang
        assert hangs.wait(WAIT_S)
        cluster.moved = set()
        job.produce("a", keys(9))
        assert sorted(job.results(45)) == counted(9, "x1", "x2", "x3", "x4", "x5")
        released.set()
        assert "goes back" not in copy.log(), copy.log()


def test_the_start_waits_for_a_broker_that_does_not_know_a_new_topic_yet():
    job, known = Job(plugin("words.c"), {"lines": 1}, "word-counts", pair()), [True, False, False]

    def forget(topic):
        if known and topic["Name"].endswith("-repartition") and not topic["ErrorCode"] and not known.pop(0):
            topic.update(ErrorCode=UNKNOWN_TOPIC, Partitions=[])
    job.broker.on_topic = forget
    with Copy(job) as copy:
        copy.wait_for("gets the tasks|there is no topic")
        assert not known and "there is no topic" not in copy.log()


def old_empty_response(idle_ms):
    job, post = one_post(pair(), idle_ms)
    empty, stopped = threading.Event(), threading.Event()

    def hold(_, topic, partition):
        if topic == job.topic("posts") and not partition["Records"]:
            empty.set()
            stopped.wait()
    job.broker.on_fetch = hold
    with Copy(job, "-X", "session.timeout.ms=120000") as copy:
        assert empty.wait(WAIT_S)
        if copy.seconds_since("task 0 runs") * 1000 > idle_ms:
            stopped.set()
            return False
        harness.wait_until(lambda: [row for row in job.offsets() if row["lag"] == 0], WAIT_S, "a commit")
        copy.process.send_signal(signal.SIGSTOP)
        job.produce("posts", [post])
        stopped.set()
        time.sleep(idle_ms / 1000 + 0.7)  # a silence would close the window now
        copy.process.send_signal(signal.SIGCONT)
        assert_one_window_of_two_posts(job)
    return True


def test_an_old_empty_response_is_no_proof_of_a_silence():
    """The task does not fetch while it waits for a commit, for example. Here its process stands still."""
    before_a_silence(old_empty_response)


def open_transaction(idle_ms, locked):
    broker, login = open_and_locked()
    job, post = one_post(broker, idle_ms)
    with socket.create_connection((broker.host, broker.port), WAIT_S) as connection:
        producer = Producer(connection, job.topic("posts"))
        producer.send([post["value"]], ts=post["timestamp"])
        with Copy(job, *(login if locked else ())) as copy:
            copy.wait_for("task 0 runs")
            time.sleep(idle_ms / 1000 + 1.2)  # a silence would close the window now
            producer.end(True)
            assert_one_window_of_two_posts(job)


def test_a_partition_with_an_open_transaction_is_not_silent():
    for locked in (False, True):
        open_transaction(100, locked)


def missing_leader(idle_ms):
    """With client.rack, librdkafka reads. It does not report a leader that refuses all requests."""
    job, post = one_post(pair(), idle_ms)
    refused, repaired = threading.Event(), threading.Event()

    def refuse(_, topic, partition):
        if topic == job.topic("posts") and not repaired.is_set():
            partition.update(ErrorCode=NOT_LEADER, Records=b"")
            refused.set()

    def lose(topic):
        if topic["Name"] == job.topic("posts") and not repaired.is_set():
            topic["Partitions"][0].update(ErrorCode=LEADER_NOT_AVAILABLE, LeaderId=-1)
    with Copy(job, "-X", "client.rack=here", "-X", "topic.metadata.refresh.interval.ms=500") as copy:
        copy.wait_for("task 0 runs")
        harness.wait_until(lambda: [row for row in job.offsets() if row["lag"] == 0], WAIT_S, "a commit")
        job.broker.on_topic, job.broker.on_fetch = lose, refuse
        try:
            assert refused.wait(WAIT_S)
            if copy.seconds_since("task 0 runs") * 1000 + 300 > idle_ms:
                return False
            time.sleep(idle_ms / 1000 + 0.7)  # a silence would close the window now
            copy.process.send_signal(signal.SIGSTOP)
        finally:
            repaired.set()
        job.produce("posts", [post])
        copy.process.send_signal(signal.SIGCONT)
        assert_one_window_of_two_posts(job)
    return True


def test_a_partition_without_a_leader_is_not_silent():
    before_a_silence(missing_leader)


def spoil(job, *faults):
    """Apply a fault to each of the next responses with records of the input `a`. Returns those that are left."""
    left = list(faults)

    def on_fetch(_, topic, partition):
        if left and topic == job.topic("a") and partition["Records"]:
            left.pop(0)(partition)
    job.broker.on_fetch = on_fetch
    return left


def error(code):
    return lambda partition: partition.update(ErrorCode=code, Records=b"")


def records(change):
    return lambda partition: partition.update(Records=change(partition["Records"]))


def close(_):
    raise ConnectionError


def test_failures_that_can_pass_are_retried_without_a_restart():
    job = counting(1, broker=pair())
    for value in "abc":
        job.produce("a", [{"key": "k", "value": value}])
    left = spoil(job, close, records(lambda data: data[:-1]), error(STORAGE_ERROR), records(lambda data: data[:20]))
    with Copy(job) as copy:
        assert job.results(3) == numbered("abc")
        assert not left and "goes back" not in copy.log(), copy.log()


def test_damage_and_lost_offsets_restart_the_task_and_a_missing_right_ends_it():
    job = counting(1, broker=pair())
    with Copy(job) as copy:
        for count, fault, cause in ((1, records(lambda data: data[:-2] + b"X\0"), "_BAD_MSG"),
                                    (2, error(OFFSET_OUT_OF_RANGE), "OFFSET_OUT_OF_RANGE")):
            spoil(job, fault)
            job.produce("a", [{"key": "k", "value": "a"}])
            assert job.results(count) == numbered("a" * count)
            copy.wait_for(rf"goes back to its last commit: {job.topic('a')}-0 at offset {count - 1}: .*{cause}")
        spoil(job, error(TOPIC_AUTHORIZATION_FAILED))
        job.produce("a", keys(1))
        assert "TOPIC_AUTHORIZATION_FAILED" in copy.ends(1)


def test_librdkafka_takes_over_old_records_and_old_brokers():
    job = counting(1, broker=pair())
    message = struct.pack(">bbqi1si1s", 1, 0, int(time.time() * 1000), 1, b"k", 1, b"o")
    old = struct.pack(">qiI", 0, 4 + len(message), zlib.crc32(message)) + message
    for count, version, faults in ((1, 12, [records(lambda _: old)] * 100), (2, 10, [])):
        spoil(job, *faults)
        job.broker.fetch_version_max = version
        job.produce("a", [{"key": "k", "value": "n"}])
        with Copy(job) as copy:
            assert job.results(count) == numbered("on"[:count])
            assert f"librdkafka reads {job.topic('a')}-0" in copy.log(), copy.log()
    job.broker.fetch_version_max = 12


if __name__ == "__main__":
    harness.main(globals())

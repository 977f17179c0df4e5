#!/usr/bin/env python3
"""How `process run -b` writes its transactions, while requests and responses go wrong."""

import functools
import pathlib
import socket
import sys
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import probe
from cluster_runner import AT_ONCE, DIRECTORY, WAIT_S, Copy, counted, counting, keys, restored
from two_brokers import PRODUCE_BY_NAME_MAX, TwoBrokers

LOADING, NO_COORDINATOR, NOT_COORDINATOR, NOT_ENOUGH_REPLICAS = 14, 15, 16, 20
TOPIC_AUTHORIZATION_FAILED, OUT_OF_ORDER, CONCURRENT, NOT_ATTEMPTED = 29, 45, 51, 55
CODEC_AT, GZIP = 22, 1
GZIP_EXTRA_FLAGS_AT, GZIP_SLOWEST = 61 + 8, 2  # RFC 1952, after the header of the batch
LOST = None  # in place of an error code: the connection closes


@functools.cache
def pair():
    return TwoBrokers(AT_ONCE)


def new_job(produce_version_max=PRODUCE_BY_NAME_MAX):
    cluster = pair()
    cluster.moved, cluster.on_request, cluster.on_response = set(), lambda *_: None, lambda *_: None
    cluster.produce_version_max = produce_version_max
    return counting(1, broker=cluster)


def set_errors(part, code):
    """Set all error codes of a response."""
    for name, value in part.items():
        if name.endswith("ErrorCode"):
            part[name] = code
        elif isinstance(value, list):
            for inner in value:
                set_errors(inner, code)


def spoil(job, **faults):
    """Give the next responses of each API these errors. Returns the lists, which shrink. The test's own writes to the
    inputs are left alone."""
    def on_response(_, name, answer):
        if faults.get(name) and not (name == "Produce" and answer["Responses"][0]["Name"] == job.topic("a")):
            code = faults[name].pop(0)
            if code is LOST:
                raise ConnectionError
            set_errors(answer, code)
    job.broker.on_response = on_response
    return faults.values()


def count_once_more(job, count):
    job.produce("a", keys(3))
    assert sorted(job.results(3 * count)) == counted(3, *(f"x{i + 1}" for i in range(count)))


def test_failures_that_can_pass_are_retried_without_a_restart_or_a_duplicate():
    job = new_job()
    state = ("--state-dir", pathlib.Path(DIRECTORY.name) / job.name)
    left = spoil(job, InitProducerId=[LOADING, LOST, CONCURRENT], Produce=[LOST, NOT_ENOUGH_REPLICAS, LOST],
                 AddPartitionsToTxn=[CONCURRENT, NOT_COORDINATOR, LOST], AddOffsetsToTxn=[NO_COORDINATOR, LOST],
                 TxnOffsetCommit=[LOADING, NOT_COORDINATOR, LOST], EndTxn=[CONCURRENT, NOT_COORDINATOR])
    with Copy(job, *state) as copy:
        count_once_more(job, 1)
        count_once_more(job, 2)
        assert not any(left) and "goes back" not in copy.log(), (left, copy.log())
    with Copy(job, *state) as copy:  # the snapshot has the offsets of the repeated batches
        count_once_more(job, 3)
        assert restored(copy)[0] > 0, copy.log()


def test_partitions_follow_their_leaders_also_from_a_broker_that_hangs():
    job, hangs, released = new_job(), threading.Event(), threading.Event()

    def hang(node, name):
        if node == 1 and name == "Produce":
            hangs.set()
            released.wait()
    with Copy(job, "-X", "socket.timeout.ms=300000", "-X", "transaction.timeout.ms=300000") as copy:
        count_once_more(job, 1)
        job.broker.moved = {(job.topic("out"), 0)}
        count_once_more(job, 2)
        job.broker.on_request = hang
        job.produce("a", keys(3))
        assert hangs.wait(WAIT_S)
        job.broker.moved = set()
        job.results(9)
        released.set()  # the old request arrives after its transaction
        count_once_more(job, 4)
        assert "goes back" not in copy.log(), copy.log()


def test_a_commit_without_a_response_is_not_repeated_in_the_same_epoch():
    """Otherwise the first request could arrive during the next transaction, and commit a part of it."""
    job, lost = new_job(), [True]

    def lose_request(_, name):
        if name == "EndTxn" and lost and lost.pop():
            raise ConnectionError
    job.broker.on_request = lose_request
    with Copy(job) as copy:
        count_once_more(job, 1)
        assert copy.log().count("goes back to its last commit: committing: ") == 1, copy.log()
        harness.wait_until(lambda: all(row["lag"] == 0 for row in job.offsets()), WAIT_S, "the commit")
        spoil(job, EndTxn=[LOST])
        count_once_more(job, 2)
        count_once_more(job, 3)
        assert copy.log().count("goes back to its last commit: committing: ") == 2, copy.log()


def connect(job):
    return socket.create_connection((job.broker.broker.host, job.broker.broker.port), WAIT_S)


def fence(job):
    request = {"TransactionalId": f"{job.name}-0", "TransactionTimeoutMs": 60000}
    with connect(job) as connection:
        harness.wait_until(lambda: not probe.ask(connection, "InitProducerId", 1, request)["ErrorCode"], WAIT_S,
                           "a new epoch")


def test_a_fenced_task_and_a_lost_sequence_go_back_to_the_last_commit():
    job = new_job()
    with Copy(job) as copy:
        count_once_more(job, 1)
        fence(job)
        count_once_more(job, 2)
        copy.wait_for("goes back to its last commit: .*(INVALID_PRODUCER_EPOCH|PRODUCER_FENCED)")
        spoil(job, Produce=[OUT_OF_ORDER])
        count_once_more(job, 3)
        copy.wait_for("goes back to its last commit: .*OUT_OF_ORDER_SEQUENCE_NUMBER")


def test_retries_end_with_the_transaction_timeout_and_with_a_stop():
    job = new_job()
    job.produce("a", keys(3))
    spoil(job, Produce=[NOT_ENOUGH_REPLICAS] * 10000)
    with Copy(job, "-X", "transaction.timeout.ms=1000") as copy:
        copy.wait_for("goes back to its last commit: .*NOT_ENOUGH_REPLICAS")
    left, = spoil(job, Produce=[NOT_ENOUGH_REPLICAS] * 10000)
    with Copy(job, "-X", "transaction.timeout.ms=300000"):
        harness.wait_until(lambda: len(left) < 9998, WAIT_S, "a retry")
    spoil(job)
    with Copy(job):  # the stopped copy has left nothing visible
        count_once_more(job, 2)


def test_a_missing_right_ends_the_process_and_names_the_topic():
    job = new_job()

    def refuse(_, name, answer):
        for topic in answer["ResultsByTopicV3AndBelow"] if name == "AddPartitionsToTxn" else []:
            set_errors(topic, TOPIC_AUTHORIZATION_FAILED if topic["Name"].endswith(".checkpoints") else NOT_ATTEMPTED)
    job.broker.on_response = refuse
    job.produce("a", keys(3))
    with Copy(job) as copy:
        assert f"{job.name}.checkpoints: Broker: Topic authorization failed" in copy.ends(1), copy.log()


def test_a_large_transaction_is_sent_in_batches_that_the_topic_accepts():
    job = new_job()
    job.client("topics", "create", job.topic("out"), "-p", 3, "--config", "max.message.bytes=30000")
    job.config.append("commit.interval.ms=5000")
    job.produce("a", keys(50000, "x" * 90))
    with Copy(job) as copy:
        assert sorted(job.results(50000)) == counted(50000, "x" * 90 + "1")
        assert "goes back" not in copy.log(), copy.log()


def test_batches_have_the_codec_and_the_level_of_the_properties():
    job = new_job()
    job.produce("a", keys(100))
    with Copy(job, "-X", "compression.type=gzip", "-X", "compression.level=9"), connect(job) as connection:
        job.results(100)
        batch = probe.fetch(connection, job.topic("out"), 0, 0)[2]
    assert (batch[CODEC_AT] & 7, batch[GZIP_EXTRA_FLAGS_AT]) == (GZIP, GZIP_SLOWEST)


def test_librdkafka_writes_to_an_old_broker_and_handles_the_same_failures():
    job = new_job(produce_version_max=7)
    with Copy(job) as copy:
        left = spoil(job, Produce=[LOST, NOT_ENOUGH_REPLICAS], EndTxn=[CONCURRENT])
        count_once_more(job, 1)
        harness.wait_until(lambda: not any(left), WAIT_S, "the failures")
        assert copy.log().count("goes back") == 1 and "librdkafka writes from now on" in copy.log(), copy.log()
        fence(job)
        count_once_more(job, 2)
        assert "fenced" in copy.log().lower(), copy.log()
        spoil(job, Produce=[TOPIC_AUTHORIZATION_FAILED])
        job.produce("a", keys(3))
        assert "TOPIC_AUTHORIZATION_FAILED" in copy.ends(1)


if __name__ == "__main__":
    harness.main(globals())

#!/usr/bin/env python3
"""Processors and unusual input: many stored partitions, a record without a key, new partitions, state that changed."""

import contextlib
import json
import os
import pathlib
import signal
import socket
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import probe
import processors


@contextlib.contextmanager
def broker_and_directory():
    with tempfile.TemporaryDirectory() as directory, harness.Broker() as broker:
        yield broker, pathlib.Path(directory)


def produce(broker, topic, *records):
    lines = "\n".join(json.dumps(record) for record in records)
    harness.millrace("produce", topic, "-J", "-q", broker=broker, input=lines)


def output(broker, count):
    """Wait for `count` records in the topic `out`, and return their keys and values."""
    def read():
        found = harness.json_lines(harness.millrace("consume", "out", "--json", broker=broker).stdout)
        return found if len(found) >= count else None
    return [(record["key"], record["value"]) for record in harness.wait_until(read, what=f"{count} records in `out`")]


def test_stored_records_are_joined_in_the_order_of_their_times():
    """Most partitions have one record, and none has to wait for a new one: idle.ms is longer than the test."""
    with broker_and_directory() as (broker, directory):
        harness.millrace("topics", "create", "a", "b", "-p", "16", broker=broker)
        for topic, first in (("b", 1), ("a", 0)):
            produce(broker, topic, *({"key": "k", "value": f"{topic}{n} ", "timestamp": 1000 + 2 * n + first,
                                      "partition": n * 7 % 16} for n in range(20)))
        processors.load(broker, processors.build("counting.c", directory, "-DFLAGS=MR_P_ONE_TASK"), "counting",
                        idle_ms="1h")
        expected = [("k", f"{'ab'[n % 2]}{n // 2} {n + 1}") for n in range(40)]
        assert output(broker, 40) == expected, output(broker, 40)


def test_a_failed_processor_shows_its_lag_and_the_record():
    with broker_and_directory() as (broker, directory):
        harness.millrace("topics", "create", "a", "b", "-p", "1", broker=broker)
        processors.load(broker, processors.build("counting.c", directory), "counting")
        produce(broker, "a", {"key": "k", "value": "x"})
        output(broker, 1)
        produce(broker, "a", {"value": "no key"}, {"key": "k", "value": "y"})

        def failed():
            row = processors.listed(broker)["counting"]
            return row if row["state"] == "FAILED" else None
        row = harness.wait_until(failed, what="the processor fails")
        assert row["lag"] == 2 and row["failed_at"] == {"topic": "a", "partition": 0, "offset": 1}, row
        assert "key" in row["error"], row
        harness.millrace("process", "skip", "counting", broker=broker)
        assert output(broker, 2) == [("k", "x1"), ("k", "y2")]


def test_state_that_a_new_version_refuses_can_be_forgotten():
    with broker_and_directory() as (broker, directory):
        old = processors.build("counting.c", directory)
        processors.load(broker, old, "counting")
        produce(broker, "a", {"key": "k", "value": "x"})
        output(broker, 1)
        harness.millrace("process", "unload", "counting", broker=broker)
        new = processors.build("counting.c", directory, "-DVERSION=2")
        refused = processors.load(broker, new, "counting", check=False)
        assert refused.returncode == 1 and b"--forget" in refused.stderr, refused
        harness.millrace("process", "unload", "counting", "--forget", broker=broker)
        processors.load(broker, new, "counting")
        assert output(broker, 2) == [("k", "x1"), ("k", "x1")]


def add_partitions(broker, topic, count):
    with socket.create_connection((broker.host, broker.port), timeout=harness.WAIT_S) as connection:
        wanted = [{"Name": topic, "Count": count, "Assignments": None}]
        answer = probe.ask(connection, "CreatePartitions", 3, {"Topics": wanted, "TimeoutMs": 30000})
        assert probe.only(answer["Results"])["ErrorCode"] == 0, answer


def test_a_warning_says_that_counts_begin_again_with_new_partitions():
    with broker_and_directory() as (broker, directory):
        harness.millrace("topics", "create", "a", "b", "-p", "2", broker=broker)
        processors.load(broker, processors.build("counting.c", directory), "counting")
        records = [{"key": key, "value": ""} for key in "abcdefghijkl"]
        produce(broker, "a", *records)
        output(broker, len(records))
        assert "more partitions" not in broker.log_text(), broker.log_tail()
        add_partitions(broker, "a", 3)  # with a multiple, each key would stay with its state
        harness.wait_until(lambda: "its inputs have more partitions now" in broker.log_text(), what="a warning")
        produce(broker, "a", *records)
        second = output(broker, 2 * len(records))[len(records):]
        assert {count for _, count in second} == {"1", "2"}, second


def worker_processes(broker: harness.Broker) -> set[int]:
    """Return the process ids of the broker's worker processes."""
    children = (path.read_text().split() for path in pathlib.Path(f"/proc/{broker.pid}/task").glob("*/children"))
    return {int(pid) for pids in children for pid in pids}


def test_tasks_run_in_several_worker_processes():
    with broker_and_directory() as (broker, directory):
        harness.millrace("topics", "create", "a", "b", "-p", "3", broker=broker)
        processors.load(broker, processors.build("counting.c", directory), "counting", workers=3)
        records = [{"key": f"{partition}", "value": "", "partition": partition} for partition in range(3)]
        produce(broker, "a", *records)
        output(broker, 3)
        before = worker_processes(broker)
        assert len(before) == 3, before
        os.kill(min(before), signal.SIGKILL)
        produce(broker, "a", *records)
        assert sorted(output(broker, 6)[3:]) == [("0", "2"), ("1", "2"), ("2", "2")], output(broker, 6)
        assert len(worker_processes(broker) & before) == 2, worker_processes(broker)
        assert processors.listed(broker)["counting"]["deaths"] == 1, processors.listed(broker)


if __name__ == "__main__":
    harness.main(globals())

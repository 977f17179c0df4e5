#!/usr/bin/env python3
"""Processors that crash, exit, throw, hang or use up memory: the broker, its other topics and processors go on."""

import contextlib
import functools
import json
import pathlib
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import probe
import processors

# What plugins/misbehaving.cc can do, and what the broker says about it. A sanitizer changes some of the statuses.
ENDS = {"crash": "SIGSEGV", "abort": "SIGABRT", "exit": "exit status 3", "throw": "SIGABRT"}
if harness.is_sanitized():
    ENDS.update({"crash": "exit status", "exit": "exit status"})
HANGS = {"loop": "made no progress for", "sleep": "made no progress for"}
KINDS = {**ENDS, **HANGS}
LONG = "1h"  # a limit that no test reaches
RECORD_TIMEOUTS = {kind: "300ms" if kind in HANGS else LONG for kind in KINDS}


DIRECTORY = tempfile.TemporaryDirectory()


@functools.lru_cache
def plugin_file():
    return processors.build("misbehaving.cc", DIRECTORY.name)


@contextlib.contextmanager
def broker_and_plugin():
    with harness.Broker() as broker:
        harness.millrace("topics", "create", "others", "-p", "1", broker=broker)
        yield broker, plugin_file()


def load(broker, plugin, kind, *words, check=True, **config):
    """Load the plugin as `kind`, with topics of its own."""
    return processors.load(broker, plugin, kind, *words, check=check, input_in=f"{kind}-in", output_out=f"{kind}-out",
                           **config)


def produce(broker, kind, *records):
    """Write records (key, value, second) to the input of a processor."""
    lines = [json.dumps({"key": key, "value": value, "timestamp": 1000 * second}) for key, value, second in records]
    harness.millrace("produce", f"{kind}-in", "-J", "-q", broker=broker, input="\n".join(lines))


def values(broker, topic):
    return harness.millrace("consume", topic, "-F", "%v ", broker=broker).stdout.decode()


def wait_for(broker, kind, condition, what):
    """Wait for a condition of a processor's row, while clients of another topic are served. Return the row."""
    def holds():
        probe.produce_and_fetch(broker.host, broker.port, "others", timeout_s=harness.AT_ONCE_S)
        row = processors.listed(broker).get(kind)
        return row if row and condition(row) else None
    return harness.wait_until(holds, what=f"processor '{kind}' {what}", every_s=0.1)


def expect_dead_letter(broker, kind, reason):
    """Wait until a processor has passed its bad record, and check what has become of its records."""
    row = wait_for(broker, kind, lambda row: row["lag"] == 0 and row["state"] == "RUNNING", "has no lag")
    assert values(broker, f"{kind}-out") == "before after ", values(broker, f"{kind}-out")
    assert row["dead"] == 1 and row["deaths"] == 3, row
    letter, = harness.json_lines(harness.millrace("consume", f"{kind}.dead", "--json", broker=broker).stdout)
    headers = {header["name"]: header["value"] for header in letter["headers"]}
    assert letter["value"] == kind and reason in headers["millrace.reason"], letter
    assert headers["millrace.topic"] == f"{kind}-in" and headers["millrace.offset"] == "1", letter


def test_a_bad_record_becomes_a_dead_letter():
    with broker_and_plugin() as (broker, plugin):
        for kind in KINDS:
            done = load(broker, plugin, kind, record_timeout_ms=RECORD_TIMEOUTS[kind])
            assert done.stdout.decode() == f"{kind}: loaded\n", done
        for kind in KINDS:
            produce(broker, kind, ("k", "before", 1), ("batch", kind, 2), ("k", "after", 3))
        for kind, reason in KINDS.items():
            expect_dead_letter(broker, kind, reason)


@harness.unsanitized
def test_a_record_that_uses_up_the_memory_becomes_a_dead_letter():
    """A sanitizer needs more memory than memory.max can allow."""
    with broker_and_plugin() as (broker, plugin):
        load(broker, plugin, "eat", memory_max="64m")
        produce(broker, "eat", ("k", "before", 1), ("batch", "eat", 2), ("k", "after", 3))
        expect_dead_letter(broker, "eat", "SIGABRT")
        assert "std::bad_alloc" in broker.log_text(), broker.log_tail()


def test_a_load_fails_if_create_does():
    with broker_and_plugin() as (broker, plugin):
        for kind, reason in ENDS.items():
            done = load(broker, plugin, kind, create=kind, check=False)
            assert done.returncode == 1 and reason in done.stderr.decode(), done
            assert b"`create`" in done.stderr, done
        assert processors.listed(broker) == {}


def test_a_load_that_hangs_can_be_unloaded():
    with broker_and_plugin() as (broker, plugin):
        for kind in HANGS:
            done = load(broker, plugin, kind, "--timeout", "1", create=kind, check=False)
            assert done.returncode != 0 and b"no response within 1 s" in done.stderr, done
            wait_for(broker, kind, lambda row: row["state"] == "LOADING", "is being loaded")
            harness.millrace("process", "unload", kind, broker=broker)
        assert processors.listed(broker) == {}


def test_a_bad_row_of_a_window_becomes_a_dead_letter():
    with broker_and_plugin() as (broker, plugin):
        for kind in KINDS:
            load(broker, plugin, kind, record_timeout_ms=RECORD_TIMEOUTS[kind])
            produce(broker, kind, ("window", "a", 1), ("window", kind, 1), ("window", "z", 1), ("k", "after", 3))
        for kind, reason in KINDS.items():
            row = wait_for(broker, kind, lambda row: row["lag"] == 0 and row["dead"], "has skipped the row")
            assert (row["state"], row["dead"], row["deaths"], row["error"]) == ("RUNNING", 1, 3, None), row
            letter, = harness.json_lines(harness.millrace("consume", f"{kind}.dead", "--json", broker=broker).stdout)
            headers = {header["name"]: header["value"] for header in letter["headers"]}
            assert letter["key"] == kind and headers["millrace.store"] == "commands", letter
            assert reason in headers["millrace.reason"] and "`window`" in headers["millrace.reason"], letter


def test_a_hanging_processor_can_be_unloaded():
    with broker_and_plugin() as (broker, plugin):
        for kind in HANGS:
            load(broker, plugin, kind, record_timeout_ms=LONG, max_record_ms=100)
            produce(broker, kind, ("batch", kind, 1))
            harness.wait_until(lambda: f"processor '{kind}': its callback `batch` has made no" in broker.log_text(),
                               what="a warning")
            wait_for(broker, kind, lambda row: row["lag"] == 1, "has a lag")
            harness.millrace("process", "unload", kind, broker=broker)
        assert processors.listed(broker) == {}


def test_the_broker_stops_and_starts_with_misbehaving_processors():
    with broker_and_plugin() as (broker, plugin):
        for kind in KINDS:
            flag = broker.directory / kind  # from its creation on, `create` fails
            load(broker, plugin, kind, record_timeout_ms=LONG, create=kind, if_exists=flag)
            if kind in ENDS:
                flag.touch()  # before the record, which would soon be a dead letter
            produce(broker, kind, ("batch", kind, 1))
        for crash in (False, True):
            if crash:
                broker.kill9()
            else:
                assert broker.stop() == 0
            with harness.time_limit(harness.AT_ONCE_S):
                broker.start()
            for kind, reason in ENDS.items():
                row = wait_for(broker, kind, lambda row: row["state"] == "FAILED", "has failed")
                assert reason in row["error"] and "`create`" in row["error"] and row["lag"] == 1, row
            for kind in HANGS:
                wait_for(broker, kind, lambda row: row["state"] == "RUNNING" and row["lag"] == 1, "has a lag")
        assert "is abandoned" not in broker.log_text(), broker.log_tail()
        for kind in KINDS:
            harness.millrace("process", "unload", kind, broker=broker)


if __name__ == "__main__":
    harness.main(globals())

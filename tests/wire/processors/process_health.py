#!/usr/bin/env python3
"""No failure looks healthy: crashes outside of `batch`, retries, workers that get no CPU time, and growing state."""

import functools
import hashlib
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import processors

DIRECTORY = tempfile.TemporaryDirectory()


@functools.lru_cache
def plugin(version):
    directory = pathlib.Path(DIRECTORY.name) / str(version)
    directory.mkdir()
    return processors.build("ailing.c", directory, f"-DVERSION={version}")


@functools.lru_cache
def tally():
    return processors.build("tally.c", DIRECTORY.name)


def produce(broker, *keys, value="v"):
    lines = [json.dumps({"key": key, "value": str(value), "timestamp": 1000 * i}) for i, key in enumerate(keys, 20)]
    harness.millrace("produce", "in", "-J", "-q", broker=broker, input="\n".join(lines))


def says(broker, *words):
    return harness.millrace(*words, broker=broker).stdout.decode()


def wait_for(broker, condition, what):
    def holds():
        row = processors.listed(broker)["ailing"]
        return row if condition(row) else None
    return harness.wait_until(holds, what=what)


def run(broker, callback, *words, version=1):
    return harness.millrace("process", "run", plugin(version), "--until-end", "-c", f"abort={callback}", *words,
                            broker=broker, check=False)


def test_a_timer_that_crashes_becomes_a_dead_letter():
    with harness.Broker({"log.retention.ms": -1}) as broker:
        produce(broker, "a", "b", "c")
        done = run(broker, "timer")
        assert done.returncode == 0 and says(broker, "consume", "out", "-F", "%k") == "ac", done
        letter, = harness.json_lines(says(broker, "consume", "ailing.dead", "--json"))
        headers = {header["name"]: header["value"] for header in letter["headers"]}
        assert letter["key"] == "b" and headers["millrace.timer"] == "0", letter
        assert "SIGABRT in `timer`" in headers["millrace.reason"], letter


def test_timers_and_rows_on_disk_are_skipped_once():
    good = [f"{letter}{n:0200}" for letter in "ac" for n in range(400)]
    next_day = json.dumps({"key": "z", "value": "v", "timestamp": 100000000}) + "\n"
    for callback, topic in ("timer", "out"), ("window", "rows"):
        with harness.Broker({"log.retention.ms": -1}) as broker:
            produce(broker, *good[:400], "b", *good[400:])
            processors.load(broker, plugin(1), "ailing", abort=callback, state_bytes_max="64k", timer_grace_ms="1d",
                            idle_advance="none")
            wait_for(broker, lambda row: row["records"] == 801 and (row["state_size"] or {}).get("disk_bytes"), "files")
            harness.millrace("produce", "in", "-J", "-q", broker=broker, input=2 * next_day)
            harness.wait_until(lambda: says(broker, "consume", topic, "-F", "%k ").split() == good, what="the results")
            row = wait_for(broker, lambda row: row["lag"] == 0, "the commit")
            assert (row["dead"], row["deaths"], row["warnings"]) == (1, 3, []), row
            assert says(broker, "consume", "ailing.dead", "-F", "%k") == "b"


def test_a_scan_can_delete_its_rows_in_memory_and_on_disk():
    sweep, keys = processors.build("sweep.c", DIRECTORY.name), [f"{n:0200}" for n in range(1000)]
    with harness.Broker({"log.retention.ms": -1}) as broker:
        produce(broker, *keys)
        for memory in "64m", "64k":
            words = ["process", "run", sweep, "--until-end", "--keep-state", "-n", f"sweep{memory}",
                     "-c", f"state.bytes.max={memory}", "-c", f"output.out={memory}"]
            for _ in range(2):  # the second run finds no rows
                harness.millrace(*words, broker=broker)
                assert says(broker, "consume", memory, "-F", "%k ").split() == keys


def test_a_run_counts_its_own_late_and_dead_records():
    with harness.Broker({"log.retention.ms": -1}) as broker:
        counts = []
        for keys in "abc", "d":  # the first run closes the windows of the second
            produce(broker, *keys)
            done = json.loads(run(broker, "timer", "--keep-state", "--json").stdout)
            counts.append([done[name] for name in ("records", "emitted", "late", "dropped", "dead")])
        assert counts == [[3, 5, 0, 0, 1], [1, 1, 2, 0, 0]], counts
        produce(broker, "e")
        assert b"2 records came too late" in run(broker, "timer", "--keep-state").stdout


def test_other_crashes_are_failures():
    with harness.Broker({"log.retention.ms": -1}) as broker:
        produce(broker, "a", "b", "c")
        for callback in "merge", "end", "migrate":
            if callback == "migrate":
                assert run(broker, "", "--keep-state").returncode == 0
            done = run(broker, callback, *["--keep-state"] * (callback == "migrate"), version=2)
            assert done.returncode == 1 and f"SIGABRT in `{callback}`" in done.stderr.decode(), done


def test_a_retry_shows_until_it_succeeds():
    with harness.Broker() as broker:
        flag = pathlib.Path(DIRECTORY.name) / "retry"
        processors.load(broker, plugin(1), "ailing")
        produce(broker, "retry", value=flag)
        row = wait_for(broker, lambda row: row["retries"] >= 2, "two tries")
        warning, = row["warnings"]
        assert (warning["kind"], warning["task"], warning["count"], row["error"]) == ("retry", 0, 1, None), row
        listed = harness.millrace("sql", "SHOW PROCESSORS", "--socket", broker.socket).stdout.decode()
        for text in says(broker, "process", "list"), says(broker, "process", "show", "ailing"), listed:
            assert re.search(r"the file is missing.*\(\d+ tries since 2", text), text
        assert b"WARNING ailing" in harness.millrace("top", "--once", "--socket", broker.socket).stdout
        flag.touch()
        assert wait_for(broker, lambda row: row["records"] == 1, "the record")["warnings"] == []


def test_the_watchdog_spares_a_stopped_worker():
    def stopped_ms(row):
        found = [re.search(r"for (\d+) ms.*stopped by a signal", warning["text"]) for warning in row["warnings"]]
        return max((int(one[1]) for one in found if one), default=0)

    with harness.Broker() as broker:
        processors.load(broker, plugin(1), "ailing", record_timeout_ms=500, max_record_ms=100)
        produce(broker, "stop")
        row = wait_for(broker, lambda row: stopped_ms(row) >= 1500 or row["deaths"], "three times the limit")
        assert row["deaths"] == 0 and row["warnings"][0]["kind"] == "stalled", row
        os.kill(int(re.search(r"(\d+) stops", broker.log_text())[1]), signal.SIGCONT)
        row = wait_for(broker, lambda row: row["records"] == 1 and not row["warnings"], "the record")
        assert row["deaths"] == row["dead"] == 0, row
        produce(broker, "stop")
        wait_for(broker, stopped_ms, "the next stop")
        harness.millrace("process", "unload", "ailing", broker=broker)


class Growing:
    """A broker with metrics, in which the state of tally.c grows."""

    def __init__(self):
        self.port, self.records = harness.free_port(), 0
        self.broker = harness.Broker({"metrics.listener": f"127.0.0.1:{self.port}"})

    def load(self, **config):
        harness.millrace("topics", "create", "keys", "-p", "2", broker=self.broker)
        processors.load(self.broker, tally(), "tally", **config)

    def row(self):
        return self.broker.ask("GET", "/v1/processors")[1]["processors"][0]

    def metrics(self):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=harness.WAIT_S)
        connection.request("GET", "/metrics")
        text = connection.getresponse().read().decode()
        connection.close()
        return {name: int(value) for name, value in re.findall(r"millrace_processor_(\w+)\{.*\} (\d+)", text)}

    def grow_until(self, condition):
        """Give the second task new keys that can't be compressed, until the processor's row meets the condition."""
        def settled():
            row = self.row()
            return (row["records"] == self.records or row["state"] == "FAILED") and row
        while True:
            keys = [hashlib.sha512(b"%d" % (self.records + i)).hexdigest() for i in range(60)]
            lines = [json.dumps({"partition": 1, "key": key, "value": ""}) for key in keys]
            harness.millrace("produce", "keys", "-J", "-q", broker=self.broker, input="\n".join(lines))
            self.records += len(keys)
            row = harness.wait_until(settled, what="the records")
            if condition(row):
                return row
            assert row["state"] != "FAILED", row

    def warns_before(self, limit):
        row = self.grow_until(lambda row: row["warnings"])
        size, (warning,) = row["state_size"], row["warnings"]
        assert (row["state"], row["deaths"], warning["kind"], warning["task"]) == ("RUNNING", 0, "state_size", 1), row
        assert (size["limit"], size["limit_bytes"]) == (limit, 128 << 10) and limit in warning["text"], row
        assert 80 <= size["used_percent"] == 100 * size["used_bytes"] // size["limit_bytes"] < 100, row
        return warning["text"]


def test_a_warning_comes_before_the_limit_of_the_disk():
    growing = Growing()
    with growing.broker as broker:
        growing.load(state_bytes_max="64k", state_disk_max="128k")
        size = growing.grow_until(lambda row: True)["state_size"]
        assert size["memory_bytes"] > 60 * 128 and size["disk_bytes"] == size["used_bytes"] == 0, size
        growing.warns_before("state.disk.max")
        assert "limit = state.disk.max" in says(broker, "process", "show", "tally")

        def agree():
            size, metrics = growing.row()["state_size"], growing.metrics()
            names = "memory_bytes", "disk_bytes", "used_bytes", "limit_bytes"
            return size and size["disk_bytes"] and all(metrics.get(f"state_{name}") == size[name] for name in names)
        harness.wait_until(agree, what="the metrics")
        broker.restart(crash=True)
        harness.wait_until(agree, what="the metrics after a crash")
        assert growing.row()["records"] == growing.records and growing.row()["deaths"] == 0, growing.row()


def test_a_warning_comes_before_the_limit_of_state_that_cannot_move():
    growing = Growing()
    with growing.broker as broker:
        (broker.data / "state").touch()
        growing.load(state_bytes_max="128k")
        assert "can't move to disk" in growing.warns_before("state.bytes.max")
        assert "state.bytes.max" in growing.grow_until(lambda row: row["state"] == "FAILED")["error"]


def fill_memory(broker, megabytes, **config):
    keys = "".join(f"{n:<4000}:\n" for n in range(250 * megabytes))
    harness.millrace("produce", "keys", "-K", ":", "-q", broker=broker, input=keys)
    processors.load(broker, tally(), "tally", **config)

    def ended():
        row = processors.listed(broker)["tally"]
        return (row["lag"] == 0 or row["state"] == "FAILED" or row["dead"]) and row
    return harness.wait_until(ended, what="the records")


@harness.unsanitized
def test_no_record_is_blamed_for_state_that_fills_the_worker():
    with harness.Broker() as broker:
        row = fill_memory(broker, 32, memory_max="32m", state_bytes_max="1g")
        assert (row["state"], row["dead"], row["state_size"]["limit"]) == ("FAILED", 0, "memory.max"), row
        assert "% of memory.max" in row["error"], row
        warning, = harness.wait_until(lambda: processors.listed(broker)["tally"]["warnings"], what="the warning")
        assert warning["kind"] == "memory", warning


@harness.unsanitized
def test_state_moves_to_disk_before_it_fills_the_worker():
    with harness.Broker() as broker:
        row = fill_memory(broker, 24, memory_max="100m")
        assert (row["lag"], row["deaths"], row["warnings"]) == (0, 0, []), row
        harness.wait_until(lambda: (processors.listed(broker)["tally"]["state_size"] or {}).get("disk_bytes"),
                           what="the files")


def test_a_processor_that_cannot_be_loaded_keeps_its_counters():
    growing = Growing()
    with growing.broker as broker:
        growing.load()
        growing.grow_until(lambda row: True)
        broker.stop()
        shutil.rmtree(broker.data / "plugins")
        broker.start()
        harness.wait_until(lambda: growing.row()["state"] == "FAILED", what="the failure")
        metrics = growing.metrics()
        assert metrics["records_total"] == metrics["emitted_total"] == growing.records, metrics
        assert growing.row()["state_size"] is None and "state_memory_bytes" not in metrics, metrics


if __name__ == "__main__":
    harness.main(globals())

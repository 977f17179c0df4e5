#!/usr/bin/env python3
"""No failure looks healthy: crashes outside of `batch`, retries, and workers that get no CPU time."""

import functools
import json
import os
import pathlib
import re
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


if __name__ == "__main__":
    harness.main(globals())

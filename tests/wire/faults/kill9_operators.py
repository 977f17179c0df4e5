"""kill9_operators.py - kill -9 of the broker and of its worker processes while processors join two streams, count
words behind an internal topic and group clicks into sessions: the results are those of a run without crashes.

The records are stored first. Then the processors are loaded, and processes are killed until everything is read. The
long command of tests/README.md: KILL_ROUNDS=500 KILL_RECORDS=10000000 tests/wire/faults/kill9_operators.py
"""

import contextlib
import hashlib
import os
import pathlib
import random
import signal
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import processors

ROUNDS = int(os.environ.get("KILL_ROUNDS", "6"))
RECORDS = int(os.environ.get("KILL_RECORDS", "200000"))
DONE_S = 60 + RECORDS // 2000
PARTITIONS = 3
MODULES = ("join", "sessions", "wordcount")
INPUTS = {"orders": 3000, "payments": 3000, "clicks": 900, "lines": 10}    # with the ms between two records


def in_order(digest: str, record: bytes) -> str:
    """Add a record to a digest of all records of a key in their order."""
    return hashlib.md5(digest.encode() + record).hexdigest()


def last_value(_: str, record: bytes) -> str:
    """Keep only the value of the last record: early results depend on where commits fall."""
    return record.split(b" ", 1)[1].decode()


OUTPUTS = {"paid": in_order, "unpaid": in_order, "sessions": in_order, "late-clicks": in_order,
           "word-counts": last_value}


def make_records(topic: str, step_ms: int, path: pathlib.Path, count: int = RECORDS // len(INPUTS),
                 late_ms: int = 40000) -> None:
    """Write the records of a topic as JSON lines. Their times rise, but one of ten is less than late_ms late."""
    choice = random.Random(topic)
    words = [f"w{number}" for number in range(5000)]
    keys = max(100, count // 10)
    with open(path, "w", encoding="ascii") as out:
        now = 1_700_000_000_000
        for number in range(count):
            now += choice.randrange(2 * step_ms)
            late = choice.randrange(late_ms) if number % 10 == 0 else 0
            value = " ".join(choice.choices(words, k=3)) if topic == "lines" else str(number)
            out.write(f'{{"key":"k{choice.randrange(keys)}","value":"{value}","timestamp":{now - late}}}\n')


def results(broker: harness.Broker, outputs: dict = OUTPUTS) -> dict[str, dict[bytes, str]]:
    """Return for each output and key a digest of its committed records, made by the function of the output."""
    found: dict[str, dict[bytes, str]] = {}
    for topic, add in outputs.items():
        keys: dict[bytes, str] = {}
        command = [harness.MILLRACE, "consume", topic, "--format", "%k\\t%T %v\\n", "-b", broker.bootstrap]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as reader:
            assert reader.stdout is not None
            for line in reader.stdout:
                key, record = line.split(b"\t", 1)
                keys[key] = add(keys.get(key, ""), record)
        assert reader.returncode == 0, f"consume {topic}: exit code {reader.returncode}"
        found[topic] = keys
    return found


def assert_equal(calm: dict[str, dict[bytes, str]], crashed: dict[str, dict[bytes, str]], seed: int) -> None:
    problems = []
    for topic, keys in calm.items():
        assert keys, f"{topic} is empty"
        different = [key for key in keys.keys() | crashed[topic].keys() if keys.get(key) != crashed[topic].get(key)]
        if different:
            problems.append(f"{topic}: {len(different)} keys differ, {len(keys.keys() - crashed[topic].keys())} of "
                            f"them are missing, for example {different[:5]}")
    assert not problems, f"seed {seed}: " + "; ".join(problems)


def is_done(broker: harness.Broker) -> bool:
    rows = processors.listed(broker).values()
    assert len(rows) == len(MODULES) + 1, list(rows)
    failed = [row for row in rows if row["state"] == "FAILED"]
    assert not failed, failed
    return all(row["state"] == "RUNNING" and row["lag"] == 0 for row in rows)


def worker_processes(broker: harness.Broker) -> list[int]:
    children = pathlib.Path(f"/proc/{broker.pid}/task/{broker.pid}/children").read_text(encoding="ascii")
    return [int(pid) for pid in children.split()]


def kill_something(broker: harness.Broker, dice: random.Random) -> None:
    """Kill the broker, or one of its worker processes."""
    workers = worker_processes(broker)
    if workers and dice.random() < 0.5:
        with contextlib.suppress(ProcessLookupError):  # it was killed in the round before
            os.kill(dice.choice(workers), signal.SIGKILL)
        return
    broker.kill9()
    broker.start()


def run_once(files: dict[str, pathlib.Path], rounds: int, seed: int) -> tuple[dict[str, dict[bytes, str]], int]:
    """Return the results, and how many kills fell while records were being processed."""
    dice, inside = random.Random(seed), 0
    with harness.Broker({"num.partitions": PARTITIONS, "clock": "real" if rounds else "manual"}) as broker:
        for topic, path in files.items():
            harness.millrace("topics", "create", topic, "--partitions", PARTITIONS, broker=broker)
            harness.millrace("produce", topic, path, "-J", "-q", broker=broker, timeout_s=DONE_S)
        for module in MODULES:
            plugin = harness.BUILD / "processors" / f"{module}.so"
            # Without idle.advance, the end of the input decides which windows close, not the time of the test.
            harness.millrace("process", "load", plugin, "-c", "idle.ms=1s", "-c", "idle.advance=none", broker=broker)
        for _ in range(rounds):
            time.sleep(dice.uniform(0.02, 0.4) if inside else 0)  # a fast machine is done after 0.4 s
            inside += not is_done(broker)
            kill_something(broker, dice)
        if rounds:
            harness.wait_until(lambda: is_done(broker), DONE_S, "the end of the records", every_s=0.2)
        processors.finish(broker)
        return results(broker), inside


def test_results_equal_a_run_without_crashes() -> None:
    seed = harness.seed()
    with tempfile.TemporaryDirectory(prefix="millrace-operators-") as directory:
        files = {topic: pathlib.Path(directory) / topic for topic in INPUTS}
        for topic, step_ms in INPUTS.items():
            make_records(topic, step_ms, files[topic])
        calm, _ = run_once(files, 0, 0)
        crashed, inside = run_once(files, ROUNDS, seed)
    print(f"# {RECORDS} records, {ROUNDS} kills, {inside} of them while records were processed; "
          + ", ".join(f"{topic}: {len(keys)} keys" for topic, keys in calm.items()))
    assert inside or not harness.checks_speed(), "no kill fell into the processing: raise KILL_RECORDS"
    assert_equal(calm, crashed, seed)


if __name__ == "__main__":
    harness.main(globals())

#!/usr/bin/env python3
"""`millrace process test`: a processor writes the same without a broker as with one, and errors name their cause."""

import json
import pathlib
import random
import signal
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import processors

PARTITIONS = 3


def records(seed: int, count: int) -> list[dict[str, object]]:
    """Records whose times rise, except for some that are late and one that is two years ahead."""
    made, now, choice = [], 1_700_000_000_000, random.Random(seed)
    for number in range(count):
        now += choice.randrange(40)
        late = choice.choice([0, 0, 0, 100, 3000])
        made.append({"key": choice.choice("abcdef"), "value": "bad" if number % 50 == 7 else f"v{number}",
                     "timestamp": 1_750_000_000_000 if number == count // 2 else now - late,
                     "headers": {"number": str(number)}, "partition": choice.randrange(PARTITIONS)})
    return made


def consumed(broker: harness.Broker, topic: str) -> list[dict[str, object]]:
    return harness.json_lines(harness.millrace("consume", topic, "--json", broker=broker).stdout)


def by_partition(found: list[dict[str, object]]) -> dict[object, list[dict[str, object]]]:
    """The records of each partition of each topic, in their order."""
    sorted_records: dict[object, list[dict[str, object]]] = {}
    for record in found:
        sorted_records.setdefault(f"{record['topic']}-{record['partition']}", []).append(record)
    return sorted_records


def test_the_output_is_that_of_the_broker() -> None:
    with tempfile.TemporaryDirectory() as directory, harness.Broker({"num.partitions": PARTITIONS}) as broker:
        plugin = processors.build("report.c", directory)
        lines = "".join(json.dumps(record) + "\n" for record in records(1, 2000))
        harness.millrace("topics", "create", "in", broker=broker)
        harness.millrace("produce", "in", "-J", "-q", broker=broker, input=lines)
        stored = harness.millrace("consume", "in", "--json", broker=broker).stdout
        expected = harness.json_lines(harness.millrace("process", "test", plugin, "-", "-q", input=stored).stdout)
        processors.load(broker, plugin, "report", idle_ms="3s", idle_advance="wallclock")
        topics = {record["topic"] for record in expected}
        assert topics == {"out", "counts", "report.dead"}, topics

        def all_written() -> list[dict[str, object]] | None:
            found = [record for topic in sorted(topics) for record in consumed(broker, topic)]
            return found if len(found) >= len(expected) else None
        written = by_partition(harness.wait_until(all_written, what=f"{len(expected)} records", every_s=0.3))
        for name, wanted in by_partition(expected).items():
            assert written[name] == wanted, next(pair for pair in zip(written[name], wanted) if pair[0] != pair[1])


def try_lines(plugin: pathlib.Path, lines: bytes, *words: object) -> tuple[int, list[str], str]:
    """Return the exit code, the values of all records, and standard error."""
    file = plugin.parent / "input.jsonl"
    file.write_bytes(lines)
    done = harness.millrace("process", "test", plugin, file, *words, check=False)
    return done.returncode, [record["value"] for record in harness.json_lines(done.stdout)], done.stderr.decode()


def test_files_as_people_have_them() -> None:
    with tempfile.TemporaryDirectory() as directory:
        plugin = processors.build("report.c", directory)
        text = '\ufeff{"key":"ä","value":"1"}\r\n\r\n{"key":"ä","value":"2","timestamp":999}\r\n{"key":"ä"}'
        for lines in (text.encode(), text.encode("utf-16-le")):
            code, values, errors = try_lines(plugin, lines)
            assert (code, values) == (0, ["1", "2", None, "0: 2", "1000: 1"]), (code, values, errors)
            assert "report: 3 records, 5 emitted" in errors, errors


def test_a_mistake_is_named_with_its_line() -> None:
    with tempfile.TemporaryDirectory() as directory:
        plugin = processors.build("report.c", directory)
        good = b'{"key":"k","value":"v"}\n\n'
        for line, words, message in [
                (b"{", (), "input.jsonl:3: not JSON"),
                (b'{"topic":"other"}', (), "input.jsonl:3: 'other' is not an input topic; expected 'in'"),
                (b'{"value":"no key"}', (), "input.jsonl:3: processor 'report': win_add: the key is null"),
                (b"", ("--config", "window.second.size=1"), "unknown key"),
                (b"", ("--name", "other"), "there is no processor 'other'")]:
            code, _, errors = try_lines(plugin, good + line, *words)
            assert code == 1 and message in errors, (code, errors)
        done = harness.millrace("process", "test", plugin, plugin.parent / "none", check=False)
        assert done.returncode == 1 and b"No such file" in done.stderr, done
        done = harness.millrace("process", "test", plugin.parent / "input.jsonl", "-", check=False)
        assert done.returncode == 1 and b"it is not an ELF file" in done.stderr, done


def ticks(pid: int) -> int:
    """Return how much processor time a process has used, in ticks of 10 ms. Until its loop, it needs less than one."""
    return int(pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11])


def test_a_crash_or_an_endless_loop_is_found_by_its_line() -> None:
    with tempfile.TemporaryDirectory() as directory:
        plugin = processors.build("report.c", directory)
        code, values, errors = try_lines(plugin, b'{"key":"k","value":"v"}\n{"key":"k","value":"crash"}')
        assert code == -signal.SIGABRT and values == ["v"], (code, values, errors)
        assert "input.jsonl:2: the processor crashed in `batch`" in errors, errors
        file = plugin.parent / "input.jsonl"
        file.write_text('{"key":"k","value":"hang"}')
        process = harness.spawn([harness.MILLRACE, "process", "test", plugin, file], stderr=subprocess.PIPE)
        harness.wait_until(lambda: ticks(process.pid) > 30, what="the processor is in its loop")
        process.send_signal(signal.SIGINT)
        _, error = process.communicate(timeout=harness.WAIT_S)
        assert b"input.jsonl:1: interrupted in `batch`" in error, error


if __name__ == "__main__":
    harness.main(globals())

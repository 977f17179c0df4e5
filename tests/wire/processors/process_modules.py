#!/usr/bin/env python3
"""Modules with several processors, which pass records to each other through an internal topic."""

import collections
import json
import pathlib
import random
import sys
import tempfile
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import processors

PARTITIONS = 4
WORDS = [f"w{n}" for n in range(50)]


def some_lines(seed: int, number: int) -> list[str]:
    source = random.Random(seed)
    return [" ".join(source.choices(WORDS, k=source.randint(1, 9))) for _ in range(number)]


def produce(broker: harness.Broker, lines: list[str]) -> None:
    records = (json.dumps({"value": line, "partition": n % PARTITIONS}) for n, line in enumerate(lines))
    harness.millrace("produce", "lines", "-J", "-q", broker=broker, input="\n".join(records))


def wait_for_counts(broker: harness.Broker, lines: list[str]) -> None:
    """Wait until `word-counts` has one record for each word, and compare the highest counts with the exact ones."""
    exact = collections.Counter(word for line in lines for word in line.split())

    def read() -> list[dict[str, Any]] | None:
        rows = harness.json_lines(harness.millrace("consume", "word-counts", "--json", broker=broker).stdout)
        return rows if len(rows) >= exact.total() else None
    rows = harness.wait_until(read, 60, f"{exact.total()} counts", every_s=0.3)
    assert len(rows) == exact.total(), (len(rows), exact.total())
    counts: dict[str, int] = {}
    for row in rows:
        counts[row["key"]] = max(int(row["value"]), counts.get(row["key"], 0))
    assert counts == exact, {word: (counts.get(word), exact[word]) for word in exact
                             if counts.get(word) != exact[word]}


def test_words_are_counted_exactly_when_the_broker_is_killed_and_the_module_replaced() -> None:
    with harness.Broker() as broker, tempfile.TemporaryDirectory() as directory:
        plugin = processors.build("words.c", directory)
        harness.millrace("topics", "create", "lines", "-p", str(PARTITIONS), broker=broker)
        loaded = harness.millrace("process", "load", plugin, broker=broker)
        assert loaded.stdout == b"words: loaded\n", loaded
        lines = some_lines(1, 4000)
        for number in range(4):
            produce(broker, lines[number * 1000:(number + 1) * 1000])
            if number % 2:
                harness.millrace("process", "load", plugin, "--replace", broker=broker)
            else:
                broker.restart(crash=True)
        wait_for_counts(broker, lines)
        rows = processors.listed(broker)
        assert {name: row["instance"] for name, row in rows.items()} == {"split": "words", "count": "words"}, rows
        table = harness.millrace("process", "list", broker=broker).stdout.decode().splitlines()
        assert table[0].split()[:2] == ["INSTANCE", "NAME"] and table[1].split()[:2] == ["words", "split"], table


def test_an_internal_topic_shows_clients_only_its_records() -> None:
    with harness.Broker() as broker, tempfile.TemporaryDirectory() as directory:
        plugin = processors.build("words.c", directory)
        harness.millrace("topics", "create", "lines", "-p", str(PARTITIONS), broker=broker)
        harness.millrace("process", "load", plugin, "--name", "copy", broker=broker)
        produce(broker, ["a b", "c"])
        wait_for_counts(broker, ["a b", "c"])
        rows = harness.json_lines(harness.millrace("consume", "copy-words-repartition", "--json", broker=broker).stdout)
        assert sorted(row["key"] for row in rows) == ["a", "b", "c"], rows
        refused = harness.millrace("process", "unload", "copy-split", broker=broker, check=False)
        assert refused.returncode == 1 and b"'copy'" in refused.stderr, refused
        harness.millrace("process", "unload", "copy", "--forget", broker=broker)
        assert processors.listed(broker) == {}
        topics = harness.millrace("topics", "list", broker=broker).stdout
        assert b"copy-" not in topics and b"word-counts" in topics, topics


def test_a_library_beside_the_plugin_is_refused_with_the_cause() -> None:
    with harness.Broker() as broker, tempfile.TemporaryDirectory() as directory:
        harness.run(["cc", "-shared", "-xc", "/dev/null", "-o", f"{directory}/libown.so"])
        plugin = processors.build("words.c", directory, f"-L{directory}", "-Wl,--no-as-needed,-rpath,$ORIGIN", "-lown")
        refused = processors.load(broker, plugin, "p", check=False)
        assert refused.returncode == 1 and b"libown.so" in refused.stderr and b"own copy" in refused.stderr, refused


if __name__ == "__main__":
    harness.main(globals())

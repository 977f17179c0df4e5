#!/usr/bin/env python3
"""`millrace process query`: the state of a running processor, from the command line and over the control socket."""

import collections
import json
import pathlib
import sys
import tempfile
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import processors

PARTITIONS = 3
KEYS = ["a", "b c", "ä", "b", "z"]


def with_counts(broker: harness.Broker, directory: str, lines: int) -> collections.Counter[str]:
    """Load a processor that counts keys, with a task for each partition. Return the counts that it must have."""
    harness.millrace("topics", "create", "a", "b", "-p", str(PARTITIONS), broker=broker)
    records = [{"key": KEYS[number * number % 5], "value": "v", "partition": number % PARTITIONS}
               for number in range(lines)]
    harness.millrace("produce", "a", "-J", "-q", broker=broker, input="\n".join(map(json.dumps, records)))
    processors.load(broker, processors.build("counting.c", directory), "counting")
    harness.wait_until(lambda: processors.listed(broker)["counting"]["lag"] == 0, what="all records are counted")
    return collections.Counter(str(record["key"]) for record in records)


def query(broker: harness.Broker, *words: str, check: bool = True) -> typing.Any:
    return harness.millrace("process", "query", *words, broker=broker, check=check)


def test_rows_of_all_tasks_in_the_order_of_keys() -> None:
    with tempfile.TemporaryDirectory() as directory, harness.Broker() as broker:
        expected = with_counts(broker, directory, 100)
        rows = harness.json_lines(query(broker, "counting", "counts", "--json").stdout)
        keys = [row["key"] for row in rows]
        assert keys == sorted(keys, key=str.encode), keys
        found: collections.Counter[str] = collections.Counter()
        for row in rows:
            found[row["key"]] += row["number"]
        assert found == expected, (found, expected)
        assert [row["key"] for row in rows if row["key"].startswith("b")] == \
            [row["key"] for row in harness.json_lines(query(broker, "counting", "counts", "--prefix", "b",
                                                            "--json").stdout)]
        first = harness.json_lines(query(broker, "counting", "counts", "-n", "2", "--from", "b", "--json").stdout)
        assert first == [row for row in rows if row["key"] >= "b"][:2], first


def test_one_key_is_printed_as_its_value() -> None:
    with tempfile.TemporaryDirectory() as directory, harness.Broker() as broker:
        with_counts(broker, directory, 1)
        assert query(broker, "counting", "counts", "a").stdout == b"1\n"
        assert query(broker, "counting", "counts").stdout.split() == [b"KEY", b"NUMBER", b"a", b"1"]
        for words, code, message in [(("counts", "none"), 1, b"has no key 'none'"),
                                     (("other",), 1, b"it has 'counts'"),
                                     (("counts", "a", "--from", "b"), 2, b"cannot be combined"),
                                     (("counts", "--time", "soon"), 2, b"'soon' is not a time")]:
            done = query(broker, "counting", *words, check=False)
            assert done.returncode == code and message in done.stderr, done
        done = query(broker, "other", "counts", check=False)
        assert done.returncode == 1 and b"there is no processor 'other'" in done.stderr, done


if __name__ == "__main__":
    harness.main(globals())

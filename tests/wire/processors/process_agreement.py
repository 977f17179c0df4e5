#!/usr/bin/env python3
"""`process test` and `process run --until-end -b` write the same records as a bounded run in the broker."""

import json
import pathlib
import random
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import processors

EXAMPLES = harness.BUILD / "processors"
PARTITIONS = 3
START_MS = 1_700_000_000_000


def records(count, step_ms, make, seed=1):
    """Records with the keys and values that `make` returns. Their times rise, except for some that are late."""
    choice, now, made = random.Random(seed), START_MS, []
    for _ in range(count):
        now += choice.randrange(step_ms)
        key, value = make(choice)
        made.append({"key": key, "value": value, "timestamp": now - choice.choice([0] * 9 + [20 * step_ms])})
    return made


def produce(broker, topic, made, partitions=PARTITIONS):
    harness.millrace("topics", "create", topic, "-p", partitions, broker=broker)
    harness.millrace("produce", topic, "-J", "-q", broker=broker, input="".join(json.dumps(one) + "\n" for one in made))


def consume(broker, topics):
    return b"".join(harness.millrace("consume", topic, "--json", broker=broker).stdout for topic in topics)


def by_key(lines):
    """The records of each key in their order. The order of different tasks is not defined."""
    found = {}
    for one in harness.json_lines(lines):
        found.setdefault((one["topic"].removeprefix("b-"), one["key"]), []).append(
            (one["partition"], one["timestamp"], one["value"], one["headers"]))
    return found


def check(file, inputs, outputs, dead=()):
    """Run a file in the three ways. `inputs` has the records of each topic."""
    with harness.Broker({"num.partitions": PARTITIONS}) as broker:
        for topic, made in inputs.items():
            produce(broker, topic, made)
        harness.millrace("process", "run", file, "--until-end", broker=broker)
        expected = by_key(consume(broker, outputs))
        assert {topic for topic, _ in expected} == set(outputs), expected
        letters = by_key(consume(broker, dead))
        assert {topic for topic, _ in letters} == set(dead), letters
        renamed = [word for topic in outputs for word in ("-c", f"output.{topic}=b-{topic}")]
        harness.millrace("process", "run", file, "--until-end", "-b", broker.bootstrap, *renamed)
        tested = harness.millrace("process", "test", file, "-", "-p", PARTITIONS, input=consume(broker, inputs)).stdout
        for way, lines, wanted in (("run -b", consume(broker, [f"b-{topic}" for topic in outputs]), expected),
                                   ("test", tested, expected | letters)):
            found = by_key(lines)
            for key in wanted.keys() | found.keys():
                assert found.get(key) == wanted.get(key), (way, key, found.get(key), wanted.get(key))


def test_session_windows_and_late_records():
    clicks = records(300, 8000, lambda choice: (choice.choice("abcdefgh"), ""))
    check(EXAMPLES / "sessions.so", {"clicks": clicks}, ["sessions", "late-clicks"])


def test_two_streams_and_timers():
    def make(choice):
        return f"o{choice.randrange(40)}", str(choice.randrange(100))
    check(EXAMPLES / "join.so", {"orders": records(200, 400_000, make), "payments": records(200, 400_000, make, 2)},
          ["paid", "unpaid"], ["join.dead"])


def test_a_global_table():
    customers = records(50, 1000, lambda choice: (choice.choice("abcde"), str(choice.randrange(100))))
    orders = records(200, 250, lambda choice: (choice.choice("pqrstu"), f'{{"customer":"{choice.choice("abcdef")}"}}'))
    check(EXAMPLES / "enrich.so", {"orders": orders, "customers": customers}, ["orders-enriched"])


def test_an_internal_topic_has_the_partitions_of_the_inputs_even_if_they_are_empty():
    products = "acfghln"  # none of these keys belongs to the last partition
    prices = [{"key": key, "value": f"price of {key}", "timestamp": START_MS} for key in products]
    orders = [{"key": f"o{key}", "value": key, "timestamp": START_MS + 1, "partition": 0} for key in products]
    with tempfile.TemporaryDirectory() as directory:
        check(processors.build("prices.c", directory), {"orders": orders, "prices": prices}, ["priced"])


def test_a_continuous_query():
    with tempfile.TemporaryDirectory() as directory:
        script = pathlib.Path(directory, "query.sql")
        script.write_text("CREATE STREAM clicks (page VARCHAR);\n"
                          "CREATE TABLE views AS SELECT page, COUNT(*) AS n FROM clicks\n"
                          "WINDOW TUMBLING (SIZE 10 SECONDS) GROUP BY page EMIT FINAL;\n")
        clicks = records(300, 500, lambda choice: (choice.choice("pqrstu"), f'{{"page":"{choice.choice("abc")}"}}'))
        check(script, {"clicks": clicks}, ["views"])


def test_topics_that_would_give_wrong_results_are_refused():
    with harness.Broker() as broker:
        for topic, partitions in (("orders", 2), ("payments", 3)):
            produce(broker, topic, [{"key": key, "value": "1"} for key in "abcdefgh"], partitions)
        for more, message in (([], b"same number of partitions, but have 2 and 3"),
                              (["-c", "output.paid=orders"], b"'orders' is used as input and as output")):
            words = ["process", "run", EXAMPLES / "join.so", "--until-end", *more]
            for done in (harness.millrace(*words, broker=broker, check=False),
                         harness.millrace(*words, "-b", broker.bootstrap, check=False)):
                assert done.returncode == 1 and message in done.stderr, done


if __name__ == "__main__":
    harness.main(globals())

#!/usr/bin/env python3
"""The example processors do what their comments say: `millrace process test` with small inputs."""

import json
import math
import pathlib
import random
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness

EXAMPLES = harness.BUILD / "processors"


def run(example: str, records: list[dict[str, object]], *options: str) -> dict[str, list[tuple[str, str]]]:
    """Return the records that an example writes: (key, value) by topic."""
    lines = "".join(json.dumps(record) + "\n" for record in records)
    result = harness.millrace("process", "test", str(EXAMPLES / f"{example}.so"), "-", "-q", *options, input=lines)
    found: dict[str, list[tuple[str, str]]] = {}
    for record in harness.json_lines(result.stdout):
        found.setdefault(str(record["topic"]), []).append((record["key"], record["value"]))
    return found


def values(*texts: str) -> list[dict[str, object]]:
    return [{"value": text} for text in texts]


def test_hashtags() -> None:
    found = run("hashtags", values("a #One #two", "#ONE", "none"), "--config", "window.hop.step.ms=60s")
    rows = [json.loads(value) for _, value in found["trending"]]
    assert [(row["rank"], row["tag"], row["count"]) for row in rows] == [(1, "#one", 2), (2, "#two", 1)], rows


def test_wordcount() -> None:
    found = run("wordcount", values("The cat and the dog", "the end, a dog"), "--partitions", "3")
    assert dict(found["word-counts"]) == {"the": "3", "dog": "2", "cat": "1", "and": "1", "end": "1", "a": "1"}, found


def test_sessions() -> None:
    clicks = [("ann", 0), ("ann", 20), ("bob", 25), ("ann", 45), ("ann", 200), ("ann", 90), ("bob", 300)]
    found = run("sessions", [{"key": user, "value": "", "timestamp": 1000 * at} for user, at in clicks])
    assert [(user, json.loads(text)) for user, text in found["sessions"]] == [
        ("bob", {"start": 25000, "ms": 0, "clicks": 1}), ("ann", {"start": 0, "ms": 45000, "clicks": 3}),
        ("ann", {"start": 200000, "ms": 0, "clicks": 1}), ("bob", {"start": 300000, "ms": 0, "clicks": 1})], found
    assert found["late-clicks"] == [("ann", "")], found


def test_dedup() -> None:
    events = [("e1", 0), ("e2", 1), ("e1", 599), ("e1", 600), ("e1", 601)]
    found = run("dedup", [{"key": name, "value": str(at), "timestamp": 1000 * at} for name, at in events])
    assert found == {"events-once": [("e1", "0"), ("e2", "1"), ("e1", "600")]}, found


def test_join() -> None:
    hour = 3600000
    records: list[dict[str, object]] = [
        {"topic": "orders", "key": "o1", "value": "1", "timestamp": 1000},
        {"topic": "payments", "key": "o1", "value": "2", "timestamp": 2000},
        {"topic": "payments", "key": "o2", "value": "3", "timestamp": 3000},
        {"topic": "orders", "key": "o2", "value": "4", "timestamp": 4000},
        {"topic": "orders", "key": "o3", "value": "5", "timestamp": 5000},
        {"topic": "payments", "key": "o3", "value": "6", "timestamp": 5001 + hour}]
    found = run("join", records)
    assert found == {"paid": [("o1", '{"order":1,"payment":2}'), ("o2", '{"order":4,"payment":3}')],
                     "unpaid": [("o3", "5")]}, found


def test_enrich() -> None:
    """Orders find their customer in another partition, as it was at their time."""
    customers = [("ann", '{"city":"Oslo"}', 1000), ("ann", '{"city":"Rome"}', 3000)]
    orders = [("o1", "ann", 2000), ("o2", "bob", 2001), ("o3", "ann", 3001), ("o4", "ann", 2999)]
    found = run("enrich", [
        *({"topic": "customers", "key": key, "value": value, "timestamp": at} for key, value, at in customers),
        *({"topic": "orders", "key": key, "value": json.dumps({"customer": customer}), "timestamp": at}
          for key, customer, at in orders)], "--partitions", "4")
    cities = {key: json.loads(value)["customer"] for key, value in found["orders-enriched"]}
    assert cities == {"o1": {"city": "Oslo"}, "o2": None, "o3": {"city": "Rome"}, "o4": {"city": "Oslo"}}, found


def test_anomaly() -> None:
    found = run("anomaly", [{"key": "s", "value": str(20 + number % 3)} for number in range(30)]
                + [{"key": "s", "value": "30"}, {"key": "s", "value": "warm"}])
    assert [json.loads(text)["value"] for _, text in found["anomalies"]] == [30], found
    assert found["anomaly.dead"] == [("s", "warm")], found


def test_kmeans() -> None:
    choice = random.Random(1)
    points = [f"{number % 2 * 10 + choice.random()} {number // 2 % 2 * 10 + choice.random()}" for number in range(4000)]
    found = run("kmeans", values(*points))
    centres = sorted(tuple(round(float(x)) // 5 for x in text.split()) for _, text in found["centres"])
    assert centres == [(0, 0), (0, 2), (2, 0), (2, 2)] and len(found["clusters"]) == len(points), centres


def samples(count: int, logistic: bool) -> list[dict[str, object]]:
    """Samples of 1 + 2 x - z, or of its logistic function."""
    choice, made = random.Random(2), []
    for _ in range(count):
        x, z = choice.uniform(-2, 2), choice.uniform(-2, 2)
        y = 1 + 2 * x - z
        made.append(f"{int(choice.random() < 1 / (1 + math.exp(-y))) if logistic else y} {x} {z}")
    return values(*made)


def test_regression() -> None:
    for logistic, tolerance in ((False, 0.01), (True, 0.3)):
        found = run("regression", samples(20000, logistic), "--config", f"logistic={str(logistic).lower()}")
        weights = [float(text) for _, text in found["model"]]
        assert all(abs(got - wanted) < tolerance for got, wanted in zip(weights, (1, 2, -1))), weights


def test_components() -> None:
    found = run("components", values("b a", "c b", "x y", "a c", "bad"))
    assert found["components"] == [("a", "a"), ("b", "a"), ("c", "a"), ("x", "x"), ("y", "x")], found
    assert found["components.dead"] == [(None, "bad")], found


def test_pagerank() -> None:
    found = run("pagerank", values("hub a", "hub b", "a hub", "b hub", "c hub"))
    ranks = {node: float(text) for node, text in found["ranks"]}
    assert abs(sum(ranks.values()) - 1) < 0.001 and math.isclose(ranks["a"], ranks["b"]), ranks
    assert ranks["hub"] > ranks["a"] > ranks["c"], ranks


def test_sums() -> None:
    found = run("sums", [{"key": "k", "value": text} for text in ("1.5", "2", "none")])
    assert found == {"sums": [("k", "3.500000 1.500000")], "sums.dead": [("k", "none")]}, found


if __name__ == "__main__":
    harness.main(globals())

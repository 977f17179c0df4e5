#!/usr/bin/env python3
"""The example processors do what their comments say: `millrace process test` with small inputs."""

import base64
import json
import math
import pathlib
import random
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness

sys.path.append(str(harness.ROOT / "tools" / "sample"))
import count as reference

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


def configs(**settings: object) -> list[str]:
    return [word for key, value in settings.items() for word in ("-c", f"{key.replace('_', '.')}={value}")]


def test_hashtags_of_a_field() -> None:
    posts = values(json.dumps({"url": "x#top", "text": "a\n#café"}), '{"text":null}', "#plain")
    found = run("hashtags", posts, *configs(field="text", window_hop_step_ms="60s"))
    assert [json.loads(value)["tag"] for _, value in found["trending"]] == ["#café"], found
    assert found["hashtags.dead"] == [(None, "#plain")], found


def test_hashtags_end_at_signs_and_are_utf8() -> None:
    def counted(*posts: bytes) -> dict[str, int]:
        found = run("hashtags", [{"value_base64": base64.b64encode(post).decode()} for post in posts],
                    *configs(window_hop_step_ms="60s"))
        return {row["tag"]: row["count"] for row in (json.loads(value) for _, value in found["trending"])}
    posts = ["#go🚀 #Go… #go\u00a0x #go #🚀 #佐々木、#éA_1”#é".encode(), ("#go，" + "长" * 40 + " #" + "é" * 51).encode(),
             b"#caf\xe9 #a\xed\xa0\x80 #b\xc0\x80 #c\x80 #d\xf0\x9f"]
    expected = {"#go": 5, "#佐々木": 1, "#éa_1": 1, "#é": 1}
    assert counted(*posts) == expected
    assert sorted(tag.decode() for post in posts for tag in reference.tags_of(post)) == sorted(
        tag for tag, number in expected.items() for _ in range(number))


def test_words_beyond_ascii() -> None:
    found = run("wordcount", values(json.dumps({"line": "\ufeff“Café”—naïve\u00a0café😀x\ny"})), "-c", "field=line")
    assert dict(found["word-counts"]) == {"café": "2", "naïve": "1", "x": "1", "y": "1"}, found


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


def test_join_loses_no_late_order() -> None:
    def record(topic, key, minute):
        return {"topic": topic, "key": key, "value": "{}", "timestamp": 1_700_000_000_000 + 60_000 * minute}

    others = [record(topic, f"n{minute}", minute) for minute in range(2, 180) for topic in ("orders", "payments")]
    records = [record("payments", "late", 1), *others, record("orders", "late", 0)]
    for commit in ("1", "1000"):
        found = run("join", records, "--commit", commit)
        assert [topic for topic, rows in found.items() if "late" in dict(rows)] == ["join.dead"], (commit, found.keys())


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


def test_enrich_and_join_read_real_json() -> None:
    order = json.dumps({"gift": {"customer": "bob"}, "note": "x" * 5000, "customer": "é"}, indent=1)
    orders = (order, '{"customer":7}', '{"customer":7')
    found = run("enrich", [*({"topic": "customers", "key": key, "value": '"C"'} for key in ("é", "7")),
                           *({"topic": "orders", "value": text} for text in orders)])
    assert [json.loads(value) for _, value in found["orders-enriched"]] == [
        {"order": json.loads(order), "customer": "C"}, {"order": {"customer": 7}, "customer": "C"}], found
    assert found["enrich.dead"] == [(None, '{"customer":7')], found
    found = run("join", [{"topic": topic, "key": "o", "value": value} for topic, value in (
        ("orders", "no JSON"), ("orders", order), ("payments", "\2"))], *configs(payments_format='avro schema="int"'))
    assert found == {"join.dead": [("o", "no JSON")], "paid": [("o", f'{{"order":{order},"payment":1}}')]}, found


def test_what_is_not_a_number_is_rejected() -> None:
    for example, start in (("anomaly", ""), ("sums", ""), ("kmeans", "1 "), ("regression", "1 "), ("pagerank", "a b ")):
        bad = [start + text for text in ("nan", "inf", "1e200", "1,5", "20C", "1 2", "1\0")] + [""]
        found = run(example, [{"key": "k", "value": text} for text in [start + "+.5\r\n", *bad]])
        assert [value for _, value in found[f"{example}.dead"]] == bad, (example, found)


def test_wrong_settings_are_refused() -> None:
    for example, setting, message in (
            ("kmeans", "clusters=0", "clusters must be"), ("pagerank", "damping=1", "damping must be"),
            ("anomaly", "deviations=x", "deviations must be"), ("regression", "delimiter=ab", "one character"),
            ("hashtags", 'format=avro schema="string"', "must name the fields")):
        done = harness.millrace("process", "test", EXAMPLES / f"{example}.so", "-", "-c", setting, input="",
                                check=False)
        assert done.returncode == 1 and message in done.stderr.decode(), done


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


def test_kmeans_of_fields() -> None:
    points = [{"x": 100 * (number % 12), "rest": [number // 12] * 40} for number in range(24)]
    found = run("kmeans", values(*map(json.dumps, points), '{"x":"1"}'),
                *configs(clusters=12, dimensions=41, fields="x,rest"))
    assert [key for key, _ in found["clusters"]] == [str(number % 12) for number in range(24)], found
    assert found["centres"][11] == ("11", "1100" + " 0.50025" * 40) and len(found["kmeans.dead"]) == 1, found
    assert run("kmeans", values("1, 2"), "-c", "delimiter=,")["centres"] == [("0", "1 2")]


def test_regression_with_many_features() -> None:
    found = run("regression", values("1 2", "101" + " 1.00000" * 100), "-c", "features=100")
    assert [text for _, text in found["model"]] == ["1"] * 101 and found["regression.dead"] == [(None, "1 2")], found
    assert list(run("regression", values("2 1"), "-c", "logistic=true")) == ["regression.dead"]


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


def test_regression_of_unscaled_features() -> None:
    """The last feature follows from the others, so it gets no weight."""
    choice = random.Random(4)
    houses = [(choice.uniform(40, 250), choice.randrange(1, 7)) for _ in range(2000)]
    found = run("regression", values(*(f"{50000 + 3000 * area + 10000 * rooms + noise} {area} {rooms} {7 - rooms}"
                                       for area, rooms in houses[:100] for noise in (-9000, 9000))))
    assert [round(float(text), 3) for _, text in found["model"]] == [50000, 3000, 10000, 0], found["model"]
    found = run("regression", values(*(f"{int(choice.random() < 1 / (1 + math.exp(6 - 0.03 * area - 0.5 * rooms)))} "
                                       f"{area} {rooms}" for area, rooms in houses)), "-c", "logistic=true")
    assert all(math.isclose(float(text), wanted, rel_tol=0.2)
               for (_, text), wanted in zip(found["model"], (-6, 0.03, 0.5))), found["model"]


def test_edges_in_other_notations_are_rejected() -> None:
    for example in ("components", "pagerank"):
        bad = ["a, b", "a ,b", "a,b 1", "a; b", '["a", "b"]', "[1 2]", '{"a": "b"}',
               '"a" "b"', "'a' 'b'", "1 -> 2", "1: 2"]
        found = run(example, values("10.0.0.1:80 #é", *bad))
        assert [value for _, value in found[f"{example}.dead"]] == bad, found
        found = run(example, values("a, b (c)", '["a", "b"]', "(1, 2)"), "-c", "delimiter=,")
        assert [value for _, value in found[f"{example}.dead"]] == ['["a", "b"]', "(1, 2)"], found


def test_components() -> None:
    found = run("components", values("b a", "c b", "x y", "a c", "bad"))
    assert found["components"] == [("a", "a"), ("b", "a"), ("c", "a"), ("x", "x"), ("y", "x")], found
    assert found["components.dead"] == [(None, "bad")], found


def random_edges(nodes: int, count: int) -> list[tuple[str, str, int]]:
    choice = random.Random(3)
    return [(f"n {choice.randrange(nodes)}", f"n {choice.randrange(nodes)}", choice.randrange(4)) for _ in range(count)]


def test_components_of_a_random_graph() -> None:
    edges = random_edges(1800, 1000)  # more nodes than one call of `timer` writes
    groups = {node: {node} for edge in edges for node in edge[:2]}
    for a, b, _ in edges:
        groups.update(dict.fromkeys(both := groups[a] | groups[b], both))
    found = run("components", values(*(f"{a},{b},{weight}" for a, b, weight in edges)), "-c", "delimiter=,")
    assert found == {"components": sorted((node, min(group)) for node, group in groups.items())}


def test_components_stay_shallow() -> None:
    """Names that fall along a path would make a chain of parents, if the smallest name were the root."""
    path = "".join(json.dumps({"value": f"{number:03}\t{number - 1:03}"}) + "\n" for number in range(256, 0, -1))
    rows = harness.json_lines(harness.millrace("process", "test", EXAMPLES / "components.so", "-", "-q", "--state",
                                               input=path).stdout)
    assert [row["value"] for row in rows if "topic" in row] == ["000"] * 257
    assert len({row["value"] for row in rows if row.get("store") == "parents"}) == 1


def test_pagerank_is_the_fixed_point() -> None:
    edges = random_edges(40, 90)
    found = run("pagerank", values(*map(json.dumps, edges)), *configs(fields="[0],[1],[2]", damping=0.95))
    ranks = {node: float(text) for node, text in found["ranks"]}
    weights = {(a, b): weight for a, b, weight in edges}
    out = {node: sum(weight for (a, _), weight in weights.items() if a == node) for edge in weights for node in edge}
    shared = (0.05 + 0.95 * sum(ranks[node] for node in out if not out[node])) / len(out)
    for node in out:
        passed = sum(ranks[a] * weight / out[a] for (a, b), weight in weights.items() if b == node and weight)
        assert math.isclose(ranks[node], shared + 0.95 * passed, rel_tol=2e-5), node


def test_pagerank() -> None:
    found = run("pagerank", values("hub a", "hub b", "a hub", "b hub", "c hub"))
    ranks = {node: float(text) for node, text in found["ranks"]}
    assert abs(sum(ranks.values()) - 1) < 0.001 and math.isclose(ranks["a"], ranks["b"]), ranks
    assert ranks["hub"] > ranks["a"] > ranks["c"], ranks


def test_sums() -> None:
    found = run("sums", [{"key": "k", "value": text} for text in ("1.5", "2", "none")])
    assert found == {"sums": [("k", "3.500000 1.500000")], "sums.dead": [("k", "none")]}, found
    assert run("sums", [{"key": "k", "value": text} for text in ("1e-7", "2e-7")]) == {"sums": [("k", "3e-07 1e-07")]}


if __name__ == "__main__":
    harness.main(globals())

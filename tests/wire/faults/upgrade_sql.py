"""Continuous queries that were stored in format 7 continue with their state, keys and output columns.

Release b775d809 has made the files in upgrade_sql/, with `MILLRACE_BUILD=... upgrade_sql.py write`: format7.tar.gz is
its data directory after the first half of the input and a kill, and format7.txt has its results after the second half.
"""

import json
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness

FOLDER = pathlib.Path(__file__).resolve().with_suffix("")
SETTINGS = {"log.retention.ms": -1, "clock": "manual"}  # so that silence closes no window
TABLES = "sums by_price by_day by_place lists by_key cities sessions minutes dearest scripted".split()
STREAMS = "pairs copies merged".split()
HALF = 40


def sql(broker, *words):
    return harness.json_lines(harness.millrace("sql", "--socket", broker.socket, "--json", *words).stdout)


def record(topic, i):
    key, value = {
        "e": (f"e{i}", {"id": i, "shop": f"s{i % 3}", "price": f"{i * 37 % 7 / 4:.2f}", "day": f"2026-01-0{i % 3 + 1}",
                        "at": "2026-01-31T10:00:00Z", "tags": ["a", "b"][:i % 3], "place": {"y": i % 2, "x": 1},
                        "counts": {"b": 1, "a": i % 2}, "ratio": i / 8}),
        "f": (str(i % 4), {"id": i - 10, "note": f"n{i}"}),
        "shops": (f"s{i % 7}", {"city": "ABC"[i % 3]}),
    }[topic]
    time = 1700000000000 + i * 2000 + i // 25 * 30000 - 9000 * (i % 10 == 9)
    return json.dumps({"key": key, "value": json.dumps(value), "timestamp": time})


def feed(broker, first, end):
    """Write the records of one topic after the other, and wait until the queries have committed their results."""
    def caught_up():
        broker.pass_time(20)
        states = sql(broker, "SELECT name, state, lag, error FROM system.processors")
        assert not any(state["error"] for state in states), states
        return len(states) == len(TABLES + STREAMS) and all(state["lag"] == 0 for state in states)

    for topic in "e", "f", "shops":
        harness.millrace("produce", topic, "--json-lines", "-q", broker=broker,
                         input="\n".join(record(topic, i) for i in range(first, end)))
        harness.wait_until(caught_up, what=f"the queries to read {topic}")


def results(broker):
    lines = []
    for topic in TABLES + STREAMS:
        records = harness.millrace("consume", topic, "--format", r"%k %v\n", broker=broker).stdout.decode().splitlines()
        if topic in TABLES:
            records = sorted({line.split(" ")[0]: line for line in records}.values())
        lines += [f"{topic} {line}" for line in records]
    return lines


def unpacked():
    broker = harness.Broker(start=False, settings=SETTINGS)
    harness.run(["tar", "-C", broker.directory, "-xzf", FOLDER / "format7.tar.gz"])
    broker.start()
    harness.wait_until(lambda: [row["state"] for row in sql(broker, "SELECT state FROM system.processors")] ==
                       ["RUNNING"] * len(TABLES + STREAMS), what="the queries to run")
    return broker


def write():
    with harness.Broker(settings={**SETTINGS, "wal.file.bytes": 1 << 20}) as broker:
        sql(broker, "-f", FOLDER / "queries.sql")
        harness.millrace("process", "load", "--socket", broker.socket, FOLDER / "script.sql")
        feed(broker, 0, HALF)
        broker.kill9()
        harness.run(["tar", "-C", broker.directory, "--exclude=*.sock", "-czSf", FOLDER / "format7.tar.gz", "data"])
    with unpacked() as broker:
        feed(broker, HALF, 2 * HALF)
        (FOLDER / "format7.txt").write_text("".join(line + "\n" for line in results(broker)))


def assert_results(broker):
    expected, found = (FOLDER / "format7.txt").read_text().splitlines(), results(broker)
    assert found == expected, "\n".join([f"+ {line}" for line in found if line not in expected][:20] +
                                        [f"- {line}" for line in expected if line not in found][:20])


def test_queries_continue_as_the_release_would():
    with unpacked() as broker:
        feed(broker, HALF, HALF + 10)
        broker.restart(crash=True)
        feed(broker, HALF + 10, 2 * HALF)
        assert_results(broker)
        assert {row["dialect"] for row in sql(broker, "SHOW QUERIES")} == {7}


def test_queries_keep_their_dialect_as_long_as_their_state():
    with unpacked() as broker:
        text = (FOLDER / "queries.sql").read_text()
        queries = text[text.index("CREATE TABLE sums"):text.index("CREATE STREAM merged")]
        sql(broker, queries.replace("CREATE ", "CREATE OR REPLACE "))
        sql(broker, "PAUSE by_day; RESUME by_day")
        harness.millrace("process", "load", "--socket", broker.socket, "--replace", FOLDER / "script.sql")
        broker.restart()
        feed(broker, HALF, 2 * HALF)
        assert_results(broker)
        sql(broker, "DROP TABLE by_key DELETE TOPIC; CREATE TABLE by_key AS SELECT k, COUNT(*) AS n FROM f GROUP BY k")
        assert sql(broker, "SELECT name FROM system.queries WHERE dialect <> 7") == [{"name": "by_key"}]


def test_new_queries_do_not_trust_a_key_without_its_row_number():
    with unpacked() as broker:
        # The hint gives the table the declaration and the keys that the release gave it.
        sql(broker, "/*+ dialect 7 */ CREATE TABLE newest AS SELECT shop, id FROM (SELECT shop, id, ROW_NUMBER() OVER"
            " (PARTITION BY shop ORDER BY id DESC) AS rn FROM e) WHERE rn = 1")
        join = "AS SELECT s.id, n.id AS newest FROM {} s JOIN newest n ON n.shop = s.{}"
        refused = harness.millrace("sql", "--socket", broker.socket, "CREATE STREAM j " + join.format("e", "shop"),
                                   check=False)
        assert refused.returncode == 1 and b"has no PRIMARY KEY" in refused.stderr, refused
        sql(broker, "CREATE TABLE j " + join.format("shops", "id"))

        def joined():
            broker.pass_time(20)
            return sql(broker, "SELECT * FROM j ORDER BY id") == [
                {"id": "s0", "newest": 39}, {"id": "s1", "newest": 37}, {"id": "s2", "newest": 38}]
        harness.wait_until(joined, what="the join of the tables")


if __name__ == "__main__":
    if sys.argv[1:] == ["write"]:
        write()
    else:
        harness.main(globals())

"""Each kind of state of continuous SQL moves to disk, and gives the results that it gives in memory."""

import contextlib
import functools
import itertools
import json
import pathlib
import random
import shutil
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import processors

START_MS = 1_700_000_000_000
ROUND_MS = 60_000
RECORDS = 600  # in each topic and round
KEYS = [f"{number * 2654435761 % 2**32:08x}-{number:040}" for number in range(1000)]
PARTITIONS = 2
# The table u does not change, so a lookup finds the same rows whenever it runs.
TOPICS = {"a": "STREAM", "b": "STREAM", "t": "TABLE", "v": "TABLE", "u": "TABLE"}
TOTALS = "COUNT(*) AS c, SUM(n) AS s"
WINDOWS = "SELECT {}, WINDOWSTART AS ws, " + TOTALS + " FROM a WINDOW {} GROUP BY {} EMIT {}"
JOIN = "SELECT l.k AS lk, l.n AS ln, r.n AS rn FROM {} AS l {} ON l.{} = r.k"
RANKS = ("SELECT f, n, r FROM (SELECT f, n, ROW_NUMBER() OVER (PARTITION BY f ORDER BY n DESC) AS r FROM {})"
         " WHERE r <= 2")
QUERIES = {
    "counts": ("TABLE", "SELECT f, COUNT(*) AS c FROM a GROUP BY f"),
    "distinct_counts": ("TABLE", "SELECT f, COUNT(DISTINCT k) AS d, MAX(k) AS m FROM a GROUP BY f"),
    "table_groups": ("TABLE", f"SELECT f, {TOTALS}, MIN(n) AS m FROM t GROUP BY f"),
    "tumble": ("TABLE", WINDOWS.format("f", "TUMBLING (SIZE 2 MINUTES)", "f", "FINAL")),
    "hop": ("TABLE", WINDOWS.format("f", "HOPPING (SIZE 3 MINUTES, ADVANCE BY 1 MINUTE)", "f", "CHANGES")),
    "sessions": ("TABLE", WINDOWS.format("k", "SESSION (90 SECONDS)", "k", "FINAL")),
    "open_sessions": ("TABLE", WINDOWS.format("f", "SESSION (90 SECONDS)", "f", "CHANGES")),
    "window_values": ("TABLE", "SELECT f, WINDOWSTART AS ws, COUNT(DISTINCT k) AS d, MEDIAN(n) AS m FROM a"
                               " WINDOW HOPPING (SIZE 2 MINUTES, ADVANCE BY 1 MINUTE) GROUP BY f"),
    "window_ranks": ("TABLE", "SELECT window_start, r, f, c FROM (SELECT window_start, f, COUNT(*) AS c, ROW_NUMBER()"
                              " OVER (PARTITION BY window_start ORDER BY COUNT(*) DESC, f) AS r"
                              " FROM TABLE(TUMBLE(TABLE a, DESCRIPTOR(_ts), INTERVAL '2' MINUTE))"
                              " GROUP BY window_start, window_end, f) WHERE r <= 3 EMIT FINAL"),
    "lags": ("STREAM", "SELECT n, LAG(n) OVER (PARTITION BY f ORDER BY _ts) AS p FROM a"),
    "ranks": ("TABLE", RANKS.format("a")),
    "table_ranks": ("TABLE", RANKS.format("t")),
    "distinct_rows": ("STREAM", "SELECT DISTINCT f FROM a"),
    "groups_of_groups": ("TABLE", "SELECT c, COUNT(*) AS d FROM (SELECT f, COUNT(*) AS c FROM a GROUP BY f)"
                                  " GROUP BY c"),
    "streams": ("STREAM", JOIN.format("a", "FULL JOIN b AS r WITHIN 90 SECONDS", "f")),
    "lookups": ("STREAM", JOIN.format("a", "LEFT JOIN u AS r", "f")),
    "as_of": ("STREAM", JOIN.format("a", "JOIN t FOR SYSTEM_TIME AS OF l._ts AS r", "f")),
    "foreign_keys": ("TABLE", JOIN.format("t", "LEFT JOIN v AS r", "f")),
    "tables": ("TABLE", JOIN.format("t", "FULL JOIN v AS r", "k")),
}


def sql(broker, text):
    path, body, rows = "/v1/sql", {"sql": text}, []
    while True:
        status, page = broker.ask("POST", path, {**body, "rows": 10000})
        assert status == 200, (text, page)
        rows += page.get("rows", [])
        if not page.get("next"):
            return sorted(rows, key=str)
        path, body = f"/v1/sql/{page['next']}", {}


def create(broker, suffix, properties):
    for name, (kind, query) in QUERIES.items():
        sql(broker, f"CREATE {kind} {name}{suffix} WITH (idle = '1 hour', {properties}) AS {query}")


def produce(broker, topic, records):
    harness.millrace("produce", topic, "-J", "-q", broker=broker, input="\n".join(map(json.dumps, records)))


def feed(broker, number):
    """Write the records of a round; those of the tables first, because a stream does not wait for them."""
    chance = random.Random(number)
    for topic in ("t", "v", "a", "b") if number else ("u", "t", "v", "a", "b"):
        deletes = 0.2 if TOPICS[topic] == "TABLE" else 0
        produce(broker, topic, [
            {"key": chance.choice(KEYS), "timestamp": START_MS + ROUND_MS * n // RECORDS,
             "value": None if chance.random() < deletes else {"n": n, "f": chance.choice(KEYS)}}
            for n in range(number * RECORDS, (number + 1) * RECORDS)])


def close_windows(broker):
    """A jump of the time counts only once a second record has confirmed it."""
    for topic in ("a", "b"):
        produce(broker, topic, [{"key": "end", "partition": n % PARTITIONS, "timestamp": START_MS + 20 * ROUND_MS + n,
                                 "value": {"n": -n, "f": "end"}} for n in range(2 * PARTITIONS)])


def settle(broker):
    def done():
        rows = processors.listed(broker).values()
        assert not any(row["state"] == "FAILED" or row["late"] or row["dead"] for row in rows), list(rows)
        return all(row["state"] == "RUNNING" and row["lag"] == 0 for row in rows)
    harness.wait_until(done, harness.RUN_S, what="the end of the input")


def directories(broker, name):
    """Return the directories of the tasks of a query that have rows on disk."""
    return {table.parent for table in (broker.data / "state" / f"{name}.tasks").glob("*/*.sst")}


def damage(broker):
    for table in (broker.data / "state").glob("*/*/*.sst"):
        with contextlib.suppress(FileNotFoundError), open(table, "r+b") as file:  # compaction deletes files
            file.seek(20)
            file.write(b"damage")


def declare(broker):
    for topic, kind in TOPICS.items():
        sql(broker, f"CREATE {kind} {topic} (k VARCHAR {'PRIMARY KEY' if kind == 'TABLE' else 'KEY'}, n BIGINT,"
                    f" f VARCHAR) WITH (partitions = {PARTITIONS})")


def test_all_state_moves_to_disk_and_survives_crashes():
    with harness.Broker({"durability": "os", "log.retention.ms": -1}) as broker:
        declare(broker)
        feed(broker, 0)
        create(broker, "", "memory = '64k'")
        for number in (1, 2):
            settle(broker)
            feed(broker, number)
        settle(broker)
        assert [name for name in QUERIES if not directories(broker, name)] == []

        marks = [directory / "mark" for name in QUERIES for directory in directories(broker, name)]
        for mark in marks:
            mark.touch()
        broker.restart(crash=True)
        feed(broker, 3)
        settle(broker)
        assert [mark for mark in marks if not mark.exists()] == [], "these tasks did not continue from their files"

        feed(broker, 4)
        broker.restart(crash=True)  # while the queries work
        settle(broker)
        broker.kill9()
        shutil.rmtree(broker.data / "state")
        broker.start()
        feed(broker, 5)
        settle(broker)
        assert "lost or damaged" not in broker.log_text(), broker.log_tail()
        damage(broker)
        feed(broker, 6)
        close_windows(broker)

        create(broker, "_memory", "tasks = 1")
        settle(broker)
        for name in QUERIES:
            expected = sql(broker, f"SELECT * FROM {name}_memory")
            assert len(expected) > 5 and not directories(broker, f"{name}_memory"), name
            harness.wait_until(lambda: sql(broker, f"SELECT * FROM {name}") == expected, what=f"the result of {name}")
        assert "lost or damaged" in broker.log_text() and "signal" not in broker.log_text(), broker.log_tail()


def test_one_change_has_more_results_than_a_commit_holds():
    """The first join continues the change in later commits. The one with a subquery goes through the journal."""
    children, width = 3000, 2000
    joins = {"parts": "t", "journal": "(SELECT k, n, f FROM t WHERE n >= 0)"}

    def change_parent(letter):
        produce(broker, "v", [{"key": "parent", "value": {"n": ord(letter), "f": letter * width}}])

    def has_all(name, letter):
        rows = harness.millrace("consume", name, "-F", "%v\\n", broker=broker).stdout.splitlines()
        found = sorted(json.loads(row)["n"] for row in rows if (letter * width).encode() in row)
        assert len(found) == len(set(found)), "a result was written twice"
        return found == list(range(children))

    with harness.Broker({"durability": "os"}) as broker:
        declare(broker)
        produce(broker, "t", [{"key": f"{n:060}", "value": {"n": n, "f": "parent"}} for n in range(children)])
        for name, left in joins.items():
            sql(broker, f"CREATE TABLE {name} WITH (memory = '64k') AS"
                        f" SELECT l.k, l.n, r.f FROM {left} AS l JOIN v AS r ON l.f = r.k")
        settle(broker)
        change_parent("x")
        settle(broker)
        assert all(directories(broker, name) for name in joins)
        change_parent("y")
        broker.restart(crash=True)  # while the queries work
        settle(broker)
        damage(broker)
        change_parent("z")
        for name, letter in itertools.product(joins, "zyx"):
            harness.wait_until(functools.partial(has_all, name, letter), what=f"the results of {name}")


if __name__ == "__main__":
    harness.main(globals())

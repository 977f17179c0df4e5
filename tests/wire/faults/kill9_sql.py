"""kill9_sql.py - kill -9 while continuous queries read: at the end, each of their tables equals the answer to the same
SELECT over the stored records.

A few rounds here; the long command of tests/README.md: KILL_ROUNDS=50 KILL_POSTS=3000000 tests/wire/faults/kill9_sql.py
"""

import json
import os
import pathlib
import random
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness

ROUNDS = int(os.environ.get("KILL_ROUNDS", "4"))
POSTS = int(os.environ.get("KILL_POSTS", "200000"))
DISORDER_MS = 1000
DECLARATIONS = """
CREATE STREAM posts ("user" VARCHAR, text VARCHAR, likes BIGINT) WITH (topic = 'posts');
CREATE TABLE users ("user" VARCHAR PRIMARY KEY, country VARCHAR) WITH (topic = 'users');
"""
# Name, WITH, query, EMIT. Records are never late, because `grace` is longer than the disorder.
QUERIES = [
    ("counts", "",
     'SELECT "user", COUNT(*) AS n, SUM(likes) AS likes, MAX(text) AS last FROM posts GROUP BY "user"', ""),
    ("tags", "WITH (grace = '2 seconds')",
     "SELECT window_start, tag, COUNT(*) AS n FROM TABLE(TUMBLE(TABLE posts, DESCRIPTOR(_ts), INTERVAL '10' SECOND)),"
     " UNNEST(HASHTAGS(text)) AS t(tag) GROUP BY window_start, window_end, tag", "EMIT CHANGES"),
    ("countries", "", 'SELECT country, COUNT(DISTINCT p."user") AS n FROM posts AS p JOIN users AS u'
     ' ON p."user" = u."user" GROUP BY country', ""),
]


def make_posts(path: pathlib.Path, dice: random.Random) -> None:
    now = int(time.time() * 1000) - 600000
    with open(path, "w", encoding="utf-8") as out:
        for number in range(POSTS):
            value = {"user": f"u{dice.randrange(500)}", "likes": dice.randrange(-5, 1000),
                     "text": f"post {number} #t{dice.randrange(30)}"}
            out.write(json.dumps({"value": json.dumps(value), "partition": number % 4,
                                  "timestamp": now + number * 200000 // POSTS - dice.randrange(DISORDER_MS)}) + "\n")


def sql(broker: harness.Broker, text: str) -> list[str]:
    done = harness.millrace("sql", "--socket", str(broker.socket), "--json", text, timeout_s=300)
    assert b"did not fit" not in done.stderr, done.stderr
    return sorted(done.stdout.decode().splitlines())


def lags(broker: harness.Broker) -> list[int]:
    rows = [json.loads(row) for row in sql(broker, "SELECT state, lag, error FROM system.queries")]
    assert len(rows) == len(QUERIES) and not any(row["error"] for row in rows), rows
    return [1 if row["lag"] is None or row["state"] != "RUNNING" else row["lag"] for row in rows]


def test_tables_equal_the_stored_records() -> None:
    seed = harness.seed()
    dice = random.Random(seed)
    inside = 0
    with tempfile.TemporaryDirectory() as directory, harness.Broker() as broker:
        posts = pathlib.Path(directory) / "posts"
        make_posts(posts, dice)
        harness.millrace("topics", "create", "posts", "-p", "4", broker=broker)
        users = "\n".join(json.dumps({"key": f"u{i}", "value": json.dumps({"country": f"c{i % 7}"})})
                          for i in range(400))
        harness.millrace("topics", "create", "users", "-p", "2", "--config", "cleanup.policy=compact", broker=broker)
        harness.millrace("produce", "users", "-q", "-J", broker=broker, input=users)
        harness.millrace("produce", "posts", posts, "-q", "-J", broker=broker, timeout_s=600)
        sql(broker, DECLARATIONS + ";".join(f"CREATE TABLE {name} {properties} AS {select} {emit}"
                                            for name, properties, select, emit in QUERIES))
        for _ in range(ROUNDS):
            time.sleep(dice.uniform(0.02, 0.2) if inside else 0)  # a fast machine is done after 0.2 s
            inside += any(lags(broker))
            broker.kill9()
            broker.start()
        harness.wait_until(lambda: not any(lags(broker)), 300, "the queries have read all records", every_s=0.1)
        print(f"# {POSTS} posts, {ROUNDS} kills, {inside} of them while a query was reading")
        assert inside or not harness.checks_speed(), "no kill came while a query was reading: raise KILL_POSTS"
        for name, _, select, _ in QUERIES:
            expected, found = sql(broker, select), sql(broker, f"SELECT * FROM {name}")
            assert expected and found == expected, (seed, name, set(expected) ^ set(found))


if __name__ == "__main__":
    harness.main(globals())

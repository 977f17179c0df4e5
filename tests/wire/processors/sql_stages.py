"""Continuous queries over subqueries and joins delete their state when time allows it, and skip no change."""

import json
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness

RECORDS = 1000
STEP_MS = 60000
WINDOWS = "TUMBLE(TABLE s, DESCRIPTOR(_ts), INTERVAL '5' MINUTE)"
# Each query, and the rows of state that it may have at the end: those of the last minutes, or the last hour for AS OF.
QUERIES = {
    "grouped": (f"TABLE grouped AS SELECT window_end, MAX(c) AS m FROM (SELECT window_end, k, COUNT(DISTINCT n) AS c"
                f" FROM {WINDOWS} GROUP BY window_end, k) GROUP BY window_end", 20),
    "ranked": (f"TABLE ranked AS SELECT * FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY window_end ORDER BY n) AS r"
               f" FROM (SELECT DISTINCT window_end, n FROM {WINDOWS})) WHERE r <= 2", 20),
    "ranged": ("STREAM ranged AS SELECT a.n FROM s AS a FULL JOIN s AS b ON a.k = b.k"
               " AND b._ts BETWEEN a._ts + INTERVAL '1' MINUTE AND a._ts + INTERVAL '5' MINUTE", 20),
    "lagged": ("STREAM lagged AS SELECT LAG(n) OVER (PARTITION BY k ORDER BY _ts) AS l FROM s", 20),
    "versions": ("STREAM versions AS SELECT t.n FROM s JOIN t FOR SYSTEM_TIME AS OF s._ts ON t.k = s.k", 80),
}


def sql(broker, text):
    status, answer = broker.ask("POST", "/v1/sql", {"sql": text})
    assert status == 200, (text, answer)


def has_read_all(broker, name):
    info = json.loads(harness.millrace("process", "show", name, "--json", broker=broker).stdout)
    assert not info.get("error"), info
    return info["lag"] == 0 and info["records"] >= RECORDS


def test_state_does_not_grow():
    records = "\n".join(json.dumps({"key": f"k{n % 3}", "value": {"n": n}, "timestamp": 1700000000000 + n * STEP_MS})
                        for n in range(RECORDS))
    with harness.Broker() as broker:
        for declaration in ("STREAM s (k VARCHAR KEY, n BIGINT)", "TABLE t (k VARCHAR PRIMARY KEY, n BIGINT)"):
            sql(broker, f"CREATE {declaration} WITH (partitions = 1, retention = '100000 days')")
            harness.millrace("produce", declaration.split()[1], "--json-lines", "-q", broker=broker, input=records)
        for name, (query, most) in QUERIES.items():
            sql(broker, f"CREATE {query}")
            harness.wait_until(lambda: has_read_all(broker, name), what=f"the end of {name}")
            rows = harness.millrace("process", "query", name, "state", "--json", broker=broker).stdout.splitlines()
            assert 2 <= len(rows) <= most, (name, len(rows))


def test_a_change_takes_several_commits():
    def show():
        return json.loads(harness.millrace("process", "show", "wide", "--json", broker=broker).stdout)

    def ask(text):
        return harness.millrace("sql", "--csv", "--socket", str(broker.socket), text).stdout.decode()

    with harness.Broker() as broker:
        sql(broker, "CREATE TABLE f (k BIGINT PRIMARY KEY, id BIGINT)")
        sql(broker, "CREATE TABLE t (id BIGINT PRIMARY KEY, n BIGINT)")
        sql(broker, "INSERT INTO f VALUES " + ", ".join(f"({k}, 1)" for k in range(100)))
        sql(broker, "INSERT INTO t VALUES (1, 1)")
        sql(broker, "CREATE TABLE wide WITH (on_error = 'drop') AS SELECT k, REPEAT('x', n) AS x"
                    " FROM (SELECT DISTINCT k, id FROM f) AS f JOIN t ON t.id = f.id")
        total = "SELECT SUM(LENGTH(x)) AS n FROM wide"
        harness.wait_until(lambda: ask(total).split() == ["n", "100"], what="the first result")
        sql(broker, "INSERT INTO t VALUES (1, 65536)")
        harness.wait_until(lambda: ask(total).split() == ["n", "6553600"], what="the changed rows")
        assert show()["state"] == "RUNNING"


def test_as_of_is_refused_for_the_table_of_groups():
    with harness.Broker() as broker:
        sql(broker, "CREATE STREAM s (k BIGINT)")
        sql(broker, "CREATE TABLE g AS SELECT k, COUNT(*) AS n FROM s GROUP BY k")
        query = "CREATE STREAM o AS SELECT n FROM s JOIN g FOR SYSTEM_TIME AS OF s._ts ON g.k = s.k"
        done = harness.millrace("sql", "--socket", str(broker.socket), query, check=False)
        assert done.returncode and b"the query of g writes only the last one" in done.stderr, done


if __name__ == "__main__":
    harness.main(globals())

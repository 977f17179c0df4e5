"""A continuous query over several partitions has several tasks, gives the result of one, and stays one query."""

import json
import pathlib
import random
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness

START_MS = 1700000000000
GROUPS = "SELECT k, COUNT(*) AS n{} FROM s GROUP BY k"
WINDOWS = ("SELECT window_start, k, COUNT(*) AS n, LAST(v) AS v FROM TUMBLE(TABLE {}, DESCRIPTOR(_ts),"
           " INTERVAL '10' SECOND) GROUP BY window_start, k EMIT FINAL")


def ask(broker, text):
    return broker.ask("POST", "/v1/sql", {"sql": text})


def sql(broker, text):
    status, answer = ask(broker, text)
    assert status == 200, (text, answer)
    return sorted(answer.get("rows", []), key=str)


def explain(broker, text):
    return "\n".join(step for step, in sql(broker, "EXPLAIN " + text))


def listed(broker):
    return {row["name"]: row for row in broker.ask("GET", "/v1/processors")[1]["processors"]}


def settle(broker, name, records=None):
    def done():
        row = listed(broker)[name]
        assert not row["error"], row
        return row["state"] == "RUNNING" and row["lag"] == 0 and records in (None, row["records"])
    harness.wait_until(done, what=f"the end of {name}")
    return listed(broker)[name]


def produce(broker, numbers, partitions=4):
    """Write records whose equal keys are in all partitions. Every 50th is late, and every 101st does not fit."""
    lines = [{"partition": n % partitions, "timestamp": START_MS + 100 * n - 20000 * (n % 50 == 49),
              "key": f"r{n}", "value": {"k": f"k{n % 7}", "v": "bad" if n % 101 == 100 else n}} for n in numbers]
    harness.millrace("produce", "s", "-J", "-q", broker=broker, input="\n".join(map(json.dumps, lines)))


def begin(broker):
    sql(broker, "CREATE STREAM s (k VARCHAR, v BIGINT) WITH (partitions = 4, retention = '100000 days')")
    produce(broker, range(1000))


def test_the_counters_and_the_state_are_those_of_all_tasks():
    shown = "SELECT records, late, dropped, dead, state_memory > 0, state_disk, state_percent FROM system.queries"
    with harness.Broker() as broker:
        begin(broker)
        found = []
        for name, tasks in ("one", 1), ("many", 4):
            sql(broker, f"CREATE TABLE {name} WITH (tasks = {tasks}) AS " + WINDOWS.format("s").split(" EMIT")[0])
            settle(broker, name, 1000)
            found += sql(broker, f"{shown} WHERE name = '{name}'")
        broker.restart(crash=True)
        settle(broker, "many", 1000)
        found += sql(broker, f"{shown} WHERE name = 'many'")
        assert found == [[1000, found[0][1], 0, 9, True, 0, 0]] * 3 and found[0][1] > 0, found


def test_records_that_miss_some_windows_are_counted():
    hop = "HOP(TABLE s, DESCRIPTOR(_ts), INTERVAL '1' MINUTE, INTERVAL '5' MINUTE)"
    session = "SESSION(TABLE s, DESCRIPTOR(_ts), INTERVAL '1' MINUTE)"
    # In seconds. 545 is out of order, but none of its hopping windows has ended.
    times = [("a", 480), ("z", 550), ("z", 560), ("a", 530), ("a", 531), ("a", 532), ("z", 555), ("b", 545), ("b", 0)]
    lines = [json.dumps({"partition": 0, "timestamp": START_MS // 60000 * 60000 + 1000 * time,
                         "value": {"k": k, "v": time}}) for k, time in times]
    with harness.Broker() as broker:
        sql(broker, "CREATE STREAM s (k VARCHAR, v BIGINT) WITH (partitions = 2, retention = '100000 days')")
        harness.millrace("produce", "s", "-J", "-q", broker=broker, input="\n".join(lines))
        cases = [(tasks, hop, aggregate, 3) for tasks in (1, 2)
                 for aggregate in ("COUNT(*)", "SUM(v)", "COUNT(DISTINCT v)")] + [(1, session, "COUNT(*)", 2)]
        for i, (tasks, window, aggregate, expected) in enumerate(cases):
            sql(broker, f"CREATE TABLE t{i} WITH (tasks = {tasks}) AS SELECT window_start, k, {aggregate} AS n"
                        f" FROM {window} GROUP BY window_start, window_end, k")
            row = settle(broker, f"t{i}", len(times))
            assert (row["late"], row["partly_late"]) == (1, expected), (cases[i], row)
        broker.restart(crash=True)
        settle(broker, "t3", len(times))
        assert sql(broker, "SELECT late, partly_late FROM system.queries WHERE name = 't3'") == [[1, 3]]


def test_several_tasks_give_the_result_of_one():
    with harness.Broker() as broker:
        begin(broker)
        sql(broker, "CREATE STREAM one WITH (tasks = 1) AS " + WINDOWS.format("s"))
        sql(broker, "CREATE STREAM many AS " + WINDOWS.format("s"))
        sql(broker, "CREATE STREAM copy AS SELECT k, v FROM s")
        one, many, copy = [settle(broker, name, 1000) for name in ("one", "many", "copy")]
        assert [row["tasks"] for row in (one, many, copy)] == [1, 5, 4]
        assert one["late"] == many["late"] > 0 and one["dead"] == many["dead"] == 9, (one, many)
        assert one["emitted"] == many["emitted"] and many["inputs"] == ["s"], many
        assert sql(broker, 'SELECT COUNT(*) FROM "many.dead"') == [[9]]
        sql(broker, "CREATE STREAM later AS " + WINDOWS.format("copy"))
        assert settle(broker, "later", 991)["late"] == one["late"]
        rows = [sql(broker, f"SELECT _offset, window_start, k, n, v FROM {name}") for name in ("one", "many", "later")]
        assert len(rows[0]) > 60 and rows[0] == rows[1] == rows[2]


def test_a_query_keeps_its_tasks():
    with harness.Broker() as broker:
        begin(broker)
        create = "CREATE TABLE o AS " + GROUPS.format("")
        sql(broker, create)
        assert settle(broker, "o", 1000)["tasks"] == 8 and list(listed(broker)) == ["o"]
        assert sql(broker, "SELECT name, query FROM system.queries") == [["o", create]]
        state = harness.millrace("process", "query", "o", "groups", "--json", broker=broker).stdout
        assert len(state.splitlines()) == 7, state
        harness.millrace("topics", "alter", "s", "-p", "6", broker=broker)
        produce(broker, range(1000, 1300), 6)
        broker.kill9()
        broker.start()
        settle(broker, "o", 1300)
        sql(broker, "PAUSE o")
        produce(broker, range(1300, 1600), 6)
        sql(broker, "RESUME o")
        status, answer = ask(broker, "CREATE OR REPLACE TABLE o WITH (tasks = 2) AS " + GROUPS.format(""))
        assert status != 200 and "the number of tasks" in answer["error"], answer
        sql(broker, "CREATE OR REPLACE TABLE o AS " + GROUPS.format(", MAX(k) AS m"))
        assert settle(broker, "o", 1600)["tasks"] == 8
        assert sql(broker, "SELECT k, n FROM o") == sql(broker, GROUPS.format(""))
        harness.millrace("process", "rewind", "o", "--to", "earliest", broker=broker)
        settle(broker, "o", 1600)
        assert sql(broker, "SELECT * FROM o") == sql(broker, GROUPS.format(", MAX(k)"))
        sql(broker, "PAUSE o")
        sql(broker, "DROP TABLE o DELETE TOPIC")
        assert sql(broker, "SELECT name FROM system.topics") == [["s"]] and not listed(broker)


def test_rows_keep_their_order_when_the_topics_get_partitions():
    with harness.Broker() as broker:
        begin(broker)
        sql(broker, "CREATE STREAM copy AS SELECT _partition AS source FROM s")
        harness.millrace("topics", "alter", "s", "-p", "8", broker=broker)
        harness.millrace("topics", "alter", "copy", "-p", "6", broker=broker)
        produce(broker, range(1000, 1080), 8)
        settle(broker, "copy", 1080)
        assert sql(broker, "SELECT DISTINCT source, _partition FROM copy") == [
            [source, partition] for source, partition in enumerate([0, 1, 2, 3, 4, 5, 2, 3])]


def test_a_key_of_a_table_in_several_partitions_has_one_row():
    chance = random.Random(1)
    lines = [{"partition": chance.randrange(3), "key": f"k{chance.randrange(150)}",
              "value": {"v": n} if n % 5 else None,
              "timestamp": START_MS + n // 40 * 1000 - chance.choice([0, 0, 1500])
              + n // 300 * 10**7 + 10**9 * (n == 99)}
             for n in range(600)]
    lines += [{"partition": 3, "key": key, "value": value, "timestamp": START_MS + 10**8}
              for key, value in (("k1", {"v": -1}), ("k2", None))]
    joined = "SELECT s.id, u.v FROM s JOIN u ON s.id = u.id"
    with harness.Broker() as broker:
        sql(broker, "CREATE TABLE u (id VARCHAR PRIMARY KEY, v BIGINT) WITH (partitions = 4)")
        sql(broker, "CREATE STREAM s (id VARCHAR) WITH (partitions = 1)")
        harness.millrace("produce", "u", "-J", "-q", broker=broker, input="\n".join(map(json.dumps, lines)))
        sql(broker, "INSERT INTO s VALUES " + ", ".join(f"('k{n}')" for n in range(150)))
        sql(broker, "CREATE TABLE copy WITH (partitions = 1) AS SELECT id, v FROM u")
        sql(broker, "CREATE STREAM found AS " + joined)
        settle(broker, "copy")
        settle(broker, "found")
        rows = sql(broker, "SELECT * FROM copy")
        assert dict(rows)["k1"] == -1 and "k2" not in dict(rows)
        assert sql(broker, "SELECT * FROM found") == rows
        assert sql(broker, "SELECT * FROM u") == sql(broker, joined) == rows
        assert sql(broker, "SELECT COUNT(*) FROM u") == [[len(rows)]]
        assert sql(broker, "SELECT v FROM u WHERE id IN ('k1', 'k2')") == [[-1]]
        assert sql(broker, "SELECT v FROM u WHERE id IN ('k1', 'k2') AND _partition = 0") == []


def test_the_rows_of_windows_stay_in_their_partitions():
    def send(records):
        lines = [{"timestamp": START_MS, "value": {"k": f"k{n}"}} for n in range(20)]
        harness.millrace("produce", "s", "-J", "-q", broker=broker, input="\n".join(map(json.dumps, lines)))
        for name in names:
            settle(broker, name, records)
            assert sql(broker, f"SELECT COUNT(*), SUM(n) FROM {name}") == [[20, records]]
            assert sql(broker, f"SELECT DISTINCT _partition FROM {name}") == [[0], [1]]

    names = {"one": 1, "many": 2}
    create = ("CREATE OR REPLACE TABLE {} WITH (tasks = {}, partitions = 2) AS SELECT window_start, k, COUNT(*) AS n"
              " FROM TUMBLE(TABLE s, DESCRIPTOR(_ts), INTERVAL '1' HOUR) {} GROUP BY window_start, k")
    with harness.Broker() as broker:
        sql(broker, "CREATE STREAM s (k VARCHAR) WITH (partitions = 2, retention = '100000 days')")
        for name, tasks in names.items():
            sql(broker, create.format(name, tasks, ""))
        send(20)
        for name in names:
            harness.millrace("topics", "alter", name, "-p", "5", broker=broker)
        send(40)
        for name, tasks in names.items():
            sql(broker, create.format(name, tasks, "WHERE k <> ''"))
        send(60)
        broker.restart()
        send(80)
        assert all(text.startswith("CREATE") for text, in sql(broker, "SELECT query FROM system.queries"))


def test_a_new_query_says_that_its_topic_has_records():
    with harness.Broker() as broker:
        begin(broker)
        for drop, stay in ("IF EXISTS g", False), ("g", True), ("g DELETE TOPIC", False):
            sql(broker, "DROP TABLE " + drop)
            status, answer = ask(broker, "CREATE TABLE g AS " + GROUPS.format(""))
            assert status == 200 and ("already has records" in str(answer)) == stay, (drop, answer)
            settle(broker, "g", 1000)


def test_rows_without_a_time_count_without_windows():
    queries = ["SELECT k, COUNT(*) AS n, SUM(v) AS v FROM s GROUP BY k",
               "SELECT k, v, r FROM (SELECT k, v, ROW_NUMBER() OVER (PARTITION BY k ORDER BY v) AS r FROM s)"
               " WHERE r <= 9"]
    lines = [{"partition": n % 2, "value": {"k": "a", "v": n, "at": at}}
             for n, at in enumerate([None, START_MS, START_MS, None, "1969-07-20T20:17:00Z", START_MS])]
    with harness.Broker() as broker:
        sql(broker, "CREATE STREAM s (k VARCHAR, v BIGINT, at TIMESTAMP, WATERMARK FOR at AS at) WITH (partitions = 2)")
        harness.millrace("produce", "s", "-J", "-q", broker=broker, input="\n".join(map(json.dumps, lines)))
        for number, query in enumerate(queries):
            for tasks in 1, 2:
                name = f"q{number}_{tasks}"
                sql(broker, f"CREATE TABLE {name} WITH (tasks = {tasks}) AS {query}")
                settle(broker, name, len(lines))
                assert sql(broker, f"SELECT * FROM {name}") == sql(broker, query), name


def test_odd_records_and_queries_over_the_results():
    queries = {
        "groups": "TABLE {0} {1} AS SELECT k, COUNT(*) AS n, LAST(v) AS v FROM s GROUP BY k HAVING COUNT(*) <> 2",
        "sizes": "TABLE {0} AS SELECT n, COUNT(*) AS c FROM groups{2} GROUP BY n",
        "windows": "TABLE {0} {1} AS " + WINDOWS.format("s").split(" EMIT")[0],
        "best": "TABLE {0} {1} AS SELECT k, v, rn FROM (SELECT k, v, ROW_NUMBER() OVER (PARTITION BY k ORDER BY v % 2)"
                " AS rn FROM s) WHERE rn <= 2",
        "copy": "STREAM {0} {1} AS SELECT k, v FROM s",
        "rows": "TABLE {0} (id VARCHAR PRIMARY KEY, v BIGINT) WITH (topic = 'copy{2}')",
    }
    values = [{"k": None, "v": 1}, {"v": 3}, {"k": "", "v": 5}, None, {"k": "twice"}, {"k": "x", "v": 7}, None]
    lines = [{"partition": n % 3, "timestamp": START_MS + 1000 * n, "key": f"r{n % 6}",
              "value": values[n % len(values)]} for n in range(16)]
    with harness.Broker() as broker:
        sql(broker, "CREATE STREAM s (k VARCHAR, v BIGINT) WITH (partitions = 4, retention = '100000 days')")
        harness.millrace("produce", "s", "-J", "-q", broker=broker, input="\n".join(map(json.dumps, lines)))
        for name, query in queries.items():
            found = []
            for tasks in 1, 4:
                sql(broker, "CREATE " + query.format(f"{name}{tasks}", f"WITH (tasks = {tasks})", tasks))
                if name != "rows":
                    settle(broker, f"{name}{tasks}")
                found.append(sql(broker, f"SELECT * FROM {name}{tasks}"))
            assert found[0] and found[0] == found[1], (name, found)
        for name in reversed(queries):
            for tasks in 1, 4:
                sql(broker, f"DROP {queries[name].split()[0]} {name}{tasks}" + " DELETE TOPIC" * (name != "rows"))
        assert sql(broker, "SELECT name FROM system.topics") == [["s"]]


def test_a_query_gets_other_tasks_by_being_built_beside_the_old_one():
    with harness.Broker() as broker:
        begin(broker)
        for tasks in 1, 4, 2:
            name = f"o_{tasks}"
            sql(broker, f"CREATE TABLE {name} WITH (tasks = {tasks}) AS " + GROUPS.format(""))
            sql(broker, f"ALTER TABLE {name} RENAME TO o")
            assert sql(broker, "SELECT * FROM o") == sql(broker, GROUPS.format(""))
            assert all(topic == "s" or topic.startswith(name) or topic.endswith(".dead")
                       for topic, in sql(broker, "SELECT name FROM system.topics"))
            produce(broker, range(100))
        assert name + "-group.rows-repartition" in explain(broker, "CREATE TABLE o AS " + GROUPS.format(""))


def test_a_task_that_has_failed_keeps_the_windows_open():
    with harness.Broker() as broker:
        begin(broker)
        for name, tasks in ("one", 1), ("many", 4):
            sql(broker, f"CREATE STREAM {name} WITH (tasks = {tasks}, on_error = 'fail') AS " + WINDOWS.format("s"))

            def skips():
                row = listed(broker)[name]
                if row["state"] == "FAILED":
                    harness.millrace("process", "skip", name, broker=broker, check=False)
                return row["records"] == 1000
            harness.wait_until(skips, what=f"the end of {name}")
        one, many = settle(broker, "one"), settle(broker, "many")
        assert one["dead"] == many["dead"] == 9 and one["late"] == many["late"], (one, many)


def test_a_file_is_refused_if_its_state_has_other_tasks():
    def load(tasks):
        file.write_text("CREATE STREAM s (k VARCHAR, v BIGINT);"
                        f" CREATE TABLE o WITH (tasks = {tasks}) AS SELECT COUNT(*) AS n FROM s")
        return harness.millrace("process", "load", file, "--replace", broker=broker, check=False)

    with harness.Broker() as broker:
        file = broker.directory / "o.sql"
        begin(broker)
        for tasks, others in ((2, (1, 4)), (1, (2,))):
            assert load(tasks).returncode == 0
            settle(broker, "o", 1000)
            for other in others:
                assert b"another number of tasks" in load(other).stderr, (tasks, other)
            assert load(tasks).returncode == 0
            harness.millrace("process", "unload", "o", "--forget", broker=broker)


def test_each_task_finds_the_rows_of_a_table_as_one_task_does():
    def change(version, at_ms):
        lines = [{"key": f"k{n}", "partition": n % 3, "timestamp": at_ms, "value": {"w": version}} for n in range(7)]
        harness.millrace("produce", "t", "-J", "-q", broker=broker, input="\n".join(map(json.dumps, lines)))

    with harness.Broker() as broker:
        sql(broker, "CREATE TABLE t (k VARCHAR PRIMARY KEY, w BIGINT) WITH (partitions = 3)")
        change(1, START_MS)
        begin(broker)
        for name, tasks in (("one", 1), ("many", 4)):
            sql(broker, f"CREATE TABLE {name} WITH (tasks = {tasks}) AS"
                        " SELECT w, COUNT(*) AS n FROM s JOIN t ON t.k = s.k GROUP BY w")
            settle(broker, name)
            sql(broker, f"PAUSE {name}")
        change(2, START_MS + 150000)
        produce(broker, range(1000, 2000))
        for name in ("one", "many"):
            sql(broker, f"RESUME {name}")
            settle(broker, name)
            assert sql(broker, f"SELECT * FROM {name}") == [[1, 1500], [2, 500]], name
        assert listed(broker)["many"]["position"]["t"] == listed(broker)["one"]["position"]["t"]


def test_a_query_moves_to_a_cluster_and_back():
    def mirror(source, target, *sockets):
        harness.millrace("mirror", "groups", "-p", "groups", "--to", target.bootstrap, "--until-equal", *sockets,
                         broker=source)

    def is_equal(broker):
        return sql(broker, "SELECT * FROM result") == sql(broker, GROUPS.format(""))

    declare = "CREATE TABLE result (k VARCHAR PRIMARY KEY, n BIGINT) WITH (topic = 'groups', key_in_value = 'true')"
    stream = "CREATE STREAM s (k VARCHAR, v BIGINT)"
    with harness.Broker() as home, harness.Broker({"group.initial.rebalance.delay.ms": 0}) as cluster:
        begin(home)
        sql(home, "CREATE TABLE groups WITH (tasks = 3) AS " + GROUPS.format(""))
        settle(home, "groups", 1000)
        sql(home, "PAUSE groups")
        mirror(home, cluster, "--socket", home.socket)
        produce(cluster, range(1000, 1300))
        file = home.directory / "groups.sql"
        file.write_text(f"{stream}; CREATE TABLE groups AS {GROUPS.format('')}")
        copy = harness.spawn([harness.MILLRACE, "process", "run", file, "-b", cluster.bootstrap])
        try:
            sql(cluster, stream)
            sql(cluster, declare)
            harness.wait_until(lambda: is_equal(cluster), what="the result on the cluster")
            copy.terminate()
            assert copy.wait(60) == 0
        finally:
            harness.kill(copy)
        with harness.Broker() as back:
            mirror(cluster, back, "--to-socket", back.socket)
            produce(back, range(1300, 1600))
            for text in (stream, declare, "CREATE TABLE groups WITH (tasks = 3) AS " + GROUPS.format("")):
                sql(back, text)
            settle(back, "groups", 1600)
            assert is_equal(back)


def test_explain_shows_the_tasks():
    with harness.Broker() as broker:
        sql(broker, "CREATE STREAM s (k VARCHAR, v BIGINT) WITH (partitions = 4)")
        sql(broker, "CREATE STREAM narrow (k VARCHAR, v BIGINT) WITH (partitions = 1)")
        sql(broker, "CREATE TABLE t (k VARCHAR PRIMARY KEY, v BIGINT) WITH (partitions = 4)")
        for query, expected in (
                ("TABLE o AS " + GROUPS.format(""), "o-group.rows-repartition"),
                ("TABLE o WITH (tasks = 3) AS " + GROUPS.format(""), "3 tasks store the groups"),
                ("TABLE o AS SELECT COUNT(*) AS n FROM s", "one task stores the groups"),
                ("TABLE o AS SELECT k, COUNT(*) AS n FROM narrow GROUP BY k", "its input has one partition"),
                ("TABLE o AS SELECT v, COUNT(*) AS n FROM t GROUP BY v", "in one task: the changes of a table"),
                ("STREAM o AS SELECT t.v FROM s JOIN t ON t.k = s.k", "in one task: each task would keep a copy"),
                ("STREAM o AS SELECT v FROM s", "all of this in 4 tasks"),
                ("STREAM o AS SELECT k, v FROM s PARTITION BY k", "in one task: its records get new keys"),
                ("STREAM o WITH (partitions = 4) AS SELECT v FROM s", "in one task: the partitions of its result"),
                ("STREAM o WITH (partitions = 6, tasks = 4) AS SELECT v FROM s", "all of this in 3 tasks")):
            assert expected in explain(broker, "CREATE " + query), (query, explain(broker, "CREATE " + query))


if __name__ == "__main__":
    harness.main(globals())

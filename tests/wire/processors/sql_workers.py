"""SQL runs in worker processes: no statement and no continuous query can hurt the broker."""

import concurrent.futures
import json
import os
import pathlib
import signal
import socket
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import mounts
import processors

RUNNING_MAX = 8
ENDLESS = "WITH RECURSIVE t(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM t) SELECT COUNT(*) FROM t"


def large(column, letter):
    """An expression that makes a text of 30 MB from a column with the text 'a'."""
    for factor, to in ((100, "a"), (100, "a"), (3000, letter)):
        column = f"REPLACE({column}, 'a', '{to * factor}')"
    return column


GREEDY = "SELECT " + " + ".join(f"LENGTH({large('s', letter)})" for letter in "bcdefghijklmnopqrstu") + " AS n FROM t"


def ask(broker, text, **members):
    return broker.ask("POST", "/v1/sql", {"sql": text, **members})


def do(broker, text, **members):
    status, answer = ask(broker, text, **members)
    assert status == 200, (text[:100], answer)
    return answer


def rows(broker, text):
    return do(broker, text)["rows"]


def stat(pid):
    """Return the fields of /proc/PID/stat from the state on, or None if there is no such process."""
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except (FileNotFoundError, ProcessLookupError):
        return None


def children(broker):
    pids = (int(path.name) for path in pathlib.Path("/proc").iterdir() if path.name.isdigit())
    return [pid for pid in pids if (stat(pid) or ["", ""])[1] == str(broker.pid)]


def workers(broker, label):
    def has_label(pid):
        try:
            return pathlib.Path(f"/proc/{pid}/cmdline").read_bytes().endswith(label.encode() + b"\0")
        except (FileNotFoundError, ProcessLookupError):
            return False
    return [pid for pid in children(broker) if has_label(pid)]


def busy_worker(broker):
    """Wait for a worker that has computed for longer than its start and any short statement take."""
    def find():
        return [pid for pid in workers(broker, "statements") if int((stat(pid) or [0] * 12)[11]) >= 30]
    harness.wait_until(find, what="a worker computes")
    return find()[0]


def await_reaped(pid):
    harness.wait_until(lambda: stat(pid) is None, what="the worker has ended and is no zombie")


def assert_serves(broker):
    """Another client produces and consumes, and another statement gets its answer."""
    topic = harness.unique("other")
    harness.millrace("produce", topic, "-q", broker=broker, input="one")
    assert harness.kcat(broker, "-C", "-t", topic, "-c", "1", "-q") == b"one\n"
    assert rows(broker, f'SELECT _value FROM "{topic}"') == [["one"]]


def begin(broker, text):
    """Send a statement, and return the connection without waiting for the response."""
    body = json.dumps({"sql": text}).encode()
    connection = socket.socket(socket.AF_UNIX)
    connection.settimeout(harness.RUN_S)
    connection.connect(str(broker.socket))
    connection.sendall(b"POST /v1/sql HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
    return connection


@harness.unsanitized
def test_statement_that_exhausts_its_memory() -> None:
    with harness.Broker() as broker:
        do(broker, "CREATE STREAM t (s VARCHAR)")
        do(broker, "INSERT INTO t VALUES ('a')")
        before = broker.status_kib("VmHWM")
        status, answer = ask(broker, GREEDY, memory=1 << 20)
        assert status == 400 and "needs more memory than its limit of 260 MiB" in answer["error"], answer
        assert broker.status_kib("VmHWM") - before < 30 << 10
        assert_serves(broker)


def test_statement_that_never_ends() -> None:
    with harness.Broker() as broker:
        status, answer = ask(broker, ENDLESS, timeout_ms=50)
        assert status == 503 and "has taken too long" in answer["error"], answer
        with begin(broker, ENDLESS):
            pid = busy_worker(broker)
            assert_serves(broker)
        await_reaped(pid)


def test_killed_worker_fails_only_its_statement() -> None:
    with harness.Broker() as broker, concurrent.futures.ThreadPoolExecutor() as pool:
        endless = pool.submit(ask, broker, ENDLESS)
        pid = busy_worker(broker)
        os.kill(pid, signal.SIGKILL)
        status, answer = endless.result()
        assert status == 503 and "worker process of the statement was killed by SIGKILL" in answer["error"], answer
        await_reaped(pid)
        assert_serves(broker)
        page = do(broker, "SELECT * FROM (VALUES (1), (2), (3)) AS t(n)", rows=1)
        do(broker, "SELECT 1")
        for pid in workers(broker, "statements"):  # the one of the cursor, and those that are idle
            os.kill(pid, signal.SIGKILL)
            harness.wait_until(lambda: (stat(pid) or "Z")[0] == "Z", what="the worker has ended")
        status, answer = broker.ask("POST", f"/v1/sql/{page['next']}", {})
        assert status == 503 and "SIGKILL" in answer["error"], answer
        assert rows(broker, "SELECT 2") == [[2]]


def test_statements_wait_for_a_worker() -> None:
    """The statements wait for a registry that never answers, so they need no processor time."""
    with harness.Broker() as broker, socket.create_server(("127.0.0.1", 0)) as registry:
        registry.settimeout(harness.RUN_S)
        create = f"CREATE STREAM s WITH (format = 'avro', registry = 'http://127.0.0.1:{registry.getsockname()[1]}')"
        waiting = [(begin(broker, create), registry.accept()[0]) for _ in range(RUNNING_MAX)]
        with begin(broker, "SELECT 41 + 1") as queued:
            status, answer = ask(broker, "SELECT 1", timeout_ms=50)
            assert status == 503 and "has taken too long" in answer["error"], answer
            assert len(children(broker)) == RUNNING_MAX
            do(broker, "DROP STREAM IF EXISTS s")
            for pair in waiting:
                pair[0].close()
            response = b""
            while not response.rstrip().endswith(b"}"):
                response += queued.recv(4096) or b"closed}"
            assert b"[[42]]" in response, response
        for pair in waiting:
            pair[1].close()


def test_workers_end_with_the_broker() -> None:
    for end in (harness.Broker.stop, harness.Broker.kill9):
        with harness.Broker() as broker, begin(broker, ENDLESS):
            busy_worker(broker)
            do(broker, "CREATE STREAM t (s VARCHAR)")
            do(broker, "CREATE STREAM o AS SELECT s FROM t")
            pids = children(broker)
            end(broker)
            harness.wait_until(lambda: all((stat(pid) or "Z")[0] == "Z" for pid in pids), what="the workers have ended")


def test_worker_has_temporary_files_and_reads_new_files() -> None:
    with tempfile.TemporaryDirectory() as temporary, harness.Broker(env={"TMPDIR": temporary}) as broker:
        do(broker, "SELECT 1")
        (broker.directory / "n.csv").write_text("n,s\n" + "".join(f"{n},{n:0100}\n" for n in range(30000)))
        answer = do(broker, "SELECT n, s FROM csv('n.csv') ORDER BY s DESC", files=str(broker.directory),
                    memory=1 << 20, rows=1)
        assert answer["rows"][0][0] == 29999, answer
        assert broker.ask("DELETE", f"/v1/sql/{answer['next']}")[0] == 200
        assert os.listdir(temporary) == []
        status, answer = ask(broker, f"SELECT * FROM csv('{broker.directory}/n.csv')")
        assert status == 400 and "may not read files" in answer["error"], answer


def test_temporary_file_leaves_room_on_its_disk() -> None:
    with mounts.mounted("tmpfs", 24) as disk, harness.Broker(env={"TMPDIR": str(disk)}) as broker:
        status, answer = ask(broker, "WITH RECURSIVE t(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM t WHERE n < 99999)"
                             " SELECT REPEAT('x', 1000), n FROM t ORDER BY n DESC", memory=1 << 20)
        assert status >= 400 and f"half of the free space in {disk}" in answer["error"], answer


def test_doubts_about_a_file_are_shown() -> None:
    with harness.Broker() as broker:
        file = broker.directory / "n.csv"
        file.write_text("id,n,price,note\n1,9,$1,a\n2,#DIV/0!,$2,b\n3,120,$3,5\nTotal,129,$6,\n")
        for where in ("--socket", str(broker.socket)), ("-b", broker.bootstrap):
            done = harness.millrace("sql", *where, f"SELECT MAX(n), MAX(price), MAX(note) FROM csv('{file}')")
            assert done.stderr.decode().splitlines() == [
                f"{file}, line 5: the row 'Total' counts like the others; WHERE _offset < 5 leaves it out",
                f"{file}, line 3: the column n is a VARCHAR because of '#DIV/0!'",
                f"{file}, line 2: the column price is a VARCHAR because of '$1'"], done
        (broker.directory / "years.csv").write_text("ann,2000\nbob,150\n")
        answer = do(broker, "SELECT COUNT(*) FROM csv('years.csv')", files=str(broker.directory))
        assert "line 1: this row is read as the header" in answer["warning"], answer
        do(broker, "CREATE STREAM t (note VARCHAR, n VARCHAR)")
        status, answer = ask(broker, "INSERT INTO t SELECT n, note FROM csv('n.csv')", files=str(broker.directory))
        assert status == 400 and "the column n would go into note" in answer["error"], answer
        answer = do(broker, "INSERT INTO t (n, note) SELECT n, note FROM csv('n.csv')", files=str(broker.directory))
        assert answer["message"].startswith("4 rows are inserted.\n") and "#DIV/0!" in answer["message"], answer


def test_rows_of_a_file_are_inserted_once() -> None:
    with harness.Broker({"num.partitions": 3}) as broker:
        files, count = str(broker.directory), 12000  # several commits
        (broker.directory / "n.csv").write_text("n,s\n" + "".join(f"{n},x{n:0100}\n" for n in range(count)))
        do(broker, "CREATE STREAM t (n DOUBLE, s VARCHAR)")
        answer = do(broker, "INSERT INTO t SELECT * FROM csv('n.csv')", files=files)
        assert answer["message"] == "12000 rows are inserted."
        assert do(broker, "INSERT INTO t SELECT 0.5, NULL")["message"] == "1 row is inserted."
        assert rows(broker, "SELECT COUNT(DISTINCT s), SUM(n) FROM t") == [[count, sum(range(count)) + 0.5]]
        assert rows(broker, "SHOW QUERIES") == []
        do(broker, "CREATE STREAM u (n BIGINT, s VARCHAR)")
        status, answer = ask(broker, "INSERT INTO u SELECT CASE WHEN n < 11999 THEN '1' ELSE 'no' END, s"
                             " FROM csv('n.csv')", files=files)
        inserted = rows(broker, "SELECT COUNT(*) FROM u")[0][0]
        assert status == 400 and "row 12000, column n" in answer["error"], answer
        assert inserted and f"The first {inserted} rows are inserted." in answer["error"], answer


def test_continuous_query_survives_its_worker() -> None:
    with harness.Broker() as broker:
        do(broker, "CREATE STREAM t (s VARCHAR)")
        do(broker, "CREATE TABLE o AS SELECT s, COUNT(*) AS n FROM t GROUP BY s")
        for count in (1, 2):
            do(broker, "INSERT INTO t VALUES ('x')")
            harness.wait_until(lambda: rows(broker, "SELECT n FROM o") == [[count]], what="the record is counted")
            pid, = workers(broker, "builtin:sql")
            os.kill(pid, signal.SIGKILL)
        assert_serves(broker)


@harness.unsanitized
def test_script_that_exhausts_its_memory() -> None:
    with harness.Broker() as broker:
        script = broker.directory / "greedy.sql"
        script.write_text(f"CREATE STREAM t (s VARCHAR); CREATE STREAM o AS {GREEDY}")
        processors.load(broker, script, "o", memory_max="32m")
        harness.millrace("produce", "t", "-q", broker=broker, input='{"s":"a"}')
        harness.wait_until(lambda: "its worker process has used up its memory" in broker.log_text(), what="it has died")
        assert_serves(broker)


def test_watchdog_lets_a_query_wait_for_its_registry() -> None:
    with harness.Broker() as broker, socket.create_server(("127.0.0.1", 0)) as registry:
        registry.settimeout(harness.RUN_S)
        properties = f"WITH (format = 'avro', registry = 'http://127.0.0.1:{registry.getsockname()[1]}')"
        script = broker.directory / "waits.sql"
        script.write_text(f"CREATE STREAM t (n BIGINT) {properties}; CREATE STREAM o AS SELECT n FROM t")
        processors.load(broker, script, "o", record_timeout_ms=3000)
        harness.kcat(broker, "-P", "-t", "t", input=b"\0\0\0\0\1\2")
        with registry.accept()[0]:
            pids = workers(broker, "waits.sql")
            status, answer = ask(broker, f"CREATE STREAM s {properties}", timeout_ms=4000)  # outlasts that limit
            assert status == 503 and "has taken too long" in answer["error"], answer
            assert pids and workers(broker, "waits.sql") == pids, broker.log_text()


def test_late_and_skipped_records_are_shown() -> None:
    shown = "SELECT name, late, dropped, dead FROM system.queries"
    expected = [["counts", 1, 0, 1], ["kept", 0, 1, 0], ["staged", 1, 0, 1], ["sums", 0, 1, 0]]
    with harness.Broker({"log.retention.ms": -1}) as broker:
        do(broker, "CREATE STREAM t (n BIGINT)")
        do(broker, "CREATE TABLE u (k VARCHAR PRIMARY KEY, n BIGINT) WITH (topic = 't')")
        records = [{"key": f"k{i}", "timestamp": 1700000000000 + minutes * 60000, "value": {"n": n}}
                   for i, (minutes, n) in enumerate([(0, 1), (200, 1), (201, "no"), (1, 1)])]
        harness.millrace("produce", "t", "-q", "-J", broker=broker, input="\n".join(map(json.dumps, records)))
        do(broker, "CREATE TABLE counts AS SELECT window_start, SUM(n) AS n"
           " FROM TABLE(TUMBLE(TABLE t, DESCRIPTOR(_ts), INTERVAL '1' HOUR)) GROUP BY window_start, window_end")
        do(broker, "CREATE TABLE staged AS SELECT MAX(n) AS n FROM (SELECT window_start, SUM(n) AS n"
           " FROM TABLE(TUMBLE(TABLE t, DESCRIPTOR(_ts), INTERVAL '1' HOUR)) GROUP BY window_start, window_end)")
        do(broker, "CREATE STREAM kept WITH (on_error = 'drop') AS SELECT n FROM t")
        do(broker, "CREATE TABLE sums AS SELECT n, COUNT(*) AS keys FROM u GROUP BY n")
        harness.wait_until(lambda: rows(broker, shown) == expected, what="the counts of the queries")
        broker.restart(crash=True)
        harness.wait_until(lambda: rows(broker, shown) == expected, what="the counts after a crash")


def test_thread_stands_in_for_a_program_that_is_unusable() -> None:
    for program in ("/nonexistent/millrace", "/bin/false"):
        with harness.Broker({"processors.program": program}) as broker:
            do(broker, "CREATE STREAM t (s VARCHAR)")
            do(broker, "CREATE STREAM o AS SELECT UPPER(s) AS s FROM t")
            do(broker, "INSERT INTO t VALUES ('x')")
            harness.wait_until(lambda: rows(broker, "SELECT s FROM o") == [["X"]], what="the query has written")
            status, answer = ask(broker, ENDLESS, timeout_ms=50)
            assert status == 503 and "has taken too long" in answer["error"], answer
            assert children(broker) == []


if __name__ == "__main__":
    harness.main(globals())

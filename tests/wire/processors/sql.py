"""`millrace sql`: statements over the topics of a broker, in its process and in that of the client."""

import csv
import io
import json
import os
import pathlib
import pty
import signal
import socket
import subprocess
import sys
import tempfile
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness

# Values that other formats or clients change: a number above 2^53, characters beyond ASCII, quotes, HTML, a line end.
POSTS = [{"id": 9007199254740993, "user": "ann", "text": "<b>é</b>, \"x\"\n#rain", "likes": 1.5},
         {"id": 2, "user": "bob", "text": "", "likes": None},
         {"id": 3, "user": "ann", "text": "#sun #rain"}]


def sql(broker: harness.Broker, *words: str, check: bool = True, local: bool = False,
        **options: typing.Any) -> typing.Any:
    """Execute statements in the broker, or with `local` in the client's process."""
    if local:
        return harness.millrace("sql", *words, broker=broker, check=check, **options)
    return harness.millrace("sql", "--socket", str(broker.socket), *words, check=check, **options)


def with_posts(broker: harness.Broker) -> str:
    topic = harness.unique("posts")
    lines = "\n".join(json.dumps(post) for post in POSTS)
    harness.millrace("produce", topic, "-q", broker=broker, input=lines)
    return topic


def test_values_arrive_unchanged_in_each_format() -> None:
    broker = harness.shared_broker()
    topic = with_posts(broker)
    for local in (False, True):
        text = (f'CREATE OR REPLACE STREAM p FROM TOPIC "{topic}";'
                ' SELECT id, "user", text, likes FROM p ORDER BY _offset')
        rows = harness.json_lines(sql(broker, "--json", text, local=local).stdout)
        assert rows == [{"likes": None, **post} for post in POSTS], rows
        table = list(csv.reader(io.StringIO(sql(broker, "--csv", text, local=local).stdout.decode(), newline="")))
        assert table[0] == ["id", "user", "text", "likes"], table
        assert table[1] == ["9007199254740993", "ann", POSTS[0]["text"], "1.5"], table
    sql(broker, "DROP STREAM p")


def test_inferred_streams_keep_the_properties_of_the_statement() -> None:
    broker = harness.shared_broker()
    topic = harness.unique("timed")
    harness.millrace("produce", topic, "-q", broker=broker, input='{"at":"2026-01-31T10:00:00Z","n":1}')
    for local in (False, True):
        create = f'CREATE STREAM timed FROM TOPIC "{topic}"'
        window = ("SELECT window_start AS s FROM TABLE(TUMBLE(TABLE timed, DESCRIPTOR(at), INTERVAL '1' MINUTE))"
                  " GROUP BY window_start, window_end")
        rows = harness.json_lines(sql(broker, "--json", f"{create} WITH (timestamp='at', key_format='json'); {window}",
                                      local=local).stdout)
        assert rows == [{"s": "2026-01-31T10:00:00.000Z"}], rows
        for wrong, reason in ((f"{create.replace('timed', 'other', 1)} WITH (timestamp='m')", "no column m"),
                              (f'CREATE TABLE other FROM TOPIC "{topic}"', "a table needs a PRIMARY KEY"),
                              (f"{create.replace('timed', 'other', 1)} WITH (format='delimited')", "declare them")):
            refused = sql(broker, wrong, local=local, check=False)
            assert refused.returncode == 1 and reason in refused.stderr.decode(), (wrong, refused)
    sql(broker, "DROP STREAM timed")


def test_continuous_query_equals_the_answer_to_the_same_select() -> None:
    broker = harness.shared_broker()
    topic = with_posts(broker)
    select = f'SELECT tag, COUNT(*) AS n FROM "{topic}", UNNEST(HASHTAGS(_value)) AS t(tag) GROUP BY tag'
    sql(broker, f"CREATE TABLE tags AS {select}")
    expected = sql(broker, "--json", f"{select} ORDER BY tag").stdout
    assert harness.json_lines(expected) == [{"tag": "#rain", "n": 2}, {"tag": "#sun", "n": 1}], expected
    harness.wait_until(lambda: sql(broker, "--json", "SELECT * FROM tags ORDER BY tag").stdout == expected,
                       what="the table has all counts")
    refused = sql(broker, f"CREATE TABLE tags AS {select}", check=False)
    assert refused.returncode == 1 and b"exists already" in refused.stderr, refused
    sql(broker, "PAUSE tags; RESUME tags; DROP TABLE tags DELETE TOPIC")
    assert b"tags" not in harness.millrace("topics", "list", broker=broker).stdout


def test_changed_query_takes_the_place_of_the_old_one() -> None:
    broker = harness.shared_broker()
    topic = with_posts(broker)
    sql(broker, f'CREATE STREAM c FROM TOPIC "{topic}"; CREATE TABLE counts AS SELECT "user", COUNT(*) AS n FROM c'
        ' GROUP BY "user"')
    said = sql(broker, 'CREATE OR REPLACE TABLE counts AS SELECT "user", 2 * COUNT(*) AS n FROM c GROUP BY "user"')
    assert b"keep their old values" in said.stdout + said.stderr, said
    refused = sql(broker, "CREATE OR REPLACE TABLE counts AS SELECT id, COUNT(*) AS n FROM c GROUP BY id", check=False)
    assert refused.returncode == 1 and b"a change of GROUP BY" in refused.stderr, refused.stderr
    statements = refused.stderr.decode().split(":\n", 1)[1]
    sql(broker, statements)
    rows = harness.json_lines(sql(broker, "--json", "SELECT * FROM counts ORDER BY id").stdout)
    assert rows == [{"id": number, "n": 1} for number in (2, 3, 9007199254740993)], rows
    lines = harness.millrace("topics", "list", broker=broker).stdout.splitlines()
    topics = {line.split()[0] for line in lines if line}
    assert b"counts_2" in topics and b"counts" not in topics, topics
    sql(broker, "DROP TABLE counts DELETE TOPIC; DROP STREAM c")


def test_properties_of_a_stream_become_those_of_its_topic() -> None:
    broker = harness.shared_broker()
    sql(broker, "CREATE STREAM kept (a BIGINT) WITH (partitions = 3, retention = '2 days')")
    described = harness.millrace("topics", "describe", "kept", broker=broker).stdout.decode()
    assert "172800000" in described and "3 partitions" in described, described
    sql(broker, "CREATE TABLE kept_windows AS SELECT a, COUNT(*) AS n FROM kept"
                " WINDOW TUMBLING (SIZE 1 HOUR, RETENTION 3 DAYS) GROUP BY a")
    described = harness.millrace("topics", "describe", "kept_windows", broker=broker).stdout.decode()
    assert "259200000" in described and "compact,delete" in described, described
    sql(broker, "CREATE TABLE kept_weeks WITH (retention = '1 day') AS SELECT a, COUNT(*) AS n FROM kept"
                " WINDOW TUMBLING (SIZE 7 DAYS) GROUP BY a")
    described = harness.millrace("topics", "describe", "kept_weeks", broker=broker).stdout.decode()
    assert str(8 * 86400000) in described, described
    sql(broker, "DROP TABLE kept_weeks DELETE TOPIC")
    sql(broker, "DROP TABLE kept_windows DELETE TOPIC; DROP STREAM kept DELETE TOPIC")


def test_properties_without_effect_are_named() -> None:
    broker = harness.shared_broker()
    topic = with_posts(broker)
    create = f'CREATE OR REPLACE STREAM late (id BIGINT) WITH (topic = \'{topic}\', '
    said = sql(broker, create + "retention = '1 hour', partitions = 7)")
    assert b"partitions and retention have no effect" in said.stdout + said.stderr, said
    said = sql(broker, create + "retention = '7 days', partitions = 1)")
    assert b"no effect" not in said.stdout + said.stderr, said
    said = sql(broker, f"DROP STREAM late; CREATE TABLE late (id BIGINT PRIMARY KEY) WITH (topic = '{topic}')")
    assert b"retention of its topic deletes old rows" in said.stdout + said.stderr, said
    sql(broker, "DROP TABLE late")
    assert "retention has no effect" not in broker.log_text()
    script = broker.directory / "short.sql"
    script.write_text(f"CREATE STREAM source (id BIGINT) WITH (topic = '{topic}');"
                      "CREATE STREAM short WITH (retention = '1 hour', idle = 1) AS SELECT id FROM source;")
    harness.millrace("process", "load", script, broker=broker)
    harness.wait_until(lambda: "the property retention has no effect" in broker.log_text(), what="the warning")
    harness.wait_until(lambda: "idle and memory have no effect" in broker.log_text(), what="the second warning")
    harness.millrace("process", "unload", "short", "--forget", broker=broker)


def test_a_table_of_windows_loses_old_windows() -> None:
    with harness.Broker(settings={"clock": "manual"}) as broker:
        def count(table: str) -> int:
            return int(sql(broker, "--csv", f"SELECT COUNT(*) FROM {table}").stdout.split()[-1])

        query = ("AS SELECT window_start, COUNT(*) AS n FROM TABLE(TUMBLE(TABLE readings, DESCRIPTOR(_ts),"
                 " INTERVAL '1' MINUTE)) GROUP BY window_start, window_end")
        sql(broker, "CREATE STREAM readings (v DOUBLE) WITH (retention = '1 hour');"
            f"CREATE TABLE recent WITH (retention = '1 hour') {query}; CREATE TABLE ever {query}")
        for _ in range(18):
            sql(broker, "INSERT INTO readings VALUES (1)")
            broker.pass_time(600_000)
        assert 5 <= count("recent") <= 8 and 5 <= count("readings") <= 8, (count("recent"), count("readings"))
        assert count("ever") == 18
        assert "recent-0: retention deletes offsets 0 to " in broker.log_text()
        assert "no effect" not in broker.log_text()


def test_a_range_of_offsets_can_end_inside_of_a_batch() -> None:
    broker = harness.shared_broker()
    topic = with_posts(broker)
    for local in (False, True):
        done = sql(broker, "--json", f'SELECT _offset AS at FROM "{topic}" WHERE _offset BETWEEN 1 AND 1', local=local)
        assert done.stdout == b'{"at":1}\n', done


def test_rows_that_do_not_fit_are_counted() -> None:
    broker = harness.shared_broker()
    topic = harness.unique("mixed")
    harness.millrace("produce", topic, "-q", broker=broker, input='{"n":1}\n{"n":"x"}\nno JSON\n{"n":"7"}')
    done = sql(broker, "--json",
               f"CREATE STREAM mixed (n BIGINT) WITH (topic='{topic}'); SELECT SUM(n) AS n FROM mixed")
    assert done.stdout.endswith(b'{"n":8}\n'), done.stdout
    assert b"2 records did not fit and were skipped: " in done.stderr, done.stderr
    sql(broker, "DROP STREAM mixed")


def test_errors_show_the_place_and_the_nearest_word() -> None:
    broker = harness.shared_broker()
    topic = with_posts(broker)
    for local in (False, True):
        done = sql(broker, f'SELECT _ofset FROM "{topic}"', local=local, check=False)
        lines = done.stderr.decode().splitlines()
        assert done.returncode == 1 and "did you mean _offset?" in lines[0], lines
        assert lines[2].index("^") == lines[1].index("_ofset"), lines
    refused = sql(broker, "SHOW QUERIES", local=True, check=False)
    assert refused.returncode == 1 and b"only a Millrace broker" in refused.stderr, refused.stderr


def test_mark_of_an_error_counts_what_precedes_the_statement() -> None:
    broker = harness.shared_broker()
    for local in (False, True):
        refused = sql(broker, "/* why */ CREATE STREAM late (n BIGINT) WITH (nope='n')", local=local, check=False)
        line, mark = refused.stderr.decode().splitlines()[-2:]
        assert mark.index("^") == line.index("nope"), (local, refused.stderr)


def test_changes_arrive_until_the_client_is_interrupted() -> None:
    broker = harness.shared_broker()
    topic = with_posts(broker)
    query = harness.spawn([harness.MILLRACE, "sql", "--json", "--socket", broker.socket,
                           f'SELECT _value->>\'user\' AS u, COUNT(*) AS n FROM "{topic}" GROUP BY u EMIT CHANGES'],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert {query.stdout.readline(), query.stdout.readline()} == {b'{"u":"ann","n":2}\n', b'{"u":"bob","n":1}\n'}
    harness.millrace("produce", topic, "-q", broker=broker, input='{"user":"bob"}')
    assert query.stdout.readline() == b'{"u":"bob","n":2}\n'
    query.send_signal(signal.SIGINT)
    assert query.wait(harness.WAIT_S) == 130
    harness.wait_until(lambda: b"_select-" not in harness.millrace("topics", "list", broker=broker).stdout,
                       what="the topic of the query is deleted")


def take_request(listener: socket.socket) -> tuple[socket.socket, bytes]:
    """Return the next connection to a control socket, and the first line of its request."""
    connection, _ = listener.accept()
    connection.settimeout(harness.WAIT_S)
    return connection, connection.recv(65536).partition(b" HTTP/")[0]


def respond(connection: socket.socket, page: dict[str, typing.Any]) -> None:
    body = json.dumps(page).encode()
    connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
    connection.close()


def test_interrupt_counts_when_the_response_is_there_too() -> None:
    columns = {"columns": [{"name": "n", "type": "BIGINT"}]}
    for last in ({}, {"next": "7"}):
        with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX) as listener:
            path = f"{folder}/control.sock"
            listener.bind(path)
            listener.listen()
            listener.settimeout(harness.WAIT_S)
            query = harness.spawn([harness.MILLRACE, "sql", "--json", "--socket", path, "SELECT 1 AS n"],
                                  stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            respond(take_request(listener)[0], {**columns, "rows": [[1]], "next": "7"})
            connection, line = take_request(listener)
            assert line == b"POST /v1/sql/7", line
            query.send_signal(signal.SIGSTOP)  # so that it finds the signal and the response at once
            os.waitpid(query.pid, os.WUNTRACED)
            query.send_signal(signal.SIGINT)
            respond(connection, {"rows": [[2]], **last})
            query.send_signal(signal.SIGCONT)
            connection, line = take_request(listener)
            assert line == b"DELETE /v1/sql/7", line
            respond(connection, {})
            _, errors = query.communicate(timeout=harness.WAIT_S)
            assert (query.returncode, errors) == (130, b""), (last, query.returncode, errors)


def test_shell_completes_names_of_topics_streams_and_tables() -> None:
    broker = harness.shared_broker()
    topic, stream, table = (harness.unique(kind).replace("-", "_") for kind in ("topic", "stream", "table"))
    harness.millrace("topics", "create", topic, broker=broker)
    sql(broker, f"CREATE STREAM {topic} (n BIGINT); CREATE STREAM {stream} (n BIGINT) WITH (topic='{topic}');"
        f" CREATE TABLE {table} (n BIGINT PRIMARY KEY) WITH (topic='{topic}')")
    master, slave = pty.openpty()
    with tempfile.TemporaryDirectory() as folder:
        shell = harness.spawn([harness.MILLRACE, "sql", "--socket", broker.socket], stdin=slave, stdout=slave,
                              stderr=slave, env={**os.environ, "TERM": "dumb", "XDG_STATE_HOME": folder})
        os.set_blocking(master, False)
        shown = b""

        def shows(text: str) -> bool:
            nonlocal shown
            try:
                shown += os.read(master, 65536)
            except BlockingIOError:
                pass
            return text.encode() in shown

        harness.wait_until(lambda: shows("millrace> "), what="the prompt")
        for name in (topic, stream, table):
            os.write(master, name[:-1].encode() + b"\t")
            harness.wait_until(lambda name=name: shows(name + " "), what=f"the completion of {name}")
        os.write(master, b"\x15\\q\n")
        assert shell.wait(harness.WAIT_S) == 0
    os.close(master)
    os.close(slave)
    sql(broker, f"DROP STREAM {topic}; DROP STREAM {stream}; DROP TABLE {table}")


if __name__ == "__main__":
    harness.main(globals())

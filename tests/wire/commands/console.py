#!/usr/bin/env python3
"""`millrace console`: its web server and each request of its API, with a real broker."""

import base64
import http.client
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.parse
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import certificates
import harness
import logins
import probe

INTERRUPTED_S = 5


class Console:
    """A running console, and requests to it."""

    def __init__(self, broker: Any, *words: str, socket_option: bool = True) -> None:
        command = [harness.MILLRACE, "console", "-b", broker.bootstrap, "--listen", "127.0.0.1:0", "--json",
                   *(["--socket", broker.socket] if socket_option else []), *words]
        self.process = harness.spawn(command, stdout=subprocess.PIPE,
                                     env={**os.environ, "MILLRACE_SOCKET": str(broker.socket)})
        self.start = json.loads(self.process.stdout.readline())
        self.port = int(self.start["url"].rstrip("/").rpartition(":")[2])

    def __enter__(self) -> "Console":
        return self

    def __exit__(self, *_: Any) -> None:
        harness.kill(self.process)

    def ask(self, path: str, method: str = "GET", body: bytes | None = None,
            **headers: str) -> tuple[int, Any, http.client.HTTPMessage]:
        """Send a request on a connection of its own; return status, content and headers of the response."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=harness.AT_ONCE_S)
        connection.request(method, path, body, {name.replace("_", "-"): text for name, text in headers.items()})
        response = connection.getresponse()
        content = response.read()
        connection.close()
        is_json = response.headers["Content-Type"] == "application/json" and content
        return response.status, json.loads(content) if is_json else content, response.headers

    def get(self, path: str) -> Any:
        status, content, _ = self.ask(path)
        assert status == 200, (path, status, content)
        return content


_console: Console | None = None


def console() -> Console:
    """Return the console that the tests share."""
    global _console
    if _console is None:
        _console = Console(harness.shared_broker())
    return _console


def create(*topics: str, partitions: int = 1) -> None:
    harness.millrace("topics", "create", *topics, "-p", str(partitions), broker=harness.shared_broker())


def produce(topic: str, *values: str) -> None:
    harness.millrace("produce", topic, input="".join(value + "\n" for value in values), broker=harness.shared_broker())


# ---- the server --------------------------------------------------------------------------------

def test_cluster() -> None:
    found = console().get("/api/cluster")
    broker = harness.shared_broker()
    assert {"id": found["controller"], "host": broker.host, "port": broker.port} in found["brokers"], found
    assert found["writable"] is True
    assert found["millrace"] == found["status"]["version"]
    assert found["status"]["cluster_id"] == found["cluster_id"]


def test_a_file_names_the_cluster() -> None:
    broker = harness.shared_broker()
    with tempfile.NamedTemporaryFile("w", suffix=".properties") as file:
        file.write(f"bootstrap.servers = {broker.bootstrap}\n")
        file.flush()
        process = harness.spawn([harness.MILLRACE, "console", "--listen", "127.0.0.1:0", "--command-config", file.name],
                                stdout=subprocess.PIPE)
        line = process.stdout.readline().decode()
        harness.kill(process)
    assert line.rstrip().endswith(f"shows the cluster of {broker.bootstrap}"), line


def test_the_page_is_sent_once() -> None:
    status, page, headers = console().ask("/")
    assert status == 200 and b"<title>" in page, page
    assert headers["Content-Type"] == "text/html; charset=utf-8"
    assert headers["Content-Security-Policy"].startswith("default-src 'self'")
    status, page, _ = console().ask("/", If_None_Match=headers["ETag"])
    assert (status, page) == (304, b"")


def test_unknown_paths_and_methods() -> None:
    assert console().ask("/none")[0] == 404
    assert console().ask("/api/none")[0] == 404
    assert console().ask("/../tools/README.md")[0] == 404
    assert console().ask("/api/topics", "DELETE", X_Millrace="1", Content_Type="application/json")[0] == 405
    assert console().ask("/%zz")[0] == 400


def test_foreign_pages_are_refused() -> None:
    own = f"127.0.0.1:{console().port}"
    for host in (own, "localhost", f"localhost:{console().port}", "[::1]:80"):
        assert console().ask("/api/cluster", Host=host, Origin=f"http://{host}")[0] == 200, host
    for host in ("example.com", f"example.com:{console().port}", "127.0.0.1.example.com", "192.0.2.1", ""):
        assert console().ask("/api/cluster", Host=host)[0] == 403, host
    for origin in ("http://example.com", "null", "http://localhost:1", f"https://{own}"):
        assert console().ask("/api/cluster", Host=own, Origin=origin)[0] == 403, origin


def test_a_connection_has_many_requests() -> None:
    connection = http.client.HTTPConnection("127.0.0.1", console().port, timeout=harness.AT_ONCE_S)
    connection.connect()
    own = connection.sock.getsockname()
    for path, status in [("/", 200), ("/none", 404), ("/api/cluster", 200)]:
        connection.request("GET", path)
        response = connection.getresponse()
        assert response.read() and response.status == status
    connection.request("HEAD", "/")
    response = connection.getresponse()
    assert int(response.headers["Content-Length"]) > 0 and response.read() == b""
    assert connection.sock.getsockname() == own
    # Two requests in one packet, the second with a body in chunks.
    connection.sock.sendall(b"GET /none HTTP/1.1\r\nHost: localhost\r\n\r\n"
                            b"POST /api/records HTTP/1.1\r\nHost: localhost\r\nX-Millrace: 1\r\nConnection: close\r\n"
                            b"Content-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n"
                            b"1\r\n{\r\n1\r\n}\r\n0\r\n\r\n")
    received = b"".join(iter(lambda: connection.sock.recv(65536), b""))
    assert received.startswith(b"HTTP/1.1 404 ") and b"HTTP/1.1 400 " in received, received
    assert b"topic must be a string" in received
    connection.close()


def test_too_many_connections() -> None:
    with Console(harness.shared_broker()) as one:
        idle = [socket.create_connection(("127.0.0.1", one.port)) for _ in range(64)]
        status, found, _ = one.ask("/")
        assert status == 503 and "64 connections" in found["error"], found
        for connection in idle:
            connection.close()
        harness.wait_until(lambda: one.ask("/")[0] == 200, what="a free connection")


def test_ctrl_c_ends_it_at_once() -> None:
    with Console(harness.shared_broker()) as one:
        one.get("/api/cluster")
        one.process.send_signal(signal.SIGINT)
        assert one.process.wait(INTERRUPTED_S) == 0


def test_a_taken_port_is_an_error() -> None:
    done = harness.millrace("console", "--listen", f"127.0.0.1:{console().port}", check=False)
    assert done.returncode == 1 and b"Address already in use" in done.stderr, done
    for wrong in ("8080", "127.0.0.1:", "127.0.0.1:65536", "::1:80", "127.0.0.1:http"):
        done = harness.millrace("console", "--listen", wrong, check=False)
        assert done.returncode == 2 and b"--listen needs HOST:PORT" in done.stderr, (wrong, done)


def test_a_broker_that_is_down() -> None:
    with harness.Broker() as broker, Console(broker, "--timeout", "1") as one:
        harness.wait_until(lambda: one.ask("/api/topics")[1].get("topics") == [], what="the first response")
        broker.kill9()
        for path in ("cluster", "topics/t", "groups", "groups/g", "records?topic=t", "follow?topic=t"):
            status, found, _ = one.ask(f"/api/{path}")
            assert status == 504 and broker.bootstrap in found["error"], (path, status, found)
        assert one.get("/api/processors")["available"] is False
        broker.start()
        harness.wait_until(lambda: one.ask("/api/cluster")[0] == 200, what="the broker is found again")


# ---- topics ------------------------------------------------------------------------------------

def test_topics() -> None:
    one, empty = harness.unique("a"), harness.unique("b")
    create(one, empty, partitions=3)
    produce(one, "x", "y")

    def listed() -> Any:
        rows = {row["name"]: row for row in console().get("/api/topics")["topics"]}
        return one in rows and rows[one]["records"] == 2 and rows
    rows = harness.wait_until(listed, what="the new topic in the list")
    assert rows[one]["partitions"] == 3 and rows[empty]["records"] == 0
    assert rows[one]["internal"] is False and rows[one]["bytes"] > 50 and rows[empty]["bytes"] == 0


def test_one_topic() -> None:
    topic = harness.unique()
    harness.millrace("topics", "create", topic, "-p", "2", "-c", "retention.ms=7200000", broker=harness.shared_broker())
    produce_json(topic, {"partition": 1, "value": "x"})
    found = console().get(f"/api/topics/{topic}")
    assert found["name"] == topic
    first, second = found["partitions"]
    assert (first["id"], first["start"], first["end"]) == (0, 0, 0)
    assert (second["id"], second["start"], second["end"]) == (1, 0, 1)
    assert second["leader"] in second["isr"] and second["isr"] == second["replicas"]
    settings = {row["name"]: row for row in found["config"]}
    assert settings["retention.ms"] == {"name": "retention.ms", "value": "7200000", "source": "topic",
                                        "read_only": False}
    assert settings["cleanup.policy"]["source"] == "default"
    for name in ("none-" + topic, "a%2Fb", "%C3%BC", "%20", "x" * 250):
        assert console().ask(f"/api/topics/{name}")[0] == 404, name


def test_rates() -> None:
    topic = harness.unique()
    create(topic)
    started = time.time() * 1000

    with Console(harness.shared_broker()) as one:  # its first samples follow each other quickly
        def rates() -> Any:
            produce(topic, "x")
            return one.get(f"/api/topics/{topic}")["rates"]
        rows = harness.wait_until(rates, what="a rate")
        assert all(started < when < time.time() * 1000 and 0 <= rate < 1000 for when, rate in rows), rows
        assert any(row["name"] == topic and row["rate"] is not None for row in one.get("/api/topics")["topics"])


# ---- records -----------------------------------------------------------------------------------

def records(topic: str, **parameters: Any) -> Any:
    return console().get("/api/records?" + urllib.parse.urlencode({"topic": topic, **parameters}))


def produce_json(topic: str, *rows: dict[str, Any]) -> None:
    harness.millrace("produce", topic, "--json-lines", broker=harness.shared_broker(),
                     input="".join(json.dumps(row) + "\n" for row in rows))


def values(found: Any) -> list[Any]:
    return [record["value"] for record in found["records"]]


def test_records_keep_their_content() -> None:
    topic = harness.unique()
    binary = base64.b64encode(bytes(range(256))).decode()
    huge = "é" * 100_000
    create(topic)
    produce_json(topic, {"key": "k", "value": "<script>alert(1)</script>", "headers": [{"name": "n", "value": "<b>"}]},
                 {"key": None, "value": None}, {"key": "", "value": ""}, {"value_base64": binary, "key": "\u0007"},
                 {"value": "a\tb\nc \u2028 \U0001f600"}, {"value": huge, "headers": [{"name": "n", "value": None}]})
    found = records(topic, **{"from": "earliest"})
    assert found["more"] is False and found["scanned"] == 6
    rows = found["records"]
    assert [row["offset"] for row in rows] == list(range(6))
    assert rows[0]["value"] == "<script>alert(1)</script>" and rows[0]["headers"] == [["n", "<b>"]]
    assert (rows[1]["key"], rows[1]["value"], rows[1]["size"]) == (None, None, 0)
    assert (rows[2]["key"], rows[2]["value"]) == ("", "")
    assert rows[3]["value"] == {"base64": binary} and rows[3]["key"] == {"base64": "Bw=="}
    assert rows[4]["value"] == "a\tb\nc \u2028 \U0001f600" and "cut" not in rows[4]
    assert rows[5]["cut"] is True and rows[5]["value"] == "é" * 32768 and rows[5]["size"] == 200_000
    assert rows[5]["headers"] == [["n", None]]
    whole = console().get(f"/api/records/one?topic={topic}&partition=0&offset=5")
    assert whole["value"] == huge and "cut" not in whole
    assert console().ask(f"/api/records/one?topic={topic}&partition=0&offset=6")[0] == 404


def read_on(topic: str, first: str, limit: int, **parameters: Any) -> list[Any]:
    """Return all records, read `limit` at a time."""
    rows, found = [], {"next": first, "more": True}
    while found["more"]:
        found = records(topic, **{"from": found["next"]}, limit=limit, **parameters)
        assert len(found["records"]) <= limit
        rows += found["records"]
    return rows


def test_records_in_the_order_of_their_time() -> None:
    topic = harness.unique()
    create(topic, partitions=3)
    produce_json(topic, *({"partition": i % 3, "timestamp": 1_000_000 + i, "value": str(i)} for i in range(300)))
    assert values(records(topic)) == [str(i) for i in range(299, 199, -1)]
    assert [row["value"] for row in read_on(topic, "newest", 7)] == [str(i) for i in range(299, -1, -1)]
    assert [row["value"] for row in read_on(topic, "earliest", 7)] == [str(i) for i in range(300)]
    assert values(records(topic, **{"from": "@1000290"})) == [str(i) for i in range(290, 300)]
    assert values(records(topic, **{"from": "@1000290"}, to=1000292)) == ["290", "291", "292"]
    assert values(records(topic, to=1000002)) == ["2", "1", "0"]
    assert values(records(topic, partition=1, **{"from": 98})) == ["295", "298"]
    assert values(records(topic, partition=1, limit=2)) == ["298", "295"]


def test_a_search_goes_on_with_new_records() -> None:
    topic = harness.unique()
    create(topic, partitions=2)
    found = records(topic, **{"from": "earliest"})
    assert found["records"] == [] and found["more"] is False
    produce(topic, "x")
    assert values(records(topic, **{"from": found["next"]})) == ["x"]


def test_search_by_key_and_value() -> None:
    topic = harness.unique()
    create(topic, partitions=2)
    produce_json(topic, *({"partition": i % 2, "timestamp": i, "key": f"k{i % 10}", "value": f"v {i} &+é"}
                          for i in range(20_000)))
    assert values(records(topic, value="v 77 &+é")) == ["v 77 &+é"]
    assert values(records(topic, value="v 77 &+é", **{"from": "earliest"})) == ["v 77 &+é"]
    found = records(topic, key="k3", limit=5)
    assert values(found) == [f"v {i} &+é" for i in range(19_993, 19_943, -10)]
    assert found["more"] is True
    rows = read_on(topic, "newest", 1000, key="k3")
    assert [row["timestamp"] for row in rows] == list(range(19_993, 0, -10))
    assert records(topic, key="none")["records"] == []


def test_large_records_end_a_search_early() -> None:
    topic = harness.unique()
    create(topic, partitions=2)
    produce_json(topic, *({"partition": i % 2, "timestamp": 1 + i, "value": "x" * 900_000} for i in range(24)))
    for first, times in [("newest", range(24, 0, -1)), ("earliest", range(1, 25))]:
        found = records(topic, **{"from": first})
        assert found["more"] is True and 1 <= len(found["records"]) < 24, len(found["records"])
        assert [row["timestamp"] for row in read_on(topic, first, 100)] == list(times), first


def test_wrong_searches_are_explained() -> None:
    topic = harness.unique()
    create(topic)
    for query, status, text in [
            ("", 400, "topic"), ("topic=none-" + topic, 404, ""), ("topic=%C3%A9%2F%20", 404, ""),
            (f"topic={topic}&partition=1", 404, "no partition 1"), (f"topic={topic}&partition=x", 400, "partition"),
            (f"topic={topic}&from=soon", 400, "from"), (f"topic={topic}&from=5", 400, "from"),
            (f"topic={topic}&from=a0.", 400, "from"), (f"topic={topic}&limit=1001", 400, "limit"),
            (f"topic={topic}&limit=0", 400, "limit"), (f"topic={topic}&to=-1", 400, "to must")]:
        found = console().ask(f"/api/records?{query}")
        assert found[0] == status and text in found[1]["error"], (query, found)


# ---- groups and processors ---------------------------------------------------------------------

def test_groups() -> None:
    topic, group = harness.unique(), harness.unique("ü /")
    create(topic, partitions=2)
    produce_json(topic, *({"partition": i % 2, "value": str(i)} for i in range(10)))
    harness.millrace("consume", topic, "-g", group, "--from", "beginning", "-n", "10", broker=harness.shared_broker())
    produce_json(topic, *({"partition": 0, "value": str(i)} for i in range(3)))
    with Console(harness.shared_broker()) as one:
        check_group(one, topic, group)


def check_group(one: Console, topic: str, group: str) -> None:
    quoted = urllib.parse.quote(group, safe="")
    found = one.get(f"/api/groups/{quoted}")
    assert (found["name"], found["state"], found["members"]) == (group, "Empty", []), found
    assert found["offsets"] == [{"topic": topic, "partition": 0, "committed": 5, "end": 8, "lag": 3},
                                {"topic": topic, "partition": 1, "committed": 5, "end": 5, "lag": 0}]

    def listed() -> Any:
        rows = [row for row in one.get("/api/groups")["groups"] if row["name"] == group]
        return rows and rows[0]["lag"] is not None and rows[0]
    row = harness.wait_until(listed, what="the lag of the new group")
    assert row == {"name": group, "state": "Empty", "type": "consumer", "members": 0, "lag": 3}
    lags = harness.wait_until(lambda: one.get(f"/api/groups/{quoted}")["lags"], what="a sample of the lag")
    assert lags[0][1] == 3
    assert one.ask("/api/groups/none-" + quoted)[0] == 404


def test_members_of_a_group() -> None:
    topic, group = harness.unique(), harness.unique("g")
    create(topic, partitions=2)
    command = [harness.MILLRACE, "consume", topic, "-g", group, "-f", "-b", harness.shared_broker().bootstrap]
    process = harness.spawn(command, stdout=subprocess.DEVNULL)

    def joined() -> Any:
        status, found, _ = console().ask(f"/api/groups/{group}")
        return status == 200 and found["state"] == "Stable" and found["members"]
    member, = harness.wait_until(joined, what="a member of the group")
    assert member["client_id"] == "millrace-client" and member["host"] == "/127.0.0.1", member
    assert sorted(member["partitions"]) == [[topic, 0], [topic, 1]]
    harness.kill(process)


def test_a_group_of_the_consumer_protocol_has_its_state() -> None:
    topic, group, broker = harness.unique(), harness.unique("g"), harness.shared_broker()
    create(topic)
    join = {"GroupId": group, "MemberId": group, "MemberEpoch": 0, "RebalanceTimeoutMs": 60000,
            "SubscribedTopicNames": [topic], "TopicPartitions": []}
    with socket.create_connection((broker.host, broker.port)) as connection:
        assert probe.ask(connection, "ConsumerGroupHeartbeat", 1, join)["ErrorCode"] == 0
        assert console().get(f"/api/groups/{group}")["state"] == "Stable"


def test_processors() -> None:
    broker = harness.shared_broker()
    module = harness.BUILD / "processors" / "hashtags.so"
    create("posts")
    harness.millrace("process", "load", module, "--name", "tags", broker=broker)

    with Console(broker) as one:
        def rates() -> Any:
            produce("posts", "#a")
            found = one.get("/api/processors")
            assert found["available"] is True
            processor, = found["processors"]
            assert processor["name"] == "tags" and processor["inputs"] == ["posts"]
            return processor["rates"]
        harness.wait_until(rates, what="a rate of the processor")
        harness.millrace("process", "unload", "tags", "--forget", broker=broker)
        assert one.get("/api/processors") == {"available": True, "processors": []}
    with Console(broker, "--socket", "/nonexistent/control.sock") as one:
        assert one.get("/api/processors") == {"available": False, "processors": []}
        assert one.get("/api/cluster")["millrace"] is None


# ---- new records -------------------------------------------------------------------------------

class Stream:
    """Server-sent events of /api/follow."""

    def __init__(self, **parameters: Any) -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", console().port, timeout=harness.AT_ONCE_S)
        self.connection.request("GET", "/api/follow?" + urllib.parse.urlencode(parameters))
        self.response = self.connection.getresponse()
        assert self.response.headers["Content-Type"] == "text/event-stream", self.response.status
        assert self.response.readline() == b":\n" and self.response.readline() == b"\n"

    def next(self) -> tuple[str, Any]:
        """Return name and data of the next event."""
        name = "message"
        while True:
            field, _, text = self.response.readline().decode().rstrip("\n").partition(": ")
            if field == "event":
                name = text
            elif field == "data":
                return name, json.loads(text)

    def close(self) -> None:
        self.response.close()
        self.connection.close()


def test_follow() -> None:
    topic = harness.unique()
    create(topic, partitions=2)
    produce(topic, "old")
    stream = Stream(topic=topic, value="x")
    produce(topic, "x1\u2028", "y", "x2")
    rows: list[Any] = []
    while len(rows) < 2:
        name, data = stream.next()
        assert name == "message", data
        rows += data
    assert {row["value"] for row in rows} == {"x1\u2028", "x2"}
    stream.close()
    assert console().ask("/api/follow?topic=none-" + topic)[0] == 404


def test_follow_skips_what_is_too_much() -> None:
    topic = harness.unique()
    create(topic)
    stream = Stream(topic=topic)
    produce(topic, *(str(i) for i in range(30_000)))
    shown = skipped = 0
    while shown + skipped < 30_000:
        name, data = stream.next()
        if name == "skipped":
            skipped += data["records"]
        else:
            shown += len(data)
            assert len(data) <= 1000
    assert skipped > 0 and shown + skipped == 30_000, (shown, skipped)
    stream.close()


# ---- SQL ---------------------------------------------------------------------------------------

JSON_POST: Any = {"X_Millrace": "1", "Content_Type": "application/json"}


def sql(text: str, one: Console | None = None, **members: Any) -> tuple[int, Any]:
    """Execute the first statement of a text; return status and content of the response."""
    return (one or console()).ask("/api/sql", "POST", json.dumps({"sql": text, **members}).encode(), **JSON_POST)[:2]


def test_sql_pages() -> None:
    topic = harness.unique("sql")
    create(topic)
    produce(topic, "<b>1</b>", '{"n": 9007199254740993}', "3")
    first = f'SELECT _offset, _value FROM "{topic}" ORDER BY _offset;'
    status, page = sql(first + " SELECT 2", rows=2)
    assert status == 200 and page["end"] == len(first) and page["continuous"] is False, page
    assert page["rows"] == [["0", "<b>1</b>"], ["1", '{"n": 9007199254740993}']], page
    status, last, _ = console().ask(f"/api/sql/{page['next']}", "POST", b"{}", **JSON_POST)
    assert status == 200 and last["rows"] == [["2", "3"]] and last["next"] is None, last


def test_sql_errors() -> None:
    for text, at, to in (("SELECT (1", 9, 9), ("SELECT nothing FROM system.topics", 7, 14)):
        status, found = sql(text)
        assert (status, found["at"], found["to"]) == (400, at, to) and "line 1" in found["error"], found
    status, found, _ = console().ask("/api/sql", "POST", b'{"sql": 1}', **JSON_POST)
    assert status == 400 and "sql" in found["error"], found
    assert console().ask("/api/sql", "POST", b'{"sql": "SHOW TOPICS"}', Content_Type="application/json")[0] == 403


def test_sql_rows_that_change() -> None:
    topic = harness.unique("sql")
    create(topic)
    produce_json(topic, {"key": "a", "value": "1"})
    status, page = sql(f'SELECT COUNT(*) AS n, _key FROM "{topic}" GROUP BY 2 EMIT CHANGES')
    assert status == 200 and page["keys"] == [1] and page["continuous"] is True, page
    assert page["rows"] == [["1", "a"]], page
    assert sql(f'SELECT COUNT(*) FROM "{topic}" GROUP BY _key EMIT CHANGES')[1]["keys"] == []
    path = f"/api/sql/{page['next']}"
    produce_json(topic, {"key": "a", "value": "2"})
    assert console().ask(path, "POST", b"{}", **JSON_POST)[1]["rows"] == [["2", "a"]]
    assert console().ask(path, "DELETE", **JSON_POST)[0] == 200
    assert console().ask(path, "POST", b"{}", **JSON_POST)[0] == 400


def test_sql_ends_with_its_connection() -> None:
    topic = harness.unique("sql")
    create(topic)

    def queries() -> Any:
        rows = sql("SELECT name FROM system.processors WHERE name LIKE '\\_select-%' ESCAPE '\\'")[1]["rows"]
        return {name for name, in rows}
    others = queries()
    connection = http.client.HTTPConnection("127.0.0.1", console().port)
    connection.request("POST", "/api/sql", json.dumps({"sql": f'SELECT _value FROM "{topic}" EMIT CHANGES'}),
                       {"X-Millrace": "1", "Content-Type": "application/json"})
    own = harness.wait_until(lambda: queries() - others, what="the query")
    connection.close()
    harness.wait_until(lambda: not own & queries(), harness.AT_ONCE_S, "the end of the query")


def test_sql_needs_permission_and_a_broker() -> None:
    with Console(harness.shared_broker(), "--no-write") as one:
        assert sql("SHOW FUNCTIONS", one)[0] == 200
        status, found = sql("CREATE STREAM refused (a BIGINT)", one)
        assert status == 403 and "--no-write" in found["error"], found
    assert ["refused"] not in sql("SELECT name FROM system.topics")[1]["rows"]
    with Console(harness.shared_broker(), "--socket", "/nonexistent/control.sock") as one:
        assert sql("SHOW TOPICS", one) == (200, {"available": False})


def expect_no_control(broker: Any, *words: str) -> None:
    """The console has the control socket only with --socket."""
    with Console(broker, *words) as asked, Console(broker, *words, socket_option=False) as one:
        status, page = sql("SELECT name FROM system.functions", asked, rows=1)
        assert status == 200 and page["next"], page
        assert sql("SHOW TOPICS", one) == (200, {"available": False})
        assert one.get("/api/cluster")["status"] is None and not one.get("/api/processors")["available"]
        for method in ("POST", "DELETE"):
            found = one.ask(f"/api/sql/{page['next']}", method, b"{}", **JSON_POST)
            assert found[0] == 503, found


def test_a_console_has_one_identity() -> None:
    sasl, tls = harness.free_port(), harness.free_port()
    with certificates.Place() as place, harness.Broker(start=False) as broker:
        broker.settings = {
            "listeners": f"PLAINTEXT://{broker.bootstrap},SASL_PLAINTEXT://127.0.0.1:{sasl},SSL://127.0.0.1:{tls}",
            "sasl.enabled.mechanisms": "PLAIN", "ssl.keystore.type": "PEM",
            "ssl.keystore.location": place / "broker.pem",
            f"{logins.LISTENER}plain.sasl.jaas.config": f'{logins.PLAIN} required user_ada="secret";'}
        broker.start()
        secure = ["-b", f"127.0.0.1:{tls}", "-Xsecurity.protocol=SSL", "-Xenable.ssl.certificate.verification=false"]
        for anonymous in ([], secure):
            with Console(broker, *anonymous, socket_option=False) as one:
                assert "rows" in sql("SHOW TOPICS", one)[1]
        expect_no_control(broker, "-b", f"127.0.0.1:{sasl}", "-Xsecurity.protocol=SASL_PLAINTEXT",
                          "-Xsasl.mechanism=PLAIN", "-Xsasl.username=ada", "-Xsasl.password=secret")
        expect_no_control(broker, *secure, *(f"-Xssl.{key}.location={place / 'broker.pem'}"
                                             for key in ("key", "certificate")))
        java = place.path / "java.properties"
        java.write_text(f"ssl.keystore.type=PEM\nssl.keystore.location={place / 'broker.pem'}\n")
        expect_no_control(broker, *secure, "--command-config", str(java))
        expect_no_control(broker, *secure, *(f"-Xssl.{key}.pem={(place.path / 'broker.pem').read_text()}"
                                             for key in ("key", "certificate")))
    with harness.Broker({"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}) as broker:
        expect_no_control(broker)


# ---- writing -----------------------------------------------------------------------------------

def post(body: Any, where: Console | None = None, **headers: str) -> tuple[int, Any]:
    data = body if isinstance(body, bytes) else json.dumps(body).encode()
    return (where or console()).ask("/api/records", "POST", data, **{
        "Content_Type": "application/json", "X_Millrace": "1", **headers})[:2]


def test_produce() -> None:
    topic = harness.unique()
    create(topic, partitions=2)
    content = {"key": "é\t", "value": {"base64": "AP8="},
               "headers": [["a", "b"], ["c", None], ["d", {"base64": "/w=="}]]}
    assert post({"topic": topic, "partition": 1, **content}) == (200, {"partition": 1, "offset": 0})
    assert post({"topic": topic, "partition": 1, "key": None, "value": ""}) == (200, {"partition": 1, "offset": 1})
    assert post({"topic": topic, "value": "x"})[0] == 200
    first, second = records(topic, partition=1, **{"from": 0})["records"][:2]
    assert {name: first[name] for name in content} == content
    assert (second["key"], second["value"], second["headers"]) == (None, "", [])


def test_wrong_records_are_explained() -> None:
    topic = harness.unique()
    create(topic)
    for body, status, text in [
            (b"", 400, "not JSON"), (b"{", 400, "not JSON"), (b'{"topic":"\xff"}', 400, "not JSON"),
            ([], 400, "object"),
            ({}, 400, "topic"), ({"topic": "none-" + topic}, 404, ""), ({"topic": "a/b"}, 404, ""),
            ({"topic": topic, "partition": 1}, 404, "no partition 1"),
            ({"topic": topic, "partition": -1}, 400, "partition"),
            ({"topic": topic, "key": 1}, 400, "key"), ({"topic": topic, "value": {"base64": "?"}}, 400, "value"),
            ({"topic": topic, "headers": [["a"]]}, 400, "header"), ({"topic": topic, "vaule": ""}, 400, "members"),
            ({"topic": topic, "value": "x" * 2_000_000}, 502, "")]:
        found = post(body)
        assert found[0] == status and text in found[1]["error"], (str(body)[:100], found)
    assert records(topic)["records"] == []


def test_writing_needs_permission() -> None:
    topic = harness.unique()
    create(topic)
    assert post({"topic": topic}, X_Millrace="")[0] == 403
    assert post({"topic": topic}, Content_Type="text/plain")[0] == 415
    assert post({"topic": topic}, Origin="http://example.com")[0] == 403
    with Console(harness.shared_broker(), "--no-write") as one:
        assert one.start["writable"] is one.get("/api/cluster")["writable"] is False
        assert post({"topic": topic}, one)[0] == 403


def test_requests_beyond_the_limits() -> None:
    assert post(b"x" * (8 * 1024 * 1024 + 1))[0] == 413
    assert console().ask("/" + "x" * 70_000)[0] == 414
    assert console().ask("/", Accept="x" * 70_000)[0] == 431
    assert console().get("/api/cluster")["writable"] is True


# ---- many topics; the last test, because it leaves them in the broker ---------------------------

def test_many_topics_are_listed_quickly() -> None:
    names = [harness.unique("many") for _ in range(2000)]
    create(*names)
    with Console(harness.shared_broker()) as one:
        one.get("/api/cluster")  # connects
        with harness.time_limit(2):
            rows = one.get("/api/topics")["topics"]
    assert set(names) <= {row["name"] for row in rows if row["records"] == 0}


if __name__ == "__main__":
    harness.main(globals())

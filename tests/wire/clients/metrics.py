#!/usr/bin/env python3
"""The metrics of a broker: their values, their text formats, and the address that offers them."""

import contextlib
import http.client
import json
import pathlib
import re
import socket
import sys
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness

TOPICS_MAX = 1000  # METRICS_TOPICS_MAX in broker/metrics/metrics.h
Labels = tuple[tuple[str, str], ...]
LABEL = r'(\w+)="((?:[^"\\\n]|\\["\\n])*)"'
SAMPLE = re.compile(r'(\w+)(?:\{(' + LABEL + r'(?:,' + LABEL + r')*)\})? (-?[0-9.]+)')


class Metrics:
    """The samples of a response in the text format."""

    def __init__(self, text: str, counter_suffix: str = "") -> None:
        self.types: dict[str, str] = {}
        self.samples: dict[tuple[str, Labels], float] = {}
        family = ""
        for line in text.splitlines():
            if line.startswith("# TYPE "):
                family, kind = line.split()[2:]
                assert family not in self.types, f"{family} comes twice"
                self.types[family] = kind
            elif not line.startswith("# "):
                match = SAMPLE.fullmatch(line)
                assert match, f"not a sample: {line}"
                suffix = match[1].removeprefix(family)
                assert match[1].startswith(family) and suffix in self.suffixes(self.types[family], counter_suffix), line
                key = match[1], tuple(sorted(re.findall(LABEL, match[2] or "")))
                assert key not in self.samples, f"{key} comes twice"
                self.samples[key] = float(match[7])

    @staticmethod
    def suffixes(kind: str, counter_suffix: str) -> tuple[str, ...]:
        return {"histogram": ("_bucket", "_sum", "_count"), "counter": (counter_suffix,)}.get(kind, ("",))

    def value(self, name: str, **labels: str) -> float:
        return self.samples[name, tuple(sorted(labels.items()))]


class Broker(harness.Broker):
    """A broker with metrics."""

    def __init__(self, **settings: str) -> None:
        self.metrics_port = harness.free_port()
        super().__init__(settings={"metrics.listener": f"127.0.0.1:{self.metrics_port}", **settings})

    def get(self, path: str = "/metrics", method: str = "GET", **headers: str) -> tuple[int, str, str]:
        """Return status, type and text of a response."""
        connection = http.client.HTTPConnection("127.0.0.1", self.metrics_port, timeout=harness.AT_ONCE_S)
        connection.request(method, path, headers=headers)
        response = connection.getresponse()
        text = response.read().decode()
        connection.close()
        return response.status, response.getheader("Content-Type", ""), text

    def metrics(self) -> Metrics:
        status, kind, text = self.get()
        assert (status, kind) == (200, "text/plain; version=0.0.4; charset=utf-8"), (status, kind)
        return Metrics(text)


def test_values_match_what_clients_did() -> None:
    with Broker() as broker:
        lines = "\n".join(str(number) for number in range(1000))
        harness.millrace("topics", "create", "a", "b", "-p", "1", broker=broker)
        harness.millrace("produce", "a", "-q", broker=broker, input=lines)
        harness.millrace("consume", "a", "-g", "readers", "--from", "beginning", "-n", "400", broker=broker)
        metrics = broker.metrics()
        topic = "kafka_server_brokertopicmetrics_"
        assert metrics.value(f"{topic}messagesin_total", topic="a") == 1000
        assert metrics.value(f"{topic}messagesin_total", topic="b") == 0
        size = metrics.value("kafka_log_log_size", topic="a", partition="0")
        assert metrics.value(f"{topic}bytesin_total", topic="a") == size > 1000
        assert metrics.value(f"{topic}bytesout_total", topic="a") >= size * 0.4
        assert metrics.value("millrace_acknowledged_records_total") == 1000
        assert metrics.value("kafka_topic_partition_current_offset", topic="a", partition="0") == 1000
        group = {"consumergroup": "readers", "topic": "a"}
        assert metrics.value("kafka_consumergroup_current_offset", partition="0", **group) == 400
        assert metrics.value("kafka_consumergroup_lag", partition="0", **group) == 600
        assert metrics.value("kafka_consumergroup_lag_sum", **group) == 600
        requests = metrics.value("kafka_network_requestmetrics_requests_total", request="Produce")
        assert requests == metrics.value("millrace_request_seconds_count", request="Produce") >= 1
        assert metrics.value("millrace_commit_seconds_count") >= 1
        durable = metrics.value("millrace_wal_durable_bytes_total")
        assert size < durable <= metrics.value("millrace_wal_appended_bytes_total")


def test_buckets_are_cumulative() -> None:
    with Broker() as broker:
        harness.millrace("produce", "a", "-q", broker=broker, input="1")
        samples = broker.metrics().samples
        buckets = [value for (name, labels), value in samples.items()
                   if name == "millrace_request_seconds_bucket" and ("request", "Produce") in labels]
        assert buckets == sorted(buckets) and len(buckets) == 17, buckets
        assert buckets[-1] == samples["millrace_request_seconds_count", (("request", "Produce"),)]


def test_errors_are_counted_by_code() -> None:
    with Broker(**{"auto.create.topics.enable": "false"}) as broker:
        assert not [name for name, _ in broker.metrics().samples if name == "millrace_errors_total"]
        harness.millrace("consume", "missing", broker=broker, check=False)
        assert broker.metrics().value("millrace_errors_total", error="UNKNOWN_TOPIC_OR_PARTITION") >= 1


def test_text_of_users_stays_text() -> None:
    name = 'a"} 1\n\\b ä'
    with Broker() as broker:
        harness.millrace("produce", "a", "-q", broker=broker, input="1")
        harness.millrace("consume", "a", "-g", name, "--from", "beginning", "-n", "1", broker=broker)
        escaped = name.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")
        assert broker.metrics().value("kafka_consumergroup_lag_sum", consumergroup=escaped, topic="a") == 0


def test_open_metrics() -> None:
    with Broker() as broker:
        harness.millrace("produce", "a", "-q", broker=broker, input="1")
        _, kind, text = broker.get(Accept="application/openmetrics-text;version=1.0.0,text/plain;q=0.5")
        assert kind == "application/openmetrics-text; version=1.0.0; charset=utf-8", kind
        assert text.endswith("\n# EOF\n")
        metrics = Metrics(text.removesuffix("# EOF\n"), counter_suffix="_total")
        assert metrics.types["kafka_server_brokertopicmetrics_messagesin"] == "counter"
        assert metrics.value("kafka_server_brokertopicmetrics_messagesin_total", topic="a") == 1


def test_many_topics_are_summed() -> None:
    more = 5
    with Broker() as broker:
        names = [f"t{number:04}" for number in range(TOPICS_MAX + more)]
        harness.millrace("topics", "create", *names, "-p", "1", broker=broker)
        for name in names[0], names[-1], names[-2]:
            harness.millrace("produce", name, "-q", broker=broker, input="1\n2")
        metrics = broker.metrics()
        assert metrics.value("millrace_metrics_topics_summed") == more
        records = "kafka_server_brokertopicmetrics_messagesin_total"
        assert metrics.value(records, topic=names[0]) == 2
        assert metrics.value(records, topic="(others)") == 4
        assert metrics.value("kafka_topic_partitions", topic="(others)") == more
        assert sum(name == records for name, _ in metrics.samples) == TOPICS_MAX + 1


def test_other_requests_are_refused() -> None:
    with Broker() as broker:
        assert broker.get("/metrics?name=x")[0] == 200
        assert [broker.get(path)[0] for path in ("/", "/metrics/", "/v1/status")] == [404, 404, 404]
        assert broker.get(method="POST")[0] == 405
        for sent, status in (b"hello\r\n\r\n", b"400"), (b"GET /metrics HTTP/1.1\r\nA: " + b"a" * 70000, b"413"):
            with socket.create_connection(("127.0.0.1", broker.metrics_port), timeout=harness.AT_ONCE_S) as connection:
                connection.sendall(sent)
                assert connection.recv(100).startswith(b"HTTP/1.1 " + status), sent[:20]


def expressions() -> list[str]:
    """Return the PromQL of the dashboard and of the alert rules, whose file has a fixed shape."""
    folder = harness.ROOT / "tools" / "metrics"
    dashboard = json.loads((folder / "dashboard.json").read_text())
    found = [target["expr"] for panel in dashboard["panels"] for target in panel.get("targets", [])]
    rule = (r'      - alert: \w+\n        expr: (.+)\n(?:        for: \d+[mh]\n)?'
            r'        labels: \{severity: (?:warning|critical)\}\n        annotations:\n          summary: "[^"\n]+"\n')
    text = (folder / "alerts.yml").read_text()
    assert re.fullmatch(rf"(?:#.*\n)*groups:\n  - name: millrace\n    rules:\n(?:{rule})+", text)
    rules = re.findall(rule, text)
    assert len(rules) > 5 and not [rule for rule in rules if ": " in rule or " #" in rule], "not plain text in YAML"
    return found + rules


def test_dashboard_and_alerts_use_existing_metrics() -> None:
    with Broker() as broker:
        types = broker.metrics().types
    names = {name + suffix for name, kind in types.items() for suffix in Metrics.suffixes(kind, "")} | {"up"}
    for expression in expressions():
        without_text = re.sub(r'"[^"]*"', "", expression)
        used = re.findall(r"\b(?:kafka_|millrace_|process_|up\b)\w*", without_text)
        assert used and names.issuperset(used), f"{set(used) - names} in {expression}"
        for pair in "()", "{}", "[]":
            assert without_text.count(pair[0]) == without_text.count(pair[1]), expression


def listening_sockets(broker: harness.Broker) -> int:
    """Return how many TCP sockets of the process accept connections."""
    links = []
    for path in pathlib.Path(f"/proc/{broker.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # the broker has closed it since
            links.append(str(path.readlink()))
    rows = [line.split() for file in ("tcp", "tcp6")
            for line in pathlib.Path(f"/proc/{broker.pid}/net/{file}").read_text().splitlines()[1:]]
    return sum(row[3] == "0A" and f"socket:[{row[9]}]" in links for row in rows)


def test_metrics_are_off_by_default() -> None:
    with harness.Broker() as broker:
        assert listening_sockets(broker) == 1
    with Broker() as broker:
        assert listening_sockets(broker) == 2


def refused(value: typing.Any) -> str:
    done = harness.millrace("serve", "--set", f"metrics.listener={value}", "--set", "log.dirs=:memory:",
                            "--set", "listeners=PLAINTEXT://127.0.0.1:9092", "--print-config", check=False)
    assert done.returncode != 0, done
    return str(done.stderr.decode())


def test_wrong_addresses_are_refused() -> None:
    for value in "127.0.0.1", "/tmp/socket", "127.0.0.1:70000", "http://127.0.0.1:9404":
        assert "metrics.listener" in refused(value) and "HOST:PORT" in refused(value)
    assert "`listeners` has the same address" in refused("127.0.0.1:9092")


if __name__ == "__main__":
    harness.main(globals())

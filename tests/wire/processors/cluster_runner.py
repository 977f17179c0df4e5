#!/usr/bin/env python3
"""`millrace process run -b` runs processors on a cluster, here a Millrace broker. ../faults/kill9_cluster.py kills it.

With WIRE_BOOTSTRAP=HOST:PORT the tests use another cluster, which should have group.initial.rebalance.delay.ms=0.
"""

import collections
import datetime
import functools
import json
import os
import pathlib
import re
import signal
import socket
import sys
import tempfile
import time
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import processors

DIRECTORY = tempfile.TemporaryDirectory()
EXAMPLES = harness.BUILD / "processors"
AT_ONCE = {"group.initial.rebalance.delay.ms": 0}
WAIT_S = 60


@functools.cache
def cluster():
    outside = os.environ.get("WIRE_BOOTSTRAP")
    return harness.Cluster(outside) if outside else harness.Broker(AT_ONCE)


@functools.cache
def plugin(source, *options):
    return processors.build(source, tempfile.mkdtemp(dir=DIRECTORY.name), *options)


class Copy:
    """One process of a job."""

    def __init__(self, job, *words, file=None, env=None):
        self.log_path = pathlib.Path(DIRECTORY.name) / harness.unique("log")
        with open(self.log_path, "wb") as log:
            self.process = harness.spawn([harness.MILLRACE, *job.words(file), *words], stderr=log,
                                         env={**os.environ, **(env or {})})

    def log(self):
        return self.log_path.read_text()

    def wait_for(self, pattern):
        try:
            return harness.wait_until(lambda: re.search(pattern, self.log()), WAIT_S, pattern)
        except harness.Failed as problem:
            raise harness.Failed(f"{problem}\n{self.log()}") from None

    def seconds_since(self, pattern):
        """Return the age of the first line of the log that has the pattern."""
        written = datetime.datetime.fromisoformat(self.wait_for(rf"(\S+)Z .*{pattern}")[1] + "+00:00")
        return time.time() - written.timestamp()

    def ends(self, code):
        assert self.process.wait(WAIT_S) == code, (self.process.returncode, self.log())
        return self.log()

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        if kind is None and self.process.poll() is None:
            self.process.terminate()
            self.ends(0)
        elif kind:
            print(self.log(), file=sys.stderr)
        harness.kill(self.process)


class Job:
    """A plugin with a name and topics of its own. `inputs` has the numbers of their partitions."""

    def __init__(self, file, inputs, output="out", broker=None, config=()):
        self.file, self.name, self.broker, self.output = file, harness.unique("job"), broker or cluster(), output
        self.config = [*config, f"output.{output}={self.topic(output)}"]
        for name, partitions in inputs.items():
            self.client("topics", "create", self.topic(name), "-p", partitions)
            self.config.append(f"input.{name}={self.topic(name)}")

    def topic(self, name):
        return f"{self.name}_{name}"

    def words(self, file=None):
        settings = [word for setting in self.config for word in ("-c", setting)]
        return ["process", "run", file or self.file, "-b", self.broker.bootstrap, "-n", self.name, *settings]

    def client(self, *words, **options):
        return harness.millrace(*words, broker=self.broker, **options)

    def produce(self, name, records):
        self.client("produce", self.topic(name), "-J", "-q", input="".join(json.dumps(r) + "\n" for r in records))

    def read(self, topic):
        return harness.json_lines(self.client("consume", topic, "--json", check=False).stdout)

    def results(self, count):
        """Wait for so many records, and return them as KEY=VALUE."""
        harness.wait_until(lambda: len(self.read(self.topic(self.output))) >= count, WAIT_S, f"{count} results", 0.1)
        return [f"{record['key']}={record['value']}" for record in self.read(self.topic(self.output))]

    def offsets(self):
        group = json.loads(self.client("groups", "describe", self.name, "--json").stdout)
        return [row for row in group["partitions"] if not row["topic"].endswith(".checkpoints")]

    def first_offset(self, topic):
        return int(self.client("consume", topic, "-n", 1, "-F", "%o").stdout or 1 << 60)


def counting(partitions=2, **options):
    return Job(plugin("counting.c"), {"a": partitions, "b": partitions}, **options)


def keys(count, value="x"):
    return [{"key": f"k{i}", "value": value} for i in range(count)]


def counted(count, *suffixes):
    return sorted(f"k{i}={suffix}" for i in range(count) for suffix in suffixes)


def test_copies_share_the_tasks_and_hand_them_over_with_their_state():
    job = counting(4)
    job.produce("a", keys(50))
    with Copy(job) as first:
        assert sorted(job.results(50)) == counted(50, "x1")
        with Copy(job) as second:
            second.wait_for(r"(?s)(task \d runs.*){2}")
            assert len(first.wait_for(r"gives up the tasks (.*)")[1].split(",")) == 2, first.log()
            job.produce("b", keys(50, "y"))
            assert sorted(job.results(100)) == counted(50, "x1", "y2")
        job.produce("a", keys(50))
        assert sorted(job.results(150)) == counted(50, "x1", "y2", "x3")
        assert "WARN" not in first.log(), first.log()
    offsets = job.offsets()
    assert len(offsets) == 8 and all(row["lag"] == 0 for row in offsets), offsets


def test_input_that_was_deleted_unread_is_a_warning():
    job = counting(1)
    job.produce("a", keys(2))
    with Copy(job):
        job.results(2)
    job.produce("a", keys(7))
    job.client("topics", "trim", job.topic("a"), "--before", "latest")
    with Copy(job) as copy:
        copy.wait_for("its results lack 7 offsets")


def test_a_script_of_sql_keeps_its_state_over_a_restart():
    script = pathlib.Path(DIRECTORY.name) / "sums.sql"
    job = Job(script, {"in": 2})
    job.config = []
    script.write_text(f"""
        CREATE STREAM sales (shop VARCHAR, amount BIGINT) WITH (topic='{job.topic("in")}', format='json');
        CREATE TABLE sums WITH (topic='{job.topic("out")}')
            AS SELECT shop, SUM(amount) AS total FROM sales GROUP BY shop;
    """)

    def totals():
        return {record["key"]: json.loads(record["value"])["total"] for record in job.read(job.topic("out"))}

    for total in (20, 40):
        job.produce("in", [{"value": json.dumps({"shop": f"s{i % 3}", "amount": 2})} for i in range(30)])
        with Copy(job) as copy:
            harness.wait_until(lambda: totals() == {"s0": total, "s1": total, "s2": total}, WAIT_S, "the sums", 0.1)
            assert f"{job.name}.read has 2 tasks" in copy.log() and f"{job.name} has 2 tasks" in copy.log()
        job.client("topics", "alter", job.topic("in"), "-p", 2 + total // 20)
    job.client("topics", "delete", f"{job.name}.checkpoints")
    with Copy(job) as copy:
        assert f"also delete {job.name}.read.checkpoints" in copy.ends(2)


def test_windows_that_close_without_a_silent_partition_get_several_tasks_only_on_request():
    script = pathlib.Path(DIRECTORY.name) / "windows.sql"
    job = Job(script, {"in": 2})
    job.config = []
    query = "AS SELECT COUNT(*) AS n FROM s WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY k"
    script.write_text(f"""
        CREATE STREAM s (k VARCHAR) WITH (topic='{job.topic("in")}');
        CREATE TABLE early WITH (topic='{job.topic("early")}') {query};
        CREATE TABLE closed WITH (topic='{job.topic("closed")}') {query} EMIT FINAL;
        CREATE TABLE asked WITH (topic='{job.topic("asked")}', tasks=2) {query} EMIT FINAL;
    """)
    with Copy(job) as copy:
        for line in "early.read has 2 tasks", "closed runs in one task: windows could close", "asked.read has 2 tasks":
            copy.wait_for(line)


def restored(copy):
    found = copy.wait_for(r"restored (\d+) bytes from the disk, (\d+) from the cluster")
    return int(found[1]), int(found[2])


def test_a_restart_reads_only_the_tail_of_the_changelog():
    job, state = counting(1), pathlib.Path(DIRECTORY.name) / "tail"
    job.produce("a", keys(5000))
    with Copy(job, "--state-dir", state):
        job.results(5000)
        done = harness.millrace(*job.words(), "--state-dir", state, check=False)
        assert done.returncode == 1 and b"another process uses it" in done.stderr, done
    job.produce("a", keys(10))
    with Copy(job) as elsewhere:
        local, everything = restored(elsewhere)
        assert local == 0 and everything > 50000, elsewhere.log()
        job.results(5010)
    with Copy(job, "--state-dir", state) as copy:
        local, tail = restored(copy)
        assert local > 50000 and 0 < tail < 1000, copy.log()
    for file in state.glob("*/*.log"):  # as after a power cut
        file.write_bytes(file.read_bytes()[:100] + bytes(100) + file.read_bytes()[200:])
    job.produce("a", keys(20))
    with Copy(job, "--state-dir", state) as copy:
        assert restored(copy)[1] > 50000, copy.log()
        assert job.results(5030)[5010:] == [f"k{i}=x{3 if i < 10 else 2}" for i in range(20)]


def test_changelogs_and_internal_topics_lose_their_start():
    job = Job(plugin("words.c"), {"lines": 2}, "word-counts")
    job.produce("lines", [{"value": f"a b{i % 3}"} for i in range(300)])
    counter = counting(1)
    with Copy(job), Copy(counter) as copy:
        expected = sorted(f"{word}={i + 1}" for word, count in (("a", 300), ("b0", 100), ("b1", 100), ("b2", 100))
                          for i in range(count))
        assert sorted(job.results(600)) == expected
        for number in range(1, 5):
            counter.produce("a", keys(20000))
            counter.results(20000 * number)
        harness.wait_until(lambda: job.first_offset(f"{job.name}-words-repartition") > 100, WAIT_S, "a short topic")
        assert counter.first_offset(f"{counter.name}-counts-changelog") >= 10000, copy.log()
    counter.produce("a", keys(3))
    with Copy(counter):
        assert counter.results(80003)[80000:] == ["k0=x5", "k1=x5", "k2=x5"]


def test_offsets_that_a_tool_sets_are_obeyed_and_lost_progress_is_noticed():
    job = counting(1)
    job.produce("a", keys(4))
    with Copy(job):
        job.results(4)
    job.client("groups", "reset", job.name, job.topic("a"), "--to", 2)
    with Copy(job) as copy:
        assert job.results(6)[4:] == ["k2=x2", "k3=x2"] and "was set to 2" in copy.log(), copy.log()
    job.client("topics", "delete", f"{job.name}.checkpoints")
    assert "delete the group" in Copy(job).ends(1)
    harness.wait_until(lambda: job.client("groups", "delete", job.name, check=False).returncode == 0, what="no group")
    with Copy(job):
        assert job.results(10)[6:] == counted(4, "x1")


def test_keys_keep_their_state_when_partitions_are_multiplied():
    job = counting(2)
    job.produce("a", keys(40))
    with Copy(job) as copy:
        job.results(40)
        job.client("topics", "alter", job.topic("a"), "-p", 4)
        job.produce("a", keys(40))
        assert sorted(job.results(80)) == counted(40, "x1", "x2") and "more partitions" in copy.log()
    job.client("topics", "alter", job.topic("a"), "-p", 5)
    assert "has 5 partitions, but the state is divided among 2 tasks" in Copy(job).ends(2)


def test_a_new_version_converts_the_state_or_is_refused():
    job = counting(1)
    job.produce("a", keys(3000))
    with Copy(job):
        job.results(3000)
    assert "now declared as kind" in Copy(job, file=plugin("counting.c", "-DVERSION=2")).ends(1)
    for count in (3002, 3004):  # the second start does not convert again
        job.produce("a", keys(2))
        with Copy(job, file=plugin("counting.c", "-DVERSION=2", "-DMIGRATE")):
            job.results(count)
    assert job.results(3004)[3000:] == ["k0=x101", "k1=x101", "k0=x102", "k1=x102"]


def test_global_tables_and_dead_letters():
    job = Job(EXAMPLES / "enrich.so", {"orders": 3, "customers": 2}, "orders-enriched")
    now = int(time.time() * 1000)
    job.produce("customers", [{"key": f"c{i}", "value": str(i), "timestamp": now} for i in range(9)])
    job.produce("orders", [{"key": f"o{i}", "value": json.dumps({"customer": f"c{i}"}), "timestamp": now + 1}
                           for i in range(9)] + [{"key": "bad", "value": "{}", "headers": {"h": "v"}}])
    with Copy(job):
        assert sorted(job.results(9)) == [f'o{i}={{"order":{{"customer": "c{i}"}},"customer":{i}}}' for i in range(9)]
        dead = harness.wait_until(lambda: job.read(f"{job.name}.dead"), what="a dead letter")
        assert len(dead) == 1 and "the field 'customer' is missing" in json.dumps(dead[0]["headers"]), dead


def before_a_silence(scenario):
    """Run scenario(idle_ms). It returns False if idle.ms had passed before its fault, and then gets a longer time."""
    assert any(scenario(idle_ms) for idle_ms in (500, 2000, 8000, 32000)), "the task was idle before each fault"


def one_post(broker, idle_ms):
    """Return a job with short windows, and the post that is in its input."""
    job = Job(EXAMPLES / "hashtags.so", {"posts": 1}, "trending", broker,
              [f"idle.ms={idle_ms}", "window.hop.size.ms=500", "window.hop.step.ms=500", "window.hop.grace.ms=0"])
    post = {"value": json.dumps({"text": "#rain"}), "timestamp": int(time.time()) * 1000}
    job.produce("posts", [post])
    return job, post


def assert_one_window_of_two_posts(job):
    rows = job.results(1)
    assert len(rows) == 1 and re.search(r'"count":\s*2', rows[0]), rows


def outage(idle_ms):
    with harness.Broker(AT_ONCE) as broker:
        job, post = one_post(broker, idle_ms)
        with Copy(job) as copy:
            copy.wait_for("task 0 runs")
            harness.wait_until(lambda: [row for row in job.offsets() if row["lag"] == 0], what="a commit")
            broker.kill9()
            if copy.seconds_since("task 0 runs") * 1000 > idle_ms:
                harness.kill(copy.process)
                return False
            time.sleep(idle_ms / 1000 + 1.5)  # a silence would close the window now
            copy.process.send_signal(signal.SIGSTOP)  # a producer can be faster than the reconnection
            broker.start()
            job.produce("posts", [post])
            copy.process.send_signal(signal.SIGCONT)
            assert_one_window_of_two_posts(job)
    return True


def test_a_silence_closes_windows_but_an_outage_does_not():
    before_a_silence(outage)


def test_a_service_manager_gets_messages_metrics_and_exit_codes():
    job, port = counting(2), harness.free_port()
    job.produce("a", keys(30))
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(path := f"{DIRECTORY.name}/notify")
        manager.settimeout(WAIT_S)
        with Copy(job, "--metrics", f"127.0.0.1:{port}", env={"NOTIFY_SOCKET": path}):
            assert manager.recv(100) == b"READY=1"

            def sums():
                found = collections.Counter()
                opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
                with opener.open(f"http://127.0.0.1:{port}/metrics", timeout=WAIT_S) as response:
                    for name, value in re.findall(r"millrace_processor_(\w+)\{.*\} (\d+)", response.read().decode()):
                        found[name] += int(value)
                return found
            names = ("records_total", "state", "emitted_total", "lag")
            harness.wait_until(lambda: [sums()[name] for name in names] == [30, 2, 30, 0], what="the metrics")
            assert sums()["commits_total"], sums()
            assert sums()["state_memory_bytes"] and sums()["state_limit_bytes"] == 2 * 100 << 30, sums()
        assert manager.recv(100) == b"STOPPING=1"


def test_mistakes_end_the_process_with_their_cause():
    job = counting(1)
    closed = f"127.0.0.1:{harness.free_port()}"
    cases = [(["-c", "nothing=1"], 2, "nothing"), (["-X", "isolation.level=read_uncommitted"], 2, "exactly once"),
             (["-c", f"input.a={job.topic('missing')}"], 1, "there is no topic"), (["--metrics", "x"], 2, "HOST:PORT"),
             (["--state-dir", "/dev/null/x"], 1, "--state-dir"), (["-b", closed, "--timeout", "1"], 3, "cannot reach"),
             (["--until-end", "--metrics", "x"], 2, "--until-end")]
    for (_, code, text), copy in zip(cases, [Copy(job, *words) for words, _, _ in cases]):
        assert text in copy.ends(code), (text, copy.log())
    job.produce("a", [{"value": "no key"}])
    assert "at offset 0" in Copy(job).ends(1)
    hanging = Job(plugin("misbehaving.cc"), {"in": 1}, config=["record.timeout.ms=300"])
    hanging.produce("in", [{"key": "batch", "value": "sleep"}])
    assert "`batch` makes no progress" in Copy(hanging).ends(1)


if __name__ == "__main__":
    harness.main(globals())

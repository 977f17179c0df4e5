#!/usr/bin/env python3
"""`millrace process run` unloads processors when their work is done; `millrace process rewind` repeats it."""

import json
import pathlib
import signal
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import processors

sys.path.insert(0, str(harness.ROOT / "tools" / "sample"))
import count  # noqa: E402
import make_posts  # noqa: E402

HASHTAGS = harness.BUILD / "processors" / "hashtags.so"
DIRECTORY = tempfile.TemporaryDirectory()


def produce(broker: harness.Broker, topic: str, records: list[dict]) -> None:
    lines = "".join(json.dumps(record) + "\n" for record in records)
    harness.millrace("produce", topic, "-J", "-q", broker=broker, input=lines)


def topics(broker: harness.Broker) -> set[str]:
    listed = json.loads(harness.millrace("topics", "list", "--json", broker=broker).stdout)
    return {topic["name"] for topic in listed["topics"]}


def output(broker: harness.Broker, topic: str) -> list[str]:
    return harness.millrace("consume", topic, "-F", "%k=%v\\n", broker=broker).stdout.decode().splitlines()


def start(broker: harness.Broker, *words: str | pathlib.Path) -> subprocess.Popen:
    """Start `process run` and wait until its processor runs."""
    process = harness.spawn([harness.MILLRACE, "process", "run", "--socket", broker.socket, *words],
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    harness.wait_until(lambda: any(row["state"] != "LOADING" for row in processors.listed(broker).values()),
                       what="a running processor")
    return process


def test_a_run_until_the_end_counts_exactly_and_leaves_only_its_output() -> None:
    with harness.Broker() as broker:
        harness.millrace("topics", "create", "posts", "-p", "4", broker=broker)
        posts = list(make_posts.make(1, 3000, 120))
        produce(broker, "posts", posts)
        done = harness.millrace("process", "run", HASHTAGS, "--until-end", broker=broker)
        expected = count.count((post["timestamp"], post["value"].encode()) for post in posts)
        rows = harness.json_lines(harness.millrace("consume", "trending", broker=broker).stdout)
        assert rows == expected, next((pair for pair in zip(rows, expected) if pair[0] != pair[1]), len(rows))
        assert done.stdout.decode() == f"hashtags: 3000 records processed, {len(rows)} written\n", done
        assert done.stderr == b"", done
        assert processors.listed(broker) == {}
        assert topics(broker) == {"posts", "trending"}, topics(broker)


def test_a_run_on_another_cluster_gives_the_same_output() -> None:
    """-b names the test's broker. The processor runs in the process of the command."""
    plugin = processors.build("counting.c", DIRECTORY.name)
    with harness.Broker() as broker:
        harness.millrace("topics", "create", "a", "b", "-p", "3", broker=broker)
        for topic in "ab":
            produce(broker, topic, [{"key": f"{n % 7}", "value": f"{topic}{n} ", "timestamp": 1000 * n + ord(topic)}
                                    for n in range(300)])
        harness.millrace("process", "run", plugin, "--until-end", "-c", "output.out=here", broker=broker)
        words = ["process", "run", plugin, "--until-end", "-b", broker.bootstrap, "-n", "there"]
        done = harness.millrace(*words, "-c", "output.out=there")
        assert done.stdout == b"there: 600 records processed, 600 written\n", done
        file = pathlib.Path(DIRECTORY.name, "client.properties")
        file.write_text(f"bootstrap.servers={broker.bootstrap}\nkey.serializer=x\n")
        done = harness.millrace(*words[:4], "--command-config", file, "-c", "output.out=file")
        assert b"600 written" in done.stdout and done.stderr.count(b"no effect here: key.serializer") == 1, done
        assert sorted(output(broker, "there")) == sorted(output(broker, "here"))
        assert processors.listed(broker) == {}
        produce(broker, "a", [{"value": "no key"}])
        done = harness.millrace(*words, "-c", "output.out=nothing", check=False)
        assert done.returncode == 1 and b"key" in done.stderr, done
        assert output(broker, "nothing") == []
        done = harness.millrace(*words, "-c", "output.out=most", "-c", "on.error=dead")
        assert b"there.dead" in done.stdout and len(output(broker, "most")) == 600, done
        assert output(broker, "there.dead") == ["=no key"], output(broker, "there.dead")
        done = harness.millrace(*words, "--keep-state", check=False)
        assert done.returncode == 2 and b"--keep-state" in done.stderr, done


def test_a_run_that_fails_says_why() -> None:
    plugin = processors.build("counting.c", DIRECTORY.name)
    with harness.Broker() as broker:
        produce(broker, "a", [{"key": "k", "value": "x"}, {"value": "no key"}])
        done = harness.millrace("process", "run", plugin, "--until-end", broker=broker, check=False)
        assert done.returncode == 1 and b"key" in done.stderr and done.stdout == b"", done
        assert processors.listed(broker) == {}
        done = harness.millrace("process", "run", plugin, "--until-end", "-c", "on.error=dead", broker=broker)
        assert b"see counting.dead" in done.stdout, done
        assert topics(broker) == {"a", "b", "out", "counting.dead"}, topics(broker)


def test_state_is_kept_on_request_and_never_deleted_by_accident() -> None:
    plugin = processors.build("counting.c", DIRECTORY.name)
    with harness.Broker() as broker:
        for expected in (["k=x1"], ["k=x1", "k=x2"]):
            produce(broker, "a", [{"key": "k", "value": "x"}])
            done = harness.millrace("process", "run", plugin, "--until-end", "--keep-state", broker=broker)
            assert done.stdout == b"counting: 1 records processed, 1 written\n", done
            assert output(broker, "out") == expected, output(broker, "out")
        done = harness.millrace("process", "run", plugin, "--until-end", broker=broker, check=False)
        assert done.returncode == 1 and b"--keep-state" in done.stderr, done
        assert "counting-counts-changelog" in topics(broker)


def test_ctrl_c_unloads_the_processor() -> None:
    with harness.Broker() as broker:
        process = start(broker, HASHTAGS)
        assert "hashtags" in processors.listed(broker)
        process.send_signal(signal.SIGINT)
        _, errors = process.communicate(timeout=harness.WAIT_S)
        assert process.returncode == 130, errors
        assert processors.listed(broker) == {}


def test_a_run_continues_after_a_crash_of_the_broker() -> None:
    plugin = processors.build("counting.c", DIRECTORY.name)
    with harness.Broker({"clock": "manual"}) as broker:
        harness.millrace("topics", "create", "a", "b", "-p", "1", broker=broker)
        number = 3000
        produce(broker, "a", [{"key": "k" * 1000, "value": "x"} for _ in range(number)])
        # The run waits for its next commit while the clock stands still, so the crash comes before the end.
        process = start(broker, plugin, "--until-end", "-c", "commit.interval.ms=300")
        broker.restart(crash=True)
        harness.wait_until(lambda: processors.listed(broker), what="the processor is loaded again")
        produce(broker, "a", [{"key": "k", "value": "too late"}])
        broker.pass_time(0)
        assert processors.listed(broker)["counting"]["lag"], "the run was over before the crash"
        broker.pass_time(60000)
        out, errors = process.communicate(timeout=harness.RUN_S)
        assert process.returncode == 0 and out.startswith(b"counting: 3000 records"), (out, errors)
        counts = [line.rpartition("x")[2] for line in output(broker, "out")]
        assert counts == [str(n + 1) for n in range(number)], counts[-3:]


def test_a_rewind_repeats_the_results_in_another_topic() -> None:
    plugin = processors.build("counting.c", DIRECTORY.name)
    with harness.Broker() as broker:
        produce(broker, "a", [{"key": "k", "value": str(n), "timestamp": 1000 * n} for n in range(1, 5)])
        processors.load(broker, plugin, "counting")
        harness.wait_until(lambda: len(output(broker, "out")) == 4, what="four results")
        for to, expected in [("earliest", ["k=11", "k=22", "k=33", "k=44"]), ("1970-01-01T00:00:03", ["k=31", "k=42"]),
                             ("@3000", ["k=31", "k=42"]), ("-1", ["k=41"]), ("2", ["k=31", "k=42"]), ("latest", [])]:
            topic = harness.unique("again")
            harness.millrace("process", "rewind", "counting", "--to", to, "--output", f"out={topic}", broker=broker)
            harness.wait_until(lambda: processors.listed(broker)["counting"]["lag"] == 0, what="no lag")
            assert output(broker, topic) == expected, f"{to}: {output(broker, topic)}"
        assert output(broker, "out") == ["k=11", "k=22", "k=33", "k=44"], output(broker, "out")
        for words, code in [(["--to", "soon"], 2), ([], 2), (["--to", "earliest", "--output", "out"], 2),
                            (["--to", "earliest", "--output", "other=x"], 1)]:
            done = harness.millrace("process", "rewind", "counting", *words, broker=broker, check=False)
            assert done.returncode == code and done.stderr, done


if __name__ == "__main__":
    harness.main(globals())

#!/usr/bin/env python3
"""`millrace mirror` copies topics, group offsets and processors between two brokers.

With MIRROR_KAFKA=DIR, the jars of a whole Apache Kafka, that is the cluster to which the processors move.
"""

import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import consumers
import harness
import processors

sys.path[:0] = [str(harness.ROOT / "tools" / "sample"), str(harness.ROOT / "tests" / "bench")]
import broker as bench  # noqa: E402
import make_posts  # noqa: E402

PLUGINS = harness.BUILD / "processors"
Broker = harness.Broker


def produce(broker: Broker, topic: str, records: list[dict]) -> None:
    lines = "".join(json.dumps(record) + "\n" for record in records)
    harness.millrace("produce", topic, "-J", "-q", broker=broker, input=lines)


def numbered(first: int, end: int, partitions: int = 1) -> list[dict]:
    return [{"key": f"k{n}", "value": f"{n}", "partition": n % partitions} for n in range(first, end)]


def create(broker: Broker, topic: str, *words: str) -> None:
    harness.millrace("topics", "create", topic, *words, broker=broker)


def records(broker: Broker, topic: str, *words: str) -> list[dict]:
    rows = harness.json_lines(harness.millrace("consume", topic, "--json", *words, broker=broker).stdout)
    return sorted(rows, key=lambda row: (row["partition"], row["offset"]))


def contents(broker: Broker, topic: str) -> list[dict]:
    return [row | {"offset": None} for row in records(broker, topic)]


def abort_records(broker: Broker, topic: str) -> None:
    """Write records to partition 0 in a transaction, and abort it."""
    def count() -> int:
        return len(records(broker, topic, "--isolation", "read_uncommitted"))

    before = count()
    command = ["kcat", "-b", broker.bootstrap, "-P", "-t", topic, "-p", "0", "-K", ":", "-X", "transactional.id=abort"]
    process = harness.spawn(command, stdin=subprocess.PIPE, stderr=subprocess.DEVNULL)
    process.stdin.write(b"aborted:record\n" * 1000)
    process.stdin.flush()
    harness.wait_until(lambda: count() > before, what="records of the transaction")
    harness.kill(process)
    harness.run(command)  # the same transactional id aborts the open transaction


def mirror(source: Broker, target: Broker, *words: object, check: bool = True) -> subprocess.CompletedProcess:
    return harness.millrace("mirror", *map(str, words), "--to", target.bootstrap, "--until-equal", broker=source,
                            check=check)


def refusal(source: Broker, target: Broker, *words: object) -> str:
    done = mirror(source, target, *words, check=False)
    assert done.returncode == 1, done
    return done.stderr.decode()


class Follower:
    """A mirror that follows."""

    def __init__(self, source: Broker, target: Broker, *words: object):
        self.output = tempfile.NamedTemporaryFile()
        self.process = harness.spawn([harness.MILLRACE, "mirror", *map(str, words), "-b", source.bootstrap, "--to",
                                      target.bootstrap, "--json", "--timeout", harness.EXPIRES_S],
                                     stdout=self.output, stderr=self.output)

    def text(self) -> str:
        return pathlib.Path(self.output.name).read_text()

    def wait_for(self, text: str) -> None:
        harness.wait_until(lambda: text in self.text() or self.process.poll() is not None, 60, f"'{text}'")
        assert text in self.text(), self.text()

    def stop(self) -> None:
        self.process.send_signal(signal.SIGTERM)
        assert self.process.wait(harness.WAIT_S) == 0, self.text()


def test_copies_records_and_settings_exactly() -> None:
    odd = [{"key": None, "value": "", "timestamp": 5}, {"key": "", "value": None, "timestamp": 3},
           {"key_base64": "/wA=", "value": "x" * 900_000, "headers": {"null": None, "empty": "", "text": "a"}}]
    with Broker({"log.cleaner.backoff.ms": 50, "checkpoint.interval.ms": 200}) as source, Broker() as target:
        create(source, "plain", "-p", "3", "-c", "retention.ms=-1", "-c", "segment.bytes=7000000")
        create(source, "compact", "-c", "cleanup.policy=compact", "-c", "segment.ms=100", "-c",
               "min.cleanable.dirty.ratio=0")
        create(source, "stamped", "-c", "message.timestamp.type=LogAppendTime")
        produce(source, "plain", [record | {"partition": 0} for record in odd])
        abort_records(source, "plain")
        produce(source, "plain", numbered(0, 100, 2))
        produce(source, "stamped", numbered(0, 3))
        produce(source, "compact", numbered(0, 50) + numbered(0, 50)[::2])
        harness.wait_until(lambda: produce(source, "compact", numbered(0, 1))
                           or records(source, "compact")[1]["offset"] == 3, what="compaction", every_s=0.2)
        done = mirror(source, target, "plain", "compact", "stamped")
        assert b"source and target are equal" in done.stdout and b"LogAppendTime is not copied" in done.stderr, done
        assert contents(target, "plain") == contents(source, "plain") and len(contents(target, "plain")) == 103
        assert contents(target, "compact")[:49] == contents(source, "compact")[:49]
        times = [[row["timestamp"] for row in records(side, "stamped")] for side in (source, target)]
        assert times[0] == times[1], times
        described = harness.millrace("topics", "describe", "plain", "--json", broker=target).stdout
        assert b'"segment.bytes":"7000000"' in described, described
        harness.millrace("topics", "alter", "plain", "-p", "4", broker=source)
        produce(source, "plain", numbered(100, 108, 4))
        assert json.loads(mirror(source, target, "plain", "--json").stdout) == {"event": "equal", "copied": 8}
        assert contents(target, "plain") == contents(source, "plain")


def newest_copy(target: Broker) -> int:
    """Return the highest value in the topic t, committed or not."""
    rows = records(target, "t", "--isolation", "read_uncommitted", "--from", "-2")
    return max((int(row["value"]) for row in rows), default=-1)


def test_survives_kills_of_the_mirror_the_source_and_the_target() -> None:
    with Broker() as source, Broker() as target:
        create(source, "t", "-p", "2")
        follower, end = Follower(source, target, "t"), 0
        follower.wait_for('"equal"')
        for victim in (None, source, target, None):
            produce(source, "t", numbered(end, end + 5000, 2))
            end += 5000
            harness.wait_until(lambda: newest_copy(target) >= end - 5000, 60, "copies")
            if victim:
                victim.restart(crash=True)
            else:
                harness.kill(follower.process)
                follower = Follower(source, target, "t")
        follower.wait_for('"equal"')
        follower.stop()
        assert contents(target, "t") == contents(source, "t") and len(records(target, "t")) == end


def test_a_second_mirror_fences_the_first() -> None:
    with Broker() as source, Broker() as target:
        create(source, "t")
        first = Follower(source, target, "t")
        first.wait_for('"equal"')
        mirror(source, target, "t")
        produce(source, "t", numbered(0, 10))
        first.wait_for("another mirror of the same topics has taken over")
        assert first.process.wait(harness.WAIT_S) == 1
        assert records(target, "t") == []


def next_value(broker: Broker, group: str) -> str:
    """Return the value of the record that the group reads next in partition 0 of the topic t."""
    offset = consumers.committed(broker, group, "t", 1)[0]
    return records(broker, "t", "--from", str(offset))[0]["value"]


def commit_at(broker: Broker, group: str, value: str) -> None:
    offset = next(row["offset"] for row in records(broker, "t") if row["value"] == value)
    harness.millrace("groups", "reset", group, "t", "--to", str(offset), broker=broker)


def test_translates_groups_there_and_back() -> None:
    with Broker() as here, Broker() as there:
        create(here, "t")
        produce(here, "t", numbered(0, 10))
        abort_records(here, "t")
        produce(here, "t", numbered(10, 20))
        commit_at(here, "one", "15")
        commit_at(here, "two", "12")
        mirror(here, there, "t", "--group", "one")
        assert next_value(there, "one") == "15" and consumers.committed(there, "two", "t", 1) == [-1]
        mirror(here, there, "t", "--all-groups")
        assert next_value(there, "two") == "12"
        produce(there, "t", numbered(20, 30))
        commit_at(there, "one", "25")
        commit_at(there, "two", "17")
        commit_at(here, "three", "19")
        commit_at(there, "three", "3")
        mirror(there, here, "t", "--all-groups")
        assert contents(here, "t") == contents(there, "t")
        assert [next_value(here, group) for group in ("one", "two", "three")] == ["25", "17", "19"]
        harness.millrace("topics", "delete", "t", broker=here)
        mirror(there, here, "t", "--group", "one")
        assert contents(here, "t") == contents(there, "t") and next_value(here, "one") == "25"


def test_offsets_wait_while_the_group_has_members_at_the_target() -> None:
    with Broker({"group.initial.rebalance.delay.ms": 0}) as target, Broker() as source:
        create(target, "other")
        member = harness.spawn([harness.MILLRACE, "consume", "other", "-g", "g", "-f", "-b", target.bootstrap],
                               stderr=subprocess.DEVNULL)
        harness.wait_until(lambda: b"Stable" in harness.millrace("groups", "list", broker=target).stdout.title(),
                           what="the member")
        produce(source, "t", numbered(0, 10))
        commit_at(source, "g", "4")
        follower = Follower(source, target, "t", "-g", "g")
        follower.wait_for("group g has members at the target")
        assert consumers.committed(target, "g", "t", 1) == [-1] and '"equal"' not in follower.text()
        member.send_signal(signal.SIGINT)
        member.wait(harness.WAIT_S)
        follower.wait_for('"equal"')
        follower.stop()
        assert next_value(target, "g") == "4"


def test_refuses_to_mix_records() -> None:
    with Broker() as source, Broker() as target:
        create(source, "t", "wide", "own")
        create(target, "wide", "-p", "2")
        produce(target, "own", numbered(0, 1))
        assert "own [0] has records at the target" in refusal(source, target, "own")
        assert "2 partitions at the target, but must have 1" in refusal(source, target, "wide")
        assert "has no topic 'missing'" in refusal(source, target, "missing")
        assert "the same cluster" in refusal(source, source, "t")
        assert "not the control socket of the source" in refusal(source, target, "-p", "x", "-s", target.socket)
        assert "no state of a processor 'x'" in refusal(source, target, "-p", "x")
        follower = Follower(source, target, "t")
        follower.wait_for('"equal"')
        produce(target, "t", numbered(0, 1))
        produce(source, "t", numbered(1, 2))
        follower.wait_for("t [0] has records at the target")
        assert follower.process.wait(harness.WAIT_S) == 1
        assert [row["value"] for row in records(target, "t")] == ["0"]


# ---- processors ----------------------------------------------------------------------------------

def load(broker: Broker, module: str) -> None:
    harness.millrace("process", "load", PLUGINS / f"{module}.so", "-c", "idle.advance=none", broker=broker)


def work_in_broker(broker: Broker, module: str) -> None:
    """Let the broker process all input, and unload the module."""
    def lags() -> set:
        return {row["lag"] for row in processors.listed(broker).values()}

    load(broker, module)
    harness.wait_until(lambda: lags() == {0} and lags() == {0}, what="the end of the input")
    harness.millrace("process", "unload", module, broker=broker)


def posts_in_thirds() -> list[list[dict]]:
    posts = [post | {"partition": n % 2} for n, post in enumerate(make_posts.make(1, 3000, 300))]
    return [posts[:1100], posts[1100:2100], posts[2100:]]


def undisturbed(module: str, topic: str, output: str) -> list[dict]:
    with Broker() as broker:
        create(broker, topic, "-p", "2")
        produce(broker, topic, sum(posts_in_thirds(), []))
        harness.millrace("process", "run", PLUGINS / f"{module}.so", "--until-end", broker=broker)
        return records(broker, output)


def finish(broker: Broker, module: str) -> None:
    harness.millrace("process", "run", PLUGINS / f"{module}.so", "--until-end", "--keep-state", broker=broker)


def values(rows: list[dict]) -> list[tuple]:
    return [(row["key"], row["value"]) for row in rows]


def test_a_processor_moves_between_brokers_when_it_has_stopped() -> None:
    thirds = posts_in_thirds()
    with Broker() as here, Broker() as there:
        forth = ["trending", "-p", "hashtags", "-s", here.socket, "--to-socket", there.socket]
        create(here, "posts", "-p", "2")
        abort_records(here, "posts")
        produce(here, "posts", thirds[0])
        work_in_broker(here, "hashtags")
        load(here, "hashtags")
        follower = Follower(here, there, *forth)
        follower.wait_for("hashtags runs at the source")
        assert '"moved"' not in follower.text()
        harness.millrace("process", "unload", "hashtags", broker=here)
        follower.wait_for('{"event":"moved","processor":"hashtags"}')
        assert "POST '/v1/processors/hashtags/tasks'" in there.log_text().replace('"', "'")
        produce(here, "posts", thirds[1])
        harness.wait_until(lambda: len(records(there, "posts")) == 2100, what="the copy of the input")
        follower.stop()
        load(there, "hashtags")
        assert "at the target" in refusal(here, there, *forth)
        harness.millrace("process", "unload", "hashtags", broker=there)
        work_in_broker(there, "hashtags")
        mirror(there, here, "trending", "-p", "hashtags", "-s", there.socket, "--to-socket", here.socket)
        here.restart(crash=True)
        produce(here, "posts", thirds[2])
        finish(here, "hashtags")
        assert values(records(here, "trending")) == values(undisturbed("hashtags", "posts", "trending"))
        harness.millrace("process", "unload", "hashtags", "--forget", broker=there)
        assert b"changelog" not in harness.millrace("topics", "list", broker=there).stdout


def tasks_request(broker: Broker, body: dict | None = None) -> tuple[int, dict]:
    """Export the tasks of the processor hashtags, or import `body`."""
    return broker.ask("POST" if body else "GET", "/v1/processors/hashtags/tasks", body)


def test_a_broker_imports_only_tasks_that_fit() -> None:
    with Broker() as here, Broker() as there:
        produce(here, "posts", numbered(0, 5))
        work_in_broker(here, "hashtags")
        exported = tasks_request(here)[1]
        create(there, "posts")
        assert tasks_request(there, exported) == (400, {"error": "there is no offset 5 in partition 0 of the topic "
                                                                 "'posts'"})
        for tasks in ("text", [], [None], [7], ["?"], ["AAAA"], [exported["tasks"][0][:40]], [None] * 1025):
            assert tasks_request(here, {"tasks": tasks})[0] == 400, tasks
        assert tasks_request(here) == (200, exported) and tasks_request(there)[1]["tasks"] == []
        load(here, "hashtags")
        assert tasks_request(here, exported)[0] == 409


@contextlib.contextmanager
def cluster() -> typing.Iterator[Broker]:
    started = bench.Kafka(os.environ["MIRROR_KAFKA"], ["-Xmx512M"]) if os.environ.get("MIRROR_KAFKA") else Broker()
    try:
        yield started
    finally:
        started.remove()


def work_on_cluster(there: Broker, module: str, group: str, topic: str, output: str) -> None:
    """Run the module until the processor `group` has processed its input, and there is new output."""
    def at_end() -> bool:
        return all(offset >= ends[n] for n, offset in enumerate(consumers.committed(there, group, topic, 2)))

    before = len(records(there, output))
    ends = {row["partition"]: row["offset"] + 1 for row in records(there, topic)}
    process = harness.spawn([harness.MILLRACE, "process", "run", PLUGINS / f"{module}.so", "-b", there.bootstrap, "-c",
                             "idle.advance=none"], stderr=subprocess.DEVNULL)
    harness.wait_until(lambda: at_end() and len(records(there, output)) > before, what="the end of the input",
                       every_s=0.1)
    process.send_signal(signal.SIGTERM)
    assert process.wait(harness.WAIT_S) == 0


def there_and_back(module: str, group: str, topic: str, output: str) -> list[dict]:
    """Process a third of the input in the broker, a third on a cluster, and the rest in the broker."""
    thirds = posts_in_thirds()
    with Broker() as here, cluster() as there:
        create(here, topic, "-p", "2")
        create(here, output, "-c", "durability=fsync")  # Apache Kafka refuses this setting
        abort_records(here, topic)
        produce(here, topic, thirds[0])
        work_in_broker(here, module)
        produce(here, topic, thirds[1][:500])
        mirror(here, there, output, "-p", module, "-s", here.socket)
        assert records(there, output)
        produce(there, topic, thirds[1][500:])
        work_on_cluster(there, module, group, topic, output)
        produce(there, topic, thirds[2][:500])
        for name in harness.millrace("topics", "list", broker=here).stdout.decode().split():
            if name.endswith("-changelog"):
                abort_records(here, name)  # as a mirror that is killed
        mirror(there, here, output, "-p", module, "--to-socket", here.socket)
        produce(here, topic, thirds[2][500:])
        finish(here, module)
        return records(here, output)


def test_windows_are_exact_after_a_move_to_a_cluster_and_back() -> None:
    rows = there_and_back("hashtags", "hashtags", "posts", "trending")
    assert values(rows) == values(undisturbed("hashtags", "posts", "trending"))


def test_a_module_with_an_internal_topic_moves_to_a_cluster_and_back() -> None:
    rows = there_and_back("wordcount", "wc-split", "lines", "word-counts")
    assert dict(values(rows)) == dict(values(undisturbed("wordcount", "lines", "word-counts")))


if __name__ == "__main__":
    harness.main(globals())

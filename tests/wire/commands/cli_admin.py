#!/usr/bin/env python3
"""Administration from the command line: tables on a terminal, changes of groups and topics, the state of a cluster."""

import fcntl
import json
import os
import pathlib
import pty
import socket
import struct
import subprocess
import sys
import termios
import unicodedata

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import messages


def call(*words, **options):
    return harness.millrace(*words, broker=harness.shared_broker(), **options)


def text(*words, **options):
    return call(*words, **options).stdout.decode()


def answer(*words, **options):
    return json.loads(call(*words, "--json", **options).stdout)


def refused(*words, code=1):
    """The error message of a command that must fail and print nothing else."""
    done = call(*words, check=False)
    assert done.returncode == code and done.stdout == b"", done
    return done.stderr.decode()


def topic(partitions=1, records=0, *words):
    """A new topic with numbers as records in each partition."""
    name = harness.unique("topic")
    call("topics", "create", name, "-p", str(partitions), *words)
    for partition in range(partitions):
        if records:
            call("produce", name, "-q", "-p", str(partition), input="".join(f"{n}\n" for n in range(records)))
    return name


def on_terminal(columns, *words):
    """The lines that a command prints on a terminal of this width."""
    parent, child = pty.openpty()
    fcntl.ioctl(child, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
    process = harness.spawn([harness.MILLRACE, *words, "-b", harness.shared_broker().bootstrap], stdout=child,
                            env={**os.environ, "LANG": "C"})
    os.close(child)
    output = b""
    try:
        while part := os.read(parent, 65536):
            output += part
    except OSError:
        pass  # EIO: the command has closed the terminal
    os.close(parent)
    assert process.wait(harness.WAIT_S) == 0, output
    return output.decode().replace("\r\n", "\n").splitlines()


def columns_of(line):
    """How many columns a terminal needs for a line."""
    return sum(0 if unicodedata.combining(c) else 2 if unicodedata.east_asian_width(c) in "WF" else 1 for c in line)


# ---- tables on a terminal --------------------------------------------------------------------------

def test_a_long_name_leaves_the_table_within_the_terminal():
    name, short = harness.unique("long." * 30), harness.unique("short")
    call("topics", "create", name, short, "-p", "1")
    for columns in (80, 40):
        lines = on_terminal(columns, "topics", "list")
        assert max(map(columns_of, lines)) <= columns, lines
        assert columns < 80 or any(line.split() == [short, "1", "1"] for line in lines), lines
        assert name in "".join(line.split()[0] for line in lines), lines  # no part of it is missing
    assert any(line.split() == [name, "1", "1"] for line in text("topics", "list").splitlines())


def test_names_in_any_script_keep_the_columns_straight():
    name = topic(1, 1)
    groups = [harness.unique(prefix) for prefix in ("ascii", "読者グループ", "cafe\u0301", "😀😀")]
    for group in groups:
        call("consume", name, "-g", group, "--from", "beginning", "-n", "1")
    lines = [line for line in on_terminal(80, "groups", "list") if line.startswith((*groups, "GROUP"))]
    assert len(lines) == 5, lines
    starts = {columns_of(line[:line.rindex(" ") + 1]) for line in lines}
    assert len(starts) == 1, lines


# ---- groups ----------------------------------------------------------------------------------------

def committed(group):
    return {(row["topic"], row["partition"]): row["committed"]
            for row in answer("groups", "describe", group)["partitions"]}


def changes(*words):
    return [(row["partition"], row["old"], row["new"]) for row in answer("groups", "reset", *words)["partitions"]]


def test_reset_changes_the_offsets_that_it_shows():
    name, group = topic(2, 10), harness.unique("Gruppe Ö")
    call("consume", name, "-g", group, "--from", "beginning")
    assert changes(group, "--to", "earliest", "--dry-run") == [(0, 10, 0), (1, 10, 0)]
    assert committed(group) == {(name, 0): 10, (name, 1): 10}
    assert changes(group, "--to", "earliest") == [(0, 10, 0), (1, 10, 0)]
    assert changes(group, f"{name}:1", "--to", "7") == [(1, 0, 7)]
    assert committed(group) == {(name, 0): 0, (name, 1): 7}
    assert sorted(text("consume", name, "-g", group).split()) == sorted([*map(str, range(10)), "7", "8", "9"])
    assert changes(group, name, f"{name}:0", "--to", "-1h") == [(0, 10, 0), (1, 10, 0)]
    assert changes(group, "--to", "@99999999999999") == [(0, 0, 10), (1, 0, 10)]
    assert text("groups", "reset", group, "--to", "latest", "--dry-run").splitlines()[1].split() == [
        name, "0", "10", "10"]


def test_reset_gives_a_new_group_its_offsets():
    name, group = topic(2, 4), harness.unique("group")
    assert "no committed offsets" in refused("groups", "reset", group, "--to", "latest")
    assert changes(group, name, "--to", "latest") == [(0, None, 4), (1, None, 4)]
    assert committed(group) == {(name, 0): 4, (name, 1): 4}


def test_reset_refuses_offsets_that_do_not_exist():
    name, group = topic(2, 4), harness.unique("group")
    assert "after the end" in refused("groups", "reset", group, name, "--to", "5")
    assert "has no partition 2" in refused("groups", "reset", group, f"{name}:2", "--to", "1")
    assert "no topic" in refused("groups", "reset", group, "missing", "--to", "1")
    for words in ([], ["--to", "soon"], ["--to", "-5"], ["x:y", "--to", "1"]):
        refused("groups", "reset", group, *words, code=2)


def test_groups_with_members_are_refused():
    name, group = topic(1, 1), harness.unique("group")
    member = harness.spawn([harness.MILLRACE, "consume", name, "-f", "-g", group, "--from", "beginning", "-b",
                            harness.shared_broker().bootstrap], stdout=subprocess.PIPE)
    assert member.stdout.readline() == b"0\n"
    assert "has 1 member" in refused("groups", "reset", group, "--to", "earliest", "--dry-run")
    assert "has members" in refused("groups", "delete", group)
    member.terminate()
    member.wait(harness.WAIT_S)
    assert text("groups", "delete", group) == f"{group}: deleted\n"
    assert "there is no group" in refused("groups", "delete", group)


def test_members_of_the_consumer_protocol_are_refused():
    name, group = topic(1, 1), harness.unique("group")
    apis = messages.Apis()
    join = {"GroupId": group, "MemberId": group, "MemberEpoch": 0, "RebalanceTimeoutMs": 60000,
            "SubscribedTopicNames": [name], "TopicPartitions": []}
    host, port = harness.shared_broker().bootstrap.rsplit(":", 1)
    with socket.create_connection((host, int(port))) as connection:
        connection.sendall(apis.request("ConsumerGroupHeartbeat", 1, join, correlation_id=1))
        size = struct.unpack(">i", harness.receive_exactly(connection, 4))[0]
        joined = apis.answer("ConsumerGroupHeartbeat", 1, harness.receive_exactly(connection, size))
        assert joined["ErrorCode"] == 0, joined
        for words in (["--dry-run"], []):
            assert "has members" in refused("groups", "reset", group, name, "--to", "earliest", *words)
        described = answer("groups", "describe", group)
        assert described["state"] == "Stable" and described["members"] is None, described


# ---- topics ----------------------------------------------------------------------------------------

def configs(name):
    return answer("topics", "describe", name)["topics"][0]["configs"]


def earliest(name):
    return [row["earliest"] for row in answer("topics", "describe", name)["topics"][0]["partitions"]]


def test_alter_keeps_the_other_settings():
    name = topic(1, 0, "-c", "retention.ms=5000000", "-c", "cleanup.policy=compact,delete")
    lines = text("topics", "alter", name, "--set", "retention.ms=7000000", "--set", "max.message.bytes=70000")
    assert lines.splitlines()[0] == f"{name}: retention.ms=7000000 (was 5000000)", lines
    assert configs(name) == {
        "retention.ms": "7000000", "max.message.bytes": "70000", "cleanup.policy": "compact,delete"}
    changed = answer("topics", "alter", name, "--unset", "retention.ms", "--unset", "cleanup.policy")
    assert changed["configs"][1] == {"name": "cleanup.policy", "old": "compact,delete", "new": "delete"}, changed
    assert configs(name) == {"max.message.bytes": "70000"}
    call("topics", "alter", name, "--unset", "max.message.bytes")
    assert configs(name) == {}


def test_alter_changes_all_or_nothing():
    name = topic(2, 0, "-c", "retention.ms=5000000")
    for words in (["--set", "retention.ms=soon"], ["--set", "no.such=1"], ["--unset", "no.such"], ["-p", "1"],
                  ["--set", "retention.ms=1", "-p", "1000000"]):
        refused("topics", "alter", name, *words)
    for words in ([], ["--set", "novalue"], ["--set", "retention.ms=1", "--unset", "retention.ms"]):
        refused("topics", "alter", name, *words, code=2)
    assert configs(name) == {"retention.ms": "5000000"} and len(earliest(name)) == 2
    assert text("topics", "alter", name, "-p", "5") == f"{name}: 5 partitions (was 2)\n"
    assert configs(name) == {"retention.ms": "5000000"} and len(earliest(name)) == 5


def test_trim_deletes_what_it_shows():
    name = topic(2, 10)
    words = ["topics", "trim", f"{name}:1", "--before", "4"]
    shown = {"topic": name, "partition": 1, "old_earliest": 0, "earliest": 4, "latest": 10}
    assert answer(*words, "--dry-run") == {"dry_run": True, "partitions": [shown]} and earliest(name) == [0, 0]
    assert answer(*words) == {"dry_run": False, "partitions": [shown]} and earliest(name) == [0, 4]
    assert text("consume", name, "-p", "1").split() == ["4", "5", "6", "7", "8", "9"]
    rows = [line.split()[1:] for line in text("topics", "trim", name, "--before", "2").splitlines()[1:]]
    assert rows == [["0", "0", "2", "10", "2"], ["1", "4", "4", "10", "0"]], rows
    assert "after the end" in refused("topics", "trim", name, "--before", "11")
    assert "--before is missing" in refused("topics", "trim", name, code=2)
    call("topics", "trim", name, "--before", "-1h")
    assert earliest(name) == [2, 4]
    call("topics", "trim", name, "--before", "latest")
    assert earliest(name) == [10, 10]


# ---- cluster ---------------------------------------------------------------------------------------

def test_cluster_shows_brokers_version_and_partitions():
    host, port = harness.shared_broker().bootstrap.rsplit(":", 1)
    before = answer("cluster")
    topic(3)
    state = answer("cluster")
    assert state["partitions"] == before["partitions"] + 3 and state["topics"] == before["topics"] + 1, state
    broker = state["brokers"][0]
    assert (broker["host"], broker["port"], broker["id"]) == (host, int(port), state["controller"]), state
    assert broker["leaders"] == broker["replicas"] == state["partitions"], state
    assert (state["kafka_version"], state["under_replicated"], state["without_leader"]) == ("4.3", 0, 0), state
    shown = text("cluster")
    assert shown.startswith(f"Cluster {state['cluster_id']}, Kafka 4.3 ") and f"{host}  {port}" in shown, shown


def test_cluster_shows_the_status_of_its_own_millrace_only():
    with harness.Broker() as broker, harness.Broker() as other:
        def state(*words, **options):
            return harness.millrace("cluster", *words, broker=broker, **options)
        own = json.loads(state("--json", "--socket", broker.socket).stdout)
        assert own["status"]["pid"] == broker.pid and own["millrace"] == own["status"]["version"], own
        assert b"\nMillrace " in state("--socket", broker.socket).stdout
        assert b"\nMillrace " not in state(env={"MILLRACE_SOCKET": str(other.socket)}).stdout
        assert b"another cluster" in state("--socket", other.socket, check=False).stderr


harness.main(globals())

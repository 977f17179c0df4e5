"""consumers.py - consumer processes that share a topic in a group, and what the broker reports of the group."""

import collections
import json
import signal
import socket
import subprocess

import harness
import probe

SESSION_MS = 120_000  # no test waits for its end
SHORT_SESSION_MS = 6000  # the least that the broker allows by default (group.min.session.timeout.ms)
HEARTBEAT_MS = 500
PARTITIONS = 6
SETTINGS = {"group.initial.rebalance.delay.ms": 0}

Record = collections.namedtuple("Record", "partition offset value")


class Client:
    """A consumer process that writes its output into a file."""

    def __init__(self, broker, words):
        self.path = broker.directory / harness.unique("member")
        with open(self.path, "wb") as out, open(f"{self.path}.err", "wb") as err:
            self.process = harness.spawn(words, stdin=subprocess.PIPE, stdout=out, stderr=err)

    def lines(self):
        """Return the complete lines of the output; a kill may have cut the last one short."""
        return self.path.read_bytes().decode().split("\n")[:-1]

    def errors(self):
        with open(f"{self.path}.err", errors="replace") as file:
            return file.read()

    def kill9(self):
        harness.kill(self.process)

    def end(self, timeout_s=harness.WAIT_S):
        """Interrupt the process and return its exit code."""
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(timeout_s)


class Kcat(Client):
    """A member of a group. It commits every 5 s (-X cannot change that) and ends when the broker is down."""

    def __init__(self, broker, group, topic, name, *settings):
        words = ["kcat", "-b", broker.bootstrap, "-u", "-f", "%p %o %s\n"]
        for setting in (f"client.id={name}", f"session.timeout.ms={SESSION_MS}",
                        f"heartbeat.interval.ms={HEARTBEAT_MS}", "auto.offset.reset=earliest",
                        *settings):
            words += ["-X", setting]
        super().__init__(broker, words + ["-G", group, topic])

    def records(self):
        return [Record(int(p), int(o), v) for p, o, v in (line.split(" ") for line in self.lines())]


# ---- groups --------------------------------------------------------------------------------------

def committed(broker, group, topic, partitions=PARTITIONS):
    """Return the committed offset of each partition, -1 where there is none."""
    with socket.create_connection((broker.host, broker.port), timeout=harness.WAIT_S) as connection:
        rows = probe.committed_offsets(connection, group, topic, range(partitions))
    assert not any(error for error, _ in rows), f"OffsetFetch of {group}: {rows}"
    return [offset for _, offset in rows]


def described(broker, group):
    """Return the output of `millrace groups describe`, None while the group does not exist."""
    done = harness.millrace("groups", "describe", group, "--json", broker=broker, check=False)
    try:
        return json.loads(done.stdout)
    except ValueError:
        return None


def listed(broker):
    """Return {group: state}."""
    out = harness.millrace("groups", "list", "--json", broker=broker).stdout
    return {row["group"]: row["state"] for row in json.loads(out)["groups"]}


def owners(description):
    """Return {client id: {partitions}} of a described group."""
    names = {member["id"]: member["client"] for member in description["members"]}
    by_name = {name: set() for name in names.values()}
    for row in description["partitions"]:
        if row["member"]:
            by_name[names[row["member"]]].add(row["partition"])
    return by_name


def wait_shared(broker, group, sizes, timeout_s=harness.WAIT_S):
    """Wait until the group is stable and its members own `sizes` partitions; return owners()."""
    def shared():
        description = described(broker, group)
        if not description or description["state"] != "Stable":
            return None
        found = owners(description)
        return found if sorted(map(len, found.values())) == sorted(sizes) else None
    return harness.wait_until(shared, timeout_s, f"members with {sizes} partitions", every_s=0.1)


# ---- records -------------------------------------------------------------------------------------

def make_topic(broker, partitions=PARTITIONS):
    topic = harness.unique("topic")
    harness.millrace("topics", "create", topic, "-p", str(partitions), broker=broker)
    return topic


def produce(broker, topic, values):
    """Produce the values, each as its own key, so that they spread over the partitions."""
    lines = "".join(f"{value}:{value}\n" for value in values)
    harness.run(["kcat", "-b", broker.bootstrap, "-P", "-t", topic, "-K:", "-X", "acks=all"], input=lines)

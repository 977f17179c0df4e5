"""kill9_cluster.py - three copies of `process run -b` find trending hashtags, join two streams, group clicks into
sessions and count words, while copies and the cluster are killed: the results are those of one undisturbed broker.

A copy stands for a machine: it has a process for each of the four plugins, and a fault hits all of them. Each round
sends a part of the input, causes a fault while these records arrive, and waits until the copies have processed them.
The faults: kill -9 of a copy; of a second one during the takeover; a copy that stands still until its tasks have moved,
and then continues as a zombie; kill -9 of the broker.

KILL_ROUNDS is the number of killed copies, KILL_BROKER that of killed brokers, KILL_RECORDS that of all records. The
cluster is a Millrace broker, or Apache Kafka if KILL_KAFKA names a directory with its jars. The long command is in
tests/README.md.
"""

import contextlib
import hashlib
import itertools
import os
import pathlib
import random
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import apache_kafka
import harness
import kill9_hashtags
import kill9_operators as operators
import processors
import runners

ROUNDS = int(os.environ.get("KILL_ROUNDS", "3"))
BROKER_ROUNDS = int(os.environ.get("KILL_BROKER", "1"))
RECORDS = int(os.environ.get("KILL_RECORDS", 200000 if harness.LONG else 60000))
COPIES = 3
PARTITIONS = 3
PIECES = 20         # of the records of a round
PIECE_S = 0.05
ROUND_S = 180
TAKEOVER_GOAL_S = 10
MODULES = (*operators.MODULES, "hashtags")
INPUTS = (*operators.INPUTS, "posts")
# Each processor, and an output whose partition N gets records only from task N.
PROCESSORS = {"join": "unpaid", "sessions": "sessions", "wc-split": None, "wc-count": "word-counts",
              "hashtags": "trending"}
# Only the records decide which windows close, not the pauses of the test.
SETTINGS = ("-c", "idle.ms=1h", "-c", "idle.advance=none")


def any_order(digest: str, record: bytes) -> str:
    """Add a value to a digest that does not depend on the order: either record of a pair can arrive first."""
    return str(int(digest or 0) + int(hashlib.md5(record.split(b" ", 1)[1]).hexdigest(), 16))


OUTPUTS = {**operators.OUTPUTS, "paid": any_order, "trending": operators.in_order}


def plugin(module: str) -> pathlib.Path:
    return harness.BUILD / "processors" / f"{module}.so"


def make_inputs(directory: pathlib.Path) -> dict[str, pathlib.Path]:
    """Write the records of each input. No payment is late: its result would depend on the arrival of the orders."""
    files, count = {topic: directory / topic for topic in INPUTS}, RECORDS // len(INPUTS)
    for topic, step_ms in operators.INPUTS.items():
        operators.make_records(topic, step_ms, files[topic], count, 1 if topic == "payments" else 40000)
    kill9_hashtags.make_posts(files["posts"], count)
    return files


def create_topics(cluster) -> None:
    """Create the topics. Their records have old timestamps, so retention must not apply."""
    for topic in (*INPUTS, *OUTPUTS):
        harness.millrace("topics", "create", topic, "--partitions", 1 if topic == "trending" else PARTITIONS,
                         "--config", "retention.ms=-1", broker=cluster)


def undisturbed_results(files: dict[str, pathlib.Path]) -> dict[str, dict[bytes, str]]:
    """Return the results of the same plugins inside one broker."""
    with harness.Broker({"durability": "os", "clock": "manual"}) as broker:
        create_topics(broker)
        for topic, path in files.items():
            harness.millrace("produce", topic, path, "-J", "-q", "-i", broker=broker, timeout_s=ROUND_S)
        for module in MODULES:
            harness.millrace("process", "load", plugin(module), *SETTINGS, broker=broker)
        processors.finish(broker)
        return operators.results(broker, OUTPUTS)


class Feed:
    """A producer for each input, which sends its file in `pieces` parts."""

    def __init__(self, cluster, files: dict[str, pathlib.Path], pieces: int, stack: contextlib.ExitStack) -> None:
        self.lines = RECORDS // len(INPUTS) // pieces
        self.cluster, self.stack = cluster, stack
        self.files = {topic: stack.enter_context(open(path, "rb")) for topic, path in files.items()}
        self.producers: dict[str, subprocess.Popen] = {}

    def producer(self, topic: str) -> typing.IO[bytes]:
        """Return the standard input of a topic's producer, which is started if it does not run."""
        if topic not in self.producers:
            self.producers[topic] = harness.spawn([harness.MILLRACE, "produce", topic, "-J", "-q", "-i", "--timeout",
                                                   ROUND_S, "-b", self.cluster.bootstrap], stdin=subprocess.PIPE)
            self.stack.callback(harness.kill, self.producers[topic])
        return self.producers[topic].stdin

    def send(self, pieces: int, pause_s: float = 0) -> None:
        for _ in range(pieces):
            time.sleep(pause_s)
            for topic, file in self.files.items():
                self.producer(topic).writelines(itertools.islice(file, self.lines))
                self.producer(topic).flush()

    def wait_for_acknowledgements(self) -> None:
        for process in self.producers.values():
            process.stdin.close()
        for process in self.producers.values():
            assert process.wait(ROUND_S) == 0, f"{process.args}: exit code {process.returncode}"
        self.producers = {}

    def finish(self) -> None:
        for topic, file in self.files.items():
            self.producer(topic).write(file.read())
        self.wait_for_acknowledgements()


class Copy:
    """A process for each plugin, with the local state of one machine."""

    def __init__(self, cluster, directory: pathlib.Path) -> None:
        self.cluster, self.name, self.state = cluster, directory.name, directory
        self.logs = {module: directory.with_name(f"{self.name}-{module}.log") for module in MODULES}
        self.processes: dict[str, subprocess.Popen] = {}
        self.start()

    def start(self) -> None:
        """Start the processes unless they run."""
        self.state.mkdir(exist_ok=True)
        self.processes = self.processes or {
            module: runners.start(self.cluster, plugin(module), log, *SETTINGS, "--state-dir", self.state / module,
                                  "-X", f"client.id={self.name}") for module, log in self.logs.items()}

    def assert_runs(self) -> None:
        for module, process in self.processes.items():
            runners.assert_runs(process, self.logs[module])

    def send_signal(self, number: int) -> None:
        self.assert_runs()
        for process in self.processes.values():
            process.send_signal(number)

    def remove(self) -> None:
        for process in self.processes.values():
            harness.kill(process)
        self.processes = {}

    def stop(self) -> None:
        self.send_signal(signal.SIGTERM)
        for module, process in self.processes.items():
            assert process.wait(harness.WAIT_S) == 0, self.logs[module].read_text()[-harness.ERROR_TAIL_SIZE:]


class Run:
    """The copies on a cluster. Each fault is a method that also sends the records of its round."""

    def __init__(self, cluster, copies: list[Copy], feed: Feed, dice: random.Random) -> None:
        self.cluster, self.copies, self.feed, self.dice = cluster, copies, feed, dice
        self.takeovers_s: list[float] = []
        self.faults = self.faults_during_work = 0

    def is_settled(self, members: int = COPIES) -> bool:
        """Return whether so many copies are members of all groups, and have processed all records."""
        for copy in self.copies:
            copy.assert_runs()
        for name in PROCESSORS:
            group = runners.group(self.cluster, name)
            rows = runners.inputs(group)
            if group["state"] != "Stable" or len(group["members"]) != members or not rows or \
                    any(row["lag"] != 0 for row in rows):
                return False
        return True

    def settle(self) -> None:
        self.feed.wait_for_acknowledgements()
        for copy in self.copies:
            copy.start()
        harness.wait_until(self.is_settled, ROUND_S, "three copies that have processed all records", 0.3)

    def tasks(self, copy: Copy) -> dict[str, int]:
        """Return a task of each processor that has one in the copy."""
        return {name: row["partition"] for name in PROCESSORS for row in runners.group(self.cluster, name)["partitions"]
                if (row["member"] or "").startswith(copy.name)}

    def hit(self, copy: Copy, number: int) -> tuple[float, dict[str, int]]:
        """Send a signal to a copy amid the records of a round. Return the time of the signal, and the copy's tasks."""
        tasks = harness.wait_until(lambda: self.tasks(copy), ROUND_S, f"tasks for {copy.name}", 0.3)
        before = self.dice.randrange(PIECES // 4, PIECES * 3 // 4)
        self.feed.send(before, PIECE_S)
        time.sleep(self.dice.uniform(0, PIECE_S))
        copy.send_signal(number)
        began = time.monotonic()
        self.faults += 1
        self.faults_during_work += any(row["lag"] and row["partition"] == task for name, task in tasks.items()
                                       for row in runners.inputs(runners.group(self.cluster, name)))
        self.feed.send(PIECES - before)
        return began, tasks

    def time_takeover(self, began: float, tasks: dict[str, int]) -> float:
        """Return the seconds from `began` until each of the tasks has written a further result."""
        time.sleep(max(0.0, began + 2 - time.monotonic()))  # a commit that the broker already had may still end
        readers = [harness.spawn([harness.MILLRACE, "consume", PROCESSORS[name], "-p", task, "--from", "end", "-f",
                                  "-n", 1, "-b", self.cluster.bootstrap], stdout=subprocess.DEVNULL)
                   for name, task in tasks.items() if PROCESSORS[name]]
        for reader in readers:
            assert reader.wait(ROUND_S) == 0, reader.args
        return time.monotonic() - began

    def replace(self, copy: Copy) -> None:
        """Start a killed copy again at once, or leave that to the end of the round. Some lose their local state."""
        copy.remove()
        if self.dice.random() < 0.25:
            shutil.rmtree(copy.state)
        if self.dice.random() < 0.5:
            copy.start()

    def kill_copy(self) -> None:
        copy = self.dice.choice(self.copies)
        began, tasks = self.hit(copy, signal.SIGKILL)
        self.replace(copy)
        if harness.checks_speed():
            self.takeovers_s.append(self.time_takeover(began, tasks))

    def kill_two_copies(self) -> None:
        """Kill a copy, and another one before the first is missed or while its tasks move."""
        first, second = self.dice.sample(self.copies, 2)
        began, _ = self.hit(first, signal.SIGKILL)
        self.replace(first)
        time.sleep(max(0.0, began + self.dice.uniform(0, 7) - time.monotonic()))
        second.send_signal(signal.SIGKILL)
        self.replace(second)

    def make_zombie(self) -> None:
        copy = self.dice.choice(self.copies)
        self.hit(copy, signal.SIGSTOP)
        self.feed.wait_for_acknowledgements()
        harness.wait_until(lambda: self.is_settled(COPIES - 1), ROUND_S, "two copies that have taken over", 0.3)
        copy.send_signal(signal.SIGCONT)

    def kill_broker(self) -> None:
        """Kill the broker while the copies process records, but not while the feed waits for a response.

        At a start, Apache Kafka forgets the producers whose last record has a timestamp older than
        producer.id.expiration.ms, unless they are in a transaction. It would store a repeated batch of the feed twice.
        """
        before = self.dice.randrange(PIECES // 4, PIECES * 3 // 4)
        self.feed.send(before, PIECE_S)
        self.feed.wait_for_acknowledgements()
        self.cluster.kill9()
        self.cluster.start()
        self.feed.send(PIECES - before)


def plan(dice: random.Random) -> list:
    """Return the faults in a random order."""
    pairs = ROUNDS // 3
    faults = [Run.kill_copy] * (ROUNDS - 2 * pairs) + [Run.kill_two_copies] * pairs + \
        [Run.make_zombie] * (1 + ROUNDS // 25) + [Run.kill_broker] * BROKER_ROUNDS
    dice.shuffle(faults)
    return faults


def disturbed_run(cluster, files: dict[str, pathlib.Path], directory: pathlib.Path, dice: random.Random) -> Run:
    faults = plan(dice)
    create_topics(cluster)
    with contextlib.ExitStack() as stack:
        copies = [Copy(cluster, directory / f"copy{number}") for number in range(COPIES)]
        for copy in copies:
            stack.callback(copy.remove)
        run = Run(cluster, copies, Feed(cluster, files, (len(faults) + 2) * PIECES, stack), dice)
        run.feed.send(PIECES)
        run.settle()
        for fault in faults:
            began = time.monotonic()
            fault(run)
            run.settle()
            print(f"# {fault.__name__}: {time.monotonic() - began:.1f} s", flush=True)
        run.feed.finish()
        run.settle()
        for copy in copies:
            copy.stop()
    return run


def check_times(run: Run) -> None:
    times = sorted(run.takeovers_s)
    print(f"# from a kill to the next output of all tasks of the copy: {times[0]:.1f} to {times[-1]:.1f} s, median "
          f"{statistics.median(times):.1f} s, {sum(one <= TAKEOVER_GOAL_S for one in times)} of {len(times)} within "
          f"{TAKEOVER_GOAL_S} s")
    assert run.faults_during_work > run.faults // 4, "too few faults fell into the work: raise KILL_RECORDS"
    assert statistics.median(times) <= TAKEOVER_GOAL_S, times


def test_results_equal_those_of_one_broker() -> None:
    seed = harness.seed()
    directory = pathlib.Path(tempfile.mkdtemp(prefix="millrace-cluster-"))
    print(f"# after a failure, inputs, logs, state and the data of the cluster stay in {directory}", flush=True)
    with contextlib.ExitStack() as stack:
        files = make_inputs(directory)
        calm = undisturbed_results(files)
        jars = os.environ.get("KILL_KAFKA")
        cluster = apache_kafka.Kafka(jars, directory) if jars else harness.Broker(directory=directory)
        stack.callback(cluster.remove)
        run = disturbed_run(cluster, files, directory, random.Random(seed))
        crashed = operators.results(cluster, OUTPUTS)
    print(f"# {RECORDS} records, {ROUNDS} kills of copies, {BROKER_ROUNDS} of the broker; in {run.faults_during_work} "
          f"of {run.faults} rounds the copy had unprocessed records; "
          + ", ".join(f"{topic}: {len(keys)} keys" for topic, keys in calm.items()))
    operators.assert_equal(calm, crashed, seed)
    if harness.checks_speed():
        check_times(run)
    shutil.rmtree(directory)


if __name__ == "__main__":
    harness.main(globals())

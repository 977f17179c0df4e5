"""sides.py - Millrace, its runner for clusters, and Kafka Streams for compare.py: start, stop and measure jobs."""

import atexit
import pathlib
import subprocess
import sys
import time
import typing

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent), str(HERE.parents[1] / "wire" / "lib")]
import broker as kafka
import harness
import processors
import runners

JVM = ["-Xmx512m"]


class Use(typing.NamedTuple):
    """CPU seconds or MiB of memory."""
    application: float
    broker: float


def children(pid: int) -> list[int]:
    """Return the processes that a process has started."""
    found = []
    for stat in pathlib.Path("/proc").glob("[0-9]*/stat"):
        try:
            if int(stat.read_text().rpartition(")")[2].split()[1]) == pid:
                found.append(int(stat.parent.name))
        except (FileNotFoundError, ProcessLookupError):
            pass
    return found


def cpu_seconds(pid: int) -> float:
    """Return the CPU time of the threads of a process, without a JVM's compilers."""
    if pathlib.Path(f"/proc/{pid}/comm").read_text() != "java\n":
        return time.clock_gettime(~pid << 3 | 2)  # as clock_getcpuclockid; it also counts threads that have ended
    ns = 0
    for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
        try:
            if "CompilerThre" not in (thread / "comm").read_text():
                ns += int((thread / "schedstat").read_text().split()[0])
        except (FileNotFoundError, ProcessLookupError):
            pass
    return ns / 1e9


def memory_mib(pid: int) -> float:
    """Return the memory of a process; pages that processes share count in parts."""
    for line in pathlib.Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines():
        if line.startswith("Pss:"):
            return int(line.split()[1]) / 1024
    return 0


def peak_memory_mib(pid: int) -> float:
    """Return the most resident memory that a process has had, with mapped files and shared pages."""
    lines = pathlib.Path(f"/proc/{pid}/status").read_text().splitlines()
    return sum(int(line.split()[1]) / 1024 for line in lines if line.startswith("VmHWM:"))


def plugin_words(job: str, name: str, topic: str) -> tuple[pathlib.Path, list[str]]:
    """Return the plugin of a job, and the options with which it reads `topic` and writes `name`-out."""
    plugin, ends = harness.BUILD / "tests" / "bench" / "compare" / f"{job}.so", ("clicks", "out")
    if job == "trending":
        plugin, ends = harness.BUILD / "processors" / "hashtags.so", ("posts", "trending")
    if job == "words":
        ends = ("lines", "word-counts")
    return plugin, ["-c", f"input.{ends[0]}={topic}", "-c", f"output.{ends[1]}={name}-out", "-c", "idle.advance=none",
                    "-c", "idle.ms=1h"]


def group_progress(broker: kafka.Kafka, name: str) -> tuple[int, bool]:
    """Return the number of records that a consumer group has processed, and whether these are all."""
    rows = runners.inputs(runners.group(broker, name))
    return sum(row["committed"] or 0 for row in rows), bool(rows) and all(row["lag"] == 0 for row in rows)


class Millrace:
    poll_s = 0.01

    def __init__(self) -> None:
        self.broker = harness.Broker({"durability": "os"})

    def start(self, job: str, name: str, topic: str) -> None:
        """Run a job that reads `topic` and writes `name`-out."""
        plugin, words = plugin_words(job, name, topic)
        processors.load(self.broker, plugin, name, *words)

    def stop(self, name: str) -> None:
        harness.millrace("process", "unload", name, "--forget", broker=self.broker)

    def progress(self, name: str) -> tuple[int, bool]:
        """Return the number of processed records, and whether these are all."""
        row = processors.listed(self.broker)[name]
        if row["state"] == "FAILED":
            sys.exit(f"{name}: {row['error']}")
        return row["records"], row["state"] == "RUNNING" and row["lag"] == 0

    def pids(self) -> tuple[list[int], int]:
        """Return the processes of the application, and that of the broker."""
        return children(self.broker.pid), self.broker.pid

    def restart(self, job: str, name: str, topic: str) -> None:
        """Kill the process that has the state of the job, and start it again."""
        self.broker.kill9()
        self.broker.start(wait=False)


class KafkaStreams:
    poll_s = 0.1

    def __init__(self, libs: str, directory: pathlib.Path) -> None:
        self.broker = kafka.Kafka(libs, options=JVM)
        atexit.register(self.broker.remove)
        self.directory, self.path = directory, f"{directory}:{libs}/*"
        harness.run(["javac", "-nowarn", "-d", directory, "-cp", self.path, HERE / "Streams.java"])
        self.start_jvm()

    def start_jvm(self) -> None:
        with open(self.directory / "errors", "wb") as errors:
            self.process = harness.spawn(["java", *JVM, f"-Djava.io.tmpdir={self.directory}", "-cp", self.path,
                                          "Streams", self.broker.bootstrap, self.directory / "state"],
                                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)

    def command(self, *words: str) -> None:
        line = " ".join(words).encode() + b"\n"
        self.process.stdin.write(line)
        self.process.stdin.flush()
        if self.process.stdout.readline() != line:
            sys.exit((self.directory / "errors").read_text()[-4000:])

    def start(self, job: str, name: str, topic: str) -> None:
        """Run a job that reads `topic` and writes `name`-out."""
        self.command("start", job, name, topic)

    def stop(self, name: str) -> None:
        self.command("stop")

    def progress(self, name: str) -> tuple[int, bool]:
        """Return the number of processed records, and whether these are all."""
        return group_progress(self.broker, name)

    def pids(self) -> tuple[list[int], int]:
        """Return the processes of the application, and that of the broker."""
        return [self.process.pid], self.broker.pid

    def restart(self, job: str, name: str, topic: str) -> None:
        """Kill the process that has the state of the job, and start it again."""
        harness.kill(self.process)
        self.start_jvm()
        self.start(job, name, topic)


class Runner:
    """`millrace process run -b` with Apache Kafka as its broker. Like Kafka Streams, it has its state on disk, too."""
    poll_s = KafkaStreams.poll_s

    def __init__(self, broker: kafka.Kafka, directory: pathlib.Path) -> None:
        self.broker, self.directory, self.log = broker, directory, directory / "runner.log"
        self.process: subprocess.Popen | None = None
        self.groups: list[str] = []

    def start(self, job: str, name: str, topic: str) -> None:
        """Run a job that reads `topic` and writes `name`-out."""
        plugin, words = plugin_words(job, name, topic)
        self.groups = [f"{name}-split", f"{name}-count"] if job == "words" else [name]
        self.process = runners.start(self.broker, plugin, self.log, "--name", name, "--state-dir",
                                     self.directory / name, *words)

    def stop(self, name: str) -> None:
        self.process.terminate()
        self.process.wait(harness.WAIT_S)
        self.process = None

    def progress(self, name: str) -> tuple[int, bool]:
        """Return the number of processed records, and whether these are all."""
        runners.assert_runs(self.process, self.log)
        counts, done = zip(*(group_progress(self.broker, group) for group in self.groups))
        return sum(counts), all(done)

    def pids(self) -> tuple[list[int], int]:
        """Return the processes of the application, and that of the broker."""
        return [self.process.pid] if self.process else [], self.broker.pid


Side = typing.Union[Millrace, Runner, KafkaStreams]


def use(side: Side, measure: typing.Callable[[int], float]) -> Use:
    """Measure the processes of the application and the broker."""
    application, broker = side.pids()
    return Use(sum(map(measure, application)), measure(broker))

#!/usr/bin/env python3
"""sql.py - the same queries in Millrace, Flink SQL, Spark SQL and DuckDB.

    MILLRACE_BUILD=build FLINK_LIBS=DIR SPARK_LIBS=DIR tests/bench/sql/sql.py [--queries q0,q5,hashtags] [--rounds 3]

FLINK_LIBS and SPARK_LIBS are directories with the jars of pom.xml. What is missing is not measured. DuckDB answers the
questions, from a file with the JSON values of the same records.

q0 to q22 are continuous queries of the benchmark Nexmark over the events of nexmark.c (github.com/nexmark/nexmark,
Apache-2.0; the queries in queries/ ask what its queries ask). All sides read the same topic of a Millrace broker and
write their results to it, exactly once. `hashtags` asks for the ten most frequent hashtags of stored posts.

`groups`, `auctions` and `trending` run only in Millrace, over 8 partitions: in one task, and in a task for each.
The last line of each has the ratios of the time and of the CPU.

Before the measurement, each query runs on a small topic, and the results of the sides must be equal. Then the sides
take turns. The first round warms up and does not count. The figures are medians, with the least and the most in
brackets. CPU is user plus system time of the application and of the broker, without the JVM's JIT compilers. The first
tenth of the events does not count, so neither does the start of a continuous query; nor does the start of Spark.
For questions there is also the most memory that the broker had, and in parentheses how much more that is than before.
The figures of the broker include its worker processes, whose memory is sampled every 50 ms.
"""

import argparse
import concurrent.futures
import contextlib
import collections
import datetime
import itertools
import json
import os
import pathlib
import re
import statistics
import subprocess
import sys
import time
import typing

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[1] / "wire" / "lib"), str(HERE.parents[1] / "wire" / "jvm"),
                str(HERE.parent)]
import duck
import harness
import processors
from broker import WARM_MB, warm
from spark_flink import OPENS

STREAMS = ["q0", "q1", "q2", "q5", "q7", "q11", "q12", "q18", "q19", "q20", "q21", "q22"]
QUESTIONS = ["hashtags"]
# The queries that run in one task and in several: the kind of their input, and their text.
TASKS = {
    "groups": ("events", "SELECT bidder % 1000 AS k, COUNT(*) AS n, SUM(price) AS total, MAX(price) AS most FROM bid"
                         " WHERE event_type = 2 GROUP BY bidder % 1000"),
    # An auction has few bids in each partition, so there is little to combine.
    "auctions": ("events", "SELECT auction, COUNT(*) AS n, SUM(price) AS total, MAX(price) AS most FROM bid"
                           " WHERE event_type = 2 GROUP BY auction"),
    "trending": ("posts", "SELECT window_start, tag, COUNT(*) AS n"
                          " FROM TABLE(TUMBLE(TABLE posts, DESCRIPTOR(_ts), INTERVAL '1' MINUTE)),"
                          " UNNEST(HASHTAGS(_value)) AS t(tag) GROUP BY window_start, window_end, tag"),
}
TASKS_PARTITIONS = 8
# The rows of these results replace each other by their keys.
TABLES = ["q18", "q19", "groups", "auctions", "trending"]
# What two sides may answer differently: of bids at the same ms or with the same price any may be the last or the first.
COMPARED = {"q18": ["auction", "bidder", "dateTime"], "q19": ["auction", "rn", "price"]}
UNCOMPARED = ["q12"]  # depends on the clock on the wall
JVM = ["-Xmx4g", "-XX:-UseDynamicNumberOfCompilerThreads", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
       *OPENS]
RATE = 10000          # events per second of event time
CHECKED_EVENTS, CHECKED_RATE = 100000, 1000
DONE_S = 1800
POLL_S = 0.05
COMMIT_S = 0.5
CLOCK_TICKS = os.sysconf("SC_CLK_TCK")

Answer = list[dict[str, typing.Any]]


class Run(typing.NamedTuple):
    events: int
    seconds: float
    application: float  # CPU seconds
    broker: float
    memory: tuple[int, int] = (0, 0)  # KiB of the broker: before, and the most


def cpu_seconds(pid: int) -> float:
    """Return the CPU time of a process and of its threads that have ended, without a JVM's compilers."""
    def seconds(stat: pathlib.Path) -> float:
        fields = stat.read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / CLOCK_TICKS
    process = pathlib.Path(f"/proc/{pid}")
    compilers = 0.0
    for thread in (process / "task").iterdir():
        try:
            if "CompilerThre" in (thread / "comm").read_text():
                compilers += seconds(thread / "stat")
        except (FileNotFoundError, ProcessLookupError):
            pass
    return seconds(process / "stat") - compilers


def workers(pid: int) -> list[pathlib.Path]:
    """Return the folders in /proc of the worker processes of a broker."""
    found = []
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if (process / "stat").read_text().rpartition(")")[2].split()[1] == str(pid):
                found.append(process)
    return found


def broker_seconds(pid: int) -> float:
    """Return the CPU time of a broker with that of its worker processes, also of those that have ended."""
    while True:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # a worker has just ended
            processes = [*workers(pid), pathlib.Path(f"/proc/{pid}")]
            fields = [(process / "stat").read_text().rpartition(")")[2].split() for process in processes]
            if all(process.exists() for process in processes):
                return sum(int(ticks) for of_one in fields for ticks in of_one[11:15]) / CLOCK_TICKS


def workers_kib(pid: int) -> int:
    """Return the memory that the worker processes of a broker share with no other process."""
    total = 0
    for process in workers(pid):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            total += sum(int(line.split()[1]) for line in (process / "status").read_text().splitlines()
                         if line.startswith("RssAnon:"))
    return total


# ---- sides ---------------------------------------------------------------------------------------------------

class Side:
    """What runs continuous queries or answers questions."""

    def start(self, query: str) -> None:
        raise NotImplementedError

    def progress(self, events: int) -> tuple[int, bool]:
        """Return how many of the events the query has read, and whether all its results are there."""
        raise NotImplementedError

    def stop(self) -> None:
        pass

    def ask(self, question: str) -> Answer:
        raise NotImplementedError

    def pids(self) -> list[int]:
        """Return the processes of the application."""
        raise NotImplementedError

    def close(self) -> None:
        pass


class Jvm:
    """A Java program that answers each line of its input with a line."""

    def __init__(self, libs: str, directory: pathlib.Path, name: str, *words: str) -> None:
        self.errors, classes = directory / f"{name}.log", directory / name
        harness.run(["javac", "-nowarn", "-d", classes, "-cp", f"{libs}/*", HERE / f"{name}.java"])
        services = classes / "META-INF" / "services"
        services.mkdir(parents=True)
        (services / "org.apache.flink.metrics.reporter.MetricReporterFactory").write_text("FlinkSql\n")
        with open(self.errors, "wb") as errors:
            self.process = harness.spawn(["java", *JVM, f"-Djava.io.tmpdir={directory}", "-cp", f"{classes}:{libs}/*",
                                          name, *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)

    def ask(self, line: str) -> str:
        self.process.stdin.write(line.encode() + b"\n")
        self.process.stdin.flush()
        answer: str = self.process.stdout.readline().decode()
        if not answer:
            self.fail(line)
        return answer.rstrip("\n")

    def fail(self, what: str) -> typing.NoReturn:
        """End with the first errors of the program."""
        lines = self.errors.read_text().splitlines()
        first = next((number for number, line in enumerate(lines) if "Exception" in line), 0)
        sys.exit("\n".join([what, *lines[first:first + 40]]))


class Millrace(Side):
    """Runs the queries in the worker processes of the broker."""

    def __init__(self, broker: harness.Broker, topic: str) -> None:
        self.broker = broker
        self.sql("-f", str(HERE / "queries" / f"{topic}.sql"))

    def sql(self, *words: str) -> str:
        socket = {"MILLRACE_SOCKET": str(self.broker.socket)}
        out: bytes = harness.millrace("sql", *words, env=socket, timeout_s=DONE_S).stdout
        return out.decode()

    def start(self, query: str) -> None:
        self.sql("-f", str(HERE / "queries" / f"{query}.sql"))

    def progress(self, events: int) -> tuple[int, bool]:
        rows = processors.listed(self.broker).values()
        failed = [f"{row['name']}: {row['error']}" for row in rows if row["state"] == "FAILED"]
        if failed:
            sys.exit("\n".join(failed))
        return (max((row["records"] for row in rows), default=0),
                bool(rows) and all(row["state"] == "RUNNING" and row["lag"] == 0 for row in rows))

    def stop(self) -> None:
        """Drop all queries, those that read others first."""
        while names := self.sql("--csv", "SELECT name FROM system.queries").splitlines()[1:]:
            for name in names:
                harness.millrace("sql", f'DROP STREAM "{name}"', env={"MILLRACE_SOCKET": str(self.broker.socket)},
                                 check=False)

    def ask(self, question: str) -> Answer:
        text = (HERE / "queries" / f"{question}.sql").read_text()
        return [json.loads(line) for line in self.sql("--json", text).splitlines()]

    def pids(self) -> list[int]:
        return []  # broker_seconds counts the workers


class MillraceTasks(Millrace):
    """Runs a query of TASKS in at most so many tasks."""

    def __init__(self, broker: harness.Broker, topic: str, tasks: int) -> None:
        super().__init__(broker, topic)
        self.tasks = tasks

    def start(self, query: str) -> None:
        self.sql(f"CREATE TABLE {query} WITH (tasks = {self.tasks}) AS {TASKS[query][1]}")


class Flink(Side):
    """Runs the queries in a cluster inside of a JVM."""

    def __init__(self, broker: harness.Broker, libs: str, directory: pathlib.Path) -> None:
        self.jvm = Jvm(libs, directory, "FlinkSql", broker.bootstrap, str(directory / "checkpoints"))
        self.committed = 0.0

    def start(self, query: str) -> None:
        self.jvm.ask(f"start {HERE / 'queries' / 'flink' / query}.sql")

    def progress(self, events: int) -> tuple[int, bool]:
        records, state = self.jvm.ask("progress").split()
        if state not in ("INITIALIZING", "CREATED", "RUNNING", "FINISHED"):
            self.jvm.fail(state)
        if int(records) >= events and state == "RUNNING" and time.monotonic() > self.committed + COMMIT_S:
            self.jvm.ask("commit")
            self.committed = time.monotonic()
        return int(records), state == "FINISHED"

    def close(self) -> None:
        harness.kill(self.jvm.process)

    def pids(self) -> list[int]:
        return [self.jvm.process.pid]


class Spark(Side):
    """Answers the questions in a JVM."""

    def __init__(self, broker: harness.Broker, libs: str, directory: pathlib.Path) -> None:
        self.jvm = Jvm(libs, directory, "SparkSql", broker.bootstrap, "posts")

    def close(self) -> None:
        harness.kill(self.jvm.process)

    def ask(self, question: str) -> Answer:
        answer: Answer = json.loads(self.jvm.ask(f"{HERE / 'queries' / 'spark' / question}.sql"))
        return answer

    def pids(self) -> list[int]:
        return [self.jvm.process.pid]


class DuckDB(Side):
    """Answers the questions in this process, with a thread for each core."""

    def __init__(self, broker: harness.Broker, topic: str) -> None:
        self.file, self.database = broker.directory / "values.json", duck.duckdb.connect()
        with open(self.file, "wb") as file:
            subprocess.run([harness.MILLRACE, "consume", topic, "-b", broker.bootstrap, "--format", r"%v\n"],
                           stdout=file, check=True)

    def ask(self, question: str) -> Answer:
        result = self.database.execute((HERE / "queries" / "duckdb" / f"{question}.sql").read_text(), [str(self.file)])
        return [dict(zip([column[0] for column in result.description], row)) for row in result.fetchall()]

    def pids(self) -> list[int]:
        return [os.getpid()]


class Site:
    """A broker with the events or the posts of nexmark.c, and the sides that work with it."""

    def __init__(self, kind: str, count: int, rate: int, partitions: int) -> None:
        self.partitions = partitions
        self.events = count + partitions if kind == "events" else count
        self.broker = harness.Broker({"durability": "os", "log.retention.ms": -1})
        self.directory = self.broker.directory
        topic, lines = {"events": "nexmark", "posts": "posts"}[kind], self.directory / "lines"
        self.topic = topic
        with open(lines, "wb") as file:
            subprocess.run([harness.BUILD / "tests" / "bench" / "sql" / "nexmark", kind, str(count), "-p",
                            str(partitions), "-r", str(rate)], stdout=file, check=True)
        self.create(topic)
        harness.millrace("produce", topic, lines, "-J", "-q", "-X", "batch.size=65536", broker=self.broker,
                         timeout_s=DONE_S)
        lines.unlink()
        self.sides: list[Side] = []
        if harness.millrace("sql", "--help", check=False).returncode == 0:
            self.sides.append(Millrace(self.broker, topic))
        if kind == "events" and os.environ.get("FLINK_LIBS"):
            self.sides.append(Flink(self.broker, os.environ["FLINK_LIBS"], self.directory))
        if kind == "posts":
            self.sides.append(DuckDB(self.broker, topic))
        if kind == "posts" and os.environ.get("SPARK_LIBS"):
            self.sides.append(Spark(self.broker, os.environ["SPARK_LIBS"], self.directory))

    def __enter__(self) -> "Site":
        return self

    def __exit__(self, *_: object) -> None:
        for side in self.sides:
            side.close()
        self.broker.remove()

    def create(self, topic: str) -> None:
        harness.millrace("topics", "create", topic, "-p", str(self.partitions), broker=self.broker)

    def use(self, side: Side) -> tuple[float, float, float]:
        """Return the time, and the CPU seconds of the application and of the broker."""
        return time.monotonic(), sum(map(cpu_seconds, side.pids())), broker_seconds(self.broker.pid)


# ---- runs ----------------------------------------------------------------------------------------------------

def since(before: tuple[float, float, float], after: tuple[float, float, float], events: int) -> Run:
    return Run(events, *(late - early for early, late in zip(before, after)))


def run_stream(site: Site, side: Side, query: str) -> Run:
    """Run a continuous query over all events, the first tenth of which does not count."""
    end, skipped, before = time.monotonic() + DONE_S, 0, site.use(side)
    side.start(query)
    while True:
        records, done = side.progress(site.events)
        now = site.use(side)
        if done:
            side.stop()
            return since(before, now, site.events - skipped)
        if not skipped and records >= site.events // 10:
            skipped, before = records, now
        if time.monotonic() > end:
            sys.exit(f"{query} is not done after {DONE_S} s")
        time.sleep(POLL_S)


def plain(value: typing.Any) -> typing.Any:
    """Return times as ms, and all numbers in millionths: the sides round and write them differently."""
    if isinstance(value, str) and re.match(r"\d{4}-\d\d-\d\d[ T]\d\d:", value):
        return round(datetime.datetime.fromisoformat(value.rstrip("Z") + "+00:00").timestamp() * 1e9)
    return round(value * 1000000) if isinstance(value, (int, float)) else value


def results(site: Site, query: str) -> collections.Counter[str]:
    """Return the rows that a continuous query has written, and how often each is there."""
    rows: dict[typing.Any, typing.Any] = {}
    for number, line in enumerate(harness.millrace("consume", query, "--json", broker=site.broker).stdout.splitlines()):
        record = json.loads(line)
        rows[record["key"] if query in TABLES else number] = record["value"]
    found: collections.Counter[str] = collections.Counter()
    for value in rows.values():
        if value is not None:
            row = json.loads(value)
            found[json.dumps([(name, plain(row[name])) for name in COMPARED.get(query, sorted(row))])] += 1
    return found


def must_agree(query: str, sides: list[Side], found: list[typing.Any]) -> None:
    names = ", ".join(type(side).__name__ for side in sides)
    if not all(found):
        sys.exit(f"{query}: no results ({names})")
    if any(rows != found[0] for rows in found[1:]):
        lists = [sorted(rows.items()) if isinstance(rows, dict) else rows for rows in found]
        sys.exit(f"{query}: the results of {names} differ: {[len(rows) for rows in lists]} rows, first "
                 f"{next(pair for pair in itertools.zip_longest(*lists) if pair[0] != pair[-1])}")
    print(f"{query}: {len(found[0]):,} different rows, the same from {names}", file=sys.stderr)


def check_stream(site: Site, query: str) -> None:
    """Run a continuous query on all sides, and compare its results."""
    found = []
    for side in site.sides:
        site.create(query)
        run_stream(site, side, query)
        found.append(results(site, query))
        harness.millrace("topics", "delete", query, broker=site.broker)
    if query not in UNCOMPARED:
        must_agree(query, site.sides, found)


def measure_stream(site: Site, side: Side, query: str) -> Run:
    site.create(query)
    run = run_stream(site, side, query)
    harness.millrace("topics", "delete", query, broker=site.broker)
    return run


def measure_question(site: Site, side: Side, query: str) -> Run:
    pathlib.Path(f"/proc/{site.broker.pid}/clear_refs").write_text("5\n")  # reset VmHWM
    idle, before, most = site.broker.status_kib("VmRSS"), site.use(side), 0
    with concurrent.futures.ThreadPoolExecutor() as pool:
        asked = pool.submit(side.ask, query)
        while not concurrent.futures.wait([asked], timeout=0.05).done:
            most = max(most, workers_kib(site.broker.pid))
        asked.result()
    run = since(before, site.use(side), site.events)
    return run._replace(memory=(idle, site.broker.status_kib("VmHWM") + most))


def spread(values: list[float], digits: int) -> str:
    """Return the median, the least and the most."""
    middle, least, most = [f"{value:,.{digits}f}" for value in (statistics.median(values), min(values), max(values))]
    return f"{middle} [{least} - {most}]"


def compare(site: Site, query: str, rounds: int, measure: typing.Callable[[Site, Side, str], Run]) -> None:
    """Run a query on all sides in turns, and print the medians."""
    runs: list[list[Run]] = [[] for _ in site.sides]
    for number in range(rounds + 1):
        for side, row in zip(site.sides, runs):
            warm(WARM_MB)
            row.append(measure(site, side, query))
            print(query, number, type(side).__name__, row[-1], file=sys.stderr)
    for side, row in zip(site.sides, runs):
        rates = spread([run.events / (run.application + run.broker) for run in row[1:]], 0)
        seconds = spread([run.seconds for run in row[1:]], 1)
        idle, most = max((run.memory for run in row), key=lambda memory: memory[1])
        memory = f"{most / 1024:.0f} (+{(most - idle) / 1024:.0f})" if most else ""
        print(f"{query:10}{type(side).__name__:10}{rates:36}{seconds:24}{memory}", flush=True)


def compare_tasks(site: Site, query: str, rounds: int) -> None:
    """Run a query in one task and in several, in turns, and print the medians and their ratios."""
    sides = [MillraceTasks(site.broker, site.topic, tasks) for tasks in (1, site.partitions)]
    runs: list[list[Run]] = [[], []]
    for number in range(rounds + 1):
        found = []
        for side, row in zip(sides, runs):
            warm(WARM_MB)
            row.append(run_stream(site, side, query))
            if number == 0:
                found.append(results(site, query))
            harness.millrace("topics", "delete", query, broker=site.broker)
        if found:
            must_agree(query, list(sides), found)
    seconds = [[run.seconds * site.events / run.events for run in row[1:]] for row in runs]
    rates = [[run.events / run.broker for run in row[1:]] for row in runs]
    for side, own_rates, own_seconds in zip(sides, rates, seconds):
        print(f"{query:10}{f'{side.tasks} tasks':10}{spread(own_rates, 0):36}{spread(own_seconds, 2)}")
    print(f"{query:10}{statistics.median(seconds[1]) / statistics.median(seconds[0]):.2f} of the time, "
          f"{statistics.median(rates[0]) / statistics.median(rates[1]):.2f} of the CPU", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--queries", default=",".join([*STREAMS, *TASKS, *QUESTIONS]))
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--events", type=int, default=2000000)
    parser.add_argument("--posts", type=int, default=5000000)
    parser.add_argument("--partitions", type=int, default=4)
    parser.add_argument("--no-check", action="store_true", help="do not compare the results of the continuous queries")
    chosen = parser.parse_args()
    queries = chosen.queries.split(",")
    streams, questions = [[query for query in queries if query in names] for names in (STREAMS, QUESTIONS)]
    if streams and not chosen.no_check:
        with Site("events", CHECKED_EVENTS, CHECKED_RATE, chosen.partitions) as site:
            for query in streams:
                check_stream(site, query)
    print(f"{'':20}{'events or posts per CPU-second':36}{'seconds':24}MiB of the broker", flush=True)
    if streams:
        with Site("events", chosen.events, RATE, chosen.partitions) as site:
            for query in streams:
                compare(site, query, chosen.rounds, measure_stream)
    for query in filter(TASKS.__contains__, queries):
        kind = TASKS[query][0]
        with Site(kind, chosen.events if kind == "events" else chosen.posts, RATE, TASKS_PARTITIONS) as site:
            compare_tasks(site, query, chosen.rounds)
    if questions:
        with Site("posts", chosen.posts, RATE, chosen.partitions) as site:
            for query in questions:
                must_agree(query, site.sides, [side.ask(query) for side in site.sides])
                compare(site, query, chosen.rounds, measure_question)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""compare.py - the same stream-processing jobs in Millrace and in Kafka Streams, exactly once.

    MILLRACE_BUILD=build KAFKA_LIBS=LIBS tests/bench/compare/compare.py [--jobs filter,live] [--rounds 3] [--cluster]

LIBS is a directory with the jars of pom.xml; without it, only Millrace is measured. Millrace runs the plugins of this
directory, each in a worker process. Kafka Streams runs Streams.java with Apache Kafka as its broker. Its settings are
the defaults, except exactly-once processing.

`filter`, `join`, `sessions`, `count` and `trending` process JSON records that both brokers have stored. In each round,
Millrace runs the job, then Kafka Streams does. The first round warms up and does not count, but the program compares
its results. The figures are medians. CPU is user plus system time of the application (the worker process, or the JVM
with Kafka Streams) and of the broker. For Kafka Streams it is without the first tenth of the records, and without the
JVMs' JIT compilers: they use most of the CPU in the first minute, and none in a long run. All of Millrace's CPU counts,
because its committed progress lags too far to leave out a tenth. Memory is what the processes use at the end (PSS).

    live     the time from the acknowledgement of a record to its visible result, with 50,000 records per second; and
             the time until a consumer has the record itself, which shows the part of the client and of the machine
    restart  `count` with many keys: kills the process that has the state, starts it again, and takes the time from the
             kill to the next result
    keys     `count` with a tenth of the keys and with all of them, in Millrace only: CPU per record, once all keys are
             known
    state    `count` with state beyond memory (--large 50000000): a record for each key in random order, then a fifth as
             many with random keys. Memory is the peak (RSS). Then `restart` with this state
    pairs    a join of two streams of 300 records per second within a day, which takes --large 51840000 records. A
             like refers to a click of about a minute ago, but --old-percent of them to any earlier click

With --cluster, `millrace process run -b` takes the place of the Millrace broker: it runs the jobs over stored records
against the same Apache Kafka as Kafka Streams. There is one more job, `words`: a word count through an internal topic.
Its records are the lines and the words.

The defaults keep a run short. More records (--records 1000000) give steadier figures, and warm up the JVMs better.
"""

import argparse
import json
import os
import pathlib
import random
import statistics
import sys
import tempfile
import time
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "wire" / "lib"))
import harness
import timing
from sides import KafkaStreams, Millrace, Runner, Side, Use, cpu_seconds, memory_mib, peak_memory_mib, use

JOBS = ["filter", "join", "sessions", "count", "trending"]
CLUSTER_JOBS = [*JOBS, "words"]
PARTITIONS = 4
BATCH_SIZE = 65536
DONE_S = 6 * 3600
LARGE_POLL_S = 1      # asking more often would take as much CPU as the job
CLICKS_MS = 300000    # from the first to the last click
CLOSING_MS = 200000   # after the last click, a record in each partition closes all windows
CLICKS_OF_USER = 15
TAGS = 100000
WORDS_OF_LINE = 9
PAIRS_PER_S = 300
LIKE_AFTER_S = 60
SCATTER = 2654435761  # a prime, so multiplying by it permutes the numbers below a smaller modulus


# ---- records ---------------------------------------------------------------------------------------------

def write_records(directory: pathlib.Path, count: int) -> None:
    """Write files for `millrace produce --json-lines`: `clicks`, with values of about 200 bytes, and `users`."""
    chance = random.Random(1)
    words = "some words of a text that nothing reads except what looks for the end of this string " * 2
    users, start = max(1, count // CLICKS_OF_USER), int(time.time() * 1000) - CLOSING_MS - CLICKS_MS
    with open(directory / "clicks", "w", encoding="ascii") as file:
        for number in range(count):
            user, tag = chance.randrange(users), int(chance.random() ** 4 * TAGS)
            file.write(f'{{"key":"user{user}","timestamp":{start + number * CLICKS_MS // count},"value":'
                       f'{{"id":{number},"user":"user{user}","text":"#tag{tag} {words[:100 + number % 50]}",'
                       f'"price":{chance.randrange(100)},"lang":"en"}}}}\n')
        for partition in range(PARTITIONS):
            file.write(json.dumps({"key": "end", "partition": partition, "timestamp": start + CLICKS_MS + CLOSING_MS,
                                   "value": {"id": count, "user": "end", "text": "", "price": 0}}) + "\n")
    with open(directory / "users", "w", encoding="ascii") as file:
        for user in range(users):
            file.write(json.dumps({"key": f"user{user}", "timestamp": start - 1000,
                                   "value": {"name": f"user{user}", "country": f"C{user % 200}"}}) + "\n")


def write_lines(path: pathlib.Path, count: int) -> None:
    """Write lines of text; with their words they are `count` records."""
    chance = random.Random(3)
    with open(path, "w", encoding="ascii") as file:
        for number in range(count // (WORDS_OF_LINE + 1)):
            words = (f"word{int(chance.random() ** 4 * TAGS)}" for _ in range(WORDS_OF_LINE))
            file.write(json.dumps({"partition": number % PARTITIONS, "value": " ".join(words)}) + "\n")


def store(sides: list[Side], topic: str, path: pathlib.Path) -> None:
    for broker in {side.broker for side in sides}:
        harness.millrace("topics", "create", topic, "-p", str(PARTITIONS), broker=broker)
        harness.millrace("produce", topic, path, "-J", "-q", "-X", f"batch.size={BATCH_SIZE}", broker=broker,
                         timeout_s=DONE_S)


# ---- jobs over stored records ------------------------------------------------------------------------------

def results(side: Side, job: str, name: str) -> list[typing.Any]:
    """Return the records that a job has written, in the same order for both sides; of each key the last value."""
    lines = harness.millrace("consume", f"{name}-out", "-F", "%k %v\\n", broker=side.broker).stdout.splitlines()
    if job in ("count", "words"):
        return sorted(dict(line.split(b" ") for line in lines).items())
    if job != "trending":
        return sorted(lines)
    windows: dict[int, list[tuple[str, int]]] = {}
    for line in lines:
        key, _, value = line.partition(b" ")
        row = json.loads(value)
        if "tags" in row:
            windows[int(key)] = [(tag["tag"], tag["count"]) for tag in row["tags"]]
        else:
            windows.setdefault(row["window_end"], []).append((row["tag"], row["count"]))
    return sorted((end, sorted(tags)) for end, tags in windows.items())


class Run(typing.NamedTuple):
    cpu: Use     # microseconds per record
    memory: Use  # MiB


def run_job(side: Side, job: str, name: str, topic: str, skip: int, poll_s: float = 0) -> Run:
    """Run a job over all records of a topic. The first `skip` records do not count."""
    harness.millrace("topics", "create", f"{name}-out", "-p", str(PARTITIONS), broker=side.broker)
    before, cpu_before = 0, use(side, cpu_seconds)
    side.start(job, name, topic)
    end, done = time.monotonic() + DONE_S, False
    while not done:
        if time.monotonic() > end:
            raise harness.Failed(f"{name} is not done after {DONE_S} s")
        time.sleep(poll_s or side.poll_s)
        records, done = side.progress(name)
        cpu = use(side, cpu_seconds)
        if before < skip <= records and not done:
            before, cpu_before = records, cpu
    millions = (records - before) / 1e6
    return Run(Use((cpu.application - cpu_before.application) / millions, (cpu.broker - cpu_before.broker) / millions),
               use(side, memory_mib))


def median(runs: list[Run]) -> Run:
    return Run(*(Use(*(statistics.median(column) for column in zip(*rows))) for rows in zip(*runs)))


def compare_job(sides: list[Side], job: str, rounds: int, skip: int) -> None:
    """Run a job on both sides in turns, compare the results, and print the medians."""
    runs: list[list[Run]] = [[] for _ in sides]
    for number in range(rounds + 1):
        found = []
        for side, row in zip(sides, runs):
            name = f"{job}-{number}-{type(side).__name__}"
            row.append(run_job(side, job, name, "lines" if job == "words" else "clicks",
                               skip if isinstance(side, KafkaStreams) else 0))
            side.stop(name)
            if number == 0:
                found.append(results(side, job, name))
            harness.millrace("topics", "delete", f"{name}-out", broker=side.broker)
            print(name, row[-1], file=sys.stderr)
        if not all(found) or any(rows != found[0] for rows in found):
            sys.exit(f"{job}: the results differ: {len(found[0])} and {len(found[-1])} rows, first "
                     f"{next((pair for pair in zip(*found) if pair[0] != pair[-1]), 'none')}")
    medians = [median(row[1:]) for row in runs]
    for side, (cpu, memory) in zip(sides, medians):
        print(f"{job:10}{type(side).__name__:14}{1e6 / sum(cpu):12,.0f}{cpu.application:12.2f}{cpu.broker:8.2f}"
              f"{memory.application:12.1f}{memory.broker:8.1f}", flush=True)
    if len(sides) > 1:
        ours, theirs = medians[0].cpu, medians[1].cpu
        print(f"{job:10}{'ratio':14}{sum(theirs) / sum(ours):12.1f}{theirs.application / ours.application:12.1f}"
              f"{theirs.broker / ours.broker:8.1f}", flush=True)


# ---- other measurements --------------------------------------------------------------------------------------

def write_keys(path: pathlib.Path, keys: int, more: int) -> None:
    """Write a record for each key, and then records with random keys, except the first: `restart` counts on it."""
    chance = random.Random(2)
    with open(path, "w", encoding="ascii") as file:
        for number in range(keys + more):
            key = (number if number < keys else chance.randrange(keys // 100, keys)) * SCATTER % keys
            file.write(f'{{"key":"user{key}","value":{{"id":{number},"price":{number % 100}}}}}\n')


def live(sides: list[Side], _: argparse.Namespace, __: pathlib.Path) -> None:
    for side in sides:
        rate, *rows = timing.live(side, "live-0")
        (middle, most), (plain, plain_most) = [(statistics.median(row), statistics.quantiles(row, n=100)[98])
                                               for row in rows]
        print(f"live      {type(side).__name__:14}{middle:8.1f} ms from acknowledgement to result, 99 % within "
              f"{most:.1f} ms; to a consumer of the input {plain:.1f} ms, 99 % within {plain_most:.1f} ms; "
              f"{rate:,.0f} records per second", flush=True)


def restart(sides: list[Side], chosen: argparse.Namespace, directory: pathlib.Path) -> None:
    write_keys(directory / "keys", chosen.keys, 0)
    store(sides, "keys", directory / "keys")
    for side in sides:
        run_job(side, "count", "restart", "keys", 0)
        print(f"restart   {type(side).__name__:14}{timing.restart_ms(side, 'restart', 'keys'):8.0f} ms from kill -9 to "
              f"the next result, with {chosen.keys:,} keys", flush=True)
        side.stop("restart")


def keys(sides: list[Side], chosen: argparse.Namespace, directory: pathlib.Path) -> None:
    costs: dict[int, list[float]] = {chosen.keys // 10: [], chosen.keys: []}
    for count in costs:
        write_keys(directory / "keys", count, chosen.records)
        store(sides[:1], f"keys-{count}", directory / "keys")
    for number in range(chosen.rounds):
        for count, row in costs.items():
            row.append(sum(run_job(sides[0], "count", f"keys-{count}-{number}", f"keys-{count}", count).cpu))
            sides[0].stop(f"keys-{count}-{number}")
    few, many = [float(statistics.median(row)) for row in costs.values()]
    print(f"keys      {type(sides[0]).__name__:14}{few:8.2f} us per record with {chosen.keys // 10:,} keys, {many:.2f} "
          f"with {chosen.keys:,}: {many / few:.2f} times as much", flush=True)


def run_large(sides: list[Side], job: str, name: str, topic: str) -> None:
    """Run a job with large state on both sides, compare the numbers of results, and print the figures."""
    costs, counts = [], []
    for side in sides:
        cpu = run_job(side, job, name, topic, 0, LARGE_POLL_S).cpu
        memory = use(side, peak_memory_mib)
        costs.append(sum(cpu))
        print(f"{name:10}{type(side).__name__:14}{1e6 / sum(cpu):12,.0f}{cpu.application:12.2f}{cpu.broker:8.2f}"
              f"{memory.application:12.1f}{memory.broker:8.1f}", flush=True)
        if job == "count":
            print(f"{name:10}{type(side).__name__:14}{timing.restart_ms(side, name, topic):8.0f} ms from kill -9 to "
                  "the next result", flush=True)
        side.stop(name)
        if job == "pairs":
            counts.append(len(harness.millrace("consume", f"{name}-out", "-F", ".", broker=side.broker,
                                               timeout_s=DONE_S).stdout))
    if len(set(counts)) > 1 or 0 in counts:
        sys.exit(f"{name}: the numbers of results are {counts}")
    if len(sides) > 1:
        print(f"{name:10}{'ratio':14}{costs[1] / costs[0]:12.1f}", flush=True)


def state(sides: list[Side], chosen: argparse.Namespace, directory: pathlib.Path) -> None:
    write_keys(directory / "keys", chosen.large, chosen.large // 5)
    store(sides, "many-keys", directory / "keys")
    (directory / "keys").unlink()
    run_large(sides, "count", "state", "many-keys")


def pairs(sides: list[Side], chosen: argparse.Namespace, directory: pathlib.Path) -> None:
    def click_of(like: int) -> int:
        if chance.random() * 100 < chosen.old_percent:
            return chance.randrange(like + 1)
        return max(0, like - int(chance.expovariate(1 / (LIKE_AFTER_S * PAIRS_PER_S))))

    chance, count = random.Random(4), chosen.large // 2
    start = int(time.time() * 1000) - count * 1000 // PAIRS_PER_S
    for topic in ("liked", "likes"):
        with open(directory / topic, "w", encoding="ascii") as file:
            for number in range(count):
                key = (click_of(number) if topic == "likes" else number) * SCATTER % count
                file.write(f'{{"key":"post{key}","timestamp":{start + number * 1000 // PAIRS_PER_S},"value":'
                           f'{{"id":{number},"user":"user{number % 9973}","price":{number % 100}}}}}\n')
        store(sides, topic, directory / topic)
        (directory / topic).unlink()
    run_large(sides, "pairs", "pairs", "liked")


OTHERS = {"live": live, "restart": restart, "keys": keys, "state": state, "pairs": pairs}
LARGE_JOBS = ["state", "pairs"]  # only on request


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--jobs")
    parser.add_argument("--cluster", action="store_true")
    parser.add_argument("--rounds", type=int, default=2)
    parser.add_argument("--records", type=int, default=300000)
    parser.add_argument("--keys", type=int, default=1000000)
    parser.add_argument("--large", type=int, default=10000000)
    parser.add_argument("--old-percent", type=float, default=5)
    chosen = parser.parse_args()
    known = CLUSTER_JOBS if chosen.cluster else [*JOBS, *OTHERS]
    jobs = chosen.jobs.split(",") if chosen.jobs else [job for job in known if job not in LARGE_JOBS]
    if not set(jobs) <= set(known):
        parser.error(f"the jobs are {', '.join(known)}")
    if chosen.cluster and not os.environ.get("KAFKA_LIBS"):
        parser.error("--cluster needs KAFKA_LIBS")
    with tempfile.TemporaryDirectory(prefix="compare-") as name:
        directory = pathlib.Path(name)
        sides: list[Side] = []
        if os.environ.get("KAFKA_LIBS"):
            sides.append(KafkaStreams(os.environ["KAFKA_LIBS"], directory))
        sides.insert(0, Runner(sides[0].broker, directory) if chosen.cluster else Millrace())
        write_records(directory, chosen.records)
        store(sides, "clicks", directory / "clicks")
        store(sides, "users", directory / "users")
        if "words" in jobs:
            write_lines(directory / "lines", chosen.records)
            store(sides, "lines", directory / "lines")
        print(f"{'':24}{'records per':>12}{'CPU-us per record:':>20}{'memory in MiB:':>20}\n"
              f"{'':24}{'CPU-second':>12}{'application, broker':>20}{'application, broker':>20}")
        for job in jobs:
            if job in OTHERS:
                OTHERS[job](sides, chosen, directory)
            else:
                compare_job(sides, job, chosen.rounds, chosen.records // 10)


if __name__ == "__main__":
    main()

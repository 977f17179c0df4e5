#!/usr/bin/env python3
"""brokers.py - Millrace and Apache Kafka in turns under the same load; prints a Markdown table.

    MILLRACE_BUILD=build KAFKA_LIBS=LIBS tests/bench/compare/brokers.py [--parts durability,latency] [--full]

LIBS is a directory with the jars of pom.xml; without it, only Millrace is measured. README.md describes the method.
Both brokers keep their data in TMPDIR. The exit code is 1 if a measurement or a check has failed.

    durability    produce, consume and small requests, with three pairs of durability settings
    tls           produce and consume over TLS 1.3, with `millrace bench` and with librdkafka as the client
    latency       from produce to consume at a fixed rate, with 24 partitions and 50 producers
    housekeeping  the same while segments of 1 MiB are rolled, compacted and deleted
    floor         a loop that only moves the bytes, and one that only sleeps: the limits of the machine
    scale         CPU per record with ten times the bytes, partitions and connections
    jobs          compare.py: processing jobs beside Kafka Streams

All parts together take about five minutes. --full takes the sizes in brackets, over two hours and 25 GB of disk.
"""

import argparse
import contextlib
import json
import os
import pathlib
import statistics
import subprocess
import sys
import time
import types
import typing

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent), str(HERE.parents[1] / "wire" / "lib")]
import broker as setup
import floor
import harness
import sides

# option: (short run, --full, help)
SIZES = {
    "rounds": (3, 5, "rounds of durability, tls, floor and jobs"),
    "mb": (128, 1000, "MB that a round writes"),
    "small_s": (1, 5, "seconds of small requests in a round"),
    "warm_up_s": (10, 60, "seconds of load before the first measurement"),
    "latency_s": (10, 900, "seconds of each run of latency and housekeeping"),
    "rate": (10000, 10000, "records per second in these runs"),
    "batch": (5, 1, "records per request in these runs"),
    "scale_rounds": (1, 3, "rounds of scale"),
    "scale_mb": (1000, 10000, "MB in the larger topic"),
    "scale_partitions": (1000, 10000, "the larger number of partitions"),
    "scale_connections": (5000, 5000, "the larger number of connections"),
    "job_records": (100000, 1000000, "records of each processing job"),
}
# title: (topic settings of Millrace, of Kafka)
DURABILITIES: dict[str, tuple[list[str], list[str]]] = {
    "no flush": (["durability=os"], []),
    "flush": (["durability=fsync"], ["flush.messages=1"]),
    "defaults": ([], []),
}
DELETE_AT_ONCE = {"log.segment.delete.delay.ms": 0}
FREQUENT_CHECKS = {"log.retention.check.interval.ms": 1000, "log.cleaner.backoff.ms": 1000,
                   "log.initial.task.delay.ms": 0}
HOUSEKEEPING = ["cleanup.policy=compact,delete", "segment.bytes=1048576", "retention.bytes=2097152",
                "min.cleanable.dirty.ratio=0.1"]
HOUSEKEEPING_WARM_UP_S = 10  # until each partition has reached retention.bytes
INTERVALS = 10
OVERLOADED_MS = 100  # a higher median is the length of a growing queue, and no latency
PARTITIONS_AT_ONCE = 5000  # Kafka refuses to create 10,000 in one request
TIMEOUT_S = 300

Result = dict[str, typing.Any]  # the JSON of `millrace bench`
Figures = dict[str, float]      # by the title of the row; more is better if it ends with "/s"


class Side:
    """A broker under test."""

    def __init__(self, name: str, broker: typing.Any) -> None:
        self.name, self.broker = name, broker

    def durability(self, title: str) -> list[str]:
        ours, theirs = DURABILITIES[title]
        return ours if self.name == "Millrace" else theirs

    def command(self, *words: object, timeout_s: int = 3 * TIMEOUT_S) -> bytes:
        """Run a command of `millrace` with this broker, and return its output."""
        done = harness.millrace(*map(str, words), "--timeout", str(TIMEOUT_S), broker=self.broker, timeout_s=timeout_s)
        return bytes(done.stdout)

    @contextlib.contextmanager
    def topic(self, partitions: int, configs: list[str]) -> typing.Iterator[str]:
        """Create a topic, and delete it at the end."""
        name = harness.unique("compare")
        self.command("topics", "create", name, "-p", min(partitions, PARTITIONS_AT_ONCE),
                     *(f"--config={config}" for config in configs))
        try:
            for reached in range(PARTITIONS_AT_ONCE, partitions, PARTITIONS_AT_ONCE):
                self.command("topics", "alter", name, "-p", min(partitions, reached + PARTITIONS_AT_ONCE))
            yield name
        finally:
            self.command("topics", "delete", name)

    def remaining_cpu(self) -> float:
        """Wait until the broker uses less than a tenth of a core, at most 10 s, and return its CPU time until then."""
        first = last = sides.cpu_seconds(self.broker.pid)
        for _ in range(100):
            time.sleep(0.1)
            now = sides.cpu_seconds(self.broker.pid)
            if now - last < 0.01:
                break
            last = now
        return float(last - first)

    def bench(self, topic: str, words: str, seconds: int = 0) -> Result:
        """Run `millrace bench`. Adds `us` per record and `s_per_gb`: the broker's CPU without the share of a JVM's
        compilers, and with the work that it does right after producers have ended."""
        def cpu() -> tuple[float, float]:
            return sides.cpu_seconds(self.broker.pid), time.clock_gettime(~self.broker.pid << 3 | 2)
        before = cpu()
        result: Result = json.loads(self.command("bench", *words.split(), "-t", topic, "--json", "--broker-pid",
                                                 self.broker.pid, timeout_s=seconds + 3 * TIMEOUT_S))
        own, whole = (now - then for now, then in zip(cpu(), before))
        used = result["broker_cpu"]["seconds"] * (min(1, own / whole) if own > 0 else 1)
        used += self.remaining_cpu() if result["produced"] else 0
        traffic = result["produced"] or result["consumed"]
        return result | {"us": used / traffic["records"] * 1e6, "s_per_gb": used / traffic["bytes"] * 1e9}

    def verify(self, topic: str, *runs: Result) -> None:
        """Check that the topic has exactly the records that the runs have produced."""
        found = self.bench(topic, "consume --verify")["consumed"]
        records, checksum = (sum(run["produced"][name] for run in runs) for name in ("records", "checksum"))
        if (found["records"], found["checksum"]) != (records, checksum % 2 ** 32):
            raise harness.Failed(f"{records} records with checksum {checksum % 2 ** 32} were produced, but: {found}")


def settle(megabytes: int) -> None:
    """Write back the data of earlier runs, and warm the memory that the next one will use."""
    os.sync()
    half_of_memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") >> 21
    setup.warm(min(256 + megabytes * 3 // 2, half_of_memory))


class Table:
    """The figures of all rounds."""

    def __init__(self, names: list[str]) -> None:
        self.names = names
        self.rows: dict[str, dict[str, list[float]]] = {}
        self.floors: dict[str, list[float]] = {}
        self.failures: list[str] = []

    def measure(self, title: str, pair: list[Side], rounds: int, measure: typing.Callable[[Side], Figures]) -> None:
        """Measure the sides in turns, in the order A B, B A, A B. Record a failure, and continue."""
        for number in range(rounds):
            for side in pair[::-1] if number % 2 else pair:
                try:
                    figures = measure(side)
                except harness.Failed as problem:
                    self.failures.append(f"{title}, {side.name}: {' '.join(str(problem).splitlines()[:2])}")
                    print(f"{title}, {side.name}: {problem}", file=sys.stderr, flush=True)
                    continue
                for row, value in figures.items():
                    self.rows.setdefault(f"{title}: {row}", {}).setdefault(side.name, []).append(value)
                print(f"{title}, {side.name}:", *map(number_text, figures.values()), file=sys.stderr, flush=True)

    def print(self) -> None:
        heads = ["median [least - most]", *self.names, *["Millrace's lead"] * (len(self.names) - 1)]
        print("| " + " | ".join(heads) + " |\n|---|" + "--:|" * (len(heads) - 1))
        for title, row in self.rows.items():
            cells = [cell_text(row.get(name, [])) for name in self.names]
            if len(self.names) == 2:
                cells.append(lead_text(title, *(row.get(name, []) for name in self.names)))
            print(f"| {title} | " + " | ".join(cells) + " |")
        if self.floors:
            print("\n| median [least - most] | the machine alone |\n|---|--:|")
        for title, values in self.floors.items():
            print(f"| {title} | {cell_text(values)} |")
        for failure in self.failures:
            print(f"\nFailed: {failure}")


def number_text(value: float) -> str:
    return f"{float(f'{value:.3g}'):,.0f}" if value >= 100 else f"{value:#.3g}".rstrip(".")


def cell_text(values: list[float]) -> str:
    if not values:
        return "failed"
    spread = f" [{number_text(min(values))} - {number_text(max(values))}]" if len(values) > 1 else ""
    return number_text(statistics.median(values)) + spread


def lead_text(title: str, ours: list[float], theirs: list[float]) -> str:
    """Return how many times better Millrace is; in bold if it is worse."""
    if not ours or not theirs or title.endswith(("growth", "%")):
        return ""
    ratio = statistics.median(theirs) / statistics.median(ours)
    lead = 1 / ratio if title.endswith("/s") else ratio
    return f"{lead:.1f} ×" if lead >= 1 else f"**{lead:.2f} ×**"


@contextlib.contextmanager
def brokers(chosen: argparse.Namespace, settings: dict[str, int],
            tls: typing.Any = None) -> typing.Iterator[list[Side]]:
    """Start the brokers, warm them up with large and small requests, and remove them at the end."""
    with contextlib.ExitStack() as stack:
        pair = [Side("Millrace", setup.millrace("acks", tls, settings))]
        stack.callback(pair[0].broker.remove)
        if chosen.kafka:
            pair.append(Side("Apache Kafka", setup.Kafka(chosen.kafka, tls=tls, settings=settings)))
            stack.callback(pair[1].broker.remove)
        for side in pair:
            with side.topic(4, side.durability("no flush")) as topic:
                side.bench(topic, f"both --bytes {chosen.mb * 10 ** 6}")
                seconds = chosen.warm_up_s if side.name != "Millrace" else 1  # it has no compiler to warm up
                side.bench(topic, f"both -s 100 --batch-size 0 --connections 16 -d {seconds}", seconds)
        yield pair


# ---- the parts -------------------------------------------------------------------------------------------------

def throughput(side: Side, chosen: argparse.Namespace, durability: str) -> Figures:
    with side.topic(1, side.durability(durability)) as topic:
        settle(chosen.mb)
        produced = side.bench(topic, f"--bytes {chosen.mb * 10 ** 6} --verify")
        consumed = side.bench(topic, "consume")
        side.verify(topic, produced)
    with side.topic(16, side.durability(durability)) as topic:
        settle(0)
        small = side.bench(topic, f"-s 100 --batch-size 0 --connections 16 -d {chosen.small_s} --verify")
        side.verify(topic, small)
    return {"produce, CPU-s per GB": produced["s_per_gb"], "produce, MB/s": produced["produced"]["mb_per_s"],
            "consume, CPU-s per GB": consumed["s_per_gb"], "consume, MB/s": consumed["consumed"]["mb_per_s"],
            "small requests, CPU-µs each": small["us"], "small requests/s": small["produced"]["records_per_s"]}


def bench_over_tls(side: Side, tls: typing.Any, megabytes: int) -> Figures:
    address = f"{side.broker.host}:{side.broker.tls_port}"
    secure = Side(side.name, types.SimpleNamespace(bootstrap=address, pid=side.broker.pid))
    properties = " ".join(f"-X {setting}" for setting in tls.client_settings)
    with side.topic(1, side.durability("no flush")) as topic:
        settle(megabytes)
        produced = secure.bench(topic, f"--bytes {megabytes * 10 ** 6} --verify {properties}")
        consumed = secure.bench(topic, f"consume {properties}")
        side.verify(topic, produced)
    return {"produce, CPU-s per GB": produced["s_per_gb"], "produce, MB/s": produced["produced"]["mb_per_s"],
            "consume, CPU-s per GB": consumed["s_per_gb"], "consume, MB/s": consumed["consumed"]["mb_per_s"]}


def librdkafka_over_tls(side: Side, tls: typing.Any, megabytes: int) -> Figures:
    address, count, figures = f"{side.broker.host}:{side.broker.tls_port}", megabytes * 1000, {}
    with side.topic(1, side.durability("no flush")) as topic:
        for mode, words in (("produce", [count, 1000, 65536, 64, 5, 1]), ("consume", [1, count])):
            settle(megabytes)
            before = sides.cpu_seconds(side.broker.pid)
            records, size, seconds = setup.client(mode, address, topic, *words, *tls.client_settings)
            figures[f"{mode}, CPU-s per GB"] = (sides.cpu_seconds(side.broker.pid) - before) / size * 1e9
            figures[f"{mode}, MB/s"] = size / seconds / 1e6
            stored = side.bench(topic, "consume --verify")["consumed"]["records"]
            if not records == stored == count:
                raise harness.Failed(f"{mode}: {records} of {count} records, and {stored} in the topic")
    return figures


def check_housekeeping(side: Side, topic: str) -> None:
    """Check that retention and compaction have removed records."""
    side.command("topics", "alter", topic, "--set", "retention.bytes=-1")
    time.sleep(1)  # for a deletion that has begun
    left = side.bench(topic, "consume --verify")["consumed"]["records"]
    partitions = json.loads(side.command("topics", "describe", topic, "--json"))["topics"][0]["partitions"]
    if not any(partition["earliest"] for partition in partitions):
        raise harness.Failed("retention has deleted nothing; the run is too short for its rate")
    if left >= sum(partition["latest"] - partition["earliest"] for partition in partitions):
        raise harness.Failed("compaction has removed nothing; the run is too short for its rate")


def latency(side: Side, chosen: argparse.Namespace, durability: str, housekeeping: bool) -> Figures:
    warm_up_s = HOUSEKEEPING_WARM_UP_S if housekeeping else max(1, chosen.warm_up_s // 4)
    interval_s = max(1, chosen.latency_s // INTERVALS)
    batch_size = 61 + chosen.batch * 1019  # the header, and records of at most this size
    with side.topic(24, side.durability(durability) + (HOUSEKEEPING if housekeeping else [])) as topic:
        settle(chosen.rate * (warm_up_s + chosen.latency_s) // 1000)
        before = floor.processor_times()
        result = side.bench(topic, f"both -r {chosen.rate} --batch-size {batch_size} --connections 50 --verify "
                                   f"--warm-up {warm_up_s} -d {chosen.latency_s} --interval {interval_s}"
                                   + (" --keys 5000" if housekeeping else ""), warm_up_s + chosen.latency_s)
        stolen, total = (now - then for now, then in zip(floor.processor_times(), before))
        if housekeeping:
            check_housekeeping(side, topic)
    if result["end_to_end_ms"]["p50"] > OVERLOADED_MS:
        raise harness.Failed(f"overloaded, with a median of {result['end_to_end_ms']['p50']:.0f} ms; lower --rate or "
                             "raise --batch")
    tails = [one["end_to_end_ms"]["p99.9"] for one in result["intervals"]
             if one["end_to_end_ms"] and one["seconds"] > interval_s / 2]
    print(f"p99.9 of each {interval_s} s, in ms:", *map(number_text, tails), file=sys.stderr)
    figures = {f"{name}, ms": result["end_to_end_ms"][name] for name in ("p50", "p99", "p99.9")}
    figures["time taken by the host, %"] = 100 * stolen / total
    if housekeeping and len(tails) > 1:
        half = len(tails) // 2
        figures[f"p99.9 of the worst {interval_s} s, ms"] = max(tails)
        figures["p99.9 from the first half to the second, growth"] = (statistics.median(tails[half:])
                                                                      / statistics.median(tails[:half]))
    return figures


def cost_with_bytes(side: Side, megabytes: int, _: int) -> Figures:
    with side.topic(1, side.durability("no flush")) as topic:
        settle(megabytes)
        produced = side.bench(topic, f"--bytes {megabytes * 10 ** 6} --verify")
        consumed = side.bench(topic, "consume")
        side.verify(topic, produced)
    return {"produce": produced["us"], "consume": consumed["us"]}


def cost_with_partitions(side: Side, partitions: int, most: int) -> Figures:
    """Write the same bytes whatever the number of partitions, after one record to each has opened its files."""
    size = max(8 * most, 8000) * 16384
    with side.topic(partitions, side.durability("no flush")) as topic:
        first = side.bench(topic, f"--batch-size 0 -n {partitions} --verify")
        settle(size >> 20)
        produced = side.bench(topic, f"--batch-size 16384 --connections 4 --bytes {size} --verify")
        consumed = side.bench(topic, "consume")
        side.verify(topic, first, produced)
    return {"produce": produced["us"], "consume": consumed["us"]}


def cost_with_connections(side: Side, connections: int, most: int) -> Figures:
    with side.topic(24, side.durability("no flush")) as topic:
        settle(0)
        produced = side.bench(topic, f"-s 100 --batch-size 0 --in-flight 1 --connections {connections} "
                                     f"-n {10 * most} --verify")
        side.verify(topic, produced)
    return {"produce": produced["us"]}


def growth(side: Side, cost: typing.Callable[[Side, int, int], Figures], most: int) -> Figures:
    few, many = cost(side, most // 10, most), cost(side, most, most)
    return {title: value for mode in many for title, value in ((f"{mode}, CPU-µs per record", many[mode]),
                                                               (f"{mode}, growth", many[mode] / few[mode]))}


def run_floor(chosen: argparse.Namespace, table: Table, tls: typing.Any) -> None:
    for _ in range(chosen.rounds):
        for title, measure in (("no flush", lambda: floor.throughput(chosen.mb, None)),
                               ("TLS", lambda: floor.throughput(chosen.mb, tls)), ("waking late", floor.lateness)):
            settle(chosen.mb)
            for row, value in measure().items():
                table.floors.setdefault(f"{title}: {row}", []).append(value)


def run_loads(chosen: argparse.Namespace, table: Table) -> None:
    """Run the parts that share one pair of brokers."""
    tls = setup.Tls("TLS_AES_256_GCM_SHA384") if {"tls", "floor"} & set(chosen.parts) else None
    secure = "tls" in chosen.parts
    with brokers(chosen, DELETE_AT_ONCE | FREQUENT_CHECKS, tls) as pair:
        for title in DURABILITIES if "durability" in chosen.parts else ():
            table.measure(title, pair, chosen.rounds, lambda side: throughput(side, chosen, title))
        for title, load in (("TLS", bench_over_tls), ("TLS, librdkafka", librdkafka_over_tls)) if secure else ():
            for side in pair:
                load(side, tls, chosen.mb)  # to warm up
            table.measure(title, pair, chosen.rounds, lambda side: load(side, tls, chosen.mb))
        if "floor" in chosen.parts:
            run_floor(chosen, table, tls)
        for title in ("no flush", "defaults") if "latency" in chosen.parts else ():
            table.measure(f"latency, {title}", pair, 1, lambda side: latency(side, chosen, title, False))
        if "housekeeping" in chosen.parts:
            table.measure("housekeeping, no flush", pair, 1, lambda side: latency(side, chosen, "no flush", True))


def run_scale(chosen: argparse.Namespace, table: Table) -> None:
    """Run with new brokers, because frequent checks of thousands of partitions would cost CPU."""
    with brokers(chosen, DELETE_AT_ONCE) as pair:
        for unit, cost, most in (("MB", cost_with_bytes, chosen.scale_mb),
                                 ("connections", cost_with_connections, chosen.scale_connections),
                                 ("partitions", cost_with_partitions, chosen.scale_partitions)):
            table.measure(f"{most:,} {unit} against {most // 10:,}", pair, chosen.scale_rounds,
                          lambda side: growth(side, cost, most))


def run_jobs(chosen: argparse.Namespace) -> bool:
    """Run compare.py, whose output follows the table. Returns whether it has succeeded."""
    words = ["--rounds", str(chosen.rounds)] if chosen.full else ["--jobs", "filter", "--rounds", "1"]
    print("\n```", flush=True)
    code = subprocess.call([sys.executable, str(HERE / "compare.py"), "--records", str(chosen.job_records), *words])
    print("```")
    return code == 0


def read_options() -> argparse.Namespace:
    parts = ["durability", "tls", "latency", "housekeeping", "floor", "scale", "jobs"]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", type=lambda text: text.split(","), default=parts, help="default: all")
    parser.add_argument("--full", action="store_true", help="take the sizes in brackets, and run all jobs")
    for name, (short, full, text) in SIZES.items():
        parser.add_argument("--" + name.replace("_", "-"), type=int, metavar="N", help=f"{text}: {short} [{full}]")
    chosen = parser.parse_args()
    if not set(chosen.parts) <= set(parts):
        parser.error(f"the parts are {', '.join(parts)}")
    for name, sizes in SIZES.items():
        least = 10 if name in ("scale_mb", "scale_partitions", "scale_connections") else 1
        if getattr(chosen, name) is None:
            setattr(chosen, name, sizes[chosen.full])
        elif getattr(chosen, name) < least:
            parser.error(f"--{name.replace('_', '-')} must be at least {least}")
    if "tls" in chosen.parts and not setup.CLIENT.exists():
        parser.error(f"{setup.CLIENT} is missing; build it with `ninja all benches`")
    chosen.kafka = os.environ.get("KAFKA_LIBS")
    return chosen


def main() -> None:
    chosen = read_options()
    table = Table(["Millrace", "Apache Kafka"] if chosen.kafka else ["Millrace"])
    try:
        if set(chosen.parts) - {"scale", "jobs"}:
            run_loads(chosen, table)
        if "scale" in chosen.parts:
            run_scale(chosen, table)
    finally:
        if table.rows or table.floors or table.failures:
            table.print()
    jobs_failed = "jobs" in chosen.parts and not run_jobs(chosen)
    sys.exit(1 if table.failures or jobs_failed else 0)


if __name__ == "__main__":
    main()

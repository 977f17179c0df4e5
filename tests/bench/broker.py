#!/usr/bin/env python3
"""broker.py - CPU of the broker's process for produce and consume, Millrace and Apache Kafka in turns.

    MILLRACE_BUILD=build tests/bench/broker.py [--kafka LIBS-DIR] [--rounds 5] [--mb 512] [--tls]
    MILLRACE_BUILD=build tests/bench/broker.py [--kafka LIBS-DIR] [--rounds 5] --handshakes 5000

LIBS-DIR holds Apache Kafka's jars (mvn dependency:copy-dependencies of org.apache.kafka:kafka_2.13 and
kafka-tools). Both brokers run at a time, idle while the other is measured; each round measures A, then B;
the first round warms memory and JIT and is thrown away. CPU is user plus system time of the broker's
process (/proc/PID/stat); durability=os on our side, which is Kafka's default promise. Figures are medians.

--tls: the clients use TLS 1.3. Both brokers have the same certificate (P-256) and the same cipher suite.
--handshakes COUNT: instead of the above, the response time of a client without TLS, which writes single records,
before and while others make COUNT connections with TLS (bench_handshakes.c).
"""

import argparse
import contextlib
import mmap
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "wire" / "lib"))
import certificates
import harness
import probe

WARM_MB = 2048
CLIENT = harness.BUILD / "tests" / "bench" / "bench_client"
HANDSHAKES = harness.BUILD / "tests" / "bench" / "bench_handshakes"
PARALLEL_HANDSHAKES = 8
KAFKA_PROPERTIES = """process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=127.0.0.1:{controller}
listeners={listeners},CONTROLLER://127.0.0.1:{controller}
advertised.listeners={listeners},CONTROLLER://127.0.0.1:{controller}
inter.broker.listener.name=PLAINTEXT
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL
log.dirs={data}
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
group.initial.rebalance.delay.ms=0
"""


class Tls:
    """A certificate for 127.0.0.1, and the settings of brokers and clients that use it."""

    def __init__(self, cipher: str) -> None:
        self._place = certificates.Place()
        self.certificate = self._place / "ca.pem"
        self.broker_settings = {"ssl.keystore.type": "PEM", "ssl.keystore.location": self._place / "broker.pem",
                                "ssl.enabled.protocols": "TLSv1.3", "ssl.cipher.suites": cipher}
        self.client_settings = ["security.protocol=ssl", f"ssl.ca.location={self.certificate}"]


def listeners(port: int, tls_port: int | None) -> str:
    """Return the value of the key `listeners`."""
    return f"PLAINTEXT://127.0.0.1:{port}" + (f",SSL://127.0.0.1:{tls_port}" if tls_port else "")


class Kafka:
    """Apache Kafka, one KRaft node. With `tls` it also listens on tls_port."""

    def __init__(self, libs, options=("-Xms1G", "-Xmx1G"), tls: Tls | None = None, settings: dict | None = None):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="bench-kafka-"))
        self.host, self.port, controller = "127.0.0.1", harness.free_port(), harness.free_port()
        properties = self.directory / "server.properties"
        self.tls_port = harness.free_port() if tls else None
        more = (settings or {}) | (tls.broker_settings if tls else {})
        lines = [f"{key}={value}\n" for key, value in more.items()]
        properties.write_text(KAFKA_PROPERTIES.format(listeners=listeners(self.port, self.tls_port),
                                                      controller=controller, data=self.directory / "data")
                              + "".join(lines))
        path = f"{pathlib.Path(libs).resolve()}/*"
        tool = ["java", "-cp", path, "kafka.tools.StorageTool"]
        cluster = harness.run([*tool, "random-uuid"]).stdout.decode().split()[-1]
        harness.run([*tool, "format", "--standalone", "-t", cluster, "-c", properties])
        self.log = open(self.directory / "log", "wb")
        self.process = harness.spawn(["java", *options, "-XX:+UseG1GC", "-cp", path, "kafka.Kafka", properties],
                                     stdout=self.log, stderr=self.log, stdin=subprocess.DEVNULL)
        harness.wait_until(self._answers, 60, "Apache Kafka's first answer")

    def _answers(self):
        try:
            return harness.api_versions(self.host, self.port)
        except OSError:
            return None

    bootstrap = harness.Broker.bootstrap
    cpu_seconds = harness.Broker.cpu_seconds
    status_kib = harness.Broker.status_kib

    @property
    def pid(self):
        return self.process.pid

    def remove(self):
        harness.kill(self.process)
        shutil.rmtree(self.directory, ignore_errors=True)


def millrace(durability: str, tls: Tls | None, more: dict | None = None) -> harness.Broker:
    """Start Millrace. With `tls` it also listens on tls_port."""
    port, tls_port = harness.free_port(), harness.free_port() if tls else None
    settings = {"durability": durability, "listeners": listeners(port, tls_port)} | (more or {})
    broker = harness.Broker(settings | (tls.broker_settings if tls else {}), port=port)
    broker.tls_port = tls_port
    return broker


def client(*words):
    out = harness.run([CLIENT, *words], timeout_s=900).stdout.split()
    return int(out[0]), int(out[1]), float(out[2])


def warm(megabytes):
    """Touch memory and give it back. Where a balloon takes free pages from the guest the first touch of a page
    costs more than everything a broker does; it would be charged to whoever is measured first. The kernel takes small
    pages and the large folios of its page cache from different free blocks, so both sizes are touched."""
    for advice in (mmap.MADV_NOHUGEPAGE, mmap.MADV_HUGEPAGE):
        with mmap.mmap(-1, megabytes << 20, flags=mmap.MAP_PRIVATE) as memory:
            with contextlib.suppress(OSError):  # a kernel without huge pages
                memory.madvise(advice)
            for at in range(0, megabytes << 20, 4096):
                memory[at] = 1


def measured(broker, *words):
    """(records, bytes, wall seconds, CPU seconds of the broker)"""
    warm(WARM_MB)
    before = broker.cpu_seconds()
    result = client(*words)
    return (*result, broker.cpu_seconds() - before)


@contextlib.contextmanager
def new_topic(broker: "harness.Broker | Kafka") -> typing.Iterator[str]:
    """Create a topic, and delete it at the end."""
    topic = harness.unique("bench")
    harness.run([harness.MILLRACE, "topics", "create", topic, "--partitions", "1", "-b", broker.bootstrap])
    yield topic
    harness.run([harness.MILLRACE, "topics", "delete", topic, "-b", broker.bootstrap], check=False)


def one_round(broker, megabytes, small, tls: Tls | None):
    b, more = (f"{broker.host}:{broker.tls_port}", tls.client_settings) if tls else (broker.bootstrap, [])
    count = megabytes * 1000
    with new_topic(broker) as topic:
        produced = measured(broker, "produce", b, topic, count, 1000, 65536, 64, 5, 1, *more)
        consumed = measured(broker, "consume", b, topic, 1, count, *more)
        singles = measured(broker, "produce", b, topic, small, 100, 65536, 1, 1000, 1, *more)
    return {
        "produce, CPU-s per GB (1 KB records, 64 KiB batches)": produced[3] / produced[1] * 1e9,
        "produce, MB/s": produced[1] / produced[2] / 1e6,
        "consume, CPU-s per GB": consumed[3] / consumed[1] * 1e9,
        "consume, MB/s": consumed[1] / consumed[2] / 1e6,
        "one-record requests, CPU-us each": singles[3] / singles[0] * 1e6,
        "one-record requests per second": singles[0] / singles[2],
    }


def handshake_round(broker: "harness.Broker | Kafka", count: int, tls: Tls) -> dict[str, float]:
    """Measure a client without TLS while others make `count` connections with TLS."""
    with new_topic(broker) as topic, tempfile.NamedTemporaryFile() as request:
        request.write(probe.produce_frame({topic: {0: probe.batch([b"x" * 100])}}, acks=1))
        request.flush()
        before = broker.cpu_seconds()
        out = harness.run([HANDSHAKES, broker.port, broker.tls_port, tls.certificate, count, PARALLEL_HANDSHAKES,
                           request.name], timeout_s=900).stdout.split()
        cpu = broker.cpu_seconds() - before
    quiet, quiet_99, busy, busy_99, seconds = (float(word) for word in out)
    return {
        "one record without TLS, median us": quiet,
        "one record without TLS, p99 us": quiet_99,
        "the same during handshakes, median us": busy,
        "the same during handshakes, p99 us": busy_99,
        "p99 during handshakes / p99 before": busy_99 / quiet_99,
        "handshakes per second": count / seconds,
        "CPU-us per handshake (with the requests meanwhile)": cpu / count * 1e6,
    }


def main():
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--kafka", metavar="LIBS-DIR")
    options.add_argument("--rounds", type=int, default=5)
    options.add_argument("--mb", type=int, default=512)
    options.add_argument("--small", type=int, default=100000)
    options.add_argument("--durability", default="os")
    options.add_argument("--tls", action="store_true")
    options.add_argument("--cipher", default="TLS_AES_256_GCM_SHA384")
    options.add_argument("--handshakes", type=int, metavar="COUNT")
    chosen = options.parse_args()
    tls = Tls(chosen.cipher) if chosen.tls or chosen.handshakes else None
    brokers = {"Millrace": millrace(chosen.durability, tls)}
    if chosen.kafka:
        brokers["Apache Kafka"] = Kafka(chosen.kafka, tls=tls)
    results = {name: [] for name in brokers}
    for number in range(chosen.rounds + 1):
        for name, broker in brokers.items():
            if chosen.handshakes:
                result = handshake_round(broker, chosen.handshakes, tls)
            else:
                result = one_round(broker, chosen.mb, chosen.small, tls)
            if number > 0:
                results[name].append(result)
            print(f"round {number} {name}: " + ", ".join(f"{value:.3g}" for value in result.values()),
                  file=sys.stderr, flush=True)
    what = f"{chosen.handshakes} handshakes" if chosen.handshakes else f"{chosen.mb} MB"
    over = f", {chosen.cipher}" if tls else ""
    print(f"{chosen.rounds} rounds of {what}, durability={chosen.durability}{over}; median [least - most]")
    for row in results["Millrace"][0]:
        print(f"  {row}")
        medians = []
        for name, rounds in results.items():
            values = [one[row] for one in rounds]
            medians.append(statistics.median(values))
            print(f"    {name:14} {medians[-1]:10.3f}  [{min(values):.3f} - {max(values):.3f}]")
        if len(medians) == 2:
            print(f"    ratio          {medians[1] / medians[0]:10.2f}")
    for name, broker in brokers.items():
        print(f"  resident memory at the end, {name}: {broker.status_kib('VmRSS') / 1024:.1f} MiB")
        broker.remove()


if __name__ == "__main__":
    main()

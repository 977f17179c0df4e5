#!/usr/bin/env python3
"""misbehaving.py - what clients notice of a processor that misbehaves all the time.

    MILLRACE_BUILD=build tests/bench/misbehaving.py [--rounds 3] [--seconds 5] [--kinds crash,loop,...]

A client writes a record to a topic of its own (with acks=1, so it does not wait for the disk) and reads it, again and
again. Beside it runs a processor that has nothing to do, or one that gets only records at which it crashes, hangs, ...
(tests/wire/lib/plugins/misbehaving.cc). All of them take turns in each round. The program prints percentiles of the
requests' times, and their ratios to those beside the idle processor. The ratios need a machine without other work.
Then it prints how long a processor takes from a record that kills it to the next record, and how long the broker takes
to stop and start, with the idle processor and with all others.
"""

import argparse
import gc
import os
import pathlib
import socket
import statistics
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "wire" / "lib"))
import harness
import probe
import processors

KINDS = ["crash", "exit", "throw", "loop", "sleep", "eat"]
BACKLOG = 20000  # bad records, more than a processor passes in one turn
PERCENTILES = [50, 99, 99.9]


def load(broker, plugin, kind):
    processors.load(broker, plugin, kind, input_in=f"{kind}-in", output_out=f"{kind}-out", memory_max="64m")


def misbehave(broker, plugin, kind):
    """Load a processor. Unless it is to be idle, give it bad records and wait until it has felt the first one."""
    load(broker, plugin, kind)
    if kind == "idle":
        return
    harness.millrace("produce", f"{kind}-in", "-K", ":", "-q", broker=broker, input=f"batch:{kind}\n" * BACKLOG)
    harness.wait_until(lambda: kind in ("loop", "sleep") or processors.listed(broker)[kind]["deaths"],
                       what=f"the first end of {kind}")


def request_times(broker, seconds):
    """Write and read single records. Return the times of the produce and of the fetch requests in ms."""
    times = {"produce": [], "fetch": []}
    write = probe.produce_frame({"others": {0: probe.batch([b"x" * 100])}}, acks=1)
    gc.disable()
    with socket.create_connection((broker.host, broker.port), timeout=harness.WAIT_S) as connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            began = time.perf_counter()
            answer = probe.send_and_receive(connection, write)
            times["produce"].append(1000 * (time.perf_counter() - began))
            error, offset = probe.produce_answer(answer)["others", 0]
            read = probe.fetch_frame({"others": {0: offset}})
            began = time.perf_counter()
            answer = probe.send_and_receive(connection, read)
            times["fetch"].append(1000 * (time.perf_counter() - began))
            if error or not probe.fetch_answer(answer)["others", 0][2]:
                sys.exit(f"a request has failed: error {error}")
    gc.enable()
    return times


def percentile(values, percent):
    return sorted(values)[min(len(values) - 1, int(len(values) * percent / 100))]


def compare_requests(broker, plugin, kinds, rounds, seconds):
    times = {kind: {"produce": [], "fetch": []} for kind in kinds}
    deaths = dict.fromkeys(kinds, 0)
    for _ in range(rounds):
        for kind in kinds:
            misbehave(broker, plugin, kind)
            for request, values in request_times(broker, seconds).items():
                times[kind][request] += values
            deaths[kind] += processors.listed(broker)[kind]["deaths"]
            harness.millrace("process", "unload", kind, "--forget", broker=broker)
            harness.millrace("topics", "delete", f"{kind}-in", broker=broker)
    heads = "".join(f"{percent:>15g} %" for percent in PERCENTILES)
    print(f"ms, and ratio to idle  {heads}   requests  deaths/s")
    for kind in kinds:
        for request, values in times[kind].items():
            found = [percentile(values, percent) for percent in PERCENTILES]
            idle = [percentile(times["idle"][request], percent) for percent in PERCENTILES]
            cells = "".join(f"{one:10.2f} {one / other:5.1f}x" for one, other in zip(found, idle))
            print(f"{kind:14} {request:8} {cells} {len(values):10} {deaths[kind] / rounds / seconds:9.1f}")


def recovery_time(broker, plugin, kind, rounds):
    """Return the median time in ms from a record that kills the processor three times to the output of the next."""
    times = []
    load(broker, plugin, kind)
    with socket.create_connection((broker.host, broker.port), timeout=harness.WAIT_S) as connection:
        for number in range(rounds):
            records = probe.batch([b"next"])
            harness.millrace("produce", f"{kind}-in", "-K", ":", "-q", broker=broker, input=f"batch:{kind}\n")
            began = time.perf_counter()
            error, _ = probe.produce(connection, f"{kind}-in", 0, records)
            while not probe.fetch(connection, f"{kind}-out", 0, number)[2]:
                pass
            times.append(1000 * (time.perf_counter() - began))
    harness.millrace("process", "unload", kind, "--forget", broker=broker)
    return statistics.median(times)


def restart_times(broker, rounds):
    """Return the median times in ms of a stop, and of a start up to the first response."""
    stops, starts = [], []
    for _ in range(rounds):
        time.sleep(1)
        began = time.perf_counter()
        broker.stop()
        stops.append(1000 * (time.perf_counter() - began))
        broker.start()
        starts.append(broker.ready_ms)
    return statistics.median(stops), statistics.median(starts)


def warn_if_busy(when):
    if os.getloadavg()[0] > 1.5 * os.cpu_count():
        print(f"{when}: other programs keep the processors busy, which hides the effect of the processor. "
              "The ratios are too low.")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--kinds", default=",".join(KINDS))
    chosen = parser.parse_args()
    kinds = ["idle", *chosen.kinds.split(",")]
    with tempfile.TemporaryDirectory() as directory, harness.Broker() as broker:
        plugin = processors.build("misbehaving.cc", directory)
        harness.millrace("topics", "create", "others", "-p", "1", broker=broker)
        warn_if_busy("at the start")
        compare_requests(broker, plugin, kinds, chosen.rounds, chosen.seconds)
        print(f"from a record that crashes the processor three times to the next one: "
              f"{recovery_time(broker, plugin, 'crash', 9):.0f} ms")
        load(broker, plugin, "idle")
        for beside in ("an idle processor", "all processors"):
            print("the broker stops in %.0f ms and starts in %.0f ms" % restart_times(broker, 5), "with", beside)
            if beside == "an idle processor":
                for kind in kinds[1:]:
                    misbehave(broker, plugin, kind)


if __name__ == "__main__":
    main()

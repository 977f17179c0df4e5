"""big_restart.py - kill -9 with a large log in many partitions: how soon does every partition serve again?

Small here; the long command of tests/README.md: BIG_MB=10240 BIG_PARTITIONS=1000 tests/wire/faults/big_restart.py
(BIG_DIR: where the data lies; it is removed afterwards.)

The log is written in batches of about 1 MB through many partitions at once, the last of them as small
batches into every partition, and the broker is killed while more is on its way. From the start on the clock
runs until every partition has acknowledged a batch and given it out again: within a second, whatever the
size of the log (asserted at the long level). Before and after, the high watermarks are compared: no partition may
have less than was acknowledged.
"""

import os
import pathlib
import random
import shutil
import socket
import sys
import tempfile
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import probe

MB = int(os.environ.get("BIG_MB", 256 if harness.LONG else 64))
PARTITIONS = int(os.environ.get("BIG_PARTITIONS", "200"))
ROUNDS = int(os.environ.get("BIG_ROUNDS", "3"))
RESTART_MAX_MS = 1000
TOPIC = "big"
IN_A_REQUEST = 8
RECORD_KB = 1000


def fill(broker):
    """MB of batches, round robin; {partition: end offset} of what was acknowledged."""
    data = probe.batch([random.Random(harness.seed()).randbytes(1000) * RECORD_KB])
    ends = {}
    with socket.create_connection((broker.host, broker.port), timeout=60) as connection:
        for number in range(0, MB, IN_A_REQUEST):
            chosen = [(number + i) % PARTITIONS for i in range(IN_A_REQUEST)]
            request = probe.produce_frame({TOPIC: {p: data for p in chosen}})
            answers = probe.produce_answer(probe.send_and_receive(connection, request))
            for (_, partition), (error, offset) in answers.items():
                assert error == 0, f"partition {partition}: error {error}"
                ends[partition] = offset + 1
    return ends


class Load(threading.Thread):
    """Small batches into every partition, until the broker is gone."""

    def __init__(self, broker, ends):
        super().__init__(daemon=True)
        self.broker, self.ends, self.requests = broker, ends, 0

    def run(self):
        data = probe.batch([b"x" * 2000])
        request = probe.produce_frame({TOPIC: {p: data for p in range(PARTITIONS)}})
        try:
            with socket.create_connection((self.broker.host, self.broker.port), timeout=60) as connection:
                while True:
                    answers = probe.produce_answer(probe.send_and_receive(connection, request))
                    for (_, partition), (error, offset) in answers.items():
                        assert error == 0, f"partition {partition}: error {error}"
                        self.ends[partition] = offset + 1
                    self.requests += 1
        except OSError:
            return


def serve_all(broker, value):
    """Every partition acknowledges and gives back; {partition: offset}."""
    data = probe.batch([value])
    with socket.create_connection((broker.host, broker.port), timeout=60) as connection:
        request = probe.produce_frame({TOPIC: {p: data for p in range(PARTITIONS)}})
        answers = probe.produce_answer(probe.send_and_receive(connection, request))
        offsets = {partition: offset for (_, partition), (error, offset) in answers.items() if error == 0}
        assert len(offsets) == PARTITIONS, f"{len(offsets)} of {PARTITIONS} acknowledged"
        request = probe.fetch_frame({TOPIC: offsets})
        answers = probe.fetch_answer(probe.send_and_receive(connection, request))
        good = sum(error == 0 and value in got for error, _, got in answers.values())
        assert good == PARTITIONS, f"{good} of {PARTITIONS} fetched"
    return offsets


def kill_and_serve(broker, ends, number):
    load = Load(broker, ends)
    load.start()
    harness.wait_until(lambda: load.requests, what="the first small batches")
    time.sleep(1.5 if number else 0.3)
    broker.kill9()
    load.join()
    began = time.monotonic()
    broker.start(wait=False)
    broker.wait_ready()
    answered = (time.monotonic() - began) * 1000
    offsets = serve_all(broker, b"after kill %d" % number)
    took = (time.monotonic() - began) * 1000
    cpu = broker.cpu_seconds() * 1000
    lost = {p: (end, offsets[p]) for p, end in ends.items() if offsets[p] < end}
    assert not lost, f"{len(lost)} partitions lost acknowledged records: {lost}"
    ends.update({p: offset + 1 for p, offset in offsets.items()})
    print(f"# kill {number + 1} after {load.requests} more requests: first answer {answered:.0f} ms, "
          f"all {PARTITIONS} partitions acknowledged and fetched {took:.0f} ms ({cpu:.0f} ms of CPU)", flush=True)
    return took


def test_big_restart():
    where = tempfile.mkdtemp(prefix="millrace-big-", dir=os.environ.get("BIG_DIR"))
    try:
        with harness.Broker(directory=where, settings={"log.retention.ms": -1}) as broker:
            harness.millrace("topics", "create", TOPIC, "--partitions", str(PARTITIONS), broker=broker)
            began = time.monotonic()
            ends = fill(broker)
            print(f"# {MB} MB in {PARTITIONS} partitions in {time.monotonic() - began:.1f} s", flush=True)
            times = [kill_and_serve(broker, ends, number) for number in range(ROUNDS)]
            used = sum(f.stat().st_size for f in broker.data.glob("*/*.log"))
            print(f"# {used >> 20} MiB in segments")
            broker.kill9()
        # A run with 10 GB has the machine to itself; beside other tests, one start of several must be fast.
        worst = max(times) if MB >= 10240 else min(times)
        assert worst <= RESTART_MAX_MS or not harness.checks_speed(), times
    finally:
        shutil.rmtree(where, ignore_errors=True)


if __name__ == "__main__":
    harness.main(globals())

"""hardship.py - too few descriptors, a wall clock that jumps, a disk that is slow to read.

With fail_call.c below the broker: it sets the clock, and makes reads of segments wait.
"""

import os
import pathlib
import socket
import sys
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import ledger
import preload
import probe

DAY_S = 86400


# ---- descriptors --------------------------------------------------------------------------------

def with_descriptors(count, partitions):
    """A broker with so few descriptors takes records in more partitions than that, and gives them out."""
    wrapper = ["sh", "-c", f'ulimit -n {count}; exec "$@"', "sh"]
    with harness.Broker(wrapper=wrapper, settings={"wal.writeback.age.ms": 20}) as broker:
        book = ledger.Ledger()
        book.connect(broker)
        book.create("many", partitions)
        for partition in range(partitions):
            book.produce("many", partition, 3000)
            book.commit("g", "many", partition, 1)
        harness.wait_until(lambda: len(list(broker.data.glob("many-*/*.log"))) == partitions,
                           what="a file for every partition")
        used = len(os.listdir(f"/proc/{broker.pid}/fd"))
        book.check(broker)
        broker.restart(crash=True)
        book.check(broker)
        assert broker.stop() == 0, broker.log_tail()
        print(f"# {count} descriptors: {partitions} partitions, {used} in use after write-back", flush=True)


def test_64_descriptors():
    with_descriptors(64, 150)


def test_256_descriptors():
    with_descriptors(256, 400)


def test_too_few_descriptors_to_start():
    """Below what it takes to run at all it says so and ends."""
    wrapper = ["sh", "-c", 'ulimit -n 12; exec "$@"', "sh"]
    with harness.Broker(wrapper=wrapper, start=False) as broker:
        broker.start(wait=False)
        harness.wait_until(lambda: not broker.alive(), what="the end")
        assert broker.process.returncode == 1, f"{broker.process.returncode}\n{broker.log_tail()}"
        assert "Too many open files" in broker.log_text() or "open files" in broker.log_text(), broker.log_tail()


def test_more_clients_than_descriptors():
    """Who comes too late is refused or waits; who is there is served."""
    wrapper = ["sh", "-c", 'ulimit -n 64; exec "$@"', "sh"]
    with harness.Broker(wrapper=wrapper) as broker:
        book = ledger.Ledger()
        book.connect(broker)
        book.create("t", 1)
        crowd = []
        for _ in range(200):
            try:
                crowd.append(socket.create_connection((broker.host, broker.port), timeout=2))
            except OSError:
                pass
        for _ in range(20):
            book.produce("t", 0, 3000)
        for connection in crowd:
            connection.close()
        harness.wait_until(lambda: harness.answers(broker), what="an answer after the crowd has left")
        book.check(broker)
        assert broker.stop() == 0, broker.log_tail()


# ---- the wall clock -----------------------------------------------------------------------------

@harness.unsanitized
def test_clock_jumps():
    preload.need()
    with harness.Broker(start=False, settings={"log.retention.ms": -1, "log.roll.ms": 3600000,
                                               "log.retention.check.interval.ms": 50,
                                               "log.message.timestamp.after.max.ms": (1 << 63) - 1}) as broker:
        shim = preload.Shim(broker.directory, 0, "EIO")
        broker.env = shim.env
        broker.start()
        book = ledger.Ledger()
        book.connect(broker)
        book.create("t", 1)
        for jumps, jump in enumerate((0, 3 * DAY_S, -3 * DAY_S, 20 * 365 * DAY_S, -20 * 365 * DAY_S, 3600, 0)):
            shim.set_wall(jump)
            for _ in range(5):
                offset = book.produce("t", 0, 3000)
            book.commit("g", "t", 0, offset)
            harness.wait_until(lambda: broker.log_text().count("the system's clock was set") == jumps, what="a line")
            count = len(book.read("t", 0))
            assert count == book.acked_count(), f"jump of {jump} s: {count} of {book.acked_count()}"
        assert broker.log_text().count("the system's clock was set forward") == 3, broker.log_tail()
        assert broker.log_text().count("the system's clock was set back") == 3, broker.log_tail()
        broker.restart(crash=True)
        shim.set_wall(-DAY_S)
        book.check(broker)
        broker.restart()
        book.check(broker)
        assert broker.stop() == 0


# ---- cold reads ---------------------------------------------------------------------------------

class Cold(threading.Thread):
    """Fetches what has to come from the disk."""

    def __init__(self, broker, partition, offset):
        super().__init__(daemon=True)
        self.broker, self.partition, self.offset = broker, partition, offset
        self.got = b""

    def run(self):
        with socket.create_connection((self.broker.host, self.broker.port), timeout=60) as connection:
            error, _, self.got = probe.fetch(connection, "cold", self.partition, self.offset, 100_000, 0)  # one batch
            assert error == 0


def read_cold(broker, shim, offset, meanwhile):
    """Fetch a batch of each partition, and call meanwhile() while the disk does not answer."""
    shim.hold_reads(True)
    readers = [Cold(broker, partition, offset) for partition in range(8)]
    for reader in readers:
        reader.start()
    harness.wait_until(shim.held_reads, what="a read that waits for the disk")
    for _ in range(50):
        meanwhile()
    assert all(reader.is_alive() for reader in readers), "a read was not cold"
    shim.hold_reads(False)
    for reader in readers:
        reader.join()
    assert all(len(reader.got) > 500_000 for reader in readers), [len(reader.got) for reader in readers]


@harness.unsanitized
def test_cold_reads_do_not_stop_the_loop():
    preload.need()
    with harness.Broker(start=False, settings={"wal.writeback.age.ms": 20}, arguments=["--disk=plain"]) as broker:
        broker.start()
        book = ledger.Ledger()
        book.connect(broker)
        book.create("cold", 8)
        book.create("warm", 1)
        for partition in range(8):
            for _ in range(4):
                book.produce("cold", partition, 500_000)
        broker.stop()
        shim = preload.Shim(broker.directory, 0, "EIO")
        broker.env = shim.env
        broker.start()
        book.connect(broker)
        book.produce("warm", 0)
        with socket.create_connection((broker.host, broker.port), timeout=harness.WAIT_S) as connection:
            read_cold(broker, shim, 0, lambda: harness.request(connection, 18, 0, b""))
        # Now the file is open and the place of the next batch known: the loop itself asks for it, without waiting.
        read_cold(broker, shim, 1, lambda: book.produce("warm", 0))
        broker.kill9()


if __name__ == "__main__":
    harness.main(globals())

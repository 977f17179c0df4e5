#!/usr/bin/env python3
"""Large responses leave with sendfile: their bytes, slow and vanishing clients, and the broker's file descriptors."""

import os
import pathlib
import socket
import struct
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import probe

PARTITIONS, BATCHES = 80, 8
FILES, RANGES = 600, 50  # the limit of open files, and the share of responses in it
BATCH = probe.batch([b"%05d" % number * 200 for number in range(30)])
EXPECTED = b"".join(struct.pack(">q", 30 * number) + BATCH[8:12] + bytes(4) + BATCH[16:] for number in range(BATCHES))
FETCH = probe.fetch_frame({"t": dict.fromkeys(range(PARTITIONS), 0)}, partition_max_bytes=1 << 20)


def connect(broker):
    return socket.create_connection((broker.host, broker.port), timeout=harness.WAIT_S)


def open_segments(broker):
    count = 0
    for link in pathlib.Path(f"/proc/{broker.pid}/fd").iterdir():
        try:
            count += "/data/t-" in os.readlink(link)
        except FileNotFoundError:
            pass
    return count


def filled():
    """Return a broker whose records are all in their segment files."""
    broker = harness.Broker({"durability": "os", "socket.send.buffer.bytes": 32768},
                            wrapper=["prlimit", f"--nofile={FILES}"])
    harness.millrace("topics", "create", "t", "-p", PARTITIONS, broker=broker)
    with connect(broker) as connection:
        for _ in range(BATCHES):
            probe.send_and_receive(connection, probe.produce_frame({"t": dict.fromkeys(range(PARTITIONS), BATCH)}))
    harness.wait_until(lambda: sum(path.stat().st_size for path in pathlib.Path(broker.data).glob("t-*/*.log"))
                       == PARTITIONS * len(EXPECTED), what="the write-back")
    return broker


def stalled_fetch(broker):
    """Return a connection whose response waits in the broker, with files of its own."""
    def ask():
        connection = connect(broker)
        connection.sendall(FETCH)
        connection.recv(1, socket.MSG_PEEK)
        if open_segments(broker) > PARTITIONS:
            return connection
        return connection.close()
    connection = harness.wait_until(ask, what="a response from files")
    assert open_segments(broker) <= PARTITIONS + RANGES
    return connection


def test_a_slow_client_gets_all_records_of_a_topic_that_is_deleted_meanwhile():
    with filled() as broker, stalled_fetch(broker) as connection:
        harness.millrace("topics", "delete", "t", broker=broker)
        harness.wait_until(lambda: not list(pathlib.Path(broker.data).glob("t-*")), what="the removal")
        rows = probe.fetch_answer(probe.send_and_receive(connection, b""))
        assert len(rows) == PARTITIONS and all(row == (0, 30 * BATCHES, EXPECTED) for row in rows.values())
        harness.wait_until(lambda: open_segments(broker) == 0, what="closed files")


def test_clients_that_vanish_leave_no_files_open():
    with filled() as broker:
        for _ in range(5):
            stalled_fetch(broker).close()
            harness.wait_until(lambda: open_segments(broker) == PARTITIONS, what="closed files")
        probe.produce_and_fetch(broker.host, broker.port, "t")


def test_a_file_that_is_truncated_during_a_response_ends_only_that_connection():
    with filled() as broker, stalled_fetch(broker) as connection:
        os.truncate(next(pathlib.Path(broker.data).glob("t-40/*.log")), 0)
        received = 0
        while chunk := connection.recv(1 << 20):
            received += len(chunk)
        assert 40 * len(EXPECTED) < received < 41 * len(EXPECTED), received
        probe.produce_and_fetch(broker.host, broker.port, "t")


if __name__ == "__main__":
    harness.main(globals())

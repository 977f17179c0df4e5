#!/usr/bin/env python3
"""large_requests.py - produce requests up to socket.request.max.bytes.

A client with records for many partitions sends as much as possible in one request, franz-go up to 100 MiB by default.
Every test checks that the broker's memory stays below the default memory.limit of 256 MiB.
"""

import os
import pathlib
import random
import socket
import sys
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import probe

MIB = 1 << 20
LIMIT_KIB = 256 * 1024


def connect(broker):
    return socket.create_connection((broker.host, broker.port), timeout=60)


def create(connection, topic, partitions=1, **configs):
    answer = probe.ask(connection, "CreateTopics", 4, {"timeoutMs": 30000, "Topics": [
        {"Name": topic, "NumPartitions": partitions, "ReplicationFactor": 1,
         "Configs": [{"Name": name.replace("_", "."), "Value": str(value)} for name, value in configs.items()]}]})
    assert probe.only(answer["Topics"])["ErrorCode"] == 0, answer


def check_memory(broker):
    peak = broker.status_kib("VmHWM")
    print(f"# {peak // 1024} MiB at most")
    assert harness.is_sanitized() or peak < LIMIT_KIB, f"{peak} KiB"


# ---- many batches ------------------------------------------------------------------------------

def burst(broker, topic, partitions):
    """Send one batch of 0.9 MB for each partition in one request; return the results."""
    one = probe.batch([b"x" * 900000])
    with connect(broker) as connection:
        create(connection, topic, partitions)
        frame = probe.produce_frame({topic: {partition: one for partition in range(partitions)}})
        answer = probe.produce_answer(probe.send_and_receive(connection, frame))
        return [answer[topic, partition] for partition in range(partitions)]


def test_a_request_of_nearly_100_mib():
    with harness.Broker() as broker:
        topic = harness.unique()
        assert burst(broker, topic, 116) == [(0, 0)] * 116
        with connect(broker) as connection:
            error, end, data = probe.fetch(connection, topic, 115, 0)
            assert (error, end, len(data)) == (0, 1, len(probe.batch([b"x" * 900000])))
        check_memory(broker)


def test_several_clients_with_large_requests_and_small_ones_between():
    with harness.Broker() as broker:
        results = []

        def client():
            results.append(burst(broker, harness.unique(), 64))

        threads = [threading.Thread(target=client) for _ in range(4)]
        for thread in threads:
            thread.start()
        small = harness.unique()
        with connect(broker) as connection:
            create(connection, small)
            count = 0
            while any(thread.is_alive() for thread in threads):
                assert probe.produce(connection, small, 0, probe.batch([b"small"])) == (0, count)
                count += 1
        assert results == [[(0, 0)] * 64] * 4, results
        check_memory(broker)


def test_a_request_above_the_limit_closes_the_connection_with_a_line():
    with harness.Broker({"socket.request.max.bytes": MIB}) as broker:
        with connect(broker) as connection:
            try:
                connection.sendall(probe.produce_frame({"t": {0: probe.batch([b"x" * 2 * MIB])}}))
                assert connection.recv(1) == b""
            except ConnectionError:
                pass
        assert broker.log_text().count("is larger than socket.request.max.bytes=1048576; closed") == 1


# ---- one batch --------------------------------------------------------------------------------

def write_and_read(broker, data, *settings):
    """Produce the bytes as one record with kcat, and read it after a kill -9."""
    topic = harness.unique()
    size = len(data)
    with connect(broker) as connection:
        create(connection, topic, max_message_bytes=size + 1000 if not settings else 1000000)
    with tempfile.TemporaryDirectory() as directory:
        path = os.path.join(directory, "record")
        with open(path, "wb") as file:
            file.write(data)
        harness.run(["kcat", "-P", "-b", broker.bootstrap, "-t", topic, "-X", f"message.max.bytes={size + 1000}",
                     *settings, path])
    check_memory(broker)
    broker.restart(crash=True)
    read = harness.run(["kcat", "-C", "-e", "-c", "1", "-b", broker.bootstrap, "-t", topic, "-f", "%S",
                        "-X", f"receive.message.max.bytes={4 * size}"])
    assert read.stdout == str(size).encode(), read
    check_memory(broker)


def test_a_record_of_98_mb_is_taken_kept_and_read_again():
    with harness.Broker() as broker:
        write_and_read(broker, random.Random(harness.seed()).randbytes(1000) * 98000)


def test_several_clients_read_a_record_of_98_mb_one_after_another():
    size = 98 * 1000 * 1000
    with harness.Broker() as broker, tempfile.TemporaryDirectory() as directory:
        topic = harness.unique()
        path = os.path.join(directory, "record")
        with open(path, "wb") as file:
            file.write(random.Random(harness.seed()).randbytes(1000) * (size // 1000))
        with connect(broker) as connection:
            create(connection, topic, max_message_bytes=size + 1000)
        harness.run(["kcat", "-P", "-b", broker.bootstrap, "-t", topic, "-X", f"message.max.bytes={size + 1000}", path])
        read = []

        def client():
            read.append(harness.run(["kcat", "-C", "-e", "-c", "1", "-b", broker.bootstrap, "-t", topic, "-f", "%S",
                                     "-X", f"receive.message.max.bytes={4 * size}"]).stdout)

        threads = [threading.Thread(target=client) for _ in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert read == [str(size).encode()] * 4, read
        check_memory(broker)


def test_a_record_that_decompresses_to_60_mb():
    with harness.Broker() as broker:
        write_and_read(broker, b"sixty megabytes" * 4000000, "-z", "zstd")


if __name__ == "__main__":
    harness.main(globals())

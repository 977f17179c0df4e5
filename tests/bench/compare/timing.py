"""timing.py - how soon results are visible, while many records arrive and after `kill -9` (for compare.py)."""

import socket
import struct
import threading
import time
import typing

import batches
import harness
import probe
from sides import Side

PERIOD_S = 0.005
BATCH_RECORDS = 250  # in each period: 50,000 records per second
WARM_BATCHES = 400   # do not count
BATCHES = 1000
RESULTS = sum(number % 100 >= 90 for number in range(BATCH_RECORDS))  # of a batch, from `filter`
CONTROL = 1 << 5     # attribute of a batch that ends a transaction
BYTES_MAX = 1 << 20
RESTART_S = 7200     # Kafka Streams restores all of its state after kill -9


def connect(side: Side) -> socket.socket:
    connection = socket.create_connection((side.broker.host, side.broker.port), harness.WAIT_S)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


def read(connection: socket.socket, topic: str, offset: int, wait_ms: int = 500) -> tuple[int, int]:
    """Read partition 0 as a consumer with isolation.level=read_committed. Return the next offset, and the number of
    records; 0: there was none within the wait."""
    partition = {"Partition": 0, "FetchOffset": offset, "PartitionMaxBytes": BYTES_MAX}
    answer = probe.send_and_receive(connection, probe.apis.request("Fetch", 4, {
        "ReplicaId": -1, "MaxWaitMs": wait_ms, "MinBytes": 1, "MaxBytes": BYTES_MAX, "IsolationLevel": 1,
        "Topics": [{"Topic": topic, "Partitions": [partition]}]}))
    error, _, data = probe.fetch_answer(answer)[topic, 0]
    if error:
        raise harness.Failed(f"fetch of {topic}: error {error}")
    count = at = 0
    while at + batches.HEAD_SIZE <= len(data):
        base, size, _, _, _, attributes, last, *_, records = struct.unpack_from(batches.HEAD, data, at)
        at += 12 + size
        if at > len(data):
            break
        offset = base + last + 1
        count += 0 if attributes & CONTROL else records
    return offset, count


def send(side: Side, frame: bytes, acknowledged: list[float]) -> None:
    """Send a batch in each period, and note the times of the responses."""
    with connect(side) as connection:
        began = time.perf_counter()
        for number in range(WARM_BATCHES + BATCHES):
            time.sleep(max(0.0, began + number * PERIOD_S - time.perf_counter()))
            probe.send_and_receive(connection, frame)
            acknowledged.append(time.perf_counter())


def follow(side: Side, frame: bytes, topic: str, results: int) -> tuple[float, list[float]]:
    """Send batches, and read `topic`, which gets `results` records for each of them. Return the number of sent records
    per second, and for each batch the time in ms from the acknowledgement until the consumer has all its results."""
    acknowledged: list[float] = []
    visible: list[float] = []
    with connect(side) as connection:
        probe.send_and_receive(connection, frame)
        offset = count = 0
        while count < results:  # until the job runs
            offset, more = read(connection, topic, offset)
            count += more
        count = 0
        sender = threading.Thread(target=send, args=(side, frame, acknowledged), daemon=True)
        sender.start()
        while len(visible) < WARM_BATCHES + BATCHES:
            offset, more = read(connection, topic, offset)
            if not more and not sender.is_alive():
                raise harness.Failed(f"{topic}: results are missing")
            count += more
            visible += [time.perf_counter()] * (count // results - len(visible))
    sender.join()
    times = [max(0.0, 1000 * (seen - sent)) for seen, sent in zip(visible, acknowledged)]
    rate = BATCH_RECORDS * BATCHES / (acknowledged[-1] - acknowledged[WARM_BATCHES - 1])
    return rate, times[WARM_BATCHES:]


def live(side: Side, name: str) -> tuple[float, list[float], list[float]]:
    """Run `filter` while records arrive. Return their number per second, and the times in ms from the acknowledgement
    of each batch: until a consumer has all its results, and until a consumer of the records themselves has them."""
    values = [f'{{"id":{number},"text":"{"x" * 150}","price":{number % 100}}}' for number in range(BATCH_RECORDS)]
    batch = batches.build({"values": values, "ts": int(time.time() * 1000)})
    for topic in ("plain", "live", f"{name}-out"):
        harness.millrace("topics", "create", topic, "-p", "1", broker=side.broker)
    _, plain = follow(side, probe.produce_frame({"plain": {0: batch}}), "plain", BATCH_RECORDS)
    side.start("filter", name, "live")
    rate, times = follow(side, probe.produce_frame({"live": {0: batch}}), f"{name}-out", RESULTS)
    side.stop(name)
    return rate, times, plain


def until_no_error(action: typing.Callable[[], bool]) -> None:
    """Repeat an action until it returns True, while the broker starts."""
    end = time.monotonic() + RESTART_S
    while time.monotonic() < end:
        try:
            if action():
                return
        except (OSError, harness.Failed):
            pass
        time.sleep(0.001)
    raise harness.Failed("the broker does not answer after its restart")


def restart_ms(side: Side, name: str, topic: str) -> float:
    """Kill the process with the state of a `count` that has read the whole topic, and start it again. Return the time
    from the kill until a consumer has the next result."""
    out = f"{name}-out"
    key = harness.millrace("consume", topic, "-p", "0", "-n", "1", "-F", "%k", broker=side.broker).stdout.decode()
    record = batches.build({"records": [{"k": key, "v": "{}"}], "ts": int(time.time() * 1000)})
    with connect(side) as connection:
        offset, count = read(connection, out, 0, 0)
        while count:
            offset, count = read(connection, out, offset, 0)

    def produce() -> bool:
        with connect(side) as connection:
            return probe.produce(connection, topic, 0, record)[0] == 0

    def result() -> bool:
        with connect(side) as connection:
            return read(connection, out, offset)[1] > 0
    began = time.perf_counter()
    side.restart("count", name, topic)
    until_no_error(produce)
    until_no_error(result)
    ms = 1000 * (time.perf_counter() - began)
    last = harness.millrace("consume", out, "-p", "0", "--from", "-1", "-F", "%k %v", broker=side.broker).stdout
    if last.decode() != f"{key} 2":
        raise harness.Failed(f"{name}: the result after the restart is {last!r}, not {key} 2")
    return ms

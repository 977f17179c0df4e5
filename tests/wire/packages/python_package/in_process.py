"""in_process.py HASHTAGS - run by package_python.py with the Python of an environment that has only millrace.

HASHTAGS is the shared object of the processor `hashtags`.
"""

import json
import pathlib
import signal
import socket
import subprocess
import sys
import threading
import urllib.request

import millrace


def expect(code, do, *arguments, **more):
    """Return the error of a call, which must have this code."""
    try:
        do(*arguments, **more)
    except millrace.Error as error:
        assert error.code == code and str(error), error
        return error
    raise AssertionError(f"{do} did not fail")


def test_records_come_back():
    headers = [("text", "é"), ("null", None), ("text", b"\xff")]
    with millrace.Broker() as broker:
        assert broker.address == ""
        broker.ask("POST /v1/topics", {"name": "posts", "partitions": 3})
        broker.send("posts", "é", key="anna", headers=headers, timestamp=1700000000000, partition=2)
        broker.send("posts", b"\xff\0", partition=2)
        broker.send("posts", None, key="", partition=2)
        first, second, third = broker.reader("posts").take(3)
        assert first == millrace.Record("posts", "é".encode(), b"anna", headers, 1700000000000, 2, 0), first
        assert (second.value, second.key, second.headers, second.offset) == (b"\xff\0", None, [], 1), second
        assert (third.value, third.key) == (None, b"") and third.timestamp > first.timestamp, third


def test_large_records():
    size = 1048588 - 100  # the default of max.message.bytes, less what surrounds the value
    with millrace.Broker() as broker:
        broker.send("posts", b"x" * size)
        assert len(broker.reader("posts").take(1)[0].value) == size
        assert expect(millrace.Code.REFUSED, broker.send, "posts", b"x" * (size + 200)).kafka == 10


def test_a_write_is_atomic():
    with millrace.Broker(clock="manual") as broker:
        good = [millrace.Record(topic, str(number)) for number in range(100) for topic in ("a", "b")]
        error = expect(millrace.Code.REFUSED, broker.write, [*good, millrace.Record("a", partition=7)])
        assert error.kafka == 3, error.kafka  # UNKNOWN_TOPIC_OR_PARTITION
        broker.write(good)
        for topic in ("a", "b"):
            assert [record.value for record in broker.reader(topic)] == [b"%d" % number for number in range(100)]


def test_metrics_have_an_address():
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    with millrace.Broker({"metrics.listener": address}) as broker:
        broker.send("posts", "one")
        with urllib.request.urlopen(f"http://{address}/metrics", timeout=60) as response:
            assert b'kafka_log_log_size{topic="posts"' in response.read()


def test_exactly_once():
    """Each input is processed once, although the first reader ends before its last batch is written."""
    with millrace.Broker(clock="manual") as broker:
        broker.write(millrace.Record("in", str(number)) for number in range(10))
        with broker.reader("in", group="job", max_poll_records=4) as reader:
            broker.write([millrace.Record("out", record.value) for record in reader.read()], reader)
            assert len(reader.read()) == 4
        with broker.reader("in", group="job") as reader:
            next(iter(reader))
            try:
                broker.write([], reader)
                raise AssertionError("the position of records that the program has not seen was stored")
            except ValueError:
                pass
        with broker.reader("in", group="job") as reader:
            while records := reader.read():
                broker.write([millrace.Record("out", record.value) for record in records], reader)
        assert [record.value for record in broker.reader("out")] == [b"%d" % number for number in range(10)]


def test_a_loop_continues_where_it_ended():
    with millrace.Broker(clock="manual") as broker, broker.reader("posts") as reader:
        broker.write(millrace.Record("posts", str(number)) for number in range(5))
        for record in reader:
            if record.value == b"1":
                break
        broker.send("posts", "5")
        assert [record.value for record in reader] == [b"2", b"3", b"4", b"5"]
        assert list(reader) == []
        expect(millrace.Code.TIME, reader.take, 1, timeout_ms=0)


def test_time_and_copies():
    with millrace.Broker({"clock": "manual", "clock.start.ms": 1000}) as broker:
        broker.send("posts", "old")
        broker.pass_time(5000)
        with broker.copy() as copy:
            copy.send("posts", "new")
            assert [record.timestamp for record in copy.reader("posts")] == [1000, 6000]
        assert len(list(broker.reader("posts"))) == 1


def test_a_processor():
    with millrace.Broker(clock="manual") as broker:
        broker.ask("POST /v1/processors", {"file": sys.argv[1]})
        broker.write([millrace.Record("posts", "#a #b"), millrace.Record("posts", "#a")])
        broker.pass_time(20000)
        window = [json.loads(record.value) for record in broker.reader("trending")][:2]
        assert [(row["tag"], row["count"]) for row in window] == [("#a", 2), ("#b", 1)], window


def test_data_on_disk():
    directory = pathlib.Path("data").resolve()
    with millrace.Broker(log_dirs=directory) as broker:
        broker.send("posts", "kept")
        assert expect(millrace.Code.SYSTEM, millrace.Broker, log_dirs=directory).errno
    with millrace.Broker(log_dirs=directory) as broker:
        assert broker.reader("posts").take(1)[0].value == b"kept"


def test_close_ends_calls_of_other_threads():
    broker, errors = millrace.Broker(), []
    waiting = broker.reader("posts")
    started = threading.Barrier(3)

    def repeat(do, *arguments):
        started.wait()
        try:
            while True:
                do(*arguments)
        except millrace.Error as error:
            errors.append(error.code)

    threads = [threading.Thread(target=repeat, args=arguments)
               for arguments in ((waiting.read, -1), (broker.send, "other", "value"))]
    for thread in threads:
        thread.start()
    started.wait()
    broker.close()
    broker.close()
    for thread in threads:
        thread.join()
    assert errors == [millrace.Code.CLOSED] * 2, errors
    expect(millrace.Code.CLOSED, broker.send, "posts", "late")


def interrupt(do, *arguments, then=lambda: None):
    """Call a function, raise KeyboardInterrupt in it by a signal when it is in the package, and expect that."""
    def handle(number, frame):
        while frame and frame.f_code.co_name not in ("_fetch", "_commit", "interruptible"):
            frame = frame.f_back
        if frame:
            signal.setitimer(signal.ITIMER_REAL, 0)
            signal.signal(signal.SIGALRM, signal.SIG_IGN)
            then()
            raise KeyboardInterrupt

    signal.signal(signal.SIGALRM, handle)
    signal.setitimer(signal.ITIMER_REAL, 0.01, 0.01)
    try:
        do(*arguments)
    except KeyboardInterrupt:
        return
    raise AssertionError(f"{do} was not interrupted")


def fill(broker):
    while True:
        broker.send("filler", b"x" * 1000)


def test_signals_end_all_waiting():
    with millrace.Broker(clock="manual") as broker:
        reader = broker.reader("posts", timeout_ms=-1)
        interrupt(reader.read)
        interrupt(list, reader)
        broker.send("posts", "one")
        interrupt(reader.take, 2, 3600000)
        broker.send("posts", "two")
        assert [record.value for record in reader.take(2)] == [b"one", b"two"]
        interrupt(broker.pass_time, 10 ** 12)
    with millrace.Broker() as broker:
        broker.write([millrace.Record("posts", "{}")] * 2000)
        interrupt(broker.ask, "POST /v1/sql", {"sql": "SELECT count(*) FROM posts a, posts b, posts c, posts d"})
        interrupt(fill, broker)


def test_a_signal_during_a_read_loses_no_records():
    with millrace.Broker() as broker:
        reader = broker.reader("posts", group="job")
        for number in range(50):
            value = str(number).encode()

            def signal_and_send():
                signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
                broker.send("posts", value)

            signal.signal(signal.SIGUSR1, signal.default_int_handler)
            sender = threading.Timer(0.002, signal_and_send)
            try:
                sender.start()
                reader.take(2, 3600000)
            except KeyboardInterrupt:
                assert [record.value for record in reader.take(1)] == [value]


def test_a_signal_handler_can_close_everything():
    broker = millrace.Broker()
    reader = broker.reader("posts")
    interrupt(reader.read, -1, then=lambda: (reader.close(), broker.close()))
    expect(millrace.Code.CLOSED, reader.read)
    broker = millrace.Broker()
    interrupt(fill, broker, then=broker.close)
    expect(millrace.Code.CLOSED, broker.send, "posts", "late")


def test_a_failure_that_a_test_asked_for_is_no_error_of_close():
    for fault in ({"end": "kill"}, {"end": "power"}, {"disk": "broken"}):
        with millrace.Broker() as broker:
            broker.ask("POST /v1/faults", fault)
            expect(millrace.Code.FAILED, broker.send, "posts", "late")


def test_the_programs_are_there():
    program = pathlib.Path(sys.executable).with_name("millrace")
    with millrace.Broker(port=0) as broker:
        subprocess.run([program, "produce", "posts", "-b", broker.address], input=b"hello\n", check=True)
        read = subprocess.run([program, "consume", "posts", "--json", "-b", broker.address], check=True,
                              stdout=subprocess.PIPE)
        assert json.loads(read.stdout)["value"] == "hello", read.stdout


for name, test in list(globals().items()):
    if name.startswith("test_"):
        test()
        print(name)
millrace.Broker(port=0).send("posts", "a program may end without close")

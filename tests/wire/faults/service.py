"""service.py - signals, closed descriptors, process limits and sd_notify(3) messages.

The tests create every socket that they pass to the broker.
"""

import os
import pathlib
import re
import resource
import signal
import socket
import struct
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import ledger

WATCHDOG_US = 600_000
MIB = 1 << 20
STORAGE_ERROR = 56
SMALL = {"wal.file.bytes": MIB, "wal.writeback.age.ms": 20, "disk.free.min.bytes": 0}


def shell(script: str) -> list[str]:
    """Return words to put before a command: the shell runs `script`, then the command replaces it."""
    return ["sh", "-c", f'{script} exec "$@"', "sh"]


def signal_mask(broker: harness.Broker, name: str) -> set[int]:
    """Return the signal numbers in a line of /proc/PID/status, for example SigIgn."""
    text = pathlib.Path(f"/proc/{broker.pid}/status").read_text()
    bits = int(re.findall(rf"^{name}:\s*([0-9a-f]+)$", text, re.MULTILINE)[0], 16)
    return {number for number in range(1, 65) if bits >> (number - 1) & 1}


def wait_for_line(broker: harness.Broker, text: str) -> None:
    harness.wait_until(lambda: text in broker.log_text(), what=f"'{text}' in the log")


# ---- signals -----------------------------------------------------------------------------------


def test_a_closed_terminal_stops_cleanly() -> None:
    # `nohup tools/check` makes all its programs ignore SIGHUP.
    with harness.Broker(wrapper=["env", "--default-signal=HUP"]) as broker:
        assert broker.stop(signal.SIGHUP) == 0
        assert "stopping (SIGHUP)" in broker.log_text() and "stopped" in broker.log_text(), broker.log_tail()


def test_nohup_keeps_the_broker() -> None:
    with harness.Broker(wrapper=["nohup"]) as broker:
        broker.process.send_signal(signal.SIGHUP)
        time.sleep(0.3)
        assert harness.answers(broker), broker.log_tail()
        assert broker.stop() == 0


def test_signals_that_are_no_request_to_stop() -> None:
    with harness.Broker() as broker:
        for name in ("QUIT", "USR1", "USR2"):
            broker.process.send_signal(getattr(signal, f"SIG{name}"))
            wait_for_line(broker, f"SIG{name} has no effect")
        assert harness.answers(broker)
        assert {signal.SIGPIPE, signal.SIGXFSZ, signal.SIGTTOU} <= signal_mask(broker, "SigIgn")
        assert broker.stop() == 0


def test_signals_that_the_parent_blocked() -> None:
    block = (
        "import os, signal, sys; signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM, signal.SIGINT}); "
        "os.execvp(sys.argv[1], sys.argv[1:])"
    )
    with harness.Broker(wrapper=[sys.executable, "-c", block]) as broker:
        assert broker.stop() == 0


# ---- descriptors -------------------------------------------------------------------------------


def test_closed_standard_descriptors() -> None:
    """Log lines are dropped; they do not end up in a data file."""
    with harness.Broker(SMALL, wrapper=shell("exec <&- >&- 2>&-;")) as broker:
        for number in range(3):
            assert os.readlink(f"/proc/{broker.pid}/fd/{number}") == "/dev/null"
        book = ledger.Ledger()
        book.connect(broker)
        book.create("t", 1)
        book.produce("t", 0, 3000)
        broker.process.send_signal(signal.SIGUSR1)  # logs a line
        book.produce("t", 0, 3000)
        broker.restart(crash=True)
        book.check(broker)
        assert broker.stop() == 0
        assert broker.log_text() == ""


def test_a_command_without_its_output_fails() -> None:
    done = harness.run([*shell("exec >&-;"), harness.MILLRACE, "--version"], check=False)
    assert done.returncode == 1 and b"cannot write the output" in done.stderr, done


# ---- the size of a file ------------------------------------------------------------------------


def limit_files(broker: harness.Broker, size: int) -> None:
    resource.prlimit(broker.pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))


def test_a_file_that_may_not_grow() -> None:
    """Produce requests fail as on a full disk, and succeed again once the limit is lifted."""
    with harness.Broker(SMALL) as broker:
        book = ledger.Ledger()
        book.connect(broker)
        book.create("t", 1)
        limit_files(broker, 2 * MIB)
        error = None
        for _ in range(200):
            try:
                book.produce("t", 0, 100_000)
            except ledger.Refused as refused:
                error = refused.error
                break
        assert error == STORAGE_ERROR, (error, broker.log_tail())
        assert re.search(r"has reached the limit of its size", broker.log_text()), broker.log_tail()
        book.check(broker)
        limit_files(broker, resource.RLIM_INFINITY)
        wait_for_line(broker, "has free space again")
        book.connect(broker)
        book.produce("t", 0, 100_000)
        broker.restart(crash=True)
        book.check(broker)
        assert broker.stop() == 0


def test_segments_end_before_the_limit() -> None:
    """This includes topics with a larger segment.bytes, and a limit that changes between two starts."""
    with harness.Broker(SMALL) as broker:
        book = ledger.Ledger()
        book.connect(broker)
        book.create("t", 1)
        harness.millrace("topics", "create", "own", "-c", f"segment.bytes={100 * MIB}", broker=broker)
        for wrapper in (shell("ulimit -f 3000;"), [], shell("ulimit -f 4000;")):
            for _ in range(30):
                book.produce("t", 0, 100_000)
            broker.wrapper = list(wrapper)
            broker.restart(crash=True)
            book.check(broker)
            book.connect(broker)
        lines = b"".join(b"%01000d\n" % number for number in range(8000))
        harness.millrace("produce", "own", broker=broker, input=lines)
        assert broker.stop() == 0
        sizes = [path.stat().st_size for path in (broker.data / "own-0").glob("*.log")]
        assert len(sizes) >= 3 and max(sizes) <= 4000 * 512, sizes
        broker.start()
        assert harness.millrace("consume", "own", broker=broker).stdout == lines
        book.check(broker)


def test_a_limit_below_the_write_ahead_log() -> None:
    with harness.Broker(wrapper=shell("ulimit -f 100;"), start=False) as broker:
        broker.start(wait=False)
        assert broker.process.wait(harness.WAIT_S) == 1
        assert "File too large" in broker.log_text() and "ulimit -f" in broker.log_text(), broker.log_tail()


# ---- the service manager -----------------------------------------------------------------------


class Manager:
    """The socket on which systemd receives messages, in the broker's directory."""

    def __init__(self, broker: harness.Broker, **environment: str) -> None:
        path = broker.directory / "notify"
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(str(path))
        broker.env.update(environment, NOTIFY_SOCKET=str(path))

    def receive(self, timeout_s: float = harness.WAIT_S) -> str | None:
        """Return the next message, None after the timeout."""
        self.socket.settimeout(timeout_s)
        try:
            return self.socket.recv(4096).decode()
        except TimeoutError:
            return None


def test_the_manager_gets_start_and_stop() -> None:
    with harness.Broker(start=False) as broker:
        manager = Manager(broker)
        broker.start()
        assert manager.receive() == "READY=1"
        assert manager.receive(0.5) is None
        assert broker.stop() == 0
        assert manager.receive() == "STOPPING=1"


def fill(pipe: int) -> None:
    """Fill the pipe, so that the next blocking write waits."""
    try:
        while os.write(pipe, b"x" * 4096):
            pass
    except BlockingIOError:
        pass


def test_watchdog_messages_while_the_loop_runs() -> None:
    """While a full log pipe blocks the event loop, no message is sent."""
    with harness.Broker(start=False) as broker:
        manager = Manager(broker, WATCHDOG_USEC=str(WATCHDOG_US))
        log = broker.directory / "fifo"
        os.mkfifo(log)
        pipe = os.open(log, os.O_RDWR | os.O_NONBLOCK)
        broker.wrapper = shell(f"exec 2>{log};")
        broker.start()
        assert manager.receive() == "READY=1"
        began = time.monotonic()
        for _ in range(5):
            assert manager.receive() == "WATCHDOG=1"
        if harness.checks_speed():
            assert time.monotonic() - began > WATCHDOG_US / 1e6, "more often than twice in the limit"
        fill(pipe)
        broker.process.send_signal(signal.SIGUSR1)  # logs a line
        while manager.receive(WATCHDOG_US / 1e6):
            pass
        os.read(pipe, 1 << 20)
        assert manager.receive() == "WATCHDOG=1"
        assert broker.stop() == 0
        os.close(pipe)


def test_the_watchdog_of_another_process() -> None:
    with harness.Broker(start=False) as broker:
        manager = Manager(broker, WATCHDOG_USEC="200000", WATCHDOG_PID=str(os.getpid()))
        broker.start()
        assert manager.receive() == "READY=1"
        assert manager.receive(0.5) is None


# ---- scripts that start a container ------------------------------------------------------------

CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"
READY_LINES = (  # of the Testcontainers modules for Java, Go and .NET; Python; Rust
    r".*Transitioning from RECOVERY to RUNNING.*",
    r".*\[KafkaServer id=\d+\] started.*",
    r".*Kafka Server started.*",
)


def cluster_id(broker: harness.Broker) -> str:
    """Return the cluster id from a Metadata response, version 2, without topics."""
    with socket.create_connection((broker.host, broker.port), timeout=harness.WAIT_S) as connection:
        answer = harness.request(connection, 3, 2, struct.pack(">i", 0))
    at = 4 + 4 + 2 + len(broker.host) + 4 + 2  # one broker without a rack
    (size,) = struct.unpack_from(">h", answer, at)
    name: bytes = answer[at + 2:at + 2 + size]
    return name.decode()


def test_the_environment_of_a_container() -> None:
    with harness.Broker(start=False) as broker:
        output = broker.directory / "output"
        broker.env["CLUSTER_ID"] = CLUSTER_ID
        broker.wrapper = shell(f"exec >{output};")
        broker.start()
        harness.wait_until(lambda: output.read_text().endswith("\n"), what="a line on the standard output")
        for line in READY_LINES:
            assert re.search(line, output.read_text()), (line, output.read_text())
        assert cluster_id(broker) == CLUSTER_ID
        del broker.env["CLUSTER_ID"]
        broker.restart()
        assert len(cluster_id(broker)) == len(CLUSTER_ID) and cluster_id(broker) != CLUSTER_ID


if __name__ == "__main__":
    harness.main(globals())

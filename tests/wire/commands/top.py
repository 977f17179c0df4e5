#!/usr/bin/env python3
"""`millrace top`: its figures, its screen in a terminal of any size, and the terminal's state after each end."""

import contextlib
import fcntl
import json
import os
import pty
import re
import signal
import struct
import subprocess
import sys
import pathlib
import termios
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness

ENTER, LEAVE = "\x1b[?1049h", "\x1b[?1049l"


class Screen:
    """`millrace top` in a terminal of its own."""

    def __init__(self, broker: harness.Broker, columns: int = 80, rows: int = 24) -> None:
        self.master, self.slave = pty.openpty()
        self.resize(columns, rows)
        self.before = termios.tcgetattr(self.slave)
        self.text = ""
        self.process = subprocess.Popen([harness.MILLRACE, "top", "-s", broker.socket], stdin=self.slave,
                                        stdout=self.slave, stderr=self.slave, start_new_session=True,
                                        preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))
        os.set_blocking(self.master, False)

    def resize(self, columns: int, rows: int) -> None:
        fcntl.ioctl(self.slave, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))

    def read(self) -> str:
        with contextlib.suppress(BlockingIOError):
            while True:
                self.text += os.read(self.master, 65536).decode(errors="replace")
        return self.text

    def lines(self) -> list[str]:
        """Return the lines of the last complete picture."""
        pictures = self.read().split("\x1b[H")
        complete = [picture.partition("\x1b[J")[0] for picture in pictures if "\x1b[J" in picture]
        return [line.removesuffix("\x1b[K") for line in complete[-1].split("\r\n")] if complete else []

    def wait(self, condition: typing.Callable[[list[str]], typing.Any], what: str) -> list[str]:
        harness.wait_until(lambda: condition(self.lines()), what=f"{what}: {self.lines()}")
        return self.lines()

    def type(self, keys: bytes) -> None:
        os.write(self.master, keys)

    def end(self) -> int:
        """Wait for the end, and check that the terminal is as before."""
        code = self.process.wait(harness.WAIT_S)
        assert self.read().count(ENTER) == self.read().count(LEAVE) == 1, self.text[-200:]
        assert termios.tcgetattr(self.slave) == self.before
        os.close(self.master)
        os.close(self.slave)
        return code


@contextlib.contextmanager
def broker_with_topics() -> typing.Iterator[harness.Broker]:
    with harness.Broker() as broker:
        harness.millrace("topics", "create", "big", "small", "t" * 200, "-p", "1", broker=broker)
        harness.millrace("produce", "big", "-q", broker=broker, input="\n".join("x" * 1000 for _ in range(100)))
        harness.millrace("produce", "small", "-q", broker=broker, input="1")
        harness.millrace("consume", "big", "-g", "日本語" * 20, "--from", "beginning", "-n", "40", broker=broker)
        yield broker


def columns_of(line: str) -> int:
    return sum(2 if ord(character) >= 0x1100 else 1 for character in line)


def test_figures_for_programs() -> None:
    with broker_with_topics() as broker:
        done = harness.millrace("top", "--once", "--json", "-s", broker.socket)
        figures = json.loads(done.stdout)
        assert {topic["name"]: topic["size"] > 100000 for topic in figures["topics"]} == \
            {"big": True, "small": False, "t" * 200: False}
        assert figures["groups"] == [{"name": "日本語" * 20, "lag": 60, "records": 0}], figures["groups"]
        text = harness.millrace("top", "--once", "-s", broker.socket).stdout.decode()
        assert "\x1b" not in text and re.search(r"^big +0 +0 +0 +98\.\dK$", text, re.M), text
        assert all(columns_of(line) <= 80 for line in text.splitlines()), text


def test_rates() -> None:
    with broker_with_topics() as broker:
        top = harness.spawn([harness.MILLRACE, "top", "--json", "-s", broker.socket], stdout=subprocess.PIPE)
        records = seconds = 0.0
        json.loads(top.stdout.readline())
        harness.millrace("produce", "small", "-q", broker=broker, input="\n".join("x" for _ in range(5000)))
        while records < 4999:
            figures = json.loads(top.stdout.readline())
            records += figures["records_in"] * figures["seconds"]
            seconds += figures["seconds"]
            assert seconds < harness.WAIT_S, records
        assert round(records) == 5000 and figures["produce"]["p99_ms"] >= figures["produce"]["median_ms"] > 0, figures
        harness.kill(top)


def test_screen_follows_the_size_and_the_keys() -> None:
    with broker_with_topics() as broker:
        screen = Screen(broker)
        lines = screen.wait(lambda lines: any(line.startswith("big") for line in lines), "the first picture")
        assert len(lines) == 24 and all(columns_of(line) <= 80 for line in lines), lines
        assert "q quit" in lines[-1] and [line for line in lines if line.startswith("日本語")], lines
        screen.resize(40, 10)
        lines = screen.wait(lambda lines: len(lines) == 10, "the new size")
        assert all(columns_of(line) <= 40 for line in lines), lines
        screen.resize(100, 30)
        screen.wait(lambda lines: len(lines) == 30, "a larger size")
        for keys, head in (b"s", "*SIZE"), (b"\x1b[C", "*TOPIC"), (b"\x1b[C", "*REC/S"), (b"\x1b[D", "*TOPIC"):
            screen.type(keys)
            screen.wait(lambda lines: any(head in line for line in lines), f"{head} after {keys!r}")
        screen.type(b"q")
        assert screen.end() == 0


def test_terminal_is_restored_after_each_end() -> None:
    with broker_with_topics() as broker:
        for number in signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT:
            screen = Screen(broker)
            screen.wait(bool, "a picture")
            screen.process.send_signal(number)
            assert screen.end() == -number
        screen = Screen(broker)
        screen.wait(bool, "a picture")
        screen.type(b"\x03")
        assert screen.end() == -signal.SIGINT
        screen = Screen(broker)
        screen.wait(bool, "a picture")
        broker.stop()
        assert screen.end() == 3 and "no broker answers" in screen.text.partition(LEAVE)[2], screen.text[-300:]


if __name__ == "__main__":
    harness.main(globals())

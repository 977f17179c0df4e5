"""Reads the records of some topics."""

from __future__ import annotations

import collections
import contextlib
import ctypes
import itertools
import math
import threading
import time
import weakref
from collections.abc import Iterator
from types import TracebackType
from typing import TYPE_CHECKING, Optional

from . import _library, _records

if TYPE_CHECKING:
    from ._broker import Broker


class Reader:
    """Made by Broker.reader. It has a position in its topics, which each record moves."""

    def __init__(self, broker: Broker, topics: tuple[str, ...], timeout_ms: int, config: list[str]) -> None:
        self.timeout_ms = timeout_ms
        self._broker = broker  # it must not end before the reader
        self._topics = list(topics)
        self._left: collections.deque[_records.Record] = collections.deque()
        self._found = ctypes.c_void_p()  # the records of the last millrace_read
        self._counts: list[int] = []  # its result, until its records are in _left
        self._left_before = 0  # the length of _left before it
        self._busy = False
        self._lock = threading.RLock()  # only one thread at a time may use a reader of C
        pointer = ctypes.c_void_p()
        broker._use.call("reader_open", ctypes.byref(pointer), broker._use, _library.strings(topics),
                         _library.strings(config))
        self._pointer = pointer.value
        self._free = weakref.finalize(self, _library.library.millrace_reader_close, pointer)

    def read(self, timeout_ms: Optional[int] = None) -> list[_records.Record]:
        """Return the next records. The list is empty if there were none in this time; -1 has no limit."""
        with self._lock:
            self._collect()
            if not self._left:
                self._fetch(self.timeout_ms if timeout_ms is None else timeout_ms)
            records = list(self._left)
            self._left.clear()
            return records

    def take(self, count: int, timeout_ms: int = 10000) -> list[_records.Record]:
        """Return the next `count` records as soon as they exist, or raise Error if they do not in this time."""
        with self._lock:
            end = time.monotonic() + timeout_ms / 1000
            self._collect()
            if not self._left:
                self._fetch(0)
            while len(self._left) < count and (left := end - time.monotonic()) > 0:
                self._fetch(math.ceil(left * 1000))
            if len(self._left) < count:
                raise _library.Error(f"{len(self._left)} of {count} records came in {timeout_ms} ms",
                                     _library.Code.TIME)
            records = list(self._left)
            taken, self._left = records[:count], collections.deque(records[count:])
            return taken

    def __iter__(self) -> Iterator[_records.Record]:
        """Yield records until there are none for timeout_ms. The next loop continues there."""
        while True:
            with self._lock:
                self._collect()
                if not self._left:
                    self._fetch(self.timeout_ms)
                if not self._left:
                    return
                record = self._left.popleft()
            yield record

    def _fetch(self, timeout_ms: int) -> None:
        """Wait for more records, and add them to _left.

        A signal that arrives during millrace_read raises its exception as soon as Python code runs again, before an
        assignment could keep the result. So list.extend makes the call, and stores the result by itself.
        """
        error = _library.ErrorStruct()
        self._left_before = len(self._left)
        for part_ms in _library.timeouts(timeout_ms):
            with self._in_use() as pointer:
                arguments = (pointer, ctypes.byref(self._found), part_ms, ctypes.byref(error))
                self._counts.extend(itertools.starmap(_library.library.millrace_read, [arguments]))
            count = self._counts[0]
            self._collect()
            if _library.checked(count, error):
                return

    def _collect(self) -> None:
        """Add the records of the last millrace_read to _left, if they are not there yet. Can be repeated after an
        exception at any point."""
        if self._counts and self._counts[0] > 0:
            while len(self._left) > self._left_before:
                self._left.pop()
            with self._in_use():
                self._left.extend(_records.copy_records(self._found.value or 0, self._counts[0], self._topics))
        self._counts.clear()

    def fileno(self) -> int:
        """Return a file descriptor for select or an event loop. It is readable if there may be records."""
        return int(_library.library.millrace_reader_fd(self._open()))

    def close(self) -> None:
        with self._lock:
            self._pointer = None
            if not self._busy:
                self._free()

    def __enter__(self) -> Reader:
        return self

    def __exit__(self, kind: Optional[type[BaseException]], problem: Optional[BaseException],
                 trace: Optional[TracebackType]) -> None:
        self.close()

    def _open(self) -> int:
        if self._pointer is None:
            raise _library.Error("the reader is closed", _library.Code.CLOSED)
        return self._pointer

    @contextlib.contextmanager
    def _in_use(self) -> Iterator[int]:
        """Yield the pointer. If a handler of a signal closes the reader meanwhile, it is freed afterwards."""
        try:
            self._busy = True
            yield self._open()
        finally:
            self._busy = False
            if self._pointer is None:
                self._free()

    def _check_position(self) -> None:
        """Check that a commit may store the position, which is after all records that C returned."""
        self._collect()
        if self._left:
            raise ValueError(f"the program has not taken {len(self._left)} records whose position would be stored, too:"
                             " use Reader.read, which returns all of them")

"""The broker."""

from __future__ import annotations

import collections
import contextlib
import ctypes
import functools
import json
import os
import threading
import time
import weakref
from collections.abc import Iterable, Iterator, Mapping
from types import TracebackType
from typing import Any, Optional

from . import _library, _records
from ._reader import Reader

QUIET_MS = 1000


def _merged(first: Mapping[str, object], config: Optional[Mapping[str, object]], port: Optional[int],
            settings: Mapping[str, object]) -> dict[str, object]:
    """Return all settings. Later ones replace earlier ones, and an underscore in an argument's name is a dot."""
    merged = {**first, **(config or {})}
    if port is not None:
        merged["listeners"] = f"PLAINTEXT://127.0.0.1:{port}"
    return {**merged, **_dotted(settings)}


def _dotted(settings: Mapping[str, object]) -> dict[str, object]:
    return {key.replace("_", "."): value for key, value in settings.items()}


class _Use:
    """A broker of C, as an argument of its functions. No call may begin while it is freed, so the calls are counted.

    A handler of a signal can run between any two steps of its thread, and raise an exception or close the broker. So
    `close` does not wait for calls of its own thread; ctypes refuses them when _as_parameter_ is gone.
    """

    def __init__(self, pointer: Optional[int]) -> None:
        self._as_parameter_ = pointer
        self._lock = threading.RLock()
        self._changed = threading.Condition(self._lock)
        self._calls: collections.Counter[int] = collections.Counter()  # for each thread
        self._refused = False
        self._process = os.getpid()

    @contextlib.contextmanager
    def counted(self) -> Iterator[None]:
        thread = threading.get_ident()
        with self._lock:
            if self._refused:
                raise _library.Error("the broker is closed", _library.Code.CLOSED)
            self._calls[thread] += 1
        try:
            yield
        except ctypes.ArgumentError:
            if self._refused:
                raise _library.Error("the broker is closed", _library.Code.CLOSED) from None
            raise
        finally:
            with self._lock:
                self._calls[thread] -= 1
                if not self._calls[thread]:
                    del self._calls[thread]
                self._changed.notify_all()

    def call(self, name: str, *arguments: Any) -> int:
        with self.counted():
            return _library.call(name, *arguments)

    def end(self) -> Optional[int]:
        """Stop the broker, and wait for the calls that have begun. Return the pointer, but only once."""
        own = {threading.get_ident()}
        with self._lock:
            if not self._refused:
                self._refused = True
                _library.library.millrace_stop(self)
            # In a forked process the other threads do not exist.
            self._changed.wait_for(lambda: self._calls.keys() <= own or self._process != os.getpid())
            pointer: Optional[int] = vars(self).pop("_as_parameter_", None)
            return pointer

    def close(self) -> None:
        _library.library.millrace_close(self.end(), None)


class Broker:
    """A broker that runs on threads of this process. Any thread may use it.

    Without settings it keeps its data in memory and has no port. `port=0` lets Kafka clients connect to a free port
    of 127.0.0.1; `address` has it. All other settings have the names of Apache Kafka, such as `"log.dirs"` in a dict
    or `log_dirs=` as an argument. The broker writes its log to the logger `millrace`.
    """

    def __init__(self, config: Optional[Mapping[str, object]] = None, *, port: Optional[int] = None,
                 **settings: object) -> None:
        merged = _merged({"log.dirs": ":memory:", **_library.program()}, config, port, settings)
        _library.interruptible(lambda: self._start(merged, None))

    def copy(self, config: Optional[Mapping[str, object]] = None, *, port: Optional[int] = None,
             **settings: object) -> Broker:
        """Start another broker with the same settings, except those given here, and with a copy of the data.

        Both must keep their data in memory. This takes milliseconds, whatever the size of the data.
        """
        other = Broker.__new__(Broker)

        def start() -> None:
            with self._use.counted():
                other._start(_merged(self._config, config, port, settings), self._use._as_parameter_)

        _library.interruptible(start)
        return other

    def _start(self, config: dict[str, object], copy_of: Optional[int]) -> None:
        self._may_fail = False  # a test has asked for its failure
        if config.get("clock") == "manual":  # a copy continues at the time that pass_time has reached
            config.setdefault("clock.start.ms", time.time_ns() // 1000000)
        self._config = config
        lines, pointer = _library.strings(_library.settings(config)), ctypes.c_void_p()
        options = _library.Options(ctypes.sizeof(_library.Options), 0, ctypes.addressof(lines), None,
                                   _library.log_function, None, copy_of)
        _library.call("open", ctypes.byref(pointer), ctypes.byref(options))
        self._use = _Use(pointer.value)
        weakref.finalize(self, self._use.close)
        self.address: str = _library.library.millrace_address(pointer).decode()

    def send(self, topic: str, value: _records.Data, key: _records.Data = None, headers: _records.Headers = (),
             timestamp: int = _records.NONE, partition: int = _records.NONE) -> None:
        """Write one record. It is durable when this returns. A missing topic is created."""
        self.write([_records.Record(topic, value, key, headers, timestamp, partition)])

    def write(self, records: Iterable[_records.Record], reader: Optional[Reader] = None, timeout_ms: int = -1) -> None:
        """Write all of these records or, after an error or a crash, none.

        With a reader that has a group, its position is stored together with the records: if they are the results for
        what it has read, each record is processed exactly once.
        """
        batch = _records.Batch(records)
        if reader is None:
            self._commit(batch.unit(None), timeout_ms)
            return
        with reader._lock:
            reader._check_position()
            with reader._in_use() as pointer:
                self._commit(batch.unit(pointer), timeout_ms)

    def _commit(self, unit: _library.Unit, timeout_ms: int) -> None:
        """Commit a write batch. With a timeout of 0, millrace_commit waits for space as long as with -1."""
        for part_ms in _library.timeouts(timeout_ms or -1):
            try:
                self._use.call("commit", self._use, ctypes.byref(unit), part_ms)
                return
            except _library.Error as error:
                if error.code != _library.Code.TIME:
                    raise
                late = error.args
        raise _library.Error(*late)

    def reader(self, *topics: str, group: Optional[str] = None, timeout_ms: Optional[int] = None,
               config: Optional[Mapping[str, object]] = None, **settings: object) -> Reader:
        """Return a reader of some topics, which begins with their first record.

        A loop over it ends when there is no further record for timeout_ms: by default one second, and 0 with
        clock="manual", because then nothing is left to wait for. With a group, the reader begins at the
        position that `write` has stored. The settings are those of Kafka's consumers that millrace.h lists.
        """
        merged = {**(config or {}), **_dotted(settings)}
        if group is not None:
            merged["group.id"] = group
        if timeout_ms is None:
            timeout_ms = 0 if self._config.get("clock") == "manual" else QUIET_MS
        return Reader(self, topics, timeout_ms, _library.settings(merged))

    def ask(self, what: str, body: object = None) -> Any:
        """Send a request to the control API, such as ask("POST /v1/topics", {"name": "posts", "partitions": 4}).

        The body and the result are what JSON can express. millrace.h lists the requests.
        """
        return _library.interruptible(functools.partial(self._ask, what, body), daemon=True)

    def _ask(self, what: str, body: object) -> Any:
        answer = ctypes.c_void_p()
        self._use.call("ask", self._use, what.encode(), None if body is None else json.dumps(body).encode(),
                       ctypes.byref(answer))
        if what == "POST /v1/faults" and isinstance(body, dict) and ("end" in body or body.get("disk") == "broken"):
            self._may_fail = True
        try:
            text = ctypes.string_at(answer.value) if answer.value else b""
        finally:
            _library.library.millrace_free(answer)
        return json.loads(text) if text.strip() else None

    def pass_time(self, ms: int) -> None:
        """Let time pass in a broker with clock="manual". Everything that is due in this time happens before this
        returns."""
        _library.interruptible(lambda: self._pass_time(ms), daemon=True)

    def _pass_time(self, ms: int) -> None:
        self._use.call("pass", self._use, ms)
        self._config["clock.start.ms"] = int(str(self._config["clock.start.ms"])) + ms

    def close(self) -> None:
        """Stop the broker. Calls of other threads end with Error.

        Raises Error if the broker has failed, unless POST /v1/faults has asked for that.
        """
        pointer = self._use.end()
        try:
            if pointer:
                _library.interruptible(lambda: _library.call("close", pointer))
        except _library.Error as error:
            if error.code != _library.Code.FAILED or not self._may_fail:
                raise

    def __enter__(self) -> Broker:
        return self

    def __exit__(self, kind: Optional[type[BaseException]], problem: Optional[BaseException],
                 trace: Optional[TracebackType]) -> None:
        self.close()

"""The functions and structs of millrace/millrace.h, and the exception for its errors."""

from __future__ import annotations

import ctypes
import enum
import logging
import math
import pathlib
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, TypeVar

NAME = "libmillrace.so.0"
LEVELS = {0: logging.ERROR, 1: logging.WARNING, 2: logging.INFO, 3: logging.DEBUG}
SIGNAL_MS = 50  # how long the main thread waits before Python can run the handlers of signals
_Result = TypeVar("_Result")
_logger = logging.getLogger("millrace")


class Code(enum.IntEnum):
    """What a program can do after an error. After the first four, nothing has changed."""

    TIME = -1  # the time is up: call again
    ARGS = -2  # the arguments or the configuration are wrong
    REFUSED = -3  # the broker refuses the request; Error.kafka has the reason
    SYSTEM = -4  # the system refuses something; Error.errno has the reason
    CLOSED = -5  # the broker was closed, or this is a forked child process
    FAILED = -6  # the disk has failed: close the broker and open it again
    STUCK = -7  # a callback of a processor has not returned


class Error(Exception):
    """An error of the broker. `kafka` is Kafka's error code, `errno` that of the system; 0 if there is none."""

    def __init__(self, text: str, code: Code, kafka: int = 0, errno: int = 0) -> None:
        super().__init__(text, code, kafka, errno)
        self.text = text
        self.code = code
        self.kafka = kafka
        self.errno = errno

    def __str__(self) -> str:
        return self.text


class ErrorStruct(ctypes.Structure):
    _fields_ = [("code", ctypes.c_int32), ("kafka", ctypes.c_int32), ("system", ctypes.c_int32),
                ("rsv", ctypes.c_int32), ("text", ctypes.c_char * 240)]


class Options(ctypes.Structure):
    _fields_ = [("size", ctypes.c_uint32), ("flags", ctypes.c_uint32), ("config", ctypes.c_void_p),
                ("modules", ctypes.c_void_p), ("log", ctypes.c_void_p), ("context", ctypes.c_void_p),
                ("copy_of", ctypes.c_void_p)]


class Unit(ctypes.Structure):
    _fields_ = [("size", ctypes.c_uint32), ("flags", ctypes.c_uint32), ("topics", ctypes.c_void_p),
                ("records", ctypes.c_void_p), ("count", ctypes.c_size_t), ("reader", ctypes.c_void_p)]


def program() -> dict[str, str]:
    """Return the setting with the program `millrace` of this package, which runs processors from files."""
    package = pathlib.Path(__file__).resolve().parent
    if not (package / NAME).exists():
        return {}
    # An environment has bin/ and lib/python3.x/site-packages/; `pip install --target` puts bin/ beside the package.
    found = (parent / "bin" / "millrace" for parent in list(package.parents)[:4])
    return next(({"processors.program": str(path)} for path in found if path.exists()), {})


def _load() -> ctypes.CDLL:
    """Load the library of this package or, if the package was not installed from a wheel, that of the system."""
    own = pathlib.Path(__file__).with_name(NAME)
    library = ctypes.CDLL(str(own) if own.exists() else NAME)
    pointer, number, wide = ctypes.c_void_p, ctypes.c_int, ctypes.c_int64
    functions: dict[str, tuple[Any, list[Any]]] = {
        "open": (number, [pointer, pointer, pointer]),
        "address": (ctypes.c_char_p, [pointer]),
        "stop": (None, [pointer]),
        "close": (number, [pointer, pointer]),
        "commit": (number, [pointer, pointer, wide, pointer]),
        "reader_open": (number, [pointer, pointer, pointer, pointer, pointer]),
        "read": (number, [pointer, pointer, wide, pointer]),
        "reader_fd": (number, [pointer]),
        "reader_close": (None, [pointer]),
        "ask": (number, [pointer, ctypes.c_char_p, ctypes.c_char_p, pointer, pointer]),
        "free": (None, [pointer]),
        "pass": (number, [pointer, wide, pointer]),
    }
    for name, (result, arguments) in functions.items():
        function = getattr(library, f"millrace_{name}")
        function.restype, function.argtypes = result, arguments
    return library


def _log(_: object, level: int, line: bytes) -> None:
    _logger.log(LEVELS.get(level, logging.CRITICAL), "%s", line.decode(errors="replace"))


library = _load()
# One function for all brokers, so that it exists as long as any of them.
_log_callback = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.c_int, ctypes.c_char_p)(_log)
log_function = ctypes.cast(_log_callback, ctypes.c_void_p).value


def call(name: str, *arguments: Any) -> int:
    """Call a function whose last argument is the error. Return its result, or raise Error."""
    error = ErrorStruct()
    return checked(getattr(library, f"millrace_{name}")(*arguments, ctypes.byref(error)), error)


def checked(result: int, error: ErrorStruct) -> int:
    """Return the result of a function, or raise its error."""
    if result < 0:
        raise Error(error.text.decode(errors="replace"), Code(result), error.kafka, error.system)
    return result


def _handles_signals() -> bool:
    """Return whether this is the thread on which Python runs handlers, which it does only between calls of C."""
    return threading.current_thread() is threading.main_thread()


def timeouts(timeout_ms: int) -> Iterator[int]:
    """Divide a timeout among several calls, between which Python can handle signals. -1 has no limit."""
    end, left = time.monotonic() + timeout_ms / 1000, timeout_ms
    while _handles_signals() and (timeout_ms < 0 or left > SIGNAL_MS):
        yield SIGNAL_MS
        left = max(1, math.ceil((end - time.monotonic()) * 1000))
    yield left


def interruptible(work: Callable[[], _Result], daemon: bool = False) -> _Result:
    """Call a function that has no timeout. If a handler of a signal raises an exception meanwhile, it continues in the
    background. The program waits for it at its end, unless `daemon` is set."""
    if not _handles_signals():
        return work()
    results: list[_Result] = []
    errors: list[BaseException] = []
    running = threading.Lock()

    def run() -> None:
        try:
            results.append(work())
        except BaseException as error:
            errors.append(error)
        running.release()

    running.acquire()
    try:
        threading.Thread(target=run, name="millrace", daemon=daemon).start()
    except RuntimeError:  # there are too many threads, or the interpreter is ending
        return work()
    while not running.acquire(timeout=SIGNAL_MS / 1000):
        pass
    if errors:
        raise errors.pop()
    return results[0]


def strings(items: Iterable[str]) -> ctypes.Array[ctypes.c_char_p]:
    """Return a list of C strings with NULL at the end."""
    encoded = [item.encode() for item in items]
    if any(b"\0" in item for item in encoded):
        raise ValueError("a name or a setting contains a NUL character")
    return (ctypes.c_char_p * (len(encoded) + 1))(*encoded, None)


def settings(config: Mapping[str, object]) -> list[str]:
    """Return the lines KEY=VALUE."""
    return [f"{key}={_setting(value)}" for key, value in config.items()]


def _setting(value: object) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, (list, tuple)):
        return ",".join(map(str, value))
    return str(value)

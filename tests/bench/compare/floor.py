"""floor.py - what the machine takes for the least that a broker has to do: the part `floor` of brokers.py.

One thread moves bytes between a file and a connection to 127.0.0.1, in pieces of 1 MiB, and does nothing else. Another
process is the client. A broker can't need much less CPU than this thread.
"""

import contextlib
import multiprocessing
import os
import pathlib
import socket
import ssl
import statistics
import tempfile
import time
import typing

PIECE = 1 << 20
SLEEPS, SLEEP_S = 5000, 0.001


def processor_times() -> tuple[int, int]:
    """Return the ticks in which the host of a virtual machine ran something else (steal time), and all ticks."""
    ticks = [int(word) for word in pathlib.Path("/proc/stat").read_text().split()[1:9]]
    return ticks[7], sum(ticks)


def receive(connection: socket.socket, size: int, keep: typing.Callable[[memoryview], object]) -> None:
    piece = memoryview(bytearray(PIECE))
    flags = 0 if isinstance(connection, ssl.SSLSocket) else socket.MSG_WAITALL
    for _ in range(size // PIECE):
        have = 0
        while have < PIECE:
            count = connection.recv_into(piece[have:], 0, flags)
            if not count:
                raise ConnectionResetError
            have += count
        keep(piece)


def client(port: int, size: int, authority: str | None, produces: bool) -> None:
    connection = socket.create_connection(("127.0.0.1", port))
    if authority:
        connection = ssl.create_default_context(cafile=authority).wrap_socket(connection, server_hostname="127.0.0.1")
    with connection:
        if produces:
            piece = os.urandom(PIECE)
            for _ in range(size // PIECE):
                connection.sendall(piece)
            connection.recv(1)  # closing with unread input would reset the connection
        else:  # like `millrace bench`, save wake-ups; the end of the connection wakes it for the last bytes
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, PIECE // 2)
            receive(connection, size, len)


@contextlib.contextmanager
def accepted(size: int, tls: typing.Any, produces: bool) -> typing.Iterator[socket.socket]:
    """Start a client, and yield the connection to it. `tls` is a broker.Tls, or None."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        words = (listener.getsockname()[1], size, tls and tls.certificate, produces)
        process = multiprocessing.Process(target=client, args=words, daemon=True)
        process.start()
        connection = listener.accept()[0]
    if tls:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)  # it prefers TLS 1.3 with AES-256-GCM
        context.load_cert_chain(tls.broker_settings["ssl.keystore.location"])
        connection = context.wrap_socket(connection, server_side=True)
    with connection:
        yield connection
    process.join()


def send(connection: socket.socket, size: int, file: int) -> None:
    piece = bytearray(PIECE)
    if not isinstance(connection, ssl.SSLSocket):
        position = 0
        while position < size:
            position += os.sendfile(connection.fileno(), file, position, min(PIECE, size - position))
        return
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
    for position in range(0, size, PIECE):
        os.preadv(file, [piece], position)
        connection.sendall(piece)


def throughput(megabytes: int, tls: typing.Any) -> dict[str, float]:
    """Return the CPU-seconds per GB for writing received bytes to the page cache, and for sending them from there."""
    size = max(1, megabytes * 10 ** 6 // PIECE) * PIECE
    with tempfile.TemporaryDirectory(prefix="floor-") as name, open(pathlib.Path(name, "file"), "w+b", 0) as file:
        with accepted(size, tls, True) as connection:
            began = time.thread_time()
            receive(connection, size, file.write)
            produce = time.thread_time() - began
        with accepted(size, tls, False) as connection:
            began = time.thread_time()
            send(connection, size, file.fileno())
            consume = time.thread_time() - began
    return {"produce, CPU-s per GB": produce / size * 1e9, "consume, CPU-s per GB": consume / size * 1e9}


def lateness() -> dict[str, float]:
    """Return how late a thread wakes that only sleeps. A latency from the intended send time includes this."""
    late, due = [], time.monotonic()
    for _ in range(SLEEPS):
        due += SLEEP_S
        time.sleep(max(0.0, due - time.monotonic()))
        late.append((time.monotonic() - due) * 1000)
    quantiles = statistics.quantiles(late, n=1000)
    return {"p99, ms": quantiles[989], "p99.9, ms": quantiles[998]}

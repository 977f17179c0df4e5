"""harness.py - a real broker process for tests: start it, ask it, kill it, and never leave it behind.

    import harness
    def test_answers():
        with harness.Broker() as broker:
            out = harness.millrace("topics", "list", broker=broker)
    harness.main(globals())

A Broker owns a directory under the system's temporary one (its data, its log) and a port outside the
kernel's ephemeral range, so that no outgoing connection takes it (or meets itself on it) while the
broker is down. start() returns once the broker has answered an ApiVersions request. Every process
started here dies with the test: leaving the `with` block ends it, and the kernel kills it should the
test itself be killed.

main() runs every function named test_*, prints TAP (meson counts the cases) and exits 1 when one failed.
Tests marked @long_only or @unsanitized are left out of the plan where they do not apply. With arguments
the named tests run, whatever their marks; --list names all tests.

Environment: MILLRACE_BUILD is the build directory (meson sets it; else build/ of the checkout).
CHECK_LEVEL is `normal` (the default) or `long`. SEED=N repeats a random test.
WIRE_BOOTSTRAP=HOST:PORT makes the tests that use shared_broker() run against a cluster that is already
there, for example Apache Kafka: what passes here and not there is a difference to explain.
"""

import atexit
import contextlib
import ctypes
import functools
import http.client
import json
import os
import pathlib
import random
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
import traceback

ROOT = pathlib.Path(__file__).resolve().parents[3]
BUILD = pathlib.Path(os.environ.get("MILLRACE_BUILD", ROOT / "build")).resolve()
MILLRACE = BUILD / "millrace"

LEVEL = os.environ.get("CHECK_LEVEL") or "normal"
if LEVEL not in ("normal", "long"):
    sys.exit(f"CHECK_LEVEL is '{LEVEL}'; the levels are normal and long")
LONG = LEVEL == "long"
NORMAL_SEED = 1

# A wait ends as soon as its condition is true. So these limits are long: only a test that fails waits for their end.
WAIT_S = 60
RUN_S = 120
# An operation that waits for nothing takes less, even on a slow and busy machine. Less than the 30 s that the tests
# let clients wait.
AT_ONCE_S = 25
# A timeout that a test lets expire, although the steps before must finish within it.
EXPIRES_S = 8
LOG_TAIL_SIZE = 8000
ERROR_TAIL_SIZE = 4000
ERROR_LINES_FIRST = 3


class Skip(Exception):
    """Raise it if the machine lacks something that the test needs; the reason is printed and counted as a skip."""


class Failed(AssertionError):
    """A wait of the harness itself ran out, or a process ended as it should not."""


# ---- processes ---------------------------------------------------------------------------------

_processes = []
_libc = ctypes.CDLL(None, use_errno=True)
PR_SET_PDEATHSIG = 1


def _die_with_parent():
    _libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def spawn(command, **options):
    """A Popen in its own process group that dies with this process."""
    process = subprocess.Popen([str(word) for word in command], preexec_fn=_die_with_parent,
                               start_new_session=True, **options)
    _processes.append(process)
    return process


def kill(process):
    """SIGKILL to the whole group of `process` and wait for it; fine when it has already ended."""
    if process.poll() is None:
        try:
            os.killpg(process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
    process.wait()
    if process in _processes:
        _processes.remove(process)


@atexit.register
def _kill_all():
    for process in list(_processes):
        kill(process)


def _errors(err):
    """Return the end of a program's stderr. Its last lines, which name the error, also come first: logs get cut."""
    lines = err[-ERROR_TAIL_SIZE:].decode(errors="replace").splitlines()
    last = [line for line in lines if line.strip(" ^~")][-ERROR_LINES_FIRST:]
    return "\n".join([*last, "---- stderr, its end", *lines])


def _communicate_until(process, text, timeout_s):
    """Return stdout and stderr of a process that ends by itself, or is killed when `text` is in its stderr."""
    def has_ended():
        try:
            return process.communicate(timeout=0.02)
        except subprocess.TimeoutExpired as so_far:
            if text in (so_far.stderr or b""):
                process.kill()
            return None
    return wait_until(has_ended, timeout_s, f"the end of {process.args[0]}, or {text!r}", every_s=0)


def run(command, input=None, timeout_s=RUN_S, check=True, env=None, until=None):
    """Run to the end; a CompletedProcess with bytes in stdout and stderr. check: exit code 0 or Failed.

    `env` adds variables; None removes one. `until` is for a program without input that tries again after an error:
    it is killed when these bytes are in its stderr.
    """
    variables = {name: value for name, value in {**os.environ, **(env or {})}.items() if value is not None}
    process = spawn(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=variables)
    if isinstance(input, str):
        input = input.encode()
    try:
        if until:
            out, err = _communicate_until(process, until, timeout_s)
        else:
            out, err = process.communicate(input or b"", timeout=timeout_s)
    except subprocess.TimeoutExpired:
        kill(process)
        out, err = process.communicate()
        raise Failed(f"{pathlib.Path(command[0]).name} ran longer than {timeout_s} s\n{_errors(err)}\n"
                     f"command: {[str(w) for w in command]}")
    _processes.remove(process)
    if check and process.returncode != 0:
        raise Failed(f"{pathlib.Path(command[0]).name} ended with {process.returncode}\n{_errors(err)}\n"
                     f"command: {[str(w) for w in command]}")
    return subprocess.CompletedProcess(command, process.returncode, out, err)


def millrace(*words, broker=None, input=None, timeout_s=RUN_S, check=True, env=None):
    """`millrace WORDS...`; with a broker, client commands get its address and `process` its socket."""
    more = {"KAFKA_LIBS": None}  # the broker warns of KAFKA_... that is no key of it
    words = list(words)
    if broker and words[0] == "process":
        more["MILLRACE_SOCKET"] = str(broker.socket)
    elif broker:
        words += ["-b", broker.bootstrap]
    return run([MILLRACE, *words], input=input, timeout_s=timeout_s, check=check, env={**more, **(env or {})})


def kcat(broker, *words, input=None, **options):
    """Run kcat and return its standard output."""
    return run(["kcat", "-b", broker.bootstrap, *words], input=input, **options).stdout


@functools.cache
def is_sanitized():
    """Was the broker built with a sanitizer? Then its times and memory say nothing."""
    return MILLRACE.exists() and b"__asan_" in MILLRACE.read_bytes()


def checks_speed():
    """Return whether this run asserts times. The normal level does not, since its machine may be busy."""
    return LONG and not is_sanitized()


@contextlib.contextmanager
def time_limit(seconds):
    """Assert that the block takes less than `seconds`, if this run checks speed."""
    began = time.monotonic()
    yield
    took = time.monotonic() - began
    assert not checks_speed() or took < seconds, f"{took:.1f} s, the limit is {seconds} s"


# ---- ports and waiting -------------------------------------------------------------------------

def free_port():
    """A port on 127.0.0.1 that nobody listens on, below the kernel's ephemeral range."""
    try:
        low = int(pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
    except OSError:
        low = 32768
    choice = random.SystemRandom()
    for _ in range(200):
        port = choice.randrange(10000, low) if low > 11000 else choice.randrange(61000, 65536)
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
                return port
            except OSError:
                continue
    raise Failed("no free port found in 200 tries")


def wait_until(condition, timeout_s=WAIT_S, what="the condition", every_s=0.02):
    """Poll until condition() is true and return its value; Failed when time is up."""
    end = time.monotonic() + timeout_s
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise Failed(f"{what}: not within {timeout_s} s")
        time.sleep(every_s)


# ---- just enough of the protocol to ask "are you there?" ---------------------------------------

def receive_exactly(connection, size):
    data = bytearray()
    while len(data) < size:
        piece = connection.recv(size - len(data))
        if not piece:
            raise ConnectionError(f"closed after {len(data)} of {size} bytes")
        data += piece
    return bytes(data)


def request(connection, api_key, api_version, body, correlation_id=1, client_id=b"harness"):
    """Send one request with header v1 (not the flexible one); the answer's bytes after the correlation id."""
    header = struct.pack(">hhih", api_key, api_version, correlation_id, len(client_id)) + client_id
    frame = header + body
    connection.sendall(struct.pack(">i", len(frame)) + frame)
    size, = struct.unpack(">i", receive_exactly(connection, 4))
    answer = receive_exactly(connection, size)
    if struct.unpack(">i", answer[:4])[0] != correlation_id:
        raise Failed("an answer with somebody else's correlation id")
    return answer[4:]


def api_versions(host, port, timeout_s=AT_ONCE_S):
    """{api key: (lowest, highest)} as the broker advertises them."""
    with socket.create_connection((host, port), timeout=timeout_s) as connection:
        answer = request(connection, 18, 0, b"")
    error, count = struct.unpack(">hi", answer[:6])
    if error:
        raise Failed(f"ApiVersions answered error {error}")
    rows = struct.iter_unpack(">hhh", answer[6:6 + 6 * count])
    return {key: (low, high) for key, low, high in rows}


def answers(broker):
    """Return the advertised APIs, None while the broker does not answer."""
    try:
        return api_versions(broker.host, broker.port)
    except OSError:
        return None


# ---- the broker --------------------------------------------------------------------------------

class Broker:
    """One `millrace serve` with its own data directory.

    settings   extra --set keys, e.g. {"num.partitions": 4}; `arguments`: more words for serve
    wrapper    words before the command, e.g. ["strace", "-f"]
    """

    def __init__(self, settings=None, arguments=(), wrapper=(), env=None, port=None, start=True, directory=None):
        self.directory = pathlib.Path(directory or tempfile.mkdtemp(prefix="millrace-wire-"))
        self._owns_directory = directory is None
        self.data = self.directory / "data"
        self.log_path = self.directory / "broker.log"
        self.host = "127.0.0.1"
        self.port = port or free_port()
        self.settings = dict(settings or {})
        self.arguments = list(arguments)
        self.wrapper = list(wrapper)
        self.env = dict(env or {})
        self.process = None
        self.ready_ms = None
        atexit.register(self.remove)
        if start:
            self.start()

    @property
    def bootstrap(self):
        return f"{self.host}:{self.port}"

    @property
    def socket(self):
        """The control socket of the broker."""
        return pathlib.Path(self.settings.get("control.socket", self.data / "control.sock"))

    @property
    def pid(self):
        return self.process.pid

    def command(self):
        keys = {"listeners": f"PLAINTEXT://{self.bootstrap}", "log.dirs": self.data, **self.settings}
        words = [*self.wrapper, MILLRACE, "serve"]
        for key, value in keys.items():
            words += ["--set", f"{key}={value}"]
        return words + self.arguments

    def start(self, wait=True):
        """Start (again) on the same port and data directory. ready_ms: time to the first answered request."""
        if self.alive():
            raise Failed("the broker runs already")
        self.data.mkdir(parents=True, exist_ok=True)
        began = time.monotonic()
        env = {**os.environ, **self.env}
        env.pop("KAFKA_LIBS", None)  # a broker warns of KAFKA_... that is no key of it
        with open(self.log_path, "ab") as log:
            self.process = spawn(self.command(), stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=env)
        if wait:
            self.wait_ready()
            self.ready_ms = (time.monotonic() - began) * 1000
        return self

    def wait_ready(self, timeout_s=WAIT_S):
        def answers():
            if not self.alive():
                raise Failed(f"the broker ended with {self.process.returncode} while starting:\n{self.log_tail()}")
            try:
                return api_versions(self.host, self.port)
            except (OSError, ConnectionError):
                return None
        try:
            return wait_until(answers, timeout_s, "the broker's first answer", every_s=0.002)
        except Failed as problem:
            self.kill9()
            raise Failed(f"{problem}\n{self.log_tail()}") from None

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def kill9(self):
        """As a power cut of the process: SIGKILL, then wait."""
        if self.process is not None:
            kill(self.process)

    def stop(self, number=signal.SIGTERM, timeout_s=WAIT_S):
        """A graceful stop; the exit code. Failed when it takes too long."""
        self.process.send_signal(number)
        try:
            code = self.process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            self.kill9()
            raise Failed(f"the broker did not stop within {timeout_s} s of {number!r}:\n{self.log_tail()}") from None
        kill(self.process)
        return code

    def restart(self, crash=False):
        """kill -9 or a graceful stop, then start; self."""
        if crash:
            self.kill9()
        else:
            self.stop()
        return self.start()

    def ask(self, method, path, body=None):
        """Send a request to the control API. Return the status and the JSON of the response."""
        with contextlib.closing(http.client.HTTPConnection("localhost")) as connection:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.settimeout(RUN_S)
            connection.sock.connect(str(self.socket))
            connection.request(method, path, None if body is None else json.dumps(body))
            response = connection.getresponse()
            return response.status, json.load(response)

    def pass_time(self, ms):
        """With clock=manual: let time pass, and return when the broker has done all that was due."""
        status, answer = self.ask("POST", "/v1/time", {"pass_ms": ms})
        assert status == 200, answer

    def log_text(self):
        try:
            return self.log_path.read_text(errors="replace")
        except FileNotFoundError:
            return ""

    def log_tail(self):
        return self.log_text()[-LOG_TAIL_SIZE:]

    def status_kib(self, name):
        """A number from /proc/PID/status: "VmRSS", "VmHWM", ..."""
        for line in pathlib.Path(f"/proc/{self.pid}/status").read_text().splitlines():
            if line.startswith(name + ":"):
                return int(line.split()[1])
        raise Failed(f"no {name} in /proc/{self.pid}/status")

    def cpu_seconds(self):
        """User plus system time of the broker so far."""
        fields = pathlib.Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def wait_idle(self, seconds=0.4, share=0.25):
        """Wait for a period of `seconds` in which the broker uses at most this share of a core."""
        def is_idle():
            before = self.cpu_seconds()
            time.sleep(seconds)
            return self.cpu_seconds() - before <= seconds * share
        wait_until(is_idle, what="a broker that does no work")

    def remove(self):
        """End the process and delete the directory."""
        self.kill9()
        if self._owns_directory:
            shutil.rmtree(self.directory, ignore_errors=True)

    def __enter__(self):
        return self

    def __exit__(self, kind, problem, _):
        if problem is not None and not isinstance(problem, Skip):
            print("# ---- the broker's log, its end\n" + self.log_tail(), file=sys.stderr)
        self.remove()


class Cluster:
    """A cluster that somebody else runs (WIRE_BOOTSTRAP)."""

    def __init__(self, bootstrap):
        self.bootstrap = bootstrap
        self.host, _, port = bootstrap.rpartition(":")
        self.port = int(port)


_shared = None


def shared_broker():
    """One broker for all tests of a file (use topic names of your own), or the cluster of WIRE_BOOTSTRAP."""
    global _shared
    if _shared is None:
        outside = os.environ.get("WIRE_BOOTSTRAP")
        _shared = Cluster(outside) if outside else Broker()
    elif isinstance(_shared, Broker) and not _shared.alive():
        raise Failed(f"the shared broker has died:\n{_shared.log_tail()}")
    return _shared


_names = 0


def unique(prefix="t"):
    """A topic or group name that no other test uses."""
    global _names
    _names += 1
    return f"{prefix}-{os.getpid()}-{_names}-{random.SystemRandom().randrange(1 << 24):06x}"


def json_lines(data):
    return [json.loads(line) for line in data.splitlines() if line.strip()]


# ---- the runner --------------------------------------------------------------------------------

@functools.cache
def seed():
    """Return and print the seed of this run: SEED if set, a new one at the long level, else a fixed one."""
    number = int(os.environ.get("SEED") or (random.SystemRandom().randrange(1 << 32) if LONG else NORMAL_SEED))
    print(f"# SEED={number}", flush=True)
    return number


def long_only(case):
    """Mark a test that runs only at the long level: it is expensive, or asserts a time."""
    case.long_only = True
    return case


def unsanitized(case):
    """Mark a test that makes no sense in a build with a sanitizer."""
    case.unsanitized = True
    return case


def _applies(case):
    if hasattr(case, "long_only") and not LONG:
        return False
    return not (hasattr(case, "unsanitized") and is_sanitized())


def _run_case(case):
    try:
        case()
    except Skip as reason:
        return f"ok {{}} - {case.__name__} # SKIP {reason}", True
    except BaseException as problem:
        # The first lines of the message come before the traceback, too: logs get cut.
        message = f"{type(problem).__name__}: {problem}".splitlines()[:1 + ERROR_LINES_FIRST]
        for line in [f"{case.__name__} failed", *message, *traceback.format_exc().splitlines()]:
            print("#", line, file=sys.stderr)
        if isinstance(problem, KeyboardInterrupt):
            raise
        return f"not ok {{}} - {case.__name__}", False
    return f"ok {{}} - {case.__name__}", True


def main(names, *marks):
    """Run the tests among `names`. `marks`, such as long_only, apply to all of them."""
    cases = [value for name, value in names.items() if name.startswith("test_") and callable(value)]
    if not cases:
        sys.exit("this file has no tests")
    for mark in marks:
        cases = [mark(case) for case in cases]
    if sys.argv[1:] == ["--list"]:
        print("\n".join(case.__name__ for case in cases))
        return
    if sys.argv[1:]:
        unknown = set(sys.argv[1:]) - {case.__name__ for case in cases}
        if unknown:
            sys.exit(f"no such test: {', '.join(sorted(unknown))}")
        cases = [case for case in cases if case.__name__ in sys.argv[1:]]
    else:
        cases = [case for case in cases if _applies(case)]
    if not MILLRACE.exists():
        sys.exit(f"{MILLRACE} is not there: build it, or say with MILLRACE_BUILD where it is")
    for number in signal.SIGINT, signal.SIGQUIT, signal.SIGHUP:
        if signal.getsignal(number) == signal.SIG_IGN:  # in a background job; the tested programs would inherit it
            signal.signal(number, signal.SIG_DFL)
    print(f"1..{len(cases)}", flush=True)
    all_good = True
    for number, case in enumerate(cases, 1):
        line, good = _run_case(case)
        all_good = all_good and good
        print(line.format(number), flush=True)
    if isinstance(_shared, Broker):
        _shared.remove()
    sys.exit(0 if all_good else 1)

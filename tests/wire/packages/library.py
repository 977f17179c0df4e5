#!/usr/bin/env python3
"""Programs outside of the checkout use libmillrace as `meson install` leaves it: the examples of broker/library/.

KILL_ROUNDS=1000 is the long run of the test that kills a program.
"""

import collections
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
from installed_library import EXAMPLES, installed, need

KILL_ROUNDS = int(os.environ.get("KILL_ROUNDS", "30"))
ORDERS = 10000  # for every KILLS_OF_ORDERS kills: about as many as the program then processes
KILLS_OF_ORDERS = 10
PROGRAM_LIVES_S = 0.1  # at most, until it is killed
GO_BUILD_S = 400  # the first build also compiles Go's own packages
CPP = ["-x", "c++", "-std=c++17"]

PROJECT = """
project('mine', 'c')
executable('mine', 'mine.c', dependencies: dependency('millrace'))
"""
WRAP = """
[wrap-git]
url = file://%s
revision = %s
[provide]
dependency_names = millrace
"""


def check_embed(program: pathlib.Path) -> None:
    """Write a short and a long line, and read the long one with a client."""
    process = harness.spawn([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                            env={**os.environ, **installed().env})
    address = process.stdout.readline().decode().strip().removeprefix("bootstrap.servers=")
    process.stdin.write(b"short\nThis line has more than 20 bytes.\n")
    process.stdin.flush()
    found = harness.millrace("consume", "long-lines", "--follow", "-n", "1", "-b", address).stdout
    assert found == b"This line has more than 20 bytes.\n", found
    process.stdin.close()
    assert process.wait(harness.WAIT_S) == 0


def check_compiler(compiler: str, *options: str) -> None:
    need(compiler)
    for static in False, True:
        harness.run([installed().build("time_test", compiler, *options, static=static)], env=installed().env)
        check_embed(installed().build("embed", compiler, *options, static=static))
        installed().build("exactly_once", compiler, *options, static=static)


@harness.unsanitized
def test_gcc() -> None:
    check_compiler("gcc", "-std=c11")


@harness.unsanitized
def test_clang() -> None:
    check_compiler("clang-14", "-std=c11")


@harness.unsanitized
def test_gcc_with_cpp() -> None:
    check_compiler("g++", *CPP)


@harness.unsanitized
def test_clang_with_cpp() -> None:
    check_compiler("clang++-14", *CPP)


@harness.long_only
@harness.unsanitized
def test_rust() -> None:
    need("rustc")
    program = installed().path / "embed-rust"
    harness.run(["rustc", "-D", "warnings", EXAMPLES / "embed.rs", "-o", program, "-L", installed().libraries,
                 "-l", "millrace"])
    assert harness.run([program], env=installed().env).stdout == b"hello from Rust\n"


@harness.long_only
@harness.unsanitized
def test_go() -> None:
    need("go")
    program = installed().path / "embed-go"
    # Go's cache has the flags of pkg-config for each source file, but this directory has another name each time.
    source = shutil.copy(EXAMPLES / "embed.go", installed().path)
    harness.run(["go", "build", "-o", program, source], timeout_s=GO_BUILD_S, env=installed().env)
    assert harness.run([program], env=installed().env).stdout == b"hello from Go\n"


def test_node() -> None:
    need("node")
    path = f"{harness.BUILD}:{os.environ['PATH']}"
    lines = harness.run(["node", EXAMPLES / "serve.mjs"], env={"PATH": path}).stdout.decode().splitlines()
    assert lines[0].startswith("bootstrap.servers=127.0.0.1:") and lines[1:] == ["a minute later: 60000 ms"], lines


def ask(broker: harness.Broker, method: str, path: str, body: dict[str, object] | None = None) -> int:
    """Send a request to the control API, and return the status of the response."""
    status: int = broker.ask(method, path, body)[0]
    return status


def test_the_positions_in_a_deleted_topic_are_deleted() -> None:
    with harness.Broker() as broker:
        harness.millrace("produce", "posts", input="value\n", broker=broker)
        harness.millrace("consume", "posts", "--group", "readers", "--from", "beginning", broker=broker)

        def deleted() -> bool:
            lines = harness.millrace("consume", "__consumer_offsets", "--json", broker=broker).stdout
            rows = harness.json_lines(lines)
            return any("posts" in row.get("key", "") and row.get("value", "") is None for row in rows)
        assert not deleted()
        assert ask(broker, "DELETE", "/v1/topics/posts") == 200
        harness.wait_until(deleted, what="the deletion of the position")


def test_serve_for_tests() -> None:
    """`millrace serve` has the settings of the library for tests in other languages."""
    with tempfile.TemporaryDirectory(prefix="millrace-control-") as directory:
        settings = {"log.dirs": ":memory:", "clock": "manual", "control.socket": f"{directory}/control"}
        with harness.Broker(settings) as broker:
            posts = {"name": "posts", "partitions": 1, "config": {"retention.ms": "60000"}}
            assert ask(broker, "POST", "/v1/topics", posts) == 201
            assert ask(broker, "POST", "/v1/topics", posts) == 409
            harness.millrace("produce", "posts", input="value\n", broker=broker)
            assert harness.millrace("consume", "posts", broker=broker).stdout == b"value\n"
            assert ask(broker, "POST", "/v1/time", {"pass_ms": 24 * 3600 * 1000}) == 200
            assert harness.millrace("consume", "posts", broker=broker).stdout == b""
            lost = {"api": "Produce", "lose": "response", "times": 2}
            assert ask(broker, "POST", "/v1/faults", lost) == 200
            assert ask(broker, "POST", "/v1/faults", {**lost, "api": "Product"}) == 404
            harness.millrace("produce", "posts", "--idempotent", input=b"once\n", broker=broker)
            assert ask(broker, "POST", "/v1/faults", lost) == 200
            harness.millrace("produce", "posts", input=b"three times\n", broker=broker)
            assert ask(broker, "POST", "/v1/faults", {**lost, "lose": "request"}) == 200
            harness.millrace("produce", "posts", input=b"once more\n", broker=broker)
            values = harness.millrace("consume", "posts", broker=broker).stdout.splitlines()
            assert values == [b"once", *[b"three times"] * 3, b"once more"], values
            assert ask(broker, "DELETE", "/v1/topics/posts") == 200
            assert ask(broker, "DELETE", "/v1/topics/posts") == 404
            try:
                ask(broker, "POST", "/v1/faults", {"end": "kill"})
            except OSError:
                pass  # the broker may end before it responds
            assert broker.process.wait(harness.WAIT_S) == 128 + signal.SIGKILL  # as shells report kill -9


@harness.long_only
@harness.unsanitized
def test_subproject() -> None:
    """Meson fetches Millrace for another project. Compiling it again would take minutes, so this only configures it."""
    commit = harness.run(["git", "-C", harness.ROOT, "rev-parse", "HEAD"], check=False).stdout.decode().strip()
    if not commit:
        raise harness.Skip("this is no checkout of git")
    with tempfile.TemporaryDirectory(prefix="millrace-subproject-") as directory:
        project = pathlib.Path(directory)
        (project / "subprojects").mkdir()
        (project / "subprojects" / "millrace.wrap").write_text(WRAP % (harness.ROOT, commit))
        (project / "meson.build").write_text(PROJECT)
        shutil.copy(EXAMPLES / "time_test.c", project / "mine.c")
        harness.run(["meson", "setup", project / "build", project])
        targets = harness.run(["meson", "introspect", "--targets", project / "build"]).stdout.decode()
        assert '"mine"' in targets and "libmillrace.so" in targets and "libmillrace.a" in targets, targets


@harness.unsanitized
def test_each_order_has_one_bill() -> None:
    """Kill the program again and again. `millrace serve` writes its orders, and reads the bills at the end."""
    program, dice, count = installed().build("exactly_once"), random.Random(harness.seed()), 0
    with harness.Broker(start=False) as broker:
        for _ in range(0, KILL_ROUNDS, KILLS_OF_ORDERS):
            broker.start()
            orders = "".join(f"{number}\n" for number in range(count, count + ORDERS))
            harness.millrace("produce", "orders", broker=broker, input=orders)
            count += ORDERS
            broker.stop()
            for _ in range(KILLS_OF_ORDERS):
                process = harness.spawn([program, broker.data], env={**os.environ, **installed().env})
                time.sleep(dice.uniform(0, PROGRAM_LIVES_S))
                assert process.poll() in (None, 0), process.returncode
                harness.kill(process)
        harness.run([program, broker.data], env=installed().env)
        broker.start()
        bills = collections.Counter(harness.millrace("consume", "bills", broker=broker).stdout.split())
    wrong = {number: bills[b"%d" % number] for number in range(count) if bills[b"%d" % number] != 1}
    assert not wrong and len(bills) == count, (len(wrong), list(wrong.items())[:10])


if __name__ == "__main__":
    harness.main(globals())

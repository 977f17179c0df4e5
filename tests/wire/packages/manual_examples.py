#!/usr/bin/env python3
"""The examples of the README and the manual work, and print what the pages show.

The blocks of a page run in one shell, in their order. The words after the backticks say what a block is:

    sh          commands, which must succeed; if they end with &, the test waits for the broker
    sh poll     commands that only read; they are repeated until the broker has the result
    text        what the commands before it print, on stdout and stderr; without this block they print nothing
    LANG FILE   the content of a file
    diff FILE   changes of that file, separated by lines of @@

Other blocks are not run. `millrace` is the built program, with a port of the test in place of 9092.
"""

import difflib
import os
import pathlib
import re
import select
import shlex
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness

MANUAL = harness.ROOT / "tools" / "manual"
BLOCK = re.compile(r"^```([^\n]*)\n(.*?)^```$", re.M | re.S)
END = re.compile(rb"\x1e(\d+)\n\Z")
KILLED_JOB = re.compile(r"^bash: line \d+: +\d+ Killed .*\n", re.M)
# With a profile, `sql` uses the control socket only if an option names it.
PROGRAM = """#!/bin/sh
case $1 in
serve) exec setpriv --pdeathsig KILL {program} "$@" --set listeners=PLAINTEXT://{address} ;;
sql) exec {program} "$@" --socket "$MILLRACE_SOCKET" ;;
*) exec {program} "$@" ;;
esac
"""
START_BROKER = "export MILLRACE_SOCKET=$PWD/data/control.sock\nmillrace serve --set log.dirs=data >broker.log 2>&1 &\n"


class Terminal:
    """A shell in an empty directory."""

    def __init__(self):
        self.temporary = tempfile.TemporaryDirectory(prefix="millrace-manual-")
        top = pathlib.Path(self.temporary.name)
        self.directory = top / "work"
        self.directory.mkdir()
        address = f"127.0.0.1:{harness.free_port()}"
        (top / "millrace").write_text(PROGRAM.format(program=shlex.quote(str(harness.MILLRACE)), address=address))
        (top / "millrace").chmod(0o755)
        (top / "profile").write_text(f"bootstrap.servers={address}\n")
        env = {"PATH": f"{top}:{os.environ['PATH']}", "HOME": str(top), "TZ": "UTC", "LC_ALL": "C.UTF-8",
               "MILLRACE_PROFILE": str(top / "profile"), "MILLRACE_SOCKET": str(top / "no-broker"),
               **{name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}}
        self.shell = harness.spawn(["bash"], cwd=self.directory, env=env, stdin=subprocess.PIPE,
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT, bufsize=0)
        self.run("set -o pipefail; trap 'failed=$?' ERR\n")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        harness.kill(self.shell)
        self.temporary.cleanup()

    def run(self, commands):
        """Return what the commands print, followed by the exit code if one of them fails."""
        self.shell.stdin.write(f"failed=0; {{ {commands}}} </dev/null; printf '\\036%d\\n' $failed\n".encode())
        output = b""
        while not (end := END.search(output)):
            ready, _, _ = select.select([self.shell.stdout], [], [], harness.RUN_S)
            piece = self.shell.stdout.read(65536) if ready else b""
            assert piece, f"the shell hangs or has ended:\n{commands}{output.decode()}"
            output += piece
        text = KILLED_JOB.sub("", output[:end.start()].decode())
        return re.sub(r"(?m) +$", "", text) + (f"(exit code {int(end[1])})\n" if int(end[1]) else "")

    def expect(self, commands, shown, poll=False):
        printed = []

        def is_equal():
            printed.append(self.run(commands))
            return printed[-1] == shown or not poll
        try:
            harness.wait_until(is_equal, what="the shown output")
        finally:
            difference = difflib.unified_diff(shown.splitlines(), "".join(printed[-1:]).splitlines(), "shown",
                                              "printed", lineterm="")
            assert printed[-1:] == [shown], commands + "\n".join(difference)
        if commands.endswith("&\n"):
            self.expect("millrace process list >/dev/null\n", "", poll=True)

    def start_broker(self):
        self.expect(START_BROKER, "")


def patched(text, changes):
    for change in changes.split("@@\n"):
        old, new = ("".join(line[1:] + "\n" for line in change.splitlines() if not line.startswith(other))
                    for other in "+-")
        assert text.count(old) == 1, f"this occurs {text.count(old)} times in the file:\n{old}"
        text = text.replace(old, new)
    return text


def follow(terminal, page):
    """Do what a page says."""
    blocks = [(words.split(), text) for words, text in BLOCK.findall(page.read_text())]
    compared = 0
    for (words, text), (next_words, next_text) in zip(blocks, [*blocks[1:], ([], "")]):
        if words[:1] == ["sh"]:
            terminal.expect(text, next_text if next_words == ["text"] else "", poll=words[1:] == ["poll"])
            compared += next_words == ["text"]
        elif len(words) == 2:
            file = terminal.directory / words[1]
            file.write_text(patched(file.read_text(), text) if words[0] == "diff" else text)
    assert 0 < compared == sum(words == ["text"] for words, _ in blocks), f"{page}: output without commands"


def test_readme():
    with Terminal() as terminal:
        (terminal.directory / "tools").symlink_to(harness.ROOT / "tools")
        terminal.run("export KAFKA_LOG_RETENTION_MS=-1\n")  # the sample posts are old
        terminal.start_broker()
        follow(terminal, harness.ROOT / "README.md")


def test_tutorial():
    with Terminal() as terminal:
        follow(terminal, MANUAL / "tutorial.md")


def test_concepts():
    with Terminal() as terminal:
        follow(terminal, MANUAL / "concepts.md")


def test_first_processor():
    with Terminal() as terminal:
        follow(terminal, MANUAL / "first-processor.md")


def test_processor_formats():
    with Terminal() as terminal:
        follow(terminal, MANUAL / "processor-formats.md")


def test_sql_reference():
    with Terminal() as terminal:
        terminal.start_broker()
        follow(terminal, MANUAL / "sql-reference.md")


def test_control_api():
    with Terminal() as terminal:
        terminal.start_broker()
        follow(terminal, MANUAL / "control-api.md")


if __name__ == "__main__":
    harness.main(globals())

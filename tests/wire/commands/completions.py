#!/usr/bin/env python3
"""The generated completions for bash, zsh and fish offer what `--help` lists. Needs no broker."""

import pathlib
import re
import shlex
import shutil
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness

FILES = ("bash", "zsh", "fish")
# What the user has typed, and what must be offered.
CASES = {
    "millrace t": {"top", "topics"},
    "millrace --v": {"--version"},
    "millrace topics d": {"describe", "delete"},
    "millrace topics create --part": {"--partitions"},
    "millrace process load hashtags.so --rep": {"--replace"},
    "millrace produce topics cr": set(),  # a topic with the name of a command
}
ZSH = """
_arguments() { for word in "$@"; do print -r -- "${word%%[\\[]*}"; done; }
_describe() { [[ $1 = -o ]] && shift; print -rl -- ${(P)2%%%%:*}; }
words=(%s) CURRENT=$#words
source %s
"""


def made() -> pathlib.Path:
    """Return a directory with the completions, which ends with this process."""
    global _directory
    if _directory is None:
        _directory = tempfile.TemporaryDirectory(prefix="millrace-completions-")
        harness.run([sys.executable, harness.ROOT / "tools" / "generators" / "completions.py", harness.MILLRACE,
                     *(pathlib.Path(_directory.name, name) for name in FILES)])
    return pathlib.Path(_directory.name)


_directory: tempfile.TemporaryDirectory[str] | None = None


def need(shell: str) -> None:
    if not shutil.which(shell):
        raise harness.Skip(f"{shell} is not installed")


def bash(line: str) -> set[str]:
    """Return what bash offers at the end of the line."""
    words = [*shlex.split(line), ""] if line.endswith(" ") else shlex.split(line)
    script = (f'source {made()}/bash; COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)); _millrace; '
              'printf "%s\\n" "${COMPREPLY[@]}"')
    return set(harness.run(["bash", "-c", script, "bash", *words]).stdout.decode().split())


def words_of_help(command: str) -> tuple[set[str], set[str]]:
    """Return the subcommands and the options in the help of a command."""
    text = harness.millrace(*command.split()[1:], "--help").stdout.decode()
    commands = text.partition("\nCommands:\n")[2].partition("\n\n")[0]
    return set(re.findall(r"^  (\w+) ", commands, re.M)), set(re.findall(r"^  (?:-\w, |    )?(--[\w-]+)", text, re.M))


def test_bash_offers_every_command_and_option() -> None:
    left, count = ["millrace"], 0
    while left:
        command = left.pop()
        commands, options = words_of_help(command)
        assert bash(command + " ") - {""} == commands, command
        assert bash(command + " -") == options, command
        left += [f"{command} {name}" for name in commands]
        count += 1
    assert count > 20, count


def test_bash() -> None:
    for line, expected in CASES.items():
        assert bash(line) == expected, (line, bash(line))


def test_fish() -> None:
    need("fish")
    for line, expected in CASES.items():
        command = f"source {made()}/fish; cd {made()}; complete -C {shlex.quote(line)}"
        found = harness.run(["fish", "--no-config", "-c", command]).stdout.decode().splitlines()
        assert {row.split("\t")[0] for row in found} == expected, (line, found)


def test_zsh() -> None:
    """The functions of zsh that filter and show the words are replaced by ones that print them."""
    need("zsh")
    harness.run(["zsh", "-n", made() / "zsh"])
    for line, expected in CASES.items():
        found = harness.run(["zsh", "-f", "-c", ZSH % (line, made() / "zsh")]).stdout.decode()
        last = line.split()[-1]
        names = {word for word in re.findall(r"[\w-]+", found) if word.startswith(last)}
        assert names == expected, (line, found)


if __name__ == "__main__":
    harness.main(globals())

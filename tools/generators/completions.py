#!/usr/bin/env python3
"""completions.py PROGRAM BASH ZSH FISH - write shell completions for the program `millrace` into three files.

Commands and options come from `PROGRAM --help` and the help of each command, so a new command needs no change here.
"""

import dataclasses
import itertools
import pathlib
import re
import shlex
import subprocess
import sys

OPTION = re.compile(r"^  (?:-(\w), |    )?--([\w-]+)(?:[ =](\S+))?(?:  +(.*))?$")
COMMAND = re.compile(r"^  ([a-z][\w-]*)  +(.*)$")
# The help of an option may have more lines, which are indented. DETAILS is where its first clause ends.
INDENT = " " * 20
DETAILS = re.compile(r"[;.:]? *(?:\(default:|\(repeatable|\(see below|; (?![^()]*\))|\. |[;.:]$)")
# An option whose value has one of these names takes a path.
PATHS = ("DIR", "FILE", "PATH")


@dataclasses.dataclass
class Option:
    letter: str  # empty: no short form
    name: str
    value: str  # name of the value; empty: a switch
    text: str  # the first clause of its help
    is_repeatable: bool


@dataclasses.dataclass
class Command:
    path: list[str]  # the words that name it, beginning with "millrace"
    text: str
    options: list[Option]
    commands: list["Command"]

    @property
    def name(self) -> str:
        return " ".join(self.path)


def read_options(lines: list[str]) -> list[Option]:
    found = []
    for number, line in enumerate(lines):
        match = OPTION.match(line)
        if match:
            letter, name, value, first = (part or "" for part in match.groups())
            more = itertools.takewhile(lambda text: text.startswith(INDENT), lines[number + 1:])
            text = " ".join([first, *map(str.strip, more)]).strip()
            found.append(Option(letter, name, value, DETAILS.split(text)[0], "(repeatable)" in text))
    return found


def read_command(program: str, path: list[str], text: str) -> Command:
    """Read the help of a command and, recursively, of its subcommands."""
    done = subprocess.run([program, *path[1:], "--help"], stdout=subprocess.PIPE, text=True, check=True)
    block = done.stdout.partition("\nCommands:\n")[2].partition("\n\n")[0]
    children = [match.groups() for match in map(COMMAND.match, block.splitlines()) if match]
    return Command(path, text, read_options(done.stdout.splitlines()),
                   [read_command(program, [*path, name], about.rstrip(".")) for name, about in children])


def all_commands(command: Command) -> list[Command]:
    return [command, *(below for child in command.commands for below in all_commands(child))]


# ---- bash --------------------------------------------------------------------------------------

BASH = """\
# bash completion for millrace
_millrace()
{
    local word=${COMP_WORDS[COMP_CWORD]} command=millrace words= hidden='!*' i
    for ((i = 1; i < COMP_CWORD; i++)); do
        case "$command ${COMP_WORDS[i]}" in
@NAMES@) command+=" ${COMP_WORDS[i]}" ;;
        esac
    done
    case $command in
@WORDS@
    esac
    # Options are offered after a dash. If nothing matches, bash offers files.
    [[ $word == -* ]] || hidden='-*'
    mapfile -t COMPREPLY < <(compgen -W "$words" -X "$hidden" -- "$word")
}
complete -o bashdefault -o default -F _millrace millrace
"""


def write_bash(root: Command) -> str:
    names = " | \\\n".join(f'        "{command.name}"' for command in all_commands(root)[1:])
    lines = []
    for command in all_commands(root):
        words = [child.path[-1] for child in command.commands] + [f"--{option.name}" for option in command.options]
        lines.append(f"    \"{command.name}\") words='{' '.join(words)}' ;;")
    return BASH.replace("@NAMES@", names).replace("@WORDS@", "\n".join(lines))


# ---- zsh ---------------------------------------------------------------------------------------

ZSH = """\
#compdef millrace
_millrace() {
    local command=millrace
    local -a commands options
    while (( CURRENT > 2 )); do
        case "$command ${words[2]}" in
@NAMES@) command+=" ${words[2]}" ;;
        *) break ;;
        esac
        shift words
        (( CURRENT-- ))
    done
    case $command in
@CASES@
    esac
}
_millrace "$@"
"""


def zsh_escape(text: str, special: str) -> str:
    return re.sub(f"([\\\\{re.escape(special)}])", r"\\\1", text)


def zsh_option(option: Option) -> str:
    """Return an option as an argument of _arguments."""
    value = ""
    if option.value:
        value = f":{zsh_escape(option.value, ':')}:{'_files' if option.value in PATHS else ' '}"
    about = f"[{zsh_escape(option.text, '[]')}]{value}"
    long = f"--{option.name}{'=' if option.value else ''}"
    if not option.letter:
        return shlex.quote(f"{'*' if option.is_repeatable else ''}{long}{about}")
    short = f"-{option.letter}{'+' if option.value else ''}"
    before = "*" if option.is_repeatable else f"(-{option.letter} --{option.name})"
    return f"'{before}'{{{short},{long}}}{shlex.quote(about)}"


def zsh_case(command: Command) -> str:
    if not command.commands:
        options = " \\\n            ".join(map(zsh_option, command.options))
        return f"""    "{command.name}")
        _arguments -s \\
            {options} \\
            '*:file:_files' ;;"""
    rows = [shlex.quote(f"{child.path[-1]}:{zsh_escape(child.text, ':')}") for child in command.commands]
    options = " ".join(shlex.quote(f"--{option.name}:{zsh_escape(option.text, ':')}") for option in command.options)
    return f"""    "{command.name}")
        commands=({' '.join(rows)})
        options=({options})
        _describe command commands
        _describe -o option options ;;"""


def write_zsh(root: Command) -> str:
    names = " | \\\n".join(f'        "{command.name}"' for command in all_commands(root)[1:])
    return ZSH.replace("@NAMES@", names).replace("@CASES@", "\n".join(map(zsh_case, all_commands(root))))


# ---- fish --------------------------------------------------------------------------------------

FISH = """\
# fish completion for millrace
function __millrace_words
    set -l words (commandline -opc)
    set -e words[1]
    echo "$words"
end
# Return whether the command line names exactly this command, and a subcommand comes next.
function __millrace_is
    test (__millrace_words) = "$argv"
end
# Return whether the command line begins with this command.
function __millrace_in
    string match -q -- "$argv *" (__millrace_words)" "
end
"""


def fish_quote(text: str) -> str:
    return "'" + text.replace("\\", "\\\\").replace("'", "\\'") + "'"


def fish_option(option: Option, condition: str) -> str:
    words = ["complete -c millrace -n", fish_quote(condition)]
    words += [f"-s {option.letter}"] if option.letter else []
    words += [f"-l {option.name}"]
    if option.value:
        words += ["-r -F" if option.value in PATHS else "-x"]
    return " ".join([*words, "-d", fish_quote(option.text)])


def write_fish(root: Command) -> str:
    lines = []
    for command in all_commands(root):
        words = " ".join(command.path[1:])
        condition = f"__millrace_is {words}" if command.commands else f"__millrace_in {words}"
        for child in command.commands:
            lines.append(f"complete -c millrace -n {fish_quote(condition.strip())} -f -a {child.path[-1]} "
                         f"-d {fish_quote(child.text)}")
        lines += [fish_option(option, condition.strip()) for option in command.options]
    return FISH + "\n".join(lines) + "\n"


def main() -> None:
    program, bash, zsh, fish = sys.argv[1:]
    root = read_command(program, ["millrace"], "")
    for path, text in ((bash, write_bash(root)), (zsh, write_zsh(root)), (fish, write_fish(root))):
        pathlib.Path(path).write_text(text)


if __name__ == "__main__":
    main()

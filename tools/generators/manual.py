#!/usr/bin/env python3
"""manual.py PROGRAM [--check] - write the reference pages of tools/manual/ from the tables of the program `millrace`.

Each page keeps its text up to the line MARK. With --check nothing is written, and the exit code is 1 if a page differs.
"""

import argparse
import difflib
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import textwrap
from collections.abc import Callable, Iterable

import completions

ROOT = pathlib.Path(__file__).resolve().parents[2]
MARK = "<!-- tools/generators/manual.py writes everything below this line. -->\n"
COLUMNS = 120


def output_of(*words: str) -> str:
    return subprocess.run(words, stdout=subprocess.PIPE, text=True, check=True).stdout


def code(text: str) -> str:
    return f"`{text}`" if text else ""


def prose(text: str) -> str:
    """Escape what Markdown would take for markup, except in `code`."""
    return re.sub(r"`[^`]*`|[*<$]", lambda found: found[0] if len(found[0]) > 1 else "\\" + found[0], text)


def table(head: list[str], rows: Iterable[Iterable[str]]) -> str:
    lines = [" | ".join(cell.replace("|", "\\|") for cell in row) for row in [head, *rows]]
    if len(lines) == 1:
        sys.exit(f"no rows were found for the table of {head}")
    return f"\n| {lines[0]} |\n{'|---' * len(head)}|\n" + "".join(f"| {line} |\n" for line in lines[1:])


def found_all(pattern: str, text: str, row_start: str) -> list[tuple[str, ...]]:
    """Return the groups of all matches. There must be one for each match of `row_start`."""
    rows = re.findall(pattern, text, re.M)
    if len(rows) != len(re.findall(row_start, text, re.M)):
        sys.exit(f"some rows do not have the form {pattern}")
    return rows


def text_of(literals: str) -> str:
    """Join adjacent string literals of C."""
    return "".join(re.findall(r'"([^"]*)"', literals))


# ---- commands ----------------------------------------------------------------------------------

def commands(program: str) -> str:
    tree = completions.all_commands(completions.read_command(program, ["millrace"], ""))
    leaves = [command for command in tree if not command.commands]
    index = table(["command", "purpose"],
                  ([f"[`{leaf.name}`](#{'-'.join(leaf.path)})", prose(leaf.text)] for leaf in leaves))
    return index + "".join(f"\n## {leaf.name}\n\n```\n{output_of(program, *leaf.path[1:], '--help')}```\n"
                           for leaf in leaves)


# ---- configuration -----------------------------------------------------------------------------

# The defaults of these keys depend on the machine, and others follow from them.
FIXED_KEYS = {"memory.limit": "268435456", "log.dirs": "/var/lib/millrace"}
BROKER_KEY = r"^(?:# )?([\w.]+)=(.*)\n#     [\w-]+, (supported|without effect|refused)(, may be changed[^.]*)?\. (.*)$"
TEXTS = r'(?:"[^"]*"\s*)+'
TOPIC_KEY = (rf'^    {{ "([\w.]+)", (?:NULL|"([\w.]+)"), ("[^"]*"|FOREVER),\s*({TEXTS}),'
             rf'\s*(?:{TEXTS}|ACCEPTS_AT\(.*?\)),\s*CONFIG_\w+, (true|false),')


def topic_keys() -> str:
    """Return the table of topic settings. No command prints their descriptions, so read the source."""
    rows = found_all(TOPIC_KEY, (ROOT / "storage" / "topic_config.c").read_text(), r'^    { "')
    return table(["key", "default", "default from", "meaning"], (
        [code(key), code(str(2**63 - 1) if default == "FOREVER" else text_of(default)), code(broker_key),
         ("" if has_effect == "true" else "Without effect. ") + prose(text_of(meaning))]
        for key, broker_key, default, meaning, has_effect in rows))


def configuration(program: str) -> str:
    options = [word for key, value in FIXED_KEYS.items() for word in ("--set", f"{key}={value}")]
    rows = found_all(BROKER_KEY, output_of(program, "serve", "--print-config", *options), r"^#     ")

    def by_reason(wanted: str) -> str:
        keys: dict[str, list[str]] = {}
        for key, _, effect, _, reason in rows:
            if effect == wanted:
                keys.setdefault(reason, []).append(code(key))
        return "".join("\n" + textwrap.fill(f"**{reason}** {', '.join(names)}", COLUMNS) + "\n"
                       for reason, names in sorted(keys.items()))
    supported = table(["key", "default", "at run time", "meaning"], (
        [code(key), code(re.sub(r"\\(.)", r"\1", default)), "yes" if is_dynamic else "", prose(meaning)]
        for key, default, effect, is_dynamic, meaning in rows if effect == "supported"))
    return (f"\n## Keys of the broker\n{supported}\n## Keys of a topic\n{topic_keys()}"
            f"\n## Keys that are refused\n{by_reason('refused')}"
            f"\n## Keys without effect\n{by_reason('without effect')}")


# ---- processors and SQL ------------------------------------------------------------------------

def settings(program: str) -> str:
    block = output_of(program, "process", "load", "--help").partition("\nSettings for --config")[2].partition("\n\n")[0]
    rows = found_all(r"((?:^  \S.*\n)+)      (.*)", block, r"^      ")
    with tempfile.NamedTemporaryFile("w", suffix=".sql") as script:
        script.write("CREATE STREAM a (x BIGINT); CREATE STREAM b AS SELECT x FROM a;")
        script.flush()

        def values_of(key: str) -> str:
            """Return the values that the program names when it refuses another one."""
            refusal = subprocess.run([program, "process", "test", script.name, os.devnull, "--config", f"{key}=?"],
                                     stderr=subprocess.PIPE, text=True).stderr
            return refusal.partition("=?: expected ")[2].strip()
        return table(["key", "meaning (default)", "values"], (
            [", ".join(map(code, keys.replace(",", " ").split())), prose(meaning), values_of(keys.strip())]
            for keys, meaning in rows))


def functions(program: str) -> str:
    with tempfile.TemporaryDirectory() as directory:
        socket = f"{directory}/control.sock"
        keys = ["log.dirs=:memory:", f"control.socket={socket}", "listeners=PLAINTEXT://127.0.0.1:0"]
        with subprocess.Popen([program, "serve", *(word for key in keys for word in ("--set", key))], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as broker:
            try:
                if not any("Server started" in line for line in broker.stdout or ()):
                    sys.exit("the broker has not started")
                lines = output_of(program, "sql", "--socket", socket, "--json", "SHOW FUNCTIONS").splitlines()
            finally:
                broker.kill()
    rows = sorted(json.loads(line)["help"].split(": ", 1) for line in lines)
    return table(["function", "result"], ([code(call), prose(result)] for call, result in rows))


# ---- the control API ---------------------------------------------------------------------------

ROUTE = rf'^    {{ "([A-Z]+)", "([^"]+)", \w+,\s*[\w |]+,\s*({TEXTS}),\s*({TEXTS}),\s*({TEXTS})}}'


def routes(program: str) -> str:
    """Return the table of routes. No command prints it, so read the source."""
    def row(method: str, pattern: str, body: str, response: str, purpose: str) -> list[str]:
        status, *members = text_of(response).split()
        request = [member.partition(":")[0] for member in text_of(body).split()]
        return [code(f"{method} {pattern}"), prose(text_of(purpose)), ", ".join(map(code, request)),
                status, ", ".join(map(code, members))]
    rows = found_all(ROUTE, (ROOT / "broker" / "control" / "routes.c").read_text(), r'^    { "[A-Z]')
    return table(["request", "purpose", "body", "status", "response"], (row(*found) for found in rows))


PAGES: dict[str, Callable[[str], str]] = {
    "commands.md": commands, "configuration.md": configuration, "settings.md": settings, "sql-reference.md": functions,
    "control-api.md": routes}


def main() -> int:
    parser = argparse.ArgumentParser(description="Write the reference pages of the manual.")
    parser.add_argument("program")
    parser.add_argument("--check", action="store_true")
    arguments = parser.parse_args()
    for name in list(os.environ):
        if name.startswith(("KAFKA_", "MILLRACE_", "CLUSTER_ID")):
            del os.environ[name]
    differs = False
    for name, write in PAGES.items():
        page = ROOT / "tools" / "manual" / name
        head, mark, old = page.read_text().partition(MARK)
        if not mark:
            sys.exit(f"{page}: the line '{MARK.strip()}' is missing")
        new = write(arguments.program)
        if not arguments.check:
            page.write_text(head + MARK + new)
        elif old != new:
            sys.stderr.writelines(difflib.unified_diff(old.splitlines(True), new.splitlines(True), name, "program"))
            print(f"{name} is out of date: run tools/generators/manual.py {arguments.program}", file=sys.stderr)
            differs = True
    return int(differs)


if __name__ == "__main__":
    sys.exit(main())

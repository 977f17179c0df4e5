#!/usr/bin/env python3
"""list.py - writes the tables of tools/manual/metrics.md from the table of metrics in broker/metrics/metrics_table.c.

tools/metrics/list.py           replace the tables in the page
tools/metrics/list.py --check   compare them; exit 1 if they differ
"""

import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
SOURCE = ROOT / "broker" / "metrics" / "metrics_table.c"
PAGE = ROOT / "tools" / "manual" / "metrics.md"
MARK = "<!-- tools/metrics/list.py writes everything below this line. -->\n"
SECTION = re.compile(r"/\* -- (.+?) -- \*/")
TEXT = r'"(?:\\.|[^"\\])*"'
ROW = re.compile(rf'\[METRIC_\w+\] =\s*\{{\s*({TEXT}),\s*METRIC_(\w+),\s*UNIT_(\w+),\s*((?:{TEXT}\s*)+)\}}')


def text_of(literals: str) -> str:
    """Return the text of one or more adjacent C string literals."""
    return "".join(part[1:-1] for part in re.findall(TEXT, literals)).replace('\\"', '"')


def tables() -> str:
    """Return the tables in Markdown, one for each section of the source."""
    source = SOURCE.read_text()
    names = re.findall(r"^    \[METRIC_", source, re.M)
    lines: list[str] = []
    rows = 0
    for part in re.finditer(f"{SECTION.pattern}|{ROW.pattern}", source):
        if part[1]:
            lines += ["", f"## {part[1]}", "", "| metric | type | unit | meaning |", "|---|---|---|---|"]
            continue
        rows += 1
        lines.append(f"| `{text_of(part[2])}` | {part[3].lower()} | {part[4].lower()} | {text_of(part[5])} |")
    if rows != len(names) or not rows:
        sys.exit(f"{SOURCE}: {len(names)} rows, but {rows} can be read")
    return "\n".join(lines) + "\n"


def main() -> int:
    head, mark, old = PAGE.read_text().partition(MARK)
    if not mark:
        sys.exit(f"{PAGE}: the line '{MARK.strip()}' is missing")
    if sys.argv[1:] == ["--check"]:
        if old != tables():
            print(f"{PAGE} differs from {SOURCE}: run tools/metrics/list.py", file=sys.stderr)
        return int(old != tables())
    PAGE.write_text(head + MARK + tables())
    return 0


if __name__ == "__main__":
    sys.exit(main())

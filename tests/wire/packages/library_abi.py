#!/usr/bin/env python3
"""A program that was built with the first millrace.h runs with the libmillrace of today.

first_header/ has that header, the processor.h of the same version, and the names that the library exported.
"""

import pathlib
import re
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
from installed_library import LIBRARY, WARNINGS, installed, need

FIRST = pathlib.Path(__file__).resolve().parent / "first_header"
INCLUDE = "#include <millrace/millrace.h>\n"
FIXED = {"mr_out"}  # although it begins with `size`: programs pass arrays of it
INLINE = "mr_build"  # structs that only the program itself uses

Fields = list[tuple[int, str]]


def flags(first: bool) -> list[str]:
    """Return the flags for the first header or for that of today."""
    return [f"-I{FIRST}"] if first else installed().flags("--cflags")


def struct_name(part: str) -> str:
    """Return the name of a struct in clang's output, which has only the place of a struct that a typedef names."""
    named = re.search(r"\| struct (\w+)\n", part)
    place = re.search(r"\| struct \(unnamed at (.*):(\d+):\d+\)\n", part)
    if named or not place:
        return named[1] if named else ""
    lines = pathlib.Path(place[1]).read_text().splitlines()[int(place[2]):]
    return next((line[2:-1] for line in lines if line.startswith("} ")), "")


def layouts(first: bool) -> dict[str, tuple[int, Fields]]:
    """Return the size of each struct, and the offset, type and name of its members."""
    text = harness.run(["clang-14", "-x", "c", "-std=c11", "-fsyntax-only", "-Xclang",
                        "-fdump-record-layouts-complete", *flags(first), "-"], input=INCLUDE).stdout.decode()
    found = {}
    for part in text.split("*** Dumping AST Record Layout"):
        name = struct_name(part)
        if name.startswith(("mr_", "millrace_")) and not name.startswith(INLINE):
            (size,) = re.findall(r"\[sizeof=(\d+)", part)
            fields = [(int(offset), field) for offset, field in re.findall(r"(?m)^ *(\d+) \|   (\S.*)$", part)]
            found[name] = int(size), fields
    return found


def functions(first: bool) -> set[str]:
    """Return the declarations of the library's functions."""
    with tempfile.NamedTemporaryFile("r") as file:
        harness.run(["gcc", "-x", "c", "-std=c11", "-fsyntax-only", "-aux-info", file.name, *flags(first), "-"],
                    input=INCLUDE)
        return set(re.findall(r"extern .*\bmillrace_.*;", file.read()))


def constants(first: bool) -> str:
    """Return the values of the constants that the first header has."""
    text = "".join(path.read_text() for path in sorted((FIRST / "millrace").iterdir()))
    names = sorted(set(re.findall(r"\b((?:MR|MILLRACE)_[A-Z_0-9]+) = ", text)))
    assert len(names) > 50, names
    lines = "".join(f'printf("{name} %lld\\n", (long long){name});\n' for name in names)
    with tempfile.TemporaryDirectory(prefix="millrace-constants-") as directory:
        program = pathlib.Path(directory) / "constants"
        harness.run(["gcc", "-x", "c", "-std=c11", *flags(first), "-o", program, "-"],
                    input=f"{INCLUDE}#include <stdio.h>\nint main(void)\n{{\n{lines}}}\n")
        return harness.run([program]).stdout.decode()


def test_a_program_of_the_first_header_runs() -> None:
    program = installed().path / "first"
    harness.run(["gcc", "-std=c11", *WARNINGS, *flags(first=True), FIRST / "program.c", "-o", program,
                 *installed().flags("--libs")])
    harness.run([program], env=installed().env)


def test_structs_only_grow() -> None:
    need("clang-14")
    now, first = layouts(first=False), layouts(first=True)
    assert {"millrace_options", "millrace_unit", "millrace_error", "mr_module", "mr_host", "mr_rec"} <= set(first)
    assert len(first) > 15, first
    for name, (size, fields) in first.items():
        new_size, new_fields = now[name]
        assert new_fields[:len(fields)] == fields, (name, fields, new_fields)
        grows = "uint32_t size" in [field for _, field in fields] and name not in FIXED
        assert new_size == size or (grows and new_size > size), (name, size, new_size)


def test_functions_and_constants_stay() -> None:
    gone = functions(first=True) - functions(first=False)
    assert functions(first=True) and not gone, gone
    assert constants(first=False) == constants(first=True)


def test_exported_names_only_grow() -> None:
    """The library exports the names in broker/library/exports.txt, which has those of the first version."""
    names = set((LIBRARY / "exports.txt").read_text().split())
    rows = harness.run(["nm", "-D", "--defined-only", installed().libraries / "libmillrace.so"]).stdout.decode()
    assert {row.split()[-1] for row in rows.splitlines()} == names, rows
    assert set((FIRST / "exports.txt").read_text().split()) <= names
    page = (harness.ROOT / "tools" / "manual" / "millrace.3").read_text()
    missing = [name for name in names if f".Fn {name.split('@')[0]}" not in page]
    assert not missing, f"tools/manual/millrace.3 lacks {missing}"


if __name__ == "__main__":
    harness.main(globals(), harness.unsanitized)

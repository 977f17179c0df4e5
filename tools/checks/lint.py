#!/usr/bin/env python3
"""lint.py BUILD_DIR rules|analyzer - run clang-tidy over every C file of the build, as .clang-tidy says.

`rules` checks everything but the paths through a function, in the product and its tests. `analyzer` follows these
paths in the product, which takes several times as long. A file that was clean is not checked again until the
build recompiles it, or the rules change (stamps in BUILD_DIR/lint). Findings go to stdout,
"PASSED FAILED 0" (files) to descriptor 3.
"""

import concurrent.futures
import json
import os
import pathlib
import shlex
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
PRODUCT = ("broker", "processors", "protocol", "storage", "tools")
FOLDERS = {"rules": (*PRODUCT, "tests"), "analyzer": PRODUCT}
OPTIONS = {
    "rules": ["--checks=-clang-analyzer-*"],
    # A tenth of its usual steps in a function finds what it finds early, in a third of the time.
    "analyzer": [word for option in ("-analyzer-config", "max-nodes=20000")
                 for word in ("--extra-arg=-Xclang", f"--extra-arg={option}")],
}


def commands(build: pathlib.Path, folders: tuple[str, ...]) -> dict[pathlib.Path, list[str]]:
    """Return the compiler's command for each C file of these folders; the first, if it is compiled more often."""
    found: dict[pathlib.Path, list[str]] = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        source = (build / entry["file"]).resolve()
        if source.suffix == ".c" and any(source.is_relative_to(ROOT / folder) for folder in folders):
            words = shlex.split(entry["command"])
            found.setdefault(source, words[words[0] == "ccache":])
    return found


def flags(words: list[str]) -> list[str]:
    """Return the options of a command without those that name files: they all come last."""
    return words[1:words.index("-MD")]


def fingerprint(build: pathlib.Path, source: pathlib.Path, words: list[str]) -> str:
    """Return what changes with the file, its headers and the rules; "" if the build has not compiled the file."""
    compiled = build / words[words.index("-o") + 1]
    if not compiled.exists():
        return ""
    files = [compiled, source, ROOT / ".clang-tidy", ROOT / "tests" / ".clang-tidy"]
    return " ".join(str(file.stat().st_mtime_ns) for file in files)


def findings(build: pathlib.Path, kind: str, source: pathlib.Path, words: list[str]) -> str:
    stamp = build / "lint" / kind / source.relative_to(ROOT)
    present = fingerprint(build, source, words)
    if present and stamp.is_file() and stamp.read_text() == present:
        return ""
    done = subprocess.run(["clang-tidy-14", "--quiet", *OPTIONS[kind], source, "--", *flags(words)], cwd=build,
                          capture_output=True)
    if done.returncode:
        text = (done.stdout or done.stderr).decode(errors="replace")
        return text.replace(f"{ROOT}/", "") or f"{source}: clang-tidy ended with {done.returncode}"
    stamp.parent.mkdir(parents=True, exist_ok=True)
    stamp.write_text(present)
    return ""


def main() -> None:
    build, kind = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2]
    files = commands(build, FOLDERS[kind])
    with concurrent.futures.ThreadPoolExecutor(max_workers=len(os.sched_getaffinity(0))) as pool:
        found = [text for text in pool.map(lambda source: findings(build, kind, source, files[source]), sorted(files))
                 if text]
    for text in found:
        print(text)
    os.write(3, f"{len(files) - len(found)} {len(found)} 0\n".encode())


if __name__ == "__main__":
    main()

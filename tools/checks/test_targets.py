#!/usr/bin/env python3
"""test_targets.py BUILD_DIR SUITE... - print the targets that ninja must build for the tests of these suites."""

import json
import pathlib
import sys


def main() -> None:
    build, suites = pathlib.Path(sys.argv[1]).resolve(), set(sys.argv[2:])
    info = build / "meson-info"
    tests = json.loads((info / "intro-tests.json").read_text())
    needed = {target for test in tests if suites & {suite.partition(":")[2] for suite in test["suite"]}
              for target in test["depends"]}
    for target in json.loads((info / "intro-targets.json").read_text()):
        if target["id"] in needed:
            print(*(pathlib.Path(name).relative_to(build) for name in target["filename"]), sep="\n")


if __name__ == "__main__":
    main()

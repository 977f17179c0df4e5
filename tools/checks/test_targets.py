#!/usr/bin/env python3
"""Choose the tests of a build, and print their names, meson's options for their suites, or their targets for ninja."""

import argparse
import json
import pathlib
import typing

UNIT = pathlib.Path(__file__).resolve().parents[2] / "tests" / "unit"


def tests_folder(target: dict[str, typing.Any], folder: str) -> bool:
    """Return whether a target is a unit test of this folder of the product. Unit tests mirror the folders."""
    sources = (pathlib.Path(name) for part in target["target_sources"] for name in part.get("sources", []))
    return any(source.name.startswith("test_") and source.is_relative_to(UNIT / folder) for source in sources)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("what", choices=["names", "options", "targets"])
    parser.add_argument("build", type=pathlib.Path)
    parser.add_argument("suites", help="separated by spaces; a test in a suite that is written as !SUITE is left out")
    parser.add_argument("folder", nargs="?", default="", help="only the unit tests of this folder")
    arguments = parser.parse_args()
    build = arguments.build.resolve()
    wanted = set(arguments.suites.split())
    if arguments.what == "options":  # names are not enough: a unit test and a wire test can have the same one
        print(*(f"--no-suite={suite[1:]}" if suite[0] == "!" else f"--suite={suite}" for suite in wanted), sep="\n")
        return
    info = build / "meson-info"
    targets = {target["id"]: target for target in json.loads((info / "intro-targets.json").read_text())}
    for test in json.loads((info / "intro-tests.json").read_text()):
        suites = {suite.partition(":")[2] for suite in test["suite"]}
        needed = [targets[name] for name in test["depends"]]
        if not suites & wanted or any(f"!{suite}" in wanted for suite in suites):
            continue
        if arguments.folder and not any(tests_folder(target, arguments.folder) for target in needed):
            continue
        if arguments.what == "names":
            print(test["name"])
        for target in needed if arguments.what == "targets" else []:
            print(*(pathlib.Path(name).relative_to(build) for name in target["filename"]), sep="\n")


if __name__ == "__main__":
    main()

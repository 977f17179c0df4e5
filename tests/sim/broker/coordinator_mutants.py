#!/usr/bin/env python3
"""coordinator_mutants.py - check that the simulations detect deliberate errors in the coordinators

    MILLRACE_BUILD=build tests/sim/broker/coordinator_mutants.py [--seconds=N] [--list] [NAME...]

broker/persistence/mutation.h names the errors. Build the simulations of groups, transactions and share groups with
them, and run each program with one error after the other (all, or those named), for N seconds each (default 20) or
until it fails: then the error is caught. Without an error all programs must pass first. Exit 1 when an error was not
caught.
"""
import os
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[3]
BUILD = pathlib.Path(os.environ.get("MILLRACE_BUILD", ROOT / "build")).resolve()
PROGRAMS = (("mutant_groups", "15000"), ("mutant_transactions", "20000"), ("mutant_shares", "12000"))


def mutations() -> dict[str, str]:
    text = (ROOT / "broker/persistence/mutation.h").read_text()
    return dict(re.findall(r'^    X\((\w+), "(.*)"\)', text, re.M))


def failure(run: subprocess.CompletedProcess[str]) -> str:
    """Why a program failed."""
    never = [line.split("   ")[0].strip() for line in run.stdout.splitlines() if "NEVER HAPPENED" in line]
    if never:
        return f"never happened: {', '.join(never)}"
    lines = [line for line in run.stderr.splitlines() if re.match(r"seed \d|.*check failed|.*runtime error", line)]
    return lines[-1][:150] if lines else f"exit {run.returncode}"


def detect(name: str, seconds: int) -> str | None:
    """The program that detected the error, and how; None: none did."""
    for program, steps in PROGRAMS:
        if name and name.startswith("SHARE_") != (program == "mutant_shares"):
            continue
        try:
            run = subprocess.run([BUILD / "tests/sim" / program, "1", "1000000", steps, f"--seconds={seconds}"],
                                 capture_output=True, text=True, timeout=seconds + 60,
                                 env=dict(os.environ, MILLRACE_MUTATION=name))
        except subprocess.TimeoutExpired:
            return f"{program}: does not end"
        if run.returncode != 0:
            return f"{program}: {failure(run)}"
    return None


def main() -> int:
    texts = mutations()
    names = [word for word in sys.argv[1:] if not word.startswith("--")] or list(texts)
    seconds = 20
    for word in sys.argv[1:]:
        if word.startswith("--seconds="):
            seconds = int(word.split("=")[1])
    if "--list" in sys.argv:
        print("\n".join(f"{name:34} {text}" for name, text in texts.items()))
        return 0
    subprocess.run(["ninja", "-C", BUILD, *(f"tests/sim/{program}" for program, _ in PROGRAMS)], check=True,
                   stdout=subprocess.DEVNULL)
    problem = detect("", seconds)
    if problem:
        print(f"without an error: {problem}")
        return 1
    caught = 0
    for name in names:
        how = detect(name, seconds)
        caught += how is not None
        print(f"{name:34} {'caught   ' + how if how else 'SURVIVED ' + texts[name]}", flush=True)
    print(f"caught {caught} of {len(names)} errors")
    return 0 if caught == len(names) > 0 else 1


if __name__ == "__main__":
    sys.exit(main())

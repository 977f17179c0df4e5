"""config_rules.py - compare tests/unit/broker/config/config_rules.tsv with Apache Kafka.

Run it by hand after adding rows: KAFKA_LIBS=DIR python3 tests/wire/oracle/config_rules.py
README.md describes DIR. The output has the rows on which Kafka differs; the exit code is 1 if there are any.
"""

import os
import pathlib
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
TABLE = HERE.parents[1] / "unit" / "broker" / "config" / "config_rules.tsv"


def ask(settings: list[str], libs: str) -> list[str]:
    """Return Kafka's result for each line of settings."""
    command = ["java", "-cp", f"{libs}/*", str(HERE / "AskConfig.java")]
    answers = subprocess.run(command, input="\n".join(settings) + "\n", capture_output=True, text=True, check=True)
    return answers.stdout.splitlines()


def main() -> int:
    """Return the exit code."""
    libs = os.environ.get("KAFKA_LIBS")
    if not libs:
        sys.exit("KAFKA_LIBS names no directory with the jars of Apache Kafka")
    rows = [line.split("\t", 2) for line in TABLE.read_text(encoding="utf-8").splitlines()
            if line and not line.startswith("#")]
    answers = ask([settings for _, _, settings in rows], libs)
    wrong = 0
    for (expected, _, settings), answer in zip(rows, answers, strict=True):
        if answer.split(" ")[0] != expected:
            wrong += 1
            print(f"{settings!r}: {answer}")
    print(f"{len(rows)} rows, {wrong} wrong")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())

"""access_rules.py - compare tests/unit/broker/authorization/access_rules.tsv with Apache Kafka's StandardAuthorizer.

Run it by hand after adding rows: KAFKA_LIBS=DIR python3 tests/wire/oracle/access_rules.py
README.md describes DIR. The output has the rows on which Kafka differs; the exit code is 1 if there are any.
With --random COUNT the output is a table of that many random questions with Kafka's answers.
"""

import os
import pathlib
import random
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
TABLE = HERE.parents[1] / "unit" / "broker" / "authorization" / "access_rules.tsv"
OPERATIONS = ["ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "DESCRIBE_CONFIGS", "ALTER_CONFIGS"]
NAMES = ["a", "ab", "abc", "b", "ba", "h", "hardcode"]
USERS = ["ada", "bob"]
HOSTS = ["10.0.0.1", "10.0.0.2"]


def ask(questions: list[str], libs: str) -> list[str]:
    """Return Kafka's answer to each question with its rules: yes or no."""
    command = ["java", "-Xmx512m", "-cp", f"{libs}/*", str(HERE / "AskAccess.java")]
    answers = subprocess.run(command, input="\n".join(questions) + "\n", capture_output=True, text=True, check=True)
    return answers.stdout.splitlines()


def random_question(choice: random.Random) -> str:
    """Return a question and rules that are likely to matter for it."""
    operations = choice.sample(OPERATIONS[1:], 2)
    rules = []
    for _ in range(choice.randint(0, 6)):
        pattern = choice.choice(["t=", "t=", "t^", "t^", "t^", "g="]) + choice.choice([*NAMES, "*"])
        rules.append(" ".join([choice.choice("++-") + pattern, choice.choice([*USERS, "*"]),
                               choice.choice([*HOSTS, "*", "*"]), choice.choice([*OPERATIONS, *operations * 4])]))
    if choice.random() < 0.2:
        rules.append("allow.everyone.if.no.acl.found=true")
    if choice.random() < 0.05:
        rules.append("super.users=User:bob;User:cem")
    target = choice.choice(["t?", *("t=" + name for name in NAMES)])
    question = f"{target} {choice.choice(USERS)} {choice.choice(HOSTS)} {choice.choice(operations)}"
    return f"{question}\t{', '.join(dict.fromkeys(rules)) or 'none'}"


def main() -> int:
    """Return the exit code."""
    libs = os.environ.get("KAFKA_LIBS")
    if not libs:
        sys.exit("KAFKA_LIBS names no directory with the jars of Apache Kafka")
    if sys.argv[1:2] == ["--random"]:
        choice = random.Random(1)
        questions = [random_question(choice) for _ in range(int(sys.argv[2]))]
        for question, answer in zip(questions, ask(questions, libs), strict=True):
            print(f"{answer}\t{question}")
        return 0
    rows = [line.split("\t", 1) for line in TABLE.read_text(encoding="utf-8").splitlines()
            if line and not line.startswith("#")]
    wrong = 0
    for (expected, question), answer in zip(rows, ask([row[1] for row in rows], libs), strict=True):
        if answer != expected:
            wrong += 1
            print(f"{question!r}: {answer}")
    print(f"{len(rows)} rows, {wrong} wrong")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())

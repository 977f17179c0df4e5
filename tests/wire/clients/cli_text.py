"""Texts of records and clients stay text: in the messages and tables of the command line, and in spreadsheets."""

import json
import pathlib
import subprocess
import sys
import unicodedata

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness

HOSTILE = "a\x1b]0;b\x07\x7f\x9b\u202e\u2066z"
SHOWN = b"a?]0;b?????z"


def run(*words, **options):
    """Run a command, and check that its output is UTF-8 without controls."""
    done = harness.millrace(*words, broker=harness.shared_broker(), **options)
    for character in (done.stdout + done.stderr).decode():
        assert character == "\n" or unicodedata.category(character) not in ("Cc", "Cf"), (words, done)
    return done


def test_records() -> None:
    broker, topic = harness.shared_broker(), harness.unique("t")
    run("produce", topic, input=HOSTILE + "\n")
    for where in ([], ["--socket", str(broker.socket)]):
        assert SHOWN in run("sql", *where, f'SELECT _value FROM "{topic}"').stdout
        assert b"a?]0;b" in run("sql", *where, f'SELECT CAST(_value AS BIGINT) FROM "{topic}"', check=False).stderr
        assert json.loads(run("sql", *where, "--json", f'SELECT _value FROM "{topic}"').stdout) == {"_value": HOSTILE}
    assert harness.millrace("consume", topic, broker=broker).stdout == HOSTILE.encode() + b"\n"
    assert HOSTILE.encode() in harness.millrace("sql", "--csv", f'SELECT _value FROM "{topic}"', broker=broker).stdout


def test_names_of_groups_and_clients() -> None:
    broker, topic = harness.shared_broker(), harness.unique("t")
    run("produce", topic, input="one\n")
    member = harness.spawn([harness.MILLRACE, "consume", "-b", broker.bootstrap, topic, "-g", HOSTILE, "-f",
                            "--from", "beginning", "-X", f"client.id={HOSTILE}"], stdout=subprocess.PIPE)
    assert member.stdout.readline() == b"one\n"
    assert SHOWN in run("groups", "list").stdout
    assert run("groups", "describe", HOSTILE).stdout.count(SHOWN) >= 2
    assert json.dumps(HOSTILE) in json.dumps(json.loads(run("groups", "list", "--json").stdout))
    assert SHOWN in run("groups", "reset", HOSTILE, topic, "--to", "earliest", check=False).stderr
    harness.kill(member)
    assert not set(broker.log_text()) & set("\x1b\x9b\u202e")


def test_arguments() -> None:
    for words in ([HOSTILE], ["serve", f"--{HOSTILE}"], ["serve", "--check-config", "--set", f"node.id={HOSTILE}"],
                  ["topics", HOSTILE], ["process", "show", "--socket", str(harness.shared_broker().socket), HOSTILE]):
        done = harness.millrace(*words, check=False)
        assert done.returncode and SHOWN in done.stderr and b"\x1b" not in done.stderr, done
    done = harness.millrace("topics", "list", "-X", "https://me:secret@host", check=False)
    assert b"https://***@host" in done.stderr, done


if __name__ == "__main__":
    harness.main(globals())

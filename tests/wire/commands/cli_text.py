"""Texts of records and clients stay text: in the messages and tables of the command line, and in spreadsheets."""

import io
import json
import pathlib
import re
import subprocess
import sys
import unicodedata
import zipfile
from xml.etree import ElementTree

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


# ---- spreadsheets ------------------------------------------------------------------------------

def sheets(data: bytes) -> list[dict]:
    """Read a workbook as ECMA-376 describes it; return the cells of each sheet by their names."""
    def value(cell):
        text = "".join(cell.itertext())
        if cell.get("t") == "inlineStr":
            return re.sub("_x([0-9A-Fa-f]{4})_", lambda match: chr(int(match[1], 16)), text)
        return {"n": float, "b": lambda digit: digit == "1"}[cell.get("t")](text)

    with zipfile.ZipFile(io.BytesIO(data)) as archive:
        parts = {name: ElementTree.fromstring(archive.read(name)) for name in archive.namelist()}
    assert not any(part.findall(".//{*}f") for part in parts.values())
    return [{cell.get("r"): value(cell) for cell in parts["xl/" + one.get("Target")].iterfind(".//{*}c")}
            for one in parts["xl/_rels/workbook.xml.rels"]]


def workbook(statements: str, *words: str, check: bool = True):
    return harness.millrace("sql", "--xlsx", statements, *words, broker=harness.shared_broker(), check=check)


def test_texts_stay_texts_in_a_workbook() -> None:
    texts = ["=1+1", "+1", "-1", "@SUM(A1)", "\t=1", "\r=1", "007", "12345678901234567890", "1e3", "TRUE", "", " a ",
             "1-2", "gr\u00fcn \U0001f600", '<&>"]]>;,', "a\r\nb", "a\0b\uffff", "_x0041_", HOSTILE, "x" * 32767]
    topic = harness.unique("t")
    run("produce", topic, "-J", input="".join(json.dumps({"key": "k", "value": text}) + "\n" for text in texts))
    for where in ([], ["--socket", str(harness.shared_broker().socket)]):
        first, = sheets(workbook(f'SELECT _value AS "=A2" FROM "{topic}" ORDER BY _offset', *where).stdout)
        assert first == {f"A{row}": text for row, text in enumerate(["=A2", *texts], 1)}, str(first)[:1000]


def test_numbers_stay_numbers_in_a_workbook() -> None:
    first, second, third = sheets(workbook(
        "SELECT -7, NULL, CAST(0.1 AS DOUBLE) * 3, CAST(2.75 AS DECIMAL(18, 16)), TRUE, 999999999999999,"
        f" 9007199254740993; SELECT {', '.join(map(str, range(28)))}; SELECT 1 AS a WHERE FALSE").stdout)
    assert {name: value for name, value in first.items() if name.endswith("2")} == {
        "A2": -7, "C2": 0.1 * 3, "D2": 2.75, "E2": True, "F2": 999999999999999, "G2": "9007199254740993"}, first
    assert (second["Z2"], second["AA2"], second["AB2"]) == (25, 26, 27), second
    assert third == {"A1": "a"}, third
    assert sheets(workbook(";").stdout) == [{}]


def test_a_workbook_is_whole_or_not_valid() -> None:
    topic = harness.unique("t")
    run("produce", topic, input="x" * 32768 + "\n")
    for where in ([], ["--socket", str(harness.shared_broker().socket)]):
        for statements, error in ((f'SELECT _value FROM "{topic}"', b"32,767"), ("SELECT 1; SELECT no_x", b"no_x")):
            done = workbook(statements, *where, check=False)
            assert done.returncode == 1 and error in done.stderr, done
            assert not zipfile.is_zipfile(io.BytesIO(done.stdout))
    assert workbook("SELECT 1", "--csv", check=False).returncode == 2


if __name__ == "__main__":
    harness.main(globals())

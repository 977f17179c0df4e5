#!/usr/bin/env python3
"""Commands name the cause when the broker has no room for records, or their own output has none."""

import os
import pathlib
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import console
import harness

NO_ROOM = {"disk.free.min.bytes": 10**17}
REFUSED = "is full or has failed"


def line_with(stream, text):
    """Read until a line has the text; return whether one came."""
    return any(text.encode() in line for line in stream)


def test_produce_names_the_refusal():
    with harness.Broker(NO_ROOM) as broker:
        command = [harness.MILLRACE, "produce", "t", "-b", broker.bootstrap]
        waiting = harness.spawn(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE)
        waiting.stdin.write(b"a\n")
        waiting.stdin.close()
        assert line_with(waiting.stderr, REFUSED)
        timeout = ["--timeout", harness.EXPIRES_S]
        refused = [harness.spawn([*command, *words], stdin=subprocess.PIPE, stderr=subprocess.PIPE)
                   for words in (timeout, [*timeout, "-i"], ["-X", f"message.timeout.ms={harness.EXPIRES_S * 1000}"])]
        for process in refused:
            process.stdin.write(b"b\n")
            process.stdin.close()
        for process in refused:
            code, said = process.wait(harness.WAIT_S), process.stderr.read().decode()
            assert code == 1 and "KAFKA_STORAGE_ERROR" in said, said
            assert "no answer" not in said and "MSGSET" not in said, said
        broker.settings = {}
        broker.restart()
        assert waiting.wait(harness.WAIT_S) == 0


def test_insert_and_the_console_name_the_cause():
    with harness.Broker(NO_ROOM) as broker:
        done = harness.millrace("sql", "--socket", broker.socket,
                                "CREATE STREAM t (n BIGINT); INSERT INTO t VALUES (2)", check=False)
        assert done.returncode == 1 and b"disk.free.min.bytes" in done.stderr, done.stderr
        with console.Console(broker) as one:
            status, answer = console.post({"topic": "t", "value": "a"}, one)
        assert status == 502 and REFUSED in str(answer), answer


def test_a_full_output_ends_each_command_with_the_cause():
    with harness.Broker() as broker, open("/dev/full", "wb") as full:
        harness.millrace("produce", "t", broker=broker, input=b'{"n": 1}\n' * 5000)
        kafka, control = ["-b", broker.bootstrap], ["--socket", broker.socket]
        for words in [["consume", "t", *kafka], ["consume", "t", "--follow", *kafka],
                      ["consume", "t", "-g", "readers", "--from", "beginning", *kafka],
                      ["topics", "list", *kafka], ["topics", "describe", "t", "--json", *kafka], ["cluster", *kafka],
                      ["sql", "SELECT * FROM t", *kafka], ["sql", "--csv", "SELECT * FROM t", *control],
                      ["top", *control]]:
            process = harness.spawn([harness.MILLRACE, *words], stdout=full, stderr=subprocess.PIPE)
            _, said = process.communicate(timeout=harness.WAIT_S)
            assert process.returncode == 1 and b"No space left" in said, (words, process.returncode, said)


def test_a_continuous_query_ends_with_its_output():
    reader, closed = os.pipe()
    os.close(reader)
    with harness.Broker() as broker, open("/dev/full", "wb") as full:
        harness.millrace("produce", "t", broker=broker, input=b'{"n": 1}\n')
        for output, code in (full, 1), (closed, 0):
            query = harness.spawn([harness.MILLRACE, "sql", "--socket", broker.socket, "SELECT * FROM t EMIT CHANGES"],
                                  stdout=output, stderr=subprocess.PIPE)

            def has_ended():
                harness.millrace("produce", "t", broker=broker, input=b'{"n": 2}\n')
                return query.poll() is not None
            harness.wait_until(has_ended)
            assert query.returncode == code and (b"No space left" in query.stderr.read()) == bool(code)
    os.close(closed)


if __name__ == "__main__":
    harness.main(globals())

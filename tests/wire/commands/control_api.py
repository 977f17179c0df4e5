#!/usr/bin/env python3
"""The control API refuses requests that it would misunderstand, and keeps texts that are not UTF-8."""

import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import processors


def test_mistakes_are_refused():
    broker = harness.shared_broker()
    for method, path, body, cause in (
            ("POST", "/v1/topics", {"name": "wrapped", "partitions": 2**32 + 2}, "partitions is out of range"),
            ("POST", "/v1/sql", {"sql": "SELECT 1", "timeout_ms": "5s"}, '"timeout_ms" must be a whole number'),
            ("POST", "/v1/sql", {"sql": "SELECT 1", "text": "true"}, '"text" must be true or false'),
            ("POST", "/v1/processors", {"file": "/none.so", "until_end": 1}, '"until_end" must be true or false'),
            ("DELETE", "/v1/processors/none?forget=1", None, "expected ?forget=true")):
        status, response = broker.ask(method, path, body)
        assert status == 400 and cause in response["error"], (path, body, status, response)
    assert broker.ask("POST", "/v1/sql", {"sql": "SELECT 1", "text": None, "rows": 5, "replace": "x"})[0] == 200


def test_a_reason_that_is_not_utf8_is_shown():
    broker = harness.shared_broker()
    assert "'caf?'" in broker.ask("DELETE", "/v1/topics/caf%e9")[1]["error"]
    harness.millrace("topics", "create", "words", broker=broker)
    processors.load(broker, processors.build("quoting.c", broker.directory), "quoting")
    harness.millrace("produce", "words", broker=broker, input=b"caf\xe9\n")
    harness.wait_until(lambda: processors.listed(broker)["quoting"]["state"] == "FAILED", what="the failure")
    assert "cannot use caf?" in (processors.listed(broker)["quoting"]["error"] or "")


if __name__ == "__main__":
    harness.main(globals())

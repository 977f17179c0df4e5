"""Continuous queries give the results of Kafka Streams, for random records: java/Topologies.java has the same jobs.

Streams are compared as bags of rows, tables by their last row for each key. CASES is the number of inputs for each job.
"""

import functools
import json
import os
import pathlib
import random
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import jvm

CASES = int(os.environ.get("CASES", "6"))
RECORDS = 300
START_MS = 1_700_000_000_000
TICK_MS = 1000  # all times and sizes are multiples, so that many records lie exactly on a bound
PARTITIONS = 4
LONG_KEYS = [f"k{number:04000}" for number in range(40)]  # more than state.bytes.max=64k holds
KINDS = {"a": "STREAM", "b": "STREAM", "t": "TABLE", "u": "TABLE"}
TOTALS = "COUNT(*) AS c, SUM(n) AS s"


def windows(key, window, emit):
    return (f"SELECT {key}, WINDOWSTART AS ws, WINDOWEND AS we, {TOTALS} FROM a"
            f" WINDOW {window}, GRACE PERIOD {{grace}} MILLISECONDS) GROUP BY {key} EMIT {emit}")


def join(left, how, right, key="k"):
    return f"SELECT l.n AS ln, r.n AS rn FROM {left} AS l {how} JOIN {right} ON l.{key} = r.k"


TUMBLING = "TUMBLING (SIZE {size} MILLISECONDS"
HOPPING = "HOPPING (SIZE {size} MILLISECONDS, ADVANCE BY {step} MILLISECONDS"
SESSION = "SESSION ({step} MILLISECONDS"
WITHIN = "b AS r WITHIN {step} MILLISECONDS GRACE PERIOD {grace} MILLISECONDS"
# The topics of each job, how far its records may be out of order, the kind of its result, and its query. A "late" job
# gets records beyond the grace period, if it has one partition. A "lookup" reads its stored table first.
JOBS = {
    "by_key": ("a", "late", "TABLE", f"SELECT k, {TOTALS} FROM a GROUP BY k"),
    "by_value": ("a", "late", "TABLE", f"SELECT f, {TOTALS} FROM a GROUP BY f"),
    "table_groups": ("t", "late", "TABLE", f"SELECT f, {TOTALS} FROM t GROUP BY f"),
    "tumble": ("a", "late", "TABLE", windows("k", TUMBLING, "CHANGES")),
    "tumble_final": ("a", "late", "TABLE", windows("k", TUMBLING, "FINAL")),
    "hop": ("a", "late", "TABLE", windows("f", HOPPING, "CHANGES")),
    "hop_final": ("a", "late", "TABLE", windows("k", HOPPING, "FINAL")),
    "session": ("a", "grace", "TABLE", windows("k", SESSION, "CHANGES")),
    "session_final": ("a", "grace", "TABLE", windows("k", SESSION, "FINAL")),
    "streams_inner": ("ab", "grace", "STREAM", join("a", "", WITHIN)),
    "streams_left": ("ab", "grace", "STREAM", join("a", "LEFT", WITHIN)),
    "streams_full": ("ab", "grace", "STREAM", join("a", "FULL", WITHIN)),
    "streams_by_value": ("ab", "grace", "STREAM", join("a", "", WITHIN, "f")),
    "lookup_inner": ("au", "lookup", "STREAM", join("a", "", "u AS r")),
    "lookup_left": ("au", "lookup", "STREAM", join("a", "LEFT", "u AS r")),
    "lookup_by_value": ("au", "lookup", "STREAM", join("a", "LEFT", "u AS r", "f")),
    "as_of": ("au", "stream", "STREAM", join("a", "", "u FOR SYSTEM_TIME AS OF l._ts AS r")),
    "tables_inner": ("tu", "late", "TABLE", join("t", "", "u AS r")),
    "tables_left": ("tu", "late", "TABLE", join("t", "LEFT", "u AS r")),
    "tables_full": ("tu", "late", "TABLE", join("t", "FULL", "u AS r")),
    "foreign_inner": ("tu", "late", "TABLE", join("t", "", "u AS r", "f")),
    "foreign_left": ("tu", "late", "TABLE", join("t", "LEFT", "u AS r", "f")),
}


def make_case(chance, job, partitions, keys=None):
    topics, disorder, _, _ = JOBS[job]
    step = chance.choice([1, 3, 10]) * TICK_MS
    grace = chance.choice([0, 2, 15]) * TICK_MS
    keys = keys or [f"k{number}" for number in range(chance.choice([2, 8, 40]))]
    most = {"late": grace + (30 * TICK_MS if partitions == 1 else 0), "grace": grace}.get(disorder, 20 * TICK_MS)
    records, now = [], START_MS
    for number in range(RECORDS):
        topic = chance.choice(topics)
        is_table = KINDS[topic] == "TABLE"
        # At equal times Millrace takes the records of a table first, and the test driver those that come first.
        now += chance.choice([1, 2] if topic == "u" else [0, 0, 1, 2, 5]) * TICK_MS
        behind = 0 if disorder == "stream" and is_table else most
        # The first timestamp of a partition counts only once the second has confirmed it, so the second is never late.
        delay = chance.randrange(behind // TICK_MS + 1) * TICK_MS if number > 1 and chance.random() < 0.3 else 0
        value = None if is_table and chance.random() < 0.2 else {"n": number, "f": chance.choice(keys)}
        records.append({"topic": topic, "key": chance.choice(keys), "value": value, "timestamp": now - delay})
    if disorder == "lookup":
        records.sort(key=lambda record: KINDS[record["topic"]] != "TABLE")
    return {"job": job, "size": step * chance.choice([1, 2, 5]), "step": step, "grace": grace, "records": records,
            "partitions": partitions}


def with_last_records(case):
    """Return the case with records that close all windows. Kafka Streams has no other way to end its input."""
    last = max(record["timestamp"] for record in case["records"]) + 600_000
    return {**case, "records": case["records"] + [
        {"topic": topic, "key": f"end{topic}", "value": {"n": -1, "f": "enda"}, "timestamp": last}
        for topic in JOBS[case["job"]][0] if KINDS[topic] == "STREAM"]}


def result(case, records):
    """Return the rows that the records of a result, as (key, row or None), stand for."""
    rows = dict(records).values() if JOBS[case["job"]][2] == "TABLE" else (row for _, row in records)
    return sorted(json.dumps(row) for row in rows if row and -1 not in row and "enda" not in row)


def without_early_rows(case, records):
    """Leave out the rows without a partner that an outer join of streams wrote although it found a partner later.

    Kafka Streams writes such a row at once if the record's window has ended, without waiting for the grace period.
    """
    if not case["job"].startswith("streams_"):
        return records
    joined = {number for _, row in records if None not in row for number in row}
    return [(key, row) for key, row in records if None not in row or not joined & set(row)]


@functools.cache
def cases(long_keys=False):
    """Return pairs of a case and the result of Kafka Streams."""
    chance = random.Random(harness.seed())
    made = [make_case(chance, job, PARTITIONS if number % 2 else 1, LONG_KEYS if long_keys else None)
            for job in JOBS for number in range(min(CASES, 2) if long_keys else CASES)]
    with tempfile.TemporaryDirectory() as directory:
        java, *words = jvm.program("Topologies")
        lines = harness.run([java, f"-Djava.io.tmpdir={directory}", *words], timeout_s=800,
                            input="".join(json.dumps(with_last_records(case)) + "\n" for case in made)).stdout
    return [(case, result(case, without_early_rows(case, json.loads(line))))
            for case, line in zip(made, lines.splitlines(), strict=True)]


def write_script(case, directory, prefix=""):
    topics, _, kind, query = JOBS[case["job"]]
    lines = [f"CREATE {KINDS[topic]} {topic} (k VARCHAR {'PRIMARY KEY' if KINDS[topic] == 'TABLE' else 'KEY'},"
             f" n BIGINT, f VARCHAR) WITH (topic = '{prefix}{topic}');" for topic in topics]
    lines.append(f"CREATE {kind} {prefix}result AS {query.format(**case)};")
    path = pathlib.Path(directory) / f"{prefix}query.sql"
    path.write_text("\n".join(lines))
    return path


def json_lines(records):
    return "".join(json.dumps(record) + "\n" for record in records)


def assert_equal(case, expected, output, where):
    def row(value):
        return value and list((json.loads(value) if isinstance(value, str) else value).values())

    found = result(case, [(json.dumps(record["key"]), row(record["value"])) for record in harness.json_lines(output)])
    settings = {name: value for name, value in case.items() if name != "records"}
    missing, extra = sorted(set(expected) - set(found)), sorted(set(found) - set(expected))
    assert found == expected, (f"{settings} {where}: {len(found)} rows for {len(expected)}; "
                               f"missing {missing[:5]}, extra {extra[:5]}")


def test_every_job_has_results():
    assert {case["job"] for case, expected in cases() if len(expected) > 1} == set(JOBS)


def test_without_a_broker():
    with tempfile.TemporaryDirectory() as directory:
        for case, expected in cases():
            for options in (["--commit", "1"], ["--commit", "37"]):
                output = harness.millrace("process", "test", write_script(case, directory), "-", "-q", *options,
                                          "-p", str(case["partitions"]), input=json_lines(case["records"])).stdout
                assert_equal(case, expected, output, " ".join(options))


def test_with_state_on_disk():
    def run(case, temporary, **options):
        return harness.millrace("process", "test", write_script(case, directory), "-", "-q", "--commit", "5",
                                "-c", "state.bytes.max=64k", "-p", str(case["partitions"]),
                                input=json_lines(case["records"]), env={"TMPDIR": temporary}, **options)

    too_large = set()
    with tempfile.TemporaryDirectory() as directory:
        for case, expected in cases(long_keys=True):
            assert_equal(case, expected, run(case, directory).stdout, "on disk")
            if b"can't move to disk" in run(case, f"{directory}/missing", check=False).stderr:
                too_large.add(case["job"])
    assert len(too_large) > len(JOBS) / 2, f"only these jobs need the disk: {too_large}"


def test_in_a_broker():
    with harness.Broker({"durability": "os", "log.retention.ms": -1}) as broker:
        for number, (case, expected) in enumerate(cases()):
            prefix = f"c{number}_"
            for topic in JOBS[case["job"]][0]:
                harness.millrace("topics", "create", prefix + topic, "-p", str(case["partitions"]), broker=broker)
                records = [{**row, "topic": prefix + topic} for row in case["records"] if row["topic"] == topic]
                harness.millrace("produce", prefix + topic, "-J", "-q", broker=broker, input=json_lines(records))
            script = write_script(case, broker.directory, prefix)
            harness.millrace("process", "run", script, "--until-end", broker=broker)
            output = harness.millrace("consume", f"{prefix}result", "--json", broker=broker).stdout
            assert_equal(case, expected, output, "in a broker")


if __name__ == "__main__":
    harness.main(globals(), jvm.long_only)

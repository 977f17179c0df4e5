"""Random queries give the same answer as in DuckDB, or Millrace says that it refuses them or some of their rows.

SQL_QUERIES sets their number, and SEED repeats a run. random_sql/ makes the streams and the queries.
"""

import collections
import json
import os
import pathlib
import random
import re
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import duck
import harness
from random_sql import data, queries

QUERIES = int(os.environ.get("SQL_QUERIES") or (20000 if harness.LONG else 2000))
QUERIES_PER_DATA = 5000
SHOWN = int(os.environ.get("SQL_SHOWN") or 10)
COMPARED_MIN = 0.85  # of all queries; so the test does not pass because an engine refuses them


def load(broker, oracle, rng):
    """Give both engines the same new streams."""
    for name in data.STREAMS:
        rows, topic = data.rows(rng, name), harness.unique(name)
        duck.select(broker, f"CREATE OR REPLACE STREAM {name} ({data.columns(data.TYPES)})"
                            f" WITH (topic = '{topic}', partitions = 2)")
        oracle.execute(f"CREATE OR REPLACE TABLE {name} ({data.columns(data.DUCK_TYPES)})")
        if not rows:
            continue
        harness.millrace("produce", topic, "-q", broker=broker, input="\n".join(map(json.dumps, rows)))
        oracle.execute(f"INSERT INTO {name} VALUES " + ", ".join(
            f"({row['id']}, {', '.join(data.literal(letter, row[letter])[1] for letter in data.TYPES)})"
            for row in rows))


def compare(broker, oracle, query, kind):
    """Return the outcome of a query, and for `wrong` the difference or for `refused` the reason."""
    try:
        ours, skipped = duck.select(broker, query[0])
    except duck.Refused as refusal:
        return "refused", re.sub(r"'[^']*'|-?\d+(\.\d+)?", "_", str(refusal).splitlines()[0])
    if skipped and kind != "rows":
        return "skipped rows", None
    try:
        theirs = oracle.execute(query[1]).fetchall()
    except duck.duckdb.Error:
        if kind != "rows":
            return "refused by DuckDB", None
        ids = ", ".join(str(row[0]) for row in ours) or "-1"
        try:
            theirs = oracle.execute(f"{query[1]} WHERE id IN ({ids})").fetchall()
        except duck.duckdb.Error:
            return "refused by DuckDB", None
    extra, missing = duck.unmatched(ours, theirs)
    if extra or len(missing) > skipped:
        return "wrong", f"only in Millrace: {extra[:4]}\n  only in DuckDB:   {missing[:4]}"
    if kind == "ordered" and not duck.same(ours, theirs):
        return "wrong", f"order in Millrace: {ours[:8]}\n  order in DuckDB:   {theirs[:8]}"
    return "equal", None


def test_random_queries_equal_duckdb():
    rng, oracle = random.Random(harness.seed()), duck.connect()
    maker, outcomes, reasons, wrong = queries.Maker(rng), collections.Counter(), collections.Counter(), []
    examples = {}
    with harness.Broker() as broker:
        for number in range(QUERIES):
            if number % QUERIES_PER_DATA == 0:
                load(broker, oracle, rng)
            query, kind = maker.statement()
            outcome, detail = compare(broker, oracle, query, kind)
            if outcome == "wrong":  # DuckDB's optimizer has faults, such as with NOT EXISTS over two inequalities
                oracle.execute("PRAGMA disable_optimizer")
                if compare(broker, oracle, query, kind)[0] == "equal":
                    outcome = "equal without DuckDB's optimizer"
                oracle.execute("PRAGMA enable_optimizer")
            outcomes[outcome] += 1
            if outcome == "wrong":
                wrong.append((len(query[0]), f"query {number}: {query[0]}\n  {detail}"))
            elif outcome == "refused":
                reasons[detail] += 1
                examples[detail] = min(examples.get(detail, query[0]), query[0], key=len)
    print(f"# {dict(outcomes)}")
    for reason, count in reasons.most_common(SHOWN):
        print(f"# {count} refused: {reason}; such as {examples[reason][:200]!r}")
    assert not wrong, "\n" + "\n".join(text for _, text in sorted(wrong)[:SHOWN])
    assert outcomes["equal"] >= COMPARED_MIN * QUERIES, outcomes


if __name__ == "__main__":
    harness.main(globals())

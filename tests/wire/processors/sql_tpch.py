"""The 22 queries of TPC-H give DuckDB's answers. Data and queries come from DuckDB's extension `tpch`.

TPCH_SCALE sets the scale factor. The extension has computed the dates and numbers of the queries in advance, so each
query also runs with the expressions of the specification.
"""

import os
import pathlib
import re
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import duck
import harness
import pypi

SCALE = float(os.environ.get("TPCH_SCALE") or 0.02)  # with much less, some queries have no rows
SPECIFIED = {
    1: {"date '1998-09-02'": "date '1998-12-01' - interval '90' day (3)"},
    4: {"date '1993-10-01'": "date '1993-07-01' + interval '3' month"},
    5: {"date '1995-01-01'": "date '1994-01-01' + interval '1' year"},
    6: {"date '1995-01-01'": "date '1994-01-01' + interval '1' year", "0.05": ".06 - 0.01", "0.07": ".06 + 0.01"},
    10: {"date '1994-01-01'": "date '1993-10-01' + interval '3' month"},
    12: {"date '1995-01-01'": "date '1994-01-01' + interval '1' year"},
    14: {"date '1995-10-01'": "date '1995-09-01' + interval '1' month"},
    20: {"date '1995-01-01'": "date '1994-01-01' + interval '1' year"},
}
VIEW_OF_15 = """create view revenue (supplier_no, total_revenue) as
    select l_suppkey, sum(l_extendedprice * (1 - l_discount)) from lineitem
    where l_shipdate >= date '1996-01-01' and l_shipdate < date '1996-01-01' + interval '3' month group by l_suppkey"""


def generate(broker):
    """Return DuckDB with the tables, and give the broker the same rows."""
    oracle = duck.connect()
    (extension,) = pypi.site_packages().glob("duckdb_extension_tpch/**/tpch.duckdb_extension")
    oracle.execute(f"LOAD '{extension}'; CALL dbgen(sf = {SCALE})")  # DuckDB checks the signature of its makers
    for (table,) in oracle.execute("SHOW TABLES").fetchall():
        lines = broker.directory / "lines"
        columns = ", ".join(f"{name} {kind}" for name, kind, *_ in oracle.execute(f"DESCRIBE {table}").fetchall())
        oracle.execute(f"COPY {table} TO '{lines}' (FORMAT json)")
        duck.select(broker, f"CREATE STREAM {table} ({columns}) WITH (partitions = 2)")
        harness.millrace("produce", table, lines, "-q", broker=broker)
    return oracle


def as_specified(number, query):
    query = re.sub(r"CAST\(('[\d-]+') AS date\)", r"date \1", query)
    for computed, written in SPECIFIED.get(number, {}).items():
        assert computed in query, (number, computed)
        query = query.replace(computed, written)
    return query[query.index("\nSELECT"):] if number == 15 else query


@harness.long_only
def test_queries_equal_duckdb():
    with harness.Broker({"durability": "os"}) as broker:
        oracle = generate(broker)
        queries = oracle.execute("SELECT * FROM tpch_queries()").fetchall()
        assert len(queries) == 22, queries
        duck.select(broker, VIEW_OF_15)
        for number, query in queries:
            expected = oracle.execute(query).fetchall()
            assert expected and expected[0][0] is not None, number
            for text in {query, as_specified(number, query)}:
                began = time.monotonic()
                rows, skipped = duck.select(broker, text)
                assert duck.same(rows, expected) and not skipped, (text, rows[:3], expected[:3], skipped)
            print(f"# q{number}: {len(rows)} rows in {time.monotonic() - began:.2f} s", flush=True)


if __name__ == "__main__":
    harness.main(globals())

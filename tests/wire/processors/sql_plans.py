"""Random joins, subqueries, set operations and frames give DuckDB's answer, in memory and in the temporary file.

sql_duckdb.py varies types and functions. This test has only small numbers, so that many rows find partners, and varies
what decides the plan. SQL_QUERIES sets the number of queries, and SEED repeats a run.
"""

import json
import os
import pathlib
import random
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import duck
import harness

QUERIES = int(os.environ.get("SQL_QUERIES") or (5000 if harness.LONG else 400))
STREAMS = {"p": 14, "q": 9, "r": 6, "e": 0}


class Maker:
    def __init__(self, rng):
        self.rng, self.pick, self.names = rng, rng.choice, 0

    def name(self):
        self.names += 1
        return f"t{self.names}"

    def value(self, names):
        column = f"{self.pick(names)}.{self.pick('abc')}"
        return self.pick([column] * 4 + [f"({column} + {self.rng.randint(-2, 2)})", f"COALESCE({column}, 1)"])

    def term(self, left, right):
        a, b, c = self.value(left), self.value(right), self.value(right)
        a, b = self.pick([(a, b), (b, a)])
        return self.pick([f"{a} = {b}"] * 4 + [
            f"{a} {self.pick(['<', '<=', '>', '>=', '<>'])} {b}", f"({a} IS NOT DISTINCT FROM {b})",
            f"{a} BETWEEN {b} - 1 AND {b} + 1", f"{a} BETWEEN {b} AND {c}", f"{a} > {b} AND {a} < {c}",
            f"{a} IN ({b}, {c})", f"{a} > 1", f"{a} IS NULL", f"{a} + {b} < 5", f"ABS({a} - {b}) < 2",
            f"{a} - {b} BETWEEN -1 AND 2", f"1 < {a} - {b}"])

    def condition(self, left, right, depth=2):
        if not depth or self.rng.random() < 0.45:
            return self.term(left, right)
        parts = [self.condition(left, right, depth - 1) for _ in range(self.rng.randint(2, 3))]
        if self.rng.random() < 0.2:
            common = self.term(left, right)
            return "(" + " OR ".join(f"({common} AND {part})" for part in parts) + ")"
        return "(" + self.pick([" AND ", " OR "]).join(parts) + ")"

    def relation(self, outer=()):
        name, stream = self.name(), self.pick("ppqqrrw" * 3 + "e")
        where = self.condition([name], outer or [name], 1)
        return self.pick([stream] * 6 + [
            f"(SELECT * FROM {stream} {name} WHERE {where})",
            f"(SELECT a, MAX(b) AS b, COUNT(*) AS c FROM {stream} GROUP BY a)",
            f"(SELECT a, b, c FROM {stream} {name} WHERE {where} UNION SELECT c, b, a FROM r)"])

    def joins(self, count, kinds, outer=()):
        """Return FROM, the names of its relations, and the conditions of commas."""
        names = [self.name() for _ in range(count)]
        text, where = f"{self.relation(outer)} {names[0]}", []
        for i, name in enumerate(names[1:], 1):
            kind, on = self.pick(kinds), self.condition(names[:i], [name])
            text += f" {kind} JOIN {self.relation()} {name}" + ("" if kind == "CROSS" else f" ON {on}")
            where += [on] * (kind == "CROSS")
        return text, names, where

    def subquery(self, outer, depth):
        """Return a condition with a query."""
        text, names, where = self.joins(self.pick([1, 1, 2]), ["INNER", "CROSS", "LEFT"], self.pick([(), (), outer]))
        where.append(self.condition(names, self.pick([outer, outer, names]), 1))
        if depth and self.rng.random() < 0.3:
            where.append(self.subquery(names + outer, depth - 1))
        rest, value, no = f"FROM {text} WHERE {' AND '.join(where)}", self.value(names), self.pick(["", "NOT "])
        return self.pick([f"{no}EXISTS (SELECT 1 {rest})", f"({self.value(outer)} {no}IN (SELECT {value} {rest}))",
                          f"({self.value(outer)} < (SELECT {self.pick(['SUM', 'MIN', 'COUNT'])}({value}) {rest}))"])

    def join_query(self):
        text, names, where = self.joins(self.rng.randint(2, 4), ["INNER", "CROSS", "CROSS", "LEFT", "RIGHT", "FULL"])
        where += [self.condition(names, names, 1)] * (self.rng.random() < 0.3)
        values = ", ".join(f"{name}.a, {name}.c" for name in names)
        return f"SELECT {values}, COUNT(*) FROM {text} WHERE {' AND '.join(where) or 'TRUE'} GROUP BY {values}"

    def nested_query(self):
        name = self.name()
        rest, test = f"FROM {self.relation()} {name}", self.subquery([name], 1)
        return self.pick([f"SELECT a, b, {test} {rest}", f"SELECT * {rest} WHERE {test}",
                          f"SELECT a, COUNT(*), {test}, SUM(b) {rest} GROUP BY a, b, c",
                          f"SELECT COUNT(*) FILTER (WHERE {test}), COUNT(DISTINCT b) {rest}"])

    def nearest_query(self):
        """Return a query whose subquery needs only the first rows of a range."""
        kind = self.pick(["BIGINT", "DOUBLE", "VARCHAR", "DECIMAL(30,2)"])
        value = f"CAST(y.b - 2 AS {kind})"
        where = [f"{value} {self.pick(signs)} CAST(x.{self.pick('bc')} - 2 AS {kind})"
                 for signs in self.rng.sample([["<", "<="], [">", ">="]], self.rng.randint(1, 2))]
        where += [self.condition(["x"], ["y"], 1)] * (self.rng.random() < 0.5)
        rest = f"FROM {self.pick('pqw')} y WHERE {' AND '.join(where)}"
        first = f"ORDER BY 1 {self.pick(['ASC', 'DESC'])} LIMIT 1 OFFSET {self.pick('002')}"
        inner = self.pick([f"{self.pick(['MIN', 'MAX'])}({value}) {rest}", f"{value} {rest} {first}"])
        return f"SELECT id, (SELECT {inner}) FROM p x"

    def set_query(self):
        text = f"SELECT a, b FROM {self.pick('pqrw')}"
        for _ in range(self.rng.randint(1, 4)):
            text += f" {self.pick(['UNION', 'EXCEPT', 'INTERSECT'])} {self.pick(['', 'ALL'])}"
            text += f" SELECT {self.pick(['', 'DISTINCT'])} a, {self.pick('bc')} FROM {self.pick('pqrwe')}"
        return text + self.pick(["", " ORDER BY 1 DESC NULLS LAST, 2 LIMIT 5 OFFSET 1"])

    def window_call(self):
        bounds = ["UNBOUNDED PRECEDING", "3 PRECEDING", "1 PRECEDING", "CURRENT ROW", "1 FOLLOWING", "2 FOLLOWING",
                  "UNBOUNDED FOLLOWING"]
        start = self.rng.randrange(6)
        frame = f"BETWEEN {bounds[start]} AND {bounds[self.rng.randint(max(start, 1), 6)]}"
        order = f"{self.pick(['', 'PARTITION BY a'])} ORDER BY b {self.pick(['ASC', 'DESC'])}"
        order += f" NULLS {self.pick(['FIRST', 'LAST'])}"
        aggregate = self.pick(["SUM(c)", "COUNT(*)", "MIN(c)", "AVG(c)", "COUNT(DISTINCT c)", "SUM(DISTINCT c)",
                               "MAX(CAST(c AS VARCHAR))", "SUM(c) FILTER (WHERE a > 1)"])
        nulls = self.pick(["", " IGNORE NULLS"])
        value = self.pick([f"FIRST_VALUE(c{nulls})", f"LAST_VALUE(c{nulls})", f"NTH_VALUE(c, 2{nulls})", aggregate])
        row = self.pick([f"LAG(c, 2, -1{nulls})", f"LEAD(c, 1, id{nulls})", "ROW_NUMBER()", "NTILE(4)"])
        peers = self.pick(["RANK()", "DENSE_RANK()", "PERCENT_RANK()", "CUME_DIST()", aggregate])
        return self.pick([f"{aggregate} OVER ({order} {self.pick(['RANGE', 'GROUPS'])} {frame})",
                          f"{value} OVER ({order}, id ROWS {frame})", f"{row} OVER ({order}, id)",
                          f"{peers} OVER ({order})"])

    def window_query(self):
        return f"SELECT id, {', '.join(self.window_call() for _ in range(3))} FROM {self.pick('ppq')}"

    def recursive_query(self):
        step = self.pick(["x JOIN p y", "p y JOIN x"])
        return (f"SELECT * FROM (WITH RECURSIVE x(a, b, c) AS (SELECT a, b, CAST(0 AS BIGINT) FROM r"
                f" UNION {self.pick(['', 'ALL'])} SELECT y.a, y.b, x.c + 1 FROM {step}"
                f" ON {self.condition(['x'], ['y'], 1)} WHERE x.c < 2) SELECT a, b, c, COUNT(*) FROM x"
                f" GROUP BY a, b, c) z")

    def statement(self):
        make = self.pick([self.join_query] * 4 + [self.nested_query] * 4 + [self.window_query] * 2 +
                         [self.set_query, self.recursive_query, self.nearest_query])
        return f"WITH w AS (SELECT a, c AS b, b AS c FROM p WHERE id % 2 = 0) {make()}"


def load(broker, oracle, rng):
    for name, count in STREAMS.items():
        columns = "(id BIGINT, a BIGINT, b BIGINT, c BIGINT)"
        duck.select(broker, f"CREATE STREAM {name} {columns}")
        oracle.execute(f"CREATE TABLE {name} {columns}")
        if count:
            rows = ", ".join(f"({i}, {', '.join(json.dumps(rng.choice([None, 0, 1, 1, 2, 3, 5])) for _ in 'abc')})"
                             for i in range(count))
            duck.select(broker, f"INSERT INTO {name} VALUES {rows}")
            oracle.execute(f"INSERT INTO {name} VALUES {rows}")


def test_random_plans_equal_duckdb():
    rng, oracle = random.Random(harness.seed()), duck.connect()
    maker, wrong, compared = Maker(rng), [], 0
    with harness.Broker() as broker:
        load(broker, oracle, rng)
        for _ in range(QUERIES):
            query = maker.statement()
            try:
                theirs = oracle.execute(query).fetchall()
            except duck.duckdb.Error:
                continue
            compared += 1
            memory = rng.choice([0, 0, 1, 30000])
            try:
                ours, skipped = duck.select(broker, query, memory=memory)
                difference = [rows[:4] for rows in duck.unmatched(ours, theirs)]
                if skipped or any(difference):
                    wrong.append(f"{query}\n  memory {memory}; only in Millrace, only in DuckDB: {difference}")
            except duck.Refused as refusal:
                wrong.append(f"{query}\n  memory {memory}; refused: {str(refusal).splitlines()[0]}")
    assert not wrong, f"{len(wrong)} of {compared}\n" + "\n".join(sorted(wrong, key=len)[:10])
    assert compared >= 0.8 * QUERIES, compared


if __name__ == "__main__":
    harness.main(globals())

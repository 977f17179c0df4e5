"""queries.py - makes random queries that have only one right answer. Each text is a pair: Millrace's and DuckDB's."""

import re

from random_sql import data, forms

SCALARS, AGGREGATES, RANKS = map(forms.parse, (forms.SCALARS, forms.AGGREGATES, forms.RANKS))
POSITIONS, FRAME_POSITIONS = forms.parse(forms.POSITIONS), forms.parse(forms.FRAME_POSITIONS)
GROUP_AGGREGATES = forms.parse(forms.AGGREGATES + forms.GROUP_AGGREGATES.lstrip())
HOLE = re.compile(r"\$([a-z])|\{([^{}]*)\}|\$(\d)")
# Rounding errors of these results would decide comparisons, groups and orders.
INEXACT = re.compile(r"AVG|STDDEV|VAR_|PERCENT|CUME|MEDIAN|SQRT|\$d / |POWER|AS DOUBLE|\$d \{\+")
RANGE_OFFSETS = {"i": ["0", "1", "3"], "m": ["0.5", "1", "2.05"], "d": ["0.25", "2"],
                 "t": ["INTERVAL '1' MINUTE", "INTERVAL '1' MONTH"], "y": ["INTERVAL '1' DAY"]}


def text(*parts):
    """Join strings and pairs to a pair."""
    return tuple("".join(part if isinstance(part, str) else part[side] for part in parts) for side in (0, 1))


def listed(pairs, between=", "):
    return tuple(between.join(pair[side] for pair in pairs) for side in (0, 1))


class Maker:
    """A scope is a list of (letter, pair) for the columns that an expression can use."""

    def __init__(self, rng):
        self.rng, self.edges, self.names, self.named = rng, False, 0, {}

    def chance(self, probability):
        return self.rng.random() < probability

    def name(self):
        self.names += 1
        return f"q{self.names}"

    def letters(self, least, most):
        return self.rng.choices(forms.ALL + "iimv", k=self.rng.randint(least, most))

    # ---- expressions

    def fill(self, table, letter, argument, exact=True):
        """Return a form of the table with the result `letter`, or None. `argument` makes its expressions."""
        lines = [line for line in table.get(letter, []) if not (exact and INEXACT.search(line[0][1]))]
        if not lines:
            return None
        x, ours, theirs = self.rng.choice(self.rng.choice(lines))
        parts, filled = [], []
        for hole in HOLE.finditer(ours):
            if hole[3]:
                filled.append(parts[int(hole[3]) - 1])
                continue
            parts.append(argument(hole[1].replace("x", x)) if hole[1] else text(self.rng.choice(hole[2].split("|"))))
            filled.append(parts[-1])
        sides = [iter([part[side] for part in filled]) for side in (0, 1)]
        return (HOLE.sub(lambda _: next(sides[0]), ours),
                re.sub(r"\$(\d)", lambda hole: parts[int(hole[1]) - 1][1], theirs) if theirs
                else HOLE.sub(lambda _: next(sides[1]), ours))

    def leaf(self, letter, scope):
        columns = [pair for own, pair in scope if own == letter]
        if columns and self.chance(0.85):
            return self.rng.choice(columns)
        return data.literal(letter, None if self.chance(0.08) else self.rng.choice(data.values(letter, self.edges)))

    def expr(self, letter, scope, depth, exact=True):
        made = depth > 0 and self.fill(
            SCALARS, letter, lambda own: self.expr(own, scope, self.rng.randrange(depth)), exact)
        return made or self.leaf(letter, scope)

    def simple(self, letter, scope):
        return self.expr(letter, scope, self.chance(0.25))

    def equality(self, left, right):
        """Return a condition that compares the columns of two scopes."""
        letter, pair = self.rng.choice([column for column in right if column[0] in forms.ORDERED] or [("i", text("1"))])
        other = self.rng.choice("imw") if letter in "imw" and self.chance(0.3) else letter
        operator = self.rng.choice(["="] * 6 + ["<", ">=", "<>", "IS NOT DISTINCT FROM"])
        return text("(", self.simple(other, left), f" {operator} ", pair, ")")

    def subquery(self, scope, depth):
        """Return a condition with a subquery, which can use the columns of the scope."""
        letter, kind = self.rng.choice(forms.ORDERED), self.rng.randrange(4)
        other = self.rng.choice("imw") if letter in "imw" else letter
        source, inner = self.source(depth - 1)
        where = [self.equality(scope, inner) for _ in range(self.rng.randrange(3))]
        where += [self.condition(inner + scope, depth - 1)] * self.chance(0.4)
        rest = text(" FROM ", source, " WHERE " * bool(where), listed(where, " AND "), ")")
        if kind == 0:
            return text(self.rng.choice(["", "NOT "]), "EXISTS (SELECT 1", rest)
        if kind == 1:
            function = self.rng.choice(["MIN", "MAX", "COUNT"] if letter in "imw" else ["MIN", "MAX"])
            return text("(", self.simple(letter, scope), self.rng.choice([" = ", " < ", " >= "]),
                        f"(SELECT {function}(", self.leaf(other, inner), ")", rest, ")")
        operator = self.rng.choice(["IN", "NOT IN"] if kind == 2 else ["= ANY", "< ANY", ">= ALL", "<> ALL"])
        return text("(", self.simple(letter, scope), f" {operator} (SELECT ", self.simple(other, inner), rest, ")")

    def condition(self, scope, depth):
        if depth > 0 and self.chance(0.45):
            made = self.subquery(scope, depth)
            return text("(", made, " OR ", self.expr("b", scope, 1), ")") if self.chance(0.2) else made
        return self.expr("b", scope, 2)

    def aggregate(self, table, letter, scope, exact):
        made = self.fill(table, letter, lambda own: self.simple(own, scope), exact)
        if made and self.chance(0.2):
            return text(made, " FILTER (WHERE ", self.expr("b", scope, 1), ")")
        return made

    # ---- window functions

    def direction(self):
        return self.rng.choice(["", "", " DESC"]) + self.rng.choice(["", "", " NULLS FIRST", " NULLS LAST"])

    def frame(self, unit, offsets):
        bounds = ["UNBOUNDED PRECEDING", "{} PRECEDING", "CURRENT ROW", "{} FOLLOWING", "UNBOUNDED FOLLOWING"]
        start = self.rng.randrange(4)
        pair = [bounds[i].format(self.rng.choice(offsets)) for i in (start, self.rng.randint(max(start, 1), 4))]
        return f" {unit} BETWEEN {pair[0]} AND {pair[1]}"

    def window(self, letter, scope, exact):
        """Return a window function, or None. One that counts rows is ordered by all columns."""
        table = self.rng.choice([AGGREGATES, AGGREGATES, RANKS, POSITIONS, FRAME_POSITIONS])
        call = (self.aggregate(table, letter, scope, exact) if table is AGGREGATES
                else self.fill(table, letter, lambda own: self.simple(own, scope), exact))
        if not call or "DISTINCT" in call[0][:18]:
            return None
        own = self.rng.choice(list(RANGE_OFFSETS))
        order = text(" ORDER BY CASE WHEN TRUE THEN ", self.leaf(own, scope), " END", self.direction())
        frame = ""
        if table in (POSITIONS, FRAME_POSITIONS) or table is AGGREGATES and self.chance(0.4):
            ids = [pair for _, pair in scope if pair[0].endswith(".id")]
            whole = len(ids) == len({pair[0].split(".")[0] for _, pair in scope})
            order = text(order, ", ", listed(ids if whole else [pair for own, pair in scope if own != "p"]))
            frame = self.frame("ROWS", "013") * (table is not POSITIONS)
        elif table is AGGREGATES:
            frame = self.rng.choice(["", self.frame("RANGE", RANGE_OFFSETS[own]), self.frame("GROUPS", "012")])
        partition = text("PARTITION BY ", self.rng.choice([pair for own, pair in scope if own != "p"]))
        return text(call, " OVER (", partition if self.chance(0.6) else "", order, frame, ")")

    # ---- queries

    def relation(self, depth):
        name = self.name()
        if self.named and self.chance(0.5):
            source, letters = self.rng.choice(list(self.named.items()))
        elif depth > 0 and self.chance(0.4):
            letters = self.letters(1, 4)
            source = text("(", self.query(letters, depth - 1), ")")
        else:
            stream = self.rng.choice(["r1"] * 4 + ["r2"] * 4 + ["r3"] * 4 + ["r0"])
            return text(f"{stream} AS {name}"), [("i", text(f"{name}.id"))] + [
                (letter, text(f"{name}.{letter}")) for letter in data.TYPES]
        return text(source, f" AS {name}"), [(letter, text(f"{name}.c{i}")) for i, letter in enumerate(letters)]

    def source(self, depth):
        source, scope = self.relation(depth)
        for _ in range(self.rng.choice([0, 0, 1, 1, 2]) if depth > 0 else 0):
            other, columns = self.relation(depth - 1)
            kind = self.rng.choice(["JOIN", "JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN", "CROSS JOIN"])
            on = [self.equality(scope, columns) if self.chance(0.8) else self.expr("b", scope + columns, 1)
                  for _ in range(self.rng.choice([1, 1, 2]))]
            source = text(source, f" {kind} ", other,
                          "" if kind == "CROSS JOIN" else text(" ON ", listed(on, self.rng.choice([" AND ", " OR "]))))
            scope = scope + columns
        arrays = [pair for letter, pair in scope if letter == "a"]
        if arrays and self.chance(0.07):
            name = self.name()
            source = text(source, " CROSS JOIN UNNEST(", self.rng.choice(arrays), f") AS {name}(e)")
            scope = scope + [("i", text(f"{name}.e"))]
        return source, scope

    def select(self, letters, depth, exact, operand):
        source, scope = self.source(depth)
        rest = text(" FROM ", source, text(" WHERE ", self.condition(scope, depth)) if self.chance(0.5) else "")
        kind, distinct = self.rng.random(), self.chance(0.15)
        exact = exact or distinct
        if kind < 0.35:
            keys = [self.rng.choice([column for column in scope if column[0] != "p"])
                    for _ in range(self.rng.randrange(3))]
            items = [self.chance(0.7) and self.aggregate(GROUP_AGGREGATES, letter, scope, exact)
                     or self.simple(letter, keys) for letter in letters]
            having = text(" HAVING COUNT(*) ", self.rng.choice([">= 0", ">= 0", "> 1", "= 1"]))
            rest = text(rest, " GROUP BY " * bool(keys), listed([pair for _, pair in keys]),
                        having if not keys or self.chance(0.4) else "")
        else:
            items = [self.expr(letter, scope, self.rng.randrange(2), exact) for letter in letters]
            items[0] = kind < 0.6 and self.window(letters[0], scope, exact) or items[0]
        if operand:  # otherwise DuckDB rounds a DECIMAL to the scale of a sum in the other operand
            items = [(ours, f"CAST({theirs} AS DECIMAL(35,10))" if letter in "mw" else theirs)
                     for letter, (ours, theirs) in zip(letters, items)]
        return text("SELECT ", "DISTINCT " * distinct,
                    listed([text(item, f" AS c{i}") for i, item in enumerate(items)]), rest)

    def query(self, letters, depth, exact=True, ordered=False):
        limited, operators = self.chance(0.15), self.rng.choice([0] * 10 + [1, 1, 2])
        made = self.select(letters, depth, exact or limited or ordered or operators > 0, operators > 0)
        for _ in range(operators):
            operator = self.rng.choice(["UNION", "UNION ALL", "INTERSECT", "EXCEPT", "INTERSECT ALL", "EXCEPT ALL"])
            made = text(made, f" {operator} ", self.select(letters, depth - 1, True, True))
        if limited or ordered:
            made = text(made, " ORDER BY ", ", ".join(f"c{i}{self.direction()}" for i in range(len(letters))))
        return text(made, f" LIMIT {self.rng.choice('0135')} OFFSET {self.rng.choice('002')}" * limited)

    def statement(self):
        """Return a query, and its kind: `rows` gives a row for each record of `edges`; `ordered` has ORDER BY."""
        self.names, self.named, self.edges = 0, {}, self.chance(0.4)
        if self.edges:
            scope = [(letter, text(letter)) for letter in data.TYPES]
            item = self.expr(self.rng.choice(forms.ALL + "biivvmwd"), scope, self.rng.choice([1, 1, 2, 3]), False)
            return text("SELECT id, ", item, " AS c FROM edges"), "rows"
        parts = []
        for _ in range(self.rng.choice([0] * 6 + [1, 2])):
            name, letters = self.name(), self.letters(1, 4)
            parts.append(text(f"{name} AS (", self.query(letters, 1), ")"))
            self.named[name] = letters
        ordered = self.chance(0.25)
        query = self.query(self.letters(1, 3), self.rng.choice([0, 1, 1, 2]), False, ordered)
        return text("WITH " * bool(parts), listed(parts), " " * bool(parts), query), "ordered" if ordered else "any"

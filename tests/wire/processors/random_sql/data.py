"""data.py - the types, values and streams of the random queries."""

import json

# Each type has a letter, which is also the name of its column.
TYPES = {"b": "BOOLEAN", "i": "BIGINT", "m": "DECIMAL(9,2)", "w": "DECIMAL(30,6)", "d": "DOUBLE", "v": "VARCHAR",
         "t": "TIMESTAMP", "y": "DATE", "h": "TIME", "a": "ARRAY<BIGINT>", "s": "STRUCT<n BIGINT, v VARCHAR>",
         "p": "MAP<VARCHAR, BIGINT>", "j": "VARCHAR"}
DUCK_TYPES = {**TYPES, "a": "BIGINT[]", "s": "STRUCT(n BIGINT, v VARCHAR)", "p": "MAP(VARCHAR, BIGINT)"}
NESTED = "asp"

# Few values, so that joins and groups find equal ones. Sums of these DOUBLEs are exact in any order.
COMMON = {
    "b": [True, False],
    "i": [-2, 0, 1, 2, 3, 5, 500],
    "m": ["-2.00", "0.00", "0.05", "1.50", "2.00", "2.50", "5.00"],
    "w": ["-2.000000", "0.000005", "1.500000", "5.000000", "123456789012345678901.250000"],
    "d": [-2.0, 0.0, 0.25, 1.5, 2.0, 5.0],
    "v": ["", "a", "A", "ab", "b", "é", "5"],
    "t": ["2024-02-29 00:00:00", "2024-02-29 00:00:00.500", "2024-02-29 00:01:00", "2024-03-01 12:00:00"],
    "y": ["2024-01-31", "2024-02-28", "2024-02-29", "2024-03-01"],
    "h": ["00:00:00", "12:30:00", "23:59:59.999"],
    "a": [[], [1], [1, 2], [2], [10], [2, 1, 2]],
    "s": [{"n": 1, "v": "a"}, {"v": "a", "n": 1}, {"n": 10, "v": "b"}, {"n": 2, "v": ""}],
    "p": [{}, {"a": 1}, {"a": 1, "b": 2}],
    "j": ['{"a":1,"b":{"c":"x"}}', '{"a":"é\\n","l":[1,2,3]}', '{"a":null,"l":[]}', "[5]"],
}
EDGES = {
    "i": [-1, 7, -7, 10, 255, 2**31 - 1, -2**31, 2**53 + 1, 2**63 - 1, -2**63],
    "m": ["-0.01", "-0.50", "-2.50", "0.50", "1.15", "1.25", "9999999.99", "-9999999.99"],
    "w": ["-0.500000", "0.999999", "2.500000", "9223372036854775807.000000", "-999999999999999999999999.999999"],
    "d": [-0.5, 0.1, 0.5, 2.5, -2.5, 1e-300, 1e300, -1e300, 2.0**63, 1e15 + 0.5, "NaN", "Infinity", "-Infinity"],
    "v": [" ", " a ", "a%b", "a_b", "a,b,,c", "it's", "Ünï", "京都", "😀a", "aaa", "12", "-1", "true", "a\nb", "a\\b"],
    "t": ["1970-01-01 00:00:00", "1969-12-31 23:59:59.999", "1900-03-01 06:07:08.009", "2021-01-03 23:59:59",
          "2024-12-30 13:00:00", "2023-01-31 10:00:00", "2026-03-29 01:30:00", "2100-02-28 00:00:00"],
    "y": ["1970-01-01", "1969-12-31", "1900-02-28", "2000-02-29", "2021-01-03", "2024-12-30", "2023-08-31"],
    "h": ["00:00:00.001", "01:02:03", "12:00:00"],
    "a": [[None], [3, None, -1], [2**63 - 1], [1, 1, 1, 0]],
    "s": [{"n": None, "v": None}, {"n": -1, "v": 'q"\\'}],
    "p": [{"a": None}, {"": 0, "é": -1}],
}
# The rows of each stream. Only `edges` has the edge values.
STREAMS = {"edges": 40, "r1": 14, "r2": 9, "r3": 5, "r0": 0}


def values(letter, edges):
    return COMMON[letter] + (EDGES.get(letter, []) if edges else [])


def rows(rng, name):
    """Return the rows of a stream. A fifth of the values is NULL."""
    return [{"id": i, **{letter: None if rng.random() < 0.2 else rng.choice(values(letter, name == "edges"))
                         for letter in TYPES}} for i in range(STREAMS[name])]


def columns(types):
    return ", ".join(["id BIGINT"] + [f"{letter} {name}" for letter, name in types.items()])


def quoted(text):
    return "'" + text.replace("'", "''") + "'"


def literal(letter, value):
    """Return a value as an expression for Millrace, and as one for DuckDB."""
    if value is None:
        return f"CAST(NULL AS {TYPES[letter]})", f"CAST(NULL AS {DUCK_TYPES[letter]})"
    if letter == "b":
        return (str(value).upper(),) * 2
    if letter == "i":
        return f"({value})", f"CAST({quoted(str(value))} AS BIGINT)"
    if letter in "vj":
        return quoted(value), f"CAST({quoted(value)} AS VARCHAR)"
    if letter in NESTED:
        text = quoted(json.dumps(value))
        return f"CAST({text} AS {TYPES[letter]})", f"CAST(CAST({text} AS JSON) AS {DUCK_TYPES[letter]})"
    return (f"CAST({quoted(str(value))} AS {TYPES[letter]})",) * 2

"""The functions of texts, JSON, arrays and maps give the same answers as in DuckDB, for values at their edges.

A pair of expressions stands for a function that DuckDB spells differently, or for a row of sql-differences.md.
"""

import json
import pathlib
import random
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import duck
import harness

ROWS = 300
HUGE = 2_000_000_000  # DuckDB refuses positions beyond 32 bits
TEXTS = [
    None, "", " ", "a", "ab", "aaa", "a,b,,c", ",", "  a b ", "ä", "äöü", "ö€ä😀ä", "€", "%", "_b%", "%ä", "A%", 'q"',
]
NUMBERS = [None, 0, 1, 2, 3, 5, -1, -2, -7, 100, HUGE, -HUGE]
LISTS = [None, [], [None], [1], [2], [10], [1, 2], [2, 1, 2], [1, None], [None, 3, None, -1], [9, 10, 11, 1]]
WORDS = [None, [], [""], ["a"], ["a", "b"], ["a!"], ["a b", None], ['"', "\n", "ä"], ["b", "a", "b"]]
DOCUMENTS = [
    None, "1", "null", '"s"', "[]", "{}", '[1,[2,3],{"a":"x"}]', '{"a":null}', '{"a":{"b":[true,"ä\\n"]},"c d":2}',
    '{"a":[{"b":1.5},{"b":"\\""}]}', '{"A":1,"0":2}',
]
PATHS = [
    "$", "$.a", "$.a.b", "$.a.b[1]", "$.a[0].b", "$.a[#-1].b", "$[1][-1]", "$[2].a", '$."c d"', "$.0", "$[0]", "$[9]",
]
COLUMNS = {"s": TEXTS, "t": TEXTS, "u": TEXTS, "i": NUMBERS, "j": NUMBERS, "a": LISTS, "b": LISTS, "v": WORDS,
           "w": WORDS, "d": DOCUMENTS, "p": PATHS}
TYPES = "id BIGINT, s TEXT, t TEXT, u TEXT, i BIGINT, j BIGINT, d TEXT, p TEXT, a {0}, b {0}, v {1}, w {1}"

OF_TEXTS = [
    "UPPER(s)", "LOWER(s)", "LENGTH(s)", "BIT_LENGTH(s)", ("OCTET_LENGTH(s)", "strlen(s)"), "ASCII(s)", "REVERSE(s)",
    "CHR((ABS(i) % 1000 + 200)::INT)", "SUBSTR(s, i)", "SUBSTRING(s FROM i % 6 FOR ABS(j))", "SUBSTRING(s FOR ABS(j))",
    "LEFT(s, ABS(i))", "RIGHT(s, ABS(i))", "TRIM(s)", "TRIM(s, t)", "LTRIM(s, t)", "RTRIM(s, t)",
    "TRIM(LEADING FROM s)", "TRIM(TRAILING t FROM s)", "TRIM(BOTH t FROM s)", "LPAD(s, (i % 9)::INT, t || 'x')",
    "RPAD(s, (i % 9)::INT, t || 'ä')", "REPEAT(s, i % 9)", "TRANSLATE(s, t, u)", "INSTR(s, t)", "STRPOS(s, t)",
    "POSITION(t IN s)", "CONTAINS(s, t)", "STARTS_WITH(s, t)", "ENDS_WITH(s, t)", "REPLACE(s, t, u)",
    "SPLIT(s, COALESCE(t, ','))", "CONCAT_WS(s, t, u, i)", "SPLIT_PART(s, ',', i)",
    ("SPLIT_INDEX(s, ',', ABS(i))", "split(s, ',')[abs(i) + 1]"), "s LIKE t", "s ILIKE t", "s LIKE t || 'a' ESCAPE '_'",
    "LEVENSHTEIN(TRANSLATE(s, 'äöü€😀', 'xyz'), TRANSLATE(t, 'äöü€😀', 'xyz'))", "HEX(s)", "HEX(i)", "MD5(s)", "SHA1(s)",
    "SHA256(s)", ("TO_BASE64(s)", "to_base64(encode(s))"), ("FROM_BASE64(TO_BASE64(s))", "s"),
    ("URL_DECODE(URL_ENCODE(s))", "s"), ("URL_ENCODE(s)", "replace(url_encode(s), '%20', '+')"),
    "REGEXP_MATCHES(s, '^.?[aä]+$')", ("s NOT RLIKE 'b|€'", "NOT regexp_matches(s, 'b|€')"),
    ("REGEXP_EXTRACT(s, '(.)([bä])', 1)", "nullif(regexp_extract(s, '(.)([bä])', 1), '')"),
    ("REGEXP_REPLACE(s, '([aä])(,?)', '\\2\\\\\\1')", "regexp_replace(s, '([aä])(,?)', '\\2\\\\\\1', 'g')"),
    ("REGEXP_REPLACE(s, '', '-')", "regexp_replace(s, '', '-', 'g')"), "REGEXP_EXTRACT_ALL(s, '[^,]+')",
    "REGEXP_EXTRACT_ALL(s, '(a)|b', 1)", "REGEXP_EXTRACT_ALL(s, 'a*')", "REGEXP_SPLIT_TO_ARRAY(s, ' +|,')",
    "REGEXP_SPLIT_TO_ARRAY(s, '')",
]
OF_JSON = [
    "d ->> (p)", "d ->> 'a'", "d ->> 1", "d ->> (-1)", "JSON_EXTRACT_STRING(d, p)", "JSON_EXISTS(d, p)",
    "JSON_VALID(s)",
    ("d -> (p)", "(d -> p)::VARCHAR"), ("JSON_EXTRACT(d, p)", "json_extract(d, p)::VARCHAR"),
    ("JSON_VALUE(d, p)", "IF(json_type(d, p) IN ('ARRAY', 'OBJECT'), NULL, d ->> p)"),
    ("JSON_QUERY(d, p)", "IF(json_type(d, p) IN ('ARRAY', 'OBJECT'), d ->> p, NULL)"),
    ("JSON_ARRAY_LENGTH(d, p)", "IF(json_type(d, p) = 'ARRAY', json_array_length(d, p), NULL)"),
    ("JSON_KEYS(d, p)", "IF(json_type(d, p) = 'OBJECT', json_keys(d, p), NULL)"),
    ("TO_JSON({'s': s, 'v': v, 'n': [i, j]})", "to_json({'s': s, 'v': v, 'n': [i, j]})::VARCHAR"),
]
OF_NESTED = [
    "a[i]", "v[i]", "ARRAY_LENGTH(a)", "LEN(v)", "a = b", "a < b", "v <= w", "[a, b] > [b, a]",
    "{'x': a, 'y': s} < {'x': b, 'y': t}", "a IS DISTINCT FROM b", "a IN (b, [1, 2], [])", "a = [1e0, 2e0]",
    "COALESCE(a, [0.5e0])", "ARRAY_CONTAINS(a, i)", "ARRAY_CONTAINS(v, s)", "ARRAY_CONTAINS(a, 1.5e0)",
    "GREATEST(COALESCE(a, []), COALESCE(b, []))",
    ("ARRAY_POSITION(a, COALESCE(i, 1))", "IF(a IS NULL, NULL, coalesce(list_position(a, coalesce(i, 1)), 0))"),
    "ARRAY_SLICE(a, i, j)", "ARRAY_SORT(a)", "ARRAY_SORT(v, 'DESC')", "ARRAY_SORT([a, b, [2]])", "ARRAY_REVERSE(v)",
    ("SORT_ARRAY(a)", "list_sort(a, 'ASC', 'NULLS FIRST')"), ("ARRAY_MIN(a)", "list_min(a)"),
    ("ARRAY_MAX(v)", "list_max(v)"), "ARRAY_CONCAT(COALESCE(a, []), b)", "v || w", "FLATTEN([a, b])",
    "ARRAY_APPEND(COALESCE(a, []), i)", ("ARRAY_REMOVE(a, i)", "list_filter(a, x -> x IS DISTINCT FROM i)"),
    ("ARRAY_DISTINCT(v)", "list_filter(v, (x, n) -> list_position(v, x) = n)"),
    ("ARRAY_UNION(a, b)", "list_filter(a || b, (x, n) -> list_position(a || b, x) = n)"),
    ("ARRAY_INTERSECT(a, b)",
     "IF(b IS NULL, NULL, list_filter(a, (x, n) -> list_position(a, x) = n AND list_position(b, x) IS NOT NULL))"),
    ("ARRAY_EXCEPT(a, b)",
     "IF(b IS NULL, NULL, list_filter(a, (x, n) -> list_position(a, x) = n AND list_position(b, x) IS NULL))"),
    "ARRAY_TO_STRING(v || ['x'], '-')", "GENERATE_SERIES(i % 9, j % 9)", "GENERATE_SERIES(i % 9, j % 9, -2)",
    "MAP {'k': i, 'l': j}['l']", "MAP_KEYS(MAP(['k', 'l'], [a, b]))", "MAP_VALUES(MAP {'k': a, 'l': b})",
    "MAP_CONTAINS(MAP {'a': i, 'ä': j}, s)", "STRUCT_PACK(x := i, y := v).y",
]
OF_GROUPS = [
    "SELECT a, COUNT(*) FROM f GROUP BY a ORDER BY a", "SELECT DISTINCT v FROM f ORDER BY v DESC NULLS LAST",
    "SELECT i, MIN(a), MAX(a), MIN(v), MAX(v), COUNT(DISTINCT b) FROM f WHERE id < 60 GROUP BY i ORDER BY i",
    "SELECT id FROM f ORDER BY {'x': a, 'y': v}, id",
    "SELECT COUNT(*) FROM f AS x JOIN f AS y ON x.a = y.b WHERE x.id < 30",
    "SELECT id, RANK() OVER (ORDER BY a), MAX(v) OVER (PARTITION BY a) FROM f ORDER BY id",
    "SELECT a FROM f UNION SELECT [1e0, 2e0] UNION SELECT [1.5e0] ORDER BY 1",
    "SELECT id FROM f WHERE a IN (SELECT [i * 1e0] FROM f) ORDER BY id",
]


def load(broker):
    rng, oracle = random.Random(1), duck.connect()
    rows = [{"id": number, **{name: rng.choice(values) for name, values in COLUMNS.items()}} for number in range(ROWS)]
    duck.select(broker, f"CREATE STREAM f ({TYPES.format('ARRAY<BIGINT>', 'ARRAY<VARCHAR>')})")
    harness.millrace("produce", "f", "-q", broker=broker, input="\n".join(map(json.dumps, rows)))
    row_type = f"STRUCT({TYPES.format('BIGINT[]', 'VARCHAR[]')})[]"
    oracle.execute(f"CREATE TABLE f AS SELECT unnest(?::JSON::{row_type}, max_depth := 2)", [json.dumps(rows)])
    return oracle


def difference(broker, oracle, ours, theirs):
    """Return a description of how the results of two ordered queries differ, or None."""
    try:
        found, skipped = duck.select(broker, ours)
        expected = oracle.execute(theirs).fetchall()
    except (duck.Refused, duck.duckdb.Error) as refusal:
        return str(refusal)
    if skipped or len(found) != len(expected):
        return f"{len(found)} rows and {skipped} skipped ones, for {len(expected)}"
    return next((f"{a}, in DuckDB {b}" for a, b in zip(found, expected) if not duck.same([a], [b])), None)


def test_functions_equal_duckdb():
    with harness.Broker() as broker:
        oracle = load(broker)
        pairs = [(query, query) for query in OF_GROUPS]
        for expression in OF_TEXTS + OF_JSON + OF_NESTED:
            both = expression if isinstance(expression, tuple) else (expression, expression)
            pairs.append(tuple(f"SELECT {one}, s, t, u, i, j, a, b, v, w, d, p FROM f ORDER BY id" for one in both))
        wrong = [f"{pair[0]}\n  {fault}" for pair in pairs if (fault := difference(broker, oracle, *pair))]
    assert not wrong, "\n" + "\n".join(wrong)


if __name__ == "__main__":
    harness.main(globals())

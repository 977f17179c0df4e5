"""forms.py - the operators, functions and aggregates of the random queries.

A form is the letter of its result, a colon, and its text. In the text, `$i` is an expression of the type i, `$x` one of
the type that the form has chosen for x (a list of letters before the colon), and `{a|b}` one of the choices. If DuckDB
spells it otherwise, its text follows after ` ~ `, where `$1` is the first expression or choice. Each such difference in
meaning is a row of tools/manual/sql-differences.md.
"""

ORDERED = "bimwdvtyh"
ALL = ORDERED + "as"

SCALARS = f"""
b: ($b {{AND|OR}} $b)
b: (NOT $b)
b: ($b IS {{TRUE|FALSE|NOT TRUE|NOT FALSE}})
b {ORDERED}: ($x {{=|<>|<|<=|>|>=}} $x)
b as: ($x {{=|<>}} $x) ~ CASE WHEN $1 IS NULL OR $3 IS NULL THEN NULL ELSE (($1 IS NOT DISTINCT FROM $3) $2 TRUE) END
b {ALL}: ($x IS {{NULL|NOT NULL}})
b {ALL}: ($x IS {{DISTINCT|NOT DISTINCT}} FROM $x)
b {ORDERED}: ($x {{BETWEEN|NOT BETWEEN}} $x AND $x)
b {ORDERED}: ($x {{IN|NOT IN}} ($x, $x, $x))
b mw: ($i {{=|<|>=}} $x)
b: ($m {{=|<|>=}} $w)
b: ($m {{=|<|>=}} $d)
b: ($y {{=|<|>=}} $t)
b: ($v {{LIKE|NOT LIKE|ILIKE}} {{'a%'|'%b'|'_'|'%a_b%'|'%'|''|'_n%'|'ü%'}})
b: ($v LIKE {{'a!%b'|'a!_%'}} ESCAPE '!')
b: {{STARTS_WITH|ENDS_WITH|CONTAINS}}($v, $v)
b: REGEXP_LIKE($v, {{'^a'|'[0-9]+'|'a.b'|'^.$'}}) ~ regexp_matches($1, $2)
b: ARRAY_CONTAINS($a, {{1|2|-1}})
b: ISNAN($d)
x {ALL}: CASE WHEN $b THEN $x WHEN $b THEN $x END
x {ALL}: CASE $i WHEN $i THEN $x ELSE $x END
x {ALL}: COALESCE($x, $x)
x {ALL}: IF($b, $x, $x)
x {ORDERED}: NULLIF($x, $x)
x imwdvty: {{GREATEST|LEAST}}($x, $x) ~ CASE WHEN $2 IS NOT NULL AND $3 IS NOT NULL THEN $1($2, $3) END
x imwd: ($x {{+|-}} $x)
x imwd: (- $x)
x imwd: ABS($x)
x id: ($x * $x)
i: ($i / $i) ~ ($1 // $2)
x im: ($x % $x)
i: MOD($i, $i)
i imwd: CAST(SIGN($x) AS BIGINT)
i mwd: CAST($x AS BIGINT) ~ CAST(trunc($1) AS BIGINT)
i: CAST($b AS BIGINT)
i: TRY_CAST($v AS BIGINT)
i: LENGTH($v)
i: OCTET_LENGTH($v) ~ strlen($1)
i: INSTR($v, $v)
i: POSITION($v IN $v)
i: CARDINALITY($a) ~ len($1)
i: ($a)[{{1|2|3|9}}]
i: ($s).n
i: ($p)[{{'a'|'b'|'z'}}]
i: ARRAY_{{MIN|MAX}}($a) ~ list_$1($2)
i ty: EXTRACT({{YEAR|QUARTER|MONTH|WEEK|DAY|DOY}} FROM $x)
i th: EXTRACT({{HOUR|MINUTE|SECOND}} FROM $x)
i ty: {{YEAR|MONTH|DAY|QUARTER}}($x)
i: ($y - $y)
m: ($m {{+|-|*}} {{2|-3|0.5|1.25}})
m: ROUND($m, {{0|1|-1}})
m: {{FLOOR|CEIL|TRUNC}}($m)
m: CAST($i AS DECIMAL(9,2))
w: ($w {{+|-}} $m)
w: ($m * $m)
w: ($m {{+|*}} $i)
w: ROUND($w, {{0|2|5|-2}})
w: {{FLOOR|CEIL}}($w)
w im: CAST($x AS DECIMAL(30,6))
w: COALESCE($m, $w, $i) ~ coalesce(CAST($1 AS DECIMAL(35,10)), $2, $3)
d imw: CAST($x AS DOUBLE)
d: ($d / $d)
d im: ($d {{+|*}} $x)
d: {{FLOOR|CEIL|SQRT|LN|LOG10|LOG2|EXP|CBRT|ATAN|DEGREES}}($d)
d: ROUND($d)
d: POWER($d, {{2|0|-1|0.5}}) ~ power($1 + 0.0::DOUBLE, $2)
v: ($v || $v)
v: CONCAT_WS({{','|''}}, $v, $v)
v: {{UPPER|LOWER}}($v)
v: {{TRIM|LTRIM|RTRIM}}($v) ~ $1($2, ' ' || chr(10))
v: {{TRIM|LTRIM|RTRIM}}($v, {{'a'|'ab '|'é'}})
v: TRIM({{LEADING|TRAILING|BOTH}} 'a' FROM $v)
v: SUBSTR($v, {{1|2|5|-1}})
v: SUBSTRING($v FROM {{1|2|3}} FOR {{0|1|2|9}})
v: {{LEFT|RIGHT}}($v, {{0|1|2|9}})
v: {{LPAD|RPAD}}($v, {{0|1|5}}, {{'x'|'éy'}})
v: REPLACE($v, $v, $v)
v: REPEAT($v, {{0|1|3}})
v: REVERSE($v)
v: TRANSLATE($v, 'abé', 'xü')
v: SPLIT_PART($v, {{','|'a'}}, {{1|2|4}})
v: REGEXP_REPLACE($v, {{'a+'|'[b,]'}}, '-') ~ regexp_replace($1, $2, '-', 'g')
v biy: CAST($x AS VARCHAR)
v: DATE_FORMAT($t, {{'%Y-%m-%d %H:%M:%S'|'%j %a %b'|'%y %I %p'}}) ~ strftime($1, $2)
v: ($s).v
v: (($j) ->> {{'a'|'$.b.c'|'$.l[1]'|'$[0]'}})
v: ARRAY_JOIN(SPLIT($v, ','), '+') ~ array_to_string(string_split($1, ','), '+')
t: ($t {{+|-}} INTERVAL {{'1' MONTH|'13' MONTH|'1' YEAR|'90' DAY|'36' HOUR|'1' SECOND}})
t: DATE_TRUNC({{'year'|'quarter'|'month'|'week'|'day'|'hour'|'minute'|'second'}}, $t) ~ date_trunc($1, $2)::TIMESTAMP
t: CAST($y AS TIMESTAMP)
y: CAST($y {{+|-}} INTERVAL {{'1' MONTH|'1' YEAR|'90' DAY}} AS DATE)
y: ($y {{+|-}} {{1|365}})
y: CAST($t AS DATE)
y: LAST_DAY($y)
h: CAST($t AS TIME)
a: ARRAY[$i, $i]
a: ARRAY_SORT($a) ~ list_sort($1)
s: STRUCT(n := $i, v := $v) ~ struct_pack(n := $1, v := $2)
"""

# They give the same result in any order of the rows.
AGGREGATES = f"""
i: COUNT(*)
i {ALL}: COUNT({{|DISTINCT}} $x)
i: COUNT_IF($b) ~ count(nullif($1, false))
x imwd: SUM({{|DISTINCT}} $x)
d imd: AVG({{|DISTINCT}} $x)
x {ORDERED}: {{MIN|MAX}}($x)
b: {{BOOL_AND|BOOL_OR}}($b)
d id: {{STDDEV|STDDEV_POP|VAR_SAMP|VAR_POP}}($x)
d id: MEDIAN($x)
"""
# These can't have OVER.
GROUP_AGGREGATES = """
d id: PERCENTILE_CONT({0|0.25|0.9|1}) WITHIN GROUP (ORDER BY $x)
x imv: PERCENTILE_DISC({0.3|0.5|1}) WITHIN GROUP (ORDER BY $x)
v: STRING_AGG($v, ',' ORDER BY $1 {ASC|DESC})
x iv: {MAX_BY|MIN_BY}($x, $2)
v: {MAX_BY|MIN_BY}(CAST($i AS VARCHAR), $2)
"""
# They give the same result for all rows that ORDER BY does not tell apart.
RANKS = """
i: {RANK|DENSE_RANK}()
d: {PERCENT_RANK|CUME_DIST}()
"""
# They depend on the order of all rows.
POSITIONS = f"""
i: ROW_NUMBER()
i: NTILE({{1|3|20}})
x {ALL}: {{LAG|LEAD}}($x)
x {ORDERED}: {{LAG|LEAD}}($x, {{0|1|2}}, $x)
m: LAG($m, 1, {{9.99|5}})
"""
FRAME_POSITIONS = f"""
x {ALL}: {{FIRST_VALUE|LAST_VALUE}}($x)
x {ALL}: NTH_VALUE($x, {{1|2|4}})
"""


def parse(table):
    """Return a table as a dict from the letter of a result to its forms: (the letter of x, our text, DuckDB's)."""
    forms = {}
    for line in table.strip().splitlines():
        head, text = line.split(": ", 1)
        result, _, choices = head.partition(" ")
        ours, _, theirs = text.partition(" ~ ")
        for letter in choices or " ":
            forms.setdefault(letter if result == "x" else result, {}).setdefault(line, []).append(
                (letter, ours, theirs))
    return {letter: list(lines.values()) for letter, lines in forms.items()}

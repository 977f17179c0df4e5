"""The functions of times give the same answers as DuckDB, and time zones the same as Python's zoneinfo.

A pair of expressions stands for a function that DuckDB spells differently, or for a row of sql-differences.md.
"""

import datetime
import json
import pathlib
import random
import sys
import zoneinfo

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import duck
import harness

UNITS = ["year", "quarter", "month", "week", "day", "hour", "minute", "second", "millisecond"]
PARTS = UNITS[:-1] + ["decade", "century", "millennium", "dow", "isodow", "doy", "isoyear"]
COLUMNS = "id BIGINT, t TIMESTAMP, u TIMESTAMP, d DATE, c TIME, n BIGINT"
EXPRESSIONS = [
    *(f"EXTRACT({part} FROM t)" for part in PARTS),
    *((f"DATE_TRUNC('{unit}', t)", f"date_trunc('{unit}', t)::TIMESTAMP") for unit in UNITS + ["decade"]),
    *(f"DATE_DIFF('{unit}', t, u)" for unit in UNITS if unit != "week"),
    *((f"TIMESTAMPDIFF({unit}, t, u)", f"date_sub('{unit}', t, u)") for unit in UNITS[3:]),
    *((f"TIMESTAMPADD({unit}, n, t)", f"t + INTERVAL (n) {unit}") for unit in UNITS),
    "d + INTERVAL (n) MONTH", "t - INTERVAL '1 year 1 month'", "c + INTERVAL (n) HOUR", "d + c", "d - CAST(t AS DATE)",
    ("d + n", "d + n::INT"), "d < t", "CAST(t AS TIME)", "LAST_DAY(t)", "DAYNAME(t)", "MONTHNAME(d)", "HOUR(c)",
    "EPOCH(t)", "EPOCH_MS(t)", "TIME_BUCKET(INTERVAL '7 hours', t)", "TIME_BUCKET(INTERVAL '3 days', t, u)",
    "MAKE_DATE(YEAR(t), MONTH(u), 28)", ("DAYOFWEEK(t)", "dayofweek(t) + 1"),
    "STRFTIME(t, '%a %A %b %B %d %-d %f %G %H %I %j %m %M %p %S %u %U %V %w %W %y %Y %X %%')",
    "STRPTIME(STRFTIME(t, '%j %Y %I%p %M'), '%j %Y %I%p %M')",
]
ZONES = ["Europe/Berlin", "Europe/Dublin", "America/Nuuk", "America/Santiago", "Australia/Lord_Howe", "Asia/Gaza",
         "Africa/Casablanca", "Pacific/Apia", "Asia/Kathmandu"]


def some_time(rng):
    """Return a time that is often near the end of a month or a day."""
    start = datetime.datetime(rng.choice([1583, 1900, 1969, 1970, 2000, 2020, 2021, 2024]), rng.randint(1, 12), 1)
    return start + datetime.timedelta(days=rng.randint(-4, 4), milliseconds=rng.choice([0, -1, rng.randrange(10**8)]))


def test_functions_equal_duckdb():
    rng, oracle = random.Random(1), duck.connect()
    rows = [{"id": number, "t": some_time(rng), "u": some_time(rng), "d": some_time(rng).date(),
             "c": some_time(rng).time(), "n": rng.randint(-30, 30)} for number in range(300)]
    texts = [json.dumps(row, default=str) for row in rows]
    oracle.execute(f"CREATE TABLE f AS SELECT unnest(?::JSON::STRUCT({COLUMNS})[], max_depth := 2)",
                   [f"[{','.join(texts)}]"])
    pairs = [both if isinstance(both, tuple) else (both, both) for both in EXPRESSIONS]
    ours, theirs = (f"SELECT {', '.join(side)} FROM f ORDER BY id" for side in zip(*pairs))
    with harness.Broker() as broker:
        duck.select(broker, f"CREATE STREAM f ({COLUMNS})")
        harness.millrace("produce", "f", "-q", broker=broker, input="\n".join(texts))
        found, skipped = duck.select(broker, ours)
    assert (len(found), skipped) == (len(rows), 0)
    wrong = {pair[0]: (a, b, text) for text, *both in zip(texts, found, oracle.execute(theirs).fetchall())
             for pair, a, b in zip(pairs, *both) if not duck.same(a, b)}
    assert not wrong, wrong


def times_near_changes(zone):
    """Yield each half hour of the days around those on which the offset changes, before and after tzdata's tables."""
    for year in (2011, 2090):
        days = [datetime.datetime(year, 1, 1) + datetime.timedelta(days=day) for day in range(366)]
        yield days[0]
        for day, after in zip(days, days[1:]):
            if zone.utcoffset(day) != zone.utcoffset(after):
                yield from (day + datetime.timedelta(minutes=30 * step) for step in range(-30, 80))


def test_zones_of_a_continuous_query_equal_zoneinfo():
    records, expected = [], []
    for name in ZONES:
        zone = zoneinfo.ZoneInfo(name)
        for time in times_near_changes(zone):
            local = time.replace(tzinfo=datetime.timezone.utc).astimezone(zone)
            records.append(json.dumps({"id": len(records), "t": str(time), "zone": name}))
            expected.append((local.replace(tzinfo=None), time - zone.utcoffset(time), local.tzname()))
    with harness.Broker() as broker:
        duck.select(broker, "CREATE STREAM z (id BIGINT, t TIMESTAMP, zone VARCHAR)")
        harness.millrace("produce", "z", "-q", broker=broker, input="\n".join(records))
        duck.select(broker, "CREATE STREAM o AS SELECT id, t AT TIME ZONE zone AS a, TO_UTC_TIMESTAMP(t, zone) AS b,"
                            " DATE_FORMAT(t, 'z', zone) AS c FROM z")
        harness.wait_until(lambda: duck.select(broker, "SELECT COUNT(*) FROM o")[0] == [(len(records),)])
        found, _ = duck.select(broker, "SELECT a, b, c FROM o ORDER BY id")
    wrong = [both for both in zip(records, found, expected) if both[1] != both[2]]
    assert not wrong, wrong[:5]


if __name__ == "__main__":
    harness.main(globals())

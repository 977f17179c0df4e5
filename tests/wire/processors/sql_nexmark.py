"""The queries of the benchmark Nexmark give DuckDB's answers: as a SELECT, and as a continuous query.

They compute what those of github.com/nexmark/nexmark do for Flink, in the same form, with these differences: q12 takes
the times of the records for the time of processing, q13 reads its side input from a table, q14 counts letters without a
function of its own, and each ORDER BY has enough columns to decide all ties. As in Flink, q6 can't run continuously.
"""

import datetime
import json
import pathlib
import random
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import duck
import harness

EVENTS = 3000
START = datetime.datetime(2026, 3, 1, 23, 59)  # the events cross midnight
COLUMNS = {
    "person": "id BIGINT, name VARCHAR, city VARCHAR, state VARCHAR, ts TIMESTAMP",
    "auction": "id BIGINT, item VARCHAR, reserve BIGINT, expires TIMESTAMP, seller BIGINT, category BIGINT,"
               " ts TIMESTAMP",
    "bid": "auction BIGINT, bidder BIGINT, price BIGINT, channel VARCHAR, url VARCHAR, extra VARCHAR, ts TIMESTAMP",
}


def tumble(name, time="ts"):
    return f"TABLE(TUMBLE(TABLE {name}, DESCRIPTOR({time}), INTERVAL '10' SECOND))"


def duck_windows(name, step):
    return f"""(SELECT *, window_start + INTERVAL 10 SECOND AS window_end FROM (
        SELECT {name}.*, time_bucket(INTERVAL {step} SECOND, ts) - to_seconds(back) AS window_start
        FROM {name}, range(0, 10, {step}) AS steps(back)))"""


HOP = "TABLE(HOP(TABLE bid, DESCRIPTOR(ts), INTERVAL '2' SECOND, INTERVAL '10' SECOND))"
SESSION = "TABLE(SESSION(TABLE bid PARTITION BY bidder, DESCRIPTOR(ts), INTERVAL '10' SECOND))"
DUCK_SESSION = """(SELECT *, MIN(ts) OVER own AS window_start, MAX(ts) OVER own + INTERVAL 10 SECOND AS window_end
    FROM (SELECT *, COUNT(*) FILTER (WHERE pause > INTERVAL 10 SECOND) OVER (PARTITION BY bidder ORDER BY ts) AS run
          FROM (SELECT *, ts - LAG(ts) OVER (PARTITION BY bidder ORDER BY ts) AS pause FROM bid))
    WINDOW own AS (PARTITION BY bidder, run))"""
DAY, MINUTE = "DATE_FORMAT(ts, 'yyyy-MM-dd')", "DATE_FORMAT(ts, 'HH:mm')"
CHANNEL_ID = "REGEXP_EXTRACT(url, '(&|^)channel_id=([^&]*)', 2)"
FOR_DUCKDB = {
    **{tumble(name): duck_windows(name, 10) for name in COLUMNS},
    tumble("arrival", "_ts"): duck_windows("bid", 10), HOP: duck_windows("bid", 2), SESSION: DUCK_SESSION,
    DAY: "strftime(ts, '%Y-%m-%d')", MINUTE: "strftime(ts, '%H:%M')", CHANNEL_ID: f"NULLIF({CHANNEL_ID}, '')",
    **{f"SPLIT_INDEX(url, '/', {i})": f"split_part(url, '/', {i + 1})" for i in (3, 4, 5)},
}


def by_price(what, name):
    """Return a count, and the counts of cheap, middling and dear bids."""
    conditions = ["price < 10000", "price >= 10000 AND price < 1000000", "price >= 1000000"]
    return f"COUNT({what}) AS {name}, " + ", ".join(
        f"COUNT({what}) FILTER (WHERE {condition}) AS {name}{i}" for i, condition in enumerate(conditions))


STATISTICS = ", ".join([by_price("*", "bids"), by_price("DISTINCT bidder", "bidders"),
                        by_price("DISTINCT auction", "auctions")])
VALID_BIDS = "FROM auction AS a, bid AS b WHERE a.id = b.auction AND b.ts BETWEEN a.ts AND a.expires"
WINNERS = f"""(SELECT a.*, b.bidder, b.price, b.ts AS bid_ts,
    ROW_NUMBER() OVER (PARTITION BY a.id ORDER BY b.price DESC, b.ts) AS place {VALID_BIDS}) AS w WHERE place <= 1"""
HOP_COUNTS = f"""(SELECT auction, COUNT(*) AS bids, window_start AS since, window_end AS until FROM {HOP}
    GROUP BY auction, window_start, window_end)"""

# The kind of each result; None: the query is only a SELECT.
QUERIES = {
    "q0": ("STREAM", "SELECT auction, bidder, price, ts, extra FROM bid"),
    "q1": ("STREAM", "SELECT auction, bidder, 0.908 * price AS euros, ts, extra FROM bid"),
    "q2": ("STREAM", "SELECT auction, price FROM bid WHERE MOD(auction, 123) = 0"),
    "q3": ("STREAM", """SELECT p.name, p.city, p.state, a.id FROM auction AS a JOIN person AS p ON a.seller = p.id
        WHERE a.category = 10 AND (p.state = 'OR' OR p.state = 'ID' OR p.state = 'CA')"""),
    "q4": ("TABLE", f"""SELECT category, AVG(highest) AS average
        FROM (SELECT MAX(b.price) AS highest, a.category {VALID_BIDS} GROUP BY a.id, a.category) AS q
        GROUP BY category"""),
    "q5": ("TABLE", f"""SELECT one.auction, one.bids FROM {HOP_COUNTS} AS one
        JOIN (SELECT MAX(bids) AS most, since, until FROM {HOP_COUNTS} AS c GROUP BY since, until) AS best
        ON one.since = best.since AND one.until = best.until AND one.bids >= best.most"""),
    "q6": (None, f"""SELECT seller, AVG(price) OVER (PARTITION BY seller ORDER BY bid_ts
        ROWS BETWEEN 10 PRECEDING AND CURRENT ROW) AS average FROM {WINNERS}"""),
    "q7": ("TABLE", f"""SELECT b.auction, b.price, b.bidder, b.ts, b.extra FROM bid AS b
        JOIN (SELECT MAX(price) AS highest, window_end AS until FROM {tumble("bid")}
              GROUP BY window_start, window_end) AS m ON b.price = m.highest
        WHERE b.ts BETWEEN m.until - INTERVAL '10' SECOND AND m.until"""),
    "q8": ("STREAM", f"""SELECT p.id, p.name, p.since
        FROM (SELECT id, name, window_start AS since, window_end AS until FROM {tumble("person")}
              GROUP BY id, name, window_start, window_end) AS p
        JOIN (SELECT seller, window_start AS since, window_end AS until FROM {tumble("auction")}
              GROUP BY seller, window_start, window_end) AS a
        ON p.id = a.seller AND p.since = a.since AND p.until = a.until"""),
    "q9": ("TABLE", f"SELECT id, item, reserve, ts, expires, seller, category, bidder, price, bid_ts FROM {WINNERS}"),
    "q10": ("STREAM", f"SELECT auction, bidder, price, ts, extra, {DAY} AS dt, {MINUTE} AS hm FROM bid"),
    "q11": ("TABLE", f"""SELECT bidder, COUNT(*) AS bids, window_start, window_end FROM {SESSION}
        GROUP BY bidder, window_start, window_end"""),
    "q12": ("TABLE", f"""SELECT bidder, COUNT(*) AS bids, window_start, window_end FROM {tumble("arrival", "_ts")}
        GROUP BY bidder, window_start, window_end"""),
    "q13": ("STREAM", """SELECT b.auction, b.bidder, b.price, b.ts, s.label FROM bid AS b
        JOIN side_input AS s ON MOD(b.auction, 100) = s.id"""),
    "q14": ("STREAM", """SELECT auction, bidder, 0.908 * price AS euros,
        CASE WHEN HOUR(ts) >= 8 AND HOUR(ts) <= 18 THEN 'day' WHEN HOUR(ts) <= 6 OR HOUR(ts) >= 20 THEN 'night'
             ELSE 'other' END AS daytime, ts, extra, LENGTH(extra) - LENGTH(REPLACE(extra, 'c', '')) AS letters
        FROM bid WHERE 0.908 * price > 1000000 AND 0.908 * price < 50000000"""),
    "q15": ("TABLE", f"SELECT {DAY} AS dt, {STATISTICS} FROM bid GROUP BY {DAY}"),
    "q16": ("TABLE", f"""SELECT channel, {DAY} AS dt, MAX({MINUTE}) AS hm, {STATISTICS} FROM bid
        GROUP BY channel, {DAY}"""),
    "q17": ("TABLE", f"""SELECT auction, {DAY} AS dt, {by_price("*", "bids")}, MIN(price) AS lowest,
        MAX(price) AS highest, AVG(price) AS average, SUM(price) AS total FROM bid GROUP BY auction, {DAY}"""),
    "q18": ("TABLE", """SELECT auction, bidder, price, channel, url, ts, extra FROM (
        SELECT *, ROW_NUMBER() OVER (PARTITION BY bidder, auction ORDER BY ts DESC) AS place FROM bid) AS b
        WHERE place <= 1"""),
    "q19": ("TABLE", """SELECT * FROM (
        SELECT *, ROW_NUMBER() OVER (PARTITION BY auction ORDER BY price DESC, ts) AS place FROM bid) AS b
        WHERE place <= 10"""),
    "q20": ("STREAM", """SELECT b.*, item, reserve, a.ts AS auction_ts, expires, seller, category
        FROM bid AS b JOIN auction AS a ON b.auction = a.id WHERE a.category = 10"""),
    "q21": ("STREAM", f"""SELECT auction, bidder, price, channel,
        CASE LOWER(channel) WHEN 'apple' THEN '0' WHEN 'google' THEN '1' WHEN 'facebook' THEN '2'
             WHEN 'baidu' THEN '3' ELSE {CHANNEL_ID} END AS channel_id
        FROM bid WHERE {CHANNEL_ID} IS NOT NULL OR LOWER(channel) IN ('apple', 'google', 'facebook', 'baidu')"""),
    "q22": ("STREAM", """SELECT auction, bidder, price, channel, SPLIT_INDEX(url, '/', 3) AS dir1,
        SPLIT_INDEX(url, '/', 4) AS dir2, SPLIT_INDEX(url, '/', 5) AS dir3 FROM bid"""),
}


def make_events():
    """Return the rows of each stream. Their times differ, and are up to 3 seconds out of order."""
    rng, events = random.Random(1), {name: [] for name in COLUMNS}
    for number in range(EVENTS):
        ts = START + datetime.timedelta(milliseconds=40 * (number - rng.randrange(75)) + number % 40)
        person = 1000 + len(events["person"]) - rng.randrange(12)  # which may not exist yet
        if number % 50 == 0:
            row = {"id": 1000 + len(events["person"]), "name": rng.choice(["Ada", "Bela", "Carol"]),
                   "city": rng.choice(["Bend", "Boise"]), "state": rng.choice(["OR", "ID", "CA", "WA", "AZ"])}
            events["person"].append({**row, "ts": ts})
        elif number % 50 < 4:
            row = {"id": 1000 + len(events["auction"]), "item": f"item {number}", "reserve": rng.randrange(1000),
                   "expires": ts + datetime.timedelta(seconds=rng.randrange(1, 20)), "seller": person,
                   "category": rng.randrange(10, 15)}
            events["auction"].append({**row, "ts": ts})
        else:
            url = f"https://auctions.example/{'/'.join(rng.choices('xyz', k=3))}/item?query=1"
            row = {"auction": 1002 + len(events["auction"]) - rng.randrange(20), "bidder": person,
                   "price": int(10 ** rng.uniform(2, 8)), "channel": rng.choice(["Apple", "Baidu", "c-1", "c-2"]),
                   "url": url + rng.choice(["", f"&channel_id={number}"]), "extra": "".join(rng.choices("abc", k=6))}
            events["bid"].append({**row, "ts": ts})
    return events


def load(broker, oracle):
    """Give both engines the same streams and the side input."""
    for name, rows in make_events().items():
        duck.select(broker, f"CREATE STREAM {name} ({COLUMNS[name]}, WATERMARK FOR ts AS ts - INTERVAL '4' SECOND)"
                            " WITH (partitions = 2, retention = '100000 days')")
        values = ", ".join("(" + ", ".join(f"'{value}'" if not isinstance(value, int) else str(value)
                                           for value in row.values()) + ")" for row in rows)
        oracle.execute(f"CREATE TABLE {name} ({COLUMNS[name]}); INSERT INTO {name} VALUES {values}")
        lines = [{"partition": i % 2, "value": row,
                  "timestamp": (row["ts"] - datetime.datetime(1970, 1, 1)) // datetime.timedelta(milliseconds=1)}
                 for i, row in enumerate(rows)]
        harness.millrace("produce", name, "--json-lines", "-q", broker=broker,
                         input="\n".join(json.dumps(line, default=datetime.datetime.isoformat) for line in lines))
    duck.select(broker, "CREATE STREAM arrival (bidder BIGINT) WITH (topic = 'bid')")
    for statement in ("CREATE TABLE side_input (id BIGINT PRIMARY KEY, label VARCHAR)",
                      "INSERT INTO side_input VALUES " + ", ".join(f"({i}, 'no. {i}')" for i in range(0, 100, 3))):
        duck.select(broker, statement)
        oracle.execute(statement)


def answer(oracle, query):
    for ours, theirs in FOR_DUCKDB.items():
        query = query.replace(ours, theirs)
    return oracle.execute(query).fetchall()


def check(broker, name, query, expected):
    rows, skipped = duck.select(broker, query)
    extra, missing = duck.unmatched(rows, expected)
    assert not (extra or missing or skipped), \
        f"{name}: {query}\nonly in Millrace: {extra[:4]}\nonly in DuckDB: {missing[:4]}"


def is_done(broker, name):
    """Return whether a query has committed the results of all records."""
    info = json.loads(harness.millrace("process", "show", name, "--json", broker=broker).stdout)
    assert not info.get("error"), info
    return info["lag"] == 0 and info["records"] > 0


def test_queries_equal_duckdb():
    oracle = duck.connect()
    with harness.Broker() as broker:
        load(broker, oracle)
        for name, (kind, query) in QUERIES.items():
            expected = answer(oracle, query)
            assert expected, f"{name} has no rows, so it tests nothing"
            check(broker, name, query, expected)
            if kind is None:
                continue
            # With `memory`, q3 and q20 may keep all records. Only q12's records are late without `grace`.
            duck.select(broker, f"CREATE {kind} {name} WITH (memory = '64m', grace = '4 seconds',"
                                f" retention = '100000 days') AS {query}")
            harness.wait_until(lambda: is_done(broker, name), what=f"the end of {name}")
            check(broker, name, f"SELECT * FROM {name}", expected)
            duck.select(broker, f"DROP {kind} {name}")


if __name__ == "__main__":
    harness.main(globals())

"""Views in the broker's catalog, and how `millrace sql` reads scripts and prints results."""

import json
import pathlib
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness


def rows(broker, text):
    status, answer = broker.ask("POST", "/v1/sql", {"sql": text})
    assert status == 200, (text, answer)
    return answer.get("rows")


def refused(broker, text, cause):
    status, answer = broker.ask("POST", "/v1/sql", {"sql": text})
    assert status in (400, 404, 409) and cause in answer["error"], (text, answer)


def declare(broker):
    rows(broker, "CREATE STREAM shop.sales-eu (id BIGINT, shop VARCHAR, price BIGINT, gross AS price * 2)")
    rows(broker, "INSERT INTO shop.sales-eu (id, shop, price) VALUES (1, 'a', 5), (2, 'a', 9), (3, 'b', 7)")
    rows(broker, "CREATE VIEW dear (nr) AS SELECT id, shop, gross FROM shop.sales-eu WHERE price > 5")
    rows(broker, "CREATE VIEW shops AS SELECT nr, shop FROM dear")


def test_a_view_is_stored_and_guards_what_it_reads():
    with harness.Broker() as broker:
        declare(broker)
        broker.restart()
        assert [row[0] for row in rows(broker, "SHOW VIEWS")] == ["dear", "shops"]
        assert [row[0] for row in rows(broker, "SHOW STREAMS")] == ["shop.sales-eu"]
        assert "dear" not in [row[0] for row in rows(broker, "SHOW TOPICS")]
        assert [row[:2] for row in rows(broker, "DESCRIBE dear")] == [
            ["nr", "BIGINT"], ["shop", "VARCHAR"], ["gross", "BIGINT"]]
        assert rows(broker, "SELECT * FROM shops ORDER BY nr") == [[2, "a"], [3, "b"]]
        for text, cause in (
                ("DROP STREAM shop.sales-eu", "the view dear reads"),
                ("DROP VIEW dear", "the view shops reads"),
                ("DROP TABLE shops", "write DROP VIEW"),
                ("DROP VIEW shop.sales-eu", "is no view"),
                ("ALTER STREAM shops RENAME TO other", "there is no stream or table"),
                ("CREATE VIEW shops AS SELECT 1", "exists already"),
                ("CREATE OR REPLACE STREAM shops (a BIGINT)", "is a view"),
                ("CREATE OR REPLACE VIEW dear AS SELECT * FROM shops", "would read itself"),
                ("CREATE VIEW wrong AS SELECT cost FROM dear", "there is no column cost"),
                ("CREATE VIEW wrong (a, b) AS SELECT 1", "more names than columns"),
                ("INSERT INTO shops SELECT nr, shop FROM dear", "is a view"),
                ("INSERT INTO shops VALUES (1, 'a')", "there is no stream, table or topic shops")):
            refused(broker, text, cause)
        rows(broker, "CREATE OR REPLACE VIEW dear AS SELECT 4 AS nr, 'c' AS shop")
        assert rows(broker, "SELECT * FROM shops") == [[4, "c"]]
        for text in ("DROP VIEW shops", "DROP VIEW dear", "DROP VIEW IF EXISTS dear", "DROP STREAM shop.sales-eu"):
            rows(broker, text)
        assert rows(broker, "SHOW VIEWS") == []


def test_continuous_queries_have_views_and_the_rewritten_forms():
    queries = {
        "STREAM seen AS SELECT * FROM shops": [[2, "a"], [3, "b"]],
        "TABLE best AS SELECT shop, id FROM shop.sales-eu "
        "QUALIFY ROW_NUMBER() OVER (PARTITION BY shop ORDER BY price DESC) <= 1": [["a", 2], ["b", 3]],
        "TABLE top AS SELECT shop, COUNT(*) AS n, ROW_NUMBER() OVER (ORDER BY COUNT(*) DESC) AS place "
        "FROM shop.sales-eu GROUP BY ALL QUALIFY place = 1": [["a", 2, 1]],
        "STREAM parts AS WITH one AS (SELECT * FROM dear WHERE nr = 3) "
        "SELECT nr, EXPLODE(ARRAY[nr, gross]) AS x FROM one": [[3, 3], [3, 14]],
        "STREAM deep AS " + "SELECT id + id - id AS id FROM (" * 25 + "SELECT nr id FROM dear" + ")" * 25: [[2], [3]],
        "STREAM outers AS SELECT nr, x FROM dear "
        "LATERAL VIEW OUTER EXPLODE(CASE WHEN nr = 2 THEN ARRAY[7] END) v AS x": [[2, 7], [3, None]],
        "STREAM twins AS SELECT id, price AS p, id FROM shop.sales-eu WHERE id = 1": [[1, 5, 1]],
    }
    with harness.Broker() as broker:
        declare(broker)
        for query in queries:
            rows(broker, f"CREATE {query}")
        for query, wanted in queries.items():
            select = f"SELECT * FROM {query.split()[1]} ORDER BY ALL"
            harness.wait_until(lambda: rows(broker, select) == wanted, what=query)
        assert [row[0] for row in rows(broker, "DESCRIBE twins")] == ["id", "p", "id_1"]
        rows(broker, "DROP STREAM deep")
        rows(broker, "DROP STREAM outers")
        refused(broker, "CREATE OR REPLACE VIEW dear AS SELECT 1 AS nr", "the query parts reads dear")
        rows(broker, "DROP STREAM parts")
        refused(broker, "CREATE OR REPLACE VIEW dear AS SELECT 1 AS nr", "the query seen reads dear")


def test_insert_takes_values_with_further_clauses():
    with harness.Broker() as broker:
        rows(broker, "CREATE STREAM t (a BIGINT)")
        rows(broker, "INSERT INTO t VALUES (1) UNION ALL VALUES (2)")
        rows(broker, "INSERT INTO t VALUES (4), (3) ORDER BY 1 LIMIT 1")
        assert rows(broker, "SELECT a FROM t ORDER BY a") == [[1], [2], [3]]


def test_scripts_as_people_save_them_and_their_output():
    script = "-- a report\nSELECT 1 AS x; /* two */\nSELECT 'é' AS y -- the last\n"
    with harness.Broker() as broker, tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder, "report.sql")

        def run(content, form="--csv"):
            path.write_bytes(content)
            return harness.run([harness.MILLRACE, "sql", "--socket", broker.socket, form, "-f", path], check=False)

        for content in (script.replace("\n", "\r").encode(), script.replace("\n", "\r\n").encode("utf-8-sig"),
                        script.encode("utf-16"), script.replace(" AS ", "\u00a0AS\u202f").encode()):
            assert run(content).stdout == "x\r\n1\r\ny\r\né\r\n".encode(), content
        for content, cause in (
                ("SELECT ‘a’".encode(), "typographic quote"), ("SELECT 'a’".encode(), "typographic quote"),
                ("SELECT 5 –x".encode(), "typographic dash"), ("SELECT 1".encode("utf-16-le"), "UTF-16"),
                (b"SELECT '" + b"a" * 2**21 + b"'", "longer than 1048576 bytes"),
                (script.encode("latin-1"), "UTF-8"), (b"SELECT 1,\r2,\r\nnope", "line 3: nope")):
            done = run(content)
            assert done.returncode and cause in done.stderr.decode(), (content, done.stderr)
        assert run(b"SELECT LENGTH('" + b"a" * 10**6 + b"') AS n").stdout == b"n\r\n1000000\r\n"
        assert run(b"SELECT 1 AS a, 2 AS b WHERE false").stdout == b"a,b\r\n"
        assert json.loads(run(b"SELECT 1 AS a, 2 AS a, 3 AS a_1", "--json").stdout) == {"a": 1, "a_2": 2, "a_1": 3}


if __name__ == "__main__":
    harness.main(globals())

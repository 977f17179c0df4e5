#!/usr/bin/env python3
"""The reference pages of the manual agree with the program, the README with them, and all links lead somewhere."""

import base64
import json
import pathlib
import re
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import processors

MANUAL = harness.ROOT / "tools" / "manual"
README = harness.ROOT / "README.md"
FOLDERS = ("protocol", "storage", "processors", "broker", "tools", "tests")
PAGES = [README, *(page for folder in FOLDERS for page in sorted((harness.ROOT / folder).rglob("*.md")))]


def test_generated_pages_are_up_to_date():
    harness.run([sys.executable, harness.ROOT / "tools" / "generators" / "manual.py", harness.MILLRACE, "--check"])


def test_figures_of_the_readme_are_those_of_the_performance_page():
    rows = {cells[0]: cells[1:] for line in (MANUAL / "performance.md").read_text().splitlines()
            if (cells := [cell.strip() for cell in line.split("|")[1:-1]])}
    figures = rows["start, from exec to the first response; memory when idle"][1].split("; ")
    for row in "defaults: produce, CPU-s per GB", "defaults: consume, CPU-s per GB":
        figures += [cell.split()[0] for cell in rows[row][:2]]
    assert re.findall(r"\*\*(\d[^*]*)\*\*", README.read_text()) == figures, figures


# ---- links -------------------------------------------------------------------------------------

def prose_of(page):
    return re.sub(r"(?ms)^```.*?^```$", "", page.read_text())


def links_of(page):
    """Return the file and the anchor of each relative link."""
    links = re.findall(r"\]\((?!https?:)([^)#\s]*)#?([^)\s]*)\)", prose_of(page))
    return [((page.parent / path).resolve() if path else page, anchor) for path, anchor in links]


def anchors_of(page):
    titles = re.findall(r"(?m)^#+ (.*)", prose_of(page))
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in titles}


def test_links_lead_to_files_and_headings():
    broken = [f"{page}: {file}#{anchor}" for page in PAGES for file, anchor in links_of(page)
              if not file.exists() or anchor and anchor not in anchors_of(file)]
    assert not broken, "\n".join(broken)


def test_named_source_paths_exist():
    pattern = re.compile(rf"(?<![\w/.-])(?:{'|'.join(FOLDERS)})/[\w/.-]*[\w/]")
    missing = [f"{page}: {path}" for page in [README, *MANUAL.glob("*.md")]
               for path in pattern.findall(page.read_text()) if not (harness.ROOT / path).exists()]
    assert not missing, "\n".join(missing)


def test_the_index_has_every_page():
    listed = {file for file, _ in links_of(MANUAL / "README.md")} | {MANUAL / "README.md"}
    assert set(MANUAL.glob("*.md")) <= listed, set(MANUAL.glob("*.md")) - listed


# ---- the control API ---------------------------------------------------------------------------

class Routes:
    """Sends requests, and compares each with its row in control-api.md."""

    def __init__(self, broker):
        self.broker = broker
        rows = re.findall(r"(?m)^\| `([A-Z]+ /\S+)` \|.*\|(.*)\| (\d+) \|(.*)\|$",
                          (MANUAL / "control-api.md").read_text())
        self.rows = {route: (body, int(status), response) for route, body, status, response in rows}
        self.unused = set(self.rows)

    @staticmethod
    def compare(route, members, cell):
        names = re.findall(r"`(\w+)(\??)`", cell)
        required = {name for name, optional in names if not optional}
        assert required <= set(members) <= {name for name, _ in names}, f"{route}: {members} is not {cell}"

    def ask(self, route, name="", /, **body):
        method, path = re.sub(r"NAME|ID", name, route).split()
        output = harness.run(["curl", "-sS", "-w", "%{http_code}", "--unix-socket", self.broker.socket, "-X", method,
                              *(["-d", json.dumps(body)] if body else []), f"http://localhost{path}"]).stdout
        body_cell, status, response_cell = self.rows[route]
        assert int(output[-3:]) == status, f"{route}: {output}"
        response = json.loads(output[:-3])
        self.compare(route, body, body_cell)
        self.compare(route, response, response_cell)
        self.unused.discard(route)
        return response


def use_sql(ask):
    ask("POST /v1/sql", sql="CREATE STREAM numbers (n BIGINT) WITH (on_error = 'fail')")
    ask("POST /v1/sql", sql="INSERT INTO numbers VALUES (1), (0), (2)")
    page = ask("POST /v1/sql", sql="SELECT n FROM numbers", rows=1, text=True)
    assert page["rows"] == [["1"]], page
    assert ask("POST /v1/sql/ID", page["next"], rows=1)["rows"] == [[0]]
    ask("DELETE /v1/sql/ID", page["next"])


def use_processors(ask, broker):
    def state():
        return ask("GET /v1/processors")["processors"][0]["state"]
    ask("POST /v1/sql", sql="CREATE STREAM shares WITH (on_error = 'fail') AS SELECT 6 / n AS share FROM numbers")
    harness.wait_until(lambda: state() == "FAILED", what="the division by zero")
    assert ask("POST /v1/processors/NAME/skip", "shares")["skipped"] == 1
    ask("POST /v1/sql", sql="DROP STREAM shares")

    plugin = processors.build(str(harness.ROOT / "processors" / "examples" / "dedup.c"), broker.directory)
    for topic in "events", "events-once":
        ask("POST /v1/topics", name=topic, partitions=1, config={"retention.ms": "-1"})
    harness.millrace("produce", "events", "--key", "a", input="first\n", broker=broker)
    ask("POST /v1/processors", file=str(plugin))
    ask("POST /v1/processors/NAME/rewind", "dedup", to="offset", number=0)
    harness.wait_until(lambda: ask("GET /v1/processors")["processors"][0]["lag"] == 0 and state() == "RUNNING")
    rows = harness.wait_until(lambda: ask("POST /v1/processors/NAME/query", "dedup", store="seen", key="a")["rows"])
    assert rows == [{"key": "a", "value": ""}], rows
    ask("DELETE /v1/processors/NAME", "dedup")
    tasks = ask("GET /v1/processors/NAME/tasks", "dedup")["tasks"]
    assert ask("POST /v1/processors/NAME/tasks", "dedup", tasks=tasks) == {"tasks": 1}
    ask("DELETE /v1/topics/NAME", "events")


def use_security(ask):
    secret = base64.b64encode(bytes(64)).decode()
    ask("POST /v1/users", name="ada", mechanism="SCRAM-SHA-512", iterations=4096, salt=secret, salted_password=secret)
    (user,) = ask("GET /v1/users")["users"]
    ask("DELETE /v1/users/NAME", "ada")
    ask("POST /v1/acls", rules=[{"type": "topic", "name": "posts", "principal": "User:ada", "operation": "READ"}])
    (rule,) = ask("GET /v1/acls")["rules"]
    assert ask("DELETE /v1/acls", rules=[{"principal": "User:ada"}]) == {"rules": [rule]}
    page = " ".join((MANUAL / "control-api.md").read_text().split())
    assert json.dumps(user) in page and json.dumps(rule) in page, (user, rule)


def test_every_route_of_the_control_api():
    settings = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "super.users": "User:ANONYMOUS"}
    with harness.Broker(settings) as broker, harness.Broker(start=False) as in_memory:
        routes = Routes(broker)
        routes.ask("GET /v1/status")
        routes.ask("GET /v1/metrics")
        routes.ask("POST /v1/backup", dir=str(broker.directory / "backup"))
        use_sql(routes.ask)
        use_processors(routes.ask, broker)
        use_security(routes.ask)
        in_memory.settings = {"log.dirs": ":memory:", "clock": "manual", "control.socket": in_memory.socket}
        routes.broker = in_memory.start()
        routes.ask("POST /v1/time", pass_ms=1000)
        routes.ask("POST /v1/faults", disk="full")
        routes.ask("POST /v1/faults", api="Produce", lose="request", times=2)
        assert not routes.unused, f"not requested: {routes.unused}"


if __name__ == "__main__":
    harness.main(globals())

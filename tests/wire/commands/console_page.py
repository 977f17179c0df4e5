#!/usr/bin/env python3
"""The page of `millrace console` in a headless Chromium: what users do with it, with a real broker.

It needs Debian's chromium, chromium-driver and python3-selenium (`tools/install browser`). Without them each case is
skipped and names what is missing.
"""

import atexit
import json
import os
import pathlib
import shutil
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
from console import Console

sys.path.append("/usr/lib/python3/dist-packages")  # Debian's Selenium, also for a Python that was installed by hand
try:
    from selenium import webdriver
    from selenium.webdriver.chrome.service import Service
    from selenium.webdriver.common.keys import Keys
except ImportError:
    webdriver = None

FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync"]
PHONE, DESK = (390, 844), (1280, 900)
NARROW = (740, 900)  # the narrowest pages that show lists as tables
MARKUP = "<img src=x onerror=\"document.title='broken'\"><script>document.title='broken'</script>"


class Page:
    """A browser that shows the console."""

    def __init__(self):
        missing = [name for name in ("chromium", "chromedriver") if not shutil.which(name)]
        if missing or not webdriver:
            raise harness.Skip(f"no {missing[0] if missing else 'python3-selenium'}: tools/install browser installs it")
        self.profile = tempfile.mkdtemp(prefix="millrace-browser-")
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for flag in [*FLAGS, f"--user-data-dir={self.profile}", *(["--no-sandbox"] if os.getuid() == 0 else [])]:
            options.add_argument(flag)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        self.driver = webdriver.Chrome(options=options, service=Service(shutil.which("chromedriver")))
        atexit.register(self.close)
        self.url = Console(harness.shared_broker()).start["url"]

    def close(self):
        self.driver.quit()
        shutil.rmtree(self.profile, ignore_errors=True)

    def open(self, hash_, size=DESK, url=None):
        """Load a page after an empty one, so that no state of the last case remains."""
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": size[0], "height": size[1], "deviceScaleFactor": 1, "mobile": False})
        self.driver.get("about:blank")
        self.driver.get((url or self.url) + hash_)

    def js(self, code, *words):
        return self.driver.execute_script(code, *words)

    def text(self, selector="body"):
        return self.js("const e = document.querySelector(arguments[0]); return e ? e.innerText : ''", selector)

    def wait(self, text, selector="body"):
        """Wait until the first element of the selector shows a text."""
        harness.wait_until(lambda: text in self.text(selector), what=f"'{text}' in {selector}")

    def texts(self, selector):
        return self.js("return [...document.querySelectorAll(arguments[0])].map((e) => e.textContent)", selector)

    def wait_texts(self, selector, texts):
        harness.wait_until(lambda: self.texts(selector) == texts, what=f"{texts} in {selector}")

    def press(self, *keys):
        for key in keys:
            self.driver.switch_to.active_element.send_keys(key)

    def click(self, text):
        """Click the button or link with this text, in the dialog if one is open."""
        found = self.js("""
            const root = document.querySelector('dialog[open]') || document;
            const buttons = [...root.querySelectorAll('button, a')];
            const one = buttons.find((e) => e.textContent === arguments[0] && !e.hidden);
            if (one) one.click();
            return Boolean(one);""", text)
        assert found, f"there is no button '{text}'"

    def errors(self):
        """The errors in the browser's console, such as violations of the Content-Security-Policy."""
        return [entry["message"] for entry in self.driver.get_log("browser")
                if entry["level"] == "SEVERE"]


_page = None


def page():
    """The browser that all cases share."""
    global _page
    if _page is None:
        _page = Page()
    return _page


def create(topic, partitions=1):
    harness.millrace("topics", "create", topic, "-p", partitions, broker=harness.shared_broker())
    return topic


def produce(topic, *records):
    lines = "".join(json.dumps(record) + "\n" for record in records)
    harness.millrace("produce", topic, "--json-lines", input=lines, broker=harness.shared_broker())


VALUES = ".records .rows .value"


def test_topics_are_filtered_as_one_types():
    browser = page()
    prefix = harness.unique("list")
    topics = [create(f"{prefix}.{name}") for name in ("figs", "pears", "plums")]
    browser.open("#/topics")
    browser.wait(topics[2])
    browser.press("/", f"{prefix} P")
    browser.wait_texts(".topics .rows .name", topics[1:])
    browser.press("xyz")
    browser.wait("No topic matches")
    browser.press(Keys.ESCAPE)
    browser.wait(topics[0])


def test_markup_stays_text():
    browser = page()
    topic = create(harness.unique("markup"))
    produce(topic, {"key": MARKUP, "value": json.dumps({"id": 12345678901234567890, "text": MARKUP}),
                    "headers": [{"name": "trace<b>", "value": MARKUP}]}, {"key": "long", "value": "w" * 20000},
            {"key": "rtl", "value": "\u05e9\u05dc\u05d5\u05dd \u202e \U0001f469\u200d\U0001f467"})
    browser.open(f"#/topics/{topic}", PHONE)
    browser.wait("3 records")
    browser.wait(MARKUP, ".records .rows")
    assert_fits(browser)
    browser.press("j", "j", "j", Keys.ENTER)
    browser.wait('"id": 12345678901234567890,', "dialog")
    browser.wait("trace<b>", "dialog")
    assert browser.text("dialog").count("onerror") == 3, browser.text("dialog")
    assert_fits(browser)
    assert browser.js("return document.querySelectorAll('img, main script, dialog script').length") == 0
    assert browser.js("return document.title").startswith(topic)


def test_records_are_searched():
    browser = page()
    topic = create(harness.unique("search"), 2)
    produce(topic, *({"key": f"user{i % 7}", "value": f"order {i}"} for i in range(500)))
    browser.open(f"#/topics/{topic}")
    browser.wait("100 records")
    browser.press("/", "order 42", Keys.ENTER)
    browser.wait("11 records found in 500")
    assert sorted(browser.texts(VALUES)) == sorted(["order 42", *(f"order 42{i}" for i in range(10))])
    browser.open(f"#/topics/{topic}?key=user3&value=order+10&from=earliest")
    browser.wait_texts(VALUES, ["order 10", "order 101", "order 108"])
    browser.open(f"#/topics/{topic}?value=nowhere")
    browser.wait("No record matches")


def test_a_form_produces():
    browser = page()
    topic = create(harness.unique("form"))
    browser.open(f"#/topics/{topic}")
    browser.wait("There are no records here")
    browser.press("p")
    browser.wait("Produce to", "dialog")
    browser.press("<i>hello</i>")
    browser.js("document.querySelector('dialog input[type=text]').value = 'greeting'")
    browser.js("document.querySelectorAll('dialog textarea')[1].value = 'from: page: one'")
    browser.click("Produce")
    browser.wait("Written to partition 0 at offset 0.", "dialog")
    browser.press(Keys.ESCAPE)
    browser.wait_texts(VALUES, ["<i>hello</i>"])
    out = harness.millrace("consume", topic, "--from", "beginning", "--json", broker=harness.shared_broker()).stdout
    record = harness.json_lines(out)[0]
    assert (record["key"], record["value"]) == ("greeting", "<i>hello</i>"), record
    assert "page: one" in json.dumps(record["headers"]), record


def test_a_copy_keeps_binary_contents():
    browser = page()
    topic = create(harness.unique("copy"))
    harness.millrace("produce", topic, "--json-lines", broker=harness.shared_broker(),
                     input=json.dumps({"key": "a\r\nb", "value_base64": "AP8B"}) + "\n")
    browser.open(f"#/topics/{topic}")
    browser.wait("1 record")
    browser.press("j", Keys.ENTER)
    browser.wait("00 ff 01", "dialog")
    browser.click("Produce a copy")
    browser.click("Produce")
    browser.wait("at offset 1.", "dialog")
    out = harness.millrace("consume", topic, "--from", "beginning", "--json", broker=harness.shared_broker()).stdout
    one, two = harness.json_lines(out)
    assert all(one[name] == two[name] for name in one if name not in ("offset", "timestamp")), (one, two)


def test_new_records_are_followed():
    browser = page()
    topic = create(harness.unique("follow"))
    produce(topic, {"value": "before"})
    browser.open(f"#/topics/{topic}")
    browser.wait_texts(VALUES, ["before"])
    browser.press("f")
    browser.wait("Following")
    for number in range(3):
        produce(topic, {"value": f"new {number}"})
        browser.wait(f"new {number}", ".records .rows")
    assert browser.texts(VALUES) == ["new 2", "new 1", "new 0", "before"]


def test_numbers_are_plotted():
    browser = page()
    topic = create(harness.unique("plot"))
    produce(topic, *({"key": f"k{i % 2}", "value": str(i), "timestamp": 1700000000000 + i * 1000} for i in range(20)))
    browser.open(f"#/plot/{topic}")
    browser.wait("k1", ".legend")
    assert browser.texts(".legend li") == ["k119", "k018"], browser.texts(".legend li")
    produce(topic, {"key": "k2", "value": "99", "timestamp": 1700000030000})
    browser.wait("k2", ".legend")
    assert browser.js("return document.querySelectorAll('.plot canvas').length") == 1


def test_groups_show_their_lag():
    browser = page()
    topic, group = create(harness.unique("lag")), harness.unique("group")
    produce(topic, *({"value": str(i)} for i in range(10)))
    harness.millrace("consume", topic, "-g", group, "--from", "beginning", "-n", "4", broker=harness.shared_broker())
    browser.open("#/groups")
    browser.press("/", group, Keys.ENTER)
    harness.wait_until(lambda: browser.js("return document.activeElement.textContent") == group, what="the group's row")
    browser.press(Keys.ENTER)
    browser.wait("lag 6")
    browser.wait(topic, ".offsets")


def test_processors_are_a_graph():
    browser = page()
    create("posts", 2)
    create("trending")
    broker = harness.shared_broker()
    module = harness.BUILD / "processors" / "hashtags.so"
    harness.millrace("process", "load", module, env={"MILLRACE_SOCKET": str(broker.socket)})
    browser.open("#/processors")
    browser.wait("running", ".graph")
    assert browser.texts(".graph .name") == ["posts", "hashtags", "trending"], browser.texts(".graph .name")
    assert browser.js("return document.querySelectorAll('path.edge').length") == 2
    browser.js("document.querySelector('.graph .processor').click()")
    browser.wait("Records read per second")
    browser.wait("0% of 100 GiB (state.disk.max)", ".facts")
    assert {"Late", "Dropped", "Dead letters", "State in memory", "State on disk"} <= set(browser.texts(".facts dt"))
    browser.click("posts")
    browser.wait("All partitions")


def execute(browser, text):
    browser.press(Keys.CONTROL + "a" + Keys.NULL, text, Keys.CONTROL + Keys.ENTER + Keys.NULL)


CELLS = ".results .rows .cell"


def test_sql_statements_run_in_turn():
    browser = page()
    topic = create(harness.unique("sql"))
    produce(topic, {"key": MARKUP, "value": "9007199254740993"})
    browser.open("#/sql", PHONE)
    execute(browser, f"SELECT _key, _value FROM \"{topic}\";\n"
                     f"SELECT 'é' AS x; SELECT nothing FROM \"{topic}\"; SHOW TOPICS")
    browser.wait("there is no column nothing", ".work")
    browser.wait("line 2", ".work")
    assert browser.texts("mark") == ["nothing"], browser.texts("mark")
    assert browser.texts(CELLS) == [MARKUP, "9007199254740993", "é"], browser.texts(CELLS)
    assert browser.js("return document.querySelectorAll('main img, main script').length") == 0
    assert browser.js("return document.title") == "sql – Millrace"
    assert_fits(browser)
    browser.open("#/sql")
    browser.wait("History 1", ".catalog")


def test_sql_rows_change_in_place():
    browser = page()
    topic = create(harness.unique("live"))
    produce(topic, {"key": "a", "value": "1"}, {"key": "b", "value": "1"})
    browser.open("#/sql")
    execute(browser, f"SELECT _key, COUNT(*) AS n FROM \"{topic}\" GROUP BY _key EMIT CHANGES; SELECT 'next'")
    browser.wait_texts(CELLS, ["a", "1", "b", "1"])
    produce(topic, {"key": "a", "value": "2"})
    browser.wait_texts(CELLS, ["a", "2", "b", "1"])
    browser.click("Plot")
    browser.wait_texts(".bars dd", ["2", "1"])
    browser.click("End the query")
    browser.wait("ended", ".answer")
    browser.wait_texts(CELLS, ["a", "2", "b", "1", "next"])


def test_keys_lead_everywhere():
    browser = page()
    topic = create(harness.unique("keys"))
    produce(topic, {"value": "first"}, {"value": "second"})
    browser.open("#/topics")
    browser.wait(topic)
    browser.press("/", topic, Keys.ENTER, Keys.ENTER)
    browser.wait_texts(VALUES, ["second", "first"])
    browser.press("j", "j", "k", "j", Keys.ENTER)
    browser.wait("first", "dialog")
    browser.press("k")
    browser.wait("second", "dialog")
    browser.press(Keys.ESCAPE, "?")
    browser.wait("Show these keys", "dialog")
    browser.press(Keys.ESCAPE, Keys.ESCAPE)
    browser.wait("Internal topics")


def assert_fits(browser):
    wide = browser.js("return document.documentElement.scrollWidth - document.documentElement.clientWidth")
    assert wide <= 0, f"{browser.driver.current_url} is {wide} pixels too wide"
    hidden = browser.js("""
        const shown = [...document.querySelectorAll('.row > .cell')].filter((e) => e.offsetParent);
        return shown.filter((cell) => {
            const box = cell.getBoundingClientRect(), row = cell.parentElement.getBoundingClientRect();
            const cut = cell.scrollWidth > cell.clientWidth && cell.clientWidth < 40;
            return cut || box.right > row.right;
        }).map((cell) => cell.textContent);""")
    assert not hidden, f"{browser.driver.current_url} hides the cells {hidden[:9]}"


def test_pages_fit_narrow_windows():
    browser = page()
    topic = create(harness.unique("a-topic-with-a-very-long-name-" * 5), 12)
    produce(topic, {"key": "k" * 300, "value": "1"})
    group = "g" * 200
    harness.millrace("consume", topic, "-g", group, "--from", "beginning", "-n", "1", broker=harness.shared_broker())
    pages = {
        "topics": topic, f"topics/{topic}": "1 record", f"topics/{topic}?tab=partitions": "Partition 11",
        f"topics/{topic}?tab=settings": "retention.ms", f"topics/{topic}?tab=rate": "Records per second",
        "groups": group, f"groups/{group}": "lag 0", "processors": "rocessor", "sql": "Execute",
        f"plot/{topic}": "live",
    }
    for size in PHONE, NARROW:
        for hash_, text in pages.items():
            browser.open("#/" + hash_, size)
            browser.wait(text)
            assert_fits(browser)


def test_a_broker_goes_away_and_comes_back():
    browser = page()
    with harness.Broker() as broker:
        harness.millrace("topics", "create", "one", broker=broker)
        browser.open("#/topics", url=Console(broker).start["url"])
        browser.wait("one", ".topics")
        broker.stop()
        browser.wait("tries again", "#problem")
        browser.wait("one", ".topics")
        broker.start()
        harness.wait_until(lambda: not browser.text("#problem"), what="the end of the message")
        harness.millrace("topics", "create", "two", broker=broker)
        browser.wait("two", ".topics")


def test_the_browser_reports_no_errors():
    browser = page()
    browser.errors()
    pages = {"topics": "Internal topics", "groups": "roups", "processors": "rocessor", "sql": "Functions",
             "plot/none": "none", "nothing": "There is no such page"}
    for hash_, text in pages.items():
        browser.open("#/" + hash_)
        browser.wait(text, "main")
    found = [error for error in browser.errors() if "404" not in error]
    assert not found, found


if __name__ == "__main__":
    harness.main(globals())

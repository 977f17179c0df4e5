"""processors.py - build the plugins in plugins/, load them, and read `millrace process list`."""

import json
import pathlib

import harness

PLUGINS = pathlib.Path(__file__).resolve().parent / "plugins"
INCLUDE = harness.ROOT / "processors" / "include"
FINISH_MS = 10_000  # longer than idle.ms and a commit, shorter than the interval of retention


def build(source, directory, *options):
    """Compile a file of plugins/ into a directory, and return the path of the shared object."""
    plugin = pathlib.Path(directory) / f"{pathlib.Path(source).stem}.so"
    compiler = "c++" if source.endswith(".cc") else "cc"
    harness.run([compiler, "-shared", "-fPIC", "-O1", "-fvisibility=hidden", "-Wl,-z,defs", f"-I{INCLUDE}", *options,
                 "-o", plugin, PLUGINS / source])
    return plugin


def load(broker, plugin, name, *words, check=True, **config):
    """Load a plugin as `name`. The words are options. config has the settings, with _ in place of the dots."""
    settings = [word for key, value in config.items() for word in ("-c", f"{key.replace('_', '.')}={value}")]
    return harness.millrace("process", "load", plugin, "-n", name, *settings, *words, broker=broker, check=check)


def listed(broker):
    """Return the rows of `process list --json` by the names of the processors."""
    rows = json.loads(harness.millrace("process", "list", "--json", broker=broker).stdout)["processors"]
    return {row["name"]: row for row in rows}


def finish(broker):
    """Let the processors do all their work, including what idle.ms delays.

    The broker has a manual clock for that, and then a real one again, because a fetch of a consumer waits for time.
    """
    if broker.settings.get("clock") != "manual":
        broker.settings["clock"] = "manual"
        broker.restart()

    def is_done():
        broker.pass_time(FINISH_MS)
        rows = listed(broker).values()
        assert not any(row["state"] == "FAILED" for row in rows), list(rows)
        return all(row["state"] == "RUNNING" and row["lag"] == 0 for row in rows)
    harness.wait_until(is_done, what="the end of the input")
    broker.pass_time(FINISH_MS)
    broker.settings["clock"] = "real"
    broker.restart()

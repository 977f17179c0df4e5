"""runners.py - start `millrace process run -b`, and read the consumer groups of its processors."""

import json
import pathlib
import subprocess

import harness


def start(cluster, plugin: pathlib.Path, log: pathlib.Path, *words) -> subprocess.Popen:
    """Start a copy of a plugin's processors, with its messages appended to `log`. The words are options."""
    with open(log, "ab") as file:
        return harness.spawn([harness.MILLRACE, "process", "run", plugin, "-b", cluster.bootstrap, *words],
                             stdin=subprocess.DEVNULL, stdout=file, stderr=file)


def assert_runs(process: subprocess.Popen, log: pathlib.Path) -> None:
    if process.poll() is not None:
        raise harness.Failed(f"{log.stem} ended with {process.returncode}:\n"
                             + log.read_text(errors="replace")[-harness.ERROR_TAIL_SIZE:])


def group(cluster, name: str) -> dict:
    """Return `groups describe --json`; a group without members and partitions if the cluster does not know it."""
    out = harness.millrace("groups", "describe", name, "--json", broker=cluster, check=False).stdout
    return json.loads(out) if out else {"state": None, "members": [], "partitions": []}


def inputs(described: dict) -> list[dict]:
    """Return the partitions of a group that its processor reads."""
    return [row for row in described["partitions"] if not row["topic"].endswith(".checkpoints")]

#!/usr/bin/env python3
"""State that does not fit into memory: the results stay right, whatever happens to the broker and to the files."""

import collections
import errno
import functools
import json
import pathlib
import shutil
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import processors
import runners

KEYS = 3000
SMALL = "64k"
DIRECTORY = tempfile.TemporaryDirectory()


@functools.lru_cache
def plugin():
    return processors.build("tally.c", DIRECTORY.name)


def keys():
    return [f"{i * 2654435761 % 2**32:08x}-{i:020}" for i in range(KEYS)]


def lines(some):
    return "".join(json.dumps({"key": key, "value": ""}) + "\n" for key in some)


class Tally:
    """Feeds tally.c, and compares its results with a count of what it was fed."""

    def __init__(self, broker):
        self.broker, self.counts, self.offset = broker, collections.Counter(), 0
        self.files = broker.data / "state" / "tally.tasks" / "0"
        harness.millrace("topics", "create", "keys", "-p", "1", broker=broker)
        harness.millrace("topics", "create", "tallies", "-p", "1", broker=broker)

    def load(self, *words, **config):
        processors.load(self.broker, plugin(), "tally", *words, **{"state_bytes_max": SMALL, **config})
        return self

    def send(self, text):
        harness.millrace("produce", "keys", "-J", "-q", broker=self.broker, input=text)

    def results(self, count):
        def read():
            found = harness.millrace("consume", "tallies", "-F", "%v ", broker=self.broker).stdout.split()
            return len(found) >= self.offset + count and [int(number) for number in found[self.offset:]]
        found = harness.wait_until(read, what="the results")
        self.offset += count
        return found

    def feed(self, some=None):
        some = some or keys()
        self.send(lines(some))
        self.counts.update(some)
        assert self.results(len(some)) == [self.counts[key] for key in some]

    def spill(self):
        """Feed all keys, and then a single one, because a flush comes before a step."""
        self.feed()
        self.feed(keys()[:1])
        assert self.tables(), self.broker.log_tail()

    def tables(self):
        return sorted(self.files.glob("*.sst"))

    def mark(self):
        """Return a file that exists as long as the task has not replaced its files."""
        (self.files / "mark").touch()
        return self.files / "mark"


def restarts_from_the_files(*words):
    with harness.Broker() as broker:
        tally = Tally(broker).load(*words)
        tally.feed(keys()[:10])
        assert not (broker.data / "state").exists(), "small state has no files"
        tally.spill()
        mark = tally.mark()
        for crash in (True, False):
            broker.restart(crash=crash)
            tally.feed()
        assert mark.exists()
        harness.millrace("process", "unload", "tally", broker=broker)
        harness.wait_until(lambda: not any((broker.data / "state").iterdir()), what="the deletion of the files")
        tally.load(*words).feed()


def test_a_worker_process_restarts_from_the_files():
    restarts_from_the_files()


def test_a_trusted_plugin_restarts_from_the_files():
    restarts_from_the_files("--trusted")


def overwrite(tally):
    for table in tally.tables():
        with open(table, "r+b") as file:
            file.seek(20)
            file.write(b"damage")


def test_files_can_be_lost_or_damaged_at_any_time():
    with harness.Broker() as broker:
        tally = Tally(broker).load()
        for harm in (overwrite, lambda _: shutil.rmtree(broker.data / "state")):
            tally.spill()
            harm(tally)
            tally.spill()
            broker.kill9()
            harm(tally)
            broker.start()
        tally.feed()
        assert "its state on disk is lost or damaged" in broker.log_text()
        assert "skipped" not in broker.log_text()


def test_files_that_fail_again_and_again_are_a_warning():
    with harness.Broker() as broker:
        tally = Tally(broker).load()
        for _ in range(2):
            tally.spill()
            overwrite(tally)
        tally.spill()
        row = processors.listed(broker)["tally"]
        assert [warning["kind"] for warning in row["warnings"]] == ["state_files"] and row["deaths"] == 0, row


def test_files_of_another_history_are_not_used():
    with harness.Broker() as broker:
        tally = Tally(broker).load()
        tally.spill()
        broker.stop()
        earlier = broker.directory / "earlier"
        shutil.copytree(broker.data, earlier, ignore=shutil.ignore_patterns("state", "*.sock"))
        counts, offset = tally.counts.copy(), tally.offset
        broker.start()
        tally.spill()
        broker.stop()
        (broker.data / "state").rename(earlier / "state")  # the files are ahead of this data
        shutil.rmtree(broker.data)
        earlier.rename(broker.data)
        tally.counts, tally.offset = counts, offset
        broker.start()
        tally.feed()


def test_the_old_rows_of_a_conversion_move_to_disk():
    with harness.Broker() as broker:
        tally = Tally(broker).load()
        for number in range(20):  # more than one write batch may load
            tally.feed([f"{key}-{number}" for key in keys()])
        tally.spill()
        old = tally.mark()
        converts = processors.build("tally.c", broker.directory, "-DCONVERTS")
        processors.load(broker, converts, "tally", "--replace", state_bytes_max="256k")
        tally.counts = collections.Counter({key: 10 * count for key, count in tally.counts.items()
                                            if key[:2] in ("00", "ff")})
        tally.feed(list(tally.counts))
        assert tally.tables() and not old.exists(), "the new rows alone would fit into memory"
        tally.spill()
        broker.restart(crash=True)
        tally.feed([*tally.counts, f"{keys()[1]}-1"])


def test_a_plugin_writes_only_among_its_own_files():
    with harness.Broker() as broker:
        tally = Tally(broker).load()

        def create(*paths):
            tally.send("".join(json.dumps({"value": str(path)}) + "\n" for path in paths))
            return tally.results(len(paths))
        assert create(broker.directory / "new") == [errno.EPERM]
        tally.spill()
        others = [broker.directory / "new", broker.log_path, broker.data / "meta.a", broker.data / "state" / "new"]
        assert create(tally.files / "new", *others) == [0] + [errno.EACCES] * len(others)


def test_the_limit_of_the_disk_is_named():
    with harness.Broker() as broker:
        tally = Tally(broker).load(state_disk_max=SMALL)

        def has_failed():
            tally.send(lines(harness.unique(key) for key in keys()))
            return processors.listed(broker)["tally"]["state"] == "FAILED"
        harness.wait_until(has_failed, what="the failure")
        assert "more disk space than state.disk.max (65536 bytes)" in broker.log_text()


def test_a_changelog_keeps_few_trimmed_records():
    with harness.Broker() as broker:
        Tally(broker).load()
        described = harness.millrace("topics", "describe", "tally-counts-changelog", broker=broker).stdout.decode()
        assert "16777216" in described, described


def test_process_test_uses_a_temporary_directory():
    with tempfile.TemporaryDirectory() as temporary:
        def run(directory, **options):
            return harness.millrace("process", "test", plugin(), "-", "-c", f"state.bytes.max={SMALL}",
                                    input=lines(keys() * 2), env={"TMPDIR": directory}, **options)
        assert [int(row["value"]) for row in harness.json_lines(run(temporary).stdout)] == [1] * KEYS + [2] * KEYS
        assert not any(pathlib.Path(temporary).iterdir())
        assert b"they can't move to disk" in run(f"{temporary}/missing", check=False).stderr


def test_a_task_on_a_cluster_restarts_from_the_files():
    with harness.Broker() as broker:
        tally, state = Tally(broker), broker.directory / "state"
        tally.files = state / "tally.tasks" / "0"

        def start():
            return runners.start(broker, plugin(), broker.directory / "runner.log", "--state-dir", state,
                                 "-c", f"state.bytes.max={SMALL}")
        runner = start()
        tally.spill()
        mark = tally.mark()
        runner.terminate()
        assert runner.wait(harness.WAIT_S) == 0
        runner = start()
        tally.feed()
        assert mark.exists()
        harness.kill(runner)


if __name__ == "__main__":
    harness.main(globals())

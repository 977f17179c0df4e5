#!/usr/bin/env python3
"""`millrace storage restore`, and starts on directories in which a backup is mixed with other data or incomplete."""

import os
import pathlib
import shutil
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness

SETTINGS = {"wal.file.bytes": 4 << 20}
SEGMENT = "orders-0/00000000000000000000.log"
NOBODY = 65534


def back_up(broker, name, manifest=True):
    """Without its manifest, a backup is like one of an older version."""
    backup = broker.directory / name
    harness.millrace("storage", "backup", backup, "--socket", broker.socket)
    if not manifest:
        (backup / "millrace.backup").unlink()
    return backup


def history(broker, restarts=1, later_restarts=0, manifest=True):
    """Return a backup with the topic orders. The stopped broker has the topic later instead."""
    harness.millrace("produce", "orders", broker=broker, input=b"1\n2\n3\n")
    for _ in range(restarts):
        broker.restart()
    backup = back_up(broker, "backup", manifest)
    harness.millrace("topics", "delete", "orders", broker=broker)
    harness.millrace("produce", "later", broker=broker, input=b"4\n")
    for _ in range(later_restarts):
        broker.restart()
    broker.stop()
    return backup


def copy(source, target):
    harness.run(["cp", "-a", f"{source}/.", target])
    return target


def assert_refused(broker, directory, text="backup"):
    """Also at the second attempt: the first must not remove the evidence."""
    for _ in range(2):
        done = harness.run([*broker.command(), "--set", f"log.dirs={directory}"], check=False)
        assert done.returncode == 1 and text.encode() in done.stderr, done.stderr


def restore(backup, directory, *words):
    return harness.millrace("storage", "restore", backup, "--data-dir", directory, *words, check=False)


def assert_fails(done, text):
    assert done.returncode == 1 and text.encode() in done.stderr, done.stderr


def assert_starts_with(broker, topic, values):
    broker.start()
    assert harness.millrace("consume", topic, broker=broker).stdout.split() == values
    other = "later" if topic == "orders" else "orders"
    assert other.encode() not in harness.millrace("topics", "list", broker=broker).stdout
    broker.stop()


def test_restore_and_its_undoing():
    with harness.Broker(SETTINGS) as broker:
        backup = history(broker)
        assert_fails(restore(backup, broker.data), "--replace")
        assert_starts_with(broker, "later", [b"4"])
        broker.start()
        assert_fails(restore(backup, broker.data, "--replace"), "stop the broker")
        assert_fails(restore(broker.data, broker.directory / "other"), "stop the broker")
        broker.stop()
        assert restore(f"{backup}/", f"{broker.data}/.", "--replace").returncode == 0
        for _ in range(2):
            assert_starts_with(broker, "orders", [b"1", b"2", b"3"])
        assert restore(broker.data / "replaced.1", broker.data, "--replace").returncode == 0
        assert_starts_with(broker, "later", [b"4"])
        broker.data = broker.directory / "new" / "levels" / "data"
        assert restore(backup, f"{broker.data}/").returncode == 0
        assert broker.data.stat().st_mode & 0o777 == 0o700
        assert_starts_with(broker, "orders", [b"1", b"2", b"3"])


def test_a_relative_backup_that_is_copied_one_level_too_deep():
    with harness.Broker(SETTINGS) as broker:
        harness.run(["env", "-C", broker.directory, harness.MILLRACE, "storage", "backup", "monday", "--socket",
                     broker.socket])
        broker.stop()
        shutil.rmtree(broker.data)
        shutil.copytree(broker.directory / "monday", broker.data / "monday")
        checked = harness.millrace("storage", "check", "-d", broker.data, check=False)
        assert checked.returncode == 2 and b"is no data directory" in checked.stderr, checked
        broker.start()
        assert "starts without any data, although its folder monday has a backup" in broker.log_text()


def test_wrong_directories_are_refused():
    with harness.Broker(SETTINGS) as broker:
        link = broker.directory / "link"
        link.symlink_to(broker.data)
        assert_fails(harness.millrace("storage", "backup", link / "copy", "--socket", broker.socket, check=False),
                     "is in the data directory")
        backup = history(broker)
        assert_fails(restore(link, broker.data, "--replace"), "into itself")
        assert_fails(restore(backup, backup / "data"), "into itself")
        assert_fails(restore(backup / "wal", broker.data, "--replace"), "is no backup")
        assert_fails(restore(broker.directory / "none", broker.data, "--replace"), "No such file")
        assert_starts_with(broker, "later", [b"4"])


def test_a_damaged_backup_leaves_the_data_alone():
    for manifest in True, False:
        with harness.Broker(SETTINGS) as broker:
            backup = history(broker, manifest=manifest)
            assert restore(backup, broker.directory / "whole").returncode == 0
            content = (backup / SEGMENT).read_bytes()
            (backup / SEGMENT).write_bytes(content[:-2] + b"x" + content[-1:])
            assert_fails(restore(backup, broker.data, "--replace"), "--accept-loss")
            assert_starts_with(broker, "later", [b"4"])
            assert restore(backup, broker.data, "--replace", "--accept-loss").returncode == 0
            broker.start()


def test_root_restores_for_the_owner():
    if os.geteuid() != 0:
        raise harness.Skip("needs root")
    with harness.Broker(SETTINGS) as broker:
        backup = history(broker)
        harness.run(["chown", "-R", f"{NOBODY}:{NOBODY}", broker.directory])
        assert restore(backup, broker.data, "--replace").returncode == 0
        assert {path.stat().st_uid for path in broker.data.rglob("*")} == {NOBODY}


def test_mixtures_are_refused():
    with harness.Broker(SETTINGS) as broker:
        backup = history(broker)
        broker.start()
        second = back_up(broker, "second")
        broker.stop()
        for number, (below, above) in enumerate([(broker.data, backup), (backup, broker.data), (second, backup),
                                                 (backup, second)]):
            mixture = copy(above, copy(below, broker.directory / f"mixture{number}"))
            assert_refused(broker, mixture)
            assert harness.millrace("storage", "check", "--data-dir", mixture, check=False).returncode == 1
            assert_fails(restore(mixture, broker.directory / "restored"), "mixed")
        broker.data = broker.directory / "mixture0"
        broker.arguments = ["--accept-loss"]
        broker.start().stop()
        broker.arguments = []
        broker.start()


def test_partial_copies_are_refused():
    with harness.Broker(SETTINGS) as broker:
        backup, partial = history(broker), broker.directory / "partial"
        names = [path.relative_to(backup) for path in backup.rglob("*") if path.is_file()]
        for name in names:
            os.truncate(copy(backup, partial) / name, (backup / name).stat().st_size // 2)
            assert_refused(broker, partial, "millrace.format" if name.suffix == ".format" else "backup")
            (partial / name).unlink()
            if name.suffix == ".backup":
                (partial / SEGMENT).unlink()
                (partial / "lock").unlink()
            assert_refused(broker, partial)
            shutil.rmtree(partial)


def test_an_older_backup_over_its_directory_is_refused():
    for later_restarts in 0, 2:
        with harness.Broker(SETTINGS) as broker:
            copy(history(broker, 0, later_restarts, manifest=False), broker.data)
            assert_refused(broker, broker.data)


def test_an_older_backup_over_another_broker_is_refused():
    with harness.Broker(SETTINGS) as broker, harness.Broker(SETTINGS) as other:
        other.stop()
        assert_refused(other, copy(history(broker, 0, manifest=False), other.data), "different brokers")


if __name__ == "__main__":
    harness.main(globals())

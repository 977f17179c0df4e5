"""file_systems.py - storage on other file systems than the one at hand: tmpfs, ramfs, overlayfs, xfs, btrfs, ext2,
ext4.

On each: the storage's unit tests, then a broker, with io_uring and with the plain disk, that is killed and
recovers with everything acknowledged. Some of these take no O_DIRECT or no fallocate. And when they are
full: produce is refused with KAFKA_STORAGE_ERROR (which clients try again), everything else works, and
after a topic was deleted records are taken again, without a restart. A kill -9 of a broker on a full disk is
recovered from, too: it keeps a reserve for that. So is a disk that other files fill.
"""

import errno
import os
import pathlib
import random
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import ledger
import mounts

UNIT_TESTS = ["test_disk", "test_storage_faults", "test_storage"]
SETTINGS = {"wal.file.bytes": 1 << 20, "wal.files.max": 4, "log.segment.bytes": 1 << 20,
            "wal.writeback.age.ms": 20, "checkpoint.interval.ms": 100, "log.segment.delete.delay.ms": 0}
SIZE_MB = {"tmpfs": 64, "overlay": 64, "ext4": 64, "xfs": 400, "btrfs": 128}  # xfs wants 300 at least
FULL_S = 45  # btrfs frees the space of deleted files with its next commit, within 30 s


def units_on(directory):
    if harness.is_sanitized():
        return  # they are their own tests there
    for name in UNIT_TESTS:
        program = harness.BUILD / "tests" / "unit" / name
        if not program.exists():
            raise harness.Skip(f"{program} is not built (Criterion is missing?)")
        done = harness.spawn([program], cwd=directory, env={**os.environ, "TMPDIR": str(directory)},
                             stdout=-1, stderr=-2)
        out, _ = done.communicate(timeout=300)
        assert done.returncode == 0, f"{name} on {directory}:\n{out.decode(errors='replace')[-3000:]}"


def broker_on(directory, disk):
    book = ledger.Ledger()
    with harness.Broker(start=False, settings={**SETTINGS, "disk": disk, "disk.free.min.bytes": 0},
                        directory=directory / disk) as broker:
        (directory / disk).mkdir()
        broker.start()
        for life in range(2):
            book.connect(broker)
            book.create(f"t{life}", 2)
            for number in range(20):
                offset = book.produce(f"t{life}", number % 2, 100_000)
                book.commit("g", f"t{life}", number % 2, offset)
            book.close()
            broker.restart(crash=True)
            book.check(broker)
        broker.restart()
        book.check(broker)
        assert broker.stop() == 0


def storage_on(kind):
    with mounts.mounted(kind, 400 if kind == "xfs" else 200) as directory:
        units_on(directory)
        for disk in ("io_uring", "plain"):
            broker_on(directory, disk)


def test_tmpfs():
    storage_on("tmpfs")


def test_ramfs():
    """Neither O_DIRECT nor fallocate, and it does not say how large it is."""
    with mounts.mounted("ramfs", 0) as directory:
        for disk in ("io_uring", "plain"):
            broker_on(directory, disk)


def test_ext2():
    """No fallocate, no journal."""
    storage_on("ext2")


def test_overlay():
    storage_on("overlay")


def test_xfs():
    storage_on("xfs")


def test_btrfs():
    storage_on("btrfs")


def test_ext4():
    storage_on("ext4")


# ---- a disk that lies ---------------------------------------------------------------------------

def test_overlay_over_a_disk_that_fills():
    """The disk below ext4 runs out of room after ext4 took the writes, and overlayfs reports that to fdatasync
    only. Many partitions, so that a checkpoint uses syncfs."""
    partitions = 48
    with mounts.thin_overlay(160, 1000) as thin:
        settings = {**SETTINGS, "disk.free.min.bytes": 0, "log.segment.bytes": 64 << 20, "wal.file.bytes": 4 << 20,
                    "checkpoint.interval.ms": 60000}
        with harness.Broker(settings=settings, directory=thin.directory / "b", start=False) as broker:
            (thin.directory / "b").mkdir()
            broker.log_path = thin.directory.parent / "broker.log"
            broker.start()
            book = ledger.Ledger()
            book.connect(broker)
            book.create("t", partitions)
            number = 0
            try:
                while number < 2000:
                    book.produce("t", number % partitions, 200_000)
                    number += 1
            except OSError:
                pass  # it is gone
            print(f"# {number} batches of 200 kB were acknowledged on a disk for 160 MB", flush=True)
            harness.wait_until(lambda: not broker.alive(), FULL_S, "the end of a broker that can't keep its data")
            assert broker.process.returncode != 0, broker.log_tail()
            assert "syncing a segment" in broker.log_text(), broker.log_tail()
            thin.grow(900)
            broker.start()
            book.check(broker)
            assert broker.stop() == 0, broker.log_tail()


# ---- full ---------------------------------------------------------------------------------------

def fill(book, topics):
    """Produce until it is refused; the error."""
    end = time.monotonic() + FULL_S * 3
    number = 0
    while time.monotonic() < end:
        number += 1
        try:
            book.produce(topics[number % len(topics)], 0, 200_000)
        except ledger.Refused as refused:
            return number, refused.error
    raise harness.Failed(f"the disk did not get full with {number} batches of 200 kB")


def everything_else_works(broker, book):
    book.commit("g", "keep", 0, 7)
    assert book.committed("g", "keep", 0) == 7
    count = len(book.read("keep", 0))
    assert count > 0
    harness.api_versions(broker.host, broker.port)
    return count


def full(kind, reserve, in_place=True):
    """reserve: disk.free.min.bytes; with 0 the file system itself says that it is full. in_place: False for btrfs
    with copy-on-write, where every write needs new blocks."""
    with mounts.mounted(kind, SIZE_MB[kind]) as directory:
        if not in_place:  # files that are to be compressed can't be written in place
            harness.run(["chattr", "+c", directory])
        settings = {**SETTINGS, "disk.free.min.bytes": reserve}
        with harness.Broker(settings=settings, directory=directory / "b", start=False) as broker:
            (directory / "b").mkdir()
            broker.log_path = directory.parent / "broker.log"
            broker.start()
            book = ledger.Ledger()
            book.connect(broker)
            book.create("keep", 1)
            book.create("victim", 1)
            for round_ in range(2):
                number, error = fill(book, ["keep", "victim", "victim", "victim"])
                assert error == ledger.STORAGE_ERROR, f"after {number} batches: error {error}"
                read = everything_else_works(broker, book)
                if round_ == 1:  # a full disk is recovered from, too
                    broker.kill9()
                    broker.start()
                    book.check(broker)
                    book.connect(broker)
                book.delete("victim")
                ledger.patiently(lambda: book.produce("keep", 0, 1000), FULL_S)
                print(f"# {kind}, disk.free.min.bytes={reserve}: full after {number} batches of 200 kB, {read} read, "
                      "taken again after a deletion", flush=True)
                book.topics.pop("victim")
                book.create("victim", 1)
            book.check(broker)
            assert broker.stop() == 0, broker.log_tail()


def eat(path):
    """Write until nothing fits any more. The bytes are random, so that a file system can't compress them."""
    dice = random.Random(harness.seed())
    with open(path, "wb", buffering=0) as file:
        for size in (1 << 20, 4096):
            try:
                while True:
                    file.write(dice.randbytes(size))
                    os.fdatasync(file.fileno())
            except OSError as error:
                assert error.errno == errno.ENOSPC, error


def filled_by_others(kind, in_place=True):
    """Other files take the rest of the disk before the broker starts."""
    with mounts.mounted(kind, SIZE_MB[kind]) as directory:
        if not in_place:
            harness.run(["chattr", "+c", directory])
        with harness.Broker(settings={**SETTINGS, "disk.free.min.bytes": 0}, directory=directory / "b",
                            start=False) as broker:
            (directory / "b").mkdir()
            broker.log_path = directory.parent / "broker.log"
            broker.start()
            book = ledger.Ledger()
            book.connect(broker)
            book.create("keep", 1)
            book.produce("keep", 0, 200_000)
            for end in (broker.kill9, broker.stop):
                # Without writes in place the first of these starts spends the reserve, and the second has none.
                for name in ("eater", "eater2") if in_place else ("eater",):
                    end()
                    eat(directory / name)
                    broker.start()
                    book.check(broker)
                    book.connect(broker)
                    fill(book, ["keep"])
                    everything_else_works(broker, book)
                for eater in directory.glob("eater*"):
                    eater.unlink()
                ledger.patiently(lambda: book.produce("keep", 0, 1000), FULL_S)
            book.check(broker)
            assert broker.stop() == 0, broker.log_tail()


def test_filled_by_others_ext4():
    filled_by_others("ext4")


def test_filled_by_others_btrfs():
    filled_by_others("btrfs")


def test_filled_by_others_btrfs_with_copy_on_write():
    filled_by_others("btrfs", in_place=False)


def test_full_ext4():
    full("ext4", 0)


def test_full_ext4_with_a_reserve():
    full("ext4", 8 << 20)


def test_full_tmpfs():
    full("tmpfs", 0)


def test_full_btrfs():
    full("btrfs", 0)


def test_full_btrfs_with_copy_on_write():
    full("btrfs", 0, in_place=False)


def test_full_xfs():
    full("xfs", 0)


if __name__ == "__main__":
    harness.main(globals(), harness.long_only)

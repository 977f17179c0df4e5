"""What released versions stored still opens, their jobs continue, and programs built for them run.

RELEASED names a folder (default: ../shared/released beside the checkout) with fill.py, which prints what a broker
stores, and a subfolder for each release:

    data.tar.zst, read.jsonl   a data directory, and what fill.py printed for it
    posts.jsonl, trending.txt  more input for the processor that runs in this directory, and all its results
    config.txt, help.txt       the keys and the options of the release
    jobs.sh, programs/run.sh   if present: continues running jobs; runs programs that use the library
"""

import os
import pathlib
import re
import shutil
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import pypi

FOLDER = pathlib.Path(os.environ.get("RELEASED", harness.ROOT.parent / "shared" / "released"))
SCRIPT_S = 600


def files(name: str) -> list[pathlib.Path]:
    """Return this file of each release that has it."""
    if not FOLDER.is_dir():
        raise harness.Skip(f"there is no folder {FOLDER}; RELEASED names another")
    found = sorted(FOLDER.glob(f"*/{name}"))
    assert found, f"no release in {FOLDER} has {name}"
    return found


def unpack(archive: pathlib.Path, settings: dict[str, object]) -> harness.Broker:
    broker = harness.Broker(start=False, settings={"log.retention.ms": -1, "offsets.retention.minutes": 2**31 - 1,
                                                   **settings})
    harness.run(["tar", "-C", broker.directory, "-xf", archive])
    return broker


def test_stored_data_opens_whole() -> None:
    for archive in files("data.tar.zst"):
        with unpack(archive, {}) as broker:
            for _ in "the start that converts the directory", "a start after a kill":
                broker.start()
                stored = harness.run([pypi.venv_python(), FOLDER / "fill.py", "read", broker.bootstrap]).stdout
                assert stored.decode().splitlines() == archive.with_name("read.jsonl").read_text().splitlines(), archive
                broker.kill9()
            harness.millrace("storage", "check", "--data-dir", broker.data)


def test_the_stored_processor_continues() -> None:
    for archive in files("data.tar.zst"):
        with unpack(archive, {"clock": "manual"}) as broker:  # so that no window closes before the new input comes
            def results() -> list[bytes]:
                printed: bytes = harness.millrace("consume", "trending", "--format", r"%k %v\n", broker=broker).stdout
                return printed.splitlines()

            broker.start()
            expected = archive.with_name("trending.txt").read_bytes().splitlines()
            harness.millrace("produce", "posts", "--json-lines", broker=broker,
                             input=archive.with_name("posts.jsonl").read_bytes())
            harness.wait_until(lambda: len(results()) >= len(expected), what=f"the results of {archive}")
            assert results() == expected, archive


def test_running_jobs_continue() -> None:
    for script in files("jobs.sh"):
        harness.run(["bash", script], env={"MILLRACE": str(harness.MILLRACE)}, timeout_s=SCRIPT_S)


def test_programs_run_with_this_library() -> None:
    library = next((harness.BUILD / "broker").glob("**/libmillrace.so.0"))
    with tempfile.TemporaryDirectory(prefix="millrace-released-") as packages:
        package = pathlib.Path(packages, "millrace")
        shutil.copytree(harness.ROOT / "tools" / "python" / "millrace", package)
        (package / library.name).symlink_to(library)
        for script in files("programs/run.sh"):
            harness.run(["bash", script], timeout_s=SCRIPT_S, env={
                "MILLRACE": str(harness.MILLRACE), "LIBRARY": str(library.parent), "PYTHON": sys.executable,
                "PYTHONPATH": packages})


def test_all_keys_remain() -> None:
    def keys(text: str) -> set[str]:
        return set(re.findall(r"^(?:# )?([a-z][\w.]*)=", text, re.MULTILINE))

    present = keys(harness.millrace("serve", "--print-config").stdout.decode())
    for listing in files("config.txt"):
        released = keys(listing.read_text())
        assert released and released <= present, (listing, released - present)


def test_all_commands_and_options_remain() -> None:
    def options(text: str) -> set[str]:
        return set(re.findall(r"(?<![\w-])--?[a-zA-Z][\w-]*", " ".join(re.findall(r"^ +-.*?(?:  |$)", text, re.M))))

    for listing in files("help.txt"):
        pages = re.split(r"^# millrace ?(.*)\n", listing.read_text(), flags=re.MULTILINE)[1:]
        assert any(options(page) for page in pages[1::2]), listing
        for command, page in zip(pages[::2], pages[1::2]):
            gone = options(page) - options(harness.millrace(*command.split(), "--help").stdout.decode())
            assert not gone, (listing, command, gone)


if __name__ == "__main__":
    harness.main(globals())

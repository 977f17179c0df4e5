#!/usr/bin/env python3
"""The Python package: its wheel is installed without a package registry, in an environment outside of the checkout.

python_package/ has what runs there. The tests with pytest and Kafka's clients use the packages of pypi.py.
"""

import functools
import pathlib
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import pypi

SCRIPTS = pathlib.Path(__file__).resolve().parent / "python_package"
directory = tempfile.TemporaryDirectory(prefix="millrace-python-")


@functools.lru_cache(maxsize=None)
def python() -> pathlib.Path:
    """Build and install the wheel once, and return the interpreter of its environment."""
    if harness.run([sys.executable, "-c", "import venv, ensurepip"], check=False).returncode:
        raise harness.Skip(f"{sys.executable} lacks venv: tools/install")
    base = pathlib.Path(directory.name)
    harness.run([harness.ROOT / "tools" / "package", "wheel", "--out", base / "wheels"],
                env={"MILLRACE_BUILD": str(harness.BUILD)})
    (wheel,) = (base / "wheels").iterdir()
    harness.run([sys.executable, "-m", "venv", base / "venv"])
    found = base / "venv" / "bin" / "python"
    harness.run([found, "-m", "pip", "install", "-q", "--disable-pip-version-check", "--no-index", wheel])
    return found


def run(*words: object, **env: str) -> None:
    """Run Python with these arguments in an empty directory."""
    with tempfile.TemporaryDirectory(dir=directory.name) as empty:
        done = harness.run(["env", "-C", empty, python(), *words], check=False,
                           env={"PYTHONDONTWRITEBYTECODE": "1", **env})
    output = (done.stdout + done.stderr).decode(errors="replace")
    assert done.returncode == 0, f"exit code {done.returncode}\n{output}"


def test_in_process() -> None:
    run(SCRIPTS / "in_process.py", harness.BUILD / "processors" / "hashtags.so")


def test_fixture_and_clients() -> None:
    python()
    packages = pypi.site_packages()
    run("-m", "pytest", "-q", "-p", "no:cacheprovider", SCRIPTS / "test_clients.py", PYTHONPATH=str(packages))


if __name__ == "__main__":
    harness.main(globals(), harness.unsanitized)

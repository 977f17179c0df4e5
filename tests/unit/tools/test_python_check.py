"""test_python_check.py - `tools/check python` finds a planted mistake in new files, and none in older ones."""

import os
import pathlib
import shutil
import subprocess
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[3]
BUILD = pathlib.Path(os.environ.get("MILLRACE_BUILD", ROOT / "build"))
UNUSED = "import os\n"
UNTYPED = "def f(a):\n    return a\n"


def check(files: dict[str, str]) -> str:
    """Return the output of the step in a tree with these files."""
    with tempfile.TemporaryDirectory() as directory:
        tree = pathlib.Path(directory)
        for name in (".flake8", ".mypy.ini", "tools/check"):
            (tree / name).parent.mkdir(exist_ok=True)
            shutil.copy(ROOT / name, tree / name)
        for name, text in files.items():
            (tree / name).parent.mkdir(exist_ok=True)
            (tree / name).write_text(text, encoding="utf-8")
        # With one cache, mypy reads the types of the standard library once.
        environment = {**os.environ, "MYPY_CACHE_DIR": str(BUILD / "mypy")}
        return subprocess.run([tree / "tools" / "check", "python"], env=environment, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False).stdout


def main() -> None:
    older = {"tools/generators/generate.py": UNUSED + UNTYPED}
    clean = check(older | {"tests/new.py": UNTYPED})
    assert clean.endswith("\n2 passed, 0 failed, 0 skipped\n"), clean
    planted = check(older | {"tests/new.py": UNUSED, "tools/new.py": UNTYPED})
    assert "./tests/new.py:1:1: F401" in planted and "tools/new.py:1: error: Function is missing" in planted, planted
    assert planted.endswith("\n0 passed, 2 failed, 0 skipped\n"), planted


if __name__ == "__main__":
    main()

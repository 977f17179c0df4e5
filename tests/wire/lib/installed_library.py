"""installed_library.py - libmillrace as `meson install` leaves it, for the tests of programs that use it."""

import functools
import pathlib
import shlex
import shutil
import tempfile

import harness

LIBRARY = harness.ROOT / "broker" / "library"
EXAMPLES = LIBRARY / "examples"
WARNINGS = ["-Wall", "-Wextra", "-pedantic", "-Werror"]


def need(program: str) -> None:
    if not shutil.which(program):
        raise harness.Skip(f"{program} is not installed")


class Installed:
    """libmillrace in a temporary directory, which ends with this process.

    Its tests are @unsanitized: programs without a sanitizer cannot use a library with one.
    """

    def __init__(self) -> None:
        need("pkg-config")
        self._directory = tempfile.TemporaryDirectory(prefix="millrace-library-")
        self.path = pathlib.Path(self._directory.name)
        root = self.path / "root"
        harness.run(["meson", "install", "-C", harness.BUILD, "--no-rebuild", "--quiet", "--destdir", root])
        (file,) = root.rglob("millrace.pc")
        self.libraries = file.parents[1]
        # PKG_CONFIG_LIBDIR: programs need no packages but that of libmillrace.
        self.env = {"PKG_CONFIG_LIBDIR": str(file.parent), "PKG_CONFIG_SYSROOT_DIR": str(root),
                    "LD_LIBRARY_PATH": str(self.libraries)}

    def flags(self, *options: str) -> list[str]:
        return shlex.split(harness.run(["pkg-config", *options, "millrace"], env=self.env).stdout.decode())

    def build(self, example: str, compiler: str = "cc", *options: str, static: bool = False) -> pathlib.Path:
        """Return the program that the compiler makes of an example."""
        program = self.path / example
        libraries = self.flags("--libs")
        if static:
            libraries = [word.replace("-lmillrace", "-l:libmillrace.a") for word in self.flags("--static", "--libs")]
        harness.run([compiler, *options, *WARNINGS, *self.flags("--cflags"), EXAMPLES / f"{example}.c", "-x", "none",
                     "-o", program, *libraries])
        return program


@functools.lru_cache(maxsize=None)
def installed() -> Installed:
    return Installed()

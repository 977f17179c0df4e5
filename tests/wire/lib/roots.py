"""roots.py - Millrace installed in a root directory of its own, for the tests of packages.

    with roots.Root(["libc6"]) as root:       # only the files of these Debian packages, copied from this machine
        with roots.Installed(root, "/bin/millrace", "serve") as broker:
            job = roots.Job(broker)
            job.load("/usr/include")
            job.count()

Programs run there by chroot. They share the network of this machine, so brokers use free ports.
"""

import os
import pathlib
import shutil
import subprocess
from types import TracebackType

import harness
import mounts

Done = subprocess.CompletedProcess[bytes]

DATABASE = pathlib.Path("/var/lib/dpkg")
MERGED = ("bin", "lib", "lib64", "sbin")  # links into usr/ on this machine and in a root


def build(form: str, directory: pathlib.Path) -> list[pathlib.Path]:
    """Build a package from the programs of MILLRACE_BUILD, and return the files that this writes to the directory."""
    for program in ("dpkg-deb", "dpkg-shlibdeps", "cc"):
        if not shutil.which(program):
            raise harness.Skip(f"{program} is not installed")
    mounts.need()
    harness.run([harness.ROOT / "tools" / "package", form, "--out", directory],
                env={"MILLRACE_BUILD": str(harness.BUILD)})
    return sorted(directory.iterdir())


def assert_has_manual(prefix: pathlib.Path) -> None:
    """Check that all pages and pictures of the manual are installed below a prefix."""
    files = {path.name for path in (harness.ROOT / "tools" / "manual").iterdir()} - {"millrace.1", "millrace.3"}
    installed = {path.name for path in (prefix / "share" / "doc" / "millrace" / "manual").iterdir()}
    assert installed == files, installed ^ files


def assert_has_examples(prefix: pathlib.Path) -> None:
    """Check that the example processors are installed below a prefix: all sources, and those in C also built."""
    files = {path.name for path in (harness.ROOT / "processors" / "examples").iterdir()}
    assert {path.name for path in (prefix / "share" / "millrace" / "examples").iterdir()} == files
    built = {path.name for path in (prefix / "lib" / "millrace" / "examples").iterdir()}
    assert built >= {name[:-2] + ".so" for name in files if name.endswith(".c")}, built


def with_dependencies(packages: list[str]) -> list[str]:
    """Return the packages, the essential ones, and all that they depend on."""
    rows = harness.run(["dpkg-query", "-W", "-f",
                        "${Package}\t${Essential}\t${Provides}\t${Pre-Depends}, ${Depends}\n"])
    depends: dict[str, list[list[str]]] = {}
    providers: dict[str, str] = {}
    left = list(packages)
    for row in rows.stdout.decode().splitlines():
        name, essential, provides, needs = row.split("\t")
        left += [name] if essential == "yes" else []
        providers.update({word.split()[0]: name for word in provides.split(",") if word})
        depends[name] = [[word.split("(")[0].split(":")[0].strip() for word in group.split("|")]
                         for group in needs.split(",")]
    found: set[str] = set()
    while left:
        name = left.pop()
        if name not in found:
            found.add(name)
            for group in depends[name]:
                known = [word if word in depends else providers[word] for word in group
                         if word in depends or word in providers]
                left += known[:1]
    return sorted(found)


class Root:
    """A root directory that has the files of some installed packages. It ends with the `with` block."""

    def __init__(self, packages: list[str]) -> None:
        self.packages = packages
        self.path = pathlib.Path()

    def __enter__(self) -> "Root":
        mounts.need()
        self.path = pathlib.Path(mounts.scratch())
        try:
            self._fill()
        except BaseException:
            self._remove()
            raise
        return self

    def __exit__(self, kind: type[BaseException] | None, problem: BaseException | None,
                 _: TracebackType | None) -> None:
        self._remove()

    def _fill(self) -> None:
        self.path.chmod(0o755)
        for name in MERGED:
            (self.path / "usr" / name).mkdir(parents=True)
            (self.path / name).symlink_to(f"usr/{name}")
        for name in ("dev", "etc", "proc", "tmp"):
            (self.path / name).mkdir()
        self._copy(self.packages)
        mounts.mount("--bind", "/dev", self.path / "dev")
        mounts.mount("--bind", "/proc", self.path / "proc")

    def _remove(self) -> None:
        for name in ("dev", "proc"):
            if os.path.ismount(self.path / name):
                mounts.unmount(self.path / name)
        shutil.rmtree(self.path)

    def _copy(self, packages: list[str]) -> None:
        listed = harness.run(["dpkg-query", "-L", *packages]).stdout.decode().splitlines()
        names = {line[1:] for line in listed if line.startswith("/") and os.path.lexists(line)}
        names = {name for name in names if name and name not in MERGED
                 and not name.startswith(("usr/share/doc", "usr/share/man", "usr/share/locale"))}
        copy = "tar -C / -c --no-recursion --null -T - | tar -C \"$1\" -x --keep-directory-symlink"
        harness.run(["sh", "-c", copy, "sh", self.path], input="\0".join(sorted(names)))

    def add_database(self) -> None:
        """Create the files that make the root a Debian system: the packages that dpkg knows, and the users."""
        database = self.path / DATABASE.relative_to("/")
        (database / "info").mkdir(parents=True, exist_ok=True)
        (database / "status").write_bytes(harness.run(["dpkg-query", "-s", *self.packages]).stdout)
        for name in self.packages:
            for path in (DATABASE / "info").glob(f"{name}[.:]*"):
                shutil.copy(path, database / "info")
        for name in ("passwd", "group"):
            shutil.copy(f"/usr/share/base-passwd/{name}.master", self.path / "etc" / name)

    def run(self, *words: str | pathlib.Path, input: str | None = None, check: bool = True) -> Done:
        """Run a program of the root."""
        done: Done = harness.run(["chroot", self.path, *words], input=input, check=check,
                                 env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND": "noninteractive"})
        return done


class Installed(harness.Broker):
    """A broker that runs in a root. `program` is the path of `millrace` there."""

    def __init__(self, root: Root, program: str, *words: str, user: str = "root") -> None:
        super().__init__(start=False)
        self.root, self.program, self.words, self.user = root, program, words, user

    def command(self) -> list[str | pathlib.Path]:
        return ["chroot", f"--userspec={self.user}:{self.user}", self.root.path, self.program, *self.words]

    def millrace(self, *words: str, input: str | None = None) -> str:
        """Run a command in the root. `process` finds the broker by the default path of its socket."""
        address = [] if words[0] == "process" else ["-b", self.bootstrap]
        return self.root.run(self.program, *words, *address, input=input).stdout.decode()


class Job:
    """Produces records, and reads how often the processor of `millrace process new` has seen their key."""

    def __init__(self, broker: Installed) -> None:
        self.broker = broker
        self.seen = 0

    def load(self, include: str) -> None:
        """Compile the processor with the installed header, on this machine, and load it."""
        self.broker.millrace("process", "new", "job", "--dir", "/tmp/job")
        folder = self.broker.root.path / "tmp" / "job"
        shutil.rmtree(folder / "include")
        harness.run(["cc", "-std=c11", "-shared", "-fPIC", "-fvisibility=hidden", f"-I{self.broker.root.path}{include}",
                     folder / "job.c", "-o", folder / "job.so"])
        self.broker.millrace("topics", "create", "job-input", "job-output")
        self.broker.millrace("process", "load", "/tmp/job/job.so")

    def count(self) -> None:
        """Produce one more record. All records so far must have been counted once."""
        self.seen += 1
        self.broker.millrace("produce", "job-input", "-K", ":", input="key:value\n")
        counts = self.broker.millrace("consume", "job-output", "--follow", "-n", str(self.seen), "--format", "%k=%v ")
        assert counts.split() == [f"key={number}" for number in range(1, self.seen + 1)], counts

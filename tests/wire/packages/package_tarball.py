#!/usr/bin/env python3
"""The tarball runs in a root that has only glibc. A program that uses its libmillrace needs only a compiler more."""

import functools
import pathlib
import re
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import roots

directory = tempfile.TemporaryDirectory(prefix="millrace-tarball-")


@functools.lru_cache(maxsize=None)
def tarball() -> pathlib.Path:
    (package,) = roots.build("tarball", pathlib.Path(directory.name))
    return package


def unpack(root: roots.Root) -> str:
    """Unpack the tarball, and return the path of its folder in the root."""
    harness.run(["tar", "-C", root.path, "-xzf", tarball()])
    return f"/{tarball().name.removesuffix('.tar.gz')}"


def test_it_needs_only_glibc() -> None:
    with roots.Root(["libc6"]) as root:
        top = unpack(root)
        assert "glibc" in (root.path / top[1:] / "README").read_text()
        roots.assert_has_manual(root.path / top[1:])
        roots.assert_has_examples(root.path / top[1:])
        with roots.Installed(root, f"{top}/bin/millrace", "serve") as broker:
            broker.words += ("--set", f"listeners=PLAINTEXT://{broker.bootstrap}")
            broker.start()
            job = roots.Job(broker)
            job.load(f"{top}/include")
            job.count()
            broker.restart(crash=True)
            job.count()
            assert broker.stop() == 0


def test_a_program_uses_its_library() -> None:
    """Compile the example of the man page with the commands of the README."""
    packages = roots.with_dependencies(["gcc", "libc6-dev", "pkgconf"])
    with roots.Root(packages) as root:
        folder = root.path / unpack(root)[1:]
        page = (folder / "share" / "man" / "man3" / "millrace.3").read_text()
        (program,) = re.findall(r"(?s)\.Bd -literal\n(.*?)\.Ed", page)
        (folder / "program.c").write_text(program.replace("\\e", "\\"))
        commands = re.findall(r"(?m)^    ((?:cc|export) .*)", (folder / "README").read_text())
        assert len(commands) == 3, commands
        for build in commands[:1], commands[1:]:
            script = "\n".join(["set -e", f"cd /{folder.name}", *build, "./a.out", "ldd a.out", "rm a.out"])
            lines = root.run("sh", "-c", script.replace("\ncc ", "\ngcc ")).stdout.decode().splitlines()
            foreign = [line for line in lines[1:] if not re.search(r"linux-vdso|/ld-linux|lib[cm]\.so|/lib/millrace/|"
                                                                   r"/lib/libmillrace", line)]
            assert lines[0] == "value" and not foreign, lines


if __name__ == "__main__":
    harness.main(globals(), harness.long_only, harness.unsanitized)

#!/usr/bin/env python3
"""The Debian packages: installation, upgrade, removal and purge, in a root with only the packages that they need."""

import collections.abc
import contextlib
import pathlib
import re
import shutil
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import roots

CONFIG = "etc/millrace/server.properties"
ENABLED = "etc/systemd/system/multi-user.target.wants/millrace.service"
DATA = "var/lib/millrace"


def dependencies(packages: list[pathlib.Path]) -> list[str]:
    """Return the names in the field Depends of the packages, without these packages."""
    fields = [harness.run(["dpkg-deb", "-f", path, "Depends"]).stdout.decode() for path in packages]
    names = re.findall(r"(?:^|, )([^ ,]+)", ", ".join(field.strip() for field in fields if field.strip()))
    return [name for name in names if not name.startswith("libmillrace")]


def next_version(package: pathlib.Path, directory: pathlib.Path) -> pathlib.Path:
    """Pack the same files again, with a higher version and one more line in the configuration."""
    tree, target = directory / "tree", directory / "next.deb"
    harness.run(["dpkg-deb", "-R", package, tree])
    control = tree / "DEBIAN" / "control"
    control.write_text(re.sub(r"(?m)^(Version: .*)$", r"\1.1", control.read_text()))
    with open(tree / CONFIG, "a") as file:
        file.write("# one more line\n")
    harness.run(["dpkg-deb", "--root-owner-group", "-Znone", "-b", tree, target])
    return target


@contextlib.contextmanager
def installed() -> collections.abc.Iterator[tuple[roots.Root, pathlib.Path]]:
    """Build and install the packages. Yield the root, and the next version of `millrace`."""
    with tempfile.TemporaryDirectory(prefix="millrace-deb-") as name:
        directory = pathlib.Path(name)
        packages = roots.build("deb", directory / "packages")
        base = roots.with_dependencies(dependencies(packages))
        with roots.Root(base) as root:
            root.add_database()
            for path in packages:
                (root.path / "tmp" / path.name).write_bytes(path.read_bytes())
            root.run("dpkg", "-i", *(f"/tmp/{path.name}" for path in packages))
            yield root, next_version(next(path for path in packages if path.name.startswith("millrace_")), directory)


def test_every_example_in_the_configuration_is_valid() -> None:
    text = (harness.ROOT / "tools" / "packages" / "server.properties").read_text()
    examples = re.findall(r"(?m)^#([a-z.]+=.*)$", text)
    assert len(examples) > 5, examples
    with tempfile.NamedTemporaryFile("w", suffix=".properties") as file:
        file.write("\n".join([text, *examples]))
        file.flush()
        done = harness.millrace("serve", "--check-config", file.name)
        assert done.stderr == b"", done.stderr.decode()


def test_systemd_accepts_the_units() -> None:
    if not shutil.which("systemd-analyze"):
        raise harness.Skip("systemd-analyze is not installed")
    for file in ("millrace.service", "millrace-processor@.service"):
        text = (harness.ROOT / "tools" / "packages" / file).read_text()
        with tempfile.TemporaryDirectory(prefix="millrace-unit-") as name:
            unit = pathlib.Path(name) / file.replace("@", "@example")
            unit.write_text(text.replace("ExecStart=millrace", f"ExecStart={harness.BUILD}/millrace"))
            done = harness.run(["systemd-analyze", "verify", "--man=no", unit])
            assert done.stderr == b"", done.stderr.decode()


@harness.long_only
@harness.unsanitized
def test_install_upgrade_remove_purge() -> None:
    with installed() as (root, upgrade):
        unit = (root.path / "usr/lib/systemd/system/millrace.service").read_text()
        program, *words = re.findall(r"(?m)^ExecStart=(.*)$", unit)[0].split()
        assert (root.path / ENABLED).is_symlink(), "the service is not enabled"
        assert (root.path / "usr/lib/systemd/system/millrace-processor@.service").exists()
        roots.assert_has_manual(root.path / "usr")
        roots.assert_has_examples(root.path / "usr")
        broker = roots.Installed(root, f"/usr/bin/{program}", *words, user="millrace")
        with broker:
            config = root.path / CONFIG
            config.write_text(config.read_text().replace("127.0.0.1:9092", broker.bootstrap))
            edited = config.read_text()
            broker.start()
            job = roots.Job(broker)
            job.load("/usr/include")
            job.count()

            (root.path / "tmp/next.deb").write_bytes(upgrade.read_bytes())
            root.run("dpkg", "--force-confold", "-i", "/tmp/next.deb")
            assert config.read_text() == edited, "the upgrade changed the configuration"
            broker.restart()
            job.count()
            assert broker.stop() == 0

            root.run("dpkg", "-r", "millrace")
            assert not (root.path / "usr/bin/millrace").exists()
            assert config.read_text() == edited, "the removal changed the configuration"
            root.run("dpkg", "-i", "/tmp/next.deb")
            broker.start()
            job.count()
            assert broker.stop() == 0

        root.run("dpkg", "-P", "millrace", "libmillrace-dev", "libmillrace0")
        left = [path for path in (DATA, "etc/millrace", ENABLED, "usr/include/millrace", "usr/libexec/millrace")
                if (root.path / path).exists()]
        assert not left, f"purge left {left}"


if __name__ == "__main__":
    harness.main(globals())

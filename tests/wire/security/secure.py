"""secure.py - `millrace serve --secure DIR`: from an empty directory to clients that log in, and later starts.

Clients: those of `millrace`, kcat with librdkafka, and with KAFKA_LIBS Kafka's own tools.
"""

import os
import pathlib
import re
import socket
import ssl
import stat
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import jvm
import preload

FILES = ["broker.pem", "broker.properties", "ca.key", "ca.pem", "client.properties", "librdkafka.properties"]


class Secure:
    """A directory for --secure, and the broker that runs with it."""

    def __init__(self, name="a secure broker"):
        self._directory = tempfile.TemporaryDirectory(prefix="millrace-secure-")
        self.path = pathlib.Path(self._directory.name, name)
        self.log_path = pathlib.Path(self._directory.name, "log")
        self.port = harness.free_port()
        self.process = None
        self.env = {}

    def command(self, *words):
        return [harness.MILLRACE, "serve", "--secure", self.path, *words]

    def start(self, *words, wait=True):
        """Start the broker, and return what it printed and logged until it was ready."""
        with open(self.log_path, "wb") as log:
            self.process = harness.spawn(self.command(*words), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                         env={**environment(), **self.env})
        if wait:
            harness.wait_until(lambda: "Kafka Server started" in self.log() and not (self.path / "unfinished").exists()
                               or self.process.poll() is not None, what="the start")
            assert self.process.poll() is None, self.log()
        return self.log()

    def first(self, *words):
        self.start("--set", f"listeners=SASL_SSL://localhost:{self.port}", *words)
        harness.wait_until(lambda: "librdkafka.properties'.\n" in self.log(), what="the printed help")
        return self.log()

    def log(self):
        return self.log_path.read_text()

    def stop(self):
        self.process.terminate()
        assert self.process.wait(timeout=harness.WAIT_S) == 0, self.log()

    def run(self, *words, **options):
        """A command of `millrace` with the two variables that the first start names."""
        return harness.millrace(*words, env={"MILLRACE_PROFILE": str(self.path / "client.properties"),
                                             "MILLRACE_SOCKET": str(self.path / "data" / "control.sock")}, **options)

    def served_certificate(self):
        context = ssl.create_default_context(cafile=self.path / "ca.pem")
        with socket.create_connection(("localhost", self.port), timeout=harness.AT_ONCE_S) as connection:
            with context.wrap_socket(connection, server_hostname="localhost") as session:
                return session.getpeercert()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process:
            harness.kill(self.process)
        self._directory.cleanup()


def environment():
    names = {"PATH", "HOME", "LANG", "TMPDIR", "ASAN_OPTIONS", "UBSAN_OPTIONS"}
    return {name: value for name, value in os.environ.items() if name in names}


def modes(directory):
    return {path.name: stat.S_IMODE(path.stat().st_mode) for path in directory.iterdir()}


def contents(directory):
    return {name: (directory / name).read_bytes() for name in FILES}


def for_user(path, user, password):
    """A copy of the client file for another user."""
    text = path.read_text()
    copy = path.with_name(f"{user}.properties")
    copy.write_text(re.sub(r'username="admin" password="\w+"', f'username="{user}" password="{password}"', text))
    copy.chmod(0o600)
    return copy


def test_from_an_empty_directory():
    with Secure() as broker:
        printed = broker.first()
        assert modes(broker.path) == {**dict.fromkeys(FILES, 0o600), "data": 0o700}, modes(broker.path)
        assert stat.S_IMODE(broker.path.stat().st_mode) == 0o700
        password = re.search(r'password="(\w{32})"', (broker.path / "client.properties").read_text()).group(1)
        assert password not in printed and f"export MILLRACE_PROFILE='{broker.path}/client.properties'" in printed
        broker.run("produce", "posts", input="one\n")
        assert broker.run("consume", "posts").stdout == b"one\n"
        assert b"posts" in broker.run("topics", "list").stdout
        assert b"one" in broker.run("sql", "SELECT * FROM posts", "-b", f"localhost:{broker.port}").stdout
        broker.run("groups", "list")
        done = harness.run(["kcat", "-F", broker.path / "librdkafka.properties", "-C", "-t", "posts", "-e", "-q"])
        assert done.stdout == b"one\n", done
        broker.stop()


def test_bench_reads_both_client_files():
    with Secure() as secure:
        secure.first()
        for words in ((), ("--command-config", secure.path / "librdkafka.properties")):
            done = secure.run("bench", "both", "-n", 100, "--connections", 2, *words)
            assert b"consumed" in done.stdout and not done.stderr, done.stderr


def test_a_new_user_gets_only_the_rights_that_were_given():
    with Secure() as broker:
        broker.first()
        broker.run("produce", "posts", input="one\n")
        broker.run("users", "create", "ada", "--password-file", "-", input="hush-a\n")
        ada = for_user(broker.path / "client.properties", "ada", "hush-a")
        refused = harness.millrace("produce", "posts", "--command-config", ada, input="two\n", check=False)
        assert refused.returncode == 1 and b"authoriz" in refused.stderr.lower(), refused
        broker.run("acls", "add", "--allow-principal", "User:ada", "--producer", "--topic", "posts")
        harness.millrace("produce", "posts", "--command-config", ada, input="two\n")
        assert broker.run("consume", "posts").stdout == b"one\ntwo\n"
        wrong = for_user(broker.path / "client.properties", "eve", "hush-a")
        refused = harness.millrace("topics", "list", "--command-config", wrong, check=False)
        assert refused.returncode and b"Authentication failed" in refused.stderr, refused


def test_later_starts_change_nothing():
    with Secure() as broker:
        broker.first()
        broker.run("produce", "posts", input="one\n")
        made = contents(broker.path)
        harness.kill(broker.process)
        printed = broker.start()
        assert contents(broker.path) == made and "MILLRACE_PROFILE" not in printed, printed
        assert broker.run("consume", "posts").stdout == b"one\n"
        harness.run([*broker.command("--check-config")])
        broker.run("users", "create", "admin", "--password-file", "-", input="other\n")
        broker.stop()
        broker.start()
        assert broker.run("topics", "list", check=False).returncode  # the new password is kept
        assert b"admin" in broker.run("users", "list").stdout


def test_a_start_that_fails_can_be_repeated():
    with Secure() as broker, socket.create_server(("127.0.0.1", 0)) as other:
        taken = other.getsockname()[1]
        broker.start("--set", f"listeners=SASL_SSL://127.0.0.1:{taken}", wait=False)
        assert broker.process.wait(timeout=harness.WAIT_S) == 1, broker.log()
        assert (broker.path / "unfinished").exists() and not (broker.path / "client.properties").exists()
        broker.first()
        assert f"bootstrap.servers=localhost:{broker.port}\n" in (broker.path / "client.properties").read_text()
        broker.run("topics", "list")


def test_what_it_refuses():
    with Secure() as broker:
        def refuses(text, *words):
            done = harness.run(broker.command(*words), check=False)
            assert done.returncode == 2 and text in done.stderr.decode(), done
        refuses("has no configuration yet", "--check-config")
        assert not broker.path.exists()
        refuses("needs a listener with the protocol SASL_SSL", "--set",
                f"listeners=PLAINTEXT://127.0.0.1:{broker.port}")
        refuses("in place of 'server.properties'", "server.properties")
        for path in broker.path.iterdir():
            path.unlink()
        (broker.path / "letter.txt").write_text("dear")
        refuses("choose an empty directory")
        assert [path.name for path in broker.path.iterdir()] == ["letter.txt"]
        done = harness.millrace("serve", "--secure", broker.path.with_name("a,b"), check=False)
        assert done.returncode == 2 and b"must not contain a comma" in done.stderr, done
        done = harness.millrace("serve", "--secure", check=False)
        assert done.returncode == 2 and b"a directory is missing after '--secure'" in done.stderr, done


def replace_certificate(broker, days, authority="ca"):
    """Put another certificate in the place of the broker's."""
    key, request, names = (broker.path.parent / name for name in ("key", "request", "names"))
    names.write_text("subjectAltName=DNS:localhost,IP:127.0.0.1,IP:::1,DNS:" + socket.gethostname() + "\n")
    harness.run(["openssl", "req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
                 "/CN=Other", "-keyout", key, "-out", request])
    signer = ["-CA", broker.path / "ca.pem", "-CAkey", broker.path / "ca.key"] if authority else ["-signkey", key]
    done = harness.run(["openssl", "x509", "-req", "-in", request, *signer, "-days", str(days), "-extfile", names])
    (broker.path / "broker.pem").write_bytes(key.read_bytes() + done.stdout)


def test_the_certificate_is_renewed():
    with Secure() as broker:
        broker.first()
        broker.stop()
        replace_certificate(broker, 30)
        assert re.search("The old certificate: it expires in (29|30) days", broker.start()), broker.log()
        broker.run("topics", "list")
        assert "Other" not in str(broker.served_certificate())
        broker.stop()
        more = f"advertised.listeners=SASL_SSL://broker.example:{broker.port}"
        assert "The old certificate: it is not valid for broker.example" in broker.start("--set", more)
        assert ("DNS", "broker.example") in broker.served_certificate()["subjectAltName"]
        broker.stop()
        replace_certificate(broker, 30)
        (broker.path / "ca.key").rename(broker.path / "away")
        assert re.search(r"must be replaced: it expires in \d+ days. This failed: ca.key", broker.start()), broker.log()
        broker.run("topics", "list")
        broker.stop()
        replace_certificate(broker, 30, authority=None)  # a certificate from elsewhere stays
        own = (broker.path / "broker.pem").read_bytes()
        broker.start()
        assert (broker.path / "broker.pem").read_bytes() == own


@harness.unsanitized
def test_wrong_clocks_leave_no_useless_certificate():
    preload.need()
    with Secure() as broker:
        clock = preload.Shim(broker.path.parent, 0, "EIO")
        broker.env = clock.env
        clock.set_wall(100 - int(time.time()))
        done = harness.run(broker.command(), env=clock.env, check=False)
        assert done.returncode and b"the system's clock is not set" in done.stderr, done
        clock.set_wall(0)
        broker.first()
        broker.stop()
        clock.set_wall(100 - int(time.time()))
        assert "is new" not in broker.start()
        broker.stop()
        clock.set_wall(5 * 365 * 86400)
        assert "The old certificate: it has expired" in broker.start()
        broker.stop()
        clock.set_wall(0)
        assert "The old certificate: it is not valid yet" in broker.start()
        broker.run("topics", "list")


@jvm.long_only
def test_kafkas_tools():
    words = [*jvm.tool("TopicCommand"), "--bootstrap-server"]
    with Secure() as broker:
        broker.first()
        login = [f"localhost:{broker.port}", "--command-config", broker.path / "client.properties"]
        harness.run([*words, *login, "--create", "--topic", "posts"])
        assert b"posts" in harness.run([*words, *login, "--list"]).stdout
        acls = [*jvm.command("org.apache.kafka.tools.AclCommand"), "--bootstrap-server", *login]
        harness.run([*acls, "--add", "--allow-principal", "User:ada", "--producer", "--topic", "posts"])
        assert b"User:ada" in broker.run("acls", "list").stdout


if __name__ == "__main__":
    harness.main(globals())

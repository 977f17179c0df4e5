"""A plugin in a worker process reads neither the broker's data nor its secrets, but other files."""

import ctypes
import errno
import os
import pathlib
import shutil
import socket
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import certificates
import harness
import probe
import processors

BROKER = 4
CREATE_RULESET = 444    # the number of the system call on all architectures
# Executes its arguments with a seccomp filter under which that call fails with ENOSYS.
WITHOUT_LANDLOCK = f"""
import ctypes, os, struct, sys
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *one) for one in [
    (0x20, 0, 0, 0), (0x15, 0, 1, {CREATE_RULESET}), (6, 0, 0, 0x50000 | {errno.ENOSYS}), (6, 0, 0, 0x7fff0000)]))
prctl, zero = ctypes.CDLL(None).prctl, ctypes.c_long(0)
assert prctl(38, ctypes.c_long(1), zero, zero, zero) == 0
assert prctl(22, ctypes.c_long(2), struct.pack("HP", 4, ctypes.addressof(code))) == 0
os.execv(sys.argv[1], sys.argv[1:])
"""


def need_landlock() -> None:
    if ctypes.CDLL(None).syscall(CREATE_RULESET, None, ctypes.c_long(0), 1) < 1:
        raise harness.Skip("the kernel has no Landlock")


class Reader:
    """The plugin reading.c in a broker."""

    def __init__(self, directory, run) -> None:
        self.run, self.count = run, 0
        self.plugin = processors.build("reading.c", directory)
        run("topics", "create", "names")
        run("process", "load", self.plugin)

    def expect(self, result: int, *names) -> None:
        self.run("produce", "names", input="".join(f"{name}\n" for name in names))
        self.count += len(names)

        def read():
            rows = harness.json_lines(self.run("consume", "results", "--json").stdout)
            return len(rows) == self.count and rows[-len(names):]
        found = {row["key"]: int(row["value"]) for row in harness.wait_until(read, what="the results")}
        assert found == {str(name): result for name in names}, found


def reader_of(broker: harness.Broker) -> Reader:
    return Reader(broker.directory, lambda *words, **options: harness.millrace(*words, broker=broker, **options))


def files_in(data: pathlib.Path) -> list[pathlib.Path]:
    return [data / name for name in ("millrace.format", "meta.a", "wal/0000.wal")]


def test_data_configuration_and_keys() -> None:
    need_landlock()
    with certificates.Place() as place, place.broker() as broker:
        broker.stop()
        at = place.path
        for name in ("server.properties", "jaas.conf", "table", "tables/a", ".config/millrace/admin.properties"):
            (at / name).parent.mkdir(parents=True, exist_ok=True)
            (at / name).write_text("# text\n")
        os.link(at / "broker.pem", at / "hard")
        (at / "tables/soft").symlink_to(at / "broker.pem")
        (at / "soft.properties").symlink_to(at / "server.properties")
        broker.arguments = [place / "soft.properties"]
        broker.env = {"HOME": str(at), "EARLY": place / "broker.pem", "KAFKA_NUM_PARTITIONS": "1", "DB_PASSWORD": "a",
                      "KAFKA_SSL_KEY_PASSWORD": "b",
                      "KAFKA_OPTS": f"-Xmx1g -Djava.security.auth.login.config={at}/jaas.conf -ea"}
        reader = reader_of(broker.start())
        reader.expect(errno.EACCES, "early", *files_in(broker.data), f"/proc/self/root{at}/broker.pem", *(
            at / name for name in ("broker.pem", "ca.pem", "hard", "tables/soft", "tables/../server.properties",
                                   "soft.properties", "jaas.conf", ".config/millrace/admin.properties")))
        reader.expect(errno.EACCES, *(f"/proc/{broker.pid}/{name}" for name in (
            "cmdline", "environ", "mem", f"task/{broker.pid}/cmdline", f"root{at}/broker.pem")))
        reader.expect(errno.ENOENT, "$KAFKA_SSL_KEY_PASSWORD", "$KAFKA_OPTS")
        (at / "tables/b").write_text("new\n")
        reader.expect(0, at, at / "table", at / "tables/a", at / "tables/b", __file__, "/dev/urandom",
                      "/proc/cpuinfo", "/proc/self/maps", "$DB_PASSWORD", "$KAFKA_NUM_PARTITIONS")

        os.replace(place.issue("renewed", "/CN=broker"), at / "broker.pem")
        reader.expect(errno.EACCES, at / "broker.pem")
        assert "Landlock" not in broker.log_text()


def test_a_keystore_that_is_set_at_run_time() -> None:
    need_landlock()
    with certificates.Place() as place, place.broker() as broker:
        second = shutil.copy(place / "broker.pem", place / "second.pem")
        reader = reader_of(broker)
        reader.expect(0, second)
        with socket.create_connection((broker.host, broker.port), timeout=harness.AT_ONCE_S) as connection:
            answer = probe.ask(connection, "IncrementalAlterConfigs", 1, {"Resources": [
                {"ResourceType": BROKER, "ResourceName": "1", "Configs": [
                    {"Name": "listener.name.ssl.ssl.keystore.location", "ConfigOperation": 0, "Value": second}]}]})
        assert answer["Responses"][0]["ErrorCode"] == 0, answer
        reader.run("process", "load", reader.plugin, "--replace")
        reader.expect(errno.EACCES, second, place / "broker.pem")
        broker.restart()
        reader.expect(errno.EACCES, second, place / "broker.pem")


def test_a_secure_directory() -> None:
    need_landlock()
    with harness.Broker(start=False) as unused:
        directory, log_path = unused.directory / "secure", unused.log_path
        env = {"MILLRACE_PROFILE": str(directory / "client.properties"),
               "MILLRACE_SOCKET": str(directory / "data" / "control.sock")}
        reader = None
        for words in (["--secure", directory, "--set", f"listeners=SASL_SSL://localhost:{unused.port}"],
                      [directory / "broker.properties"]):
            with open(log_path, "wb") as log:
                process = harness.spawn([harness.MILLRACE, "serve", *words], stdout=log, stderr=log, env={})
            harness.wait_until(lambda: "Server started" in log_path.read_text()
                               and not (directory / "unfinished").exists(), what="the start")
            reader = reader or Reader(unused.directory,
                                      lambda *words, **more: harness.millrace(*words, env=env, **more))
            reader.expect(errno.EACCES, *files_in(directory / "data"), *(directory / name for name in (
                "ca.key", "broker.pem", "broker.properties", "client.properties", "librdkafka.properties")))
            harness.kill(process)


def test_without_landlock_the_log_says_so() -> None:
    with harness.Broker(wrapper=[sys.executable, "-c", WITHOUT_LANDLOCK]) as broker:
        reader_of(broker).expect(0, f"/proc/{broker.pid}/cmdline")
        assert "processor 'reading' runs without Landlock (the kernel lacks it)" in broker.log_text()


if __name__ == "__main__":
    harness.main(globals())

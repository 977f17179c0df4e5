#!/usr/bin/env python3
"""Daily work with records on the command line: ranges, several topics, keys, formats, client files."""

import asyncio
import json
import pathlib
import ssl
import sys
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness

START_MS = 1700000000000  # 2023-11-14T22:13:20Z


def call(*words, **options):
    return harness.millrace(*words, broker=harness.shared_broker(), **options)


def text(*words, **options):
    return call(*words, **options).stdout.decode()


def topic(partitions=1, seconds=0):
    """A new topic; in each partition, record N has the value N and is N seconds after START_MS."""
    name = harness.unique("topic")
    call("topics", "create", name, "-p", str(partitions))
    lines = [json.dumps({"key": f"k{n}", "value": str(n), "partition": partition, "timestamp": START_MS + n * 1000})
             for n in range(seconds) for partition in range(partitions)]
    if lines:
        call("produce", name, "-J", "-q", input="\n".join(lines))
    return name


# ---- ranges and several topics -----------------------------------------------------------------

def test_where_to_stop():
    name = topic(2, 10)
    cases = {"latest": 10, "end": 10, "0": 0, "3": 3, "99": 10, "2023-11-14T22:13:24Z": 4, "@1700000004001": 5,
             "2023-11-15T00:13:24+02:00": 4, "2001-01-01": 0, "2999-01-01": 10, "-1h": 10}
    for where, count in cases.items():
        got = sorted(map(int, text("consume", name, "--to", where).split()))
        assert got == sorted([*range(count)] * 2), f"--to {where}: {got}"


def test_ranges_join_without_a_gap():
    name = topic(1, 10)
    for middle in ["0", "4", "10", "@1700000003500", "2023-11-14T22:13:25Z"]:
        first, second = text("consume", name, "--to", middle), text("consume", name, "--from", middle)
        assert (first + second).split() == [str(n) for n in range(10)], f"{middle}: {first!r} {second!r}"
    assert text("consume", name, "--from", "3", "--to", "5").split() == ["3", "4"]
    assert text("consume", name, "--from", "-2", "--to", "5").split() == ["3", "4"]
    assert text("consume", name, "--from", "5", "--to", "@1700000002000") == ""


def test_an_end_in_a_partition_that_goes_on():
    """Records after the end are fetched with those before it; they must not be printed."""
    name = topic(1, 3000)
    assert text("consume", name, "--to", "2999", "--count-only").split()[0] == "2999"
    assert text("consume", name, "--from", "1000", "--to", "1001", "-n", "5") == "1000\n"


def test_several_topics():
    first, second = topic(2, 5), topic(1, 7)
    got = text("consume", first, second, first, "-F", "%t %p %v\\n").splitlines()
    wanted = [f"{first} {partition} {n}" for partition in range(2) for n in range(5)]
    assert sorted(got) == sorted(wanted + [f"{second} 0 {n}" for n in range(7)]), got
    rows = harness.json_lines(call("consume", first, second, "--to", "2", "--json").stdout)
    assert sorted((row["topic"], row["value"]) for row in rows) == sorted(
        [(first, "0"), (first, "1")] * 2 + [(second, "0"), (second, "1")]), rows
    assert text("consume", first, second, "--count-only") == f"{first} 10 30\n{second} 7 21\n"
    assert text("consume", first, "--count-only") == "10 30\n"
    assert len(text("consume", first, second, "-n", "11").split()) == 11
    missing = harness.unique("missing")
    done = call("consume", first, missing, check=False)
    assert done.returncode == 1 and f"no topic '{missing}'".encode() in done.stderr and not done.stdout, done


def test_a_group_reads_several_topics():
    first, second, group = topic(2, 5), topic(1, 7), harness.unique("group")
    words = ["consume", first, second, "-g", group, "--from", "beginning", "-F", "%t %v\\n"]
    got = text(*words).splitlines()
    assert sorted(got) == sorted([f"{first} {n}" for n in range(5)] * 2 + [f"{second} {n}" for n in range(7)]), got
    assert text(*words) == ""


# ---- keys and formats --------------------------------------------------------------------------

def test_one_key_for_all():
    name = topic(5)
    call("produce", name, "-q", "--key", "a:b", input="x:1\n\ny\n")
    rows = harness.json_lines(call("consume", name, "--json").stdout)
    assert [(row["key"], row["value"]) for row in rows] == [("a:b", "x:1"), ("a:b", ""), ("a:b", "y")], rows
    assert len({row["partition"] for row in rows}) == 1, rows
    call("produce", name, "-q", "-k", "", "-Z", input="null key\n")
    assert sorted(text("consume", name, "-F", "%K ").split()) == ["-1", "3", "3", "3"]


def test_hexadecimal_and_times():
    name = topic(1, 1)
    got = text("consume", name, "-F", "%k{hex} %v{hex} %T{utc} %T{local}\\n", env={"TZ": "ABC-2"})
    assert got == "6b30 30 2023-11-14T22:13:20.000Z 2023-11-15T00:13:20.000+02:00\n", got


# ---- client files ------------------------------------------------------------------------------

def client(*words, directory, config=None, **options):
    """A command without -b, which finds profiles in `directory`."""
    env = {"XDG_CONFIG_HOME": str(directory), "MILLRACE_PROFILE": None, **options.pop("env", {})}
    return harness.millrace(*words, *(["--command-config", config] if config else []), env=env, **options)


def test_a_profile_names_the_cluster():
    name = topic(1, 3)
    with tempfile.TemporaryDirectory() as directory:
        path = pathlib.Path(directory, "millrace", "test.properties")
        path.parent.mkdir()
        servers = harness.shared_broker().bootstrap
        path.write_bytes(f"\ufeff# a file\r\nbootstrap.servers: \\\r\n  {servers}\r\n".encode())
        for words, env in [(["--profile", "test"], {}), ([], {"MILLRACE_PROFILE": "test"}),
                           (["--command-config", path], {"MILLRACE_PROFILE": "other"})]:
            done = client("consume", name, *words, directory=directory, env=env)
            assert done.stdout == b"0\n1\n2\n" and done.stderr == b"", done
        for words in [["--profile", "other"], ["--profile", "../test"], ["--command-config", directory],
                      ["--profile", "test", "--command-config", path]]:
            done = client("topics", "list", *words, directory=directory, check=False)
            assert done.returncode == 2 and len(done.stderr.splitlines()) == 1, done
        unused = harness.free_port()
        done = client("topics", "list", "--profile", "test", "-b", f"127.0.0.1:{unused}", "--timeout", "1",
                      directory=directory, check=False)
        assert done.returncode == 3 and str(unused).encode() in done.stderr, done


def test_what_a_client_file_can_set():
    name = topic()
    with tempfile.TemporaryDirectory() as directory:
        path = pathlib.Path(directory, "client.properties")

        def produce(text, *words, check=True):
            path.write_text(f"bootstrap.servers={harness.shared_broker().bootstrap}\n{text}")
            return client("produce", name, *words, directory=directory, config=path, input="x", check=check)
        done = produce("key.serializer=a.B\ncompression.type=lz4\ngroup.id=g\n", "-q")
        assert done.stderr.endswith(b"no effect here: group.id, key.serializer\n"), done
        done = produce("\nacks=some", check=False)
        assert done.returncode == 2 and b"client.properties: line 3: " in done.stderr, done
        # The file has priority over the presets, options over the file, and -X over all.
        assert produce("compression.type=rar", check=False).returncode == 2
        assert produce("compression.type=gzip\nacks=1", "-i", "-q", check=False).returncode == 2
        produce("compression.type=gzip\nacks=1", "-i", "-q", "-X", "acks=all")
        produce("acks=1", "-i", "-q", "-a", "all")
        path.chmod(0o644)
        done = produce("ssl.key.password=secret", "-q")
        assert b"chmod 600" in done.stderr and b"secret" not in done.stderr, done
        path.chmod(0o600)
        assert produce("ssl.key.password=secret", "-q").stderr == b""


class Login:
    """A server with TLS that wants a client certificate and a login with SASL PLAIN, then passes all to a broker."""

    def __init__(self, certificate, port, target):
        self.logins = []
        self._target = target
        self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._tls.load_cert_chain(certificate)
        self._tls.load_verify_locations(certificate)
        self._tls.verify_mode = ssl.CERT_REQUIRED
        ready = threading.Event()
        threading.Thread(target=lambda: asyncio.run(self._serve(port, ready)), daemon=True).start()
        assert ready.wait(harness.WAIT_S)

    async def _serve(self, port, ready):
        async with await asyncio.start_server(self._connection, "127.0.0.1", port, ssl=self._tls) as server:
            ready.set()
            await server.serve_forever()

    async def _frame(self, reader):
        size = await reader.readexactly(4)
        return size + await reader.readexactly(int.from_bytes(size, "big"))

    async def _answer(self, reader, writer, body):
        """Read a request, and send `body` with its correlation id."""
        request = await self._frame(reader)
        writer.write((4 + len(body)).to_bytes(4, "big") + request[8:12] + body)
        return request

    async def _connection(self, reader, writer):
        broker_reader, broker_writer = await asyncio.open_connection("127.0.0.1", self._target)
        try:
            broker_writer.write(await self._frame(reader))  # ApiVersions
            writer.write(await self._frame(broker_reader))
            handshake = await self._answer(reader, writer, bytes(6))  # no error, no other mechanisms
            if b"SCRAM" in handshake:
                reason = b"invalid credentials with SASL mechanism SCRAM-SHA-256"
                await self._answer(reader, writer, b"\0\x3a\0" + bytes([len(reason)]) + reason + bytes(12))
                return
            login = await self._answer(reader, writer, b"\0\0\xff\xff" + bytes(12))
            self.logins.append(login)
            await asyncio.gather(self._copy(reader, broker_writer), self._copy(broker_reader, writer))
        except (OSError, asyncio.IncompleteReadError):
            pass
        finally:
            writer.close()
            broker_writer.close()

    async def _copy(self, reader, writer):
        while data := await reader.read(1 << 16):
            writer.write(data)
            await writer.drain()
        writer.close()


def test_a_login_as_java_clients_write_it():
    port = harness.free_port()
    with tempfile.TemporaryDirectory() as directory, \
            harness.Broker({"advertised.listeners": f"PLAINTEXT://127.0.0.1:{port}"}) as broker:
        pem, path = pathlib.Path(directory, "both.pem"), pathlib.Path(directory, "client.properties")
        harness.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=test", "-addext",
                     "subjectAltName=IP:127.0.0.1", "-keyout", f"{pem}.key", "-out", pem])
        with open(pem, "a") as file:
            file.write(pathlib.Path(f"{pem}.key").read_text())
        login = Login(pem, port, broker.port)
        path.touch(0o600)
        path.write_text(f"""\
bootstrap.servers=127.0.0.1:{port}
security.protocol=SASL_SSL
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\
    username="alice" password="se;cr\\\\"et";
ssl.truststore.location={pem}
ssl.truststore.type=PEM
ssl.keystore.location={pem}
""")
        assert client("topics", "create", "t", directory=directory, config=path).stderr == b""
        client("produce", "t", "-q", directory=directory, config=path, input="hello")
        assert client("consume", "t", directory=directory, config=path).stdout == b"hello\n"
        done = client("topics", "list", "-X", "sasl.mechanism=SCRAM-SHA-256", "--timeout", "600", directory=directory,
                      config=path, check=False)  # ends at once
        assert done.returncode == 1 and b"invalid credentials" in done.stderr, done
        version = harness.run(["pkg-config", "--modversion", "rdkafka"]).stdout.decode().split(".")
        if [*map(int, version)] < [2, 6, 1]:
            assert b"librdkafka before 2.6.1 cannot log in to Kafka 4 with SCRAM" in done.stderr, done
            assert b"LD_LIBRARY_PATH" in done.stderr, done
        assert login.logins and all(one.endswith(b'\0alice\0se;cr"et') for one in login.logins), login.logins


harness.main(globals())

"""tls.py - listeners with TLS: certificates of the broker and of clients, mistakes of clients, a new certificate.

Clients: `millrace` with librdkafka, raw sockets with Python's ssl, and with KAFKA_LIBS Kafka's Java tools.
"""

import contextlib
import itertools
import pathlib
import random
import select
import shutil
import socket
import ssl
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import jvm
import messages
from certificates import Place

APIS = messages.Apis()
LINES_SIZE = 10_000_000


def connect(broker, context):
    connection = socket.create_connection(("127.0.0.1", broker.tls), timeout=harness.AT_ONCE_S)
    return context.wrap_socket(connection, server_hostname="127.0.0.1")


def ask(connection, api, version, **body):
    connection.sendall(APIS.request(api, version, body))
    size = int.from_bytes(harness.receive_exactly(connection, 4), "big")
    return APIS.answer(api, version, harness.receive_exactly(connection, size))


def is_served(broker, context):
    """Return whether a client gets an answer, or the reason why not."""
    try:
        with connect(broker, context) as connection:
            return ask(connection, "ApiVersions", 0)["ErrorCode"] == 0
    except OSError as problem:
        return str(problem)


def client(broker, place, *words, options=(), **more):
    words = [*words, "-b", f"127.0.0.1:{broker.tls}", "-X", "security.protocol=ssl", "-X",
             f"ssl.ca.location={place / 'ca.pem'}"]
    for option in options:
        words += ["-X", option]
    return harness.millrace(*words, **more)


def logged(broker, text):
    return harness.wait_until(lambda: text in broker.log_text(), what=f"'{text}' in the log")


# ---- records -------------------------------------------------------------------------------------

def lines_of_many_sizes():
    """About 10 MB of text, in lines of 0 to 900,000 characters."""
    choice, lines, total = random.Random(harness.seed()), [], 0
    while total < LINES_SIZE:
        size = choice.choice((0, 1, 100, 4096, 16383, 16384, 16385, 70000, 900000))
        lines.append((b"%d " % len(lines) + choice.randbytes(1 + size // 100).hex().encode() * 50)[:size])
        total += size + 1
    return b"\n".join(lines) + b"\n"


def test_records_come_back():
    data = lines_of_many_sizes()
    with Place() as place, place.broker() as broker:
        client(broker, place, "produce", "t", "-q", input=data)
        assert client(broker, place, "consume", "t").stdout == data
        assert harness.millrace("consume", "t", broker=broker).stdout == data  # and without TLS


def test_a_client_that_reads_late():
    """Send many requests without reading, until the broker stops to read; then read all answers."""
    count = 20000
    with Place() as place, place.broker(socket_send_buffer_bytes=1 << 16) as broker, \
            connect(broker, place.context()) as connection:
        requests = b"".join(APIS.request("ApiVersions", 0, {}, correlation_id=at, client_id="c" * 1000)
                            for at in range(count))
        sent, answers, stalled = 0, bytearray(), False
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        connection.setblocking(False)
        while sent < len(requests) or len(answers) < size_of(answers, count):
            try:
                sent += connection.send(requests[sent:sent + 100_000]) if sent < len(requests) else 0
                if sent < len(requests):
                    continue
            except ssl.SSLWantWriteError:
                if not stalled:
                    stalled = not select.select([], [connection], [], 0.5)[1]
                    if not stalled:
                        continue
                    fill_input(broker, place)
            try:
                piece = connection.recv(1 << 16)
                assert piece, f"closed after {len(answers)} bytes of answers"
                answers += piece
            except ssl.SSLWantReadError:
                time.sleep(0.001)
        assert stalled, "the requests were too few to fill all buffers"
        size = size_of(answers, 1)
        ids = [int.from_bytes(answers[at + 4:at + 8], "big") for at in range(0, len(answers), size)]
        assert ids == list(range(count)), ids[:10]


def fill_input(broker, place):
    """Send so much at once that it takes all of the memory in which the broker receives."""
    one = APIS.request("ApiVersions", 0, {}, client_id="d" * 32000)
    with connect(broker, place.context()) as connection:
        connection.sendall(one * 10)
        for _ in range(10):
            harness.receive_exactly(connection, int.from_bytes(harness.receive_exactly(connection, 4), "big"))


def size_of(answers, count):
    """Return the bytes of `count` answers; all have the same size."""
    return (4 + int.from_bytes(answers[:4], "big")) * count if len(answers) >= 4 else 1


class Pieces:
    """A connection that sends the bytes of its TLS records in pieces of any size."""

    def __init__(self, broker, context, shake=True):
        self.socket = socket.create_connection(("127.0.0.1", broker.tls), timeout=harness.AT_ONCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.received, self.to_send = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.session = context.wrap_bio(self.received, self.to_send, server_hostname="127.0.0.1")
        if shake:
            self.call(self.session.do_handshake)
        self.left = b""

    def call(self, function, *arguments):
        """Call a function of the session until it has the input that it needs."""
        while True:
            try:
                return function(*arguments)
            except ssl.SSLWantReadError:
                self.socket.sendall(self.to_send.read())
                self.received.write(self.socket.recv(1 << 16))
            finally:
                self.socket.sendall(self.to_send.read())

    def write(self, data, record_size):
        for at in range(0, len(data), record_size):
            self.session.write(data[at:at + record_size])
        self.left += self.to_send.read()

    def send(self, size):
        self.socket.sendall(self.left[:size])
        self.left = self.left[size:]

    def answer(self, size):
        data = b""
        while len(data) < size:
            data += self.call(self.session.read, size - len(data))
        return data


def test_records_in_pieces():
    """The broker reads several connections in turns, each time a part of a record or several records."""
    choice = random.Random(harness.seed())
    with Place() as place, place.broker() as broker:
        clients = [Pieces(broker, place.context()) for _ in range(4)]
        for _ in range(60):
            sizes = [choice.choice((1, 100, 5000, 30000)) for _ in clients]
            for each, size in zip(clients, sizes):
                count = 1 + 40000 // size if size > 1 else 3
                each.ids = [choice.randrange(1 << 31) for _ in range(count)]
                each.write(b"".join(APIS.request("ApiVersions", 0, {}, correlation_id=one, client_id="c" * size)
                                    for one in each.ids), choice.choice((7 + size // 3, 1017, 16384)))
            while any(each.left for each in clients):
                choice.choice(clients).send(choice.choice((1, 5, 6, 21, 1000, 16000, 33000, 100000)))
            for each in clients:
                for one in each.ids:
                    size = int.from_bytes(each.answer(4), "big")
                    assert int.from_bytes(each.answer(size)[:4], "big") == one


def broker_with_login(place):
    jaas = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_ada="secret";'
    return place.broker(**{"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SASL_SSL",
                           "sasl.enabled.mechanisms": "PLAIN", "listener.name.ssl.plain.sasl.jaas.config": jaas})


def test_memory_before_the_login():
    """Each client has a long first message, an unread response, an unfinished request and an unfinished record."""
    count = 300
    with Place() as place, broker_with_login(place) as broker:
        context = place.context()
        context.set_alpn_protocols(["a" * 199] * 58)
        assert is_served(broker, context) is True
        before, clients = broker.status_kib("VmRSS"), []
        for _ in range(count):
            each = Pieces(broker, context)
            each.write(APIS.request("ApiVersions", 0, {}) + (32764).to_bytes(4, "big") + bytes(32000), 16384)
            each.write(bytes(16384), 16384)
            each.send(len(each.left) - 1)
            clients.append(each)
        assert is_served(broker, context) is True
        grown = broker.status_kib("VmRSS") - before
        print(f"# {grown / count:.0f} KiB for each client")
        assert harness.is_sanitized() or grown < count * 128, f"{grown} KiB for {count} clients"
        for each in clients:
            each.socket.close()


def test_a_login_with_records_in_pieces():
    """The broker waits for the rest of a record without using the processor, and loses no byte at the login."""
    with Place() as place, broker_with_login(place) as broker:
        for password, record_size in (("secret", 16384), ("secret", 30), ("wrong", 16384)):
            each = Pieces(broker, place.context())
            each.write(APIS.request("SaslHandshake", 1, {"Mechanism": "PLAIN"}) +
                       APIS.request("SaslAuthenticate", 1, {"AuthBytes": "\0ada\0" + password}) +
                       APIS.request("ApiVersions", 0, {}, client_id="c" * 5000), record_size)
            for size in (3, 10):  # a part of the header, and of the body
                each.send(size)
                broker.wait_idle()
            each.send(len(each.left))
            expected = [("SaslHandshake", 1, 0), ("SaslAuthenticate", 1, 0 if password == "secret" else 58)]
            for api, version, code in expected + [("ApiVersions", 0, 0)] * (password == "secret"):
                response = APIS.answer(api, version, each.answer(int.from_bytes(each.answer(4), "big")))
                assert response["ErrorCode"] == code, (api, response)
            each.socket.close()


@jvm.long_only
def test_java_client():
    with Place() as place, place.broker(ssl_client_auth="required") as broker:
        pathlib.Path(place / "client.properties").write_text(
            f"security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={place / 'ca.pem'}\n"
            f"ssl.keystore.type=PEM\nssl.keystore.location={place / 'alice.pem'}\n")
        place.issue("alice", "/CN=alice")
        address = ["--bootstrap-server", f"127.0.0.1:{broker.tls}"]
        lines = b"".join(b"%d\n" % at * 20 for at in range(50000))
        harness.run(jvm.tool("ConsoleProducer", *address, "--topic", "t", "--command-config",
                             place / "client.properties"), input=lines)
        ended = harness.run(jvm.tool("consumer.ConsoleConsumer", *address, "--topic", "t", "--from-beginning",
                                     "--max-messages", str(50000 * 20), "--command-config",
                                     place / "client.properties"))
        assert ended.stdout == lines


# ---- certificates of clients ---------------------------------------------------------------------

def test_client_certificates():
    with Place() as place:
        alice, mallory = place.issue("alice", "/CN=alice"), place.issue("mallory", "/CN=mallory", "other")
        with place.broker(ssl_client_auth="required",
                          ssl_principal_mapping_rules="RULE:^CN=(alice|bob)$/$1/") as broker:
            assert is_served(broker, place.context(alice)) is True
            assert is_served(broker, place.context()) is not True
            logged(broker, "peer did not return a certificate (the client has no certificate")
            assert is_served(broker, place.context(mallory)) is not True
            logged(broker, "the certificate of the client is refused: unable to get")
            assert is_served(broker, place.context(place.issue("carol", "/CN=carol"))) is not True
            logged(broker, "no rule of ssl.principal.mapping.rules matches")
            client(broker, place, "topics", "list",
                   options=[f"ssl.certificate.location={alice}", f"ssl.key.location={alice}"])
        with place.broker(ssl_client_auth="requested") as broker:
            assert is_served(broker, place.context(alice)) is True
            assert is_served(broker, place.context()) is True
            assert is_served(broker, place.context(mallory)) is not True


def test_long_chains_of_certificates():
    """Each certificate has the size of one that a company issues with RSA-4096."""
    with Place() as place, place.broker(ssl_client_auth="required") as broker:
        chains = {count: place.issue_chain(f"of-{count}", count, 1800) for count in (8, 10)}
        for version, count in itertools.product((ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3), chains):
            context = place.context(chains[count])
            context.maximum_version = version
            assert (is_served(broker, context) is True) == (count == 8), (version, count)
        logged(broker, "the certificates of the client have more than 20480 bytes")


# ---- mistakes ------------------------------------------------------------------------------------

def keytool(*words):
    harness.run(["keytool", "-J-Xmx256m", "-storepass", "secret-store", "-noprompt", *words], timeout_s=harness.WAIT_S)


@jvm.long_only
def test_stores_of_java_clients():
    """A client command reads truststores and keystores that Java's keytool has made."""
    if not shutil.which("keytool"):
        raise harness.Skip("no keytool on this machine")
    with Place() as place, place.broker(ssl_client_auth="required") as broker:
        harness.run(["openssl", "pkcs12", "-export", "-in", place.issue("ada", "/CN=ada"), "-name", "ada", "-out",
                     place / "own.PKCS12", "-passout", "pass:secret-store"])
        keytool("-importkeystore", "-srckeystore", place / "own.PKCS12", "-srcstorepass", "secret-store",
                "-destkeystore", place / "own.JKS", "-deststoretype", "JKS")
        for kind in ("JKS", "PKCS12"):
            for name in ("other", "ca"):  # the broker's authority is not the first one
                keytool("-importcert", "-alias", name, "-file", place / f"{name}.pem", "-keystore",
                        place / f"trust.{kind}", "-storetype", kind)
            file = pathlib.Path(place / "client.properties")
            file.write_text(f"bootstrap.servers=127.0.0.1:{broker.tls}\nsecurity.protocol=SSL\n"
                            f"ssl.truststore.location={place / 'trust'}.{kind}\n"
                            "ssl.truststore.password=secret-store\n"
                            f"ssl.keystore.location={place / 'own'}.{kind}\nssl.keystore.password=secret-store\n")
            harness.millrace("produce", kind, "--command-config", file, input="one\n")
            done = harness.millrace("consume", kind, "--command-config", file)
            assert done.stdout == b"one\n", done


def test_mistakes_of_clients_are_explained():
    with Place() as place, place.broker() as broker:
        assert "certificate verify failed" in is_served(broker, place.context(authority="other"))
        logged(broker, "the client does not trust the listener's certificate")
        with socket.create_connection(("127.0.0.1", broker.tls), timeout=harness.AT_ONCE_S) as connection:
            connection.sendall(APIS.request("ApiVersions", 0, {}))
            assert closes(connection)
        logged(broker, "the client sent no TLS; set its security.protocol to SSL")
        with socket.create_connection(("127.0.0.1", broker.port), timeout=harness.AT_ONCE_S) as connection:
            try:
                place.context().wrap_socket(connection, server_hostname="127.0.0.1")
                raise AssertionError("a handshake without TLS")
            except OSError:
                pass
        logged(broker, "the peer speaks TLS, this listener does not")
        assert is_served(broker, place.context()) is True


def closes(connection):
    try:
        return connection.recv(1) == b""
    except ConnectionError:
        return True


def test_a_listener_needs_a_certificate():
    with Place() as place:
        for settings, text in (
                ({"ssl.keystore.location": ""}, "the listener needs a certificate: set ssl.keystore.location"),
                ({"ssl.keystore.location": place / "none.pem"}, "none.pem: No such file"),
                ({"ssl.keystore.location": place / "ca.pem"}, "there is no private key")):
            settings["listeners"] = f"SSL://127.0.0.1:{harness.free_port()}"
            with harness.Broker(settings, start=False) as broker:
                broker.start(wait=False)
                assert broker.process.wait(timeout=harness.WAIT_S) == 1
                assert text in broker.log_text(), broker.log_text()
                checked = harness.run([*broker.command(), "--check-config"], check=False)
                assert checked.returncode == 2 and text in checked.stderr.decode(), checked


# ---- a new certificate ---------------------------------------------------------------------------

def served_subject(broker, place):
    with connect(broker, place.context()) as connection:
        return dict(pair for part in connection.getpeercert()["subject"] for pair in part)["commonName"]


def configure(connection, key, value):
    answer = ask(connection, "IncrementalAlterConfigs", 1, Resources=[{
        "ResourceType": 4, "ResourceName": "1", "Configs": [{"Name": key, "ConfigOperation": 0, "Value": value}]}])
    return answer["Responses"][0]["ErrorMessage"]


def test_a_new_certificate_without_a_restart():
    with Place() as place, place.broker() as broker, connect(broker, place.context()) as old:
        assert served_subject(broker, place) == "broker"
        place.issue("broker", "/CN=second")
        assert served_subject(broker, place) == "broker"
        assert not configure(old, "ssl.keystore.location", place / "broker.pem")  # the same path reads the file again
        assert served_subject(broker, place) == "second"
        assert not configure(old, "listener.name.ssl.ssl.keystore.location", place.issue("third", "/CN=third"))
        assert served_subject(broker, place) == "third"
        pathlib.Path(place / "third.pem").write_text("damaged")
        assert "third.pem: neither PEM" in configure(old, "ssl.key.password", "hush-hush")
        assert "none.pem: No such file" in configure(
            old, "listener.name.ssl.ssl.keystore.location", place / "none.pem")
        assert not configure(old, "max.connections", "1000")  # this reads the file again, too
        logged(broker, "it keeps its certificate")
        assert served_subject(broker, place) == "third"
        place.issue("third", "/CN=fourth")
        assert not configure(old, "listener.name.ssl.ssl.key.password", "hush-hush")
        broker.restart()
        assert served_subject(broker, place) == "fourth"
        answer = ask(old := connect(broker, place.context()), "DescribeConfigs", 1, Resources=[
            {"ResourceType": 4, "ResourceName": "1", "ConfigurationKeys": None}], IncludeSynonyms=True)
        old.close()
        rows = {row["Name"]: row["Value"] for row in answer["Results"][0]["Configs"]}
        assert rows["listener.name.ssl.ssl.keystore.location"] == place / "third.pem"
        assert rows["listener.name.ssl.ssl.key.password"] is None
        assert "hush-hush" not in str(answer) and "hush-hush" not in broker.log_text()


# ---- handshakes ----------------------------------------------------------------------------------

def test_many_handshakes_beside_another_client():
    results = []

    def work(broker, context):
        for _ in range(50):
            results.append(is_served(broker, context))

    with Place() as place, place.broker() as broker:
        threads = [threading.Thread(target=work, args=(broker, place.context())) for _ in range(8)]
        for thread in threads:
            thread.start()
        answered = 0
        while any(thread.is_alive() for thread in threads):
            answered += bool(harness.api_versions(broker.host, broker.port))
        failures = [result for result in results if result is not True]
        assert len(results) == 400 and not failures, (len(results), failures[:3])
        assert answered > 10 or not harness.checks_speed(), answered


def in_records(hello, size):
    """Divide the message in one record among records of this size."""
    parts = [hello[at:at + size] for at in range(5, len(hello), size)]
    return b"".join(hello[:3] + len(part).to_bytes(2, "big") + part for part in parts)


def test_a_hello_in_pieces():
    """The first bytes arrive one at a time, and the broker has read each before the next is sent."""
    with Place() as place, place.broker(clock="manual") as broker:
        for version, size in itertools.product((ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3), (1, 3, 6, 100, 16384)):
            context = place.context()
            context.maximum_version = version
            each = Pieces(broker, context, shake=False)
            with contextlib.suppress(ssl.SSLWantReadError):
                each.session.do_handshake()
            each.left = in_records(each.to_send.read(), size)
            for _ in range(30):
                each.send(1)
                broker.pass_time(0)
            while each.left:
                each.send(1)
            each.call(each.session.do_handshake)
            each.write(APIS.request("ApiVersions", 0, {}, correlation_id=7), 16384)
            each.send(len(each.left))
            assert each.answer(8)[4:] == (7).to_bytes(4, "big"), (version, size)
            each.socket.close()


def test_an_unfinished_handshake_is_closed():
    with Place() as place, place.broker(connections_first_request_max_ms=300, clock="manual") as broker:
        for start in (b"", b"\x16\x03\x01\x00\x64\x01\x00\x00\x60\x03\x03"):
            with socket.create_connection(("127.0.0.1", broker.tls), timeout=harness.AT_ONCE_S) as connection:
                connection.sendall(start)
                broker.pass_time(2000)
                assert closes(connection)
        with socket.create_connection(("127.0.0.1", broker.tls), timeout=harness.AT_ONCE_S) as connection:
            connection.sendall(b"\x16\x03\x01\x40\x00\x01\x00\xff\xff\x03\x03")  # a message of 65,535 bytes
            assert closes(connection)
        logged(broker, "the first message of the client has more than 12288 bytes")
        assert is_served(broker, place.context()) is True


def test_stalled_handshakes_leave_room_for_others():
    hello = b"\x16\x03\x01\x0f\x00\x01\x00\x0e\xfc\x03\x03" + bytes(3000)  # a part of a message
    with Place() as place, place.broker() as broker:
        assert is_served(broker, place.context()) is True
        before, stalled = broker.status_kib("VmRSS"), []
        for _ in range(600):
            stalled.append(socket.create_connection(("127.0.0.1", broker.tls), timeout=harness.AT_ONCE_S))
            stalled[-1].sendall(hello)
        assert is_served(broker, place.context()) is True
        assert broker.alive()
        if not harness.is_sanitized():
            # 256 clients may have begun a handshake. libc can keep the memory of those that were ended for others.
            grown = broker.status_kib("VmRSS") - before
            print(f"# {grown} KiB for {len(stalled)} clients")
            assert grown < 256 * 128, f"{grown} KiB for {len(stalled)} clients"
        for connection in stalled:
            connection.close()


if __name__ == "__main__":
    harness.main(globals())

"""login.py - clients log in with SASL: librdkafka by kcat, and Kafka's own tools where their jars are.

Debian's librdkafka 2.0 repeats its nonce in SCRAM, which Kafka 4 refuses.
"""

import pathlib
import socket
import struct
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import jvm
from certificates import Place
from logins import LIST, MECHANISMS, PLAIN, REFUSED, assert_renewed, create, kcat, properties, start

METADATA = 3


def is_let_in(broker, mechanism, user, password):
    done = kcat(broker, mechanism, user, password, *LIST, check=False, until=REFUSED)
    assert (done.returncode == 0) == (b"broker 1 at" in done.stdout), done
    assert done.returncode == 0 or b"SASL authentication error: Authentication failed" in done.stderr, done
    return done.returncode == 0


def test_every_mechanism():
    with start() as broker:
        for mechanism in MECHANISMS:
            for user, password in (("ada", "hush-a"), ("bob", "hush-b")):
                assert is_let_in(broker, mechanism, user, password), (mechanism, user)
                assert f"logged in as User:{user} ({mechanism})" in broker.log_text()
            assert not is_let_in(broker, mechanism, "ada", "hush-b"), mechanism
            assert not is_let_in(broker, mechanism, "eve", "hush-b"), mechanism
        kcat(broker, "SCRAM-SHA-512", "bob", "hush-b", "-P", "-t", "posts", input=b"one\ntwo\n")
        done = kcat(broker, "PLAIN", "ada", "hush-a", "-C", "-t", "posts", "-e", "-q")
        assert done.stdout == b"one\ntwo\n", done
        assert "hush" not in broker.log_text()


def test_login_over_tls():
    port, secure = harness.free_port(), harness.free_port()
    with Place() as place, harness.Broker({
            "listeners": f"PLAINTEXT://127.0.0.1:{port},SASL_SSL://127.0.0.1:{secure}",
            "ssl.keystore.location": place / "broker.pem", "sasl.enabled.mechanisms": "PLAIN",
            "listener.name.sasl_ssl.plain.sasl.jaas.config": f'{PLAIN} required user_ada="hush-a";'},
            port=port) as broker:
        listener = {"port": secure, "ca": place / "ca.pem"}
        account = (broker, "PLAIN", "ada")
        kcat(*account, "hush-a", "-P", "-t", "posts", protocol="SASL_SSL", **listener, input=b"one\n")
        done = kcat(*account, "hush-a", "-C", "-t", "posts", "-e", "-q", protocol="SASL_SSL", **listener)
        assert done.stdout == b"one\n", done
        for protocol, password in (("SASL_SSL", "wrong"), ("SSL", "hush-a"), ("SASL_PLAINTEXT", "hush-a")):
            done = kcat(*account, password, *LIST, protocol=protocol, **listener, check=False, until=b"|FAIL|")
            assert done.returncode and b"broker 1 at" not in done.stdout, (protocol, done)
        harness.wait_until(lambda: "a request before the login" in broker.log_text(), what="a line in the log")
        assert "clear text" not in broker.log_text()


def test_a_request_before_the_login_closes():
    with start() as broker, socket.create_connection((broker.host, broker.port), timeout=harness.AT_ONCE_S) as client:
        client.sendall(struct.pack(">ihhihi", 14, METADATA, 1, 7, -1, 0))
        assert client.recv(1) == b""
        assert "a request before the login" in broker.log_text()


def test_users_survive_a_kill():
    with start() as broker:
        create(broker, "cem", "hush-c")
        broker.kill9()
        broker.start()
        assert is_let_in(broker, "SCRAM-SHA-512", "cem", "hush-c")
        listed = harness.millrace("users", "list", "--socket", broker.socket).stdout.decode()
        assert [line.split()[:2] for line in listed.splitlines()[1:]] == [
            ["bob", "SCRAM-SHA-256"], ["bob", "SCRAM-SHA-512"], ["cem", "SCRAM-SHA-512"]], listed
        create(broker, "cem", "other")
        assert not is_let_in(broker, "SCRAM-SHA-512", "cem", "hush-c")
        harness.millrace("users", "delete", "cem", "--socket", broker.socket)
        assert not is_let_in(broker, "SCRAM-SHA-512", "cem", "other")


def test_wrong_use_of_the_commands():
    with start() as broker:
        for words, said in (([""], b"Username must not be empty"), (["x" * 256], b"at most 255 bytes"),
                            (["x", "--iterations", "4095"], b"4096"),
                            (["x", "--mechanism", "PLAIN"], b"SCRAM-SHA-512")):
            done = create(broker, words[0], "p", *words[1:], check=False)
            assert done.returncode in (1, 2) and said in done.stderr, done
        done = create(broker, "x", "", check=False)
        assert done.returncode == 2 and b"the first line is empty" in done.stderr, done
        done = harness.millrace("users", "delete", "x", "--socket", broker.socket, check=False)
        assert done.returncode == 1 and b"there is no user 'x'" in done.stderr, done


# ---- Kafka's own clients ------------------------------------------------------------------------

@jvm.long_only
def test_java_client():
    words = jvm.tool("TopicCommand", "--list")
    with start() as broker:
        for mechanism in MECHANISMS:
            path = properties(broker, mechanism, "bob", "hush-b")
            harness.run([*words, "--bootstrap-server", broker.bootstrap, "--command-config", path])
        path = properties(broker, "SCRAM-SHA-512", "bob", "hush-a")
        done = harness.run([*words, "--bootstrap-server", broker.bootstrap, "--command-config", path], check=False)
        assert b"invalid credentials with SASL mechanism SCRAM-SHA-512" in done.stdout, done


@jvm.long_only
def test_users_by_kafka_configs():
    words = jvm.command("kafka.admin.ConfigCommand")
    with start() as broker:
        words += ["--bootstrap-server", broker.bootstrap, "--command-config",
                  properties(broker, "PLAIN", "ada", "hush-a"), "--entity-type", "users", "--entity-name", "dan"]
        harness.run([*words, "--alter", "--add-config", "SCRAM-SHA-256=[iterations=8192,password=hush-d]"])
        assert is_let_in(broker, "SCRAM-SHA-256", "dan", "hush-d")
        listed = harness.millrace("users", "list", "--socket", broker.socket).stdout
        assert b"dan   SCRAM-SHA-256        8192" in listed, listed
        harness.run([*words, "--alter", "--delete-config", "SCRAM-SHA-256"])
        assert not is_let_in(broker, "SCRAM-SHA-256", "dan", "hush-d")


@jvm.long_only
def test_a_java_client_logs_in_again():
    """With a session of 2 s the producer logs in again on the same connection, and loses no record."""
    words = jvm.tool("ProducerPerformance", "--topic", "posts", "--num-records", "60", "--record-size", "10",
                     "--throughput", "10")
    with start({"connections.max.reauth.ms": 2000}) as broker:
        harness.run([*words, "--command-config", properties(broker, "SCRAM-SHA-512", "bob", "hush-b"),
                     "--command-property", f"bootstrap.servers={broker.bootstrap}"])
        assert_renewed(broker, "User:bob (SCRAM-SHA-512)")
        assert "has expired" not in broker.log_text()


if __name__ == "__main__":
    harness.main(globals())

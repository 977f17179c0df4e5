#!/usr/bin/env python3
"""`millrace bench` against a broker: its counts, its latencies, its errors and its temporary topic."""

import base64
import json
import os
import pathlib
import pty
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import types
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import certificates
import harness
import messages

Result = dict[str, typing.Any]


def bench(words: str, broker: typing.Any = None) -> Result:
    """Run the command, which must succeed, and return its figures."""
    done = harness.millrace("bench", *words.split(), "--json", broker=broker or harness.shared_broker())
    result: Result = json.loads(done.stdout)
    assert result["complete"] and not result["errors"], result
    return result


def failure(words: str, code: int, broker: typing.Any = None) -> tuple[str, str]:
    """Run the command, which must end with the exit code, and return its output and its errors."""
    done = harness.millrace("bench", *words.split(), broker=broker or harness.shared_broker(), check=False)
    assert done.returncode == code, f"{words}: exit {done.returncode}, {done.stderr}"
    return done.stdout.decode(), done.stderr.decode()


def topics(broker: typing.Any) -> str:
    return str(harness.millrace("topics", "list", broker=broker).stdout.decode())


def start(words: str, broker: typing.Any) -> typing.Any:
    """Start the command, and wait until it has produced a record."""
    process = harness.spawn([harness.MILLRACE, "bench", "-b", broker.bootstrap, "--json", *words.split()],
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def has_record() -> bool:
        names = [word for word in topics(broker).split() if word.startswith("millrace-bench-")]
        return bool(names and harness.millrace("consume", names[0], "-n", "1", broker=broker).stdout)
    harness.wait_until(has_record)
    return process


def test_counts_match_those_of_another_client() -> None:
    for acks in ("0", "1", "all"):
        topic = harness.unique()
        produced = bench(f"-t {topic} -p 3 --connections 4 -n 1001 -s 100 --batch-size 2000 --keys 7 --verify "
                         f"--acks {acks}")
        records = harness.json_lines(harness.millrace("consume", topic, "--json", "-X", "check.crcs=true",
                                                      broker=harness.shared_broker()).stdout)
        assert produced["produced"]["records"] == len(records) == 1001
        assert {record["partition"] for record in records} == {0, 1, 2}
        assert (produced["ack_ms"] is None) == (acks == "0")
        consumed = bench(f"consume -t {topic} --consumers 2 --fetch-size 5000 --verify")["consumed"]
        for name in ("records", "bytes", "checksum"):
            assert consumed[name] == produced["produced"][name] != 0, (name, consumed, produced)


def test_both_consumes_its_own_records() -> None:
    topic = harness.unique()
    for more in ("-p 5 -c compression.type=lz4 -c message.timestamp.type=LogAppendTime", "-s 200000 -n 50"):
        result = bench(f"both -t {topic} -n 5000 --verify {more}")
        assert result["consumed"]["records"] == result["produced"]["records"] == (50 if "-n" in more else 5000)
        assert result["consumed"]["checksum"] == result["produced"]["checksum"]
        assert 0 < result["end_to_end_ms"]["p50"] <= result["end_to_end_ms"]["max"] <= result["seconds"] * 1000


@harness.long_only
@harness.unsanitized
def test_keeps_the_rate_and_leaves_out_the_warm_up() -> None:
    broker, topic = harness.shared_broker(), harness.unique()
    result = bench(f"-t {topic} -r 500 --batch-size 0 --connections 3 --warm-up 1 -d 2 --broker-pid {broker.pid}")
    assert bench(f"consume -t {topic}")["consumed"]["records"] == 1500
    assert 700 <= result["produced"]["records"] <= 1300 and result["seconds"] > 1.4, result
    assert len(result["intervals"]) >= 2
    assert sum(one["produced"]["records"] for one in result["intervals"]) == result["produced"]["records"]
    assert 0 < result["broker_cpu"]["seconds"] <= broker.cpu_seconds() + 0.02


@harness.long_only
@harness.unsanitized
def test_a_stopped_broker_shows_in_the_latency() -> None:
    """A thousand records are due during the pause. Only one of them can be sent, so a client that measures from the
    time of sending would see a single slow record."""
    with harness.Broker() as broker:
        process = start("both -r 1000 --batch-size 0 --in-flight 1 --acks 1 -d 600", broker)
        os.kill(broker.pid, signal.SIGSTOP)
        time.sleep(1)
        os.kill(broker.pid, signal.SIGCONT)
        time.sleep(1)
        process.send_signal(signal.SIGINT)
        result = json.loads(process.communicate(timeout=60)[0])
    for name in ("ack_ms", "end_to_end_ms"):
        assert 500 < result[name]["p99"] <= result[name]["max"] < 30000, result[name]
        assert max(one[name]["max"] for one in result["intervals"] if one[name]) == result[name]["max"]


def test_a_rate_that_is_not_reached_fails() -> None:
    assert "rate was not reached" in failure("-r 100000000 -s 16 --batch-size 0 --in-flight 1 -d 1", 1)[1]


def test_errors_of_the_broker_are_counted() -> None:
    out, err = failure("-c max.message.bytes=5000 --in-flight 3 --json", 1)
    result = json.loads(out)
    assert result["errors"] == [{"code": 10, "name": "MESSAGE_TOO_LARGE", "count": 3}]
    assert result["produced"]["records"] == 0 and not result["complete"] and "MESSAGE_TOO_LARGE" in err
    assert "MESSAGE_TOO_LARGE" in failure("-c max.message.bytes=5000", 1)[0]
    assert failure(f"-c max.message.bytes=5000 --acks 0 -n 1000 --timeout {harness.EXPIRES_S}", 1)[1]
    assert "INVALID_CONFIG" in failure("-c retention.ms=soon", 1)[1]
    assert "UNKNOWN_TOPIC_OR_PARTITION" in failure("consume -t missing", 1)[1]
    assert "ended during the warm-up" in failure("-n 1 --warm-up 100", 1)[1]
    topic = harness.unique()
    bench(f"-t {topic} -n 1")
    assert "apply only to a new topic" in failure(f"-t {topic} -p 2", 1)[1]
    assert "millrace-bench-" not in topics(harness.shared_broker())


def test_verify_finds_a_damaged_batch() -> None:
    """A relay changes one byte of each large response."""
    def copy(source: socket.socket, target: socket.socket) -> None:
        with source.makefile("rb") as stream:
            while size := stream.read(4):
                frame = bytearray(stream.read(int.from_bytes(size, "big")))
                if len(frame) > 10000:
                    frame[-100] ^= 1
                target.sendall(size + frame)

    def relay(listener: socket.socket, port: int) -> None:
        while True:
            near, far = listener.accept()[0], socket.create_connection(("127.0.0.1", port))
            for ends in ((near, far), (far, near)):
                threading.Thread(target=copy, args=ends, daemon=True).start()

    listener = socket.create_server(("127.0.0.1", 0))
    with harness.Broker({"advertised.listeners": f"PLAINTEXT://127.0.0.1:{listener.getsockname()[1]}"}) as broker:
        threading.Thread(target=relay, args=(listener, broker.port), daemon=True).start()
        bench("-t damaged -n 20 --batch-size 0", broker)
        assert bench("consume -t damaged", broker)["consumed"]["records"] == 20
        assert "damaged batch at offset 19" in failure("consume -t damaged --verify", 1, broker)[1]


def test_an_interrupt_deletes_the_temporary_topic() -> None:
    with harness.Broker() as broker:
        process = start("-r 100 --batch-size 0 -d 600", broker)
        process.send_signal(signal.SIGINT)
        result = json.loads(process.communicate(timeout=60)[0])
        assert process.returncode == 130 and not result["complete"]
        assert "millrace-bench-" not in topics(broker)


def test_a_lost_broker_fails() -> None:
    silent = b"did not answer within %d s" % harness.EXPIRES_S
    for number, code, text in ((signal.SIGSTOP, 3, silent), (signal.SIGKILL, 1, b"closed")):
        with harness.Broker() as broker:
            process = start(f"-r 100 --batch-size 0 -d 600 --timeout {harness.EXPIRES_S}", broker)
            os.kill(broker.pid, number)
            err = process.communicate(timeout=60)[1]
            assert process.returncode == code and text in err and b"cannot delete" in err, err
    assert "cannot reach" in failure("-n 1", 3, broker)[1]


def test_over_tls() -> None:
    with certificates.Place() as place, place.broker(ssl_client_auth="required") as broker:
        secure = types.SimpleNamespace(bootstrap=f"127.0.0.1:{broker.tls}")
        by_name = types.SimpleNamespace(bootstrap=f"localhost:{broker.tls}")
        trust = f"-X security.protocol=ssl -X ssl.ca.location={place / 'ca.pem'}"
        both = f"{trust} -X ssl.certificate.location={place.issue('client', '/CN=client')}"
        for load in ("-n 30000 --batch-size 1000000 --in-flight 20", "-n 3000 -s 16 --batch-size 0 --connections 3"):
            result = bench(f"both {load} -p 3 --verify {both}", secure)
            assert result["consumed"]["records"] == int(load.split()[1]), result
            assert result["consumed"]["checksum"] == result["produced"]["checksum"], result
        bench(f"-n 1 {both} -X ssl.endpoint.identification.algorithm=none", by_name)
        place.openssl("pkcs12", "-export", "-in", place / "client.pem", "-out", place / "p12",
                      "-passout", "pass:secret")
        bench(f"-n 1 {trust} -X ssl.keystore.location={place / 'p12'} -X ssl.keystore.password=secret", secure)
        assert "hostname mismatch" in failure(f"-n 1 {both}", 1, by_name)[1]
        assert "certificate" in failure(f"-n 1 {both} -X ssl.ca.location={place / 'other.pem'}", 1, secure)[1]
        assert str(broker.tls) in failure(f"-n 1 {trust}", 1, secure)[1]
        assert "security.protocol" in failure("-n 1", 1, secure)[1]
        assert "security.protocol" in failure(f"-n 1 {both}", 1, broker)[1]


def login(mechanism: str, user: str, password: str) -> str:
    return (f"-X security.protocol=sasl_plaintext -X sasl.mechanism={mechanism} -X sasl.username={user} "
            f"-X sasl.password={password}")


def test_logs_in() -> None:
    port = harness.free_port()
    module = "org.apache.kafka.common.security.plain.PlainLoginModule required"
    with harness.Broker({"listeners": f"SASL_PLAINTEXT://127.0.0.1:{port}",
                         "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
                         "listener.name.sasl_plaintext.plain.sasl.jaas.config": f'{module} user_ada="secret";'},
                        port=port) as broker:
        harness.millrace("users", "create", "a,=b", "--mechanism", "SCRAM-SHA-256",
                         env={"MILLRACE_SOCKET": str(broker.data / "control.sock"), "MILLRACE_PASSWORD": "secret"})
        for mechanism, user in (("PLAIN", "ada"), ("SCRAM-SHA-256", "a,=b")):
            result = bench(f"both -n 300 --connections 3 {login(mechanism, user, 'secret')}", broker)
            assert result["consumed"]["records"] == 300, result
            assert "Authentication failed" in failure(f"-n 1 {login(mechanism, user, 'wrong')}", 1, broker)[1]
        assert "mechanism" in failure(f"-n 1 {login('SCRAM-SHA-512', 'ada', 'secret')}", 1, broker)[1]
        assert "security.protocol" in failure("-n 1", 1, broker)[1]
        with tempfile.NamedTemporaryFile("w") as file:
            file.write(f"bootstrap.servers=127.0.0.1:{port}, 127.0.0.1:{port}\r\nsecurity.protocol=SASL_PLAINTEXT\r\n"
                       f'sasl.mechanism=PLAIN\r\nsasl.jaas.config={module} username="ada" password="secret";\r\n'
                       "linger.ms=5\r\n")
            file.flush()
            done = harness.millrace("bench", "-n", 1, "--command-config", file.name)
            assert b"no effect here: linger.ms\n" in done.stderr, done.stderr
    assert "has no SASL" in failure(f"-n 1 {login('PLAIN', 'ada', 'secret')}", 1)[1]


def serve_scram(listener: socket.socket, challenge: str) -> None:
    """Accept any proof of one client, without knowing its password. NONCE in the challenge is the client's."""
    apis = messages.Apis()
    with listener.accept()[0] as connection:
        for api, version in (("ApiVersions", 0), ("SaslHandshake", 1), *[("SaslAuthenticate", 1)] * 2):
            size = connection.recv(4, socket.MSG_WAITALL)
            if not size:
                return
            nonce = harness.receive_exactly(connection, int.from_bytes(size, "big")).decode("latin-1").split(",r=")[-1]
            text = "v=" + base64.b64encode(bytes(32)).decode() if ",p=" in nonce else challenge.replace("NONCE", nonce)
            fields = {"AuthBytes": text} if api == "SaslAuthenticate" else {}
            body = bytes(4) + messages.encode(apis.by_name[api].response, version, fields)
            connection.sendall(len(body).to_bytes(4, "big") + body)


def test_verifies_the_broker_in_a_login() -> None:
    for challenge, text in (("r=NONCEx,s=c2FsdA==,i=4096", "did not prove"), ("r=other,s=c2FsdA==,i=4096", "invalid"),
                            ("r=NONCEx,s=c2FsdA==,i=1", "invalid"), ("r=NONCEx,s=c2FsdA==,i=99999999999", "invalid"),
                            (f"r=NONCEx,s={'A' * 400},i=4096", "invalid"), ("", "invalid")):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            thread = threading.Thread(target=serve_scram, args=(listener, challenge), daemon=True)
            thread.start()
            server = types.SimpleNamespace(bootstrap=f"127.0.0.1:{listener.getsockname()[1]}")
            assert text in failure(f"-n 1 {login('SCRAM-SHA-256', 'ada', 'secret')}", 1, server)[1], challenge
            thread.join()


def test_ends_its_fetch_session() -> None:
    apis = messages.Apis()
    request = apis.request("Fetch", 11, {"SessionEpoch": 0, "Topics": [{"Topic": "t", "Partitions": [{}]}]})

    def gets_a_session() -> bool:
        with socket.create_connection((broker.host, broker.port), timeout=harness.WAIT_S) as connection:
            connection.sendall(request)
            size = int.from_bytes(harness.receive_exactly(connection, 4), "big")
            return bool(apis.answer("Fetch", 11, harness.receive_exactly(connection, size))["SessionId"])
    with harness.Broker({"max.incremental.fetch.session.cache.slots": 1}) as broker:
        bench("both -t t -n 1000", broker)
        harness.wait_until(gets_a_session, what="room for a session")


def test_raises_the_limit_of_open_files() -> None:
    words = [harness.MILLRACE, "bench", "-b", harness.shared_broker().bootstrap, "--connections", "200", "-n", "400",
             "--batch-size", "0", "--json"]
    assert json.loads(harness.run(["sh", "-c", 'ulimit -Sn 64 && exec "$@"', "sh", *words]).stdout)["complete"]
    done = harness.run(["sh", "-c", 'ulimit -n 64 && exec "$@"', "sh", *words], check=False)
    assert done.returncode == 2 and b"open files" in done.stderr


def test_shows_a_live_line_and_tables() -> None:
    ours, theirs = pty.openpty()
    process = harness.spawn([harness.MILLRACE, "bench", "both", "-b", harness.shared_broker().bootstrap, "-r", "1000",
                             "-n", "1024"], stdout=subprocess.PIPE, stderr=theirs)
    rows = [line.split() for line in process.communicate(timeout=60)[0].decode().splitlines()]
    assert b"records/s" in os.read(ours, 4096)
    assert [row[:2] for row in rows if row[:1] in (["produced"], ["consumed"])] == [["produced", "1024"],
                                                                                    ["consumed", "1024"]]
    assert {"acknowledged", "end", "client"} <= {row[0] for row in rows if row}


def test_refuses_wrong_options() -> None:
    for words, text in (("fast", "produce, consume or both"), ("consume", "--topic"), ("--acks 2", "0, 1 or all"),
                        ("-s 15", "from 16"), ("--connections 50001", "to 50000"), ("-n 1 -d 1", "only one"),
                        ("-c retention.ms", "KEY=VALUE"), ("-X security.protocol=tls", "or sasl_ssl"),
                        ("-X security.protocol=sasl_ssl -X sasl.mechanisms=GSSAPI", "SCRAM-SHA-256"),
                        ("-X security.protocol=sasl_ssl -X sasl.mechanism=PLAIN", "sasl.username"),
                        ("-X linger.ms=5", "linger.ms"), ("--command-config /missing", "/missing: No such file"),
                        ("-X ssl.ca.location=x", "security.protocol=ssl"),
                        ("-X security.protocol=SSL -X ssl.ca.location=/missing", "/missing: No such file"),
                        ("-X sasl.mechanism=PLAIN", "sasl_plaintext"), ("consume -t x -r 5", "--rate"),
                        ("--connections 5000 --in-flight 10000", "at most"), ("--verify", "--json"),
                        ("--broker-pid 4194304", "no process")):
        out, err = failure(words, 2)
        assert text in err and not out, f"{words}: {err}"
    done = harness.millrace("bench", "-b", "127.0.0.1", check=False)
    assert done.returncode == 2 and b"HOST:PORT" in done.stderr


if __name__ == "__main__":
    harness.main(globals())

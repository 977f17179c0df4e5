"""quotas.py - clients over their quotas: connections by the socket, producers by kcat, and Kafka's kafka-configs."""

import pathlib
import select
import socket
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import jvm
import probe

HOLD_MS = 1000  # quota.window.size.seconds


def set_quota(connection, names, key, value):
    entry = {"Entity": [{"EntityType": kind, "EntityName": name} for kind, name in names],
             "Ops": [{"Key": key, "Value": value or 0.0, "Remove": value is None}]}
    answer = probe.ask(connection, "AlterClientQuotas", 1, {"Entries": [entry], "ValidateOnly": False})
    assert answer["Entries"][0]["ErrorCode"] == 0, answer


def connect(broker):
    return socket.create_connection((broker.host, broker.port), timeout=harness.WAIT_S)


def served(connection):
    """True if the broker answers on this connection, False if it closes it."""
    try:
        return probe.ask(connection, "Metadata", 12, {"Topics": []})["ThrottleTimeMs"] == 0
    except ConnectionError:
        return False


def test_connections_over_the_quota_are_held_and_closed():
    with harness.Broker({"clock": "manual"}) as broker, connect(broker) as admin:
        set_quota(admin, [("ip", "127.0.0.1")], "connection_creation_rate", 1)  # 10 in the window of 11 s
        connections = [connect(broker) for _ in range(15)]
        broker.pass_time(HOLD_MS * 8 // 10)
        assert not select.select(connections, [], [], 0)[0], "closed too early"
        broker.pass_time(HOLD_MS * 4)
        results = [served(connection) for connection in connections]
        assert results.count(False) >= 4 and results.count(True) >= 9, results
        assert "connection_creation_rate" in broker.log_text()
        assert served(admin)
        set_quota(admin, [("ip", "127.0.0.1")], "connection_creation_rate", None)
        assert all(served(connect(broker)) for _ in range(15))


@harness.long_only
@harness.unsanitized
def test_a_producer_is_slowed_down():
    """kcat needs as long for its records as its quota says, and loses none."""
    with harness.Broker() as broker, connect(broker) as admin:
        set_quota(admin, [("client-id", "slow")], "producer_byte_rate", 20000)
        records = [b"%06d" % i + b"x" * 994 for i in range(300)]
        took = {}
        for client in ("other", "slow"):
            began = time.monotonic()
            harness.kcat(broker, "-P", "-t", client, "-X", f"client.id={client}", "-X", "batch.size=20000", "-X",
                         "max.in.flight=1", input=b"\n".join(records) + b"\n", timeout_s=60)
            took[client] = time.monotonic() - began
        # 200 kB pass in the first window, and the others at 20 kB/s
        assert took["other"] < 3 < took["slow"], took
        found = harness.kcat(broker, "-C", "-t", "slow", "-e", "-q").splitlines()
        assert sorted(found) == records, len(found)


def configure(broker, *words):
    ended = harness.run(jvm.command("kafka.admin.ConfigCommand", "--bootstrap-server", broker.bootstrap, *words),
                        timeout_s=90)
    return ended.stdout.decode().splitlines()


@jvm.long_only
def test_kafka_configs():
    ada, app = ["--entity-type", "users", "--entity-name", "ada"], ["--entity-type", "clients", "--entity-name", "app"]
    with harness.Broker() as broker:
        configure(broker, "--alter", "--add-config", "producer_byte_rate=1024,request_percentage=12.5", *ada, *app)
        configure(broker, "--alter", "--add-config", "consumer_byte_rate=2048", *ada)
        configure(broker, "--alter", "--add-config", "connection_creation_rate=50", "--entity-type", "ips",
                  "--entity-default")
        broker.restart(crash=True)
        assert configure(broker, "--describe", *ada, *app) == [
            "Quota configs for user-principal 'ada', client-id 'app' are producer_byte_rate=1024.0, "
            "request_percentage=12.5"]
        assert configure(broker, "--describe", "--entity-type", "ips") == [
            "Quota configs for the default ip are connection_creation_rate=50.0"]
        configure(broker, "--alter", "--delete-config", "consumer_byte_rate", *ada)
        assert configure(broker, "--describe", *ada) == []


if __name__ == "__main__":
    harness.main(globals())

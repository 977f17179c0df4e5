"""login_order.py - the order of requests before a login, and when a client logs in again.

The expected answers are those of Apache Kafka 4.3.1, except where a comment says otherwise. With the argument
--kafka=HOST:PORT the cases run against a Kafka broker with SETTINGS instead, and the differences are printed.
"""

import pathlib
import socket
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import logins
import messages

APIS = messages.Apis()
SETTINGS = {"connections.max.reauth.ms": 600000}  # and the users and mechanisms of logins.start
CLOSED = "closed"
MECHANISM, STATE, VERSION, INVALID, FAILED = 33, 34, 35, 42, 58
STEPS = {
    "versions": ("ApiVersions", 0, {}),
    "nameless": ("ApiVersions", 3, {"ClientSoftwareName": "", "ClientSoftwareVersion": ""}),
    "future": ("ApiVersions", 3, {}),  # sent as version 99, answered in version 0
    "plain": ("SaslHandshake", 1, {"Mechanism": "PLAIN"}),
    "scram": ("SaslHandshake", 1, {"Mechanism": "SCRAM-SHA-256"}),
    "unknown": ("SaslHandshake", 1, {"Mechanism": "NONE"}),
    "ada": ("SaslAuthenticate", 1, {"AuthBytes": "\0ada\0hush-a"}),
    "bob": ("SaslAuthenticate", 1, {"AuthBytes": "\0bob\0hush-b"}),
    "wrong": ("SaslAuthenticate", 1, {"AuthBytes": "\0ada\0wrong"}),
    "first": ("SaslAuthenticate", 1, {"AuthBytes": "n,,n=ada,r=nonce"}),
    "groups": ("ListGroups", 0, {}),
}
CASES = {
    "plain ada groups": [0, 0, 0],
    "versions plain ada versions versions groups": [0, 0, 0, 0, 0, 0],
    "future nameless future versions plain ada": [VERSION, INVALID, VERSION, 0, 0, 0],
    "groups": [CLOSED],
    "ada": [CLOSED],
    "versions ada": [0, CLOSED],
    "versions versions": [0, CLOSED],
    "versions future": [0, CLOSED],
    "unknown plain": [MECHANISM, CLOSED],
    "plain plain ada": [0, STATE, CLOSED],
    "plain versions ada": [0, STATE, CLOSED],
    "plain groups": [0, CLOSED],  # Kafka answers STATE before it closes
    "plain wrong ada": [0, FAILED, CLOSED],
    "plain ada ada groups": [0, 0, STATE, 0],
    "plain ada plain ada groups": [0, 0, 0, 0, 0],
    "plain ada plain groups": [0, 0, 0, CLOSED],  # Kafka answers STATE before it closes
    "plain ada plain versions ada": [0, 0, 0, STATE, CLOSED],
    "plain ada plain plain ada": [0, 0, 0, STATE, CLOSED],
    "plain ada plain wrong groups": [0, 0, 0, FAILED, CLOSED],
    "plain ada plain bob groups": [0, 0, 0, FAILED, CLOSED],
    "plain ada unknown groups": [0, 0, MECHANISM, CLOSED],  # Kafka closes without an answer
    "plain ada scram first": [0, 0, 0, CLOSED],
}


def answer(connection, step):
    api, version, body = STEPS[step]
    request = APIS.request(api, version, body)
    try:
        connection.sendall(request[:6] + b"\0\x63" + request[8:] if step == "future" else request)
        size = connection.recv(4, socket.MSG_WAITALL)
    except ConnectionError:
        return CLOSED
    if not size:
        return CLOSED
    response = harness.receive_exactly(connection, int.from_bytes(size, "big"))
    return APIS.answer(api, 0 if step == "future" else version, response)["ErrorCode"]


def differences(host, port):
    found = {}
    for steps, expected in CASES.items():
        with socket.create_connection((host, port), timeout=harness.AT_ONCE_S) as connection:
            answers = [answer(connection, step) for step in steps.split()]
        if answers != expected:
            found[steps] = answers
    return found


def test_the_order_is_that_of_kafka():
    with logins.start(SETTINGS) as broker:
        found = differences(broker.host, broker.port)
        assert not found, found


if __name__ == "__main__":
    if sys.argv[-1].startswith("--kafka="):
        print(differences(*sys.argv[-1].removeprefix("--kafka=").rsplit(":", 1)))
    else:
        harness.main(globals())

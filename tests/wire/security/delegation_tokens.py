"""delegation_tokens.py - Kafka's tool for delegation tokens, and clients that log in with one.

librdkafka cannot log in with a token.
"""

import pathlib
import sys
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import jvm
import logins

SECRET = {"delegation.token.secret.key": "a key"}


def run(broker, *words, user="ada", check=True, **options):
    """Run kafka-delegation-tokens with the login and password of a user."""
    settings = logins.properties(broker, "PLAIN", user, f"hush-{user[0]}")
    return harness.run([*jvm.tool("DelegationTokenCommand", *words), "--bootstrap-server", broker.bootstrap,
                        "--command-config", settings], check=check, **options)


def rows(done):
    """Return the tokens that the tool has printed: [[id, HMAC, owner, requester, renewers, ...]]."""
    lines = done.stdout.decode().splitlines()
    start = next(number for number, line in enumerate(lines) if line.startswith("TOKENID"))
    return [line.split() for line in lines[start + 1:] if line.strip()]


def create(broker, *words, **options):
    return rows(run(broker, "--create", "--max-life-time-period", "-1", *words, **options))[0]


def properties(broker, token, hmac):
    return logins.properties(broker, "SCRAM-SHA-512", token, hmac, 'tokenauth="true"')


def list_topics(broker, token, hmac):
    """Return whether a Java client could log in with a token."""
    done = harness.run([*jvm.tool("TopicCommand", "--list"), "--bootstrap-server", broker.bootstrap,
                        "--command-config", properties(broker, token, hmac)], check=False)
    assert done.returncode == 0 or b"invalid credentials with SASL mechanism SCRAM-SHA-512" in done.stdout, done
    return done.returncode == 0


def test_the_tool_of_kafka():
    with logins.start(SECRET) as broker:
        token, hmac, owner, requester, renewer, *_ = create(broker, "--renewer-principal", "User:bob")
        assert (owner, requester, renewer) == ("User:ada", "User:ada", "[User:bob]")
        described = rows(run(broker, "--describe", "--owner-principal", "User:ada", user="bob"))
        assert [row[:2] for row in described] == [[token, hmac]], described
        done = run(broker, "--renew", "--renew-time-period", "-1", "--hmac", hmac, user="bob")
        assert b"Completed renew operation" in done.stdout, done
        done = run(broker, "--expire", "--expiry-time-period", "-1", "--hmac", hmac)
        assert b"Completed expire operation" in done.stdout, done
        assert not rows(run(broker, "--describe"))
        assert hmac not in broker.log_text()
        for change in (f'created the delegation token {token} of "ada"',
                       f"changed the expiry of the delegation token {token}", f"removed the delegation token {token}"):
            assert change in broker.log_text(), change


def test_a_token_survives_a_kill():
    with logins.start(SECRET) as broker:
        token, hmac, *_ = create(broker)
        broker.kill9()
        broker.start()
        assert list_topics(broker, token, hmac)
        assert "logged in as User:ada (SCRAM-SHA-512, token" in broker.log_text()
        assert not list_topics(broker, token, hmac[1:] + hmac[0])
        run(broker, "--expire", "--expiry-time-period", "-1", "--hmac", hmac)
        assert not list_topics(broker, token, hmac)


def test_a_client_outlives_its_session():
    """A session ends when its token expires. If that is renewed, the producer logs in again and loses no record."""
    with logins.start({**SECRET, "delegation.token.expiry.time.ms": 10000}) as broker:
        token, hmac, *_ = create(broker)
        done = threading.Event()

        def renew():
            while not done.is_set():
                run(broker, "--renew", "--renew-time-period", "-1", "--hmac", hmac)

        thread = threading.Thread(target=renew)
        thread.start()
        try:
            harness.run([*jvm.tool("ProducerPerformance", "--topic", "posts", "--num-records", "200", "--record-size",
                                   "10", "--throughput", "10"), "--command-config", properties(broker, token, hmac),
                         "--command-property", f"bootstrap.servers={broker.bootstrap}"])
        finally:
            done.set()
            thread.join()
        logins.assert_renewed(broker, "User:ada (SCRAM-SHA-512, token")


def test_without_a_secret_key():
    with logins.start() as broker:
        done = run(broker, "--create", "--max-life-time-period", "-1", check=False)
        assert b"Delegation Token feature is not enabled" in done.stdout + done.stderr, done


if __name__ == "__main__":
    harness.main(globals(), jvm.long_only)

"""tokens.py - clients log in with OAUTHBEARER: librdkafka, and Kafka's own tools where their jars are.

The keys that verify the tokens come from a file, or by HTTP from a server in this program.
"""

import glob
import pathlib
import sys
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import jvm
import logins
from token_issuer import CLASSES, Issuer, token_client


def log_in(broker, token):
    """Return whether librdkafka could log in."""
    done = token_client(broker.bootstrap, token)
    assert (done.returncode == 0) == (done.stdout == b"1 broker\n"), done
    assert done.returncode == 0 or b"invalid_token" in done.stderr, done
    return done.returncode == 0


def test_only_valid_tokens():
    with Issuer() as issuer, issuer.broker() as broker:
        assert log_in(broker, issuer.token())
        assert "logged in as User:ada (OAUTHBEARER)" in broker.log_text()
        for token, reason in ((issuer.token(signed=False), "the token is not signed"),
                              (issuer.token(iss="you"), "another issuer"),
                              (issuer.token(aud="you"), "another audience"),
                              (issuer.token(seconds=-60, iat=0), "has expired"),
                              (issuer.token()[:-8] + "AAAAAAAA", "signature of the token is wrong")):
            assert not log_in(broker, token), reason
            assert reason in broker.log_text(), reason
        assert "eyJ" not in broker.log_text(), "a token in the log"


def test_unsigned_tokens_of_librdkafka():
    words = ["-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanisms=OAUTHBEARER",
             "-X", "enable.sasl.oauthbearer.unsecure.jwt=true", "-X", "sasl.oauthbearer.config=principal=ada"]
    with Issuer() as issuer, issuer.broker() as broker:
        done = harness.run(["kcat", "-b", broker.bootstrap, *words, "-L", "-m", harness.WAIT_S], check=False,
                           until=b"invalid_token")
        assert done.returncode and b"invalid_token" in done.stderr, done


def test_keys_by_http():
    """A key that the broker does not know makes it fetch the keys again, after 10 s."""
    with Issuer() as issuer, issuer.broker(issuer.url) as broker:
        assert issuer.requests == 1
        assert log_in(broker, issuer.token())
        issuer.renew("second")
        harness.wait_until(lambda: log_in(broker, issuer.token()), what="a login with the new key", every_s=1)
        assert issuer.requests == 2


def test_no_start_without_keys():
    with Issuer() as issuer:
        for url, reason in (("", "OAUTHBEARER has no keys to verify tokens: set sasl.oauthbearer.jwks.endpoint.url"),
                            (issuer.keys.as_uri() + "x", "No such file"), ("ftp://127.0.0.1/keys", "expected https:"),
                            (issuer.url + "x", "the status of the response is 302"),
                            (f"http://127.0.0.1:{harness.free_port()}/", "Couldn't connect")):
            broker = issuer.broker(url, start=False)
            broker.start(wait=False)
            assert broker.process.wait(harness.AT_ONCE_S) != 0, url
            assert reason in broker.log_text(), (url, broker.log_text())


# ---- Kafka's own clients ------------------------------------------------------------------------

def java(name, *words, directory, token):
    """The command line of a tool whose token is in a file, and its properties."""
    if jvm.LIBS and not glob.glob(f"{jvm.LIBS}/jose4j-*.jar"):
        raise harness.Skip("no jose4j in KAFKA_LIBS, which Kafka's OAUTHBEARER needs")
    path = directory / "token"
    path.write_text(token)
    settings = directory / "client.properties"
    settings.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"
                        f"sasl.jaas.config={CLASSES}OAuthBearerLoginModule required;\n"
                        f"sasl.login.callback.handler.class={CLASSES}OAuthBearerLoginCallbackHandler\n"
                        f"sasl.oauthbearer.token.endpoint.url={path.as_uri()}\n")
    program, *rest = jvm.tool(name, *words)
    allowed = [f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.{kind}={value}"
               for kind, value in (("urls", path.as_uri()), ("files", path))]
    return [program, *allowed, *rest, "--command-config", settings]


@jvm.long_only
def test_java_client():
    with Issuer() as issuer, issuer.broker() as broker:
        words = ["TopicCommand", "--list", "--bootstrap-server", broker.bootstrap]
        harness.run(java(*words, directory=broker.directory, token=issuer.token()))
        assert "logged in as User:ada (OAUTHBEARER)" in broker.log_text()
        done = harness.run(java(*words, directory=broker.directory, token=issuer.token(aud="you")), check=False)
        assert done.returncode and b'{"status":"invalid_token"}' in done.stdout + done.stderr, done


@jvm.long_only
def test_a_java_client_outlives_its_token():
    """A token of 8 s: the producer logs in again on the same connection, and loses no record."""
    with Issuer() as issuer, issuer.broker() as broker:
        command = java("ProducerPerformance", "--topic", "posts", "--num-records", "150", "--record-size", "10",
                       "--throughput", "10", "--command-property", f"bootstrap.servers={broker.bootstrap}",
                       directory=broker.directory, token=issuer.token(seconds=8))
        renewing = threading.Event()

        def renew():
            while not renewing.wait(1):
                path = broker.directory / "next"
                path.write_text(issuer.token(seconds=8))
                path.rename(broker.directory / "token")

        thread = threading.Thread(target=renew)
        thread.start()
        try:
            harness.run(command)
        finally:
            renewing.set()
            thread.join()
        logins.assert_renewed(broker, "User:ada (OAUTHBEARER)")


if __name__ == "__main__":
    harness.main(globals())

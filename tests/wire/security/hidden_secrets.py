"""hidden_secrets.py - passwords, keys and tokens of a broker appear in none of the texts that it writes or sends.

Every secret contains the word `hush`. The test looks for it, and for its form in base64.
"""

import base64
import json
import os
import pathlib
import re
import socket
import sys
import tempfile
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import certificates
import harness
import logins
import probe
import processors
import schema_registry
import token_issuer

BROKER, SHA_512, INVALID_REQUEST = 4, 2, 42
CONTROL = ["status", "metrics", "processors", "users", "acls"]
LISTS = ["topics", "streams", "tables", "queries", "groups", "functions"]
FORMS = [b"hush", b"aHVza", b"h1c2", b"odXNo"]      # the word, and its base64 at each of the three offsets


def assert_hidden(text: typing.Union[str, bytes], where: str) -> None:
    data = text.encode() if isinstance(text, str) else text
    for form in FORMS:
        at = data.find(form)
        assert at < 0, f"{where}: ...{data[max(at - 100, 0):at + 40]!r}..."


class Place(certificates.Place):
    """Has a keystore with a password."""

    def __init__(self) -> None:
        super().__init__()
        self.openssl("pkcs12", "-export", "-in", self / "broker.pem", "-out", self / "broker.p12", "-passout",
                     "pass:hush-keystore")


def settings(place: Place, issuer: token_issuer.Issuer, ports: list[int]) -> dict[str, typing.Any]:
    plain, sasl, secure, metrics = ports
    return {
        "listeners": f"PLAINTEXT://127.0.0.1:{plain},SASL_PLAINTEXT://127.0.0.1:{sasl},SSL://127.0.0.1:{secure}",
        "metrics.listener": f"127.0.0.1:{metrics}",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
        "log.level": "debug",
        "ssl.keystore.location": place / "broker.p12", "ssl.keystore.type": "PKCS12",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512,OAUTHBEARER",
        f"{logins.LISTENER}plain.sasl.jaas.config":
            f'{logins.PLAIN} required username="admin" password="hush-own" user_ada="hush-ada";',
        f"{logins.LISTENER}scram-sha-512.sasl.jaas.config": f"{logins.SCRAM} required user_ada='hush-scram';",
        **{key: str(value).replace("http://", "http://me:hush-keys@")
           for key, value in issuer.settings("sasl_plaintext").items()},
        "sasl.oauthbearer.jwks.endpoint.url": issuer.url.replace("http://", "http://me:hush-keys@"),
        f"{logins.LISTENER}oauthbearer.sasl.jaas.config":
            f'{token_issuer.CLASSES}OAuthBearerLoginModule required clientSecret="hush-client";',
        "delegation.token.secret.key": "hush-tokens",
        "unknown.password": "hush-unknown",
    }


ENVIRONMENT = {"KAFKA_SSL_KEYSTORE_PASSWORD": "hush-keystore", "KAFKA_SSL_KEY_PASSWORD": "hush-keystore",
               "KAFKA_CFG_PASSWORD_ENCODER_SECRET": "hush-encoder"}


def log_in(broker: harness.Broker, port: int, issuer: token_issuer.Issuer) -> None:
    """Logins with right and with wrong secrets."""
    for mechanism, password in (("PLAIN", "hush-ada"), ("PLAIN", "hush-wrong"), ("SCRAM-SHA-512", "hush-wrong")):
        logins.kcat(broker, mechanism, "ada", password, *logins.LIST, port=port, check=False, until=logins.REFUSED)
    for token in (issuer.token(jti="hush"), issuer.token(jti="hush", aud="other"), "hush.hush.hush"):
        token_issuer.token_client(f"127.0.0.1:{port}", token)


def change_users_and_keys(connection: socket.socket) -> None:
    answer = probe.ask(connection, "AlterUserScramCredentials", 0, {"Deletions": [], "Upsertions": [
        {"Name": "bob", "Mechanism": SHA_512, "Iterations": 4096, "Salt": "hush" * 4,
         "SaltedPassword": "hush" * 16}]})
    assert answer["Results"][0]["ErrorCode"] == 0, answer
    for key, value, error in (("truststore.password", "hush-truststore", 0), ("truststore.password", "hush \n", 0),
                              ("keystore.password", "hush-wrong", INVALID_REQUEST)):
        answer = probe.ask(connection, "IncrementalAlterConfigs", 1, {"Resources": [
            {"ResourceType": BROKER, "ResourceName": "1", "Configs": [
                {"Name": f"listener.name.ssl.ssl.{key}", "ConfigOperation": 0, "Value": value}]}]})
        assert answer["Responses"][0]["ErrorCode"] == error, answer
        assert_hidden(json.dumps(answer), "IncrementalAlterConfigs")


def create_token(port: int) -> bytes:
    """Log in, create a delegation token, and return its secret."""
    with socket.create_connection(("127.0.0.1", port), timeout=harness.AT_ONCE_S) as connection:
        probe.ask(connection, "SaslHandshake", 1, {"Mechanism": "PLAIN"})
        answer = probe.ask(connection, "SaslAuthenticate", 2, {"AuthBytes": "\0ada\0hush-ada"})
        assert answer["ErrorCode"] == 0, answer
        answer = probe.ask(connection, "CreateDelegationToken", 3, {"Renewers": [], "MaxLifetimeMs": -1})
        assert answer["ErrorCode"] == 0, answer
        return answer["Hmac"].encode("latin-1")


def ask_by_sql(broker: harness.Broker, registry: schema_registry.Registry) -> None:
    registry.add("orders-value", {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]})
    url = f"http://me:hush-registry@127.0.0.1:{registry.port}"

    def sql(text: str, check: bool = True) -> None:
        done = harness.millrace("sql", "--socket", str(broker.socket), text, check=check)
        assert_hidden(done.stdout + done.stderr, text)

    sql(f"CREATE STREAM orders WITH (format='avro', registry='{url}')")
    sql(f"CREATE STREAM copies WITH (format='avro', registry='{url}') AS SELECT * FROM orders")
    for name in ("orders", "copies"):
        sql(f"DESCRIBE {name}")
    sql("EXPLAIN SELECT * FROM orders")
    sql("EXPLAIN copies", check=False)
    for name in LISTS:
        sql(f"SHOW {name}")
        sql(f"SELECT * FROM {name}", check=False)
    for wrong in (f"CREATE STREAM wrong WITH (registry='{url}' format='avro')", f"CREATE STREAM '{url}'",
                  f"CREATE STREAM wrong WITH (registry={url})", f"CREATE STREAM wrong WITH (format='{url}')",
                  f"CREATE STREAM wrong WITH (format='avro', registry='{url.replace('http', 'htp')}')"):
        sql(wrong, check=False)
    registry.stop()
    sql("SELECT * FROM orders", check=False)
    sql(f"CREATE STREAM nothing WITH (format='avro', registry='{url}')", check=False)


def test_no_text_has_a_secret() -> None:
    ports = [harness.free_port() for _ in range(4)]
    with Place() as place, token_issuer.Issuer() as issuer, schema_registry.Registry() as registry:
        keys = settings(place, issuer, ports)
        with harness.Broker(keys, port=ports[0], env=ENVIRONMENT) as broker:
            log_in(broker, ports[1], issuer)
            with socket.create_connection(("127.0.0.1", ports[0]), timeout=harness.AT_ONCE_S) as connection:
                change_users_and_keys(connection)
                answer = probe.ask(connection, "DescribeConfigs", 4, {
                    "Resources": [{"ResourceType": BROKER, "ResourceName": "1", "ConfigurationKeys": None}],
                    "IncludeSynonyms": True, "IncludeDocumentation": True})
                assert "ssl.keystore.password" in json.dumps(answer)
                assert_hidden(json.dumps(answer), "DescribeConfigs")
                assert_hidden(json.dumps(probe.ask(connection, "DescribeUserScramCredentials", 0, {"Users": None})),
                              "DescribeUserScramCredentials")
            token = create_token(ports[1])
            ask_by_sql(broker, registry)
            for name in CONTROL:
                done = harness.run(["curl", "-fsS", "--unix-socket", broker.socket, f"http://localhost/v1/{name}"])
                assert_hidden(done.stdout, name)
            assert_hidden(harness.run(["curl", "-fsS", f"http://127.0.0.1:{ports[3]}/metrics"]).stdout, "the metrics")
            log = broker.log_text()
            assert "logged in as User:ada (PLAIN)" in log and "logged in as User:ada (OAUTHBEARER)" in log, log
            assert 'changed the SCRAM passwords of users "bob"' in log, log
            assert "created the delegation token" in log, log
            assert base64.b64encode(token).decode() not in log and token.hex() not in log, log
            assert_hidden(log, "the log")
            words = broker.command()
        done = harness.run([*map(str, words), "--print-config"], env={**os.environ, **ENVIRONMENT})
        assert b"ssl.keystore.password" in done.stdout
        assert_hidden(done.stdout + done.stderr, "--print-config")


def test_no_error_has_a_secret() -> None:
    """Configurations that the broker refuses."""
    sasl = {"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": "PLAIN"}
    mistakes: list[tuple[str, dict[str, typing.Any]]] = [
        ("plain.sasl.jaas.config", {**sasl, f"{logins.LISTENER}plain.sasl.jaas.config": value}) for value in
        ("hush", f"{logins.PLAIN} hush user_ada='hush';",
         f"{logins.PLAIN} required user_ada='hush", f"{logins.PLAIN} required 'hush'='hush';",
         f"{logins.SCRAM} required user_ada='hush';")]
    url = "sasl.oauthbearer.jwks.endpoint.url"
    mistakes += [(url, {**sasl, "sasl.enabled.mechanisms": "OAUTHBEARER", url: value})
                 for value in ("htps://me:hush@127.0.0.1/keys", "me:hush@127.0.0.1/keys")]
    with Place() as place:
        for store in ({"ssl.keystore.location": place / "broker.p12", "ssl.keystore.password": "hush-wrong"},
                      {"ssl.keystore.key": "hush", "ssl.keystore.certificate.chain": "hush"},
                      {"ssl.keystore.key": "-----BEGIN PRIVATE KEY-----\nhush\n-----END PRIVATE KEY-----",
                       "ssl.keystore.certificate.chain": "hush"}):
            mistakes.append((next(iter(store)), {"listeners": "SSL://127.0.0.1:0", **store}))
        for key, keys in mistakes:
            words = [word for name, value in keys.items() for word in ("--set", f"{name}={value}")]
            done = harness.run([harness.MILLRACE, "serve", "--check-config", "--set", f"log.dirs={place.path}", *words],
                               check=False)
            assert done.returncode != 0 and key.encode() in done.stderr, (keys, done)
            assert_hidden(done.stdout + done.stderr, str(keys))


def test_keys_that_cannot_be_read() -> None:
    with socket.socket() as unused, tempfile.TemporaryDirectory() as directory:
        unused.bind(("127.0.0.1", 0))
        host = f"127.0.0.1:{unused.getsockname()[1]}"
        done = harness.run([harness.MILLRACE, "serve", "--set", f"log.dirs={directory}",
                            "--set", "listeners=SASL_PLAINTEXT://127.0.0.1:0",
                            "--set", "sasl.enabled.mechanisms=OAUTHBEARER",
                            "--set", f"sasl.oauthbearer.jwks.endpoint.url=http://me:hush@{host}/keys"], check=False)
    assert f"cannot be read from http://***@{host}/keys".encode() in done.stderr, done
    assert_hidden(done.stdout + done.stderr, "the log")


def test_a_registry_with_a_token_that_cannot_be_read() -> None:
    with socket.socket() as unused, harness.Broker() as broker:
        unused.bind(("127.0.0.1", 0))
        for token in "hush", "x@hush":
            url = f"http://127.0.0.1:{unused.getsockname()[1]}/?token={token}"
            done = harness.millrace("sql", "--socket", broker.socket,
                                    f"CREATE STREAM s WITH (format = 'avro', registry = '{url}')", check=False)
            assert b"cannot be read" in done.stderr, done
            assert_hidden(done.stderr, "the error")


def test_a_refused_setting_of_a_processor() -> None:
    with harness.Broker() as broker:
        plugin = processors.build("words.c", broker.directory)
        done = processors.load(broker, plugin, "words", check=False, on_error="amqp://me:hush@host")
        assert b"amqp://***@host" in done.stderr, done
        assert_hidden(broker.log_text(), "the log")


def test_no_core_dump() -> None:
    """It would have all secrets. A limit of 0 bytes would not keep it from systemd-coredump."""
    for limit in ("0", "4096"):
        with harness.Broker(wrapper=["prlimit", f"--core={limit}:"]) as broker:
            limits = pathlib.Path(f"/proc/{broker.pid}/limits").read_text()
            found = re.search(r"Max core file size +(\S+)", limits)
            assert found and found[1] == "1", limits


if __name__ == "__main__":
    harness.main(globals())

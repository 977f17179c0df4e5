"""logins.py - a broker whose clients log in with SASL, and clients that do."""

import harness

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule"
LISTENER = "listener.name.sasl_plaintext."
MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]
LIST = ["-L", "-m", harness.WAIT_S]  # kcat asks for the metadata; after a refusal it tries again until this timeout
REFUSED = b"SASL authentication error"


def module(mechanism):
    return PLAIN if mechanism == "PLAIN" else SCRAM


def start(settings=None):
    """A broker whose users are ada, in the configuration, and bob, in the store."""
    port = harness.free_port()
    broker = harness.Broker({
        "listeners": f"SASL_PLAINTEXT://127.0.0.1:{port}",
        "sasl.enabled.mechanisms": ",".join(MECHANISMS),
        f"{LISTENER}plain.sasl.jaas.config": f'{PLAIN} required user_ada="hush-a" user_bob="hush-b";',
        f"{LISTENER}scram-sha-256.sasl.jaas.config": f"{SCRAM} required user_ada='hush-a';",
        f"{LISTENER}scram-sha-512.sasl.jaas.config": f"{SCRAM} required user_ada='hush-a';",
        **(settings or {})}, port=port)
    for mechanism in MECHANISMS[1:]:
        create(broker, "bob", "hush-b", "--mechanism", mechanism)
    return broker


def create(broker, user, password, *words, **options):
    return harness.millrace("users", "create", user, "--password-file", "-", "--socket", broker.socket, *words,
                            input=password.encode() + b"\n", **options)


def kcat(broker, mechanism, user, password, *words, protocol="SASL_PLAINTEXT", port=None, ca=None, **options):
    login = {"security.protocol": protocol, "sasl.mechanisms": mechanism, "sasl.username": user,
             "sasl.password": password, **({"ssl.ca.location": ca} if ca else {})}
    more = [word for key, value in login.items() for word in ("-X", f"{key}={value}")]
    return harness.run(["kcat", "-b", f"{broker.host}:{port or broker.port}", *more, *words], **options)


def properties(broker, mechanism, user, password, more=""):
    """Write the configuration of a Java client. `more` has other options of the login module."""
    path = broker.directory / f"{mechanism}-{user}.properties"
    path.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\nsasl.jaas.config="
                    f'{module(mechanism)} required username="{user}" password="{password}" {more};\n')
    return path


def assert_renewed(broker, login):
    """Check that one connection has logged in twice. `login` is in the log, as "User:ada (PLAIN)"."""
    ports = [line.split()[2] for line in broker.log_text().splitlines() if f"logged in as {login}" in line]
    assert len(ports) > len(set(ports)), f"no connection has logged in twice: {ports}"

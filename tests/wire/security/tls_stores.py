"""tls_stores.py - keystores and truststores of Java and OpenSSL: the broker and the commands trust what Java trusts."""

import pathlib
import shutil
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import jvm
from certificates import Place

STORE, KEY = "secret-store", "secret-key"


def java(*words):
    if not shutil.which("javac"):
        raise harness.Skip("no javac on this machine")
    return harness.run(["java", *jvm.OPTIONS, jvm.SOURCES / "Stores.java", *words]).stdout.decode().splitlines()


def make_stores(place):
    """Make files with the key of `own`, which `other` has issued. Those of Java also have `ca` as a trusted entry.
    Returns their names, and the passwords of their keys."""
    own = ["-in", place.issue("own", "/CN=own", "other"), "-certfile", place / "other.pem"]
    for name, words in (("chain.p12", [*own, "-name", "own"]), ("legacy.p12", [*own, "-legacy"]),
                        ("no-mac.p12", [*own, "-nomac"]), ("clear.p12", [*own, "-certpbe", "NONE"]),
                        ("no-key.p12", ["-nokeys", "-in", place / "ca.pem"])):
        place.openssl("pkcs12", "-export", *words, "-passout", f"pass:{STORE}", "-out", place / name)

    def make(name, kind, password, key=place / "chain.p12"):
        return ["make", place / name, kind, password, key, place / "ca.pem"]

    java(*make("both.jks", "JKS", KEY), *make("both.p12", "PKCS12", KEY), *make("trust.jks", "JKS", KEY, "-"),
         *make("trust.p12", "PKCS12", KEY, "-"), "set", "keystore.pkcs12.certProtectionAlgorithm", "NONE",
         *make("both-clear.p12", "PKCS12", STORE), "set", "keystore.pkcs12.macAlgorithm", "NONE",
         *make("both-no-mac.p12", "PKCS12", KEY), *make("trust-no-mac.p12", "PKCS12", KEY, "-"))
    return {"chain.p12": STORE, "legacy.p12": STORE, "no-mac.p12": STORE, "clear.p12": STORE, "no-key.p12": None,
            "both.jks": KEY, "both.p12": KEY, "trust.jks": None, "trust.p12": None, "both-clear.p12": STORE,
            "both-no-mac.p12": KEY, "trust-no-mac.p12": None}


def trusted_by_broker(place, name, password):
    """Return the CA names that a broker with this truststore sends to clients, or the error of its start."""
    settings = {"ssl.client.auth": "required", "ssl.truststore.location": place / name,
                **({"ssl.truststore.password": password} if password else {})}
    with harness.Broker({"listeners": f"SSL://127.0.0.1:{harness.free_port()}",
                         "ssl.keystore.location": place / "broker.pem", **settings}, start=False) as broker:
        checked = harness.run([*broker.command(), "--check-config"], check=False)
    if checked.returncode:
        return checked.stderr.decode()
    with place.broker(**settings) as broker:
        shown = harness.run(["openssl", "s_client", "-connect", f"127.0.0.1:{broker.tls}", "-nameopt", "RFC2253"],
                            input=b"", check=False).stdout.decode()
    lines = shown.split("Acceptable client certificate CA names")[1].splitlines()
    return " ".join(sorted(line for line in lines if line.startswith("CN=")))


@jvm.long_only
def test_the_broker_trusts_what_java_trusts():
    with Place() as place:
        cases = [(name, password) for name in make_stores(place) for password in (STORE, None)]
        expected = java(*(word for name, password in cases for word in ("trusted", place / name, password or "-")))
        assert set(expected) == {"", "CN=ca", "CN=own", "CN=ca CN=own"}, expected
        for (name, password), subjects in zip(cases, expected, strict=True):
            found = trusted_by_broker(place, name, password)
            if (name, password) == ("no-key.p12", STORE):  # Java trusts nothing in it
                assert (subjects, found) == ("", "CN=ca"), found
            elif subjects:
                assert found == subjects, (name, password, found)
            else:
                assert ("is marked as trusted" if password else "needs its password") in found, (name, found)
        for name in ("both.jks", "both.p12", "both-clear.p12"):
            assert "is another one" in trusted_by_broker(place, name, "wrong"), name


def test_a_pem_truststore_needs_no_password_for_its_key():
    with Place() as place:
        place.openssl("pkcs8", "-topk8", "-in", place / "broker.pem", "-passout", f"pass:{KEY}", "-out", place / "key")
        (place.path / "all.pem").write_text("".join((place.path / name).read_text() for name in ("key", "ca.pem")))
        assert trusted_by_broker(place, "all.pem", None) == "CN=ca"


def connects(place, broker, *lines):
    """Return whether a client command and the benchmark get answers with these properties."""
    file = place.path / "client.properties"
    file.write_text("\n".join([f"bootstrap.servers=127.0.0.1:{broker.tls}", "security.protocol=SSL", *lines]))
    bench = harness.millrace("bench", "produce", "-n", "1", "--command-config", file, check=False)
    timeout_s = 3 if bench.returncode else harness.WAIT_S  # after a refusal, librdkafka tries again until then
    listed = harness.millrace("topics", "list", "--timeout", timeout_s, "--command-config", file, check=False)
    assert (listed.returncode, bench.returncode) in ((0, 0), (3, 1)), (listed, bench)
    return bench.returncode == 0


def store_keys(kind, path):
    return [f"ssl.{kind}.location={path}", f"ssl.{kind}.password={STORE}"]


@jvm.long_only
def test_one_file_as_both_stores_of_the_broker():
    """Other customers of the authority that has issued the broker's certificate are not let in."""
    with Place() as place:
        passwords, trust = make_stores(place), f"ssl.truststore.location={place / 'other.pem'}"
        ada, stranger = place.issue("ada", "/CN=ada"), place.issue("stranger", "/CN=admin", "other")
        for name in ("both.jks", "both.p12", "both-no-mac.p12"):
            lines = store_keys("keystore", place / name) + store_keys("truststore", place / name)
            keys = dict(line.split("=") for line in lines)
            with place.broker(ssl_client_auth="required", ssl_key_password=passwords[name], **keys) as broker:
                assert connects(place, broker, trust, f"ssl.keystore.location={ada}"), name
                assert connects(place, broker, trust, f"ssl.keystore.location={place / 'own.pem'}"), name
                assert not connects(place, broker, trust, f"ssl.keystore.location={stranger}"), name


@jvm.long_only
def test_stores_of_the_commands():
    with Place() as place:
        passwords = make_stores(place)
        with place.broker(ssl_client_auth="required", ssl_truststore_location=place / "other.pem") as broker:
            for name in filter(passwords.get, passwords):
                trust = store_keys("truststore", place / name) if name.startswith("both") else [
                    f"ssl.truststore.location={place / 'trust-no-mac.p12'}"]
                assert connects(place, broker, *trust, *store_keys("keystore", place / name),
                                f"ssl.key.password={passwords[name]}"), name
        with place.broker(ssl_keystore_location=place.issue("stranger", "/CN=broker", "other")) as broker:
            assert connects(place, broker, f"ssl.truststore.location={place / 'other.pem'}")
            for name in ("both.jks", "both.p12", "chain.p12"):
                assert not connects(place, broker, *store_keys("truststore", place / name)), name


def test_a_command_sends_the_issuers_of_its_key():
    with Place() as place, place.broker(ssl_client_auth="required") as broker:
        own = place.issue_chain("own", 2)
        place.openssl("pkcs12", "-export", "-in", own, "-passout", f"pass:{STORE}", "-out", place / "own.p12")
        for keystore in ([f"ssl.keystore.location={own}"], store_keys("keystore", place / "own.p12")):
            assert connects(place, broker, f"ssl.truststore.location={place / 'ca.pem'}", *keystore), keystore


if __name__ == "__main__":
    harness.main(globals())

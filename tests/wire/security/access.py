"""access.py - access rules: users who log in with SASL PLAIN are let in and refused, by `millrace acls` and
by Kafka's own tools where their jars are. ada is a super user."""

import json
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import jvm
import logins

AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
REFUSED = b"Topic authorization failed"
ROWS = 1


def start(**settings):
    return logins.start({**AUTHORIZER, "super.users": "User:ada;User:CN=x,O=y", **settings})


def acls(broker, *words, **options):
    """The rules in the output of a command."""
    done = harness.millrace("acls", *words, "--json", "--socket", broker.socket, **options)
    return [f"{row['permission']} {row['operation']} {row['type']} {row['name']} {row['principal']} {row['host']}"
            for row in json.loads(done.stdout)["rules"]]


def produce(broker, user, topic="posts"):
    """Whether the user may write."""
    done = logins.kcat(broker, "PLAIN", user, f"hush-{user[0]}", "-P", "-t", topic, input=b"one\n", check=False)
    assert done.returncode == 0 or REFUSED in done.stderr, done
    return done.returncode == 0


def consume(broker, user, topic="posts"):
    done = logins.kcat(broker, "PLAIN", user, f"hush-{user[0]}", "-C", "-t", topic, "-e", "-q", check=False)
    assert done.stdout == b"one\n" * done.stdout.count(b"\n"), done
    assert done.stdout or REFUSED in done.stderr, done
    return bool(done.stdout)


def test_allow_and_deny():
    with start() as broker:
        assert produce(broker, "ada") and consume(broker, "ada")
        assert not produce(broker, "bob") and not consume(broker, "bob")
        acls(broker, "add", "--allow-principal", "User:bob", "--operation", "read", "--topic", "po", "--prefixed")
        assert consume(broker, "bob") and not produce(broker, "bob")
        acls(broker, "add", "--allow-principal", "User:*", "--producer", "--topic", "posts")
        assert produce(broker, "bob")
        acls(broker, "add", "--deny-principal", "bob", "--deny-host", "127.0.0.1", "--operation", "write",
             "--topic", "*")
        assert consume(broker, "bob") and not produce(broker, "bob") and produce(broker, "ada")


def test_rules_survive_a_kill_and_a_backup():
    with start() as broker:
        assert produce(broker, "ada")
        acls(broker, "add", "--allow-principal", "User:bob", "--operation", "read", "--topic", "posts")
        broker.kill9()
        broker.start()
        assert consume(broker, "bob") and not produce(broker, "bob")
        rule = ["ALLOW READ topic posts User:bob *"]
        assert acls(broker, "list") == rule
        copy = broker.directory / "copy"
        copy.mkdir()
        harness.millrace("storage", "backup", copy / "data", "--socket", broker.socket)
        with harness.Broker(AUTHORIZER, directory=copy) as restored:
            assert acls(restored, "list") == rule
        acls(broker, "remove", "--allow-principal", "User:bob")
        broker.kill9()
        broker.start()
        assert acls(broker, "list") == [] and not consume(broker, "bob")


def test_commands():
    with start() as broker:
        made = acls(broker, "add", "--allow-principal", "cem", "--allow-principal", "User:dan", "--consumer", "--topic",
                    "posts", "--group", "readers")
        assert sorted(made) == sorted(f"ALLOW {right} User:{user} *" for user in ("cem", "dan")
                                      for right in ("READ topic posts", "DESCRIBE topic posts", "READ group readers"))
        acls(broker, "add", "--allow-principal", "User:cem", "--cluster", "--operation", "DescribeConfigs")
        assert acls(broker, "list", "--cluster") == ["ALLOW DESCRIBE_CONFIGS cluster kafka-cluster User:cem *"]
        assert len(acls(broker, "list", "--group", "readers")) == 2 and acls(broker, "list", "--topic", "other") == []
        assert len(acls(broker, "remove", "--topic", "posts", "--allow-principal", "User:cem")) == 2
        assert len(acls(broker, "remove", "--allow-principal", "User:cem", "--deny-principal", "User:cem")) == 2
        table = harness.millrace("acls", "list", "--socket", broker.socket).stdout.decode().splitlines()
        assert table[0].split() == "TYPE NAME PATTERN PRINCIPAL HOST OPERATION PERMISSION".split()
        assert table[ROWS].split() == "topic posts literal User:dan * READ ALLOW".split(), table


def test_wrong_use_of_the_commands():
    with start() as broker, harness.Broker() as open_broker:
        for words, code, said in (
                (["add", "--topic", "x"], 2, b"--allow-principal or --deny-principal is missing"),
                (["add", "--allow-principal", "User:x"], 2, b"--topic, --group, --transactional-id or --cluster"),
                (["remove"], 2, b"is missing"),
                (["add", "--allow-principal", "User:x", "--topic", "x", "--operation", "fly"], 2, b"--operation"),
                (["add", "--allow-principal", "User:x", "--topic", ""], 1, b"empty resource name"),
                (["add", "--allow-principal", "User:x", "--topic", "x" * 5000], 1, b"too long")):
            done = harness.millrace("acls", *words, "--socket", broker.socket, check=False)
            assert done.returncode == code and said in done.stderr, (words, done)
        done = harness.millrace("acls", "list", "--socket", open_broker.socket, check=False)
        assert done.returncode == 1 and b"the broker has no authorizer" in done.stderr, done


def test_rules_with_wrong_members():
    """They select nothing; in particular, they do not select all rules."""
    with start() as broker:
        made = acls(broker, "add", "--allow-principal", "User:bob", "--topic", "posts", "--operation", "read")
        for method in "DELETE", "POST":
            for rule in {"nmae": "posts"}, {"name": 5}, {"type": "topic", "name": None}, {}, 5:
                done = harness.run(["curl", "-sS", "-X", method, "-d", json.dumps({"rules": [rule]}), "--unix-socket",
                                    broker.socket, "http://localhost/v1/acls"])
                assert b"at least one of them and no others" in done.stdout, (method, rule, done)
        assert acls(broker, "list") == made


@jvm.long_only
def test_kafka_acls():
    """Kafka's own command, as the super user and as a user without rights."""
    words = jvm.command("org.apache.kafka.tools.AclCommand")
    with start() as broker:
        def run(user, *more, **options):
            config = logins.properties(broker, "PLAIN", user, f"hush-{user[0]}")
            return harness.run([*words, "--bootstrap-server", broker.bootstrap, "--command-config", config, *more],
                               **options)
        assert produce(broker, "ada")
        run("ada", "--add", "--allow-principal", "User:bob", "--consumer", "--topic", "posts", "--group", "readers")
        assert consume(broker, "bob") and not produce(broker, "bob")
        listed = run("ada", "--list", "--topic", "posts").stdout
        assert b"principal=User:bob, host=*, operation=READ, permissionType=ALLOW" in listed, listed
        refused = run("bob", "--list", check=False)
        assert b"ClusterAuthorizationException" in refused.stdout + refused.stderr, refused
        run("ada", "--remove", "--force", "--allow-principal", "User:bob", "--consumer", "--topic", "posts", "--group",
            "readers")
        assert acls(broker, "list") == []


if __name__ == "__main__":
    harness.main(globals())

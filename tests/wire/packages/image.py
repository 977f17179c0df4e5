#!/usr/bin/env python3
"""image.py - the files of the container image (tools/packages/image), started as compose files and Testcontainers start
the image of Apache Kafka. No container engine is necessary: lib/containers.py uses namespaces.
"""

import atexit
import contextlib
import functools
import pathlib
import re
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import containers
import harness
import roots

BIN = "/opt/kafka/bin"
USER = (1000, 1000)
READY = "Transitioning from RECOVERY to RUNNING"
CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"

# Apache Kafka's example docker/examples/docker-compose-files/single-node/plaintext.
APACHE_COMPOSE = {
    "CLUSTER_ID": CLUSTER_ID,
    "KAFKA_NODE_ID": "1",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
    "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT_HOST://localhost:9092,PLAINTEXT://broker:19092",
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@broker:29093",
    "KAFKA_LISTENERS": "CONTROLLER://:29093,PLAINTEXT_HOST://:9092,PLAINTEXT://:19092",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "PLAINTEXT",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
    "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
    "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR": "1",
    "KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR": "1",
    "KAFKA_LOG_DIRS": "/tmp/kraft-combined-logs",
}

# A compose file for Confluent's image with ZooKeeper.
CONFLUENT_COMPOSE = {
    "KAFKA_BROKER_ID": "1",
    "KAFKA_ZOOKEEPER_CONNECT": "zookeeper:2181",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
    "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092",
}

# What Testcontainers for Java sets when it creates the container.
TESTCONTAINERS = {
    "CLUSTER_ID": CLUSTER_ID,
    "KAFKA_LISTENERS": "PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER",
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9094",
    "KAFKA_NODE_ID": "1",
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
    "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "1",
    "KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR": "1",
    "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR": "1",
    "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES": "9223372036854775807",
    "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
}


def dockerfile(instruction: str) -> str:
    """Return the arguments of an instruction of the Dockerfile."""
    text = (harness.ROOT / "tools/packages/image.d/Dockerfile").read_text().replace("\\\n", "")
    found = re.findall(rf"(?m)^{instruction} (.*)$", text)
    assert len(found) == 1, f"{instruction} {found}"
    return str(found[0])


@functools.cache
def image() -> pathlib.Path:
    """Do what `docker build` does, and return the root directory of the image. It ends with this process."""
    containers.need()
    if "VERSION_CODENAME=bookworm" not in pathlib.Path("/etc/os-release").read_text():
        raise harness.Skip("the image is made on Debian 12")
    stack = contextlib.ExitStack()
    atexit.register(stack.close)
    directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="millrace-image-"))
    (context,) = roots.build("image", pathlib.Path(directory))
    # Every Debian image has the essential packages, and `passwd` with useradd.
    root = stack.enter_context(roots.Root(roots.with_dependencies(["passwd"])))
    root.add_database()
    (root.path / "tmp").chmod(0o1777)
    assert dockerfile("COPY") == "root /"
    harness.run(["cp", "-r", "--no-dereference", "--preserve=mode,links", f"{context}/root/.", root.path])
    root.run("sh", "-c", dockerfile("RUN"))
    return root.path


def start(env: dict[str, str], command: list[str] | None = None, user: tuple[int, int] = USER) -> containers.Container:
    """Start a container of the image, with the command of the image or another one."""
    name, _, value = dockerfile("ENV").partition("=")
    return containers.Container(image(), command or re.findall(r'"(.*?)"', dockerfile("CMD")),
                                {"HOME": "/home/appuser", name: value, **env}, user)


def check(container: containers.Container, server: str = "localhost:9092") -> None:
    """Create a topic inside the container, and send and receive a record outside."""
    container.wait_for(READY)
    container.run(f"{BIN}/kafka-topics.sh", "--bootstrap-server", server, "--create", "--topic", "t")
    container.run_outside("kcat", "-b", server, "-P", "-t", "t", input="value\n")
    assert container.run_outside("kcat", "-b", server, "-C", "-t", "t", "-e", "-q").stdout == b"value\n"


def cluster_id(container: containers.Container) -> str:
    line = container.run(f"{BIN}/kafka-cluster.sh", "cluster-id", "--bootstrap-server", "localhost:9092").stdout
    return line.decode().removeprefix("Cluster ID: ").strip()


def test_without_settings() -> None:
    with start({}) as container:
        check(container)
        assert container.path("/var/lib/kafka/data/wal").exists()
        assert container.stop() == 0


def test_apache_compose() -> None:
    with start(APACHE_COMPOSE) as container:
        check(container)
        assert cluster_id(container) == CLUSTER_ID
        assert container.path("/tmp/kraft-combined-logs/wal").exists()
        assert b"NAME" in container.run("millrace", "process", "list").stdout


def test_confluent_compose() -> None:
    with start(CONFLUENT_COMPOSE) as container:
        check(container)


def test_advertised_listeners_only() -> None:
    with start({"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:29092"}) as container:
        check(container, "localhost:29092")


def start_by_script(env: dict[str, str], script: str) -> containers.Container:
    """Start a container that waits for a script, and copy the script into it, as Testcontainers does."""
    path = "/tmp/testcontainers_start.sh"
    container = start(env, ["sh", "-c", f"echo waiting; while [ ! -f {path} ]; do sleep 0.1; done; {path}"])
    container.wait_for("waiting")
    container.path(path + ".part").write_text(script)
    container.path(path + ".part").chmod(0o777)
    container.path(path + ".part").rename(container.path(path))
    return container


def test_testcontainers_java() -> None:
    with start_by_script(TESTCONTAINERS, """#!/bin/bash
export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092,BROKER://broker:9093
/etc/kafka/docker/run
""") as container:
        check(container)
        assert cluster_id(container) == CLUSTER_ID


def test_testcontainers_go() -> None:
    """Testcontainers for Go and Python know only the images of Confluent."""
    env = {name: value for name, value in TESTCONTAINERS.items() if name != "CLUSTER_ID"}
    with start_by_script(env, f"""#!/bin/bash
source /etc/confluent/docker/bash-config
export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092,BROKER://broker:9093
sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' /etc/confluent/docker/configure
echo 'kafka-storage format --ignore-formatted -t "{CLUSTER_ID}" -c /etc/kafka/kafka.properties' \
    >> /etc/confluent/docker/configure
echo '' > /etc/confluent/docker/ensure
/etc/confluent/docker/configure
/etc/confluent/docker/launch
""") as container:
        check(container)
        assert cluster_id(container) == CLUSTER_ID
        again = container.run("kafka-storage", "format", "-t", "another", "-c", "kafka.properties", check=False)
        assert again.returncode == 1 and b"already formatted" in again.stderr


def test_tools() -> None:
    """The scripts with the names of Kafka's tools do what health checks and init containers ask for."""
    with start(APACHE_COMPOSE) as container:
        container.wait_for(READY)

        def tool(name: str, *words: str, input: str = "") -> str:
            done = container.run(f"{BIN}/{name}.sh", "--bootstrap-server", "localhost:9092", *words, input=input)
            return done.stdout.decode()

        tool("kafka-topics", "--create", "--if-not-exists", "--topic", "a", "--partitions", "1",
             "--config", "retention.ms=5000")
        tool("kafka-topics", "--alter", "--topic", "a", "--partitions", "2")
        tool("kafka-configs", "--alter", "--topic", "a", "--delete-config", "retention.ms",
             "--add-config", "cleanup.policy=[compact,delete],segment.ms=9000")
        assert tool("kafka-configs", "--describe", "--topic", "a").splitlines()[1:] == [
            "  cleanup.policy=compact,delete", "  segment.ms=9000"]
        assert tool("kafka-topics", "--describe", "--topic", "a").splitlines() == [
            "Topic: a\tPartitionCount: 2\tReplicationFactor: 1\tConfigs: cleanup.policy=compact,delete,segment.ms=9000",
            "\tTopic: a\tPartition: 0\tLeader: 1\tReplicas: 1\tIsr: 1",
            "\tTopic: a\tPartition: 1\tLeader: 1\tReplicas: 1\tIsr: 1"]

        tool("kafka-console-producer", "--topic", "a", "--property", "parse.key=true", "--property", "key.separator=:",
             input="k:one\nk:two\n")
        assert tool("kafka-console-consumer", "--topic", "a", "--from-beginning", "--max-messages", "1",
                    "--property", "print.key=true") == "k\tone\n"
        assert tool("kafka-console-consumer", "--topic", "a", "--from-beginning", "--timeout-ms", "3000",
                    "--group", "g") == "one\ntwo\n"
        assert tool("kafka-consumer-groups", "--list") == "g\n"
        group = [line.split()[:6] for line in tool("kafka-consumer-groups", "--describe", "--group", "g").splitlines()]
        assert ["g", "a", "2", "2", "0"] in [words[:2] + words[3:] for words in group if words], group

        assert tool("kafka-get-offsets", "--topic", "a") in ("a:0:2\na:1:0\n", "a:0:0\na:1:2\n")
        assert tool("kafka-get-offsets", "--time", "earliest") == "a:0:0\na:1:0\n"
        assert "localhost:9092 (id: 1 " in tool("kafka-broker-api-versions")
        container.run("nc", "-z", "localhost", "9092")
        assert container.run("nc", "-z", "localhost", "9", check=False).returncode == 1
        refused = container.run(f"{BIN}/kafka-topics.sh", "--zookeeper", "zookeeper:2181", "--list", check=False)
        assert refused.returncode == 1 and b"--zookeeper" in refused.stderr


def test_mounted_settings() -> None:
    """A server.properties in the mounted folder, and a user that the image does not have; its group is root's."""
    settings = "/mnt/shared/config/server.properties"
    script = f"echo 'num.partitions=3\nlisteners=PLAINTEXT://:19092' > {settings}; exec /etc/kafka/docker/run"
    with start({}, ["sh", "-c", script], user=(4321, 0)) as container:
        check(container, "localhost:19092")
        topic = container.run("kafka-topics", "--bootstrap-server", "localhost:19092", "--describe", "--topic", "t")
        assert b"PartitionCount: 3" in topic.stdout


def test_processor() -> None:
    """A stream processor runs in the container."""
    with start({}) as container:
        container.wait_for(READY)
        container.run("millrace", "topics", "create", "posts")
        container.run("millrace", "produce", "posts", "-q", input="a #post\n")
        module = "/tmp/hashtags.so"
        container.path(module).write_bytes((harness.BUILD / "processors/hashtags.so").read_bytes())
        done = container.run("millrace", "process", "run", module, "--until-end")
        assert b"1 records processed" in done.stdout, done


if __name__ == "__main__":
    harness.main(globals(), harness.long_only, harness.unsanitized)

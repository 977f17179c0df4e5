"""clients.py - clients that Debian does not bring: Kafka's own Java tools, and the two Python clients of PyPI.

KAFKA_LIBS is a directory with the jars of Apache Kafka 4 (jvm.py); without it, or without java, the Java tests are
skipped. The Python clients are installed into a venv in the build directory, once; where
the package registry cannot be reached these tests are skipped.
"""

import json
import pathlib
import re
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import consumers
import harness
import jvm
import pypi
import segments
from java_tools import broker, performance, table, tool


# ---- Java ----------------------------------------------------------------------------------------

@jvm.long_only
def test_java_topic_command():
    topic = harness.unique("java")
    assert f"Created topic {topic}." in tool("TopicCommand", "--create", "--topic", topic, "--partitions", "3",
                                             "--config", "retention.ms=86400000")
    again = harness.run(jvm.tool("TopicCommand", "--bootstrap-server", broker().bootstrap, "--create", "--topic",
                                 topic), check=False)
    assert again.returncode == 1 and b"already exists" in again.stdout + again.stderr, again
    tool("TopicCommand", "--alter", "--topic", topic, "--partitions", "5")
    lines = tool("TopicCommand", "--describe", "--topic", topic).splitlines()
    head = dict(word.split(": ", 1) for word in lines[0].split("\t"))
    assert head["PartitionCount"] == "5" and head["ReplicationFactor"] == "1", head
    assert head["Configs"] == "retention.ms=86400000" and re.fullmatch(r"[\w-]{22}", head["TopicId"]), head
    assert [line.split("\t")[2] for line in lines[1:]] == [f"Partition: {n}" for n in range(5)], lines
    assert topic in tool("TopicCommand", "--list").split()
    tool("TopicCommand", "--delete", "--topic", topic)
    harness.wait_until(lambda: topic not in harness.millrace("topics", "list", broker=broker()).stdout.decode(),
                       what="the deletion")


@jvm.long_only
def test_java_codecs_and_offsets():
    """ProducerPerformance with each codec; its codec lies on disk; ConsumerPerformance reads all of it."""
    name, group, count = harness.unique("perf"), harness.unique("group"), 5000
    for number, codec in enumerate(segments.CODECS):
        topic = f"{name}-{codec}"
        performance(topic, count, f"compression.type={codec}", "acks=all")
        batches = segments.written_batches(broker(), topic, count)
        assert {c for c, _, _ in batches} == {number}, f"{codec}: {batches[:5]}"
    total = count * len(segments.CODECS)
    lines = tool("ConsumerPerformance", "--include", f"{name}-.*", "--num-records", str(total), "--group", group,
                 "--timeout", "30000").splitlines()
    row = dict(zip(lines[0].split(", "), lines[1].split(", ")))
    assert int(row["data.consumed.in.nMsg"]) == total, lines
    offsets = tool("GetOffsetShell", "--topic-partitions", f"{name}-.*").split()
    assert offsets == sorted(f"{name}-{codec}:0:{count}" for codec in segments.CODECS), offsets
    rows = table(tool("consumer.group.ConsumerGroupCommand", "--describe", "--group", group), "GROUP")
    assert len(rows) == len(segments.CODECS), rows
    for row in rows:
        assert (row["CURRENT-OFFSET"], row["LOG-END-OFFSET"], row["LAG"]) == (str(count), str(count), "0"), row


@jvm.long_only
def test_java_verifiable_producer():
    topic = harness.unique("verifiable")
    out = tool("VerifiableProducer", "--topic", topic, "--max-messages", "200", "--throughput", "-1", "--acks", "-1")
    said = harness.json_lines(out)
    sent = [(line["offset"], line["value"]) for line in said if line["name"] == "producer_send_success"]
    end = next(line for line in said if line["name"] == "tool_data")
    assert (end["sent"], end["acked"], len(sent)) == (200, 200, 200), end
    read = [(row["offset"], row["value"]) for row in harness.json_lines(
        harness.millrace("consume", topic, "--json", broker=broker()).stdout)]
    assert read == sent, f"{read[:5]} for {sent[:5]}"


@jvm.long_only
def test_java_and_kcat_in_one_group():
    topic, group = consumers.make_topic(broker(), 4), harness.unique("mixed")
    java = consumers.Client(broker(), jvm.tool(
        "consumer.ConsoleConsumer", "--bootstrap-server", broker().bootstrap, "--topic", topic, "--group", group,
        "--command-property", "client.id=java", "--command-property", "auto.commit.interval.ms=100"))
    kcat = consumers.Kcat(broker(), group, topic, "kcat")
    shares = consumers.wait_shared(broker(), group, [2, 2], timeout_s=60)
    rows = table(tool("consumer.group.ConsumerGroupCommand", "--describe", "--group", group, "--members"), "GROUP")
    assert {(row["CLIENT-ID"], row["#PARTITIONS"]) for row in rows} == {("java", "2"), ("kcat", "2")}, rows
    listed = table(tool("consumer.group.ConsumerGroupCommand", "--list", "--state"), "GROUP")
    assert {"GROUP": group, "STATE": "Stable"} in listed, listed
    values = [str(number) for number in range(1000)]
    consumers.produce(broker(), topic, values)
    harness.wait_until(lambda: len(java.lines()) + len(kcat.lines()) >= len(values), what="everything read")
    mine = [record.value for record in kcat.records()]
    assert {record.partition for record in kcat.records()} == shares["kcat"], shares
    assert sorted(java.lines() + mine, key=int) == values, "not each exactly once"
    assert kcat.end() == 0
    consumers.wait_shared(broker(), group, [4])
    java.process.terminate()
    java.process.wait(harness.WAIT_S)
    harness.wait_until(lambda: consumers.listed(broker())[group] == "Empty", what="the Java member has left")
    harness.wait_until(lambda: sum(consumers.committed(broker(), group, topic, 4)) == len(values), what="commits")
    tool("consumer.group.ConsumerGroupCommand", "--group", group, "--topic", topic, "--reset-offsets", "--to-earliest",
         "--execute")
    assert consumers.committed(broker(), group, topic, 4) == [0, 0, 0, 0]


# ---- Python --------------------------------------------------------------------------------------

def python_client(name):
    topic, group = harness.unique(name), harness.unique("group")
    harness.millrace("topics", "create", topic, "-p", "2", broker=broker())
    script = harness.ROOT / "tests" / "wire" / "clients" / "python_client.py"
    out = harness.run([pypi.venv_python(), script, name, broker().bootstrap, topic, group], timeout_s=300).stdout
    said = json.loads(out)
    return topic, group, said


def check_python_client(name, codecs):
    topic, group, said = python_client(name)
    count = 500 * len(codecs)
    assert said == {"sent": count, "read": count, "codecs": codecs}, said
    assert sum(consumers.committed(broker(), group, topic, 2)) == count
    stored = set()
    for partition in range(2):
        held = consumers.committed(broker(), group, topic, 2)[partition]
        stored |= {c for c, _, _ in segments.written_batches(broker(), topic, held, partition)}
    assert stored == {segments.CODECS.index(codec) for codec in codecs}, stored


def test_python_confluent_kafka():
    check_python_client("confluent", segments.CODECS)


def test_python_kafka_python():
    check_python_client("kafka_python", ["none", "gzip"])  # the others need more packages


if __name__ == "__main__":
    harness.main(globals())

"""two_brokers.py - one Millrace broker that looks like a cluster of two, and whose responses a test can change.

Each of the two is a proxy. The first leads all partitions except those in `moved`. A proxy refuses to fetch the
partitions of the other one, and reports an error for writes to them.
"""

import contextlib
import socket
import struct
import threading
import typing

import harness
import messages
import probe

NOT_LEADER = 6
SECOND_ID = 77
FETCH_BY_NAME_MAX = PRODUCE_BY_NAME_MAX = 12  # later versions have topic ids
EDITED = ("ApiVersions", "Metadata", "Fetch", "Produce", "FindCoordinator", "InitProducerId", "AddPartitionsToTxn",
          "AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn")
Answer = dict[str, typing.Any]


def receive_frame(connection: socket.socket) -> bytes:
    return harness.receive_exactly(connection, struct.unpack(">i", harness.receive_exactly(connection, 4))[0])


def framed(data: bytes) -> bytes:
    return struct.pack(">i", len(data)) + data


class TwoBrokers:
    """`on_fetch(node, topic, partition)` can change a partition of a response, block, or raise OSError to close the
    connection. `node` is 0 or 1. `on_topic(topic)` can change a topic of the metadata. For any API,
    `on_request(node, name)` and `on_response(node, name, answer)` can block or raise, too; the second one can change
    the responses of EDITED."""

    def __init__(self, settings: dict[str, typing.Any]) -> None:
        self.listeners = [socket.create_server(("127.0.0.1", 0)) for _ in range(2)]
        self.ports = [listener.getsockname()[1] for listener in self.listeners]
        self.bootstrap = f"127.0.0.1:{self.ports[0]}"
        self.broker = harness.Broker({**settings, "advertised.listeners": f"PLAINTEXT://{self.bootstrap}"})
        self.moved: set[tuple[str, int]] = set()
        self.fetch_version_max = FETCH_BY_NAME_MAX
        self.produce_version_max = PRODUCE_BY_NAME_MAX
        self.on_fetch: typing.Callable[[int, str, Answer], None] = lambda node, topic, partition: None
        self.on_topic: typing.Callable[[Answer], None] = lambda topic: None
        self.on_request: typing.Callable[[int, str], None] = lambda node, name: None
        self.on_response: typing.Callable[[int, str, Answer], None] = lambda node, name, answer: None
        for node in range(2):
            threading.Thread(target=self.accept, args=(node,), daemon=True).start()

    def accept(self, node: int) -> None:
        while True:
            threading.Thread(target=self.serve, args=(node, self.listeners[node].accept()[0]), daemon=True).start()

    def serve(self, node: int, client: socket.socket) -> None:
        with client, contextlib.suppress(OSError), \
                socket.create_connection((self.broker.host, self.broker.port)) as broker:
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                request = receive_frame(client)
                key, version = struct.unpack_from(">hh", request)
                self.on_request(node, probe.apis.by_key[key].name)
                response = probe.send_and_receive(broker, framed(request))
                client.sendall(framed(self.change(node, key, version, response)))

    def change(self, node: int, key: int, version: int, response: bytes) -> bytes:
        api = probe.apis.by_key[key]
        if api.name not in EDITED:
            return response
        answer = probe.apis.answer(api.name, version, response)
        edits = {"ApiVersions": self.versions, "Metadata": self.metadata, "Fetch": self.fetch, "Produce": self.produce}
        if api.name in edits:
            edits[api.name](node, answer)
        self.on_response(node, api.name, answer)
        no_tags = b"\0" if messages.has(api.response.flexible, version) and api.name != "ApiVersions" else b""
        return response[:4] + no_tags + messages.encode(api.response, version, answer)

    def versions(self, _: int, answer: Answer) -> None:
        for api in answer["ApiKeys"]:
            if api["ApiKey"] == probe.apis.by_name["Fetch"].key:
                api["MaxVersion"] = self.fetch_version_max
            if api["ApiKey"] == probe.apis.by_name["Produce"].key:
                api["MaxVersion"] = self.produce_version_max

    def metadata(self, _: int, answer: Answer) -> None:
        answer["Brokers"].append({**answer["Brokers"][0], "NodeId": SECOND_ID, "Port": self.ports[1]})
        for topic in answer["Topics"]:
            self.on_topic(topic)
            for partition in topic["Partitions"]:
                if (topic["Name"], partition["PartitionIndex"]) in self.moved:
                    partition.update(LeaderId=SECOND_ID, ReplicaNodes=[SECOND_ID], IsrNodes=[SECOND_ID])

    def fetch(self, node: int, answer: Answer) -> None:
        for topic in answer["Responses"]:
            for partition in topic["Partitions"]:
                if node == ((topic["Topic"], partition["PartitionIndex"]) in self.moved):
                    self.on_fetch(node, topic["Topic"], partition)
                else:
                    partition.update(ErrorCode=NOT_LEADER, Records=b"")

    def produce(self, node: int, answer: Answer) -> None:
        for topic in answer["Responses"]:
            for partition in topic["PartitionResponses"]:
                if node != ((topic["Name"], partition["Index"]) in self.moved):
                    partition.update(ErrorCode=NOT_LEADER)

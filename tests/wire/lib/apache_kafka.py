"""apache_kafka.py - Apache Kafka for tests that kill it: a broker, and a controller that stays alive.

Kafka 4.3.1 can lose the end of a transaction if its broker is killed during a commit and is back before it is fenced.
The broker then loads the transaction while it still seems to lead its partitions, loses them a moment later, and
writes no markers to partitions without a leader. The transaction counts as committed, but stays open in its partitions
for ever. So the controller has a process of its own here, and a killed broker starts only after it has been fenced.
"""

import pathlib
import subprocess
import time

import harness

SESSION_S = 9
FENCED_S = SESSION_S + 2
START_S = 180
COMMON = """controller.quorum.bootstrap.servers=127.0.0.1:{controller}
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
broker.session.timeout.ms={session_ms}
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
group.initial.rebalance.delay.ms=0
"""
CLUSTER_ID = "bWlsbHJhY2UtdGVzdHMtMQ"


class Kafka:
    """The two processes, with their files in `directory`. `libs` is a directory with all jars of Kafka."""

    def __init__(self, libs: str, directory: pathlib.Path) -> None:
        self.directory = directory
        self.java = ["java", "-XX:+UseSerialGC", "-Xmx1G", "-cp", f"{pathlib.Path(libs).resolve()}/*"]
        self.host, self.port, self.controller_port = "127.0.0.1", harness.free_port(), harness.free_port()
        self.bootstrap = f"{self.host}:{self.port}"
        self.format("controller", 1, f"CONTROLLER://{self.host}:{self.controller_port}", "--standalone")
        self.controller = self.spawn("controller")
        self.format("broker", 2, f"PLAINTEXT://{self.bootstrap}")
        self.start()

    def format(self, role: str, node: int, listener: str, *words: str) -> None:
        properties = self.directory / f"{role}.properties"
        properties.write_text(COMMON.format(controller=self.controller_port, session_ms=SESSION_S * 1000)
                              + f"process.roles={role}\nnode.id={node}\nlisteners={listener}\n"
                              + f"advertised.listeners={listener}\nlog.dirs={self.directory / role}\n")
        harness.run([*self.java, "kafka.tools.StorageTool", "format", *words, "-t", CLUSTER_ID, "-c", properties])

    def spawn(self, role: str) -> subprocess.Popen:
        with open(self.directory / f"{role}.log", "ab") as log:
            return harness.spawn([*self.java, "kafka.Kafka", self.directory / f"{role}.properties"],
                                 stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def start(self) -> None:
        self.broker = self.spawn("broker")
        harness.wait_until(lambda: harness.answers(self), START_S, "Apache Kafka's first answer", 0.1)

    def kill9(self) -> None:
        """Kill the broker, and wait until the controller has fenced it."""
        harness.kill(self.broker)
        time.sleep(FENCED_S)

    def remove(self) -> None:
        harness.kill(self.broker)
        harness.kill(self.controller)

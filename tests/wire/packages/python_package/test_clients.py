"""test_clients.py - run by package_python.py with pytest: the fixture millrace_broker, and the clients of PyPI."""

import asyncio

VALUES = [b"%d" % number for number in range(100)]
LARGE = b"x" * 900000


def in_process(broker):
    """Return the values of the topic, as the program itself reads them."""
    return [record.value for record in broker.reader("posts").take(len(VALUES) + 1)]


def test_confluent_kafka(millrace_broker):
    import confluent_kafka
    producer = confluent_kafka.Producer({"bootstrap.servers": millrace_broker.address})
    for value in [*VALUES, LARGE]:
        producer.produce("posts", value)
    assert producer.flush(60) == 0
    assert in_process(millrace_broker) == [*VALUES, LARGE]
    consumer = confluent_kafka.Consumer({"bootstrap.servers": millrace_broker.address, "group.id": "readers",
                                         "auto.offset.reset": "earliest"})
    consumer.subscribe(["posts"])
    assert [message.value() for message in consumer.consume(len(VALUES), 60)] == VALUES
    consumer.close()


def test_kafka_python(millrace_broker):
    import kafka
    producer = kafka.KafkaProducer(bootstrap_servers=millrace_broker.address)
    for value in [*VALUES, LARGE]:
        producer.send("posts", value)
    producer.close()
    assert in_process(millrace_broker) == [*VALUES, LARGE]
    consumer = kafka.KafkaConsumer("posts", bootstrap_servers=millrace_broker.address, auto_offset_reset="earliest")
    assert [next(consumer).value for _ in VALUES] == VALUES
    consumer.close()


def test_aiokafka(millrace_broker):
    import aiokafka

    async def write_and_read():
        async with aiokafka.AIOKafkaProducer(bootstrap_servers=millrace_broker.address,
                                             max_request_size=2 * len(LARGE)) as producer:
            for value in [*VALUES, LARGE]:
                await producer.send_and_wait("posts", value)
        async with aiokafka.AIOKafkaConsumer("posts", bootstrap_servers=millrace_broker.address,
                                             auto_offset_reset="earliest") as consumer:
            return [(await consumer.getone()).value for _ in VALUES]

    assert asyncio.run(write_and_read()) == VALUES
    assert in_process(millrace_broker) == [*VALUES, LARGE]


def test_each_test_has_a_broker_of_its_own(millrace_broker):
    assert millrace_broker.ask("GET /v1/status")["storage"]["topics"] == 0

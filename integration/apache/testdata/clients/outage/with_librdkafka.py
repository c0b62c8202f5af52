"""The clients of README.md with librdkafka."""
import confluent_kafka
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic

from host import host


def settings(name, bootstrap):
    return {"bootstrap.servers": bootstrap, "client.id": name, "log_level": 0}  # It logs each refused connection.


def producer(name, bootstrap):
    client = Producer(settings(name, bootstrap))

    def work():
        errors = []
        client.produce("produced", "x", on_delivery=lambda error, _: errors.append(error))
        client.flush()
        if errors[0]:
            raise KafkaException(errors[0])

    return work


def consumer(name, bootstrap):
    client = Consumer({**settings(name, bootstrap), "group.id": name, "auto.offset.reset": "earliest"})
    client.subscribe(["consumed"])

    def work():
        while (message := client.poll(1)) is None:
            pass
        if message.error():
            raise KafkaException(message.error())

    return work


def wait(future, accepted_error):
    try:
        future.result()
    except KafkaException as e:
        if e.args[0].code() != accepted_error:
            raise


def admin(name, bootstrap):
    client = AdminClient(settings(name, bootstrap))

    def work():
        client.list_topics(timeout=60)  # By default it waits for ever.
        # 2.3 has this call too, but crashes on a replica whose broker is not listed (confluent-kafka-python, pull request 1692).
        if confluent_kafka.libversion()[1] >= 0x02040000:
            topics = confluent_kafka.TopicCollection(["consumed"])
            wait(client.describe_topics(topics)["consumed"], KafkaError.UNKNOWN_TOPIC_OR_PART)
        wait(client.create_topics([NewTopic("refused", 1, 9)])["refused"], KafkaError.INVALID_REPLICATION_FACTOR)

    return work


host(producer, consumer, admin)

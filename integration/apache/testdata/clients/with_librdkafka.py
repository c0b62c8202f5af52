"""The application of README.md with librdkafka. Usage: with_librdkafka.py HOST:PORT NAME"""
import sys
import threading

from confluent_kafka import Consumer, KafkaException, Producer, TopicCollection
from confluent_kafka.admin import AdminClient, NewTopic

bootstrap, name = sys.argv[1:]
common = {"bootstrap.servers": bootstrap}
admin = AdminClient(common)
producer = Producer(common)


def say(line):
    """Write a line in one piece, because two threads print."""
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


def brokers():
    # Without a timeout, the call waits for ever if it has chosen a broker that has just crashed.
    return " ".join(map(str, admin.list_topics(timeout=30).brokers))


def create(topic):
    admin.create_topics([NewTopic(topic, 4, 2)])[topic].result()


def describe(topic):
    partitions = admin.describe_topics(TopicCollection([topic]))[topic].result().partitions
    return str(sum(p.leader is not None for p in partitions))


def produce(value):
    errors = []
    producer.produce(name, key=value, value=value, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if errors[0]:
        raise KafkaException(errors[0])


def consume():
    consumer = Consumer({**common, "group.id": name, "auto.offset.reset": "earliest"})
    consumer.subscribe([name])
    while True:
        message = consumer.poll()
        say(f"consumer: {message.error()}" if message.error() else f"consumed {message.value().decode()}")


def subscribe():
    threading.Thread(target=consume, daemon=True).start()


commands = {"brokers": brokers, "create": create, "describe": describe, "produce": produce, "subscribe": subscribe}
for line in sys.stdin:
    command, *arguments = line.split()
    try:
        say(f"reply ok {commands[command](*arguments) or ''}")
    except KafkaException as e:
        say(f"reply failed {e}")

"""A librdkafka consumer that refreshes its metadata on demand. Usage: early_consumer.py HOST:PORT TOPIC

It answers each line of its input with the nodes that it sees, and prints the records of the topic.
"""
import select
import sys

from confluent_kafka import Consumer, KafkaException

bootstrap, topic = sys.argv[1:]
consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "auto.offset.reset": "earliest"})
consumer.subscribe([topic])


def refresh():
    try:
        print("reply ok", *consumer.list_topics(topic, timeout=5).brokers, flush=True)
    except KafkaException as e:
        print("reply failed", e, flush=True)


while True:
    message = consumer.poll(0.1)
    if message is not None:
        print(f"consumer: {message.error()}" if message.error() else f"consumed {message.value().decode()}", flush=True)

    readable, _, _ = select.select([sys.stdin], [], [], 0)
    if readable:
        input()
        refresh()

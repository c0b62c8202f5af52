"""Start many librdkafka consumers with the default client id, each in a group of its own.

Usage: consumers.py HOST:PORT TOPIC COUNT. It fails unless each of them gets a partition.
"""
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Consumer

bootstrap, topic, count = sys.argv[1:]
at_once = 20
patience = 90  # seconds; a consumer that hangs goes on only when it refreshes its metadata, after 300


def join(number):
    assigned = []
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": f"group-{number}"})
    consumer.subscribe([topic], on_assign=lambda _, partitions: assigned.extend(partitions))
    deadline = time.monotonic() + patience
    while not assigned and time.monotonic() < deadline:
        consumer.poll(0.1)
    consumer.close()
    if not assigned:
        sys.exit(f"consumer {number} got no partition")


with ThreadPoolExecutor(at_once) as pool:
    joined = list(pool.map(join, range(int(count))))  # the first failure cancels those that have not begun
print(len(joined), "consumers got a partition")

"""The command create of README.md with kafka-python. Usage: with_kafka_python.py HOST:PORT NAME"""
import sys

from kafka.admin import KafkaAdminClient, NewTopic
from kafka.errors import KafkaError

admin = KafkaAdminClient(bootstrap_servers=sys.argv[1])
for line in sys.stdin:
    _, topic = line.split()
    try:
        admin.create_topics([NewTopic(topic, 4, 2)])
        print("reply ok", flush=True)
    except KafkaError as e:
        print("reply failed", repr(e), flush=True)

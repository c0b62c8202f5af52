"""The clients of README.md with kafka-python."""
from contextlib import suppress

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer
from kafka.errors import InvalidReplicationFactorError

from host import host


def producer(name, bootstrap):
    # YAKt recognizes the default client id, so one role has it and the other does not.
    client = KafkaProducer(bootstrap_servers=bootstrap, client_id=name if "Idle" in name else None)
    return lambda: client.send("produced", b"x").get()


def consumer(name, bootstrap):
    client = KafkaConsumer("consumed", bootstrap_servers=bootstrap, client_id=name, group_id=name, auto_offset_reset="earliest")
    return lambda: next(client)


def admin(name, bootstrap):
    client = KafkaAdminClient(bootstrap_servers=bootstrap, client_id=name)

    def work():
        client.list_topics()
        client.describe_topics(["consumed"])
        with suppress(InvalidReplicationFactorError):
            client.create_topics({"refused": {"num_partitions": 1, "replication_factor": 9}})

    return work


host(producer, consumer, admin)

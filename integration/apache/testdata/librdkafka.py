"""Test topics, configs, records and groups with librdkafka.

Usage: librdkafka.py HOST:PORT NAME BROKERS [KEY=VALUE ...]. NAME is the prefix of all topics and groups.
BROKERS is their number, with ids from 101 on. The keys are librdkafka's, for example security.protocol.
"""
import sys

from confluent_kafka import Consumer, ConsumerGroupType, KafkaException, Producer, TopicPartition
from confluent_kafka import admin as adm
from confluent_kafka.admin import AdminClient

bootstrap, name, brokers, *login = sys.argv[1:]
common = {"bootstrap.servers": bootstrap, **dict(pair.split("=", 1) for pair in login)}
common["allow.auto.create.topics"] = False  # a refresh of the metadata would bring a deleted topic back
records = 1000
timeout = 60  # seconds for one step


def check(condition, *message):
    """Exit with the message unless the condition is true."""
    if not condition:
        sys.exit("%s: %s" % (name, " ".join(map(str, message))))


def done(request, passing=None):
    """Send an admin request and return its results by resource.

    After an election, librdkafka may ask the former leader. The error "passing" also causes another attempt.
    """
    for tries in range(timeout * 10):
        try:
            return {key: future.result(timeout) for key, future in request().items()}
        except KafkaException as e:
            error = e.args[0].name()
            if error not in ("NOT_CONTROLLER", passing) or tries == timeout * 10 - 1:
                raise
            admin.poll(0.1)


admin = AdminClient(common)

cluster = admin.describe_cluster(request_timeout=timeout).result(timeout)
nodes = sorted(node.id for node in cluster.nodes)
check(nodes == list(range(101, 101 + int(brokers))), "nodes", nodes)
check(cluster.controller is not None, "the cluster has no controller")

done(lambda: admin.create_topics([adm.NewTopic(name + "-records", 4, 1)]))
topic = name + "-topic"
done(lambda: admin.create_topics([adm.NewTopic(topic, 3, 1, config={"retention.ms": "7777777"})]))
try:
    done(lambda: admin.create_topics([adm.NewTopic(topic, 3, 1)]))
    check(False, "the second creation of the topic succeeded")
except KafkaException as e:
    check(e.args[0].name() == "TOPIC_ALREADY_EXISTS", e)
done(lambda: admin.create_partitions([adm.NewPartitions(topic, 4)]))

resource = adm.ConfigResource(adm.ResourceType.TOPIC, topic)
done(lambda: admin.incremental_alter_configs([adm.ConfigResource(adm.ResourceType.TOPIC, topic, incremental_configs=[
    adm.ConfigEntry("segment.ms", "8888888", incremental_operation=adm.AlterConfigOpType.SET),
    adm.ConfigEntry("retention.ms", None, incremental_operation=adm.AlterConfigOpType.DELETE)])]))

# librdkafka asks any broker, and a broker may not have the latest metadata yet.
for _ in range(timeout * 10):
    partitions = admin.list_topics(topic, timeout=timeout).topics[topic].partitions
    configs = done(lambda: admin.describe_configs([resource]), passing="UNKNOWN_TOPIC_OR_PART")[resource]
    all_led = len(partitions) == 4 and all(p.leader > 0 for p in partitions.values())
    if all_led and configs["segment.ms"].value == "8888888":
        break
    admin.poll(0.1)
check(len(partitions) == 4, "partitions", partitions)
check(configs["segment.ms"].value == "8888888", "segment.ms", configs["segment.ms"])
check(configs["retention.ms"].value == "604800000", "retention.ms", configs["retention.ms"])

# Records go to a topic that has never grown. Another broker may still lack the fourth partition.
done(lambda: admin.delete_topics([topic]))
topic = name + "-records"

failed = []
producer = Producer({**common, "enable.idempotence": True})
for i in range(records):
    producer.produce(topic, value=str(i), partition=i % 4, on_delivery=lambda e, m: e and failed.append(e))
check(producer.flush(timeout) == 0, "some records are not acknowledged")
check(not failed, "records failed", failed[:3])

for tries in range(timeout * 10):
    try:
        offsets = done(lambda: admin.list_offsets({TopicPartition(topic, p): adm.OffsetSpec.latest() for p in range(4)}))
        break
    except KafkaException as e:  # the broker does not know the topic yet
        check(e.args[0].name() in ("_UNKNOWN_PARTITION", "_UNKNOWN_TOPIC", "UNKNOWN_TOPIC_OR_PART")
              and tries < timeout * 10 - 1, e)
        admin.poll(0.1)
check(sum(o.offset for o in offsets.values()) == records, "offsets", offsets)


for protocol in "classic", "consumer":
    group = name + "-" + protocol
    consumer = Consumer({**common, "group.id": group, "group.protocol": protocol,
                         "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe([topic])
    seen = set()
    for _ in range(timeout * 2):
        for message in consumer.consume(records, timeout=0.5):
            check(message.error() is None, "consume", message.error())
            seen.add(message.value())
        if len(seen) == records:
            break
    check(len(seen) == records, protocol, "group saw", len(seen), "records")
    committed = consumer.commit(asynchronous=False)
    check(sum(p.offset for p in committed) == records, "committed", committed)
    listed = {g.group_id: g for g in admin.list_consumer_groups(request_timeout=timeout).result(timeout).valid}
    check(group in listed, "groups", list(listed))
    check(listed[group].type == ConsumerGroupType[protocol.upper()], "type of", group, listed[group].type)
    described = done(lambda: admin.describe_consumer_groups([group]))[group]
    check(len(described.members) == 1, "members", described.members)
    consumer.close()
    done(lambda: admin.delete_consumer_groups([group]))

done(lambda: admin.delete_topics([topic]))
print("librdkafka passed all checks through", bootstrap)

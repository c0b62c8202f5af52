"""The application of README.md with aiokafka. Usage: with_aiokafka.py HOST:PORT NAME"""
import asyncio
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.admin import AIOKafkaAdminClient, NewTopic
from aiokafka.errors import KafkaError, for_code

bootstrap, name = sys.argv[1:]


async def main():
    admin = AIOKafkaAdminClient(bootstrap_servers=bootstrap)
    producer = AIOKafkaProducer(bootstrap_servers=bootstrap, acks="all")
    consumer = AIOKafkaConsumer(name, bootstrap_servers=bootstrap, group_id=name, auto_offset_reset="earliest")
    await admin.start()
    await producer.start()

    async def brokers():
        return " ".join(str(b["node_id"]) for b in (await admin.describe_cluster())["brokers"])

    async def create(topic):
        response = await admin.create_topics([NewTopic(topic, 4, 2)])
        _, code, message = response.topic_errors[0]
        if code:
            raise for_code(code)(message)

    async def describe(topic):
        [described] = await admin.describe_topics([topic])
        return str(sum(p["leader"] >= 0 for p in described["partitions"]))

    async def produce(value):
        await producer.send_and_wait(name, key=value.encode(), value=value.encode())

    async def consume():
        async for record in consumer:
            print("consumed", record.value.decode(), flush=True)

    async def subscribe():
        await consumer.start()
        tasks.create_task(consume())

    commands = {"brokers": brokers, "create": create, "describe": describe, "produce": produce, "subscribe": subscribe}
    async with asyncio.TaskGroup() as tasks:
        while line := await asyncio.to_thread(sys.stdin.readline):
            command, *arguments = line.split()
            try:
                print("reply ok", await commands[command](*arguments) or "", flush=True)
            except KafkaError as e:
                print("reply failed", repr(e), flush=True)


asyncio.run(main())

"""Prints the values of a topic until it reads a line. Arguments: bootstrap, topic (also the group), protocol."""
import select
import sys

from confluent_kafka import Consumer

bootstrap, topic, protocol = sys.argv[1:]
config = {"bootstrap.servers": bootstrap, "group.id": topic, "group.protocol": protocol, "auto.offset.reset": "earliest"}
if protocol == "classic":
    config["partition.assignment.strategy"] = "roundrobin"
consumer = Consumer(config)
consumer.subscribe([topic])
while not select.select([sys.stdin], [], [], 0)[0]:
    message = consumer.poll(0.1)
    if message is not None and message.error() is None:
        print(message.value().decode(), flush=True)
consumer.close()

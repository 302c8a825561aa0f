"""Arguments: bootstrap servers and a name for both the topic and the group. Prints the delivery counts of each record."""
import sys

from confluent_kafka import AcknowledgeType, Producer, ShareConsumer

servers, name = sys.argv[1:]
producer = Producer({"bootstrap.servers": servers, "linger.ms": 1000})
for value in ["accept", "release", "reject", "poison"]:
    producer.produce(name, value)
producer.flush()


def type_of(value, count):
    if value == "poison" or (value == "release" and count == 1):
        return AcknowledgeType.RELEASE
    return AcknowledgeType.REJECT if value == "reject" else AcknowledgeType.ACCEPT


counts = {}
config = {"bootstrap.servers": servers, "group.id": name, "share.acknowledgement.mode": "explicit"}
with ShareConsumer(config) as consumer:
    consumer.subscribe([name])
    empty_polls = 0
    while not counts or empty_polls < 3:
        messages = consumer.poll(1.0)
        empty_polls = 0 if len(messages) else empty_polls + 1
        for message in messages:
            value = message.value().decode()
            counts.setdefault(value, []).append(message.delivery_count())
            consumer.acknowledge(message, type_of(value, message.delivery_count()))
        for error in consumer.commit_sync().values():
            if error is not None:
                print(error)
print(counts)

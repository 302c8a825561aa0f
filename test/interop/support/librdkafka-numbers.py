"""Sends numbers with an idempotent producer until standard input ends, and prints each result.

Arguments: BOOTSTRAP TOPIC PARTITIONS [KEY=VALUE...]. The key interval.ms sets the time between records, and the others are configs.
"""
import itertools
import select
import sys

from confluent_kafka import Producer, libversion

bootstrap, topic, partitions = sys.argv[1], sys.argv[2], int(sys.argv[3])


def report(error, message):
    number = message.value().decode()
    print(f"acknowledged {number}" if error is None else f"failed {number} {error.name()}", flush=True)


print("librdkafka", libversion()[0], file=sys.stderr)
config = dict(pair.split("=", 1) for pair in sys.argv[4:])
interval = int(config.pop("interval.ms", 2)) / 1000
producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "on_delivery": report, **config})
for number in itertools.count():
    if select.select([sys.stdin], [], [], interval)[0]:
        break
    producer.produce(topic, str(number), partition=number % partitions)
    producer.poll(0)
producer.flush()

"""Behaves like test/faults/support/pipeline-client.ts, with librdkafka. Leading arguments are configs: NAME=VALUE."""
import os
import select
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

*configs, address, name = sys.argv[1:]
source, target = f"{name}-in", f"{name}-out"
common = {"bootstrap.servers": address, **dict(one.split("=") for one in configs)}
if "CLIENT_ID" in os.environ:
    common["client.id"] = os.environ["CLIENT_ID"]
if "CA_FILE" in os.environ:
    common |= {
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": os.environ["CA_FILE"],
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": name,
        "sasl.password": os.environ["PASSWORD"],
    }


def report(line):
    os.write(1, f"{line}\n".encode())


def join(role, topics, **more):
    consumer = Consumer({**common, "group.id": f"{name}-{role}", "auto.offset.reset": "earliest", **more})
    consumer.subscribe(topics, on_assign=lambda *_: report(f"event join-{role}"))
    return consumer


def poll(consumer):
    return [message for message in consumer.consume(500, 0.2) if message.error() is None]


def produce():
    def on_delivery(error, message):
        report(f"event rejected {error}" if error else f"acked {message.value().decode()}")

    producer = Producer({**common, "enable.idempotence": True})
    count = 0
    while not select.select([sys.stdin], [], [], 0.03)[0]:
        producer.produce(source, str(count), str(count), on_delivery=on_delivery)
        producer.poll(0)
        count += 1
    producer.flush()


def retrying(step):
    while True:
        try:
            return step()
        except KafkaException as error:
            if not error.args[0].retriable():
                raise


def copy_until_error():
    producer = Producer({**common, "transactional.id": f"{name}-copier"})
    retrying(producer.init_transactions)
    consumer = join("copier", [source], **{"enable.auto.commit": False})
    try:
        while True:
            messages = poll(consumer)
            if not messages:
                continue
            producer.begin_transaction()
            for message in messages:
                producer.produce(target, message.value(), message.key())
            ends = {message.partition(): message.offset() + 1 for message in messages}
            offsets = [TopicPartition(source, partition, end) for partition, end in ends.items()]
            retrying(lambda: producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata()))
            retrying(producer.commit_transaction)
    finally:
        consumer.close()


def copy():
    while True:
        try:
            copy_until_error()
        except KafkaException as error:
            report(f"event failed-transaction {error}")
            time.sleep(0.5)


for work in produce, copy:
    threading.Thread(target=work).start()
reader = join("reader", [source, target])
while True:
    for message in poll(reader):
        report(f"read {message.topic()} {message.partition()}:{message.offset()} {message.value().decode()}")

"""Commits, aborts and gets fenced. Arguments: bootstrap servers and topic."""
import sys

from confluent_kafka import KafkaException, Producer

bootstrap, topic = sys.argv[1:]


def new_producer():
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": topic})
    producer.init_transactions(30)
    return producer


def begin(producer, value):
    producer.begin_transaction()
    producer.produce(topic, value)
    producer.flush(30)


first = new_producer()
begin(first, "committed")
first.commit_transaction(30)
begin(first, "aborted")
first.abort_transaction(30)
begin(first, "fenced")
second = new_producer()
try:
    first.commit_transaction(30)
except KafkaException as error:
    print(error.args[0].name())
begin(second, "successor")
second.commit_transaction(30)

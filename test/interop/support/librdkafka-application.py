"""A consumer on librdkafka. test/applications/member.ts describes its commands and reports."""
import os
import queue
import sys
import threading
import time

from confluent_kafka import OFFSET_BEGINNING, OFFSET_END, Consumer, KafkaError, TopicPartition


def report(*words):
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


class Application:
    def __init__(self, options):
        self.options = options
        self.seek = {"beginning": OFFSET_BEGINNING, "end": OFFSET_END}.get(options.get("seek"))
        self.assigned = set()
        self.at_end = set()
        # The next offset of each partition that has handled records without a commit.
        self.uncommitted = {}
        commit = options["commit"]
        config = {
            "bootstrap.servers": options["bootstrap"],
            "group.id": options["group"],
            "group.protocol": options["protocol"],
            "client.id": options.get("clientId"),
            "auto.offset.reset": options["from"].replace("none", "error"),
            "enable.auto.commit": commit in ("auto", "late"),
            "auto.commit.interval.ms": 200 if commit == "auto" else 3_600_000,
            "enable.partition.eof": True,
            "heartbeat.interval.ms": 600 if options["protocol"] == "classic" else None,
            "session.timeout.ms": options.get("sessionMs"),
            "topic.metadata.refresh.interval.ms": options.get("metadataMs"),
            "partition.assignment.strategy": "cooperative-sticky" if "cooperative" in options else None,
            "on_commit": self.on_commit,
        }
        self.consumer = Consumer({key: value for key, value in config.items() if value is not None})
        self.consumer.subscribe([options["topic"]], on_assign=self.on_assign, on_revoke=self.on_revoke)

    def on_assign(self, consumer, partitions):
        if "queriesWatermarks" in self.options:
            for one in partitions:
                watermarks = consumer.get_watermark_offsets(TopicPartition(one.topic, one.partition))
                report("watermarks", one.partition, *watermarks)
        if self.seek is not None and partitions:
            for one in partitions:
                one.offset = self.seek
            self.seek = None
            (consumer.assign if self.options["protocol"] == "classic" else consumer.incremental_assign)(partitions)
        self.assigned |= {one.partition for one in partitions}
        report("assigned", *self.assigned)

    def on_revoke(self, _consumer, partitions):
        for one in partitions:
            self.assigned.discard(one.partition)
            self.at_end.discard(one.partition)
            self.uncommitted.pop(one.partition, None)
        report("assigned", *self.assigned)

    def on_commit(self, error, partitions):
        for one in [] if error else partitions:
            if one.offset >= self.uncommitted.get(one.partition, 0):
                self.uncommitted.pop(one.partition, None)

    def poll(self):
        """Returns whether the consumer is idle."""
        message = self.consumer.poll(0.1)
        if message is None:
            return self.at_end >= self.assigned and not (self.options["commit"] == "auto" and self.uncommitted)
        error = message.error()
        if error is None:
            self.handle(message)
        elif error.code() == KafkaError._PARTITION_EOF:
            self.at_end.add(message.partition())
            report("position", message.partition(), message.offset())
        elif error.fatal() or error.code() == KafkaError._AUTO_OFFSET_RESET:
            report("crashed", error.name())
        else:
            report("log", error.str())
        return False

    def handle(self, message):
        self.at_end.discard(message.partition())
        self.uncommitted[message.partition()] = message.offset() + 1
        report("record", message.partition(), message.offset(), (message.value() or dict(message.headers())["id"]).decode())
        if self.options["commit"] == "manual":
            self.consumer.commit(message, asynchronous=False)


def read_commands():
    for line in sys.stdin:
        commands.put(line.split())
    os._exit(0)


def report_alive():
    while True:
        report("alive")
        time.sleep(1)


commands = queue.Queue()
for task in (read_commands, report_alive):
    threading.Thread(target=task, daemon=True).start()

while True:
    application = Application(dict(pair.split("=") for pair in commands.get()[1:]))
    report("done")
    while True:
        while commands.empty():
            application.poll()
        if commands.get() == ["stop"]:
            break
        while not application.poll():
            pass
        report("done")
    application.consumer.close()
    report("done")

"""Produces for longer than a session lasts, and prints "produced" or the error. Argument: the configs as JSON."""
import json
import sys
import time

from confluent_kafka import KafkaError, Producer

errors = []
results = []
producer = Producer({**json.loads(sys.argv[1]), "error_cb": errors.append, "log_level": 0})
for sent in range(1, 11):
    producer.produce("logins", "librdkafka", on_delivery=lambda error, _: results.append(error))
    while len(results) < sent:
        producer.poll(0.1)
        refusals = [error for error in errors if error.code() == KafkaError._AUTHENTICATION]
        if refusals:
            print(refusals[0].str())
            sys.exit()
    time.sleep(0.3)
print(next(filter(None, results), "produced"))

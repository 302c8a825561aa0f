"""Confluent's Python serializers. Reads a job as JSON, decodes its record, and encodes its value under a new subject."""
import json
import sys

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

job = json.load(sys.stdin)
registry = SchemaRegistryClient({"url": job["url"]})
value, to_dict = job["value"], lambda decoded: decoded

if job["type"] == "PROTOBUF":
    files = descriptor_pb2.FileDescriptorSet.FromString(bytes.fromhex(job["descriptors"]))
    pool = descriptor_pool.DescriptorPool()
    for file in files.file:
        pool.Add(file)
    message = message_factory.GetMessageClass(pool.FindMessageTypeByName(job["message"]))
    value, to_dict = json_format.ParseDict(value, message()), json_format.MessageToDict
    serializer = ProtobufSerializer(message, registry)
    deserializer = ProtobufDeserializer(message, schema_registry_client=registry)
else:
    schema = Schema(job["schema"], job["type"], [SchemaReference(**reference) for reference in job["references"]])
    if job["type"] == "AVRO":
        serializer, deserializer = AvroSerializer(registry, schema), AvroDeserializer(registry)
    else:
        serializer, deserializer = JSONSerializer(schema, registry), JSONDeserializer(None, schema_registry_client=registry)

decoded = deserializer(bytes.fromhex(job["record"]), SerializationContext(job["readTopic"], MessageField.VALUE))
encoded = serializer(value, SerializationContext(job["writeTopic"], MessageField.VALUE))
json.dump({"decoded": to_dict(decoded), "encoded": encoded.hex()}, sys.stdout)

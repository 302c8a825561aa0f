"""Python's side of public-protos.ts. `write` fills messages and serializes them, and `read` compares what Sluice made of them."""
import json
import random
import sys
import tempfile

import grpc_tools
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from google.protobuf.descriptor import FieldDescriptor as Field
from grpc_tools import protoc

SCALARS = {
    Field.CPPTYPE_INT32: [-(2**31), 2**31 - 1],
    Field.CPPTYPE_INT64: [-(2**63), 2**53 + 1],
    Field.CPPTYPE_UINT32: [1, 2**32 - 1],
    Field.CPPTYPE_UINT64: [2**53 + 1, 2**64 - 1],
    Field.CPPTYPE_DOUBLE: [0.1, -1e300, float("inf")],
    Field.CPPTYPE_FLOAT: [0.1, -1.5],
    Field.CPPTYPE_BOOL: [True],
    Field.CPPTYPE_STRING: ["größe ", 'a"b'],
}
WELL_KNOWN = {
    "Timestamp": "2026-03-01T12:00:00.123456789Z",
    "Duration": "-1.000000001s",
    "FieldMask": "a.b,c",
    "Struct": {"a": [None, 1.5, {"b": "c"}]},
    "Value": "text",
    "ListValue": [True],
    "Any": {},
}
DEPTH_MAX = 6
# Confluent's deserializer takes every file of google/type for built in, but lacks these.
NOT_BUILT_IN = {f"google/type/{name}.proto" for name in ["decimal", "interval", "localized_text", "phone_number"]}

job = json.load(sys.stdin)
registry = SchemaRegistryClient({"url": job["url"]})
chance = random.Random(1)


def compile_files(directory, paths):
    with tempfile.TemporaryDirectory() as output:
        includes = [f"-I{grpc_tools.__path__[0]}/_proto", f"-I{directory}"]
        assert protoc.main(["protoc", *includes, "--include_imports", f"-o{output}/set", *paths]) == 0
        with open(f"{output}/set", "rb") as compiled:
            files = descriptor_pb2.FileDescriptorSet.FromString(compiled.read())
    pool = descriptor_pool.DescriptorPool()
    for file in files.file:
        pool.Add(file)
    return pool


def scalar(field):
    if field.enum_type:
        return chance.choice(field.enum_type.values).number
    return b"\x00\xff" if field.type == Field.TYPE_BYTES else chance.choice(SCALARS[field.cpp_type])


def fill(message, depth=0):
    descriptor = message.DESCRIPTOR
    if descriptor.file.package == "google.protobuf" and descriptor.name in WELL_KNOWN:
        return json_format.ParseDict(WELL_KNOWN[descriptor.name], message)

    # The last field of a oneof wins, so the order varies.
    for field in chance.sample(list(descriptor.fields), len(descriptor.fields)):
        value, nested = getattr(message, field.name), field.message_type
        if nested and depth == DEPTH_MAX:
            continue
        if nested and nested.GetOptions().map_entry:
            key, item = scalar(nested.fields_by_name["key"]), nested.fields_by_name["value"]
            if item.message_type:
                fill(value[key], depth + 1)
            else:
                value[key] = scalar(item)
        elif nested:
            fill(value.add() if field.is_repeated else value, depth + 1)
        elif field.is_repeated:
            value.extend([scalar(field), scalar(field)])
        else:
            setattr(message, field.name, scalar(field))
    return message


def write(pool):
    for path in job["paths"]:
        for descriptor in list(pool.FindFileByName(path).message_types_by_name.values())[: job["messagesPerFile"]]:
            message = fill(message_factory.GetMessageClass(descriptor)())
            context = SerializationContext(f"python-{descriptor.full_name}", MessageField.VALUE)
            record = ProtobufSerializer(type(message), registry)(message, context)
            text = json_format.MessageToJson(message, indent=None)
            yield {"path": path, "message": descriptor.full_name, "json": text, "record": record.hex()}


def is_loadable(file):
    return file.name not in NOT_BUILT_IN and all(map(is_loadable, file.dependencies))


def read(pool):
    """Yields the differences."""
    for case in job["cases"]:
        kind = message_factory.GetMessageClass(pool.FindMessageTypeByName(case["message"]))
        expected = json_format.Parse(case["json"], kind())
        context = SerializationContext(case["topic"], MessageField.VALUE)
        deserializer = ProtobufDeserializer(kind, schema_registry_client=registry if is_loadable(kind.DESCRIPTOR.file) else None)
        for source, record in case["records"].items():
            if deserializer(bytes.fromhex(record), context) != expected:
                yield f"{case['message']}: the record of {source} differs"
        for source, text in case["texts"].items():
            if json_format.Parse(text, kind()) != expected:
                yield f"{case['message']}: the JSON of {source} differs"


step = {"write": write, "read": read}[sys.argv[1]]
json.dump(list(step(compile_files(job["directory"], job["paths"]))), sys.stdout)

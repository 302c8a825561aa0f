"""Decodes the payloads on standard input, and compares them with the expected values. See readable.ts."""
import io
import json
import pathlib
import struct
import sys
import tempfile

import avro.io
import avro.schema
import grpc_tools
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from grpc_tools import protoc

DECIMAL = """syntax = "proto3"; package confluent.type;
message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }"""


def decode(reader, payload):
    stream = io.BytesIO(payload)
    value = reader.read(avro.io.BinaryDecoder(stream))
    assert stream.read() == b"", "bytes are left over"
    return value


def typed(text):
    reader = avro.io.DatumReader(avro.schema.parse(text))
    return lambda payload, expected: str(decode(reader, payload)["v"]) == expected


class JsonReader(avro.io.DatumReader):
    """Returns the structure of Avro's JSON encoding, which names the branch of each union."""

    def read_union(self, writers_schema, readers_schema, decoder):
        branch = writers_schema.schemas[decoder.read_long()]
        value = self.read_data(branch, branch, decoder)
        return None if branch.type == "null" else {getattr(branch, "fullname", branch.type): value}

    def read_data(self, writers_schema, readers_schema, decoder):
        if writers_schema.type == "union":
            return self.read_union(writers_schema, readers_schema, decoder)
        value = super().read_data(writers_schema, readers_schema, decoder)
        if isinstance(value, bytes):
            return value.decode("latin1")
        return (writers_schema.type, value) if isinstance(value, float) else value


def is_same(actual, expected):
    if isinstance(actual, tuple):
        code = actual[0][0]
        return struct.pack(code, actual[1]) == struct.pack(code, float(expected))
    if isinstance(actual, dict):
        return actual.keys() == expected.keys() and all(is_same(actual[key], expected[key]) for key in actual)
    if isinstance(actual, list):
        return len(actual) == len(expected) and all(map(is_same, actual, expected))
    return type(actual) is type(expected) and actual == expected


def generated_avro(text):
    # Python's times end with the year 9999, and it refuses symbols beyond ASCII.
    schema = avro.schema.parse(text.replace("logicalType", "ignored").replace("Ü", "UE"), validate_names=False)
    reader = JsonReader(schema)
    return lambda payload, expected: is_same(decode(reader, payload), json.loads(expected.replace("Ü", "UE")))


def generated_protobuf(text):
    with tempfile.TemporaryDirectory() as name:
        root = pathlib.Path(name)
        (root / "confluent/type").mkdir(parents=True)
        (root / "confluent/type/decimal.proto").write_text(DECIMAL)
        (root / "root.proto").write_text(text)
        includes = [f"-I{root}", f"-I{grpc_tools.__path__[0]}/_proto"]
        assert protoc.main(["protoc", *includes, "--include_imports", f"-o{root}/set", "root.proto"]) == 0
        files = descriptor_pb2.FileDescriptorSet.FromString((root / "set").read_bytes())

    pool = descriptor_pool.DescriptorPool()
    for file in files.file:
        pool.Add(file)
    message = message_factory.GetMessageClass(pool.FindMessageTypeByName("p0.File"))
    # Unlike messages, bytes that hold NaN are equal. The payload's first byte is the message's index.
    canonical = lambda value: value.SerializeToString(deterministic=True)
    return lambda payload, expected: canonical(message.FromString(payload[1:])) == canonical(
        json_format.Parse(expected, message())
    )


cases = json.load(sys.stdin)
failures = 0
for name, checker in [("typed", typed), ("avro", generated_avro), ("protobuf", generated_protobuf)]:
    equal = 0
    for case in cases[name]:
        check = checker(case["schema"])
        for value in case["values"]:
            if check(bytes.fromhex(value["hex"]), value["expected"]):
                equal += 1
            else:
                failures += 1
                print(f"{name}: {value['text']} was not read as {value['expected']}")
    print(f"readable, {name}: {equal} values are equal")
sys.exit(1 if failures else 0)

"""Reads the files of sink-values.ts, and compares each value with the one in its manifest."""
import base64, collections, json, re, struct, sys, warnings
from datetime import date
from decimal import Decimal, getcontext

import avro.datafile, avro.errors, avro.io, avro.schema
import duckdb
import pyarrow as pa, pyarrow.parquet

getcontext().prec = 200
NANOS = {"days": 86_400 * 10**9, "millis": 10**6, "micros": 10**3, "nanos": 1}

# What a reader cannot hold, whatever the file says. pyarrow reads all of it.
LIMITS = {
    "DuckDB": {
        "decimal65": "it reads more than 38 digits as a double",
        "millis": "its timestamps are microseconds",
        "nanos": "its timestamps with a zone are microseconds",
        "timeNanos": "its times with a zone are microseconds",
    }
}


def normal(schema, value):
    """Takes the manifest's notation or what a reader returns, and makes it comparable."""
    kind, type_ = schema.get("kind"), schema["type"]
    if value is None:
        return None
    if kind == "decimal":
        is_raw = isinstance(value, bytes)
        return Decimal(int.from_bytes(value, "big", signed=True)).scaleb(-schema["scale"]) if is_raw else Decimal(value)
    if type_.startswith("int"):
        return int(value)
    if type_.startswith("float"):
        number = float(value)
        return "NaN" if number != number else struct.pack("f" if type_ == "float32" else "d", number)
    if type_ == "bytes":
        return value.hex() if isinstance(value, bytes) else value
    if type_ == "array":
        return [normal(schema["items"], item) for item in value]
    if type_ == "map":
        pairs = value.items() if isinstance(value, dict) else [p.values() if isinstance(p, dict) else p for p in value]
        return [(normal(schema["keys"], key), normal(schema["values"], item)) for key, item in pairs]
    if type_ == "struct":
        return {name: normal(own, value[name]) for name, own in schema["fields"].items()}
    return value


def leaf_of(schema):
    return schema["fields"]["required"]


def rows_of(table, schema):
    """Python has no nanoseconds, and only the years 1 to 9999, so times are compared as counts of their unit."""
    leaf, found = leaf_of(schema), table.schema.field("required").type
    if leaf.get("kind") == "decimal":
        assert pa.types.is_decimal(found) or leaf["precision"] > 76, found
    if "unit" in leaf:
        assert str(found).startswith(leaf["kind"]), found
        count = pa.int32() if found.bit_width == 32 else pa.int64()
        table = table.cast(pa.schema({"required": count, "optional": count, "list": pa.list_(count)}))
        unit = {"ms": "millis", "us": "micros", "ns": "nanos"}.get(getattr(found, "unit", None), "days")

        def rescale(value):
            if isinstance(value, list):
                return [rescale(item) for item in value]
            return None if value is None else Decimal(value) * NANOS[unit] / NANOS[leaf["unit"]]

        return [{name: rescale(value) for name, value in row.items()} for row in table.to_pylist()]
    return table.to_pylist()


def read_pyarrow(path, schema, _):
    table = pyarrow.parquet.read_table(path)
    table.validate(full=True)
    return rows_of(table, schema)


def read_duckdb(path, schema, _):
    return rows_of(duckdb.read_parquet(path).to_arrow_table(), schema)


def without_logical_types(node):
    if isinstance(node, dict):
        return {key: without_logical_types(value) for key, value in node.items() if key != "logicalType"}
    return [without_logical_types(item) for item in node] if isinstance(node, list) else node


def read_avro(path, schema, _):
    """The schema must be valid as it is. The values are read without logical types, for the reason in `rows_of`."""
    with warnings.catch_warnings():
        warnings.simplefilter("error", avro.errors.IgnoredLogicalType)
        warnings.filterwarnings("ignore", "Unknown time(stamp)?-nanos")
        reader = avro.datafile.DataFileReader(open(path, "rb"), avro.io.DatumReader())
    written = json.loads(reader.schema)
    leaf, declared = leaf_of(schema), written["fields"][0]["type"]
    if "kind" in leaf:
        assert declared["logicalType"].startswith(leaf["kind"]), declared
    if leaf.get("kind") == "decimal":
        for own in (leaf, schema["fields"]["optional"], schema["fields"]["list"]["items"]):
            own["scale"] = declared["scale"]
    reader.datum_reader.writers_schema = avro.schema.parse(json.dumps(without_logical_types(written)))
    reader.datum_reader.readers_schema = None
    return list(reader)


def read_json(path, schema, _):
    def decode(value):
        if isinstance(value, list):
            return [decode(item) for item in value]
        return base64.b64decode(value) if isinstance(value, str) and leaf_of(schema)["type"] == "bytes" else value

    rows = [json.loads(line, parse_float=Decimal) for line in open(path, "rb")]
    return [{name: decode(value) for name, value in row.items()} for row in rows]


def read_bytes(path, schema, expected):
    """Records may contain the separator, so only the whole can be compared."""
    assert open(path, "rb").read() == b"".join(bytes.fromhex(row) + b"\n" for row in expected)
    return expected


def count_of(text, unit):
    if text.endswith(" ns"):
        return int(text[:-3]) // NANOS[unit]
    year, month, day, hour, minute, second, fraction = re.fullmatch(r"(.+)-(..)-(..)T(..):(..):(..)\.(\d+)Z", text).groups()
    days = date(int(year), int(month), int(day)).toordinal() - date(1970, 1, 1).toordinal()
    seconds = ((days * 24 + int(hour)) * 60 + int(minute)) * 60 + int(second)
    return (seconds * 10**9 + int(fraction.ljust(9, "0"))) // NANOS[unit]


def java_text(schema, value):
    """What Java's toString gives for the nested cases, whose leaves are strings and integers."""
    if value is None:
        return "null"
    if schema["type"] == "array":
        return "[" + ", ".join(java_text(schema["items"], item) for item in value) + "]"
    if schema["type"] == "map":
        return "{" + ", ".join(f"{key}={java_text(schema['values'], item)}" for key, item in value) + "}"
    if schema["type"] == "struct":
        fields = [f"{name}={java_text(own, value[name])}" for name, own in schema["fields"].items() if value[name] is not None]
        return "Struct{" + ",".join(fields) + "}"
    return value


def read_text(path, schema, expected):
    text = open(path, "rb").read().decode()
    if schema["type"] in ("string", "array", "map", "struct"):
        assert text == "".join(java_text(schema, row) + "\n" for row in expected), text[:200]
        return expected

    def parse(line):
        if line == "null":
            return None
        if "unit" in schema:
            return count_of(line, schema["unit"])
        if schema["type"] == "bytes" and "kind" not in schema:
            return base64.b64decode(line)
        return json.loads(line) if schema["type"] == "boolean" else line

    return [parse(line) for line in text.split("\n")[:-1]]


READERS = {
    "parquet": {"pyarrow": read_pyarrow, "DuckDB": read_duckdb},
    "avro": {"Apache Avro": read_avro},
    "json": {"json": read_json},
    "bin": {"bytes": read_bytes},
    "txt": {"file sink": read_text},
}

counts, failures = collections.Counter(), 0
for file in json.load(open(sys.argv[1])):
    name, path, schema, expected = file["name"], file["path"], file["schema"], file["rows"]
    for reader, read in READERS[path.rsplit(".", 1)[1]].items():
        if name in LIMITS.get(reader, {}):
            continue
        try:
            rows = read(path, schema, expected)
            assert len(rows) == len(expected), len(rows)
            for row, wanted in zip(rows, expected):
                assert normal(schema, row) == normal(schema, wanted), (row, wanted)
            counts[reader] += 1
        except Exception as error:
            failures += 1
            print(f"{reader} differs on {path.rsplit('/', 1)[1]}: {error!r}"[:400])

for reader, count in counts.items():
    print(f"{reader}: {count} files are equal")
    for name, reason in LIMITS.get(reader, {}).items():
        print(f"  not {name}: {reason}")
sys.exit(1 if failures else 0)

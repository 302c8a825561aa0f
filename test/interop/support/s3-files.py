"""Reads the files of s3-files.ts, and compares every value."""
import base64, decimal, gzip, json, os, sys
from datetime import datetime, time, timedelta, timezone

import fastavro
import pyarrow.parquet

decimal.getcontext().prec = 80
EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)


def expected(n):
    return {
        "id": 2**63 - 1 - n,
        "amount": decimal.Decimal((10**37 + n) * (-1 if n % 2 else 1)).scaleb(-10) if n % 3 else None,
        "at": EPOCH + timedelta(microseconds=(n - 100) * 1_000_003),
        "day": EPOCH.date() + timedelta(days=n - 100),
        "time": time(microsecond=n),
        "small": n % 256 - 128,
        "ratio": n / 7,
        "flag": n % 2 == 0,
        "note": f"😀 {n}" * 50 if n % 5 else None,
        "blob": bytes([0, 255, n % 256]),
        "list": [None, [], [n, None]][n % 3],
        "map": {"k": n} if n % 2 else {},
        "inner": {"text": "x"} if n % 4 else None,
    }


def from_json(line):
    row = json.loads(line, parse_float=decimal.Decimal)
    return row | {
        "at": EPOCH + timedelta(microseconds=row["at"]),
        "day": EPOCH.date() + timedelta(days=row["day"]),
        "time": time(microsecond=row["time"]),
        "ratio": float(row["ratio"]),
        "blob": base64.b64decode(row["blob"]),
    }


def read(path):
    if path.endswith(".avro"):
        return list(fastavro.reader(open(path, "rb")))
    if path.endswith(".parquet"):
        return pyarrow.parquet.read_table(path).to_pylist(maps_as_pydicts="strict")
    return [from_json(line) for line in gzip.open(path)]


for path in sys.argv[2:]:
    rows = read(path)
    assert len(rows) == int(sys.argv[1]), (path, len(rows))
    for n, row in enumerate(rows):
        assert row == expected(n), (path, row, expected(n))
    print(f"{os.path.basename(path)}: {len(rows)} rows are equal")

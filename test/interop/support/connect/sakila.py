"""Prints the rows of the Parquet files in a directory as JSON, with each value as sakila.ts has MySQL print it."""
import datetime, json, pathlib, sys

import pyarrow.parquet


def text(value):
    if value is None:
        return "NULL"
    if isinstance(value, (str, bytes)):
        return (value.encode() if isinstance(value, str) else value).hex()
    if isinstance(value, datetime.datetime):
        return value.replace(tzinfo=None).isoformat(" ")
    return str(value)


tables = [pyarrow.parquet.read_table(path) for path in pathlib.Path(sys.argv[1]).iterdir()]
json.dump([{name: text(value) for name, value in row.items()} for table in tables for row in table.to_pylist()], sys.stdout)

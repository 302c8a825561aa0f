"""Reads a JSON list of SQL texts per line, and writes the rows of each."""
import json
import sys

import duckdb

connection = duckdb.connect(config={"threads": 1})
for line in sys.stdin:
    try:
        response = {"result": [connection.execute(sql).fetchall() for sql in json.loads(line)]}
    except duckdb.Error as error:
        response = {"error": str(error)}
    print(json.dumps(response), flush=True)

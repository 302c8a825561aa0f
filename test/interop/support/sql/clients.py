"""Creates, inserts, pushes and pulls with the two Python clients for ksqlDB. Its argument is the server's URL."""
import asyncio
import sys

# The package's DB-API layer cannot start, because its wheel lacks a grammar file. This is the client below that layer.
from jetblack_ksql_dbapi._ksql_client_async import AsyncKsqlDbClient
from ksqldb import KSQLdbClient

URL = sys.argv[1]


def statements(name):
    return [
        f"CREATE STREAM {name} (k STRING KEY, n INT) WITH (KAFKA_TOPIC='{name}', PARTITIONS=2, VALUE_FORMAT='JSON');",
        f"CREATE TABLE {name}_sums AS SELECT k, SUM(n) AS total FROM {name} GROUP BY k;",
    ]


async def eventually(read, expected):
    for _ in range(100):
        rows = await read()
        if rows == expected:
            return
        await asyncio.sleep(0.2)
    raise AssertionError(f"expected {expected}, got {rows}")


async def with_ksqldb():
    client = KSQLdbClient(URL)
    for statement in statements("first"):
        client.ksql(statement)
    client.inserts_stream("first", [{"k": "a", "n": 1}, {"k": "a", "n": 2}])

    async def rows(sql):
        return [row async for row in client.query_async(sql, {"auto.offset.reset": "earliest"})][1:]

    await eventually(lambda: rows("SELECT n FROM first EMIT CHANGES LIMIT 2;"), [[1], [2]])
    await eventually(lambda: rows("SELECT total FROM first_sums WHERE k = 'a';"), [[3]])


async def with_jetblack():
    client = AsyncKsqlDbClient(URL)
    for statement in statements("second"):
        await client.ksql(statement)
    for n in (1, 2):
        await client.ksql(f"INSERT INTO second (k, n) VALUES ('a', {n});")

    async def rows(sql):
        return [row async for row in client.query_stream(sql, properties={"auto.offset.reset": "earliest"})]

    await eventually(lambda: rows("SELECT n FROM second EMIT CHANGES LIMIT 2;"), [{"N": 1}, {"N": 2}])
    await eventually(lambda: rows("SELECT total FROM second_sums WHERE k = 'a';"), [{"TOTAL": 3}])
    await client.close()


asyncio.run(with_ksqldb())
asyncio.run(with_jetblack())

/** COLLECT_SET finds a value among those that it has stored. */
import { expect, it } from 'vitest'
import { on, rowsOf, run } from './sandbox.ts'
import { startSqlCluster, stream } from './servers.ts'

it.each([
  ['DOUBLE', ["CAST('NaN' AS DOUBLE)", "CAST('-0.0' AS DOUBLE)", '0e0', 'NULL', '1.5e0'], 4],
  ['BIGINT', ['1', '9007199254740993', '9007199254740992', 'NULL'], 4],
  ['DECIMAL(6, 2)', ['1.5', '1.50', '10', '1', '0', 'NULL'], 5],
  ['STRING', ["'null'", 'NULL', "'$1'", "''"], 4],
  ['BYTES', ["TO_BYTES('a', 'utf8')", "TO_BYTES('', 'utf8')", 'NULL'], 3],
  ['ARRAY<INT>', ['ARRAY[1, 2]', 'ARRAY[2, 1]', 'NULL'], 3],
])('keeps each %s once', async (type, values, count) => {
  const inserts = [...values, ...values].map((value) => `INSERT INTO s VALUES ('k', ${value});`)
  const sandbox = await run(`SET 'ksql.functions.max.items' = '${count}';
    CREATE STREAM s (k STRING KEY, v ${type}) ${on('s', "VALUE_FORMAT='AVRO'")};
    CREATE TABLE r AS SELECT k, ARRAY_LENGTH(COLLECT_SET(v)) AS n FROM s GROUP BY k; ${inserts.join('')}`)
  expect((await rowsOf(sandbox, 'R')).at(-1)).toBe(`k: ${count}`)
})

it('keeps each value once through an abort and a restore', async () => {
  await using cluster = await startSqlCluster()
  const first = await cluster.start()
  await first.execute(`${stream('S', 'k STRING KEY, v STRING, id BIGINT')}
    CREATE TABLE r AS SELECT k, COUNT(*), ARRAY_LENGTH(COLLECT_SET(CAST(v AS DOUBLE))),
      ARRAY_LENGTH(COLLECT_SET(id)), ARRAY_LENGTH(COLLECT_SET(CAST(id AS DECIMAL(20, 2)))) FROM s GROUP BY k;`)
  const records = [
    '{"v":"NaN","id":9007199254740993}',
    '{"v":"-0.0","id":9007199254740992}',
    '{"v":"0","id":1}',
    '{}',
  ]
  const round = async (server, count) => {
    await cluster.send(
      'S',
      records.map((value) => ({ key: 'k', value })),
    )
    await cluster.virtual.until(async () =>
      expect(await server.rows('SELECT * FROM r;')).toEqual([['k', count, 3, 4, 4]]),
    )
  }

  const abort = cluster.virtual.cluster.fail('TxnOffsetCommit', { code: 'ILLEGAL_GENERATION', times: 1 })
  await round(first, 4)
  expect(abort.count).toBe(1)
  await first.close()
  await round(await cluster.start(), 8)
})

/** Scans of a table whose partitions are on two servers, in virtual time. */
import { expect, it } from 'vitest'
import { EARLIEST } from './api.ts'
import { startSqlCluster } from './servers.ts'

const ODD_KEYS = ['', '\0', 'k', 'k\0', 'k\0\0', 'k ', '$1', '"', 'ÿ', 'zoë', '😀']
const KEYS = [...ODD_KEYS, ...Array.from({ length: 1_400 }, (_, index) => `k${index}`)]

it('returns each row once, within its bounds', async () => {
  await using cluster = await startSqlCluster()
  const servers = [await cluster.start(), await cluster.start()]
  await servers[0].execute(
    `CREATE TABLE s (k STRING PRIMARY KEY, v STRING) WITH (KAFKA_TOPIC='s', PARTITIONS=2, VALUE_FORMAT='JSON');
    CREATE TABLE t AS SELECT * FROM s;`,
    EARLIEST,
  )
  const textOf = (key) => (key === 'k7' ? 'ü'.repeat(200_000) : key)
  await cluster.send(
    's',
    KEYS.map((key) => ({ key, value: JSON.stringify({ v: textOf(key) }) })),
  )
  await cluster.virtual.until(async () => {
    const { members } = (
      await cluster.client.admin.describeGroups([
        (await cluster.client.admin.listGroups()).find(({ groupId }) => groupId.includes('query.')).groupId,
      ])
    )[0]
    return members.filter(({ assignment }) => assignment.length > 0).length === 2
  })

  for (const server of servers)
    for (const [where, keys] of [
      ['', KEYS],
      ["WHERE k >= 'k1' AND k <= 'k998'", KEYS.filter((key) => key >= 'k1' && key <= 'k998')],
      ["WHERE k > 'k' AND k < 'k1'", ['k\0', 'k\0\0', 'k ', 'k0']],
      ["WHERE k > 'z' AND k < 'a'", []],
    ]) {
      const rows = await server.rows(`SELECT * FROM t ${where};`)
      expect(rows.map(([key]) => key).sort()).toEqual(keys.toSorted())
      expect(rows.filter(([key, value]) => value !== textOf(key))).toEqual([])
    }
})

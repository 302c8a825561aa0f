/** Pull queries on a server whose queries share a budget of commits, in virtual time. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { CommitBudget } from '../../../src/streams/runtime/commit-budget.ts'
import { startSqlCluster } from './servers.ts'

it('does not make pull queries wait for the longer commit interval', async () => {
  // Stands for twenty other busy queries.
  const crowded = vi.spyOn(CommitBudget.prototype, 'intervalMs', 'get').mockReturnValue(500)
  onTestFinished(() => crowded.mockRestore())
  await using cluster = await startSqlCluster()
  const { virtual } = cluster
  const server = await cluster.start()
  await server.execute(`CREATE STREAM s (a INT) WITH (KAFKA_TOPIC='s', PARTITIONS=2, VALUE_FORMAT='JSON');
    CREATE TABLE t AS SELECT a, COUNT(*) AS n FROM s GROUP BY a;`)

  const waitsMs = []
  const pull = async () => {
    const startMs = virtual.clock.monotonicMs()
    const body = JSON.stringify({ ksql: 'SELECT * FROM t;' })
    const headers = { 'content-type': 'application/json' }
    await virtual.world.http.request({
      url: `${server.url}/query`,
      method: 'POST',
      headers,
      body,
      timeoutMs: 10_000,
      responseBytesMax: 100_000,
    })
    waitsMs.push(virtual.clock.monotonicMs() - startMs)
  }
  for (let index = 0; index < 140; index++) {
    await cluster.send('s', [{ key: `k${index % 5}`, value: `{"a":${index % 7}}` }])
    if (index > 30 && index % 4 === 0) void pull()
    await virtual.pass(100)
  }
  // The first ones wait for the first check.
  const later = waitsMs.slice(8)
  expect(later.length).toBeGreaterThan(15)
  expect(Math.max(...later)).toBeLessThan(750)
})

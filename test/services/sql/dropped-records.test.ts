/** What a persistent query leaves out stays on record. */
import { expect, it } from 'vitest'
import { EARLIEST, SKIPPING } from './api.ts'
import { startSqlCluster, stream } from './servers.ts'

it('names the topic of dropped records, and has its warnings and its processing log after a restart', async () => {
  await using cluster = await startSqlCluster()
  const first = await cluster.start()
  await first.execute(
    `${stream('e', 'shop STRING')} CREATE TABLE t AS SELECT shop, COUNT(*) AS n FROM e GROUP BY shop;`,
    { ...EARLIEST, ...SKIPPING },
  )
  await cluster.send('e', [{ value: '{"shop":null}' }, { value: '{' }, { value: '{"shop":"a"}' }])
  const explain = async (server) => {
    const [{ queryDescriptions }] = await server.execute('SHOW QUERIES EXTENDED;')
    const [{ warnings, processingLog }] = queryDescriptions
    return [...warnings, ...processingLog].map(({ message }) => message)
  }
  await cluster.virtual.until(async () => expect(await explain(first)).toHaveLength(3))
  const [topic] = await cluster.topicsWith('-dropped-records')
  const before = await explain(first)
  expect(before).toEqual([
    expect.stringContaining(
      `null key in a table, a group or a join; the last is at offset 0 of e-0. See topic ${topic}`,
    ),
    expect.stringContaining('1 record was dropped for a failure in decoding'),
    expect.stringContaining('Failed to decode the record at offset 1 of e-0: '),
  ])

  await first.close()
  const second = await cluster.start()
  await cluster.virtual.until(async () => expect(await explain(second)).toEqual(before))

  await second.execute('DROP TABLE t;')
  await cluster.virtual.until(async () => expect(await cluster.topicsWith('-dropped-records')).toEqual([]))
})

/** The topic that has a copy of each record that the results lack. */
import { expect, it } from 'vitest'
import { windows } from '../../src/streams/index.ts'
import { clicks, ONE_PARTITION, out, simulated, topologyOf } from './support.ts'

const DROPPED = 'app-dropped-records'

const counts = () =>
  topologyOf((builder) =>
    builder
      .stream(clicks)
      .groupByKey()
      .windowedBy(windows.hopping({ sizeMs: 20, advanceMs: 10, graceMs: 0 }))
      .count({ name: 'counts' })
      .toStream()
      .selectKey(({ key }) => key)
      .to(out),
  )

const copiesIn = (records) =>
  records.map(({ key, value, headers }) => {
    const read = (name) => headers.find((header) => header.key === name)?.value.toString()
    const place = ['topic', 'partition', 'offset', 'timestamp'].map((field) => read(`sluice.source.${field}`))
    return [read('sluice.drop.reason'), place.join(' '), `${key}=${value}`, read('sluice.error.name')]
  })

it('keeps each late, keyless and skipped record, and their counts across a restart', async () => {
  const { start, send, until, read } = await simulated(ONE_PARTITION)
  await send(
    'clicks',
    { key: 'a', value: '1', timestampMs: 100 },
    { key: 'a', value: '2', timestampMs: 15 },
    { key: null, value: '3', timestampMs: 101 },
    { key: 'a', value: '{', timestampMs: 102 },
  )
  const first = start(counts(), { onError: 'skip' })
  await until(() => first.warnings().length === 3)
  await first.close()

  const second = start(counts())
  await until(() => second.warnings().length === 3)
  expect(second.warnings()).toEqual(first.warnings())
  expect(second.streams.metrics().droppedTotal).toBe(3)
  expect(copiesIn(await read(DROPPED))).toEqual([
    ['late', 'clicks 0 1 15', 'a=2', undefined],
    ['null-key', 'clicks 0 2 101', 'null=3', undefined],
    ['undecodable', 'clicks 0 3 102', 'a={', 'SyntaxError'],
  ])
})

it('commits a copy with the results, so work that is repeated leaves one', async () => {
  const { start, send, until, read, received } = await simulated(ONE_PARTITION)
  let failures = 1
  const failingOnce = topologyOf((builder) =>
    builder
      .stream(clicks)
      .peek((key) => {
        if (key === 'b' && failures-- > 0) throw Object.assign(new Error('down'), { retriable: true })
      })
      .groupByKey()
      .count()
      .toStream()
      .to(out),
  )
  const { streams } = start(failingOnce, { commitIntervalMs: 5_000 })
  await until(() => streams.state === 'running')
  await send('clicks', { key: null, value: '1' })
  await until(() => streams.metrics().droppedTotal === 1)
  expect(await read(DROPPED)).toEqual([])

  await send('clicks', { key: 'b', value: '1' })
  await until(() => received.length === 1)
  const { dropped, droppedTotal } = streams.metrics()
  expect({ met: dropped['null-key'], droppedTotal, copies: (await read(DROPPED)).length }).toEqual({
    met: 2,
    droppedTotal: 1,
    copies: 1,
  })
})

it('keeps the position of a record that is too large for the topic', async () => {
  const { start, send, until, read } = await simulated(ONE_PARTITION)
  await send('clicks', { key: null, value: JSON.stringify('x'.repeat(2_000)), timestampMs: 1 })
  const app = start(counts(), { topicConfigs: { 'max.message.bytes': 2_000 } })
  await until(() => app.warnings().length === 1)
  await app.close()
  expect(copiesIn(await read(DROPPED))).toEqual([['null-key', 'clicks 0 0 1', 'null=null', undefined]])
})

it('creates the topic again after it was deleted', async () => {
  const { start, send, until, read, admin } = await simulated(ONE_PARTITION)
  const app = start(counts())
  await until(() => app.streams.state === 'running')
  await admin('deleteTopics', [DROPPED])
  await send('clicks', { key: null, value: '1', timestampMs: 1 })
  await until(() => app.streams.metrics().droppedTotal === 1 && app.streams.metrics().rebalances > 1)
  await until(() => app.streams.state === 'running' && app.streams.metrics().lag === 0)
  expect(await read(DROPPED)).toHaveLength(1)
})

it.each(['ALL', 'CREATE', 'WRITE'])('only counts if it is denied %s on the topic', async (operation) => {
  const { start, send, until, admin, received } = await simulated(ONE_PARTITION, {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  })
  const acl = { resourceType: 'topic', resourceName: DROPPED, principal: 'User:*' }
  const onCluster = { ...acl, resourceType: 'cluster', resourceName: 'kafka-cluster' }
  await admin('createAcls', [
    { ...acl, operation: 'ALL', permission: 'allow' },
    { ...acl, operation, permission: 'deny' },
    { ...onCluster, operation: 'ALL', permission: 'allow' },
    { ...onCluster, operation: 'CREATE', permission: 'deny' },
  ])
  await send('clicks', { key: null, value: '1', timestampMs: 1 }, { key: 'a', value: '1', timestampMs: 1 })
  const app = start(counts())
  await until(() => received.length === 1 && app.warnings().length === 2)
  expect(app.warnings()).toEqual([
    expect.stringContaining(`Dropped records are only counted, because topic ${DROPPED} is not available`),
    expect.stringContaining('1 record was dropped for a null key'),
  ])
})

it.each([
  [{}, '-1'],
  [{ 'retention.ms': 1000 }, '1000'],
])('keeps dead letters for ever, and copies unless topicConfigs is %j', async (topicConfigs, retentionMs) => {
  const { start, send, until, admin } = await simulated(ONE_PARTITION)
  await send('clicks', { key: null, value: '3' })
  const instance = start(counts(), { onError: { deadLetter: 'letters' }, topicConfigs })
  await until(() => instance.warnings().length === 1)
  const retentionOf = async (name) =>
    (await admin('describeConfigs', [{ type: 'topic', name }]))[0].configs['retention.ms'].value
  expect([await retentionOf('letters'), await retentionOf(DROPPED)]).toEqual(['-1', retentionMs])
})

/** What one unusual record or topic does to the rest of a mirror. */
import { createHash } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { readMetric } from '../virtual.ts'
import { startClusters } from './support.ts'

const valuesOf = (records) =>
  records.map(({ value }) => (value.length > 9 ? `${value.length} bytes` : `${value}`))
const noise = (bytes) => createHash('shake256', { outputLength: bytes }).update('seed').digest()

async function sizeOf({ admin }, topic) {
  const [{ replicas }] = await admin.describeLogDirs([1])
  return replicas.find((one) => one.topic === topic).sizeBytes
}

it.each(['gzip', 'snappy', 'lz4', 'zstd'])(
  'copies a record that fits only with %s, and keeps it compressed',
  async (compression) => {
    await using clusters = await startClusters({ topics: ['big', 'plain'] })
    const { virtual, a, b } = clusters
    await virtual.run(a.client.producer({ compression }).send('big', { value: 'x'.repeat(2_000_000) }))
    await a.send('plain', { value: 'y'.repeat(100_000) })
    const running = await clusters.mirror()
    await running.until({ safe: true })
    expect(valuesOf(await b.read('big'))).toEqual(['2000000 bytes'])
    expect(await sizeOf(b, 'big')).toBeLessThan((await sizeOf(a, 'big')) + 1_000)
    expect(await sizeOf(b, 'plain')).toBeGreaterThan(100_000)
    expect(running.logs.filter((line) => /^error/.test(line))).toEqual([])
  },
)

it('copies a record from before the limit was lowered, and one from the future, and ends with the same limit', async () => {
  const configs = { 'message.timestamp.after.max.ms': String(2n ** 63n - 1n) }
  await using clusters = await startClusters({ topics: [{ name: 't', configs }] })
  const { a, b } = clusters
  await a.send('t', [{ value: 'a' }, { value: noise(50_000) }, { value: 'b', timestampMs: 2 ** 47 }])
  await a.admin.alterConfigs([{ type: 'topic', name: 't', set: { 'max.message.bytes': 1_000 } }])
  const running = await clusters.mirror()
  await running.until({ safe: true })
  expect(valuesOf(await b.read('t'))).toEqual(['a', '50000 bytes', 'b'])
  expect((await b.configsOf('t'))['max.message.bytes']).toBe('1000')
})

it('copies a record without a key from before its topic was compacted, and restores the configs', async () => {
  await using clusters = await startClusters({ topics: ['t'] })
  const { virtual, a, b } = clusters
  await a.send('t', [{ value: 'a' }, { key: 'k', value: 'b' }])
  await a.admin.alterConfigs([{ type: 'topic', name: 't', set: { 'cleanup.policy': 'compact' } }])
  const running = await clusters.mirror()
  await running.until({ safe: true })
  await virtual.pass(11_000)
  expect(valuesOf(await b.read('t'))).toEqual(['a', 'b'])
  expect(await b.configsOf('t')).toMatchObject({ 'cleanup.policy': 'compact', 'retention.ms': '604800000' })
})

it('halts only the partition of a refused record, says so everywhere, and continues when the target takes it', async () => {
  const small = { name: 't', configs: { 'max.message.bytes': 1_000 } }
  await using clusters = await startClusters({ topics: ['t', 'u'] }, { topics: [small] })
  const { virtual, a, b } = clusters
  await a.send('t', [{ value: 'a' }, { value: noise(5_000) }, { value: 'b' }])
  await a.send('u', { value: 'a' })
  await a.commit('g', 't', 3)
  const running = await clusters.mirror({ 'config.properties.exclude': 'max.message.bytes' })
  await virtual.pass(10_000)
  await a.send('t', { value: 'c' })
  await a.send('u', { value: 'b' })
  await virtual.pass(10_000)

  const reason = /The record at offset 1 of t-0 failed in KAFKA_PRODUCE.*exceeds/
  expect([valuesOf(await b.read('t')), valuesOf(await b.read('u'))]).toEqual([['a'], ['a', 'b']])
  expect((await running.status()).blockers).toContainEqual(expect.stringMatching(reason))
  expect(running.logs).toContainEqual(expect.stringMatching(reason))
  const byTopic = async (name) =>
    (await readMetric(running, name)).map((line) => `${line[0]} ${line.split(' ')[1]}`)
  expect([await byTopic('mirror_halted'), await byTopic('mirror_lag')]).toEqual([
    ['t 1', 'u 0'],
    ['t 3', 'u 0'],
  ])

  await b.admin.alterConfigs([{ type: 'topic', name: 't', set: { 'max.message.bytes': 10_000 } }])
  await virtual.pass(15_000)
  await running.until({ safe: true })
  const copied = await b.read('t')
  expect(valuesOf(copied)).toEqual(['a', '5000 bytes', 'b', 'c'])
  expect((await b.committed('g')).offset).toBe(copied[2].offset + 1)
  expect([await byTopic('mirror_halted'), await byTopic('mirror_lag')]).toEqual([
    ['t 0', 'u 0'],
    ['t 0', 'u 0'],
  ])
})

it('counts the lag from the committed position, and reports a stall, while the target does not acknowledge', async () => {
  await using clusters = await startClusters({ records: { t: ['a'] } })
  const { virtual, a, b } = clusters
  const running = await clusters.mirror()
  await running.until({ safe: true })
  const outage = b.cluster.fail('Produce', { code: 'NOT_ENOUGH_REPLICAS', topic: 't' })
  await a.send('t', [{ value: 'b' }, { value: 'c' }])
  await virtual.pass(25_000)
  expect(await readMetric(running, 'mirror_lag')).toEqual([expect.stringMatching(/ 2$/)])
  expect(await readMetric(running, 'problems')).toContainEqual(expect.stringMatching(/,0,stalled 1$/))

  outage.end()
  await running.until({ safe: true })
  expect((await readMetric(running, 'problems')).filter((line) => !line.endsWith(' 0'))).toEqual([])
})

it('reports a stall without a break for as long as the source is down', async () => {
  await using clusters = await startClusters({ records: { t: ['a'] } })
  const { virtual, a } = clusters
  const running = await clusters.mirror()
  await running.until({ safe: true })
  await a.cluster.kill(1)
  await virtual.pass(25_000)
  for (let seconds = 0; seconds < 60; seconds += 3) {
    await virtual.pass(3_000)
    expect(await readMetric(running, 'problems')).toContainEqual(expect.stringMatching(/,0,stalled 1$/))
  }

  await a.cluster.restart(1)
  await virtual.until(async () =>
    expect((await readMetric(running, 'problems')).filter((line) => !line.endsWith(' 0'))).toEqual([]),
  )
})

describe.each([1, 10])('with a refresh every %i s', (seconds) => {
  async function start() {
    const clusters = await startClusters({ records: { t: ['a', 'b'], u: ['a'] } })
    const running = await clusters.mirror({ 'refresh.topics.interval.seconds': seconds })
    await running.until({ safe: true })
    const survives = () =>
      clusters.virtual.run(Promise.race([running.failure, clusters.a.client.admin.listTopics()]))
    return { ...clusters, running, survives }
  }

  it('drops a topic that is deleted in the source, and keeps its copy', async () => {
    await using test = await start()
    await test.a.admin.deleteTopics(['t'])
    await test.a.send('u', { value: 'b' })
    await test.virtual.pass(15_000)
    await test.survives()
    await test.running.until({ safe: true, topics: [{ topic: 'u', lag: 0 }] })
    expect([valuesOf(await test.b.read('t')), valuesOf(await test.b.read('u'))]).toEqual([
      ['a', 'b'],
      ['a', 'b'],
    ])
  })

  it('starts a copy over that is deleted in the target', async () => {
    await using test = await start()
    await test.b.admin.deleteTopics(['t'])
    await test.a.send('t', { value: 'c' })
    await test.virtual.pass(15_000)
    await test.survives()
    await test.running.until({ safe: true })
    expect(valuesOf(await test.b.read('t'))).toEqual(['a', 'b', 'c'])
  })
})

it('halts a topic that it may not read, until it may again', async () => {
  await using clusters = await startClusters({ records: { t: ['a'], u: ['a'] } })
  const { virtual, a, b } = clusters
  const denial = a.cluster.fail('Fetch', { code: 'TOPIC_AUTHORIZATION_FAILED', topic: 't' })
  const running = await clusters.mirror()
  await running.until({
    blockers: expect.arrayContaining([expect.stringMatching(/t-0 is halted.*not authorized/)]),
  })
  await virtual.until(async () => (await b.read('u')).length === 1)
  denial.end()
  await running.until({ safe: true })
  expect(valuesOf(await b.read('t'))).toEqual(['a'])
})

it("keeps the names for an empty alias and separator, and warns of MirrorMaker 2's defaults", async () => {
  await using clusters = await startClusters({ records: { t: ['a'] } })
  const configs = {
    'source.cluster.alias': '',
    'replication.policy.separator': '',
    'emit.heartbeats.enabled': true,
  }
  const running = await clusters.mirror(configs, { prefix: 'east' })
  await running.until({ safe: true, topics: [{ target: 't' }] })
  expect(running.logs.filter((line) => line.includes('emit.'))).toEqual([
    'warn: emit.heartbeats.enabled has no effect: there is no heartbeats topic; use the metrics',
  ])
})

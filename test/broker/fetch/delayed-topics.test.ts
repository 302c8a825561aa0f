/** `delivery.delay.ms` on every read path, in virtual time. */
import { describe, expect, it } from 'vitest'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { listOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import { json } from '../backup/support/shop.ts'
import { startStage } from '../backup/support/stage.ts'
import { forwardingCluster, TOPIC } from '../forwarding/support.ts'
import { range, SEGMENT_BYTES, startEmpty } from '../tiering/support/archive.ts'

const DELAY_MS = 30_000
const DELAYED = { 'delivery.delay.ms': String(DELAY_MS) }
/** A time that is measured from a producer's first send also includes its request for an id. */
const LATE_MS_MAX = 20
const SETTINGS = {
  'log.retention.check.interval.ms': '1000',
  'log.cleaner.backoff.ms': '1000',
  'balancer.enable': 'false',
  'auto.leader.rebalance.enable': 'false',
}

async function start({ replicas = [1], configs = {}, settings = {}, nodes = replicas.length } = {}) {
  const stage = await startStage({ nodes, settings: { ...SETTINGS, ...settings } })
  const { run, admin, client, clock, simulation } = stage
  await run(admin.createTopics([{ name: 't', replicas: [replicas], configs: { ...DELAYED, ...configs } }]))
  const producer = client.producer({ compression: 'none' })
  return Object.assign(stage, {
    /** Resolves with the time of the send. */
    async send(record = {}) {
      const sentMs = clock.monotonicMs()
      await run(producer.send('t', { value: 'v', ...record }))
      return sentMs
    },
    passUntil: (atMs: number) => simulation.pass(atMs - clock.monotonicMs()),
    offsetAt: async (at, options = {}) => (await run(admin.listOffsets(['t'], at, options)))[0].offset,
    alter: (set, type = 'topic', name = 't') => run(admin.alterConfigs([{ type, name, set }])),

    /** One long poll. */
    async poll(offset: number, nodeId = 1, request = {}) {
      const partitions = [{ partition: 0, fetchOffset: BigInt(offset), partitionMaxBytes: 2 ** 20 }]
      const body = { maxWaitMs: 60_000, minBytes: 1, topics: [{ topic: 't', partitions }], ...request }
      const options = { versionMax: 12, timeoutMs: 90_000 }
      const [part] = (await run(stage.cluster.request(nodeId, fetch, body, options))).responses[0].partitions
      return {
        hasRecords: part.records?.length > 0,
        end: Number(part.highWatermark),
        atMs: clock.monotonicMs(),
      }
    },
  })
}

function expectOnTime(atMs: number, sentMs: number, lateMsMax = LATE_MS_MAX): void {
  expect(atMs - sentMs).toBeGreaterThanOrEqual(DELAY_MS - 1)
  expect(atMs - sentMs).toBeLessThan(DELAY_MS + lateMsMax)
}

describe('a waiting fetch gets each record when it is due', () => {
  it.each([
    ['from the leader', 1, {}],
    ['from a follower', 2, {}],
    ['with read_committed', 1, { isolationLevel: 1 }],
    ['with a large min_bytes', 1, { minBytes: 65 }],
  ])('%s', async (_, nodeId, request) => {
    using stage = await start({ replicas: [1, 2, 3] })
    await stage.run(stage.client.producer().send('t', { value: 'first', timestampMs: 1 }))
    await stage.simulation.pass(100)
    const sentMs = [await stage.send({ timestampMs: 1 })]
    await stage.simulation.pass(100)
    sentMs.push(await stage.send({ timestampMs: stage.clock.wallMs() + 600_000 }))

    for (const [index, atMs] of sentMs.entries()) {
      const polled = await stage.poll(index + 1, nodeId, request)
      expect(polled).toMatchObject({ hasRecords: true, end: index + 2 })
      expectOnTime(polled.atMs, atMs, 2 * LATE_MS_MAX)
    }
  })

  it.each([
    ['a gateway', 'app'],
    ['a shared address', 'app;sluice.address=localhost:19092'],
  ])('through %s', async (_, clientId) => {
    const cluster = await forwardingCluster({ configs: { 'delivery.delay.ms': '3000' } })
    const connection = cluster.connect(1, clientId)
    await cluster.run(connection.leaders())
    await cluster.run(connection.send('<a>', { partition: 1 }))
    const endOf = async (replicaId: number) => {
      const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 1, timestamp: -1n }] }]
      const response = await cluster.run(connection.request(listOffsets, 3, { replicaId, topics }))
      return response.topics[0].partitions[0].offset
    }

    const { result, ms } = await cluster.timed(connection.poll({ 1: 0 }))
    expect(result).toEqual({ 1: ['a'] })
    expect(Math.abs(ms - 3_000)).toBeLessThan(LATE_MS_MAX)

    await cluster.run(connection.send('<b>', { partition: 1 }))
    expect({ due: await endOf(-1), all: await endOf(-2) }).toEqual({ due: 1n, all: 2n })
    const copier = cluster.connect(1, clientId)
    await cluster.run(copier.leaders())
    expect(await cluster.run(copier.poll({ 1: 1 }, { replicaId: -2, maxWaitMs: 500 }))).toEqual({ 1: ['b'] })
  })

  it('in a share group, which starts before it even at the latest offset', async () => {
    using stage = await start()
    await stage.alter({ 'share.auto.offset.reset': 'latest' }, 'group', 'g')
    const sentMs = await stage.send()
    const consumer = stage.client.shareConsumer({ groupId: 'g', topics: ['t'], offsetReset: 'latest' })

    expect(await stage.run(consumer.poll({ timeoutMs: 10_000 }))).toEqual([])
    expect(await stage.run(stage.admin.listShareGroupOffsets('g'))).toMatchObject([{ lag: 0 }])
    expect(await stage.run(consumer.poll({ timeoutMs: 60_000 }))).toHaveLength(1)
    expectOnTime(stage.clock.monotonicMs(), sentMs, 2 * LATE_MS_MAX)
  })

  it.each(['stop', 'kill', 'losePower'])('after a restart (%s)', async (how) => {
    using stage = await start()
    await stage.simulation.pass(6_000)
    const sentMs = await stage.send()
    await stage.simulation.pass(7_000)
    await stage.run(Promise.resolve(stage.simulation.node(1)[how]()))
    await stage.simulation.start()
    await stage.until(async () => expect(await stage.offsetAt('latest')).toBe(0))
    expectOnTime((await stage.poll(0)).atMs, sentMs, 500)
  })

  it('at a replica that copied it later', async () => {
    using stage = await start({ nodes: 3 })
    const sentMs = await stage.send()
    await stage.simulation.pass(10_000)
    await stage.run(stage.admin.alterReassignments([{ topic: 't', partition: 0, replicas: [2] }]))
    await stage.simulation.pass(10_000)
    expectOnTime((await stage.poll(0, 2)).atMs, sentMs, 500)
  })
})

it('holds back a record whose arrival a crash has lost, and delivers it a delay after the restart', async () => {
  using stage = await start()
  await stage.send()
  await stage.simulation.pass(DELAY_MS)
  await stage.send()
  stage.simulation.node(1).kill()
  await stage.simulation.start()
  const restartedMs = stage.clock.monotonicMs()
  await stage.until(async () => expect(await stage.offsetAt('latest')).toBe(1))
  expectOnTime((await stage.poll(1)).atMs, restartedMs - 5_000, 11_000)
})

it('ends before the pending records for consumers, so that a group neither skips nor counts them', async () => {
  using stage = await start({ replicas: [1, 2, 3] })
  const sentMs = await stage.send()
  const consumer = stage.client.consumer({ groupId: 'g', topics: ['t'], offsetReset: 'latest' })
  expect(await stage.run(consumer.poll({ timeoutMs: 10_000 }))).toEqual([])

  expect({
    latest: await stage.offsetAt('latest'),
    byTime: await stage.offsetAt(0),
    all: await stage.offsetAt('latest', { includeDelayed: true }),
  }).toEqual({ latest: 0, byTime: 0, all: 1 })
  expect(await stage.run(consumer.poll({ timeoutMs: 60_000 }))).toMatchObject([{ records: [{ offset: 0 }] }])
  expectOnTime(stage.clock.monotonicMs(), sentMs, 500)
})

it('shows pending records to a deletion, to a backup and to a consumer that asks for them', async () => {
  using stage = await start()
  await stage.send()
  const copier = stage.client.consumer({ includeDelayed: true })
  copier.assign([{ topic: 't', partition: 0, offset: 0 }])
  expect(await stage.run(copier.poll({ timeoutMs: 1_000 }))).toHaveLength(1)
  await stage.run(copier.close())

  await json(stage, 'backup create')
  const deleted = await stage.sluice('topic delete t --execute')
  expect(deleted.output + deleted.errors).toMatch(/1 record/)
  await json(stage, 'topic restore t')
  expect(await stage.offsetAt('latest')).toBe(0)
  expect(await stage.poll(0)).toMatchObject({ hasRecords: true })
})

it('applies a changed delay to the records that wait', async () => {
  using stage = await start({ configs: { 'delivery.delay.ms': '3600000' } })
  const sentMs = await stage.send()
  stage.clock.schedule(
    1_000,
    () => void stage.admin.alterConfigs([{ type: 'topic', name: 't', set: DELAYED }]),
  )
  const other = stage.simulation.client('other')
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1_000 }]
  const body = { maxWaitMs: 60_000, minBytes: 1, topics: [{ topic: 't', partitions }] }
  await stage.run(other.request(null, fetch, body, { versionMax: 12, timeoutMs: 90_000 }))
  expectOnTime(stage.clock.monotonicMs(), sentMs, 500)
})

describe('a record that is not due', () => {
  it('neither expires by size nor counts towards it', async () => {
    using stage = await start({ configs: { 'retention.bytes': '1', 'segment.ms': '1000' } })
    const sentMs = await stage.send()
    await stage.simulation.pass(10_000)
    await stage.send()
    await stage.passUntil(sentMs + DELAY_MS + 5_000)
    expect(await stage.offsetAt('earliest')).toBe(0)
    await stage.simulation.pass(10_000)
    expect(await stage.offsetAt('earliest')).toBe(1)
  })

  it('is not compacted, and removes no earlier value', async () => {
    const configs = { 'cleanup.policy': 'compact', 'segment.ms': '1000', 'min.cleanable.dirty.ratio': '0' }
    using stage = await start({ configs })
    const sentMs = await stage.send({ key: 'k', value: 'old' })
    await stage.simulation.pass(10_000)
    await stage.send({ key: 'k', value: 'new' })
    await stage.simulation.pass(2_000)
    await stage.send({ key: 'rolls' })
    const values = async () => (await stage.read('t'))[0].records.map(({ value }) => value)

    await stage.passUntil(sentMs + DELAY_MS + 5_000)
    expect(await values()).toEqual(['old'])
    await stage.until(async () => expect(await values()).toEqual(['new', 'v']))
  })

  it("outlives a shorter retention from a node's config file", async () => {
    using stage = await start()
    await stage.run(stage.simulation.node(1).stop())
    stage.simulation.node(1).ownSettings = { 'log.retention.ms': '10000' }
    await stage.simulation.start()
    const sentMs = await stage.send()

    await stage.passUntil(sentMs + DELAY_MS + 5_000)
    expect(await stage.offsetAt('earliest')).toBe(0)
    await stage.simulation.pass(10_000)
    expect(await stage.offsetAt('earliest')).toBe(1)
  })

  it('is uploaded to tiered storage, and leaves the disk once it is due', async () => {
    using archive = await startEmpty({
      configs: { ...DELAYED, 'local.retention.bytes': String(SEGMENT_BYTES) },
    })
    await archive.write(0, 35)
    await archive.until(async () => expect(archive.stateOf()?.endOffset).toBe(30), 10_000)
    expect({ numbers: await archive.numbers(), localStart: await archive.offsetAt(-4) }).toEqual({
      numbers: [],
      localStart: 0,
    })

    await archive.simulation.pass(DELAY_MS)
    await archive.until(async () => expect(await archive.offsetAt(-4)).toBe(20), 400_000)
    expect(await archive.numbers()).toEqual(range(0, 35))
  })
})

it('refuses a delay that the retention does not outlast', async () => {
  using stage = await start()
  const refusal = (message: RegExp) => ({ code: 'INVALID_CONFIG', message: expect.stringMatching(message) })
  const tooShort = refusal(/must be below its retention.ms/)
  const configs = { 'delivery.delay.ms': '604800000' }

  await expect(stage.run(stage.admin.createTopics([{ name: 'u', configs }]))).rejects.toMatchObject(tooShort)
  await expect(stage.alter(configs)).rejects.toMatchObject(tooShort)
  await expect(stage.alter({ 'retention.ms': DELAY_MS })).rejects.toMatchObject(tooShort)
  await expect(stage.alter({ 'log.retention.ms': DELAY_MS }, 'broker', '')).rejects.toMatchObject(tooShort)
  await expect(stage.alter({ 'retention.basis': 'timestamp' })).rejects.toMatchObject(
    refusal(/cannot have both/),
  )
  await expect(stage.alter({ 'delivery.delay.ms': -1 })).rejects.toMatchObject(refusal(/at least 0/))
  await stage.alter({ ...configs, 'retention.ms': -1 })
})

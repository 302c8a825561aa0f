/** kafkajs receives no batch in a codec that it lacks, on any path of a fetch, and within the fetch's limits. */
import { createRequire } from 'node:module'
import { describe, expect, it, vi } from 'vitest'
import { encodeToBuffer } from '../../../../src/protocol/codec/compile.ts'
import { fetch } from '../../../../src/protocol/messages/fetch.ts'
import { compressionCode, isCrcValid } from '../../../../src/protocol/records/batch.ts'
import { buildBatch } from '../../../../src/protocol/records/builder.ts'
import { limits } from '../../../../src/runtime/limits.ts'
import { nodeCodecPool } from '../../../../src/runtime/node/codec-pool.ts'
import { createNodeClock } from '../../../../src/runtime/node/timers/clock.ts'
import { KafkajsConnection } from '../../../../src/simulation/workload/kafkajs/connection.ts'
import { wholeBatch, withPayload } from '../../../../src/storage/segment/batch-records.ts'
import { BatchDecompressor } from '../../../../src/storage/segment/decompress-batch.ts'
import { PayloadStreams } from '../../../../src/storage/segment/payload-streams.ts'
import { forwardingCluster, TOPIC } from '../../forwarding/support.ts'
import { startEmpty } from '../../tiering/support/archive.ts'

const require = createRequire(import.meta.url)
const decodeFetch = require('kafkajs/src/protocol/requests/fetch/v11/response.js').decode
const KafkajsBatch = require('kafkajs/src/consumer/batch.js')

const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
const MIB = 2 ** 20
const padded = (label: string, sizeBytes: number) => `<${label}>`.padEnd(sizeBytes)

function batchesIn({ lastFetch }): Buffer[] {
  const batches: Buffer[] = []
  for (const { records } of lastFetch.responses.flatMap((topic) => topic.partitions))
    for (let at = 0; at < (records?.length ?? 0); at += batches.at(-1).length)
      batches.push(wholeBatch(records, at))
  return batches
}

const codecsIn = (connection) => batchesIn(connection).map((batch) => CODECS[compressionCode(batch, 0)])

/** Reads partition 0 with kafkajs's own decoder and its filter of aborted records. */
async function consume(connection, request = {}): Promise<string[]> {
  const values: string[] = []
  for (let offset = 0; ;) {
    await connection.poll({ 0: offset }, { maxWaitMs: 0, isolationLevel: 1, ...request })
    if (batchesIn(connection).length === 0) return values
    const { responses } = await decodeFetch(encodeToBuffer(fetch.response, 11, connection.lastFetch))
    const batch = new KafkajsBatch(TOPIC, String(offset), responses[0].partitions[0])
    values.push(...batch.messages.map(({ value }) => String(value).trim()))
    offset = Number(batch.rawMessages.at(-1).offset) + 1
  }
}

describe.each([
  ['a single node', { nodes: 1 }, 1, 'app'],
  ['the leader', {}, 1, 'app'],
  ['a gateway with a replica', {}, 3, 'shop'],
  ['a gateway without a replica', { extraBrokers: 1 }, 4, 'app'],
  ['a shared address', { extraBrokers: 1 }, 4, 'app;sluice.address=localhost:19092'],
  ['the leader, without a gateway', {}, 1, 'app;sluice.direct'],
])('at %s', (_, options, node, clientId) => {
  it('reads every codec, and skips aborted records wherever a response ends', async () => {
    const { connect, run, transactional, simulation } = await forwardingCluster(options)
    const producer = connect(1)
    for (const compression of CODECS) await run(producer.send(padded(compression, 5_000), { compression }))
    const transaction = await transactional()
    for (const [baseSequence, label] of ['aborted', 'committed', 'aborted', 'committed'].entries()) {
      await run(transaction.begin())
      await run(
        producer.send(padded(label, 5_000), { ...transaction.batch, baseSequence, compression: 'lz4' }),
      )
      await run(transaction.end(label === 'committed'))
      await simulation.pass(200)
    }

    const wanted = [...CODECS, 'committed', 'committed'].map((label) => `<${label}>`)
    for (const maxBytes of [1, 6_000, 11_000, 16_000, MIB])
      expect(await run(consume(connect(node, clientId), { maxBytes }))).toEqual(wanted)
  })
})

it('decompresses batches from tiered storage', async () => {
  using archive = await startEmpty({ configs: { 'segment.ms': '1000', 'local.retention.bytes': '1' } })
  const via = archive.client.producer({ compression: 'lz4' })
  for (const number of [0, 1]) {
    await archive.write(number, number + 1, { via })
    await archive.simulation.pass(2_000)
  }
  await archive.until(async () => expect(await archive.offsetAt(-4)).toBeGreaterThan(0))

  const { world } = archive.simulation.client('app')
  const connection = new KafkajsConnection(world, 'app', { host: 'node-1', port: 9092 })
  const topics = [{ topic: 't', partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1 }] }]
  const request = { maxWaitMs: 5_000, minBytes: 1, maxBytes: MIB, topics }
  expect(codecsIn({ lastFetch: await archive.run(connection.request(fetch, 11, request)) })).toEqual(['none'])
})

it('keeps gzip, writes valid checksums, and gives other clients the stored batches', async () => {
  const { connect, run } = await forwardingCluster({ nodes: 1 })
  const connection = connect(1)
  for (const compression of CODECS) await run(connection.send(padded('a', 1_000), { compression }))

  await run(connection.poll({ 0: 0 }))
  expect(codecsIn(connection)).toEqual(['none', 'gzip', 'none', 'none', 'none'])
  expect(batchesIn(connection).every((batch) => isCrcValid(batch, 0))).toBe(true)
  for (const request of [{ version: 10 }, { version: 12 }, { currentLeaderEpoch: 0 }]) {
    await run(connection.poll({ 0: 0 }, request))
    expect(codecsIn(connection)).toEqual(CODECS)
  }
})

it('counts the decompressed size against the limits of the partition and of the response', async () => {
  const { connect, run } = await forwardingCluster({ nodes: 1, replicas: [[1], [1]] })
  const connection = connect(1)
  for (const partition of [0, 1])
    for (const label of 'abcd')
      await run(connection.send(padded(label, 400_000), { partition, compression: 'zstd' }))

  expect(await run(connection.poll({ 0: 0, 1: 0 }))).toEqual({ 0: ['a', 'b'], 1: ['a', 'b'] })
  expect(await run(connection.poll({ 0: 0, 1: 0 }, { maxBytes: 1_300_000 }))).toEqual({
    0: ['a', 'b'],
    1: ['a'],
  })
  expect(await run(connection.poll({ 0: 0, 1: 0 }, { maxBytes: 1 }))).toEqual({ 0: ['a'], 1: [] })
})

it.each([
  ['its partition', 1.5 * MIB],
  ['the response', 12 * MIB],
])('serves a batch above the limit of %s behind a busy partition', async (_, sizeBytes) => {
  const { connect, run } = await forwardingCluster({ nodes: 1, replicas: [[1], [1]] })
  const connection = connect(1)
  await run(connection.send('<click>'))
  for (const label of 'ab')
    await run(connection.send(padded(label, sizeBytes), { partition: 1, compression: 'zstd' }))
  expect(await run(connection.poll({ 0: 0, 1: 0 }))).toEqual({ 0: ['click'], 1: ['a'] })
})

it.each([3, 4])('serves one large batch in each fetch at the gateway %i, without a wait', async (node) => {
  const { connect, run, simulation } = await forwardingCluster({ extraBrokers: 1 })
  for (const label of 'abc') {
    await run(connect(1).send('<click>'))
    await run(connect(2).send(padded(label, 1.5 * MIB), { partition: 1, compression: 'zstd' }))
  }

  const connection = connect(node)
  const startMs = simulation.queue.nowMs
  const values: string[] = []
  for (const offset of [0, 1, 2]) values.push(...(await run(connection.poll({ 0: offset, 1: offset })))[1])
  expect(values).toEqual(['a', 'b', 'c'])
  expect(simulation.queue.nowMs - startMs).toBeLessThan(1_000)
})

it("exceeds the response's limit by one batch at most", async () => {
  const { connect, run } = await forwardingCluster({ nodes: 1, replicas: [[1], [1], [1]] })
  const connection = connect(1)
  await run(connection.send('<click>'))
  for (const partition of [1, 2])
    await run(connection.send(padded('a', 12 * MIB), { partition, compression: 'zstd' }))
  expect(await run(connection.poll({ 0: 0, 1: 0, 2: 0 }))).toEqual({ 0: ['click'], 1: ['a'], 2: [] })
})

it('measures a large batch once, however many fetches wait for its memory', async () => {
  const { connect, run } = await forwardingCluster({ nodes: 1 })
  await run(
    connect(1).send(padded('large', limits.oversizedBatchesBytesMax / 2 + MIB), { compression: 'lz4' }),
  )
  using streams = vi.spyOn(PayloadStreams.prototype, 'forEachChunk')
  const consumers = Array.from({ length: 4 }, () => connect(1))
  const responses = await run(Promise.all(consumers.map((one) => one.poll({ 0: 0 }, { maxWaitMs: 20_000 }))))
  expect(responses).toEqual(Array(4).fill({ 0: ['large'] }))
  expect(streams).toHaveBeenCalledTimes(1 + consumers.length)
})

it("validates a produced batch ahead of the readers' queue", async () => {
  const readersMayEnd = Promise.withResolvers<void>()
  const batchOf = (compression) =>
    buildBatch([{ key: null, value: Buffer.alloc(2 * MIB), timestampMs: 0 }], { compression })
  const pool = {
    ...nodeCodecPool,
    async *decode(codec, bytes) {
      if (codec === 'zstd') await readersMayEnd.promise
      yield* nodeCodecPool.decode(codec, bytes)
    },
  }
  const streams = new PayloadStreams(createNodeClock(), pool)
  const decompressor = new BatchDecompressor(streams)
  using queued = vi.spyOn(streams, 'forEachChunk')
  const stored = batchOf('zstd')
  const reads = Array.from({ length: 10 }, (_, index) =>
    decompressor.decompress(`t-${index}`, stored, { sizeBytesMax: 4 * MIB, measures: true }),
  )
  await vi.waitUntil(() => queued.mock.calls.length >= limits.payloadStreamsMax - 1, 30_000)

  expect(await streams.scan(batchOf('gzip'), { onRecord: () => true })).toMatchObject({ ok: true })
  readersMayEnd.resolve()
  expect((await Promise.all(reads)).every(Buffer.isBuffer)).toBe(true)
})

it('streams no small batch, and remembers the sizes of only the last large ones', async () => {
  const streams = new PayloadStreams(createNodeClock(), nodeCodecPool)
  const decompressor = new BatchDecompressor(streams)
  using streamed = vi.spyOn(streams, 'forEachChunk').mockImplementation(async (_batch, onChunk) => {
    onChunk(Buffer.alloc(2_000))
    return null
  })
  const [small, large] = [100, 2 * MIB].map((size) =>
    buildBatch([{ key: null, value: Buffer.alloc(size), timestampMs: 0 }], { compression: 'zstd' }),
  )
  const streamCountOf = async (log, batch) => {
    streamed.mockClear()
    await decompressor.decompress(log, batch, { sizeBytesMax: 1_000, measures: true })
    return streamed.mock.calls.length
  }
  for (let index = 0; index <= 1_024; index++) await streamCountOf(`t-${index}`, large)

  expect({
    small: await streamCountOf('s-0', small),
    recent: await streamCountOf('t-1', large),
    oldest: await streamCountOf('t-0', large),
  }).toEqual({ small: 0, recent: 0, oldest: 1 })
})

it('serves batches that exceed the memory budget in turn', async () => {
  const { connect, run } = await forwardingCluster({ nodes: 1 })
  const value = padded('large', limits.oversizedBatchesBytesMax / 2 + MIB)
  await run(connect(1).send(value, { compression: 'lz4' }))
  const consumers = [connect(1), connect(1), connect(1)]
  const responses = await run(Promise.all(consumers.map((one) => one.poll({ 0: 0 }, { maxWaitMs: 20_000 }))))
  expect(responses).toEqual(Array(3).fill({ 0: ['large'] }))
  expect(consumers.flatMap(codecsIn)).toEqual(['none', 'none', 'none'])
})

it('delivers what precedes a batch that expands beyond the limit, and then that batch as stored', async () => {
  const { connect, run, log } = await forwardingCluster({ nodes: 1 })
  const connection = connect(1)
  await run(connection.send('<a>', { compression: 'lz4' }))
  await run(connection.send(padded('huge', limits.decompressedBatchBytesMax), { compression: 'lz4' }))

  expect(await run(connection.poll({ 0: 0 }))).toEqual({ 0: ['a'] })
  expect(log(1)).not.toContain('codec plug-in')
  await run(connection.poll({ 0: 1 }))
  expect(codecsIn(connection)).toEqual(['lz4'])
  expect(log(1)).toMatch(/codec plug-in.*legacy.*offset\W+1\b.*more than 67108864 bytes/)
})

it('reads a batch that compaction has emptied, and does not give a corrupt one a new checksum', async () => {
  const { simulation } = await forwardingCluster({ nodes: 1 })
  const decompressor = new BatchDecompressor(
    new PayloadStreams(simulation.client('reader').world.clock, undefined),
  )
  const decompress = (bytes) => decompressor.decompress('t-0', bytes, { sizeBytesMax: MIB, measures: false })
  const batch = buildBatch([{ key: null, value: Buffer.from('a'), timestampMs: 0 }], {
    compression: 'snappy',
  })
  const emptied = withPayload(batch, 'snappy', Buffer.alloc(0))
  expect(compressionCode(await decompress(emptied), 0)).toBe(0)

  batch[batch.length - 2] ^= 1
  expect(await decompress(batch)).toEqual(new Error('Its checksum is wrong'))
})

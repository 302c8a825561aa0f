/** As on Node.js 20 in a bundle, or after `--omit=optional`: no native package loads, and `node:zlib` has no zstd. */
import { isBuiltin } from 'node:module'
import zlib from 'node:zlib'
import * as fc from 'fast-check'
import * as snappy from 'snappy'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { reportMissingPackages } from '../../../src/broker/node/startup-checks/native-packages.ts'
import { RecordSet } from '../../../src/client/consumer/record-set.ts'
import { Client } from '../../../src/client/index.ts'
import { startCluster, startSimulation } from '../../../src/embedded/testing.ts'
import { CompressionCodecs, Kafka } from '../../../src/kafkajs/index.ts'
import { decompress } from '../../../src/protocol/compression/compression.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { nodeCodecPool } from '../../../src/runtime/node/codec-pool.ts'
import { lacksSendfile } from '../../../src/runtime/node/sendfile/system-calls.ts'
import { withPayload } from '../../../src/storage/segment/batch-records.ts'
import { collectChunks, decodeChunks } from '../../../src/storage/segment/payload-codecs.ts'
import { hideNativePackages } from '../../protocol/records/hide-native-packages.ts'
import { hideBuiltInZstd } from '../../protocol/records/hide-zstd.ts'

const MIB = 2 ** 20
const REQUIREMENT = /Node.js 22.15 or later, or the optional package/
const text = Buffer.from(Array.from({ length: 300_000 }, (_, index) => index % 5_003).join())
const { zstdCompressSync, constants } = zlib

hideNativePackages()
let restoreZstd = hideBuiltInZstd()

/** `node:zlib` looks up its own exports. */
function withZstd<Result>(work: () => Result): Result {
  restoreZstd()
  try {
    return work()
  } finally {
    restoreZstd = hideBuiltInZstd()
  }
}

function zstdOf(plain: Buffer, params = {}): Buffer {
  return withZstd(() => zstdCompressSync(plain, { params }))
}

it('names what is slower, and what is refused', () => {
  const warn = vi.fn()
  reportMissingPackages({ log: { warn }, lacksSendfile })
  expect(warn.mock.calls).toEqual([
    [expect.stringMatching(/slower: checksums .*Snappy .*LZ4/)],
    [expect.stringMatching(REQUIREMENT)],
  ])
  expect(warn.mock.calls[0][0].includes('koffi')).toBe(process.platform === 'linux' && !isBuiltin('node:ffi'))
})

it('reads a Snappy block above the size for WebAssembly and a zstd frame, also as a stream', async () => {
  for (const [codec, bytes] of [
    ['snappy', snappy.compressSync(text)],
    ['zstd', zstdOf(text)],
  ]) {
    expect(text.length).toBeGreaterThan(MIB)
    expect(decompress(codec, bytes, text.length).bytes.equals(text)).toBe(true)
    expect(decompress(codec, bytes, text.length - 1).error).toBe('too-large')
    expect(decompress(codec, bytes.subarray(0, -9), text.length).error).toBe('corrupt')
    expect((await collectChunks(decodeChunks(codec, bytes, nodeCodecPool), text.length)).equals(text)).toBe(
      true,
    )
  }
})

it('reads the zstd of every level, with and without a declared size', async () => {
  const runs = fc.array(
    fc.tuple(fc.uint8Array({ minLength: 1, maxLength: 200 }), fc.nat(3_000), fc.nat(60_000)),
  )
  const property = fc.property(runs, fc.integer({ min: -5, max: 13 }), fc.nat(1), (parts, level, hasSize) => {
    const plain = Buffer.concat(
      parts.flatMap(([pattern, length, textBytes]) => [
        Buffer.alloc(length, pattern),
        text.subarray(length, textBytes),
      ]),
    )
    const params = { [constants.ZSTD_c_compressionLevel]: level, [constants.ZSTD_c_contentSizeFlag]: hasSize }
    expect(decompress('zstd', zstdOf(plain, params), MIB).bytes.equals(plain)).toBe(true)
  })
  await fc.assert(property, { numRuns: 60, seed: 1 })
})

it('blames the set-up for a zstd window that it cannot read', () => {
  const plain = buildBatch([{ key: null, value: Buffer.alloc(33 * MIB), timestampMs: 0, headers: [] }])
  const batch = withPayload(plain, 'zstd', zstdOf(plain.subarray(61), { [constants.ZSTD_c_windowLog]: 25 }))
  const { error } = new RecordSet(
    { topic: 'orders', partition: 0 },
    batch,
    { offset: 0, leaderEpoch: 0 },
    [],
  ).decode(1)
  expect(error).toMatchObject({
    code: 'UNSUPPORTED',
    blame: 'setup',
    message: expect.stringMatching(REQUIREMENT),
  })
})

it('serves the zstd that it has stored, and compacts the other logs', async () => {
  const names = ['zstd', 'none']
  const configs = { 'segment.ms': 1_000, 'min.cleanable.dirty.ratio': 0.01 }
  await using world = await startSimulation({
    nodes: 1,
    topics: names.map((name) => ({ name, partitions: 1, configs })),
  })
  const client = new Client(world.client())
  restoreZstd()
  for (let round = 0; round < 3; round++) {
    const records = ['same', `key ${round}`].map((key) => ({ key, value: 'x'.repeat(500) }))
    for (const name of names) await world.settled(client.producer({ compression: name }).send(name, records))
    await world.advance(2_000)
  }
  restoreZstd = hideBuiltInZstd()

  await world.settled(
    client.admin.alterConfigs(
      names.map((name) => ({ type: 'topic', name, set: { 'cleanup.policy': 'compact' } })),
    ),
  )
  await world.advance(1_000_000)
  const firstOffsetOf = async (topic: string) => {
    const batches = await world.settled(client.consumer({ topics: [topic] }).poll())
    return batches[0].records[0].offset
  }
  expect([await firstOffsetOf('zstd'), await firstOffsetOf('none')]).toEqual([0, 1])
})

describe('with a cluster', () => {
  let cluster: object
  let client: Client
  beforeAll(async () => {
    cluster = await startCluster()
    client = new Client({ bootstrap: cluster.bootstrap })
  })
  afterAll(async () => {
    await client.close()
    await cluster.close()
  })

  async function createTopic(name: string, compression = 'producer'): Promise<string> {
    await client.admin.createTopics([
      { name, configs: { 'compression.type': compression, 'max.message.bytes': 4 * MIB } },
    ])
    return name
  }

  async function readFirst(topic: string) {
    await using consumer = client.consumer()
    consumer.assign([{ topic, partition: 0, offset: 0 }])
    const [batch] = await vi.waitUntil(async () => {
      const batches = await consumer.poll({ timeoutMs: 50 })
      return batches.length > 0 && batches
    }, 30_000)
    return [consumer.compressionOf(batch), batch.records[0].value.equals(text)]
  }

  it.each(['gzip', 'snappy', 'lz4'])('the client and the broker both write %s', async (compression) => {
    const [asSent, recompressed] = [
      await createTopic(compression),
      await createTopic(`to-${compression}`, compression),
    ]
    await client.producer({ compression }).send(asSent, { value: text })
    await client.producer().send(recompressed, { value: text })
    for (const topic of [asSent, recompressed]) expect(await readFirst(topic)).toEqual([compression, true])
  })

  it('blames the set-up when the client or the broker cannot write zstd', async () => {
    const refusal = (code: string) => ({ code, blame: 'setup', message: expect.stringMatching(REQUIREMENT) })
    await expect(
      client
        .producer({ compression: 'zstd' })
        .send(await createTopic('zstd'), { value: text.subarray(0, 50_000) }),
    ).rejects.toMatchObject(refusal('UNSUPPORTED'))
    await expect(
      client.producer().send(await createTopic('to-zstd', 'zstd'), { value: 'tea' }),
    ).rejects.toMatchObject(refusal('UNSUPPORTED_COMPRESSION_TYPE'))
  })

  it('the replacement for kafkajs falls back on a registered zstd codec', async () => {
    const producer = new Kafka({ brokers: cluster.bootstrap, logLevel: 0 }).producer()
    await producer.connect()
    const record = { topic: await createTopic('registered'), compression: 4, messages: [{ value: 'tea' }] }
    await expect(producer.send(record)).rejects.toThrow(/writing zstd needs/)

    // The broker in this process cannot validate the batch. Its refusal shows that the codec wrote one.
    using _ = vi
      .spyOn(CompressionCodecs, 4)
      .mockReturnValue({ compress: async ({ buffer }) => new Uint8Array(zstdOf(buffer)) })
    await expect(producer.send(record)).rejects.toMatchObject({ type: 'UNSUPPORTED_COMPRESSION_TYPE' })

    // The broker has zstd again by the time that the batch arrives.
    CompressionCodecs[4].mockReturnValue({
      compress({ buffer }) {
        restoreZstd()
        return zstdCompressSync(buffer)
      },
    })
    await producer.send({ ...record, messages: [{ value: text }] })
    restoreZstd = hideBuiltInZstd()
    expect(await readFirst('registered')).toEqual(['zstd', true])
    await producer.disconnect()
  })
})

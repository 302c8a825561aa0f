/** A broker process validates the records of every batch, whatever its codec and decompressed size. */
import { compressSync } from 'snappy'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import {
  type CompressionCodec,
  codeOfCodec,
  compress,
} from '../../../src/protocol/compression/compression.ts'
import { xxhash32 } from '../../../src/protocol/compression/xxhash32.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { BATCH_HEADER_BYTES, maxTimestamp, recordCount } from '../../../src/protocol/records/batch.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { testBatch, wrapBatch } from '../../storage/support/batches.ts'
import { type BrokerProcess, startBroker } from '../support/broker-process.ts'
import { kafkaOf, unique } from '../support/kafkajs-client.ts'
import { RawConnection } from '../support/raw-connection.ts'
import { batchesOf, batchOf, createTopic, fetchFrom, produceTo, valuesOf } from '../support/raw-requests.ts'

const MiB = 2 ** 20
const NOW_MS = Date.now()

let broker: BrokerProcess
let raw: RawConnection

beforeAll(async () => {
  broker = await startBroker({ settings: { 'log.cleaner.backoff.ms': '50' } })
  raw = await RawConnection.open(broker.port)
})

afterAll(async () => {
  raw.close()
  await broker.close()
})

async function newTopic(configs: Record<string, string> = {}): Promise<string> {
  const topic = unique('validated')
  await createTopic(raw, topic, 1, configs)
  return topic
}

/** Three records, one second apart. */
function threeRecords(valueBytes: number): Buffer {
  const records = [0, 1_000, 2_000].map((timestampDelta) => ({
    value: 'v'.repeat(valueBytes),
    timestampDelta,
  }))
  return testBatch({ records }).subarray(BATCH_HEADER_BYTES)
}

/** Leaves the max timestamp at -1, like sarama up to 1.45.0. */
function wrap(codec: CompressionCodec, payload: Buffer, count = 3): Buffer {
  return wrapBatch(
    { attributes: codeOfCodec(codec), baseTimestamp: NOW_MS, maxTimestamp: -1 },
    payload,
    count,
    count - 1,
  )
}

async function storedBytes(topic: string): Promise<Buffer> {
  return (await fetchFrom(raw, topic, { version: 10 })).records ?? Buffer.alloc(0)
}

describe.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)('%s', (codec) => {
  test.each([3, 300_000])('malformed batches with values of %i bytes append nothing', async (valueBytes) => {
    const topic = await newTopic()
    const payload = threeRecords(valueBytes)
    const overlong = Buffer.from(payload)
    overlong[payload.length - valueBytes - 2] = 100
    const truncated = await produceTo(raw, topic, wrap(codec, compress(codec, payload).subarray(0, 25)))
    expect(truncated.errorCode).toBe(codec === 'none' ? errorCode.INVALID_RECORD : errorCode.CORRUPT_MESSAGE)
    for (const batch of [
      wrap(codec, compress(codec, overlong)),
      wrap(codec, compress(codec, payload), 2),
      wrap(codec, compress(codec, payload), 4),
    ])
      expect((await produceTo(raw, topic, batch)).errorCode).toBe(errorCode.INVALID_RECORD)
    expect((await produceTo(raw, topic, batchOf(['valid']))).baseOffset).toBe(0n)
  })

  test.each([3, 300_000])('the max timestamp follows records with values of %i bytes', async (valueBytes) => {
    const topic = await newTopic()
    await produceTo(raw, topic, wrap(codec, compress(codec, threeRecords(valueBytes))))
    expect(maxTimestamp(await storedBytes(topic), 0)).toBe(NOW_MS + 2_000)
    const admin = kafkaOf(broker).admin()
    await admin.connect()
    const found = await admin.fetchTopicOffsetsByTimestamp(topic, NOW_MS + 1_000)
    await admin.disconnect()
    expect(found).toEqual([{ partition: 0, offset: '1' }])
  })

  test('a large raw snappy block is recompressed', async () => {
    const topic = await newTopic({ 'compression.type': codec === 'none' ? 'uncompressed' : codec })
    await produceTo(raw, topic, wrap('snappy', compressSync(threeRecords(300_000))))
    expect(valuesOf(await batchesOf(raw, topic))).toEqual(Array(3).fill('v'.repeat(300_000)))
  })
})

test('an lz4 frame with linked blocks is refused, because Java consumers cannot read it', async () => {
  const frame = compress('lz4', threeRecords(3))
  frame[4] = 0x40
  frame[6] = xxhash32(frame, 4, 6) >>> 8
  expect((await produceTo(raw, await newTopic(), wrap('lz4', frame))).errorCode).toBe(
    errorCode.INVALID_RECORD,
  )
})

test('a batch that inflates to 80 MiB is recompressed and compacted', async () => {
  const configs = { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' }
  const topic = await newTopic({ ...configs, 'compression.type': 'gzip' })
  const record = { key: Buffer.from('k'), value: Buffer.alloc(40 * MiB), timestampMs: NOW_MS - 1_000 }
  const batch = buildBatch([record, record], { compression: 'zstd' })
  expect((await produceTo(raw, topic, batch)).errorCode).toBe(0)
  await produceTo(raw, topic, testBatch({ baseTimestamp: NOW_MS, records: [{ key: 'next', value: 'v' }] }))
  await expect.poll(async () => recordCount(await storedBytes(topic), 0), { timeout: 30_000 }).toBe(1)
  const plain = await newTopic({ 'compression.type': 'uncompressed' })
  expect((await produceTo(raw, plain, batch)).errorCode).toBe(errorCode.MESSAGE_TOO_LARGE)
})

test.each([0, -1])(
  'a slow recompression with acks=%i keeps its order and blocks no other client',
  async (acks) => {
    const name = await newTopic({ 'compression.type': 'zstd', 'compression.zstd.level': '19' })
    const slow = Array.from({ length: 300_000 }, (_, n) => n).join()
    const writer = await RawConnection.open(broker.port)
    for (const records of [
      batchOf([slow], { compression: 'gzip' }),
      batchOf(['quick'], { compression: 'zstd' }),
    ])
      writer.post(produce, 8, {
        acks,
        timeoutMs: 30_000,
        topicData: [{ name, partitionData: [{ index: 0, records }] }],
      })
    for (let n = 0; n < 20; n++) await raw.request(metadata, 12, { topics: null })
    expect(await storedBytes(name)).toHaveLength(0)
    const lengths = async () => valuesOf(await batchesOf(raw, name)).map((value) => value.length)
    await expect.poll(lengths, { timeout: 30_000 }).toEqual([slow.length, 5])
    writer.close()
  },
)

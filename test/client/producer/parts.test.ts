/** The producer's records, buffers, options and stream, without a broker. */
import { finished } from 'node:stream/promises'
import { runInNewContext } from 'node:vm'
import { describe, expect, it } from 'vitest'
import { decodeRecordSet } from '../../../src/client/consumer/record-set.ts'
import { defineTopic, serializers } from '../../../src/client/index.ts'
import { BatchEncoder } from '../../../src/client/producer/batch-encoder.ts'
import { BufferPool } from '../../../src/client/producer/buffer-pool.ts'
import { IdempotentEpochs } from '../../../src/client/producer/idempotent-epochs.ts'
import { murmur2, partitionOfKey, roundRobinPartitioner } from '../../../src/client/producer/partitioner.ts'
import { producerConfig } from '../../../src/client/producer/producer-options.ts'
import { recordWritable } from '../../../src/client/producer/record-writable.ts'
import { serialize, serializeAll, varintBytes } from '../../../src/client/producer/records.ts'
import { manualClock, watch } from '../../support/manual-clock.ts'

it('encodes fields and timestamps at the edges of each varint size', () => {
  const deltas = [
    0,
    63,
    64,
    -64,
    -65,
    8_191,
    8_192,
    -8_192,
    -8_193,
    2 ** 30 - 1,
    2 ** 30,
    -(2 ** 30) - 1,
    2 ** 45,
  ]
  expect(deltas.map(varintBytes)).toEqual([1, 1, 2, 1, 2, 2, 3, 2, 3, 5, 5, 5, 7])
  const texts = ['', 'é', 'a'.repeat(24), 'a'.repeat(25), 'a'.repeat(64), 'é'.repeat(3_000)]
  const records = deltas.map((delta, index) => ({
    key: texts[index % 6],
    value: null,
    headers: { h: texts[index % 5] },
    timestampMs: 2 ** 40 + delta,
  }))
  const encoder = new BatchEncoder(new BufferPool(1e6), 0)
  for (const record of records) encoder.append(serialize('t', record, 0))
  const bytes = encoder.finish(null, 0, null, -1)

  expect(bytes.readBigInt64BE(35)).toBe(2n ** 40n + 2n ** 45n)
  const decoded = decodeRecordSet(bytes, 0).records
  expect(
    decoded.map(({ key, value, headers, timestampMs }) => ({
      key: String(key),
      value,
      headers: { h: String(headers[0].value) },
      timestampMs,
    })),
  ).toEqual(records)
})

describe('a record', () => {
  it('may have the extreme timestamps, partition 0, and bytes from another realm', () => {
    for (const timestampMs of [-1, 2 ** 52 - 1])
      expect(serialize('t', { value: null, partition: 0, timestampMs, timestamp: 1 }, 5)).toMatchObject({
        timestampMs,
      })
    expect(serialize('t', { value: runInNewContext('new Uint8Array(2)') }, 5)).toMatchObject({
      valueBytes: 2,
      timestampMs: 5,
      fieldsBytes: 5,
    })
  })

  it.each([
    [null, 'has no value'],
    ['text', 'has no value'],
    [{ value: 1 }, 'has a value of type number'],
    [{ value: '', partition: -1 }, 'has a partition that is not'],
    [{ value: '', partition: 0.5 }, 'has a partition that is not'],
    [{ value: '', timestampMs: -2 }, 'has a timestampMs'],
    [{ value: '', timestampMs: 0.5 }, 'has a timestampMs'],
    [{ value: '', timestampMs: 2 ** 52 }, 'has a timestampMs'],
    [{ value: '', headers: new Map() }, 'neither a plain object nor an array'],
    [{ value: '', headers: [{ value: '' }] }, 'has a header whose key is not a string'],
    [{ value: '', headers: { a: 1 } }, 'has a header of type number'],
  ])('is refused as %j', (record, message) => expect(() => serialize('t', record, 0)).toThrow(message))

  it("reports a serializer's failure once, and leaves no rejection unhandled", async () => {
    const late = { serialize: () => Promise.reject(new Error('late')), deserialize() {} }
    const topic = defineTopic('t', { key: late, value: serializers.int32 })
    expect(() => serialize(topic, { key: 1, value: 0.5 }, 0)).toThrow(
      'has a value that cannot be serialized: 0.5 is not an integer',
    )
    expect(() => serializeAll(topic, [{ key: 1, value: 1 }, {}], 0, (_, error) => error)).toThrow(
      'has no value',
    )
    await expect(serializeAll(topic, [{ key: 1, value: 1 }, { value: 1 }], 0)).rejects.toThrow(
      'has a key that cannot be serialized: late',
    )
    expect(serialize(topic, { value: null }, 0)).toMatchObject({ key: null, value: null })
  })
})

it('hashes a key as text exactly as its bytes', () => {
  for (const key of ['', 'a\x7f', 'a\x80', 'k'.repeat(128), 'k'.repeat(129)])
    expect(partitionOfKey(key, 1_000_003)).toBe((murmur2(Buffer.from(key)) & 0x7fffffff) % 1_000_003)
  const next = roundRobinPartitioner()
  expect([null, null, Buffer.alloc(0), null].map((key) => next({ key, partitionCount: 2 }))).toEqual([
    0,
    1,
    undefined,
    0,
  ])
})

it('reuses buffers by powers of two, up to its budget and 1 MiB each', () => {
  const MiB = 1_024 * 1_024
  const pool = new BufferPool(MiB + 2_048)
  expect([1, 1_024, 1_025, MiB, MiB + 1].map((size) => pool.take(size).length)).toEqual([
    1_024,
    1_024,
    2_048,
    MiB,
    MiB + 1,
  ])
  const buffers = [MiB + 1, MiB, 1_024, 1_024, 1_024].map((size) => pool.take(size))
  for (const buffer of buffers) pool.release(buffer)
  expect([MiB, 1_024, 1_024, 1_024].map((size) => buffers.indexOf(pool.take(size)))).toEqual([1, 3, 2, -1])
  pool.release(buffers[1])
  expect(pool.take(MiB) === buffers[1]).toBe(true)
  pool.release(buffers[1])
  pool.clear()
  expect(pool.take(MiB) === buffers[1]).toBe(false)
})

it('requests one producer id at a time, bumps its epoch once per failure, and needs a new id after the last', async () => {
  const outcomes = []
  const responses = [
    new Error('odd'),
    { errorCode: 0, producerId: 7n, producerEpoch: 32_766 },
    { errorCode: 31 },
  ]
  const request = async () =>
    responses[0] instanceof Error ? Promise.reject(responses.shift()) : responses.shift()
  const epochs = new IdempotentEpochs({ request }, (error) => outcomes.push(error?.code ?? null))
  const next = async () => {
    epochs.epochFor()
    epochs.epochFor()
    await manualClock().advance()
  }
  await next()
  await next()
  const first = epochs.epochFor()
  epochs.retire(first)
  epochs.retire(first)
  expect(epochs.epochFor()).toEqual({ producerId: 7n, producerEpoch: 32_767 })
  epochs.retire(epochs.epochFor())
  await next()
  expect(outcomes).toEqual(['INVALID_RECORD', null, 'CLUSTER_AUTHORIZATION_FAILED'])
})

it.each([
  [{ acks: 1, idempotent: true }, 'an idempotent producer needs acks=all'],
  [{ transactionalId: 'x', idempotent: false }, 'must be idempotent'],
  [{ lingerMs: 5, deliveryTimeoutMs: 5 }, 'must be less than its deliveryTimeoutMs'],
  [{ compression: 'gzip', compressionLevel: 10 }, 'must be 1 to 9 with gzip'],
  [{ compressionLevel: 1 }, 'compressionLevel of the producer'],
])('refuses the options %j', (options, message) => expect(() => producerConfig(options)).toThrow(message))

it('accepts the highest compression levels', () => {
  expect([
    producerConfig({ compression: 'gzip', compressionLevel: 9 }),
    producerConfig({ compression: 'zstd', compressionLevel: 22, acks: 'all' }),
  ]).toMatchObject([
    { compressionLevel: 9, acks: -1 },
    { compressionLevel: 22, acks: -1, idempotent: true },
  ])
})

describe('a stream of records', () => {
  function start() {
    const test = {
      sends: [],
      flushCount: 0,
      room: Promise.withResolvers(),
      hasRoom: true,
      turn: () => manualClock().advance(),
    }
    const sink = {
      get hasRoom() {
        return test.hasRoom
      },
      ready: () => test.room.promise,
      flush: async () => test.flushCount++,
    }
    const stream = recordWritable(
      sink,
      () => test.sends[test.sends.push(Promise.withResolvers()) - 1].promise,
    )
    return Object.assign(test, { stream, end: watch(finished(stream)) })
  }

  it('flushes at its end, and finishes with the last acknowledgement', async () => {
    const test = start()
    test.stream.write({})
    test.stream.end({})
    await test.turn()
    test.sends[0].resolve()
    await test.turn()
    expect([test.flushCount, test.end.state]).toEqual([1, 'pending'])
    test.sends[1].resolve()
    await test.turn()
    expect(test.end.state).toBe('resolved')
  })

  it('takes no record while the buffer is full, and finishes at once if nothing is pending', async () => {
    const test = Object.assign(start(), { hasRoom: false })
    test.stream.write({})
    test.stream.write({})
    await test.turn()
    expect(test.sends).toHaveLength(1)
    test.room.resolve()
    await test.turn()
    for (const { resolve } of test.sends) resolve()
    await test.turn()
    test.stream.end()
    await test.turn()
    expect([test.sends.length, test.flushCount, test.end.state]).toEqual([2, 0, 'resolved'])
  })
})

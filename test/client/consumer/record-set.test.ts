/** Decoding the record batches of a Fetch response. */

import { crc32 } from 'node:zlib'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { decodeRecordSet, RecordSet } from '../../../src/client/consumer/record-set.ts'
import { refreshCrc, setLogAppendTime } from '../../../src/protocol/records/batch.ts'
import { readBatchHeader } from '../../../src/protocol/records/batch-header.ts'
import { buildBatch, rebuildBatch } from '../../../src/protocol/records/builder.ts'

const record = (text) => ({ key: null, value: Buffer.from(text), timestampMs: 5 })
const valuesOf = ({ records }) => records.map(({ value }) => String(value))
const first = buildBatch([record('a'), record('b')], { baseOffset: 10 })

it.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'])(
  'decodes any records with compression %s',
  async (compression) => {
    const bytes = fc.option(
      fc.uint8Array({ maxLength: 20_000, size: 'large' }).map((array) => Buffer.from(array)),
    )
    const headers = fc.array(fc.record({ key: fc.string({ unit: 'grapheme' }), value: bytes }), {
      maxLength: 3,
    })
    const timestampMs = fc.integer({ min: 0, max: 2 ** 50 })
    const records = fc.array(fc.record({ key: bytes, value: bytes, timestampMs, headers }), { minLength: 1 })
    await fc.assert(
      fc.property(records, (sent) => {
        const batch = buildBatch(sent, { compression, baseOffset: 2 ** 40, leaderEpoch: 3 })
        const expected = sent.map((one, index) => ({ ...one, offset: 2 ** 40 + index, leaderEpoch: 3 }))
        const source = { topic: 't', partition: 1 }
        expect(decodeRecordSet(batch, 0, [], source).records).toEqual(
          expected.map((one) => ({ ...one, ...source })),
        )
      }),
      { numRuns: 15 },
    )
  },
)

it('skips records below the offset and leaves a partial batch for the next fetch', () => {
  const second = buildBatch([record('c')], { baseOffset: 12, compression: 'gzip' })
  setLogAppendTime(second, 0, 99)
  const decoded = decodeRecordSet(Buffer.concat([first, second, second.subarray(0, 70)]), 11)
  expect([valuesOf(decoded), decoded.nextOffset, decoded.records[1].timestampMs]).toEqual([
    ['b', 'c'],
    13,
    99,
  ])
})

it('advances over a batch that compaction emptied', () => {
  expect(decodeRecordSet(rebuildBatch(readBatchHeader(first, 0), []), 10)).toEqual({
    records: [],
    nextOffset: 12,
  })
})

it('omits an aborted transaction up to its marker, and includes a trailing marker in the position', () => {
  const producer = { producerId: 7n, producerEpoch: 0, baseSequence: 0, isTransactional: true }
  const data = (text, baseOffset) => buildBatch([record(text)], { ...producer, baseOffset })
  const marker = (type, baseOffset) =>
    buildBatch([{ key: Buffer.from([0, 0, 0, type]), value: Buffer.alloc(6), timestampMs: 5 }], {
      ...producer,
      baseOffset,
      isControl: true,
    })
  const bytes = Buffer.concat([data('no', 0), marker(0, 1), data('yes', 2), marker(1, 3), data('later', 4)])
  const aborted = [{ producerId: 7n, firstOffset: 0n }]
  const decoded = new RecordSet(
    { topic: 't', partition: 0 },
    bytes,
    { offset: 0, leaderEpoch: -1 },
    aborted,
  ).decode(1)
  expect([valuesOf(decoded), decoded.next.offset]).toEqual([['yes'], 4])
})

it('reads a message in the format of Kafka 0.10', () => {
  const body = Buffer.concat([Buffer.from('01000000000000000005ffffffff00000003', 'hex'), Buffer.from('old')])
  const prefix = Buffer.alloc(16)
  prefix.writeBigInt64BE(9n)
  prefix.writeInt32BE(body.length + 4, 8)
  prefix.writeUInt32BE(crc32(body), 12)
  expect(valuesOf(decodeRecordSet(Buffer.concat([prefix, body, first]), 0))).toEqual(['old', 'a', 'b'])
})

it('refuses a batch that decompresses beyond the limit', () => {
  const bomb = buildBatch([{ ...record(''), value: Buffer.alloc(65 * 1024 ** 2) }], { compression: 'zstd' })
  expect(() => decodeRecordSet(bomb, 0)).toThrow(
    'unreadable record batch: zstd: it decompresses to more than the limit of 67108864 bytes',
  )
})

it('reports any corrupt byte as CORRUPT_MESSAGE, or stays within the batch', () => {
  const batch = buildBatch([{ ...record('value'), headers: [{ key: 'k', value: null }] }, record('b')])
  for (let at = 21; at < batch.length; at++)
    for (const byte of [0x00, 0x7e, 0x7f, 0xff].filter((one) => one !== batch[at])) {
      const corrupt = Buffer.from(batch)
      corrupt[at] = byte
      expect(() => decodeRecordSet(corrupt, 0)).toThrow('checksum')
      refreshCrc(corrupt, 0)
      try {
        for (const { value } of decodeRecordSet(corrupt, 0).records)
          expect(corrupt.includes(value ?? '')).toBe(true)
      } catch (error) {
        expect(error.code).toBe('CORRUPT_MESSAGE')
      }
    }
  const negative = Buffer.from(batch)
  negative.writeInt32BE(-12, 8)
  expect(() => decodeRecordSet(negative, 0)).toThrow('invalid size')
})

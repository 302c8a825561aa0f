/** The scanner agrees with the record decoder on valid and corrupted payloads, wherever the chunks end. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { BATCH_HEADER_BYTES } from '../../../src/protocol/records/batch.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { decodeRecords } from '../../../src/protocol/records/record.ts'
import { RecordScanner } from '../../../src/protocol/records/record-scanner.ts'
import { keyedVisitor } from '../../../src/storage/cleanup/offset-map.ts'

const bytes = fc.option(fc.uint8Array({ maxLength: 90 }).map((array) => Buffer.from(array)))
const headers = fc.array(fc.record({ key: fc.string(), value: bytes }), { maxLength: 3 })
// Short timestamp deltas take the scanner's fast path.
const timestampMs = fc.oneof(fc.nat(2 ** 42), { arbitrary: fc.nat(2 ** 28), weight: 3 })
const record = fc.record({ key: bytes, value: bytes, timestampMs, headers })

function scan(batch: Buffer, chunkBytes: number): unknown[] | null {
  const seen: unknown[] = []
  const visitor = keyedVisitor(
    (one, key) => seen.push([one.offset, one.timestampDelta, key?.toString('hex'), one.hasValue]) > 0,
  )
  const scanner = new RecordScanner(batch, visitor)
  for (let at = BATCH_HEADER_BYTES; at < batch.length; at += chunkBytes)
    scanner.push(batch.subarray(at, at + chunkBytes))
  return scanner.finish() === null ? seen : null
}

test.each(['intact', 'changed', 'truncated'])('%s payloads', async (kind) => {
  const records = fc.array(record, { minLength: 1, maxLength: 4 })
  const property = fc.property(records, fc.nat(), fc.nat(255), fc.nat(40), (input, place, byte, chunk) => {
    let batch = buildBatch(input)
    const at = BATCH_HEADER_BYTES + (place % (batch.length - BATCH_HEADER_BYTES))
    if (kind === 'changed') batch[at] = byte
    if (kind === 'truncated') batch = batch.subarray(0, at)
    const decoded = decodeRecords(batch.subarray(BATCH_HEADER_BYTES), input.length)
    const expected = decoded.ok
      ? decoded.value.map((one) => [
          one.offsetDelta,
          Number(one.timestampDelta),
          one.key?.toString('hex'),
          one.value !== null,
        ])
      : null
    for (const chunkBytes of [chunk + 1, 5 * chunk + 1, batch.length])
      expect(scan(batch, chunkBytes)).toEqual(expected)
  })
  await fc.assert(property, { numRuns: 2_000, seed: 1 })
})

test('a very long key is shortened independently of the chunks', () => {
  const withKey = (first: string) =>
    buildBatch([{ key: Buffer.from(first.padEnd(200_000)), value: null, timestampMs: 0 }])
  expect(scan(withKey('a'), 7_001)).toEqual(scan(withKey('a'), 300_000))
  expect(scan(withKey('a'), 7_001)).not.toEqual(scan(withKey('b'), 7_001))
})

/** Skipping plain records changes no verdict: the validator agrees with one that visits every record byte by byte. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { BATCH_HEADER_BYTES, BatchField } from '../../../src/protocol/records/batch.ts'
import { buildBatch, encodeRecords } from '../../../src/protocol/records/builder.ts'
import { RecordScanner } from '../../../src/protocol/records/record-scanner.ts'
import { RecordValidator } from '../../../src/storage/log/append/record-validator.ts'
import { readBatchInfo } from '../../../src/storage/segment/batch-info.ts'
import { scanResult } from '../../../src/storage/segment/batch-records.ts'
import { IS_FULL } from '../../support/counts.ts'

const NOW_MS = 1_000_000
const RUNS = { numRuns: IS_FULL ? 100_000 : 4_000 }

const rarely = (usual, unusual) => fc.oneof({ arbitrary: usual, weight: 25 }, unusual)
const sized = (sizes) => sizes.map((size) => Buffer.alloc(size, size))
const field = rarely(
  sized(fc.nat(4)),
  fc.oneof(fc.constant(null), sized(fc.constantFrom(63, 64, 8_191, 8_192))),
)
const record = fc.record({
  offsetError: rarely(fc.constant(0), fc.constantFrom(0, -1, 1, 2 ** 30)),
  timestampDelta: rarely(
    fc.integer({ min: -100, max: 100 }),
    fc.constantFrom(-101, 101, -NOW_MS - 1, 2 ** 20, 2 ** 27 - 1, -(2 ** 27), 2 ** 27, 2 ** 40),
  ).map(BigInt),
  key: field,
  value: field,
  headers: fc.array(fc.record({ key: sized(fc.nat(2)), value: field }), { maxLength: 2 }),
})
const scenario = fc.record({
  records: fc.array(record, { minLength: 1, maxLength: 5 }),
  // These bytes turn a length into null, a negative number or a longer varint.
  edits: fc.oneof(
    fc.constant([]),
    fc.array(fc.tuple(fc.nat(), fc.constantFrom(0, 1, 2, 3, 4, 128, 129, 255)), { maxLength: 2 }),
  ),
  truncatedBytes: rarely(fc.constant(0), fc.nat(5)),
  countError: rarely(fc.constant(0), fc.constantFrom(-1, 1)),
  baseOffset: rarely(fc.constant(0), fc.constant(1)),
  hasLogAppendTime: rarely(fc.constant(false), fc.constant(true)),
  chunkBytes: fc.oneof(fc.constant(1_000_000), fc.integer({ min: 2, max: 80 })),
  config: fc.record({
    compacts: fc.boolean(),
    timestampType: fc.constantFrom('CreateTime', 'LogAppendTime'),
    timestampBeforeMaxMs: fc.constantFrom(100, Number.MAX_SAFE_INTEGER),
    timestampAfterMaxMs: fc.constantFrom(100, Number.MAX_SAFE_INTEGER),
  }),
})

function batchOf({ records, edits, truncatedBytes, countError, baseOffset, hasLogAppendTime }): Buffer {
  const payload = encodeRecords(
    records.map((record, index) => ({ ...record, offsetDelta: index + record.offsetError })),
  )
  for (const [place, byte] of edits) payload[place % payload.length] = byte
  const header = buildBatch([{ key: null, value: null, timestampMs: NOW_MS }], { baseOffset })
  const batch = Buffer.concat([
    header.subarray(0, BATCH_HEADER_BYTES),
    payload.subarray(0, payload.length - truncatedBytes),
  ])
  batch.writeInt32BE(batch.length - 12, BatchField.LENGTH)
  batch.writeInt32BE(records.length + countError, BatchField.RECORD_COUNT)
  batch.writeInt16BE(hasLogAppendTime ? 8 : 0, BatchField.ATTRIBUTES)
  return batch
}

function validate(batch: Buffer, validator: RecordValidator, chunkBytes: number, visitor = validator) {
  const scanner = new RecordScanner(batch, visitor)
  for (let at = BATCH_HEADER_BYTES; at < batch.length; at += chunkBytes)
    scanner.push(batch.subarray(at, at + chunkBytes))
  const info = readBatchInfo(batch, 0)
  const failure = validator.finish(scanResult(scanner), batch, info)
  return {
    failure,
    maxTimestampMs: info.maxTimestampMs,
    header: batch.toString('hex', 0, BATCH_HEADER_BYTES),
  }
}

test('valid and corrupt batches get the same verdict, errors and max timestamp', async () => {
  const codes = new Map<number, number>()
  const property = fc.property(scenario, (input) => {
    const general = new RecordValidator(input.config, NOW_MS, 3)
    const expected = validate(batchOf(input), general, 1, { onRecord: (record) => general.onRecord(record) })
    expect(validate(batchOf(input), new RecordValidator(input.config, NOW_MS, 3), input.chunkBytes)).toEqual(
      expected,
    )
    const code = expected.failure?.errorCode ?? 0
    codes.set(code, (codes.get(code) ?? 0) + 1)
  })
  await fc.assert(property, RUNS)
  expect(codes.size).toBe(3)
  expect(codes.get(0)).toBeGreaterThan(RUNS.numRuns / 5)
})

test('plain records are not visited, unless a further check must see them', () => {
  const config = {
    compacts: true,
    timestampType: 'CreateTime',
    timestampBeforeMaxMs: 0,
    timestampAfterMaxMs: 999,
  }
  const headers = [{ key: Buffer.from('h'), value: null }]
  const records = Array.from({ length: 200 }, (_, index) => ({
    key: Buffer.alloc(index),
    value: index % 2 === 0 ? null : Buffer.alloc(100 * index),
    timestampMs: NOW_MS + index,
    headers,
  }))
  const visitsWith = (check) => {
    const validator = new RecordValidator(config, NOW_MS, 0, check)
    let visits = 0
    validator.onRecordStart = () => visits++
    expect(validate(buildBatch(records), validator, 1e9)).toMatchObject({
      failure: null,
      maxTimestampMs: NOW_MS + 199,
    })
    return visits
  }
  expect(visitsWith(undefined)).toBe(0)
  expect(visitsWith({ onFieldBytes() {}, problemOf: () => null })).toBe(200)
})

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { describe, expect, it } from 'vitest'
import { refreshCrc } from '../../../src/protocol/records/batch.ts'
import { createNodeClock } from '../../../src/runtime/node/timers/clock.ts'
import { type BatchRetention, filterBatch } from '../../../src/storage/cleanup/compaction-filter.ts'
import { PayloadStreams } from '../../../src/storage/segment/payload-streams.ts'
import { testBatch } from '../support/batches.ts'

interface Vector {
  readonly api: string
  readonly hex: string
  readonly batches: ReadonlyArray<{ readonly codec: string; readonly attributes: number }>
}

const vectors: Vector[] = gunzipSync(
  readFileSync(join(import.meta.dirname, '../../golden/record-batches.jsonl.gz')),
)
  .toString('utf8')
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line))

/** The uncompressed golden batch with this name. */
function goldenBatch(name: string): Buffer {
  const found = vectors.find((vector) => vector.api === name && vector.batches[0]?.codec === 'none')
  if (found === undefined) throw new Error(`no vector ${name}`)
  return Buffer.from(found.hex, 'hex')
}

/** The input of Kafka's cleaner for the `compacted-…` vectors, derived from the vector with many records. */
function original(): Buffer {
  const bytes = goldenBatch('many-records')
  bytes.writeBigInt64BE(500n, 0)
  bytes.writeInt32BE(4, 12)
  bytes.writeInt16BE(16, 21)
  bytes.writeBigInt64BE(7n, 43)
  bytes.writeInt16BE(1, 51)
  bytes.writeInt32BE(30, 53)
  refreshCrc(bytes, 0)
  return bytes
}

const streams = new PayloadStreams(createNodeClock(), undefined)
const filter = (batch: Buffer, batchFate: BatchRetention) => filterBatch(batch, batchFate, streams)

function retention(change: Partial<BatchRetention>): BatchRetention {
  return {
    discardsRecords: false,
    keepsEmpty: false,
    isEmptyMarker: false,
    isControl: false,
    keepsRecord: () => true,
    deleteHorizonMs: 1_700_003_601_123,
    ...change,
  }
}

describe('filtering a batch', () => {
  it('matches Kafka byte for byte for gaps, a removed last record and an empty batch', async () => {
    const keeping = (...offsets: number[]): BatchRetention =>
      retention({
        keepsEmpty: true,
        keepsRecord: ({ offset }) => offsets.includes(offset),
        deleteHorizonMs: 0,
      })
    const results: ReadonlyArray<readonly [string, BatchRetention]> = [
      ['compacted-gaps', keeping(501, 503)],
      ['compacted-last-removed', keeping(500, 501)],
      ['compacted-all-removed-but-retained', keeping()],
    ]
    for (const [name, wish] of results) {
      const filtered = await filter(original(), wish)
      expect(filtered.kind, name).toBe('replace')
      if (filtered.kind === 'replace')
        expect(filtered.bytes.toString('hex'), name).toBe(goldenBatch(name).toString('hex'))
    }
  })

  it('sets the delete horizon for a tombstone as Kafka does, and is idempotent', async () => {
    const theirs = goldenBatch('compacted-tombstone-horizon')
    const before = testBatch({
      baseOffset: 600,
      baseTimestamp: 1_700_000_000_123,
      records: [
        { key: 'a', value: null },
        { key: 'b', value: 'kept', timestampDelta: 9 },
        { key: 'c', value: 'gone', timestampDelta: 10 },
      ],
    })
    const first = await filter(before, retention({ keepsRecord: ({ offset }) => offset < 602 }))
    if (first.kind !== 'replace') throw new Error(first.kind)
    expect(first.bytes.toString('hex')).toBe(theirs.toString('hex'))
    const again = await filter(theirs, retention({}))
    expect(again.kind).toBe('keep')
    const dropped = await filter(theirs, retention({ keepsRecord: ({ hasValue }) => hasValue }))
    expect(dropped.kind).toBe('replace')
    if (dropped.kind !== 'replace') return
    // The horizon stays as the base timestamp although no tombstone is left.
    expect(dropped.bytes.readBigInt64BE(27)).toBe(1_700_003_601_123n)
    expect(dropped.bytes.readInt32BE(57)).toBe(1)
  })

  it('drops an empty batch that need not be retained', async () => {
    expect((await filter(original(), retention({ keepsRecord: () => false }))).kind).toBe('drop')
    expect((await filter(original(), retention({ discardsRecords: true }))).kind).toBe('drop')
    const empty = goldenBatch('compacted-all-removed-but-retained')
    expect((await filter(empty, retention({}))).kind).toBe('drop')
    expect((await filter(empty, retention({ keepsEmpty: true }))).kind).toBe('keep')
  })

  it('keeps every codec', async () => {
    for (const codec of ['gzip', 'lz4']) {
      const packed = vectors.find(
        (vector) => vector.api === 'compacted-gaps' && vector.batches[0]?.codec === codec,
      )
      if (packed === undefined) throw new Error(`no ${codec} vector`)
      const batch = Buffer.from(packed.hex, 'hex')
      const filtered = await filter(batch, retention({ keepsRecord: ({ offset }) => offset === 503 }))
      if (filtered.kind !== 'replace') throw new Error(`${codec}: ${filtered.kind}`)
      expect(filtered.bytes.readInt16BE(21)).toBe(batch.readInt16BE(21))
      const seen: number[] = []
      const again = await filter(
        filtered.bytes,
        retention({ keepsRecord: ({ offset }) => seen.push(offset) > 0 }),
      )
      expect(again.kind).toBe('keep')
      expect(seen).toEqual([503])
    }
  })
})

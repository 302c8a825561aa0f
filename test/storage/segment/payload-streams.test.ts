/** Compaction of batches that are too large to process in one step, with each implementation of the codecs. */
import { describe, expect, it } from 'vitest'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { readBatchRecords } from '../../../src/protocol/records/record-set.ts'
import { nodeCodecPool } from '../../../src/runtime/node/codec-pool.ts'
import { createNodeClock } from '../../../src/runtime/node/timers/clock.ts'
import { type BatchRetention, filterBatch } from '../../../src/storage/cleanup/compaction-filter.ts'
import { PayloadStreams } from '../../../src/storage/segment/payload-streams.ts'

const records = Array.from({ length: 2_000 }, (_, n) => ({
  key: Buffer.from(String(n)),
  value: n === 7 ? null : Buffer.alloc(n % 500 === 0 ? 300_000 : n % 300, String(n)),
  timestampMs: 1_000 + n,
  headers: [{ key: 'h', value: Buffer.from(String(n)) }],
}))

const retention: BatchRetention = {
  discardsRecords: false,
  keepsEmpty: false,
  isEmptyMarker: false,
  isControl: false,
  keepsRecord: (_record, key) => Number(key) % 3 !== 0,
  deleteHorizonMs: 1_700_000_000_000,
}

function contents(batch: Buffer): string[] {
  const read = readBatchRecords(batch, 0, 2 ** 24)
  if (!read.ok) throw new Error(read.error.message)
  return read.value.map((record) => [...Object.values(record), record.headers[0]?.value].join())
}

describe.each(['thread pool', 'calling thread'])('on the %s', (mode) => {
  const streams = new PayloadStreams(createNodeClock(), mode === 'calling thread' ? undefined : nodeCodecPool)

  it.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)('%s', async (compression) => {
    const batch = buildBatch(records, { compression })
    const filtered = await filterBatch(batch, retention, streams)
    if (filtered.kind !== 'replace') throw new Error(filtered.kind)
    expect(contents(filtered.bytes)).toEqual(contents(batch).filter((_, n) => n % 3 !== 0))
    expect((await filterBatch(batch.subarray(0, -9), retention, streams)).kind).toBe('fault')
    const rewrite = { codec: compression, level: null, sizeBytes: null, batchBytesMax: 100 }
    expect(await streams.rewrite(batch, rewrite)).toBe('too-large')
  })
})

/** A few kilobytes of zstd can ask for a window of many megabytes. */
import zlib from 'node:zlib'
import { expect, it } from 'vitest'
import { errorCode } from '../../../src/protocol/errors.ts'
import { BATCH_HEADER_BYTES } from '../../../src/protocol/records/batch.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { nodeCodecPool } from '../../../src/runtime/node/codec-pool.ts'
import { createNodeClock } from '../../../src/runtime/node/timers/clock.ts'
import { validateStreaming } from '../../../src/storage/log/append/append-validation.ts'
import { withPayload } from '../../../src/storage/segment/batch-records.ts'
import { PayloadStreams } from '../../../src/storage/segment/payload-streams.ts'

const MiB = 2 ** 20
const visitor = { onRecord: () => true }

function zstdBatch(contentMiB: number, windowLog: number): Buffer {
  const plain = buildBatch([
    { key: null, value: Buffer.alloc(contentMiB * MiB), timestampMs: 0, headers: [] },
  ])
  const params = { [zlib.constants.ZSTD_c_windowLog]: windowLog }
  return withPayload(plain, 'zstd', zlib.zstdCompressSync(plain.subarray(BATCH_HEADER_BYTES), { params }))
}

const WINDOW_OF_16_MIB = zstdBatch(20, 24)

function streamsWith(budgetMiB: number) {
  const decoders = { running: 0, peak: 0 }
  const pool = {
    ...nodeCodecPool,
    async *decode(codec: 'zstd', bytes: Buffer) {
      decoders.peak = Math.max(decoders.peak, ++decoders.running)
      yield* nodeCodecPool.decode(codec, bytes)
      decoders.running--
    },
  }
  return {
    decoders,
    streams: new PayloadStreams(createNodeClock(), pool, { memoryBytes: 3 * budgetMiB * MiB, cpus: 8 }),
  }
}

it.each([
  [100, 4],
  [40, 2],
  [10, 1],
])('a budget of %i MiB decodes %i stored batches at once', async (budgetMiB, peak) => {
  const { streams, decoders } = streamsWith(budgetMiB)
  const scans = await Promise.all(Array.from({ length: 6 }, () => streams.scan(WINDOW_OF_16_MIB, visitor)))
  expect(scans.every(({ ok }) => ok)).toBe(true)
  expect(decoders.peak).toBe(peak)
})

it('an ordinary batch overtakes those that wait for memory', async () => {
  const { streams, decoders } = streamsWith(20)
  const batches = [...Array.from({ length: 5 }, () => WINDOW_OF_16_MIB), zstdBatch(1, 27)]
  const finished: number[] = []
  await Promise.all(
    batches.map((batch, index) => streams.scan(batch, visitor).then(() => finished.push(index))),
  )
  expect(decoders.peak).toBe(2)
  expect(finished.at(-1)).toBe(4)
})

it('refuses a new batch that exceeds the budget alone, without decoding it', async () => {
  const { streams, decoders } = streamsWith(10)
  const inspected = { records: WINDOW_OF_16_MIB, batches: [{ position: 0 }] }
  expect(await validateStreaming(inspected, {}, 0, streams)).toMatchObject({
    errorCode: errorCode.MESSAGE_TOO_LARGE,
  })
  expect(decoders.peak).toBe(0)
})

/** Record batches with valid checksums but unusual timestamps, sequences, counts and attributes. */
import { refreshCrc } from '../../../src/protocol/records/batch.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import type { SeededRandom } from '../../../src/runtime/seeded-random.ts'

const INT64_MAX = 2n ** 63n - 1n
const TIMES = [0n, 5n, -1n, INT64_MAX, INT64_MAX - 500n, -INT64_MAX - 1n, 1_735_689_600_000n, 10n ** 18n]
const COUNTS = [0, 1, 2, 1_000, 2 ** 31 - 1, -1]
const COMPRESSIONS = ['none', 'none', 'gzip', 'lz4', 'snappy', 'zstd'] as const
/** Positions of batch header fields. */
const ATTRIBUTES_AT = 21
const LAST_OFFSET_DELTA_AT = 23
const BASE_TIMESTAMP_AT = 27
const MAX_TIMESTAMP_AT = 35
const PRODUCER_ID_AT = 43
const COUNT_AT = 57

/** The records of one Produce partition: usually one batch, sometimes two or none. */
export function oddRecords(random: SeededRandom): Buffer {
  if (random.chance(0.07)) return random.bytes(random.below(200))
  return Buffer.concat(random.chance(0.1) ? [oddBatch(random), oddBatch(random)] : [oddBatch(random)])
}

function oddBatch(random: SeededRandom): Buffer {
  const records = Array.from({ length: 1 + random.below(4) }, () => ({
    key: random.chance(0.15) ? null : Buffer.from(`key ${random.below(5)}`),
    value: random.chance(0.25) ? null : random.bytes(random.below(3_000)),
    timestampMs: random.pick([5, 0, -1, 1_735_689_600_000, 1e15]),
  }))
  const producer = {
    producerId: BigInt(random.below(4)),
    producerEpoch: random.below(3),
    baseSequence: random.below(4),
  }
  const batch = buildBatch(records, {
    compression: random.pick(COMPRESSIONS),
    ...(random.chance(0.5) && producer),
  })
  if (random.chance(0.3)) batch.writeBigInt64BE(random.pick(TIMES), BASE_TIMESTAMP_AT)
  if (random.chance(0.3)) batch.writeBigInt64BE(random.pick(TIMES), MAX_TIMESTAMP_AT)
  if (random.chance(0.05)) batch.writeInt32BE(random.pick(COUNTS), COUNT_AT)
  if (random.chance(0.05)) batch.writeInt32BE(random.pick(COUNTS), LAST_OFFSET_DELTA_AT)
  if (random.chance(0.05)) batch.writeInt16BE(random.below(128), ATTRIBUTES_AT)
  if (random.chance(0.05)) batch.writeBigInt64BE(random.pick([-1n, -5n, INT64_MAX, 0n]), PRODUCER_ID_AT)
  refreshCrc(batch, 0)
  return batch
}

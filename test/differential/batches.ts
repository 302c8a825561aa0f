/** Record batches for Produce: valid ones, and ones with a single unusual or invalid property. */
import { refreshCrc } from '../../src/protocol/records/batch.ts'
import { type BatchOptions, buildBatch, type NewRecord } from '../../src/protocol/records/builder.ts'
import type { Session } from './session.ts'
import type { ValueSource } from './values.ts'
import type { Struct } from './wire.ts'

const DAY_MS = 86_400_000
/** Byte positions in the batch header. */
const AT = { magic: 16, crc: 17, attributes: 21, lastOffsetDelta: 23, maxTimestamp: 35, recordCount: 57 }

/** What is special about each generated batch, for reports and for the table of deliberate differences. */
export const batchLabels = new WeakMap<Buffer, string>()

export const batches: ValueSource = ({ session, random, version, enclosing }) => {
  const compression = random.pick([
    'none',
    'none',
    'gzip',
    'snappy',
    'lz4',
    version >= 7 ? 'zstd' : 'gzip',
  ] as const)
  const records = Array.from({ length: 1 + random.below(3) }, () => ({
    key: Buffer.from(`key-${random.below(3)}`),
    value: random.chance(0.1) ? null : random.bytes(8),
    timestampMs: session.startMs + random.below(10),
    headers: random.chance(0.3) ? [{ key: 'header', value: null }] : [],
  }))
  const build = (options: BatchOptions = {}, changes: Partial<NewRecord> = {}): Buffer =>
    buildBatch(
      records.map((record) => ({ ...record, ...changes })),
      { compression, ...options },
    )
  const patched = (patch: (batch: Buffer) => void): Buffer => {
    const batch = build()
    patch(batch)
    refreshCrc(batch, 0)
    return batch
  }
  const withAttribute = (bit: number): Buffer =>
    patched((batch) => batch.writeInt16BE(batch.readInt16BE(AT.attributes) | bit, AT.attributes))
  const labelled = (variants: Record<string, Buffer>): Buffer[] =>
    Object.entries(variants).map(([label, batch]) => {
      batchLabels.set(batch, `${label} (${records.length} records, ${compression})`)
      return batch
    })
  const producer = {
    producerId: session.producerId,
    producerEpoch: random.pick([0, 0, 1]),
    baseSequence: random.pick([0, 0, 0, 1, 2, 3]),
  }

  if (enclosing.transactionalId === session.transactional.transactionalId) {
    const own = transactionalOptions(session, enclosing)
    return {
      ordinary: labelled({ [`transactional, sequence ${own.baseSequence}`]: build(own) }),
      edge: labelled({
        'transactional, older epoch': build({ ...own, producerEpoch: own.producerEpoch - 1 }),
        'transactional, newer epoch': build({
          ...own,
          producerEpoch: own.producerEpoch + 1,
          baseSequence: 0,
        }),
        'transactional, sequence gap': build({ ...own, baseSequence: own.baseSequence + 1 }),
        'transactional, sequence 0': build({ ...own, baseSequence: 0 }),
        'transactional, other producer': build({ ...producer, isTransactional: true }),
        'outside the transaction': build({ ...own, isTransactional: false }),
        plain: build(),
      }),
    }
  }
  return {
    ordinary: labelled({
      plain: build(),
      [`epoch ${producer.producerEpoch}, sequence ${producer.baseSequence}`]: build(producer),
    }),
    edge: labelled({
      empty: Buffer.alloc(0),
      zstd: build({ compression: 'zstd' }),
      truncated: build().subarray(0, -1),
      'trailing bytes': Buffer.concat([build(), Buffer.alloc(3)]),
      'two batches': Buffer.concat([build(), build()]),
      'wrong CRC': build().fill(0, AT.crc, AT.attributes),
      'unknown magic': patched((batch) => batch.writeInt8(3, AT.magic)),
      'base offset': build({ baseOffset: 5 }),
      'leader epoch': build({ leaderEpoch: 7 }),
      control: build({ isControl: true }),
      transactional: build({ ...producer, isTransactional: true }),
      'negative sequence': build({ ...producer, baseSequence: -1 }),
      'sequence without producer': build({ baseSequence: 3, producerEpoch: 0 }),
      'null keys': build({}, { key: null }),
      large: build({}, { value: random.bytes(2_000) }),
      'no timestamp': build({}, { timestampMs: -1 }),
      'future timestamp': build({}, { timestampMs: session.startMs + DAY_MS }),
      'wrong max timestamp': patched((batch) => batch.writeBigInt64BE(5n, AT.maxTimestamp)),
      'wrong count': patched((batch) => batch.writeInt32BE(9, AT.recordCount)),
      'wrong last offset': patched((batch) => batch.writeInt32BE(9, AT.lastOffsetDelta)),
      'log append time': withAttribute(0x08),
      'unused attribute': withAttribute(0x100),
    }),
  }
}

/** The header of the producer's next batch for the partition that the request names. */
function transactionalOptions({ transactional, topicIds }: Session, { name, topicId, index }: Struct) {
  const topic = name ?? [...topicIds].find(([, id]) => id === topicId)?.[0]
  return {
    producerId: transactional.producerId,
    producerEpoch: transactional.epoch,
    baseSequence: transactional.nextSequence(topic, index),
    isTransactional: true,
  }
}

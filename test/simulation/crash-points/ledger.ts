/**
 * A model of the appended and acknowledged records, against which each restart is checked.
 *
 * A record is identified by its offset, key and value. A pending record may or may not survive. An
 * acknowledged one must be present exactly once, and the log may hold nothing that was never appended.
 */
import { decodeRecordSet } from '../../../src/client/consumer/record-set.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { batchesIn } from '../../storage/support/golden.ts'

export interface AppendedRecord {
  readonly offset: number
  readonly key: string
  readonly value: string
  readonly epoch: number
}

interface ExpectedLog {
  /** `maybe` while the partition is being created or deleted. */
  exists: 'yes' | 'maybe'
  records: AppendedRecord[]
  /** All lower offsets were acknowledged. */
  durableOffset: number
  /** The bounds of the log start offset. */
  startMin: number
  startMax: number
}

export class Ledger {
  /** Every record ever appended, to any partition. */
  readonly #ever: Set<string>
  readonly #expected: Map<number, ExpectedLog>
  /** Other state that the operation has acknowledged, by name. */
  readonly notes: Map<string, string>
  compacts = false

  constructor(of: Ledger | null = null) {
    this.#ever = new Set(of === null ? [] : of.#ever)
    this.#expected = new Map(
      [...(of === null ? [] : of.#expected)].map(([partition, expectedLog]) => [
        partition,
        { ...expectedLog, records: [...expectedLog.records] },
      ]),
    )
    this.notes = new Map(of === null ? [] : of.notes)
    this.compacts = of?.compacts ?? false
  }

  /** Equal for two ledgers with the same guarantees. */
  get fingerprint(): string {
    return JSON.stringify([[...this.#expected], [...this.notes], this.compacts])
  }

  get partitions(): number[] {
    return [...this.#expected.keys()]
  }

  created(partition: number): void {
    this.#expected.set(partition, {
      exists: 'maybe',
      records: [],
      durableOffset: 0,
      startMin: 0,
      startMax: 0,
    })
  }

  /** From now on the partition may be missing or incomplete. */
  deleting(partition: number): void {
    const expectedLog = this.#of(partition)
    expectedLog.exists = 'maybe'
    expectedLog.records = []
    expectedLog.durableOffset = 0
    expectedLog.startMax = Number.POSITIVE_INFINITY
  }

  appended(partition: number, record: AppendedRecord): void {
    this.#ever.add(identityOf(record))
    this.#of(partition).records.push(record)
  }

  acknowledged(partition: number, endOffset: number): void {
    const expectedLog = this.#of(partition)
    if (endOffset > 0) expectedLog.exists = 'yes'
    expectedLog.durableOffset = Math.max(expectedLog.durableOffset, endOffset)
  }

  /** Sets the log end offset, and drops the unacknowledged records above it. */
  endsAt(partition: number, endOffset: number): void {
    const expectedLog = this.#of(partition)
    expectedLog.records = expectedLog.records.filter(
      ({ offset }) => offset < endOffset || offset < expectedLog.durableOffset,
    )
  }

  /** Records from `offset` on are being truncated, so they may or may not survive. */
  truncating(partition: number, offset: number): void {
    const expectedLog = this.#of(partition)
    expectedLog.records = expectedLog.records.filter((record) => record.offset < offset)
    expectedLog.durableOffset = Math.min(expectedLog.durableOffset, offset)
  }

  /** Records below `offset` may be deleted. */
  dropping(partition: number, offset: number): void {
    const expectedLog = this.#of(partition)
    expectedLog.records = expectedLog.records.filter((record) => record.offset >= offset)
    expectedLog.startMax = Math.max(expectedLog.startMax, offset)
  }

  #of(partition: number): ExpectedLog {
    const expectedLog = this.#expected.get(partition)
    if (expectedLog === undefined) throw new Error(`partition ${partition} was never created`)
    return expectedLog
  }

  /**
   * Throws if the logs violate the ledger. `logOf` returns null for a missing log. The ledger then adopts the
   * recovered state, so pending records that were lost count as never appended.
   */
  check(logOf: (partition: number) => Log | null, read: (log: Log) => Buffer): void {
    for (const [partition, expectedLog] of this.#expected) {
      const log = logOf(partition)
      if (log !== null) this.#checkLog(expectedLog, log, read)
      else if (expectedLog.exists === 'yes') throw new Error(`partition ${partition} is missing`)
    }
  }

  #checkLog(expectedLog: ExpectedLog, log: Log, read: (log: Log) => Buffer): void {
    const { startMin, startMax } = expectedLog
    if (log.isOffline) throw new Error('the log is offline')
    // A partition being deleted may be incomplete: the broker deletes it again before serving it.
    if (expectedLog.exists === 'maybe' && startMax === Number.POSITIVE_INFINITY) return
    if (log.corruption !== null) throw new Error(`the log is corrupt: ${log.corruption.reason}`)
    if (log.logStartOffset < startMin || log.logStartOffset > startMax)
      throw new Error(`the log starts at ${log.logStartOffset}, outside ${startMin}…${startMax}`)
    if (log.logEndOffset < expectedLog.durableOffset)
      throw new Error(`the log ends at ${log.logEndOffset}, ${expectedLog.durableOffset} was acknowledged`)
    const bytes = read(log)
    const found = decodeRecordSet(bytes, log.logStartOffset).records.map(({ offset, key, value }) => ({
      offset,
      key: key?.toString() ?? '',
      value: value?.toString() ?? '',
      epoch: log.leaderEpochOf(offset),
    }))
    this.#checkRecords(expectedLog, log, found)
    checkDerived(log, bytes)
    expectedLog.records = found
  }

  #checkRecords(expectedLog: ExpectedLog, log: Log, found: readonly AppendedRecord[]): void {
    for (const [index, record] of found.entries()) {
      if (!this.#ever.has(identityOf(record))) throw new Error(`never appended: ${identityOf(record)}`)
      if (!this.compacts && record.offset !== log.logStartOffset + index)
        throw new Error(`offset ${record.offset} follows ${log.logStartOffset + index - 1}`)
    }
    const kept = new Set(found.map(identityOf))
    const latest = new Map(found.map(({ key, offset }) => [key, offset]))
    for (const record of expectedLog.records) {
      if (record.offset >= expectedLog.durableOffset || record.offset < log.logStartOffset) continue
      const isCovered = this.compacts && (latest.get(record.key) ?? -1) > record.offset
      if (!isCovered && !kept.has(identityOf(record))) throw new Error(`lost: ${identityOf(record)}`)
    }
  }
}

function identityOf({ offset, key, value, epoch }: AppendedRecord): string {
  return `${offset} ${key}=${value} of epoch ${epoch}`
}

/** Checks the leader epoch cache and the producer state against the batches. */
function checkDerived(log: Log, bytes: Buffer): void {
  const batches = batchesIn(bytes)
  for (const { baseOffset, leaderEpoch } of batches) {
    const cached = log.leaderEpochOf(baseOffset)
    if (cached !== leaderEpoch)
      throw new Error(`offset ${baseOffset} has epoch ${leaderEpoch}, but the cache says ${cached}`)
  }
  const last = batches.findLast(({ producerId }) => producerId >= 0)
  const known = log.activeProducers().find(({ producerId }) => Number(producerId) === last?.producerId)
  if (last !== undefined && known?.producerEpoch !== last.producerEpoch)
    throw new Error(
      `producer ${last.producerId} has epoch ${known?.producerEpoch}, not ${last.producerEpoch}`,
    )
}

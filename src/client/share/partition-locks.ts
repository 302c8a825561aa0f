/** The locks that a member holds in one partition at one broker, and the acknowledgements that it has yet to send. */
import type { Acknowledgement, SharePartition } from './acknowledgements.ts'
import type { AcquiredRecords } from './acquired-records.ts'
import { type Outcome, RecordLock } from './record-lock.ts'

export interface PendingAcknowledgement extends Acknowledgement {
  /** Null for offsets without a record. */
  readonly lock: RecordLock | null
}

/** A lock began between the request and its response. */
export interface LockTerm {
  readonly renewAtMs: number
  readonly expiresAtMs: number
}

export class PartitionLocks implements SharePartition {
  readonly topicId: string
  readonly topic: string
  readonly partition: number
  /** Whether the coordinator has assigned the partition, and this broker leads it. */
  isAssigned = false
  /** Whether the broker's share session includes the partition. */
  isInSession = false
  failures = 0
  retryAtMs = 0
  readonly #locks = new Map<number, RecordLock>()
  readonly #onAcknowledged: () => void
  #pending: PendingAcknowledgement[] = []
  /** Parts of a refused request. Each is sent alone. */
  #suspects: PendingAcknowledgement[][] = []

  constructor({ topicId, topic, partition }: SharePartition, onAcknowledged: () => void) {
    this.topicId = topicId
    this.topic = topic
    this.partition = partition
    this.#onAcknowledged = onAcknowledged
  }

  get hasLocks(): boolean {
    return this.#locks.size > 0
  }

  get hasAcknowledgements(): boolean {
    return this.#pending.length > 0 || this.hasSuspects
  }

  get hasSuspects(): boolean {
    return this.#suspects.length > 0
  }

  /** The locks whose records the application has not acknowledged. */
  held(): RecordLock[] {
    return [...this.#locks.values()].filter(({ isHeld }) => isHeld)
  }

  acquire({ records, missing }: AcquiredRecords, term: LockTerm, releaseAtMs: number): RecordLock[] {
    for (const range of missing) this.#pending.push({ ...range, lock: null })
    return records.map(({ record, deliveryCount }) => {
      // The broker knows locks only by member, so an outcome of the earlier delivery would end this one.
      const earlier = this.#locks.get(record.offset)
      if (earlier !== undefined) this.lose(earlier, 'it expired, and the record was delivered again')
      const lock = new RecordLock(record, deliveryCount, this.#enqueue)
      lock.renewAtMs = term.renewAtMs
      lock.expiresAtMs = term.expiresAtMs
      lock.releaseAtMs = releaseAtMs
      this.#locks.set(record.offset, lock)
      return lock
    })
  }

  /** Removes and returns the acknowledgements for the next request. */
  take(renews: boolean): PendingAcknowledgement[] {
    let taken = this.#suspects.pop()
    if (taken === undefined) {
      taken = this.#pending
      this.#pending = []
      if (renews) for (const lock of this.held()) taken.push(acknowledgementOf(lock, 'renew'))
    }
    return taken.filter(
      ({ lock, type }) => lock === null || (this.#isCurrent(lock) && (type !== 'renew' || lock.isHeld)),
    )
  }

  onConfirmed(sent: readonly PendingAcknowledgement[], term: LockTerm): void {
    for (const { lock, type } of sent) {
      if (lock === null) continue
      if (type === 'renew') Object.assign(lock, term)
      else if (this.#remove(lock)) lock.confirm()
    }
  }

  /**
   * A broker applies a partition's acknowledgements atomically, so one expired lock fails them all. Bisection saves the
   * others from a second delivery.
   */
  onInvalidState(sent: readonly PendingAcknowledgement[], reason: string): void {
    const half = sent.length >> 1
    if (half > 0) this.#suspects.push(sent.slice(half), sent.slice(0, half))
    else this.onFailed(sent, reason)
  }

  onFailed(sent: readonly PendingAcknowledgement[], reason: string): void {
    for (const { lock } of sent) if (lock !== null) this.lose(lock, reason)
  }

  /** Queues the outcomes again, without the renewals. */
  retryOutcomes(sent: readonly PendingAcknowledgement[]): void {
    this.#pending = this.#pending.concat(sent.filter(({ type }) => type !== 'renew'))
  }

  lose(lock: RecordLock, reason: string): void {
    if (this.#remove(lock)) lock.lose(reason)
  }

  loseAll(reason: string): void {
    for (const lock of this.#locks.values()) this.lose(lock, reason)
    this.#pending = []
    this.#suspects = []
  }

  #isCurrent(lock: RecordLock): boolean {
    return this.#locks.get(lock.record.offset) === lock
  }

  #remove(lock: RecordLock): boolean {
    return this.#isCurrent(lock) && this.#locks.delete(lock.record.offset)
  }

  readonly #enqueue = (lock: RecordLock, outcome: Outcome): void => {
    this.#pending.push(acknowledgementOf(lock, outcome))
    this.#onAcknowledged()
  }
}

function acknowledgementOf(lock: RecordLock, type: Acknowledgement['type']): PendingAcknowledgement {
  const { offset } = lock.record
  return { firstOffset: offset, lastOffset: offset, type, lock }
}

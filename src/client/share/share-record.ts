/** What a share consumer delivers: a record that is locked for this member until it is acknowledged. */
import type { ConsumerRecord } from '../consumer/consumer-record.ts'
import type { RecordHeaders } from '../types.ts'
import type { RecordLock } from './record-lock.ts'

/**
 * Only the first of `accept`, `release` and `reject` counts. They never throw, and need not be awaited. They resolve to
 * true when the broker has stored the outcome, and to false if the record may be delivered again.
 */
export class ShareRecord<Key = Buffer, Value = Buffer> implements ConsumerRecord<Key, Value> {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly leaderEpoch: number
  readonly timestampMs: number
  readonly key: Key | null
  readonly value: Value | null
  readonly headers: RecordHeaders
  /** 1 for the first delivery. The broker gives the record up after `share.delivery.count.limit` deliveries. */
  readonly deliveryCount: number
  readonly #lock: RecordLock

  constructor(lock: RecordLock, { key, value }: Pick<ConsumerRecord<Key, Value>, 'key' | 'value'>) {
    const { record } = lock
    this.topic = record.topic
    this.partition = record.partition
    this.offset = record.offset
    this.leaderEpoch = record.leaderEpoch
    this.timestampMs = record.timestampMs
    this.key = key
    this.value = value
    this.headers = record.headers
    this.deliveryCount = lock.deliveryCount
    this.#lock = lock
  }

  /** False once the record is acknowledged, or the client knows that its lock is lost. */
  get isLocked(): boolean {
    return this.#lock.isHeld
  }

  /** Aborts when the client learns that the lock is lost. Another member may then have the record. */
  get signal(): AbortSignal {
    return this.#lock.signal
  }

  /** The record is done. */
  accept(): Promise<boolean> {
    return this.#lock.acknowledge('accept')
  }

  /** Makes the record available for another delivery. */
  release(): Promise<boolean> {
    return this.#lock.acknowledge('release')
  }

  /** The record cannot be processed, and is not delivered again. */
  reject(): Promise<boolean> {
    return this.#lock.acknowledge('reject')
  }
}

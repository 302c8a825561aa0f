/** The assigned partitions, and the accounting of their prefetched data. */
import { partitionName } from '../../common/partitions.ts'
import type { TopicPartition } from '../types.ts'
import type { ConsumerRecord } from './consumer-record.ts'
import { PartitionState, type SeekTarget } from './partition-state.ts'
import { DECODE_BYTES_MAX, type DecodedRecords, type Position, type RecordSet } from './record-set.ts'

export interface AssignmentListener {
  /** A partition has records or an error for the application. */
  onDeliverable(): void
  /** The buffer has room again. */
  onRoom(): void
  /** A partition needs a different request, or none. */
  onChanged(): void
}

export class Assignment {
  /** The partitions that may have something to deliver, in the order of their turns. */
  readonly deliverable = new Set<PartitionState>()
  readonly #states = new Map<string, PartitionState>()
  readonly #prefetchBytes: number
  readonly #listener: AssignmentListener
  /** Paused partitions have their own budget, so that they cannot block the others. */
  readonly #bytes = { active: 0, paused: 0 }

  constructor(prefetchBytes: number, listener: AssignmentListener) {
    this.#prefetchBytes = prefetchBytes
    this.#listener = listener
  }

  get states(): PartitionState[] {
    return [...this.#states.values()]
  }

  get hasRoom(): boolean {
    return this.#bytes.active < this.#prefetchBytes
  }

  /** Without a budget for prefetching, a fetch waits until the application has finished the previous one's records. */
  mayFetch(states: readonly PartitionState[]): boolean {
    if (this.#prefetchBytes > 0) return this.hasRoom
    return states.every((state) => !state.hasUndelivered && !state.isHeld)
  }

  get(partition: TopicPartition): PartitionState | undefined {
    return this.#states.get(partitionName(partition))
  }

  add(partition: TopicPartition): PartitionState {
    const state = this.get(partition) ?? new PartitionState(partition)
    this.#states.set(state.name, state)
    this.#listener.onChanged()
    return state
  }

  remove(state: PartitionState): void {
    if (!state.isAssigned) return
    state.isAssigned = false
    this.#states.delete(state.name)
    this.discard(state)
  }

  seek(state: PartitionState, wanted: Position | SeekTarget): void {
    const target = typeof wanted === 'number' ? { offset: wanted, leaderEpoch: -1 } : wanted
    const isKnown = typeof target === 'object' && 'offset' in target
    state.lookup = isKnown ? null : target
    state.deliveredOffset = isKnown ? target.offset : -1
    state.deliveredEpoch = isKnown ? target.leaderEpoch : -1
    state.readReplica = null
    state.retryAtMs = 0
    state.finish()
    this.discard(state)
  }

  /** Drops the undelivered data and any error. Fetching resumes at the delivered position. */
  discard(state: PartitionState): void {
    this.#account(state, -state.bufferedBytes)
    state.version++
    state.fetched = state.delivered
    state.buffer = []
    state.decoded = null
    state.decodedIndex = 0
    state.isDecoding = false
    state.error = null
    this.deliverable.delete(state)
    this.#listener.onChanged()
  }

  setPaused(state: PartitionState, isPaused: boolean): void {
    if (state.isPaused === isPaused) return
    const { bufferedBytes } = state
    this.#account(state, -bufferedBytes)
    state.isPaused = isPaused
    this.#account(state, bufferedBytes)
    if (isPaused) this.#limitPaused(state)
    else this.offer(state)
    this.#listener.onChanged()
  }

  append(state: PartitionState, records: RecordSet): void {
    state.buffer.push(records)
    state.fetched = records.end
    this.#account(state, records.heldBytes)
    if (state.isPaused) this.#limitPaused(state)
    else this.offer(state)
  }

  /**
   * Decodes about `recordsMin` buffered records, or returns null if nothing is buffered. They may come from many small responses.
   * With one response per poll, a consumer that commits after each poll would never catch up with such a producer.
   */
  decode(state: PartitionState, recordsMin: number): DecodedRecords | null {
    let decoded: DecodedRecords | null = null
    let bytesLeft = DECODE_BYTES_MAX
    for (let [set] = state.buffer; set !== undefined; [set] = state.buffer) {
      const earlier: ConsumerRecord[] = decoded?.records ?? []
      const more = set.decode(recordsMin - earlier.length, bytesLeft)
      if (decoded === null || set.compression !== 'none') state.compression = set.compression
      decoded = earlier.length === 0 ? more : { ...more, records: earlier.concat(more.records) }
      bytesLeft -= set.decodedBytes
      if (!set.isExhausted) break

      this.shift(state)
      if (decoded.records.length >= recordsMin || bytesLeft <= 0) break
    }
    return decoded
  }

  /** Frees the first record set, which has been decoded. */
  shift(state: PartitionState): void {
    this.#account(state, -(state.buffer.shift()?.heldBytes ?? 0))
  }

  fail(state: PartitionState, error: unknown): void {
    state.error = error
    this.offer(state)
  }

  /** Queues the partition for delivery. */
  offer(state: PartitionState): void {
    this.deliverable.add(state)
    this.#listener.onDeliverable()
  }

  #limitPaused(state: PartitionState): void {
    if (this.#bytes.paused > this.#prefetchBytes) this.discard(state)
    for (const records of state.buffer) records.detach()
  }

  #account(state: PartitionState, deltaBytes: number): void {
    const hadRoom = this.hasRoom
    state.bufferedBytes += deltaBytes
    this.#bytes[state.isPaused ? 'paused' : 'active'] += deltaBytes
    if (!hadRoom && this.hasRoom) this.#listener.onRoom()
  }
}

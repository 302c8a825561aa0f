/**
 * Hands buffered records to the application, and tracks what it has finished.
 *
 * The application holds records from their delivery until it asks for more. Rebalance callbacks wait for that
 * moment, and nothing is delivered while one is waiting or running.
 */
import { ClientError } from '../client-error.ts'
import { Condition } from '../group/condition.ts'
import { serializers } from '../topic.ts'
import type { ConsumerContext } from './consumer-context.ts'
import type { ConsumerBatch, ConsumerRecord } from './consumer-record.ts'
import { type Deserialized, deserialize, type Serializers } from './deserialize.ts'
import type { PartitionState } from './partition-state.ts'

export type AnyRecord = ConsumerRecord<unknown, unknown>
export type AnyBatch = ConsumerBatch<unknown, unknown>

export interface DeliveryHooks {
  /** The application asks for records. */
  onPoll(): void
  /** Nothing is delivered from this monotonic time on, because other members may own the partitions by then. */
  sessionEndMs(): number
}

/** A handler that never waits for I/O would starve the heartbeats while it works through the buffer. */
const YIELD_INTERVAL_MS = 50

export class Delivery {
  readonly topicSerializers = new Map<string, Serializers>()
  readonly #context: ConsumerContext
  readonly #hooks: DeliveryHooks
  readonly #changed: Condition
  readonly #defaultSerializers: Serializers
  /** The partitions whose records the application holds. */
  #held: PartitionState[] = []
  #isPolling = false
  #lastActiveMs = 0
  #yieldDueMs = 0
  #pendingTasks = 0
  #lastTask: Promise<void> = Promise.resolve()

  constructor(context: ConsumerContext, hooks: DeliveryHooks) {
    const { config, cluster } = context
    this.#context = context
    this.#hooks = hooks
    this.#changed = new Condition(cluster.world.clock)
    this.#defaultSerializers = { key: serializers.bytes, value: serializers.bytes, ...config.serializers }
  }

  /** How long the application has not asked for records. */
  get absentMs(): number {
    return this.#isPolling ? 0 : this.#nowMs() - this.#lastActiveMs
  }

  /** A task of `whenIdle` is waiting or running. */
  get hasPendingTask(): boolean {
    return this.#pendingTasks > 0
  }

  notify(): void {
    this.#changed.notify()
  }

  /** Ends the pending `poll`. Tasks no longer wait for the application, which may be the caller. */
  close(): void {
    this.#changed.close()
  }

  /** Runs `task` after the earlier ones, once the application holds no records. It must not reject. */
  whenIdle(task: () => Promise<void>): Promise<void> {
    this.#pendingTasks++
    this.#lastTask = this.#lastTask.then(async () => {
      while (this.#held.length > 0 && !this.#changed.isClosed) await this.#changed.wait()
      await task()
      this.#pendingTasks--
      this.#changed.notify()
    })
    return this.#lastTask
  }

  /** The application has left its loop, possibly by an exception. What it held is delivered again. */
  abandon(): void {
    for (const state of this.#held)
      if (state.isAssigned && state.finishedOffset !== state.deliveredOffset)
        this.#context.assignment.seek(state, state.finished)
    this.#held = []
    this.#changed.notify()
  }

  /** Waits for up to `recordsMax` records of up to `batchesMax` partitions. Returns none on timeout, abort or close. */
  async poll(
    recordsMax: number,
    batchesMax: number,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<AnyBatch[]> {
    if (this.#isPolling)
      throw new ClientError(
        'UNSUPPORTED',
        'the consumer is already being read by another poll or loop',
        false,
      )
    for (const state of this.#held) state.finish()
    this.#held = []
    if (this.#pendingTasks > 0) this.#changed.notify()
    if (this.#changed.isClosed) return []
    this.#isPolling = true
    try {
      this.#hooks.onPoll()
      const deadlineMs = this.#nowMs() + timeoutMs
      if (this.#nowMs() >= this.#yieldDueMs) await this.#yield()
      for (let hasWaited = false; !this.#changed.isClosed && !signal?.aborted; hasWaited = true) {
        this.#context.errors.throwPending()
        const batches = this.#isOpen(this.#nowMs()) ? this.#take(recordsMax, batchesMax) : []
        const waitMs = deadlineMs - this.#nowMs()
        // Wait at least once, so that a loop around `poll({ timeoutMs: 0 })` lets responses arrive.
        if (batches.length > 0 || (waitMs <= 0 && hasWaited)) return batches
        await this.#changed.wait(waitMs, signal)
      }
      return []
    } finally {
      this.#isPolling = false
      this.#lastActiveMs = this.#nowMs()
    }
  }

  /** The fast path of iteration: finishes the held record and returns its decoded successor, if it may be delivered. */
  nextRecord(): AnyRecord | undefined {
    const state = this.#held[0]
    const decoded = state?.decoded
    if (state === undefined || decoded == null || state.isPaused || this.#held.length > 1) return undefined
    const record = decoded.records[state.decodedIndex]
    const nowMs = this.#nowMs()
    if (record === undefined || !this.#isOpen(nowMs) || this.#changed.isClosed) return undefined
    // Going through `poll` also gives the next partition its turn.
    if (nowMs >= this.#yieldDueMs) return undefined
    this.#lastActiveMs = nowMs
    state.finish()
    state.advance(decoded, 1)
    return record
  }

  async #yield(): Promise<void> {
    const { clock } = this.#context.cluster.world
    await new Promise<void>((resolve) => clock.endOfTurn(resolve))
    this.#yieldDueMs = this.#nowMs() + YIELD_INTERVAL_MS
  }

  #isOpen(nowMs: number): boolean {
    return this.#pendingTasks === 0 && nowMs < this.#hooks.sessionEndMs()
  }

  #take(recordsMax: number, batchesMax: number): AnyBatch[] {
    const { deliverable } = this.#context.assignment
    const batches: AnyBatch[] = []
    let wanted = recordsMax
    for (const state of deliverable) {
      if (wanted === 0 || batches.length === batchesMax) break
      const decoded = state.isPaused ? null : this.#prepare(state)
      const error =
        decoded === null ? this.#errorOf(state) : decoded.records.length === 0 ? decoded.error : null
      // The error keeps its turn, so the next poll throws it.
      if (error !== null && batches.length > 0) break
      if (error !== null) throw this.#restart(state, error)
      deliverable.delete(state)
      if (decoded === null) continue
      const records = decoded.records.slice(state.decodedIndex, state.decodedIndex + wanted)
      state.advance(decoded, records.length)
      wanted -= records.length
      this.#held.push(state)
      state.deliveredTopicId = state.topicId
      state.firstRecordOffset ??= records[0]?.offset ?? null
      const { topic, partition, highWatermark, lastStableOffset } = state
      const next = { nextOffset: state.deliveredOffset, leaderEpoch: state.deliveredEpoch }
      batches.push({
        topic,
        partition,
        topicId: state.assumedTopicId,
        records,
        ...next,
        highWatermark,
        lastStableOffset,
      })
    }
    for (const state of this.#held) deliverable.add(state)
    return batches
  }

  #errorOf(state: PartitionState): unknown {
    return state.isPaused || state.isDecoding ? null : state.error
  }

  /** Fetches the position again, so that the error recurs until its cause is gone or the application seeks. */
  #restart(state: PartitionState, error: unknown): unknown {
    if (state.decoded !== null) {
      state.advance(state.decoded, 0)
      state.finish()
    }
    this.#context.assignment.discard(state)
    state.retryAtMs = this.#nowMs() + this.#context.cluster.retryDelayMs(++state.failures)
    return error
  }

  /** Returns the partition's next records or decoding error. Null if it has neither yet. */
  #prepare(state: PartitionState): Deserialized | null {
    const { assignment, config } = this.#context
    while (!state.isDecoding) {
      if (state.decoded !== null) {
        if (state.decoded.records.length > 0 || state.decoded.error !== null) return state.decoded
        // There were only markers, or aborted, compacted or skipped records.
        state.advance(state.decoded, 0)
        state.finish()
      }
      const decoded = assignment.decode(state, config.maxPollRecords)
      if (decoded === null) break
      const using = this.topicSerializers.get(state.topic) ?? this.#defaultSerializers
      const result = deserialize(decoded, state.topic, using, config.onDecodeError)
      if (result instanceof Promise) void this.#awaitDecoded(state, result)
      else state.decoded = result
    }
    return null
  }

  async #awaitDecoded(state: PartitionState, result: Promise<Deserialized>): Promise<void> {
    const { version } = state
    state.isDecoding = true
    const decoded = await result
    if (state.version !== version) return
    state.isDecoding = false
    state.decoded = decoded
    this.#context.assignment.offer(state)
  }

  #nowMs(): number {
    return this.#context.cluster.world.clock.monotonicMs()
  }
}

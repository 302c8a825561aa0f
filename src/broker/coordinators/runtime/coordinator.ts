/**
 * Hosts a state machine on one partition of an internal topic: decides, appends, applies, and replies after the commit.
 *
 * The in-memory state runs ahead of the high watermark. A write can fail in three ways:
 *
 * 1. The partition rejects the append. The coordinator discards that decision and keeps its state.
 * 2. The write fails after the append, or the broker loses leadership. The state may now contain changes that the log
 *    does not. The coordinator discards the state, fails pending requests with NOT_COORDINATOR, and serves nothing
 *    until it has reloaded the log.
 * 3. The write is in the log but lacks replicas. Its requests fail with COORDINATOR_NOT_AVAILABLE within the commit
 *    timeout, and the coordinator keeps its state.
 *
 * A coordinator that may be deposed confirms no read and writes nothing behind. Once its broker also sends its clients away, it fails
 * every request with NOT_COORDINATOR, the only error that makes kafkajs look for another coordinator. It keeps its state and its timers.
 * An earlier refusal would make kafkajs rejoin at each election of a controller, which causes a moment of doubt.
 *
 * A state machine may let a decision's records be written behind. They are appended before any other record, so the log
 * keeps the order of the decisions.
 */
import { assert } from '../../../common/assert.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { RecentValues, recentWindowStartMs } from '../../../runtime/history/recent-values.ts'
import { limits } from '../../../runtime/limits.ts'
import type { World } from '../../../runtime/world.ts'
import { UNPOOLED_MEMORY } from '../../../storage/log/append/append-outcome.ts'
import type { VerificationGuard } from '../../../storage/producers/transaction-verification.ts'
import type { Partition } from '../../partitions/partition.ts'
import { appendMarker, type Marker } from '../../partitions/transaction-markers.ts'
import { type LoadResult, loadState } from './loader.ts'
import { buildBatches, encodeWithin } from './record-batches.ts'
import type {
  CoordinatorTypes,
  Effect,
  EffectHost,
  EncodedRecord,
  StateMachine,
  TimerChange,
} from './state-machine.ts'
import { WriteBehind } from './write-behind.ts'

/** Back-off of a coordinator that failed to read its log. */
export const COORDINATOR_LOAD_RETRY_MS = 1_000
/** Back-off for a coordinator's timer whose records could not be written. */
export const COORDINATOR_TIMER_RETRY_MS = 1_000
/** An oversized write fails on every attempt. With a retriable code, the client would retry forever. */
const TOO_LARGE = errorCode.UNKNOWN_SERVER_ERROR

interface PendingRequest<T extends CoordinatorTypes> {
  readonly request: T['request']
  readonly respond: (reply: T['reply']) => void
}

type Appended = { readonly baseOffset: number } | { readonly errorCode: number }

/** The transaction that a request's records belong to. */
export interface TransactionalAppend {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly verificationGuard: VerificationGuard | null
}

export type CoordinatorPhase = 'loading' | 'serving' | 'resigned'

export interface CoordinatorOptions {
  readonly world: Pick<World, 'clock' | 'calendar' | 'log'>
  /** How long a reply waits for replication before its request fails. */
  readonly commitTimeoutMs: () => number
  /** True if another broker may have taken over the partition without this one knowing. */
  readonly mayBeDeposed: () => boolean
  /** True while the broker sends its clients away, because it is cut off or fenced. */
  readonly isMetadataStale: () => boolean
  /** True if the partition is about to get another leader. */
  readonly isMovePlanned: () => boolean
}

export class Coordinator<T extends CoordinatorTypes> {
  readonly #partition: Partition
  readonly #machine: StateMachine<T>
  readonly #options: CoordinatorOptions
  readonly #leaderEpoch: number
  readonly #pending = new Map<number, PendingRequest<T>>()
  readonly #timers = new Map<string, Timer>()
  readonly #writeBehind: WriteBehind
  #state: T['state']
  #phase: CoordinatorPhase = 'loading'
  #nextToken = 1
  /** Incremented by every load and unload, so that callbacks from before it are ignored. */
  #loadId = 0
  /** End offset of the latest append. A reply waits until the high watermark reaches it, unless `repliesImmediately`. */
  #lastEndOffset = 0
  /** End offset of the latest append that was not written behind. Null if there has been none since the load. */
  #directEndOffset: number | null = null
  #loadTimeMs: number | null = null
  #retryingEventCount = 0
  #recent: { readonly sinceMs: number; readonly states: RecentValues<T['state']> } | null = null

  constructor(partition: Partition, machine: StateMachine<T>, options: CoordinatorOptions) {
    this.#partition = partition
    this.#machine = machine
    this.#options = options
    this.#leaderEpoch = partition.leaderEpoch
    this.#writeBehind = new WriteBehind(options.world.clock, () => this.appendWaiting())
    this.#state = machine.emptyState
    this.#load()
  }

  get phase(): CoordinatorPhase {
    return this.#phase
  }

  get partition(): Partition {
    return this.#partition
  }

  /** The duration of the latest successful load. */
  get loadTimeMs(): number | null {
    return this.#loadTimeMs
  }

  /** The number of events from effects that wait for a retry, because their records could not be appended. */
  get retryingEventCount(): number {
    return this.#retryingEventCount
  }

  /** Includes uncommitted changes. A reader that must not expose them waits with `whenCommitted`. */
  get state(): T['state'] {
    return this.#state
  }

  /** The state of about a minute ago, or null if this coordinator was not serving then. */
  stateAtWindowStart(nowMs: number): T['state'] | null {
    if (this.#recent === null || this.#recent.sinceMs > recentWindowStartMs(nowMs)) return null
    return this.#recent.states.atWindowStart(nowMs) ?? this.#state
  }

  /** Whether a crash could lose an acknowledged record. */
  get hasUnstoredRecords(): boolean {
    return Number.isFinite(this.#writeBehind.nextDueMs(this.#partition.log.highWatermark))
  }

  /** The error code for requests in the current phase, or 0 while serving. */
  get unavailableCode(): number {
    if (this.#phase === 'loading') return errorCode.COORDINATOR_LOAD_IN_PROGRESS
    return this.#phase === 'resigned' ? errorCode.NOT_COORDINATOR : 0
  }

  /**
   * Calls `done` with 0 once every decision so far has committed. If that fails or times out, or if a new coordinator may have
   * committed later changes, it passes COORDINATOR_LOAD_IN_PROGRESS. librdkafka never repeats an OffsetFetch after NOT_COORDINATOR.
   */
  whenCommitted(done: (code: number) => void): void {
    let isDone = false
    const finish = (code: number = errorCode.COORDINATOR_NOT_AVAILABLE): void => {
      if (isDone) return
      isDone = true
      done(code === 0 && !this.#options.mayBeDeposed() ? 0 : errorCode.COORDINATOR_LOAD_IN_PROGRESS)
    }
    if (!this.#isRefusing && this.appendWaiting()) this.#awaitCommit(this.#lastEndOffset, finish, finish)
    else finish()
  }

  /** Appends the records that were written behind. Returns false if that failed, and the coordinator reloads. */
  appendWaiting(): boolean {
    if (!this.#writeBehind.hasWaiting) return true
    // The state already has these records, so a small ISR is no reason to refuse them.
    if ('errorCode' in this.#appendEncoded(this.#writeBehind.waiting, undefined)) {
      this.#reload()
      return false
    }
    this.#writeBehind.onAppended(this.#lastEndOffset)
    this.#replyAfterCommit(this.#lastEndOffset, [])
    return true
  }

  /** `build` receives the token that identifies the request in decisions. */
  request(
    build: (token: number) => T['request'],
    respond: (reply: T['reply']) => void,
    transaction?: TransactionalAppend,
  ): void {
    const token = this.#nextToken++
    const request = build(token)
    const unavailable = this.#isRefusing ? errorCode.NOT_COORDINATOR : this.unavailableCode
    if (unavailable !== 0) {
      respond(this.#machine.errorReply(request, unavailable))
      return
    }
    this.#pending.set(token, { request, respond })
    this.#executeCommand(request, token, transaction)
  }

  /** Returns false if the event's records cannot be appended now. Ignores the event unless the coordinator is serving. */
  execute(event: T['event']): boolean {
    if (this.#phase !== 'serving') return true
    return this.#executeCommand(event, null)
  }

  /** Ends a transaction that wrote to this partition. Calls `done` with a partition's error code, or 0 after the commit. */
  endTransaction(marker: Marker, done: (code: number) => void): void {
    if (this.#phase !== 'serving' || !this.appendWaiting()) {
      done(errorCode.NOT_LEADER_OR_FOLLOWER)
      return
    }

    const outcome = appendMarker(this.#partition, marker, this.#options.world.clock.wallMs())
    if (!outcome.ok) {
      done(outcome.errorCode)
      return
    }
    this.#lastEndOffset = outcome.lastOffset + 1
    this.#directEndOffset = this.#lastEndOffset
    this.#advance(
      this.#machine.replayTransactionEnd(this.#state, marker.producerId, marker.transactionResult),
    )

    const loadId = this.#loadId
    const settle = (code: number): void => {
      const isLost = code !== 0 && code !== errorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND
      if (isLost && loadId === this.#loadId) this.#reload()
      done(code)
    }
    this.#partition.whenCommitted({ endOffset: outcome.lastOffset + 1, settle })
  }

  /** Call when the broker begins to send its clients away. */
  onMetadataStale(): void {
    if (this.#isRefusing) this.#failPending()
  }

  resign(): void {
    this.#phase = 'resigned'
    this.#unload()
  }

  get #isRefusing(): boolean {
    return this.#options.isMetadataStale() && this.#options.mayBeDeposed()
  }

  /** `onResult` is called when the outcome is known, even after `onTimeout`. */
  #awaitCommit(endOffset: number, onResult: (code: number) => void, onTimeout: () => void): void {
    const { world, commitTimeoutMs } = this.#options
    let isSettled = false
    let timer: Timer | null = null
    const settle = (code: number): void => {
      isSettled = true
      timer?.cancel()
      onResult(code)
    }
    this.#partition.whenCommitted({ endOffset, settle })
    if (!isSettled) timer = world.clock.schedule(commitTimeoutMs(), onTimeout)
  }

  #advance(next: T['state']): void {
    if (next !== this.#state)
      this.#recent?.states.beforeChange(this.#options.world.clock.wallMs(), this.#state)
    this.#state = next
  }

  #executeCommand(
    command: T['request'] | T['event'],
    token: number | null,
    transaction?: TransactionalAppend,
  ): boolean {
    assert(this.#phase === 'serving', 'a coordinator decides only on loaded state')
    const before = this.#state
    const decision = this.#machine.decide(before, command)
    const { records, replies } = decision

    let baseOffset = this.#lastEndOffset
    if (records.length > 0) {
      if (this.#tryWriteBehind(decision)) return true
      // The reload has failed the request, and restarts the timers.
      if (!this.appendWaiting()) return true
      // Only requests have a size limit. An event has no client to return an error to, and would be retried forever.
      const sizeBytesMax = token === null ? Number.POSITIVE_INFINITY : limits.coordinatorRequestBytesMax
      const appended = this.#append(records, sizeBytesMax, transaction)
      if ('errorCode' in appended) {
        // The decision is discarded, so only the request that caused it fails.
        if (token !== null) this.#fail(token, appended.errorCode)
        return false
      }
      baseOffset = appended.baseOffset
      this.#directEndOffset = this.#lastEndOffset
    }

    this.#advance(this.#machine.apply(this.#state, decision, BigInt(baseOffset)))
    this.#machine.observe?.(before, this.#state, command)
    this.#updateTimers(decision.timers)

    // Read these fields before replying. A reply can synchronously start the next request, which changes them.
    const loadId = this.#loadId
    const endOffset = this.#lastEndOffset
    if (records.length === 0 && this.#machine.repliesImmediately?.(decision)) {
      for (const reply of replies) this.#complete(reply)
    } else if (replies.length > 0 || records.length > 0) this.#replyAfterCommit(endOffset, replies)
    const effects = this.#machine.effectsOf?.(decision) ?? []
    if (effects.length > 0) this.#runAfterCommit(effects, endOffset, this.#effectHost(loadId))
    return true
  }

  /** Returns false if the records must be stored before the reply. */
  #tryWriteBehind(decision: T['decision']): boolean {
    const { world, mayBeDeposed, isMovePlanned } = this.#options
    const { writeDelayMs = 0 } = decision
    // A coordinator whose appends fail reloads again and again. Without one commit since the load, each round would lose more.
    const directEndOffset = this.#directEndOffset
    if (writeDelayMs === 0 || directEndOffset === null) return false
    if (this.#partition.acksAllError !== 0 || mayBeDeposed() || isMovePlanned()) return false
    if (this.#writeBehind.nextDueMs(this.#partition.log.highWatermark) <= world.clock.monotonicMs())
      return false
    const encoded = encodeWithin(decision.records, this.#machine, limits.coordinatorRequestBytesMax)
    if (encoded === null) return false

    this.#writeBehind.add(encoded, writeDelayMs)
    // The final offsets are unknown. The log's end orders each record after those in the log, and before any later append.
    for (const record of decision.records)
      this.#advance(
        this.#machine.apply(this.#state, { ...decision, records: [record] }, BigInt(this.#lastEndOffset)),
      )
    this.#updateTimers(decision.timers)
    // The decision may depend on an uncommitted one. If a crash undid a rewind and the advance after it, the group would skip.
    this.#replyAfterCommit(directEndOffset, decision.replies)
    return true
  }

  #replyAfterCommit(endOffset: number, replies: readonly T['reply'][]): void {
    const loadId = this.#loadId
    const failAll = (): void => {
      for (const { token } of replies) this.#fail(token, errorCode.COORDINATOR_NOT_AVAILABLE)
    }
    this.#awaitCommit(
      endOffset,
      (code) => {
        if (loadId !== this.#loadId) return
        if (code === 0) for (const reply of replies) this.#complete(reply)
        else if (code === errorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND) failAll()
        else this.#reload()
      },
      failAll,
    )
  }

  #runAfterCommit(
    effects: readonly Effect<T['event']>[],
    endOffset: number,
    host: EffectHost<T['event']>,
  ): void {
    if (!host.isActive()) return
    const settle = (code: number): void => {
      if (!host.isActive()) return
      if (code === 0) for (const effect of effects) effect(host)
      // The records commit once the ISR has grown again.
      else if (code === errorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
        this.#options.world.clock.schedule(limits.coordinatorWriteRetryMs, () =>
          this.#runAfterCommit(effects, endOffset, host),
        )
      else this.#reload()
    }
    this.#partition.whenCommitted({ endOffset, settle })
  }

  #effectHost(loadId: number): EffectHost<T['event']> {
    const isActive = (): boolean => loadId === this.#loadId
    const submit = (event: T['event']): void => {
      if (!isActive() || this.execute(event)) return
      this.#retryingEventCount++
      this.#options.world.clock.schedule(limits.coordinatorWriteRetryMs, () => {
        this.#retryingEventCount--
        submit(event)
      })
    }
    return { coordinatorEpoch: this.#leaderEpoch, isActive, submit }
  }

  #append(
    records: readonly T['record'][],
    sizeBytesMax: number,
    transaction: TransactionalAppend | undefined,
  ): Appended {
    // The write could not be acknowledged, for example because the ISR is below its minimum size.
    if (this.#partition.acksAllError !== 0) return { errorCode: errorCode.COORDINATOR_NOT_AVAILABLE }

    const encoded = encodeWithin(records, this.#machine, sizeBytesMax)
    if (encoded === null) {
      this.#options.world.log.warn(
        `Refused a request that would make the ${this.#machine.name} coordinator write too much`,
        {
          partition: this.#partition.index,
          records: records.length,
          sizeBytesMax,
        },
      )
      return { errorCode: TOO_LARGE }
    }
    return this.#appendEncoded(encoded, transaction)
  }

  #appendEncoded(encoded: readonly EncodedRecord[], transaction: TransactionalAppend | undefined): Appended {
    const { clock, log } = this.#options.world
    const nowMs = clock.wallMs()
    const header = transaction && { ...transaction, isTransactional: true, baseSequence: 0 }
    const batches = buildBatches(encoded, nowMs, this.#partition.log.config.maxMessageBytes, header)
    const guard = transaction && { verificationGuard: transaction.verificationGuard }
    const outcome = this.#partition.append(batches, {
      origin: 'coordinator',
      nowMs,
      memory: UNPOOLED_MEMORY,
      ...guard,
    })
    if (!outcome.ok) {
      const isFenced =
        outcome.errorCode === errorCode.INVALID_PRODUCER_EPOCH ||
        outcome.errorCode === errorCode.INVALID_TXN_STATE
      if (isFenced) return outcome
      log.error(`Failed to append ${this.#machine.name} coordinator records`, {
        partition: this.#partition.index,
        reason: outcome.message,
      })
      const isTooLarge = outcome.errorCode === errorCode.MESSAGE_TOO_LARGE
      return { errorCode: isTooLarge ? TOO_LARGE : errorCode.COORDINATOR_NOT_AVAILABLE }
    }

    this.#lastEndOffset = outcome.lastOffset + 1
    return { baseOffset: outcome.baseOffset }
  }

  #updateTimers(changes: readonly TimerChange<T['event']>[], delayMsMin = 0): void {
    for (const change of changes) {
      if (change.type === 'set' && change.keepsExisting && this.#timers.has(change.key)) continue
      this.#timers.get(change.key)?.cancel()
      this.#timers.delete(change.key)
      if (change.type === 'set')
        this.#setTimer(change.key, Math.max(delayMsMin, change.delayMs), change.command)
    }
  }

  #setTimer(key: string, delayMs: number, event: T['event']): void {
    const onDue = (): void => {
      if (this.#timers.get(key) === timer) this.#timers.delete(key)
      // Retry, or a timeout that fires while the log rejects appends would be lost.
      if (!this.execute(event)) this.#setTimer(key, COORDINATOR_TIMER_RETRY_MS, event)
    }
    const timer = this.#options.world.calendar.schedule(delayMs, onDue, event)
    this.#timers.set(key, timer)
  }

  #complete(reply: T['reply']): void {
    const pending = this.#pending.get(reply.token)
    this.#pending.delete(reply.token)
    pending?.respond(reply)
  }

  #fail(token: number, code: number): void {
    const pending = this.#pending.get(token)
    this.#pending.delete(token)
    pending?.respond(this.#machine.errorReply(pending.request, code))
  }

  #reload(): void {
    this.#options.world.log.warn(`Reloading ${this.#machine.name} coordinator state after a failed append`, {
      partition: this.#partition.index,
    })
    // Set the phase first. A response starts the connection's next request, which must not see the empty state.
    this.#phase = 'loading'
    this.#unload()
    // An overdue timer would repeat the failed append at once, and on a full disk do so in a busy loop.
    this.#load(COORDINATOR_TIMER_RETRY_MS)
  }

  #unload(): void {
    this.#loadId++
    for (const timer of this.#timers.values()) timer.cancel()
    this.#timers.clear()
    this.#writeBehind.clear()
    this.#directEndOffset = null
    this.#state = this.#machine.emptyState
    this.#recent = null
    this.#failPending()
  }

  #failPending(): void {
    for (const token of [...this.#pending.keys()]) this.#fail(token, errorCode.NOT_COORDINATOR)
  }

  #load(timerDelayMsMin = 0): void {
    const loadId = ++this.#loadId
    const { world } = this.#options
    const { log, index: partition } = this.#partition
    const { name } = this.#machine
    const startMs = world.clock.monotonicMs()
    const isCurrent = (): boolean => loadId === this.#loadId
    const onLoaded = (loaded: LoadResult<T['state']>): void => {
      if (!isCurrent()) return
      if (!loaded.ok && log !== this.#partition.log) {
        // The replica moved to another log directory during the load, which closed the old log.
        this.#load(timerDelayMsMin)
        return
      }
      if (!loaded.ok) {
        world.log.error(`Failed to load ${name} coordinator state`, { partition, reason: loaded.reason })
        if (loaded.isRetriable) this.#scheduleLoadRetry()
        else this.#phase = 'resigned'
        return
      }

      for (const record of loaded.skippedTypes)
        world.log.warn(`Skipped ${name} coordinator records of an unsupported type`, { partition, record })
      this.#state = loaded.state
      if (this.#machine.keepsRecentStates)
        this.#recent = { sinceMs: world.clock.wallMs(), states: new RecentValues() }
      this.#lastEndOffset = this.#partition.log.logEndOffset
      assert(this.#pending.size === 0, 'no request survives a reload')
      this.#phase = 'serving'
      this.#loadTimeMs = world.clock.monotonicMs() - startMs
      this.#updateTimers(this.#machine.timersAfterLoad(this.#state), timerDelayMsMin)
    }
    loadState(log, world.clock, this.#machine, onLoaded, isCurrent)
  }

  #scheduleLoadRetry(): void {
    const loadId = this.#loadId
    this.#options.world.clock.schedule(COORDINATOR_LOAD_RETRY_MS, () => {
      if (loadId === this.#loadId) this.#load()
    })
  }
}

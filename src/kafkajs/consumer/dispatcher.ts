/**
 * Runs the handlers on the partitions of one generation. A partition has one batch at a time, which is committed before
 * its next. Other partitions go on during that commit, and after a failure.
 */
import type { GroupMetadata, TopicPartition } from '../../client/index.ts'
import {
  type Cluster,
  Condition,
  type PartitionReader,
  type PartitionState,
  type ResetReason,
  reportPositions,
  type SeekTarget,
} from '../../client/internal.ts'
import { assert } from '../../common/assert.ts'
import { translateError } from '../error-translation.ts'
import { KafkaJSNumberOfRetriesExceeded } from '../errors.ts'
import { type BatchHost, BatchRun, type RunnerControls } from './batch-run.ts'
import { Committer } from './committer.ts'
import { isFatal, needsRejoin, wrapFatal } from './failures.ts'
import { OwnedPartition } from './owned-partition.ts'
import type { RunContext } from './run-context.ts'

export interface DispatcherHost {
  readonly cluster: Cluster
  readonly reader: PartitionReader
  readonly controls: RunnerControls
  /** From this monotonic time on, other members may own the partitions. */
  sessionEndMs(): number
  requestRejoin(): void
  crash(error: Error): void
}

/** A partition without a leader must not hold up the others for longer. */
const POSITIONS_TIMEOUT_MS = 3_000
/** Handlers that never wait for I/O would starve the heartbeats. */
const YIELD_INTERVAL_MS = 50
/** Without a handler, nothing is resolved, and the same records come again. */
const NO_HANDLER_DELAY_MS = 1_000

export class Dispatcher implements BatchHost {
  readonly context: RunContext
  readonly reader: PartitionReader
  readonly controls: RunnerControls
  readonly committer: Committer
  readonly states: readonly PartitionState[]
  readonly #host: DispatcherHost
  readonly #identity: GroupMetadata
  readonly #partitions: ReadonlyMap<string, OwnedPartition>
  readonly #changed: Condition
  #runningCount = 0
  #yieldDueMs = 0
  #isRevoked = false
  #closing: Promise<void> | null = null

  constructor(
    context: RunContext,
    host: DispatcherHost,
    identity: GroupMetadata,
    assigned: readonly TopicPartition[],
  ) {
    this.context = context
    this.reader = host.reader
    this.controls = host.controls
    this.#host = host
    this.#identity = identity
    this.#changed = new Condition(context.connections.world.clock)
    this.states = this.reader.assign(assigned)
    this.#partitions = new Map(this.states.map((state) => [state.name, new OwnedPartition(state)]))
    this.committer = new Committer(context, {
      cluster: host.cluster,
      identity,
      partitions: this.#partitions,
      onRefused: () => this.#rejoin(),
    })

    this.applyPauses()
    for (const { name } of this.states) this.applySeek(name)
  }

  /** No further record is delivered. */
  get isRevoked(): boolean {
    return this.#isRevoked
  }

  /** Waits for the start positions, so that a partition that starts at its end misses no record that is sent after this. */
  awaitStart(): Promise<void> {
    return this.#awaitPositions(() => !this.#isRevoked)
  }

  /** Dispatches until `close`. */
  async run(): Promise<void> {
    const isFree = (state: PartitionState): boolean => this.#owned(state).mayStartBatch
    try {
      // The code after `await consumer.run()` can still seek and pause before the first record.
      await this.#yield()
      while (!this.#isRevoked) {
        const hasRoom = this.#runningCount < this.context.config.concurrency && this.mayDeliver(this.#nowMs())
        const state = hasRoom ? this.reader.next(isFree) : undefined
        if (state === undefined) await this.#changed.wait()
        else void this.#process(this.#owned(state))
      }
    } catch (error) {
      this.#host.crash(wrapFatal(translateError(error)))
    }
  }

  notify(): void {
    this.#changed.notify()
  }

  mayDeliver(nowMs: number): boolean {
    return !this.#isRevoked && nowMs < this.#host.sessionEndMs()
  }

  yieldIfDue(nowMs: number): Promise<void> | undefined {
    return nowMs < this.#yieldDueMs ? undefined : this.#yield()
  }

  applyPauses(): void {
    for (const state of this.states) this.reader.setPaused(state, this.context.pauses.has(state))
  }

  /** Does nothing while the partition's handler runs, or if the partition is not owned. */
  applySeek(name: string): void {
    const { seeks, config } = this.context
    const target = seeks.get(name)
    const owned = this.#partitions.get(name)
    if (target === undefined || !owned?.state.isAssigned || owned.state.isHeld) return
    // Only a commit carries the position into the next generation.
    if (this.#isRevoked && !config.autoCommit) return

    seeks.delete(name)
    owned.uncommittedSeek = config.autoCommit ? target : null
    this.reader.seek(owned.state, target)
    this.#onJump(owned, target, config.autoCommit)
  }

  chooseStart(state: PartitionState, reason: ResetReason): SeekTarget {
    const { starts, topics, config } = this.context
    const target = starts.choose(state, reason)
    // Otherwise the next owner would start from a later end of the log.
    const mustStore = config.autoCommit && (reason !== 'no-offset' || !topics.get(state.topic))
    this.#onJump(this.#owned(state), target, mustStore)
    return target
  }

  onLookedUp(state: PartitionState): void {
    this.#onPosition(this.#owned(state), state.finishedOffset)
  }

  /** Commits what is resolved, if `autoCommit` is on. A failure leads to a rejoin or a crash. */
  async autoCommit(): Promise<void> {
    if (this.context.config.autoCommit) await this.#guard(this.committer.commitResolved())
  }

  /** Shows the coordinator that the application reads on without commits, in the partitions that start at their end. */
  async reportPositions(): Promise<void> {
    const { config, topics } = this.context
    const fromEnd = this.states.filter(({ topic }) => !topics.get(topic))
    if (!config.autoCommit) await reportPositions(this.#host.cluster, this.#identity, fromEnd)
  }

  /** Waits for the handlers, commits, and gives up the partitions. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    const { seeks, starts } = this.context
    this.#isRevoked = true
    this.notify()
    while ([...this.#partitions.values()].some(({ isBusy }) => isBusy)) await this.#changed.wait()
    await this.#awaitPositions((owned) => owned.mustStore)
    if (this.context.config.autoCommit) await this.#guard(this.committer.commitFinal())
    await this.committer.settled
    await this.reportPositions()

    for (const [name, { uncommittedSeek }] of this.#partitions)
      if (uncommittedSeek !== null && !seeks.has(name)) seeks.set(name, uncommittedSeek)
    starts.onRevoked(this.states)
    this.reader.assign([])
  }

  async #process(owned: OwnedPartition): Promise<void> {
    const { eachMessage, eachBatch } = this.context.config
    assert(!owned.isBusy, 'a partition has one batch at a time')
    owned.isBusy = true
    this.#runningCount++

    let delayMs = eachMessage || eachBatch ? undefined : NO_HANDLER_DELAY_MS
    try {
      await this.#runBatch(owned)
    } catch (error) {
      delayMs = this.#onFailure(owned, error)
    }
    this.reader.release(owned.state, delayMs)
    this.applySeek(owned.state.name)
    const committing = this.context.config.autoCommit && this.#guard(this.committer.commitAfterBatch())
    await this.yieldIfDue(this.#nowMs())
    this.#runningCount--
    this.notify()

    await committing
    owned.isBusy = false
    this.notify()
  }

  async #runBatch(owned: OwnedPartition): Promise<void> {
    let batch: BatchRun
    try {
      batch = new BatchRun(this, owned, this.reader.take(owned.state))
    } catch (error) {
      throw translateError(error)
    }
    const { running } = this.context
    running.add(batch)
    await batch.run().finally(() => running.delete(batch))
  }

  /** Returns the delay before the partition's next attempt. */
  #onFailure(owned: OwnedPartition, error: unknown): number {
    const { retry } = this.context.connections
    const retryCount = owned.countFailure()
    if (needsRejoin(error)) this.#rejoin()
    else if (isFatal(error)) this.#host.crash(wrapFatal(error))
    else if (retryCount >= retry.retries) this.#host.crash(retry.exhausted(error))
    return retry.delayMs(retryCount)
  }

  #onJump(owned: OwnedPartition, target: SeekTarget, mustStore: boolean): void {
    owned.jumpCount++
    owned.mustStore = mustStore
    if (typeof target === 'number' && mustStore) this.#onPosition(owned, target)
  }

  #onPosition(owned: OwnedPartition, offset: number): void {
    // A second look-up of the log's end would skip the records in between.
    if (owned.uncommittedSeek === 'latest') owned.uncommittedSeek = offset
    owned.onCommitted(offset)
    if (owned.mustStore) void this.#commitJump(owned)
  }

  async #commitJump(owned: OwnedPartition): Promise<void> {
    owned.pendingJumpCommits++
    await this.#guard(this.committer.commitJumps())
    owned.pendingJumpCommits--
    this.notify()
  }

  async #guard(commit: Promise<void>): Promise<void> {
    try {
      await commit
    } catch (error) {
      if (error instanceof KafkaJSNumberOfRetriesExceeded) this.#host.crash(error)
      else if (!needsRejoin(error)) this.#host.crash(wrapFatal(error))
    }
  }

  #rejoin(): void {
    if (!this.#isRevoked) this.#host.requestRejoin()
    void this.close()
  }

  async #awaitPositions(isNeeded: (owned: OwnedPartition) => boolean): Promise<void> {
    const deadlineMs = this.#nowMs() + POSITIONS_TIMEOUT_MS
    const isMissing = (owned: OwnedPartition): boolean => !owned.hasPosition && isNeeded(owned)
    while (this.#nowMs() < deadlineMs && [...this.#partitions.values()].some(isMissing))
      await this.#changed.wait(deadlineMs - this.#nowMs())
  }

  async #yield(): Promise<void> {
    await new Promise<void>((resolve) => this.context.connections.world.clock.endOfTurn(resolve))
    this.#yieldDueMs = this.#nowMs() + YIELD_INTERVAL_MS
  }

  #owned(state: PartitionState): OwnedPartition {
    const owned = this.#partitions.get(state.name)
    assert(owned?.state === state, "the reader has only this generation's partitions")
    return owned
  }

  #nowMs(): number {
    return this.context.connections.world.clock.monotonicMs()
  }
}

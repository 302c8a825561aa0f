/**
 * An instance's main loop: poll, process for a short slice, send, and commit when it is due.
 *
 * It has one way to recover, whatever failed: drop everything that is not committed, and start the active tasks again. That
 * also settles a commit whose outcome is unknown, because a task starts from the group's offsets and its changelogs. A task that
 * fails alone recovers in the same way, and spares the others if it can.
 */

import type { ConsumerBatch, GroupMetadata, PartitionOffset } from '../../client/index.ts'
import { Admin, type Cluster, Condition, deleteRecords, partitionName } from '../../client/internal.ts'
import { backoffMs } from '../../common/backoff.ts'
import { messageOf, reportedElsewhere, toError } from '../../common/errors.ts'
import { closeQuietly } from '../../common/resources.ts'
import { StateError, UncheckedWriteError } from '../errors.ts'
import { isInternal } from '../topology/graph.ts'
import type { Pacer } from '../watermarks/pacer.ts'
import { TaskError, type TaskServices } from './active-task.ts'
import type { Assignment } from './assignor.ts'
import { commitTasks, sendOutputs } from './commit.ts'
import type { StreamsState } from './events.ts'
import type { LocalState } from './local-state.ts'
import { RETRY_BACKOFF } from './options.ts'
import { isRecoverable, RecordWriter } from './record-writer.ts'
import type { TaskManager } from './task-manager.ts'

export interface LoopTotals {
  commits: number
  retries: number
  rebalances: number
}

export interface LoopParts {
  readonly cluster: Cluster
  readonly services: TaskServices
  readonly tasks: TaskManager
  readonly pacer: Pacer
  readonly state: LocalState
  readonly instanceId: string
  readonly totals: LoopTotals
  onState(state: StreamsState): void
  onFatal(error: unknown): void
}

/** Between slices the event loop runs, and with it the heartbeats. */
const SLICE_MS = 20
const RECORDS_PER_TURN = 64
/** Also ends a slice if the clock stands still, as in a simulation. */
const RECORDS_PER_SLICE_MAX = 10_000
/** So few outputs of a transaction wait for its commit, which saves a request for each. */
const HELD_OUTPUTS_MAX = 32
const POLL_MS = { waiting: 5, idle: 50 } as const
const HOUSEKEEPING_INTERVAL_MS = 30_000
const STOP_TIMEOUT_MS = 10_000
/** State that fails again this soon after it was rebuilt is not merely corrupt. */
const REBUILD_INTERVAL_MS_MIN = 60_000

export class ProcessingLoop {
  readonly #parts: LoopParts
  readonly #changed: Condition
  #writer: RecordWriter
  #member: GroupMetadata | null = null
  /** Serializes the loop's steps with the consumer's callbacks. */
  #lock: Promise<unknown> = Promise.resolve()
  #isStopping = false
  /** Ends the poll of an instance that was idle, which would delay its new tasks. */
  #assigned = new AbortController()
  #hasRequestedRebalance = false
  #failures = 0
  /** Why uncommitted work was dropped since the last commit. */
  #lastError: unknown = null
  #waitsFor: string | null = null
  #commitDueMs = 0
  #housekeepingDueMs = 0
  #rebuiltMs = Number.NEGATIVE_INFINITY

  constructor(parts: LoopParts) {
    this.#parts = parts
    this.#changed = new Condition(parts.services.clock)
    this.#writer = this.#createWriter()
  }

  /** What holds up every task. */
  get waitsFor(): string | null {
    const error = this.#writer.retryError ?? this.#lastError
    if (error === null) return this.#waitsFor
    return `${this.#waitsFor ?? 'its work is repeated'}, after the error: ${messageOf(error)}`
  }

  /** Resolves after `stop`, once it has committed. */
  async run(): Promise<void> {
    const { consumer } = this.#parts.services
    while (!this.#isStopping) {
      if (this.#assigned.signal.aborted) this.#assigned = new AbortController()
      const { signal } = this.#assigned
      const batches = await consumer
        .poll({ timeoutMs: this.#pollTimeoutMs(), signal })
        .catch((error: unknown) => {
          if (signal.aborted && error === signal.reason) return []
          if (!isRecoverable(error)) throw error
          return this.#changed.sleep(POLL_MS.idle).then(() => [])
        })
      await this.#exclusive(() => this.#step(batches))
    }
    await this.#exclusive(() => this.#commit())
  }

  stop(): void {
    if (this.#isStopping) return
    this.#isStopping = true
    // A cluster that is down, or an asynchronous call that never ends, must not block the stop for good.
    void this.#changed.sleep(STOP_TIMEOUT_MS).then(() => this.#abandon())
  }

  /** Drops what `run` has not committed. */
  async close(): Promise<void> {
    this.#isStopping = true
    this.#parts.services.config.commitBudget?.onQuiet(this)
    // If the abort fails, the coordinator aborts the transaction when it times out.
    await closeQuietly({ close: () => this.#changed.race(this.#writer.abort(), STOP_TIMEOUT_MS) })
    await this.#abandon()
    this.#parts.tasks.closeActive()
  }

  /** An asynchronous operator has a result. */
  wake(): void {
    this.#changed.notify()
  }

  onAssigned(assignment: Assignment, member: GroupMetadata): Promise<void> {
    return this.#exclusive(() => {
      const { tasks, services } = this.#parts
      if (this.#isStopping) return
      // The consumer calls neither `onRevoked` nor `onLost` if it owned no partitions.
      tasks.closeActive()
      this.#parts.totals.rebalances++
      this.#member = member
      this.#hasRequestedRebalance = false

      tasks.reassign(assignment)
      services.config.onEvent({ type: 'assigned', active: assignment.active, standby: assignment.standby })
      this.#parts.onState('restoring')
      this.#startTasks()
      this.#assigned.abort()
    })
  }

  /** `canCommit` is false if the member was fenced. */
  onRevoked(canCommit: boolean): Promise<void> {
    return this.#exclusive(async () => {
      if (this.#changed.isClosed) return
      this.#parts.onState('rebalancing')
      const member = this.#member
      // Without a member, a failed commit does not start the tasks again.
      this.#member = null
      if (canCommit) await this.#commit(member)
      else this.#dropUncommitted()
      this.#parts.tasks.closeActive()
    })
  }

  #abandon(): Promise<void> {
    this.#changed.close()
    return this.#writer.close()
  }

  #exclusive(work: () => Promise<void> | void): Promise<void> {
    const done = this.#lock.then(work).catch((error: unknown) => this.#recover(error))
    this.#lock = reportedElsewhere(done)
    return done
  }

  #pollTimeoutMs(): number {
    const { tasks, pacer, services } = this.#parts
    const { active, running } = tasks
    if (pacer.select(running, services.clock.monotonicMs()).some(({ canProcess }) => canProcess)) return 0
    if (running.some(({ processor, isStepping }) => isStepping || processor?.acceptsInput === false)) return 0

    // Neither a restore nor a deserializer or an asynchronous call ends a poll when it finishes.
    const isWaiting = active.some(
      ({ processor, queues, fetches }) =>
        processor === null ||
        processor.hasAsyncWork ||
        (fetches && queues.some(({ lag, isDecoding }) => lag === null || isDecoding)),
    )
    return Math.min(isWaiting ? POLL_MS.waiting : POLL_MS.idle, Math.max(1, services.config.commitIntervalMs))
  }

  async #step(batches: readonly ConsumerBatch[]): Promise<void> {
    const { tasks, services } = this.#parts
    const { clock, consumer } = services
    tasks.onPolled(batches)
    const { running } = tasks
    if (this.#member !== null)
      this.#parts.onState(running.length < tasks.active.length ? 'restoring' : 'running')

    // A task with a steady input has no asynchronous call in progress only now, if the last step has committed.
    for (const task of running) task.advanceWatermark()
    await this.#processSlice()
    tasks.throttle()
    const nowMs = clock.monotonicMs()
    for (const task of running) {
      task.tick(nowMs)
      task.advanceWatermark()
    }
    const isCommitDue = nowMs >= this.#commitDueMs || this.#isBufferFull()
    if (isCommitDue || !this.#mayHoldOutputs())
      await this.#waitFor('the brokers, or for a serializer', sendOutputs(this.#writer, running))

    if (isCommitDue) await this.#commit()
    this.#maybeDoHousekeeping()
    for (const task of running) if (tasks.halts.review(task, nowMs)) tasks.restart(task)

    if (this.#hasRequestedRebalance || !tasks.isWarmedUp) return
    this.#hasRequestedRebalance = true
    consumer.rejoin()
  }

  async #processSlice(): Promise<void> {
    const { pacer, tasks, services } = this.#parts
    const { running } = tasks
    const { clock } = services
    const startMs = clock.monotonicMs()
    const endMs = startMs + SLICE_MS
    for (let total = 0; total < RECORDS_PER_SLICE_MAX && !this.#isBufferFull();) {
      let count = 0
      for (const task of running) count += Number(task.runContinuations())
      // Each task gets its turn, however slow its records are. A turn ends early once the slice is over.
      for (const task of pacer.select(running, startMs)) {
        const processed = task.process(RECORDS_PER_TURN, () => clock.monotonicMs() >= endMs)
        if (processed > 0) pacer.onTurn(task, startMs)
        count += processed
      }
      total += count

      const leftMs = endMs - clock.monotonicMs()
      const isBlocked = running.some(({ processor }) => processor?.acceptsInput === false)
      if (leftMs <= 0 || this.#changed.isClosed || (count === 0 && !isBlocked)) return
      if (count === 0) await this.#changed.wait(leftMs)
    }
  }

  /** Otherwise they are sent at once, so that the commit need not wait for them. */
  #mayHoldOutputs(): boolean {
    const { tasks, services } = this.#parts
    const { isExactlyOnce, commitIntervalMs } = services.config
    if (!isExactlyOnce || this.#commitIntervalMs() === commitIntervalMs) return false
    return (
      tasks.running.reduce((sum, { processor }) => sum + (processor?.outbox.size ?? 0), 0) <= HELD_OUTPUTS_MAX
    )
  }

  #commitIntervalMs(): number {
    const { commitIntervalMs, commitBudget } = this.#parts.services.config
    return Math.max(commitIntervalMs, commitBudget?.intervalMsOf(this) ?? 0)
  }

  #isBufferFull(): boolean {
    const { tasks, services } = this.#parts
    return tasks.active.reduce((sum, task) => sum + task.bufferedBytes, 0) > services.config.cacheBytes / 2
  }

  async #commit(member = this.#member): Promise<void> {
    const { consumer, config, clock } = this.#parts.services
    const tasks = this.#parts.tasks.running.filter(({ hasPosition }) => hasPosition)
    for (;;) {
      for (const task of tasks) task.runContinuations()
      if (this.#changed.isClosed || member === null) return
      if (!tasks.some(({ processor }) => processor?.hasAsyncWork)) break
      await this.#waitFor("another task's asynchronous call", this.#changed.wait())
    }

    const context = { writer: this.#writer, consumer, member, isExactlyOnce: config.isExactlyOnce }
    if (await this.#waitFor('the brokers to commit', this.#changed.race(commitTasks(context, tasks)))) {
      this.#parts.totals.commits++
      this.#lastError = null
      this.#failures = 0
      config.commitBudget?.onCommitted(this)
    } else config.commitBudget?.onQuiet(this)
    this.#commitDueMs = clock.monotonicMs() + this.#commitIntervalMs()
  }

  #waitFor<Result>(what: string, work: Promise<Result>): Promise<Result> {
    this.#waitsFor = `it waits for ${what}`
    return work.finally(() => {
      this.#waitsFor = null
    })
  }

  /** Deletes the consumed records of repartition topics. */
  #maybeDoHousekeeping(): void {
    const { cluster, tasks, state, services } = this.#parts
    const nowMs = cluster.calendar.monotonicMs()
    if (nowMs < this.#housekeepingDueMs) return
    this.#housekeepingDueMs = nowMs + HOUSEKEEPING_INTERVAL_MS
    state.cleanUp(nowMs, services.topics.incompleteStores)

    const consumed = tasks.running
      .flatMap(({ queues }) => queues)
      .flatMap(({ source, topic, partition, committedOffset: offset }) =>
        isInternal(source.name) && offset ? [{ topic, partition, offset }] : [],
      )
    if (consumed.length === 0) return
    this.#purge(consumed).catch(() => {
      // The next round deletes these records too.
    })
  }

  /** A coordinator that delays commits may lose an acknowledged one, but not an offset that it has returned. */
  async #purge(consumed: readonly PartitionOffset[]): Promise<void> {
    const { cluster, services } = this.#parts
    const commits = await new Admin(cluster).listGroupOffsets(services.config.applicationId, { retryMs: 0 })
    const stored = new Map(commits.map((commit) => [partitionName(commit), commit.offset]))
    const purged = consumed.map((one) => ({
      ...one,
      offset: Math.min(one.offset, stored.get(partitionName(one)) ?? 0),
    }))
    await deleteRecords(cluster, purged, { retryMs: 0 })
  }

  #startTasks(): void {
    this.#parts.tasks.startActive(this.#changed).catch((error: unknown) => this.#parts.onFatal(error))
  }

  #createWriter(): RecordWriter {
    const { cluster, services, instanceId } = this.#parts
    return new RecordWriter(cluster, services.config, instanceId, services.topics.limits)
  }

  #dropUncommitted(): void {
    this.#parts.tasks.closeActive()
    void this.#writer.close()
    this.#writer = this.#createWriter()
  }

  async #recover(thrown: unknown): Promise<void> {
    const { tasks, services } = this.#parts
    if (this.#changed.isClosed) return
    const nowMs = services.clock.monotonicMs()
    const error = thrown instanceof TaskError ? thrown.cause : thrown
    if (error instanceof UncheckedWriteError) return await this.#repeatUncommitted(error, 0)
    const isCorrupt = error instanceof StateError && nowMs - this.#rebuiltMs >= REBUILD_INTERVAL_MS_MIN
    if (thrown instanceof TaskError && !(error instanceof StateError) && tasks.halts.add(thrown, nowMs)) {
      services.status.check()
      // A transaction cannot drop the outputs of one task only.
      const canSpareOthers = this.#member !== null && !(services.config.isExactlyOnce && thrown.task.hasSent)
      return canSpareOthers ? tasks.restart(thrown.task) : await this.#repeatUncommitted(error, 0)
    }
    if (!(thrown instanceof TaskError) && this.#writer.hasNewRefusal)
      return await this.#repeatUncommitted(error, 0)

    if (!isCorrupt && (thrown instanceof TaskError || !isRecoverable(error))) {
      // Nothing may commit the half-processed record.
      tasks.closeActive()
      this.#member = null
      this.#parts.onFatal(error)
      return
    }

    if (isCorrupt) this.#rebuiltMs = nowMs
    await this.#repeatUncommitted(error, backoffMs(RETRY_BACKOFF, this.#failures++))
  }

  async #repeatUncommitted(error: unknown, delayMs: number): Promise<void> {
    const { tasks, services, totals } = this.#parts
    totals.retries++
    this.#lastError = error
    services.config.onEvent({ type: 'retry', error: toError(error) })
    const stores = tasks.running.flatMap((task) => task.stores)
    this.#dropUncommitted()
    for (const store of error instanceof StateError ? stores : [])
      if (store.backend.hasFailed && !services.topics.incompleteStores.has(store.definition.name))
        services.restorer.discard(store, messageOf(error))

    if (this.#member === null || this.#isStopping) return
    services.consumer.pause()
    await this.#changed.sleep(delayMs)
    this.#startTasks()
  }
}

/**
 * Hosts one share partition for one leader epoch: loads and stores its state, reads the log, and times its locks.
 *
 * It closes when the epoch ends, when the share coordinator fences it, and when it has no session and no work left. The next
 * fetch then loads the state again. Back-offs count as work: a worker that keeps crashing would otherwise end them with its session.
 */

import type { ShareConfigs, ShareOffsetReset } from '../../coordination/groups/share/share-configs.ts'
import type { ShareStateResult } from '../../coordination/share/coordinator/decide.ts'
import { type SharePartitionId, UNSET } from '../../coordination/share/coordinator/state.ts'
import { shareLimits } from '../../coordination/share/limits.ts'
import type { Acknowledgement, ShareError } from '../../coordination/share/partition/acknowledgements.ts'
import { type AcquireRequest, Acquisition } from '../../coordination/share/partition/acquisition.ts'
import { NO_DEADLINE } from '../../coordination/share/partition/in-flight-records.ts'
import {
  SharePartition,
  type SharePartitionUpdate,
} from '../../coordination/share/partition/share-partition.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { World } from '../../runtime/world.ts'
import type { SharePersister } from '../coordinators/share/persister.ts'
import type { Partition } from '../partitions/partition.ts'
import type { PartitionWatcher } from '../partitions/partition-watchers.ts'
import { BatchReader, type ReadBounds, Reservation } from './batch-reader.ts'
import type { DeadLetterWriter } from './dead-letter-writer.ts'
import type { ReadAheadCache } from './read-ahead.ts'
import type { ShareMetrics } from './share-metrics.ts'
import { StateWriter } from './state-writer.ts'

export interface ShareLeaderServices {
  readonly world: Pick<World, 'clock' | 'calendar' | 'log'>
  readonly persister: Pick<SharePersister, 'execute'>
  readonly deadLetters: Pick<DeadLetterWriter, 'write'>
  readonly metrics: ShareMetrics
  readonly readAhead: ReadAheadCache
  configsOf(groupId: string): ShareConfigs
  onClosed(leader: ShareLeader): void
}

interface Loaded {
  readonly state: SharePartition
  readonly writer: StateWriter
  readonly stateEpoch: number
  storedStartOffset: number
}

export const NOT_LEADER: ShareError = { errorCode: errorCode.NOT_LEADER_OR_FOLLOWER, errorMessage: null }

/** Java's consumer throws on the share coordinator's own error codes. */
function clientError({ errorCode: code, errorMessage }: ShareStateResult): ShareError {
  const isFenced = code === errorCode.FENCED_LEADER_EPOCH || code === errorCode.FENCED_STATE_EPOCH
  if (code === errorCode.UNKNOWN_TOPIC_OR_PARTITION) return { errorCode: code, errorMessage }
  return { errorCode: isFenced ? NOT_LEADER.errorCode : errorCode.UNKNOWN_SERVER_ERROR, errorMessage }
}

export class ShareLeader implements PartitionWatcher<Partition> {
  readonly id: SharePartitionId
  readonly partition: Partition
  /** The parked fetches. They are called when records may be available, and when this leader closes. */
  readonly waiters = new Set<() => void>()
  readonly #services: ShareLeaderServices
  readonly #leaderEpoch: number
  readonly #watcherSlot: number
  readonly #reader: BatchReader
  #loaded: Loaded | null = null
  #error: ShareError | null = null
  #sessionCount = 0
  #isReading = false
  #isArchiving = false
  /** The checks in flight of whether the group's offsets were reset. Until they return, the state may be that of a deleted group. */
  #resetCheckCount = 0
  #lockTimer: { readonly timer: Timer; readonly deadlineMs: number } | null = null

  constructor(id: SharePartitionId, partition: Partition, services: ShareLeaderServices) {
    this.id = id
    this.partition = partition
    this.#services = services
    this.#reader = new BatchReader(services.readAhead)
    this.#leaderEpoch = partition.leaderEpoch
    this.#watcherSlot = partition.watchers.add(this)
    void this.#load()
  }

  /** Why this leader has closed, or null. */
  get error(): ShareError | null {
    return this.#error
  }

  /** Null until it is loaded, and after the close. */
  get state(): SharePartition | null {
    return this.#loaded?.state ?? null
  }

  get #configs(): ShareConfigs {
    return this.#services.configsOf(this.id.groupId)
  }

  /** The number of offsets from the next one that a fetch could acquire now to the readable end of the log. */
  get backlog(): number {
    if (this.#loaded === null || this.#isReading || this.#loaded.writer.isStalled) return 0
    if (this.#resetCheckCount > 0) return 0
    const { state } = this.#loaded
    const configs = this.#configs
    const offset = state.nextAvailableOffset()
    if (offset >= state.endOffset && state.freeLocks(configs) <= 0) return 0
    return Math.max(0, this.partition.readableOffset(configs.readsCommitted) - offset)
  }

  /** A session begins to use this leader. */
  retain(): void {
    const wasUnused = this.#sessionCount++ === 0
    if (this.#loaded === null) return
    if (wasUnused) this.#resetCheckCount++
    void this.#closeIfReset(this.#loaded).then(() => {
      if (!wasUnused) return
      this.#resetCheckCount--
      this.#onChanged()
    })
  }

  /** A session ends its use, which releases the records of its member. */
  release(memberId: string): void {
    this.#sessionCount--
    this.state?.releaseAll(memberId, this.#configs, this.#services.world.calendar.monotonicMs())
    this.#expireLocksAt(this.state?.nextDeadlineMs ?? NO_DEADLINE)
    this.#onChanged()
  }

  /** Call only while there is a backlog. The caller must pass the result to `lock` or `cancel`, and release it. */
  async reserve(request: AcquireRequest, bounds: ReadBounds): Promise<Reservation> {
    const configs = this.#configs
    const reservation = new Reservation(new Acquisition(this.state as SharePartition, request, configs))
    this.#isReading = true
    await this.#reader.read(this.partition, configs.readsCommitted, bounds, reservation)
    // Until tiered records arrive there is no backlog, so that fetches park or turn to other partitions.
    this.#isReading = reservation.pending !== null
    void reservation.pending?.retry.then(() => {
      this.#isReading = false
      this.#onChanged()
    })
    if (reservation.hasAdvanced) this.#onChanged()
    return reservation
  }

  lock({ ranges, count }: Reservation): void {
    const deadlineMs = this.#services.world.calendar.monotonicMs() + this.#configs.lockDurationMs
    this.state?.lock(ranges, deadlineMs)
    this.#services.metrics.acquired.add(count)
    this.#expireLocksAt(deadlineMs)
  }

  cancel({ ranges }: Reservation): void {
    this.state?.cancel(ranges)
    this.#onChanged()
  }

  /** Resolves with null once the acknowledgements are durable. */
  async acknowledge(
    memberId: string,
    acknowledgements: readonly Acknowledgement[],
  ): Promise<ShareError | null> {
    const { world, metrics } = this.#services
    if (this.state === null) return this.#error ?? NOT_LEADER
    const configs = this.#configs
    const nowMs = world.calendar.monotonicMs()
    const error = this.state.acknowledge(memberId, acknowledgements, configs, nowMs)
    if (error !== null) return error
    metrics.onAcknowledged(acknowledgements)
    // A release starts a back-off, and a renewal shortens a lock if the lock duration has been lowered.
    this.#expireLocksAt(this.state.nextDeadlineMs)
    this.#onChanged()
    return this.whenDurable()
  }

  whenDurable(): Promise<ShareError | null> {
    return this.#loaded?.writer.whenDurable() ?? Promise.resolve(this.#error)
  }

  onAdvanced(): void {
    if (this.partition.leaderError(this.#leaderEpoch) !== 0) this.close(NOT_LEADER)
    this.state?.onLogStartOffset(this.partition.records.logStartOffset)
    this.#onChanged()
  }

  close(error: ShareError): void {
    if (this.#error !== null) return
    this.#error = error
    this.#loaded?.writer.close(error)
    this.#loaded = null
    this.#reader.close()
    this.#lockTimer?.timer.cancel()
    this.partition.watchers.remove(this.#watcherSlot)
    this.#services.onClosed(this)
    for (const wake of this.waiters) wake()
  }

  #onChanged(): void {
    const loaded = this.#loaded
    if (loaded === null) return
    if (loaded.state.hasUpdate) loaded.writer.schedule()
    if (this.waiters.size > 0 && this.backlog > 0) for (const wake of this.waiters) wake()
    const isUnused = this.#sessionCount === 0 && loaded.writer.isIdle && !this.#isArchiving
    if (isUnused && !loaded.state.hasBackoffs) this.close(NOT_LEADER)
  }

  /** The read stores this leader epoch, which fences the writes of earlier leaders. */
  async #load(): Promise<void> {
    const { persister, world, metrics } = this.#services
    const startMs = world.clock.monotonicMs()
    while (this.#error === null) {
      const stored = await persister.execute({ type: 'read', id: this.id, leaderEpoch: this.#leaderEpoch })
      const startOffset = stored.errorCode === 0 ? await this.#startOffsetOf(stored) : null
      if (this.#error !== null) return
      if (startOffset !== null) {
        metrics.loadTime.observe(world.clock.monotonicMs() - startMs)
        this.#onLoaded(stored, startOffset)
        return
      }
      const isRetriable = stored.errorCode === 0 || stored.errorCode === errorCode.COORDINATOR_NOT_AVAILABLE
      if (!isRetriable || this.#sessionCount === 0) this.close(clientError(stored))
      else await this.#pause()
    }
  }

  async #startOffsetOf({ startOffset }: ShareStateResult): Promise<number | null> {
    if (startOffset !== UNSET || this.#error !== null) return startOffset
    return initialStartOffset(this.partition, this.#configs.offsetReset, this.#services.world.clock.wallMs())
  }

  #onLoaded(stored: ShareStateResult, startOffset: number): void {
    const state = new SharePartition(startOffset, stored.stateBatches)
    const writer = new StateWriter(this.#services.world.clock, state, {
      write: (update) => this.#write(loaded, update),
      onWritten: (result) => {
        if (result.errorCode !== 0) this.close(clientError(result))
        else if (!this.#isArchiving) void this.#archiveDeadLetters(state)
        this.#onChanged()
      },
    })
    const loaded = { state, writer, stateEpoch: stored.stateEpoch, storedStartOffset: stored.startOffset }
    this.#loaded = loaded
    // Otherwise the next load would apply `latest` again, and skip the records in between.
    if (stored.startOffset === UNSET) writer.schedule()
    void this.#archiveDeadLetters(state)
    this.onAdvanced()
  }

  async #write(loaded: Loaded, update: SharePartitionUpdate): Promise<ShareStateResult> {
    const { persister, world, metrics } = this.#services
    const startMs = world.clock.monotonicMs()
    const epochs = { stateEpoch: loaded.stateEpoch, leaderEpoch: this.#leaderEpoch }
    const result = await persister.execute({ type: 'write', id: this.id, ...epochs, ...update })
    metrics.writeTime.observe(world.clock.monotonicMs() - startMs)
    if (result.errorCode === 0) loaded.storedStartOffset = update.startOffset
    else if (this.#error === null)
      world.log.warn(`Failed to store the share state of ${this.partition.topic}-${this.partition.index}`, {
        group: this.id.groupId,
        reason: result.errorMessage ?? '',
      })
    return result
  }

  /** An expelled member's session, a back-off or a dead letter can keep this leader open while the group's offsets are altered or deleted. */
  async #closeIfReset({ stateEpoch, storedStartOffset }: Loaded): Promise<void> {
    const stored = await this.#services.persister.execute({ type: 'read-summary', id: this.id })
    if (
      stored.errorCode === 0 &&
      (stored.stateEpoch !== stateEpoch || stored.startOffset < storedStartOffset)
    )
      this.close(NOT_LEADER)
  }

  #expireLocksAt(deadlineMs: number): void {
    const { state } = this
    if (state === null || deadlineMs >= (this.#lockTimer?.deadlineMs ?? NO_DEADLINE)) return
    const { world, metrics } = this.#services
    this.#lockTimer?.timer.cancel()
    const timer = world.calendar.schedule(Math.max(0, deadlineMs - world.calendar.monotonicMs()), () => {
      this.#lockTimer = null
      const nowMs = Math.max(deadlineMs, world.calendar.monotonicMs())
      metrics.expiredLocks.add(state.expireLocks(nowMs, this.#configs))
      this.#expireLocksAt(state.nextDeadlineMs)
      this.#onChanged()
    })
    this.#lockTimer = { timer, deadlineMs }
  }

  /** A dead letter is written only once `archiving` is durable. Otherwise the next leader could deliver its record. */
  async #archiveDeadLetters(state: SharePartition): Promise<void> {
    const next = () => state.deadLetters(shareLimits.deadLettersPerWriteMax)
    this.#isArchiving = true
    for (let ranges = next(); ranges.length > 0 && this.#error === null; ranges = next()) {
      const isDurable = (await this.whenDurable()) === null
      const done = isDurable ? await this.#services.deadLetters.write(this, ranges, this.#configs) : []
      state.archive(done)
      this.#onChanged()
      if (done.length > 0) continue

      await this.#pause()
      if (this.#sessionCount === 0 && this.#loaded !== null) await this.#closeIfReset(this.#loaded)
    }
    this.#isArchiving = false
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => this.#services.world.clock.schedule(shareLimits.retryMs, resolve))
  }
}

/**
 * Applies `share.auto.offset.reset` to a share partition that has no start offset yet. Resolves with null if the offset
 * cannot be determined yet.
 */
async function initialStartOffset(
  partition: Partition,
  reset: ShareOffsetReset,
  nowMs: number,
): Promise<number | null> {
  const { records } = partition
  if (reset.kind === 'earliest') return records.logStartOffset
  if (partition.isHighWatermarkBehind) return null
  const endOffset = partition.readableOffset(false)
  if (reset.kind !== 'by-duration') return endOffset
  return new Promise((resolve) =>
    records.offsetForTimestamp(Math.max(0, nowMs - reset.durationMs), (found, error) =>
      resolve(error === null ? Math.min(found?.offset ?? endOffset, endOffset) : null),
    ),
  )
}

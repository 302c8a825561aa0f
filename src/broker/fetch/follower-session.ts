/**
 * Tracks which partitions of a follower's fetch session need a read for the next response.
 *
 * A fetch must do no work for idle partitions. The session therefore watches its partitions and marks one
 * dirty when a request names it, its log grows or its offsets move.
 */
import { RecurringSet } from '../../common/collections/recurring-set.ts'
import type { PushAcknowledgement } from '../../protocol/extensions/replica-push.ts'
import type { World } from '../../runtime/world.ts'
import type { Settings } from '../config/settings.ts'
import type { Partition } from '../partitions/partition.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import type { ReplicaWatcher } from '../partitions/partition-watchers.ts'
import type { Call } from '../requests/call.ts'
import type { FetchSession, FetchTarget } from './fetch-sessions.ts'
import type { FetchedPartition, FetchOutcome } from './partition-fetch.ts'
import { SilenceWatch } from './silence-watch.ts'

export interface FollowerFetchServices {
  readonly partitions: PartitionRegistry
  readonly settings: Settings
  readonly world: Pick<World, 'clock' | 'log'>
}

/** A fetch that is waiting for data. */
export interface ParkedFollowerFetch {
  /** There are records or a change that must not wait. */
  wake(): void
  /** The high watermark or log start offset moved, which can wait briefly. */
  wakeSoon(): void
  /** Ignores an acknowledgement that is for another fetch. */
  acknowledge(request: PushAcknowledgement, call: Pick<Call<unknown>, 'connection'>): void
}

export const followerSessions = new WeakMap<FetchSession, FollowerSession>()

export class FollowerSession implements ReplicaWatcher<Partition> {
  readonly #replica: number
  readonly #registry: PartitionRegistry
  readonly #watched = new Map<Partition, FetchTarget>()
  readonly #partitionOf = new Map<FetchTarget, Partition>()
  /** In read order. */
  readonly #dirty = new RecurringSet<FetchTarget>()
  /** The partitions whose position the current request or an acknowledgement updated. */
  readonly #updated = new RecurringSet<FetchTarget>()
  readonly #silence: SilenceWatch
  #parked: ParkedFollowerFetch | null = null

  constructor(replica: number, { partitions, settings, world }: FollowerFetchServices) {
    this.#replica = replica
    this.#registry = partitions
    this.#silence = new SilenceWatch(world.clock, settings.followerSilenceMs, (isSilent) => {
      world.log.info(`Follower ${replica} ${isSilent ? 'stopped' : 'resumed'} fetching`, {
        follower: replica,
      })
      for (const partition of this.#watched.keys()) partition.setFollowerSilent(replica, isSilent)
    })
  }

  get parked(): ParkedFollowerFetch | null {
    return this.#parked
  }

  get isDirty(): boolean {
    return this.#dirty.size > 0
  }

  get dirtyPartitions(): readonly FetchTarget[] {
    return this.#dirty.toArray()
  }

  update(updated: readonly FetchTarget[], forgotten: readonly FetchTarget[], byTopicId: boolean): void {
    this.#silence.onFetch()
    for (const target of forgotten) this.#remove(target)
    for (const target of updated) {
      this.#updated.add(target)
      this.#dirty.add(target)
      this.#watch(target, byTopicId)
    }
  }

  /** The next read validates the new positions, and records them. */
  onAcknowledged({ partitions }: PushAcknowledgement): void {
    for (const { topicId, partitionIndex, persistedOffset } of partitions) {
      const found = this.#registry.byTopicId(topicId, partitionIndex)
      const target = typeof found === 'number' ? undefined : this.#watched.get(found)
      if (target === undefined) continue
      // Above the fetch offset, the follower's log has not been compared with this one.
      if (persistedOffset <= target.persistedOffset || persistedOffset > target.fetchOffset) continue
      target.persistedOffset = persistedOffset
      this.#updated.add(target)
      this.#dirty.add(target)
    }
  }

  /** The partitions' positions are outdated until the next request, and must not be recorded. */
  onRewound(targets: Iterable<FetchTarget>): void {
    for (const target of targets) {
      this.#updated.delete(target)
      this.#dirty.add(target)
    }
  }

  /** Returns true once after each update of the partition's position. */
  takeUpdated(target: FetchTarget): boolean {
    return this.#updated.delete(target)
  }

  /** Sets or clears the waiting fetch. */
  park(parked: ParkedFollowerFetch | null): void {
    this.#parked = parked
  }

  /** After a read that sent no response, marks the unchanged partitions clean. */
  onRead(parts: readonly FetchedPartition[], hasChanged: (part: FetchedPartition) => boolean): void {
    for (const part of parts) if (!hasChanged(part)) this.#markClean(part)
  }

  /** A partition with more data moves to the end of the read order, so that no partition starves. */
  onResponded({ parts, sizeBytes }: Pick<FetchOutcome, 'parts' | 'sizeBytes'>): void {
    this.#silence.onResponse(sizeBytes)
    for (const part of parts) {
      const isDone =
        part.sizeBytes === 0 && !part.isWithheld && part.errorCode === 0 && part.divergingEpoch === null
      if (isDone) this.#markClean(part)
      else if (this.#dirty.delete(part.target)) this.#dirty.add(part.target)
    }
  }

  end(): void {
    this.#silence.close()
    for (const partition of this.#watched.keys()) partition.watchers.removeReplica(this)
    this.#watched.clear()
    this.#partitionOf.clear()
    this.#dirty.clear()
    this.#updated.clear()
    this.#parked = null
  }

  onAppended(partition: Partition): void {
    this.#markDirty(partition)
    this.#parked?.wake()
  }

  onOffsetsMoved(partition: Partition): void {
    this.#markDirty(partition)
    this.#parked?.wakeSoon()
  }

  onPartitionChanged(partition: Partition): void {
    // The leader state of a new epoch does not know yet that the follower is silent.
    if (this.#silence.isSilent) partition.setFollowerSilent(this.#replica, true)
    this.#markDirty(partition)
    this.#parked?.wake()
  }

  #markDirty(partition: Partition): void {
    const target = this.#watched.get(partition)
    if (target !== undefined) this.#dirty.add(target)
  }

  /** A partition that has changed or was acknowledged since the read stays dirty. */
  #markClean({ target, partition, highWatermark }: FetchedPartition): void {
    const log = partition?.isLeader ? partition.log : null
    const hasChanged =
      log !== null && (log.writtenOffset > Number(target.fetchOffset) || log.highWatermark !== highWatermark)
    if (!hasChanged && !this.#updated.has(target)) this.#dirty.delete(target)
  }

  #watch(target: FetchTarget, byTopicId: boolean): void {
    const found = byTopicId
      ? this.#registry.byTopicId(target.topicId, target.index)
      : this.#registry.byName(target.topic, target.index)
    const known = this.#partitionOf.get(target)
    if (known === found) return
    if (known !== undefined) this.#unwatch(known)
    if (typeof found === 'number') return
    this.#partitionOf.set(target, found)
    this.#watched.set(found, target)
    found.watchers.addReplica(this)
  }

  #unwatch(partition: Partition): void {
    const target = this.#watched.get(partition)
    partition.watchers.removeReplica(this)
    this.#watched.delete(partition)
    if (target !== undefined) this.#partitionOf.delete(target)
  }

  #remove(target: FetchTarget): void {
    const partition = this.#partitionOf.get(target)
    if (partition !== undefined) this.#unwatch(partition)
    this.#dirty.forget(target)
    this.#updated.forget(target)
  }
}

/**
 * The observers of a partition: delayed consumer fetches, follower fetch sessions and the replica fetcher.
 *
 * The partition notifies them synchronously, and they must not throw. `P` is the partition's type.
 */
import { SlotSet } from '../../common/collections/slot-set.ts'
import type { DueTimer } from './due-timer.ts'

/** A delayed consumer fetch. */
export interface PartitionWatcher<P> {
  /** The high watermark, the log start offset or the leader changed, or records may have become due. */
  onAdvanced(partition: P): void
}

/** A follower's fetch session on the leader. */
export interface ReplicaWatcher<P> {
  /** The log has new records. */
  onAppended(partition: P): void
  /** The high watermark or the log start offset moved. */
  onOffsetsMoved(partition: P): void
  /** The leader epoch or the assignment changed, or the partition was removed or went offline. */
  onPartitionChanged(partition: P): void
}

/** The replica fetcher's view of a followed partition. A partition has at most one. */
export interface FollowerListener {
  onPersisted(): void
  /** A truncation has finished, or the synced epoch is stored. An earlier fetcher may have started either. */
  onPositionChanged(): void
  /** A write failed, and the log rolled the append back. */
  onAppendRolledBack(): void
  /** The log directory failed permanently. */
  onLogOffline(): void
}

export class PartitionWatchers<P> {
  readonly #partition: P
  readonly #consumers = new SlotSet<PartitionWatcher<P>>()
  readonly #replicas = new Set<ReplicaWatcher<P>>()
  /** Null unless the topic is delayed. It is scheduled only while consumers wait. */
  #dueTimer: DueTimer | null = null

  constructor(partition: P) {
    this.#partition = partition
  }

  /** Returns the slot to pass to `remove`. */
  add(watcher: PartitionWatcher<P>): number {
    this.#dueTimer?.schedule()
    return this.#consumers.add(watcher)
  }

  /** Call when the delay may have changed, with null if there is none. */
  setDueTimer(timer: DueTimer | null): void {
    if (timer === null && this.#dueTimer === null) return
    this.#dueTimer?.cancel()
    this.#dueTimer = timer
    this.notifyConsumers()
  }

  remove(slot: number): void {
    this.#consumers.delete(slot)
  }

  addReplica(watcher: ReplicaWatcher<P>): void {
    this.#replicas.add(watcher)
  }

  removeReplica(watcher: ReplicaWatcher<P>): void {
    this.#replicas.delete(watcher)
  }

  notifyAppended(): void {
    if (this.#replicas.size > 0) for (const watcher of this.#replicas) watcher.onAppended(this.#partition)
  }

  notifyAdvanced(): void {
    if (this.#replicas.size > 0) for (const watcher of this.#replicas) watcher.onOffsetsMoved(this.#partition)
    this.notifyConsumers()
  }

  notifyConsumers(): void {
    if (this.#consumers.count === 0) return
    this.#dueTimer?.schedule()
    for (const watcher of this.#consumers) watcher.onAdvanced(this.#partition)
  }

  /** Iterates over a copy, because a watcher may remove and add itself. */
  notifyChanged(): void {
    for (const watcher of [...this.#replicas]) watcher.onPartitionChanged(this.#partition)
  }
}

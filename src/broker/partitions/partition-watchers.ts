/**
 * The observers of a partition: delayed consumer fetches, follower fetch sessions and the replica fetcher.
 *
 * The partition notifies them synchronously, and they must not throw. `P` is the partition's type.
 */
import { SlotSet } from '../../common/collections/slot-set.ts'

/** A delayed consumer fetch. */
export interface PartitionWatcher<P> {
  /** The high watermark, the log start offset or the leader changed. */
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

  constructor(partition: P) {
    this.#partition = partition
  }

  /** Returns the slot to pass to `remove`. */
  add(watcher: PartitionWatcher<P>): number {
    return this.#consumers.add(watcher)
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
    if (this.#consumers.count > 0) for (const watcher of this.#consumers) watcher.onAdvanced(this.#partition)
  }

  /** Iterates over a copy, because a watcher may remove and add itself. */
  notifyChanged(): void {
    for (const watcher of [...this.#replicas]) watcher.onPartitionChanged(this.#partition)
  }
}

/**
 * A fetch session for a consumer that has none, so that a record costs the same however many quiet partitions it reads.
 *
 * A partition is quiet once a fetch has found nothing at its offset, until the partition advances. A fetch from that offset
 * neither reads it nor lists it in the response.
 */
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { Partition } from '../partitions/partition.ts'
import type { PartitionWatcher } from '../partitions/partition-watchers.ts'
import type { FetchTarget } from './fetch-sessions.ts'
import type { FetchedPartition, FetchParams } from './partition-fetch.ts'

/** A partition does not report everything that fails a fetch, such as its disk going offline. So all are read this often. */
export const QUIET_MS_MAX = 5_000

/** What must stay the same for an empty read to stay empty. The image also decides who leads, and who may read. */
interface Conditions extends Pick<FetchParams, 'readCommitted' | 'includesDelayed'> {
  readonly image: MetadataImage
  readonly principal: string
  readonly rackId: string
}

interface Connection {
  readonly closed: boolean
  onClosed(callback: () => void): unknown
}

interface Entry {
  readonly fetchOffset: bigint
  readonly partition: Partition
  /** The handle for `PartitionWatchers.remove`. */
  readonly slot: number
}

const byConnection = new WeakMap<Connection, QuietPartitions>()

export function quietPartitionsOf(connection: Connection): QuietPartitions {
  return byConnection.getOrInsertComputed(connection, () => new QuietPartitions(connection))
}

export class QuietPartitions implements PartitionWatcher<Partition> {
  /** A partition has stopped being quiet since the last `select`. */
  hasAdvanced = false
  readonly #connection: Connection
  /** By topic name, and then by partition. */
  readonly #topics = new Map<string, Map<number, Entry>>()
  #conditions: Conditions | null = null
  #sinceMs = 0
  #wake: (() => void) | null = null

  constructor(connection: Connection) {
    this.#connection = connection
    connection.onClosed(() => this.clear())
  }

  /** Returns the targets that must be read. Calls `wake` when one of the others advances. */
  select(
    targets: readonly FetchTarget[],
    conditions: Conditions,
    nowMs: number,
    wake: () => void,
  ): readonly FetchTarget[] {
    const before = this.#conditions
    const isValid =
      before?.image === conditions.image &&
      before.principal === conditions.principal &&
      before.rackId === conditions.rackId &&
      before.readCommitted === conditions.readCommitted &&
      before.includesDelayed === conditions.includesDelayed &&
      nowMs - this.#sinceMs < QUIET_MS_MAX
    if (!isValid) {
      this.clear()
      this.#conditions = conditions
      this.#sinceMs = nowMs
    }

    this.hasAdvanced = false
    this.#wake = wake

    // A topic's partitions are adjacent, and the lookup of its name would be most of the work.
    let name = ''
    let entries: Map<number, Entry> | undefined
    return targets.filter(({ topic, index, fetchOffset }) => {
      if (topic !== name) entries = this.#topics.get(topic)
      name = topic
      return entries?.get(index)?.fetchOffset !== fetchOffset
    })
  }

  /** Call with the parts of the selected targets. A gateway follows the partitions of other leaders only in whole fetches. */
  onRead(parts: readonly FetchedPartition[]): void {
    const conditions = this.#conditions
    if (conditions === null || this.#connection.closed) return
    if (parts.some(({ partition }) => partition?.isLeader !== true)) {
      this.clear()
      return
    }

    for (const { target, partition, errorCode, preferredReadReplica } of parts) {
      if (partition === null || errorCode !== 0 || preferredReadReplica >= 0) continue
      // The part itself may be older than an append, if another partition was read from disk after it.
      const endOffset = partition.readableOffset(conditions.readCommitted, conditions.includesDelayed)
      if (Number(target.fetchOffset) !== endOffset) continue
      this.#remove(partition)
      const entry = { fetchOffset: target.fetchOffset, partition, slot: partition.watchers.add(this) }
      this.#topics.getOrInsertComputed(partition.topic, () => new Map()).set(partition.index, entry)
    }
  }

  onAdvanced(partition: Partition): void {
    this.#remove(partition)
    this.hasAdvanced = true
    this.#wake?.()
  }

  /** The next fetch reads all its partitions. */
  clear(): void {
    for (const entries of this.#topics.values())
      for (const { partition, slot } of entries.values()) partition.watchers.remove(slot)
    this.hasAdvanced ||= this.#topics.size > 0
    this.#topics.clear()
    this.#conditions = null
  }

  #remove({ topic, index }: Partition): void {
    const entries = this.#topics.get(topic)
    const entry = entries?.get(index)
    entry?.partition.watchers.remove(entry.slot)
    entries?.delete(index)
  }
}

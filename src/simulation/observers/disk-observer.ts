/**
 * Samples every node's disk: the synced part of selected partitions, and the metadata log.
 *
 * It reads the files directly and does not affect the brokers. It can miss states that exist only between two
 * samples.
 */

import { decodeRecordSet } from '../../client/internal.ts'
import { recordCount } from '../../protocol/records/batch.ts'
import { joinPath } from '../../runtime/disk.ts'
import { decodePartitionOffsets, type PartitionOffset } from '../../storage/checkpoint-format.ts'
import { decodePurgedOffset, PURGED_OFFSET_FILE } from '../../storage/cleanup/purge-mark.ts'
import { decodeMetaProperties } from '../../storage/directories/meta-properties.ts'
import { alterationsInPlace } from '../altered-batches.ts'
import type { History, ObservedBatch, ReplicaObservation } from '../history.ts'
import type { SimulatedNode } from '../simulated-node.ts'
import { EPOCH_MS, wallMs } from '../virtual-clock.ts'
import { withoutFaults } from '../without-faults.ts'
import { JournalObserver } from './journal-observer.ts'
import { METADATA_TOPIC, MetadataArchive } from './metadata-archive.ts'
import { contentOf, ReplicaTracker } from './replica-tracker.ts'

const DATA = '/data'
const LOG_START_FILE = 'log-start-offset-checkpoint'
const CLEANER_FILE = 'cleaner-offset-checkpoint'

interface ObservedPartition {
  readonly topic: string
  readonly partition: number
  readonly isCompacted: boolean
}

/** The contents of the log directory's checkpoint and `meta.properties`. */
interface DirectoryFiles {
  readonly lastChange: number | null
  readonly cleaned: readonly PartitionOffset[]
  readonly directoryId: string | null
}

export class DiskObserver {
  readonly #nodes: readonly SimulatedNode[]
  readonly #history: History
  readonly #partitions: readonly ObservedPartition[]
  readonly #trackers = new Map<string, ReplicaTracker>()
  readonly #files = new Map<number, DirectoryFiles>()
  readonly #journals = new Map<number, JournalObserver>()
  readonly #decodedBatches = new Set<string>()
  readonly #emptyBatches = new WeakSet<ObservedBatch>()
  readonly #metadataSeenMs = new Map<string, number>()
  readonly metadata: MetadataArchive

  constructor(nodes: readonly SimulatedNode[], history: History, partitions: readonly ObservedPartition[]) {
    this.#nodes = nodes
    this.#history = history
    this.metadata = new MetadataArchive(history)
    this.#partitions = [{ topic: METADATA_TOPIC, partition: 0, isCompacted: false }, ...partitions]
  }

  /** When a metadata batch was first observed on any disk, or Infinity. */
  metadataSeenMs(baseOffset: number, epoch: number): number {
    return this.#metadataSeenMs.get(`${baseOffset}@${epoch}`) ?? Number.POSITIVE_INFINITY
  }

  /** Adds the current state of all disks to the history. */
  observe(atMs: number): void {
    const replicas = this.#nodes.flatMap((node) =>
      withoutFaults(node.disk, () => {
        this.metadata.observeSnapshots(node)
        const { cleaned, directoryId } = this.#filesOf(node)
        return this.#partitions.map((watched) => ({
          ...this.#replica(node, watched, cleaned, atMs),
          directoryId,
        }))
      }),
    )
    const skewsMs = this.#nodes.map(({ clockErrors }) => wallMs(atMs, clockErrors) - EPOCH_MS - atMs)
    const clocks = { clockAheadMs: Math.max(...skewsMs), clockBehindMs: -Math.min(...skewsMs) }
    this.#history.observations.push({ atMs, replicas, ...clocks })
  }

  #filesOf(node: SimulatedNode): DirectoryFiles {
    const lastChange = node.disk.lastChangeIn(DATA)
    const seen = this.#files.get(node.id)
    if (seen?.lastChange === lastChange) return seen
    const files = { lastChange, cleaned: offsetsIn(node, CLEANER_FILE), directoryId: directoryOf(node) }
    this.#files.set(node.id, files)
    return files
  }

  #newTracker(node: SimulatedNode, name: string, isCompacted: boolean): ReplicaTracker {
    const journal = this.#journals.get(node.id) ?? new JournalObserver()
    this.#journals.set(node.id, journal)
    return new ReplicaTracker(joinPath(DATA, name), {
      isSyncedOnly: !name.startsWith(METADATA_TOPIC),
      isCompacted,
      findJournaled: () => journal.writesOf(node.disk, DATA, name),
      findAltered: () => alterationsInPlace(node, name),
      onBatch: (batch, bytes) => {
        if (name.startsWith(METADATA_TOPIC)) this.metadata.add(batch, bytes)
        if (isCompacted) this.#recordTombstones(name, batch, bytes)
        else if (recordCount(bytes, 0) === 0) this.#emptyBatches.add(batch)
      },
    })
  }

  #recordTombstones(topicPartition: string, batch: ObservedBatch, bytes: Buffer): void {
    const identity = `${topicPartition} ${batch.baseOffset} ${batch.checksum}`
    if (this.#decodedBatches.has(identity)) return
    this.#decodedBatches.add(identity)
    for (const { key, value, offset } of decodeRecordSet(bytes, 0).records)
      if (value === null) this.#history.tombstones.push({ topicPartition, key: String(key), offset })
  }

  #replica(
    node: SimulatedNode,
    { topic, partition, isCompacted }: ObservedPartition,
    cleaned: readonly PartitionOffset[],
    atMs: number,
  ): Omit<ReplicaObservation, 'directoryId'> {
    const key = `${node.id} ${topic}-${partition}`
    const directory = joinPath(DATA, `${topic}-${partition}`)
    const tracker = this.#trackers.get(key) ?? this.#newTracker(node, `${topic}-${partition}`, isCompacted)
    this.#trackers.set(key, tracker)
    const { batches, fresh, startOffset, firstFileId, isIntact } = tracker.scan(node.disk, node.hasRecovered)
    const count = batches.length
    const isThisPartition = (line: PartitionOffset): boolean =>
      line.topic === topic && line.partition === partition
    // Compaction rewrites batches at the same offsets, so log matching does not apply to them.
    for (let at = isCompacted ? count : count - fresh; at < count; at++) {
      const batch = batches[at] as ObservedBatch
      const isEmpty = this.#emptyBatches.has(batch)
      const logStartOffset = (isEmpty && offsetsIn(node, LOG_START_FILE).find(isThisPartition)?.offset) || 0
      this.#history.writtenBatches.push({
        ...batch,
        isEmpty,
        logStartOffset,
        atMs,
        topic,
        partition,
        node: node.id,
      })
      if (topic !== METADATA_TOPIC) continue
      this.metadata.link(batches[at - 1], batch)
      const place = `${batch.baseOffset}@${batch.leaderEpoch}`
      if (!this.#metadataSeenMs.has(place)) this.#metadataSeenMs.set(place, atMs)
    }
    const cleanedOffset = cleaned.find(isThisPartition)?.offset ?? 0
    const held = { batches, count, startOffset, cleanedOffset, isIntact, isDown: !node.isRunning }
    const purged = isCompacted ? { purgedOffset: purgedOffsetOf(node, directory), firstFileId } : {}
    return { topic, partition, node: node.id, altered: tracker.altered, ...held, ...purged }
  }
}

function offsetsIn({ disk }: SimulatedNode, checkpoint: string): readonly PartitionOffset[] {
  const content = contentOf(disk, joinPath(DATA, checkpoint))
  return (content === null ? null : decodePartitionOffsets(content)) ?? []
}

function purgedOffsetOf({ disk }: SimulatedNode, directory: string): number {
  return decodePurgedOffset(contentOf(disk, joinPath(directory, PURGED_OFFSET_FILE))) ?? 0
}

function directoryOf({ disk }: SimulatedNode): string | null {
  const content = contentOf(disk, joinPath(DATA, 'meta.properties'))
  return content === null ? null : (decodeMetaProperties(content)?.directoryId ?? null)
}

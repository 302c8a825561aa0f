/**
 * `sluice recover`: makes a stopped voter the only voter of a new history that continues its own.
 *
 * It atomically replaces the metadata log with one snapshot beyond its end, and keeps the old files as a stray. Of a corrupt
 * log it uses the entries before the corruption. The other configured voters join as they catch up.
 */

import { sharesHost } from '../../../common/hosts.ts'
import { partitionName } from '../../../common/partitions.ts'
import { type ClusterHistory, decodeHistory, LEGACY_HISTORY } from '../../../coordination/cluster-history.ts'
import { awaitedVotersRecord } from '../../../coordination/metadata/awaited-voters.ts'
import { unsupportedLevelProblem } from '../../../coordination/metadata/feature-support.ts'
import { hostsOf } from '../../../coordination/metadata/hosts.ts'
import { apply } from '../../../coordination/metadata/image/apply.ts'
import { emptyImage, type MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { encodeAtLevel } from '../../../coordination/metadata/record-versions.ts'
import {
  nodesLostWith,
  type PartitionOutcome,
  partitionOutcome,
  recoveryRecords,
} from '../../../coordination/metadata/recovery-plan.ts'
import type { Voter } from '../../../coordination/raft/message.ts'
import { supportsTiering } from '../../../coordination/tiering/tier-records.ts'
import { baseOffset, lastOffset, leaderEpoch, maxTimestamp } from '../../../protocol/records/batch.ts'
import { type DirectoryLock, type Disk, joinPath } from '../../../runtime/disk.ts'
import { randomUuid } from '../../../runtime/random.ts'
import type { World } from '../../../runtime/world.ts'
import { DirectoryCheckpoints } from '../../../storage/directories/directory-checkpoints.ts'
import {
  type DirectoryContents,
  inspectDirectory,
} from '../../../storage/directories/directory-inspection.ts'
import type { MetaProperties } from '../../../storage/directories/meta-properties.ts'
import { OfflineLogReader, readJournaledEnds } from '../../../storage/directories/offline-log-reader.ts'
import { METADATA_LOG_NAME } from '../../../storage/directories/partition-dir-names.ts'
import { MetadataSnapshots } from '../../../storage/log/metadata-snapshots.ts'
import { BROKERS_DIRECTORY } from '../../config/hosts/host-layout.ts'
import { commitReplacement, prepareReplacement, settleReplacement } from '../../quorum/log/log-replacement.ts'
import { metadataRecordsOf, votersIn } from '../../quorum/log/metadata-batches.ts'
import { readQuorumState } from '../../quorum/log/quorum-state-file.ts'
import { loadedSnapshot } from '../../quorum/log/snapshot-manager.ts'
import { batchesOfLog } from '../../quorum/log/stored-batches.ts'
import { votersRecords } from '../../quorum/voters/voter-records.ts'

export interface RecoverOptions {
  /** All log directories of the survivor, and its metadata directory. */
  readonly directories: readonly string[]
  /** Other voters, and brokers on their hosts, whose data survived too. */
  readonly keep: readonly number[]
  readonly execute: boolean
}

export interface RecoveredPartition {
  readonly topic: string
  readonly partition: number
  readonly replicas: readonly number[]
  /** Null if this node has no log of the partition. */
  readonly startOffset: number | null
  readonly endOffset: number | null
  readonly outcome: PartitionOutcome
}

export interface RecoveryReport {
  readonly nodeId: number
  readonly clusterId: string
  readonly lostNodes: readonly number[]
  /** When the last metadata record on this node was written. Null if only a snapshot is left. */
  readonly lastMetadataMs: number | null
  /** The records from the first corrupt batch on, which the recovery gives up. */
  readonly lostMetadataRecords: number
  readonly partitions: readonly RecoveredPartition[]
  /** The bucket may have records that the listed logs lack. */
  readonly usesTiering: boolean
  /** A recovery was executed, now or earlier, and the node has not started since. */
  readonly isRecovered: boolean
}

interface StoredMetadata {
  image: MetadataImage
  voters: readonly Voter[] | null
  history: ClusterHistory | null
  endOffset: number
  /** Above `endOffset` if entries are corrupt or follow a corrupt one. */
  knownEndOffset: number
  epoch: number
  lastRecordMs: number | null
}

type RecoverWorld = Pick<World, 'disk' | 'random'> & { readonly clock: Pick<World['clock'], 'wallMs'> }

export async function recover(world: RecoverWorld, options: RecoverOptions): Promise<RecoveryReport> {
  const { disk } = world
  const locks: DirectoryLock[] = []
  try {
    const directories = options.directories.map((path) => {
      const { properties } = inspectDirectory(disk, path)
      if (typeof properties === 'string')
        throw new Error(
          `${path} is not a node's data directory: it has no valid meta.properties. With --nodes, pass the directory of one node.`,
        )
      const lock = disk.lock(path)
      if (lock === null) throw new Error(`${path} is in use. Stop the node first.`)
      locks.push(lock)
      settleReplacement(disk, path)
      return { ...inspectDirectory(disk, path), properties }
    })
    const [holder, ...others] = directories.filter(({ metadataLog }) => metadataLog === 'present')
    if (holder === undefined || others.length > 0)
      throw new Error(
        'Exactly one --data-dir must hold the metadata log. Pass every directory of one node that has its data.',
      )
    const unlisted = holder.properties.nodeDirectoryIds?.find(
      (id) => !directories.some(({ properties }) => properties.directoryId === id),
    )
    if (unlisted !== undefined)
      throw new Error(
        `The node also uses a directory with id ${unlisted}. Pass each of its directories with --data-dir.`,
      )
    return await recoverNode(world, options, holder.path, holder.properties, directories)
  } finally {
    for (const lock of locks) lock.release()
  }
}

async function recoverNode(
  { disk, random, clock }: RecoverWorld,
  { keep, execute }: RecoverOptions,
  metadataDirectory: string,
  { nodeId, clusterId, directoryId, voterDirectoryId = directoryId, history: boundHistory }: MetaProperties,
  directories: readonly DirectoryContents[],
): Promise<RecoveryReport> {
  const path = joinPath(metadataDirectory, METADATA_LOG_NAME)
  const snapshots = new MetadataSnapshots(disk, path, () => clock.wallMs())
  const stored = readMetadata(disk, path, snapshots)
  const unsupported = unsupportedLevelProblem(stored.image)
  if (unsupported !== null) throw new Error(unsupported)

  const syncedOffset = new DirectoryCheckpoints(disk, metadataDirectory)
    .read()
    .recoveryPoint?.get(METADATA_LOG_NAME)
  const knownEndOffset = Math.max(stored.knownEndOffset, syncedOffset ?? 0)
  if (stored.endOffset === 0 && knownEndOffset > 0)
    throw new Error(
      `The metadata log in ${path} is corrupt from its start. Use another voter, or restore a backup.`,
    )

  const self = stored.voters?.find(({ id }) => id === nodeId)
  if (stored.voters === null || self === undefined)
    throw new Error(`The metadata log does not list node ${nodeId} as a voter. Run the recovery on a voter.`)
  const bound = boundHistory === undefined ? LEGACY_HISTORY : decodeHistory(boundHistory)
  const previous = stored.history ?? bound

  // The start after a recovery binds the directories to the new history.
  const pending = previous.id === bound.id ? null : previous.recovery
  const otherVoters = stored.voters
    .map(({ id }) => id)
    .filter((id) => id !== nodeId)
    .sort((a, b) => a - b)
  const candidates = nodesLostWith(stored.image, otherVoters, [nodeId])
  const unknown = keep.find((id) => !candidates.includes(id))
  if (pending === null && unknown !== undefined)
    throw new Error(`--keep ${unknown}: the other voters are ${otherVoters.join(', ') || 'none'}`)
  const lostVoters = otherVoters.filter((id) => !keep.includes(id))
  const lostNodes = pending?.lostNodes ?? nodesLostWith(stored.image, lostVoters, [nodeId, ...keep])

  const partitions = describePartitions(disk, directories, stored.image, nodeId, lostNodes)
  if (execute && pending === null) {
    const history = { id: randomUuid(random), recovery: { previousId: previous.id, lostNodes } }
    const replacement = prepareReplacement(disk, metadataDirectory)
    await new MetadataSnapshots(disk, replacement, () => clock.wallMs()).write(
      knownEndOffset + 1,
      readQuorumState(disk, path, stored.epoch, true).epoch + 1,
      [...recoveryRecords(stored.image, nodeId, lostNodes), awaitedVotersRecord(true)].map((record) =>
        encodeAtLevel(record, stored.image.features),
      ),
      clock.wallMs(),
      votersRecords([{ ...self, directoryId: voterDirectoryId }], false, history),
    )
    commitReplacement({ disk, random }, metadataDirectory)
  }

  return {
    nodeId,
    clusterId,
    lostNodes,
    lastMetadataMs: stored.lastRecordMs,
    lostMetadataRecords: knownEndOffset - stored.endOffset,
    partitions,
    usesTiering: supportsTiering(stored.image),
    isRecovered: execute || pending !== null,
  }
}

/** Includes uncommitted entries: the lost voters may have committed them. */
function readMetadata(disk: Disk, path: string, snapshots: MetadataSnapshots): StoredMetadata {
  const newest = snapshots.latest()
  const snapshot = newest === null ? null : loadedSnapshot(newest)
  const stored: StoredMetadata = {
    image: snapshot?.image ?? emptyImage,
    voters: snapshot?.voters ?? null,
    history: snapshot?.history ?? null,
    endOffset: snapshot?.id.endOffset ?? 0,
    epoch: snapshot?.id.epoch ?? 0,
    knownEndOffset: snapshots.list()[0]?.endOffset ?? 0,
    lastRecordMs: null,
  }
  for (const { bytes: batch } of batchesOfLog(disk, path)) {
    stored.knownEndOffset = Math.max(stored.knownEndOffset, lastOffset(batch, 0) + 1)
    if (baseOffset(batch, 0) > stored.endOffset) continue
    stored.lastRecordMs = maxTimestamp(batch, 0)
    if (lastOffset(batch, 0) < stored.endOffset) continue
    const applied = apply(stored.image, metadataRecordsOf(batch, stored.endOffset))
    if (!applied.ok)
      throw new Error(`The metadata log in ${path} cannot be applied from offset ${stored.endOffset} on`)
    stored.image = applied.image
    stored.endOffset = lastOffset(batch, 0) + 1
    stored.epoch = leaderEpoch(batch, 0)
    for (const { voters, history } of votersIn(batch)) {
      stored.voters = voters
      stored.history = history ?? stored.history
    }
  }
  return stored
}

function describePartitions(
  disk: Disk,
  directories: readonly DirectoryContents[],
  image: MetadataImage,
  nodeId: number,
  lostNodes: readonly number[],
): RecoveredPartition[] {
  // The further brokers of `--brokers` keep their logs inside this node's directories.
  const hosts = hostsOf(image)
  const further = [...hosts.keys()]
    .filter((id) => sharesHost(hosts, id, [nodeId]))
    .flatMap((id) =>
      directories.map(({ path }) => inspectDirectory(disk, joinPath(path, BROKERS_DIRECTORY, String(id)))),
    )
  const paths = new Map(
    [...further, ...directories].flatMap(({ path, partitions }) =>
      partitions.map((name) => [name, joinPath(path, name)] as const),
    ),
  )
  const journaledEnds = new Map(
    [...further, ...directories].flatMap(({ path }) => [...readJournaledEnds(disk, path)]),
  )

  const topics = [...image.topics.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
  return topics.flatMap(({ name: topic, partitions }) =>
    [...partitions].map(([partition, assigned]) => {
      const path = paths.get(partitionName({ topic, partition }))
      const log = path === undefined ? null : new OfflineLogReader(disk, path)
      return {
        topic,
        partition,
        replicas: assigned.replicas,
        startOffset: log?.startOffset ?? null,
        endOffset: log?.endOffset(journaledEnds) ?? null,
        outcome: partitionOutcome(assigned, log === null ? [...lostNodes, nodeId] : lostNodes),
      }
    }),
  )
}

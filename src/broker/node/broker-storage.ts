/**
 * Opens a node's log directories, its metadata log and its partition logs, and keeps `meta.properties` up to date.
 *
 * A directory that fails is left out, as long as another one works.
 */

import { type ClusterHistory, encodeHistory, LEGACY_HISTORY } from '../../coordination/cluster-history.ts'
import { isInternalTopic } from '../../coordination/metadata/topic-name.ts'
import { joinPath } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import { randomUuid } from '../../runtime/random.ts'
import type { World } from '../../runtime/world.ts'
import { readSmallFile, replaceFileSync } from '../../storage/atomic-file.ts'
import { CleanupScheduler, type ReplicaRoles } from '../../storage/cleanup/cleanup-scheduler.ts'
import type { LogDirectory } from '../../storage/directories/log-directory.ts'
import { LogManager, type StorageWorld } from '../../storage/directories/log-manager.ts'
import type { MetaProperties } from '../../storage/directories/meta-properties.ts'
import { METADATA_LOG_NAME, METADATA_TOPIC } from '../../storage/directories/partition-dir-names.ts'
import type { Log } from '../../storage/log/log.ts'
import { defaultLogConfig, type LogConfig } from '../../storage/log/log-config.ts'
import { MetadataSnapshots } from '../../storage/log/metadata-snapshots.ts'
import { type ProducerLimits, producerEntriesFor } from '../../storage/producers/producer-budget.ts'
import { Volumes } from '../../storage/volumes/volumes.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { cordonedAmong } from '../config/cordoned-directories.ts'
import type { Settings } from '../config/settings.ts'
import type { RejoinRequired } from '../quorum/history-guard.ts'
import { QUORUM_STATE_FILE } from '../quorum/log/quorum-state-file.ts'
import type { QuorumStorage } from '../quorum/raft-quorum-options.ts'
import { PartitionLogStore } from './partition-log-store.ts'
import {
  checkDirectories,
  isSamePath,
  type StoredNode,
  separateMetadataDirectory,
} from './startup-checks/directory-check.ts'

export interface BrokerStorage {
  readonly clusterId: string
  readonly history: ClusterHistory | null
  /** Ids of the working directories of `log.dirs`. */
  readonly directoryIds: readonly string[]
  /** The id by which the quorum knows the directory of the metadata log. */
  readonly metadataDirectoryId: string
  /** The broker's last epoch if it shut down cleanly, otherwise -1. */
  readonly previousBrokerEpoch: bigint
  readonly manager: LogManager
  readonly metadata: QuorumStorage
  readonly logs: PartitionLogStore
  /** Ties all directories to the history and to each other. Throws `DiskError`. */
  bindTo(history: ClusterHistory): void
  /** Lets the log directories create their journals. Call once the cluster has admitted the node. */
  allowJournals(): void
  /** Starts retention, compaction and producer expiry. */
  startMaintenance(roles: ReplicaRoles): void
  /** Applies retention ahead of its schedule, once maintenance has started. */
  hurryRetention(): void
  /** Applies local retention to the tiered logs, once maintenance has started. */
  readonly dropUploaded: () => void
  /** Flushes and writes the clean shutdown marker. `brokerEpoch` is -1 if the broker never registered. */
  close(brokerEpoch: bigint): Promise<void>
}

/** The topic id that the metadata log has in every cluster. */
export const METADATA_TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAAQ'

/** No config applies to the metadata log: it is always synced, and only snapshots shorten it. */
export const metadataLogConfig: LogConfig = {
  ...defaultLogConfig,
  deletes: false,
  retentionMs: -1,
  segmentBytes: 128 * 1024 * 1024,
  // The records of one decision form one batch, however many partitions it creates.
  maxMessageBytes: limits.metadataBatchBytesMax,
}

export function createVolumes(config: BrokerConfig, settings: Settings, world: World): Volumes {
  const metadataDirectory = separateMetadataDirectory(config)
  return new Volumes(
    [...config.logDirectories, ...(metadataDirectory === null ? [] : [metadataDirectory])],
    world,
    {
      reserveBytes: () => settings.number('disk.reserve.bytes'),
      stallTimeoutMs: () => settings.number('disk.stall.timeout.ms'),
      isInternalTopic,
    },
  )
}

/** `stored` and `rejoin` must have passed their checks. Rejects if the directories are locked or have all failed. */
export async function openStorage(
  config: BrokerConfig,
  settings: Settings,
  world: World & StorageWorld,
  stored: StoredNode = checkDirectories(world.disk, config),
  rejoin: RejoinRequired | null = null,
): Promise<BrokerStorage> {
  const manager = lockDirectories(config, settings, world)
  const clusterId =
    rejoin?.clusterId ??
    config.clusterId ??
    stored.clusterId ??
    config.quorum.clusterId ??
    randomUuid(world.random)
  manager.format(config.nodeId, clusterId)
  const loaded = await manager.load()
  world.log.info(`Loaded ${loaded.logCount} logs`, { logs: loaded.logCount, clean: loaded.wasClean })

  const close = (brokerEpoch: bigint): Promise<void> =>
    // A broker that stops before it registers still has everything it had in its last epoch.
    manager.stop(brokerEpoch < 0n ? loaded.brokerEpochAtStop : Number(brokerEpoch))
  const logs = new PartitionLogStore(manager, world.log, () =>
    cordonedAmong(settings.list('cordoned.log.dirs'), config.logDirectories),
  )
  try {
    const log = openMetadataLog(manager, config, world, stored, rejoin !== null)
    // The log start checkpoint may still be that of a removed log.
    if (log.logEndOffset > 0 && isEmptied(stored))
      await new Promise<void>((resolve) => log.truncateFullyAndStartAt(0, resolve))
    // A power loss right after the log was created may have dropped its topic id, or the id is corrupt.
    if (log.topicId !== METADATA_TOPIC_ID) logs.assignTopicId(log, METADATA_TOPIC_ID)
    // An empty log beside partitions must be filled from their history, and must never start a new one.
    const ownHistory = stored.history ?? (stored.isBlank || log.logEndOffset > 0 ? null : LEGACY_HISTORY)
    const history = stored.isBlank ? null : (rejoin?.history ?? ownHistory)
    updateProperties(manager, { clusterId, ...(rejoin && history && { history: encodeHistory(history) }) })
    const { directoryId, voterDirectoryId } = identityOf(manager.directoryOf(log))
    const folder = log.state.dir
    const maintenance = createMaintenance(manager, settings, world)
    return {
      clusterId,
      history,
      directoryIds: workingDirectoryIds(manager.directories),
      metadataDirectoryId: voterDirectoryId ?? directoryId,
      previousBrokerEpoch: BigInt(loaded.brokerEpochAtStop),
      manager,
      metadata: {
        log,
        folder,
        snapshots: new MetadataSnapshots(world.disk, folder, () => world.clock.wallMs()),
      },
      logs,
      bindTo: (committed) => bindDirectories(manager, committed),
      allowJournals() {
        manager.journalBytes = () => settings.number('log.journal.bytes')
      },
      startMaintenance: (roles) => maintenance.start(roles),
      hurryRetention: () => maintenance.hurryRetention(),
      dropUploaded: () => maintenance.dropUploaded(),
      close(brokerEpoch) {
        maintenance.stop()
        return close(brokerEpoch)
      },
    }
  } catch (error) {
    await close(-1n)
    throw error
  }
}

function lockDirectories(config: BrokerConfig, settings: Settings, world: World): LogManager {
  const manager = new LogManager(world, {
    directories: config.logDirectories,
    metadataDirectory: separateMetadataDirectory(config),
    configOf: (topic) => (topic === METADATA_TOPIC ? metadataLogConfig : settings.logConfig(topic)),
    openFilesMax: Math.min(
      limits.openSegmentFilesMax,
      Math.floor(world.descriptorsMax * limits.descriptorsForSegmentsShare),
    ),
    checkpointIntervalMs: settings.number('replica.high.watermark.checkpoint.interval.ms'),
    producerLimits: producerLimitsOf(settings, world),
  })
  const openings = manager.openDirectories()
  const locked = openings.find(({ isLocked }) => isLocked)
  if (locked === undefined && openings.some(({ failure }) => failure === null)) return manager
  manager.abandon()
  throw new Error(
    locked === undefined
      ? openings.map(({ path, failure }) => `${path} cannot be used: ${failure}`).join('; ')
      : `${locked.path} is used by another broker; give this one another --data-dir`,
  )
}

function producerLimitsOf(settings: Settings, { heapBytes }: World): ProducerLimits {
  return {
    entriesMax: settings.number('producer.state.entries.max') || producerEntriesFor(heapBytes),
    retryWindowMs: settings.number('producer.retry.window.ms'),
  }
}

/** Whether the operator has replaced the metadata log of a node with data by an empty directory. */
function isEmptied({ isBlank, directories }: StoredNode): boolean {
  return !isBlank && directories.some(({ metadataLog }) => metadataLog === 'empty')
}

function createMaintenance(manager: LogManager, settings: Settings, world: World): CleanupScheduler {
  return new CleanupScheduler(manager, world.calendar, world.log, {
    retentionCheckIntervalMs: settings.number('log.retention.check.interval.ms'),
    cleanerBackoffMs: () => settings.number('log.cleaner.backoff.ms'),
    dedupeBufferBytes: () => settings.number('log.cleaner.dedupe.buffer.size'),
    cleans: settings.boolean('log.cleaner.enable'),
    producerCheckIntervalMs: settings.number('producer.id.expiration.check.interval.ms'),
  })
}

/** A node that rejoins gets an empty log. The old one is kept as a stray. */
function openMetadataLog(
  manager: LogManager,
  { metadataLogDirectory }: BrokerConfig,
  world: World,
  stored: StoredNode,
  isRejoining: boolean,
): Log {
  const { disk } = world
  const holder = stored.directories.find(({ metadataLog }) => metadataLog !== 'missing')
  // A log that exists stays where it is, because Sluice 0.1.0 ignored metadata.log.dir.
  const path = holder?.path ?? metadataLogDirectory
  if (metadataLogDirectory !== null && path !== null && !isSamePath(path, metadataLogDirectory))
    world.log.warn(
      `Using the metadata log in ${path}. To apply metadata.log.dir, stop the node and move ${METADATA_LOG_NAME} to ${metadataLogDirectory}.`,
    )
  const directory =
    manager.allDirectories.find((candidate) => isSamePath(candidate.path, path)) ??
    manager.directories.find(({ isOffline }) => !isOffline)
  const identity = identityOf(directory)
  const existing = manager.log(METADATA_TOPIC, 0)
  const statePath = joinPath(directory?.path ?? '', METADATA_LOG_NAME, QUORUM_STATE_FILE)
  const votes = readSmallFile(disk, statePath)
  // A voter that lost its votes could vote twice in an epoch. Under a new directory id it is no longer that voter.
  if (isEmptied(stored) && votes === null)
    directory?.updateProperties({ ...identity, voterDirectoryId: randomUuid(world.random) })
  if (existing !== null && !(isRejoining && holder?.metadataLog === 'present')) return existing
  if (existing !== null) manager.remove(existing, 'stray')
  const created = manager.create(METADATA_TOPIC, 0, METADATA_TOPIC_ID, identityOf(directory).directoryId)
  if (!created.ok) throw new Error(`The metadata log cannot be created: ${created.message}`)
  if (votes !== null) replaceFileSync(disk, statePath, votes)
  return created.log
}

function identityOf(directory: LogDirectory | null | undefined): MetaProperties {
  if (directory?.isOffline === false && directory.properties !== null) return directory.properties
  throw new Error(
    `The directory of the metadata log cannot be used: ${directory?.failure?.message ?? 'all have failed'}`,
  )
}

function workingDirectoryIds(directories: readonly LogDirectory[]): string[] {
  return directories.flatMap(({ isOffline, properties }) =>
    isOffline ? [] : (properties?.directoryId ?? []),
  )
}

function bindDirectories(manager: LogManager, history: ClusterHistory): void {
  const directories = manager.allDirectories
  // The id of a failed directory may be unreadable, so the old list stays while any has failed.
  const earlier = directories.some(({ isOffline }) => isOffline)
    ? directories.flatMap(({ properties }) => properties?.nodeDirectoryIds ?? [])
    : []
  const nodeDirectoryIds = [...new Set([...earlier, ...workingDirectoryIds(directories)])]
  updateProperties(manager, { history: encodeHistory(history), nodeDirectoryIds })
}

export function updateProperties(manager: LogManager, changes: Partial<MetaProperties>): void {
  for (const directory of manager.allDirectories)
    if (!directory.isOffline && directory.properties !== null)
      directory.updateProperties({ ...directory.properties, ...changes })
}

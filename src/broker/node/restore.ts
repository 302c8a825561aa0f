/**
 * `sluice restore`: writes a restore point to an empty directory, as the data of the only voter of a new history.
 *
 * The other configured nodes join as after `sluice recover`. Until the last step the directory has a marker file. A node refuses
 * to start on it, and the next restore may empty it.
 */

import { RESTORED_BROKER_EPOCH, restoredRecords } from '../../coordination/backup/point-metadata.ts'
import { encodeHistory } from '../../coordination/cluster-history.ts'
import { apply } from '../../coordination/metadata/image/apply.ts'
import { emptyImage, type MetadataImage } from '../../coordination/metadata/image/image.ts'
import { encodeAtLevel } from '../../coordination/metadata/record-versions.ts'
import { restoredTierRecords } from '../../coordination/tiering/tier-records.ts'
import { type Disk, joinPath } from '../../runtime/disk.ts'
import { randomUuid } from '../../runtime/random.ts'
import type { World } from '../../runtime/world.ts'
import { replaceFileSync } from '../../storage/atomic-file.ts'
import type { BackupStore } from '../../storage/backup/backup-store.ts'
import { METADATA_TOPIC } from '../../storage/directories/directory-inspection.ts'
import { LogManager } from '../../storage/directories/log-manager.ts'
import { MetadataSnapshots } from '../../storage/log/metadata-snapshots.ts'
import { writeLogs } from '../backup/restore/log-writer.ts'
import type { OpenedPoint } from '../backup/restore/points.ts'
import { Settings } from '../config/settings.ts'
import { votersRecords } from '../quorum/voters/voter-records.ts'
import { METADATA_TOPIC_ID, metadataLogConfig, updateProperties } from './broker-storage.ts'
import { RESTORE_MARKER_FILE } from './directory-check.ts'

/** What a new file system or an earlier lock leaves in a directory that has no data. */
const IGNORED_NAME = /^(lost\+found$|\.lock|\.reserved-inode\.|restore-in-progress)/
const OPEN_FILES_MAX = 256
const CHECKPOINT_INTERVAL_MS = 60_000

export interface RestoreTarget {
  readonly directory: string
  readonly nodeId: number
  /** The default is that of the point. */
  readonly clusterId?: string | undefined
  onProgress?(addedBytes: number): void
}

type RestoreWorld = Pick<World, 'clock' | 'disk' | 'random' | 'log'>

function dataNamesIn(disk: Disk, directory: string): string[] {
  const entries = disk.status(directory) === null ? [] : disk.list(directory)
  return entries.map(({ name }) => name).filter((name) => !IGNORED_NAME.test(name))
}

/** Throws unless the directory is missing, empty, or holds only an interrupted restore. */
export function checkTarget(disk: Disk, directory: string): void {
  if (disk.status(joinPath(directory, RESTORE_MARKER_FILE)) !== null) return
  const [name] = dataNamesIn(disk, directory).sort()
  if (name !== undefined)
    throw new Error(
      `${directory} is not empty: it holds ${name}. Nothing was changed. Restore into an empty directory.`,
    )
}

function prepareTarget(disk: Disk, directory: string): void {
  checkTarget(disk, directory)
  disk.makeDirectory(directory)
  const lock = disk.lock(directory)
  if (lock === null) throw new Error(`${directory} is in use by another process`)

  try {
    replaceFileSync(disk, joinPath(directory, RESTORE_MARKER_FILE), Buffer.alloc(0))
    for (const name of dataNamesIn(disk, directory)) {
      const path = joinPath(directory, name)
      if (disk.status(path)?.kind === 'directory') disk.removeDirectory(path)
      else disk.remove(path)
    }
    disk.syncDirectorySync(directory)
  } finally {
    lock.release()
  }
}

export async function restoreNode(
  world: RestoreWorld,
  store: BackupStore,
  opened: OpenedPoint,
  target: RestoreTarget,
): Promise<void> {
  const { disk } = world
  const { directory, nodeId, clusterId = opened.point.clusterId } = target
  prepareTarget(disk, directory)

  const settings = new Settings(nodeId, new Map())
  settings.follow(opened.image)
  const manager = new LogManager(world, {
    directories: [directory],
    configOf: (topic) => ({
      ...(topic === METADATA_TOPIC ? metadataLogConfig : settings.logConfig(topic)),
      // Nothing reads these logs, and the process would wait for the delay.
      fileDeleteDelayMs: 0,
    }),
    openFilesMax: OPEN_FILES_MAX,
    checkpointIntervalMs: CHECKPOINT_INTERVAL_MS,
  })
  const assertUsable = (): void => {
    const failure = manager.allDirectories[0]?.failure
    if (failure) throw new Error(`Cannot write to ${directory}: ${failure.message}`)
  }

  try {
    const [opening] = manager.openDirectories()
    if (opening?.failure) throw new Error(`Cannot use ${directory}: ${opening.failure}`)
    const [directoryId = ''] = manager.format(nodeId, clusterId)
    await manager.load()
    assertUsable()

    const image = await writeMetadata(world, manager, opened, nodeId, directoryId)
    await writeLogs({ world, store, manager, onProgress: target.onProgress }, opened, image)
    await manager.stop(RESTORED_BROKER_EPOCH)
    assertUsable()
  } catch (error) {
    manager.abandon()
    throw error
  }

  disk.remove(joinPath(directory, RESTORE_MARKER_FILE))
  disk.syncDirectorySync(directory)
}

async function writeMetadata(
  { clock, disk, random }: RestoreWorld,
  manager: LogManager,
  { point, manifest, image: saved }: OpenedPoint,
  nodeId: number,
  directoryId: string,
): Promise<MetadataImage> {
  const nowMs = clock.wallMs()
  const { backupId, timeMs } = point
  const records = [
    ...restoredRecords(saved, { nodeId, directoryId, backupId, pointAgeMs: nowMs - timeMs }),
    ...restoredTierRecords(manifest.partitions),
  ]
  const applied = apply(emptyImage, records)
  if (!applied.ok)
    throw new Error(`The metadata of the point ${point.id} is invalid: ${applied.problem.reason}`)
  const created = manager.create(METADATA_TOPIC, 0, METADATA_TOPIC_ID, directoryId)
  if (!created.ok) throw new Error(`The metadata log cannot be created: ${created.message}`)

  // As a recovery, the history prevails over one that empty nodes have begun. It continues none, so no old disk can join it.
  const history = { id: randomUuid(random), recovery: { previousId: randomUuid(random), lostNodes: [] } }
  updateProperties(manager, { history: encodeHistory(history) })
  await new MetadataSnapshots(disk, created.log.state.dir, () => nowMs).write(
    RESTORED_BROKER_EPOCH + 1,
    1,
    records.map((record) => encodeAtLevel(record, saved.features)),
    nowMs,
    votersRecords([{ id: nodeId, directoryId, endpoints: [] }], false, history),
  )
  return applied.image
}

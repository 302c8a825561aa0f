/**
 * `sluice restore`: writes a restore point to an empty directory, as the data of the only voter of a new history.
 *
 * The other configured nodes join as after `sluice recover`. Until the last step the directory has a marker file. A node refuses
 * to start on it, and the next restore continues from the progress in it.
 */

import { type Loss, lossesByPartition } from '../../../common/reports/restore-losses.ts'
import {
  RESTORED_BROKER_EPOCH,
  type RestoredNode,
  restoredRecords,
} from '../../../coordination/backup/point-metadata.ts'
import { encodeHistory } from '../../../coordination/cluster-history.ts'
import { awaitedVotersRecord } from '../../../coordination/metadata/awaited-voters.ts'
import { apply } from '../../../coordination/metadata/image/apply.ts'
import { emptyImage, type MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { encodeAtLevel } from '../../../coordination/metadata/record-versions.ts'
import { withLostRanges } from '../../../coordination/tiering/segment-needs.ts'
import { restoredTierRecords, savedTierOf } from '../../../coordination/tiering/tier-records.ts'
import { encodeTierState } from '../../../coordination/tiering/tier-state.ts'
import type { PartitionCopy } from '../../../protocol/stored/backup.ts'
import { type Disk, joinPath } from '../../../runtime/disk.ts'
import { randomUuid } from '../../../runtime/random.ts'
import type { World } from '../../../runtime/world.ts'
import { readSmallFile, replaceFileSync } from '../../../storage/atomic-file.ts'
import { rangesOutside } from '../../../storage/backup/log-rebuilder.ts'
import { LogManager } from '../../../storage/directories/log-manager.ts'
import { METADATA_TOPIC, partitionDirName } from '../../../storage/directories/partition-dir-names.ts'
import { MetadataSnapshots } from '../../../storage/log/metadata-snapshots.ts'
import { LogWriter } from '../../backup/restore/log-writer.ts'
import type { PointReader } from '../../backup/restore/point-reader.ts'
import { checkLosses, type OpenedPoint } from '../../backup/restore/points.ts'
import {
  decodeProgress,
  encodeProgress,
  NO_PROGRESS,
  type RestoreProgress,
  type TierProgress,
} from '../../backup/restore/progress.ts'
import { Verification } from '../../backup/restore/verification.ts'
import { Settings } from '../../config/settings.ts'
import { votersRecords } from '../../quorum/voters/voter-records.ts'
import { METADATA_TOPIC_ID, metadataLogConfig, updateProperties } from '../broker-storage.ts'
import { RESTORE_MARKER_FILE } from '../startup-checks/directory-check.ts'

/** What a new file system or an earlier process leaves in a directory that has no data. */
const IGNORED_NAME = /^(lost\+found$|\.lock|\.watchdog$|\.reserved-inode\.|restore-in-progress)/
const OPEN_FILES_MAX = 256
const CHECKPOINT_INTERVAL_MS = 60_000
/** They are a part of one config value. */
const LOST_RANGES_MAX = 900
const REPORT_FILE = 'restore-losses.json'

export interface RestoreJob {
  readonly directory: string
  readonly nodeId: number
  readonly clusterId: string
  /** With the operator's topics and configs. */
  readonly opened: OpenedPoint
  readonly omittedTopics: readonly string[]
  readonly reader: PointReader
  readonly acceptsLoss: boolean
  /** The tiered offsets whose objects the plan did not find. */
  readonly missing: readonly Loss[]
  readonly progress: RestoreProgress
  readonly isResumed: boolean
  /** With `isResumed`, an earlier attempt has downloaded the bytes. */
  onProgress(addedBytes: number, isResumed: boolean): void
}

export interface RestoreResult {
  readonly losses: readonly Loss[]
  /** Null if there was nothing to report. */
  readonly reportFile: string | null
}

type RestoreWorld = Pick<World, 'clock' | 'disk' | 'random' | 'log'>

function dataNamesIn(disk: Disk, directory: string): string[] {
  const entries = disk.status(directory) === null ? [] : disk.list(directory)
  return entries.map(({ name }) => name).filter((name) => !IGNORED_NAME.test(name))
}

/** Returns the progress of an interrupted restore, if there is one. Throws if the directory holds any other data. */
export function checkTarget(disk: Disk, directory: string): RestoreProgress | null {
  const marker = readSmallFile(disk, joinPath(directory, RESTORE_MARKER_FILE))
  if (marker !== null) return decodeProgress(marker)
  const [name] = dataNamesIn(disk, directory).sort()
  if (name !== undefined)
    throw new Error(
      `${directory} is not empty: it holds ${name}. Nothing was changed. Restore into an empty directory.`,
    )
  return null
}

function prepareTarget(disk: Disk, { directory, isResumed, progress }: RestoreJob): void {
  disk.makeDirectory(directory)
  const lock = disk.lock(directory)
  if (lock === null) throw new Error(`${directory} is in use by another process`)

  try {
    const found = checkTarget(disk, directory)
    disk.restrictAccess?.(directory)
    if (isResumed && JSON.stringify(found) !== JSON.stringify(progress))
      throw new Error(`Another restore has written to ${directory} meanwhile`)
    // An empty marker claims no progress, so a crash cannot leave the logs of one point under the name of another.
    if (!isResumed) replaceFileSync(disk, joinPath(directory, RESTORE_MARKER_FILE), Buffer.alloc(0))

    const rewritten = [partitionDirName(METADATA_TOPIC, 0), REPORT_FILE]
    for (const name of dataNamesIn(disk, directory)) {
      if (isResumed && !rewritten.includes(name)) continue
      const path = joinPath(directory, name)
      if (disk.status(path)?.kind === 'directory') disk.removeDirectory(path)
      else disk.remove(path)
    }
    disk.syncDirectorySync(directory)
  } finally {
    lock.release()
  }
}

export async function restoreNode(world: RestoreWorld, job: RestoreJob): Promise<RestoreResult> {
  const { disk } = world
  const { directory, nodeId, clusterId, opened } = job
  prepareTarget(disk, job)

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

  let losses: Loss[]
  try {
    const [opening] = manager.openDirectories()
    if (opening?.failure) throw new Error(`Cannot use ${directory}: ${opening.failure}`)
    const [directoryId = ''] = manager.format(nodeId, clusterId)
    await manager.load()
    assertUsable()

    losses = await writeData(world, manager, job, directoryId)
    await manager.stop(RESTORED_BROKER_EPOCH)
    assertUsable()
  } catch (error) {
    manager.abandon()
    throw error
  }

  const reportFile = writeReport(disk, job, losses)
  disk.remove(joinPath(directory, RESTORE_MARKER_FILE))
  disk.syncDirectorySync(directory)
  return { losses, reportFile }
}

async function writeData(
  world: RestoreWorld,
  manager: LogManager,
  job: RestoreJob,
  directoryId: string,
): Promise<Loss[]> {
  const { clock, disk } = world
  const { point, manifest } = job.opened
  let { progress } = job
  const save = (changes: Partial<RestoreProgress>): void => {
    progress = { ...progress, ...changes }
    replaceFileSync(disk, joinPath(job.directory, RESTORE_MARKER_FILE), encodeProgress(progress))
  }
  const pointAgeMs = Math.max(progress.pointAgeMs, clock.wallMs() - point.timeMs)
  save({ pointAgeMs })

  const tiered = job.acceptsLoss ? await findTieredLosses(job, (tiers) => save({ tiers })) : []
  const node = { nodeId: job.nodeId, directoryId, backupId: point.backupId, pointAgeMs }
  const image = await writeMetadata(world, manager, job.opened, node, tiered)

  const writer = new LogWriter(
    { ...job, clock, manager, image, manifest, save: (logs) => save({ logs }) },
    progress.logs,
  )
  return [...tiered, ...(await writer.run())]
}

function lossesIn(losses: readonly Loss[], topic: string | undefined, partition: number): Loss[] {
  return losses.filter((loss) => loss.topic === topic && loss.partition === partition)
}

/** Reads every tiered segment, because only that finds an altered one. */
async function findTieredLosses(job: RestoreJob, save: (progress: TierProgress) => void): Promise<Loss[]> {
  const verification = await Verification.open(job.reader, job.opened, 'tiered')
  const { extentCount } = verification
  let { cursor, losses } =
    job.progress.tiers.extentCount === extentCount ? job.progress.tiers : NO_PROGRESS.tiers
  job.onProgress(verification.bytesBefore(cursor), true)
  while (cursor >= 0) {
    const step = await verification.step(cursor)
    checkLosses(step.losses, true)
    cursor = step.nextCursor
    losses = losses.concat(step.losses)
    save({ extentCount, cursor, losses })
    job.onProgress(step.verifiedBytes, false)
  }

  // An object may have gone since an earlier attempt read it.
  return losses.concat(
    job.missing.flatMap((loss) => rangesOutside(loss, lossesIn(losses, loss.topic, loss.partition))),
  )
}

function withLosses(image: MetadataImage, copy: PartitionCopy, losses: readonly Loss[]): PartitionCopy {
  const state = savedTierOf(copy)
  const added = lossesIn(losses, image.topics.get(copy.topicId)?.name, copy.partition)
  if (state === null || added.length === 0) return copy
  const lostRanges = withLostRanges(
    state,
    added.map((one) => [one.fromOffset, one.toOffset]),
  )
  if (lostRanges.length > LOST_RANGES_MAX)
    throw new Error(
      `${added[0]?.topic}-${copy.partition} lacks more than ${LOST_RANGES_MAX} separate ranges of tiered offsets. Leave it out with --exclude-topic`,
    )
  return { ...copy, tier: encodeTierState({ ...state, lostRanges }) }
}

function writeReport(
  disk: Disk,
  { directory, progress }: RestoreJob,
  losses: readonly Loss[],
): string | null {
  const { point, warnings } = progress
  if (losses.length === 0 && warnings.length === 0) return null
  const time = new Date(point.timeMs).toISOString()
  const report = { point: { id: point.id, time }, warnings, losses: lossesByPartition(losses) }
  const path = joinPath(directory, REPORT_FILE)
  replaceFileSync(disk, path, Buffer.from(`${JSON.stringify(report, null, 2)}\n`))
  return path
}

async function writeMetadata(
  { clock, disk, random }: RestoreWorld,
  manager: LogManager,
  { point, manifest, image: saved }: OpenedPoint,
  node: RestoredNode,
  tieredLosses: readonly Loss[],
): Promise<MetadataImage> {
  const nowMs = clock.wallMs()
  const { nodeId, directoryId } = node
  const records = [
    ...restoredRecords(saved, node),
    awaitedVotersRecord(true),
    ...restoredTierRecords(manifest.partitions.map((copy) => withLosses(saved, copy, tieredLosses))),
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

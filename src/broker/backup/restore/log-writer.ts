/** Writes the partitions of a restore point to a log directory that no broker has open. */

import { memberRemovals } from '../../../coordination/backup/restored-groups.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { baseOffset, lastOffset } from '../../../protocol/records/batch.ts'
import type { PartitionCopy } from '../../../protocol/stored/backup.ts'
import type { World } from '../../../runtime/world.ts'
import type { BackupStore } from '../../../storage/backup/backup-store.ts'
import { batchesIn, ExtentReader } from '../../../storage/backup/extent-reader.ts'
import { abortBatches, appendCopied, fillerBatches } from '../../../storage/backup/log-filling.ts'
import type { LogManager } from '../../../storage/directories/log-manager.ts'
import type { PartitionLog } from '../../../storage/log/partition-log.ts'
import { encodeStoredRecord, groupReplayer } from '../../coordinators/groups/group-state-machine.ts'
import { type LoadResult, loadState } from '../../coordinators/runtime/loader.ts'
import { buildBatches } from '../../coordinators/runtime/record-batches.ts'
import { rewindPositions } from './partial-points.ts'
import type { OpenedPoint } from './points.ts'

export interface LogWriterEnvironment {
  readonly world: Pick<World, 'clock'>
  readonly store: BackupStore
  readonly manager: LogManager
  readonly onProgress: ((addedBytes: number) => void) | undefined
}

/** `image` is the metadata that the cluster will start with. */
export async function writeLogs(
  env: LogWriterEnvironment,
  { point, manifest }: OpenedPoint,
  image: MetadataImage,
): Promise<void> {
  const { clock } = env.world
  const reader = new ExtentReader(
    env.store,
    point.backupId,
    manifest.partitions.flatMap(({ extents }) => extents),
  )
  const synced: Promise<boolean>[] = []
  for (const copy of manifest.partitions) {
    const topic = image.topics.get(copy.topicId)
    const epoch = topic?.partitions.get(copy.partition)?.leaderEpoch
    if (topic === undefined || epoch === undefined)
      throw new Error(`The point ${point.id} has an unknown partition`)
    const created = env.manager.create(topic.name, copy.partition, topic.id, null)
    if (!created.ok) throw new Error(`Cannot create ${topic.name}-${copy.partition}: ${created.message}`)
    const { log } = created

    await writeRecords(env, reader, log, copy, epoch)
    await appendCopied(log, abortBatches(log, epoch, clock.wallMs()), epoch, clock.wallMs())
    if (topic.name === '__consumer_offsets') await removeMembers(env, log, epoch)
    await rewindPositions(log, clock, { manifest, image }, epoch)

    log.setHighWatermark(log.logEndOffset)
    log.deleteRecordsBefore(copy.startOffset)
    synced.push(new Promise((resolve) => log.whenDurable(resolve)))
  }
  if ((await Promise.all(synced)).includes(false))
    throw new Error('Cannot sync the logs: the disk is full or has failed')
}

async function writeRecords(
  { world: { clock }, onProgress }: LogWriterEnvironment,
  reader: ExtentReader,
  log: PartitionLog,
  { startOffset, endOffset, extents }: PartitionCopy,
  epoch: number,
): Promise<void> {
  let isStarted = false
  const startAt = async (offset: number): Promise<void> => {
    if (!isStarted && offset > 0)
      await new Promise<void>((resolve) => log.truncateFullyAndStartAt(offset, resolve))
    isStarted = true
  }

  for (const { sizeBytes } of extents) {
    for (const block of await reader.next()) {
      // The first extent may begin with records that were deleted before the point.
      const first = [...batchesIn(block)].find((batch) => lastOffset(batch, 0) >= startOffset)
      if (first === undefined) continue
      await startAt(Math.min(startOffset, baseOffset(first, 0)))
      await appendCopied(log, [block.subarray(first.byteOffset - block.byteOffset)], epoch, clock.wallMs())
    }
    onProgress?.(sizeBytes)
  }

  await startAt(startOffset)
  await appendCopied(log, fillerBatches(log.logEndOffset, endOffset, epoch), epoch, clock.wallMs())
}

async function removeMembers(
  { world: { clock } }: LogWriterEnvironment,
  log: PartitionLog,
  leaderEpoch: number,
): Promise<void> {
  const name = `${log.topic}-${log.partition}`
  const loaded = await new Promise<LoadResult<typeof groupReplayer.emptyState>>((done) =>
    loadState(log, clock, groupReplayer, done),
  )
  if (!loaded.ok) throw new Error(`Cannot read the groups in ${name}: ${loaded.reason}`)

  const nowMs = clock.wallMs()
  const records = Array.from(memberRemovals(loaded.state, nowMs), encodeStoredRecord)
  if (records.length === 0) return
  const batches = buildBatches(records, nowMs, log.config.maxMessageBytes)
  const outcome = log.append(batches, { origin: 'coordinator', leaderEpoch, nowMs })
  if (!outcome.ok) throw new Error(`Cannot write to ${name}: ${outcome.message}`)
}

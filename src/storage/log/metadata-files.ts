/**
 * Reads and writes the files beside a log's segments: producer snapshots, the leader epoch checkpoint and
 * `partition.metadata`.
 *
 * Recovery can rebuild producer state and epochs from the batches, but not the topic id: without it, a new
 * topic of the same name would adopt the data. A stale epoch checkpoint is harmful once its batches are
 * deleted, because the log would report a false history and be truncated for it.
 */

import { isUuid } from '../../protocol/uuid.ts'
import { type Disk, type DiskError, type DiskFile, joinPath } from '../../runtime/disk.ts'
import { type AroundWrite, openEmpty, readSmallFile, replaceFileSync } from '../atomic-file.ts'
import { decodeEpochStarts, type EpochStart, encodeEpochStarts } from '../checkpoint-format.ts'
import { areNearlyEqual } from '../checksums/bit-correction.ts'
import {
  asSyncFailure,
  awaitAll,
  type Done,
  isTransient,
  runSteps,
  type Step,
  toDiskError,
} from '../disk-errors.ts'
import {
  correctProducerSnapshot,
  encodeProducerSnapshot,
  openProducerSnapshot,
  type ProducerEntries,
} from '../producers/producer-snapshot.ts'
import type { Segment } from '../segment/segment.ts'
import { parseSegmentFileName, segmentFileName } from '../segment/segment-names.ts'
import { type LogState, pathIn, syncLogDirectory } from './log-state.ts'

export const LEADER_EPOCH_FILE = 'leader-epoch-checkpoint'
export const PARTITION_METADATA_FILE = 'partition.metadata'
const TOPIC_ID_LENGTH = 22

/** Not atomic. Use only for a file that nothing relies on yet, or that has a checksum. */
export function writeInPlace(disk: Disk, path: string, content: Buffer): void {
  const file = openEmpty(disk, path)
  try {
    file.writeSync([content], 0)
  } finally {
    file.close()
  }
}

/**
 * Writes the producer snapshot for `offset`. It has a checksum, so it needs no sync while its batches exist.
 */
export function writeSnapshot(state: LogState, offset: number, content: Buffer): void {
  writeInPlace(state.environment.disk, pathIn(state, segmentFileName(offset, 'snapshot')), content)
  state.snapshotOffset = Math.max(state.snapshotOffset, offset)
}

/** Writes a producer snapshot at the log end offset, unless one exists. */
export function snapshotProducers(state: LogState): void {
  if (state.snapshotOffset >= state.logEndOffset) return
  writeSnapshot(state, state.logEndOffset, encodeProducerSnapshot(state.producers.entries()))
}

/** Returns null if the file is missing or corrupt. */
export function readSnapshot(state: LogState, offset: number): ProducerEntries | null {
  const content = readSmallFile(state.environment.disk, pathIn(state, segmentFileName(offset, 'snapshot')))
  if (content === null) return null
  return openProducerSnapshot(content) ?? openProducerSnapshot(correctProducerSnapshot(content))
}

/** Returns null if the file is missing or corrupt. Recovery then reads the epochs from the batches. */
export function readEpochs(state: LogState): EpochStart[] | null {
  const content = readSmallFile(state.environment.disk, pathIn(state, LEADER_EPOCH_FILE))
  return content === null ? null : decodeEpochStarts(content)
}

/**
 * The segments to sync, with their directory, before the epoch checkpoint is written.
 *
 * 1. A truncation removes a batch of epoch 3. The checkpoint becomes durable, and gives that offset to epoch 2 or 7.
 * 2. A power loss undoes the truncation.
 * 3. Recovery trusts the checkpoint, and takes the batch's epoch for a flipped bit.
 */
function segmentsToSync({ segments }: LogState): Segment[] {
  return segments.all.filter(({ mayRegainBatches, hasLog }) => mayRegainBatches && hasLog)
}

function syncTruncated(state: LogState, segments: readonly Segment[], done: Done): void {
  const live = segments.filter(({ isRetired }) => !isRetired)
  // A failure is reported at once, because the log's next sync would succeed. A deleted log has nothing to lose.
  const onFailed = (error: DiskError): void => {
    if (!state.epochFile.isAbandoned) state.environment.directoryFailed(error)
  }
  const finish = awaitAll(live.length + 1, onFailed, (error) => {
    for (const segment of live) segment.mayRegainBatches ||= error !== null
    done(error)
  })
  for (const segment of live) {
    segment.mayRegainBatches = false
    segment.log.sync(finish)
  }
  state.environment.disk.syncDirectory(state.dir, finish)
}

/** `done` runs when the epochs are durable. Overlapping calls are serialized. */
export function saveEpochs(state: LogState, done: Done): void {
  const { epochs, epochFile, environment } = state
  let truncated: Segment[] = []
  const content = (): Buffer => {
    truncated = segmentsToSync(state)
    epochs.markSaved()
    return encodeEpochStarts(epochs.entries)
  }
  // After a failover, every log with a write saves its epochs at the same time.
  const around: AroundWrite = (write, ended) =>
    environment.epochWrites.acquire(() => {
      const finish: Done = (error) => {
        environment.epochWrites.release()
        ended(error)
      }
      if (truncated.length === 0 || epochFile.isAbandoned) write(finish)
      else syncTruncated(state, truncated, (error) => (error === null ? write(finish) : finish(error)))
    })

  const onDurable = epochs.beginSave()
  const onSaved: Done = (error) => {
    if (error === null) onDurable()
    else epochs.markUnsaved()
    done(error)
  }
  epochFile.replace(content, onSaved, around)
}

function hasUnsavedEpochs({ epochs, logEndOffset }: LogState): boolean {
  return epochs.hasUnsavedEpoch(logEndOffset) || epochs.hasUnsavedRemoval
}

/** Call before the batches that record the epochs are removed. */
export function syncEpochs(state: LogState, done: Done): void {
  if (state.epochFile.isWriting || hasUnsavedEpochs(state)) saveEpochs(state, done)
  else done(null)
}

/** Like `syncEpochs`, but removes the file if the disk is full. A missing file is safe, and a stale one is not. */
export function syncOrDropEpochs(state: LogState, done: Done): void {
  const drop: Step = (next) => {
    state.environment.disk.remove(state.epochFile.path)
    syncLogDirectory(state, next)
  }
  syncEpochs(state, (error) => {
    if (error !== null && isTransient(error) && !state.epochFile.isAbandoned) runSteps([drop], done)
    else done(error)
  })
}

/** Like `syncOrDropEpochs`, for recovery. Throws `DiskError`. */
export function saveRecoveredEpochs(state: LogState): void {
  const { epochs, epochFile } = state
  const { disk } = state.environment
  if (!hasUnsavedEpochs(state)) return
  try {
    const truncated = segmentsToSync(state)
    for (const { log } of truncated) log.syncSync()
    if (truncated.length > 0) disk.syncDirectorySync(state.dir)
    const onDurable = epochs.beginSave()
    replaceFileSync(disk, epochFile.path, encodeEpochStarts(epochs.entries))
    epochs.markSaved()
    onDurable()
  } catch (error) {
    if (!isTransient(toDiskError(error))) throw error
    disk.remove(epochFile.path)
    disk.syncDirectorySync(state.dir)
  }
}

/**
 * Topic ids are random, so a stored id that differs from `topicId` in one character is a corrupt copy of it.
 * `partition.metadata` has no field for a checksum, so the id in the cluster metadata serves as one.
 */
export function matchesTopicId(stored: string | null, topicId: string): boolean {
  return stored !== null && areNearlyEqual(stored, topicId)
}

/**
 * Recovers the topic id from a file with one corrupt byte. Without an id, a later topic of the same name would adopt
 * the log.
 */
function salvageTopicId(content: Buffer): string | null {
  const text = content.toString('latin1')
  const topicId = text.slice(-TOPIC_ID_LENGTH).replace(/[^\w-]/g, 'A')
  return areNearlyEqual(text, encodePartitionMetadata(topicId).toString()) ? topicId : null
}

/** Returns null if the directory has no topic id. Compare the result with `matchesTopicId`. */
export function readTopicId(disk: Disk, dir: string): string | null {
  const content = readSmallFile(disk, joinPath(dir, PARTITION_METADATA_FILE))
  return content === null ? null : (decodePartitionMetadata(content) ?? salvageTopicId(content))
}

/** A new directory (`isNew`) needs no atomic write, because the log's first sync covers this file. */
export function writeTopicId(state: LogState, topicId: string, isNew: boolean): void {
  const content = encodePartitionMetadata(topicId)
  const path = pathIn(state, PARTITION_METADATA_FILE)
  const { disk } = state.environment
  if (isNew) writeInPlace(disk, path, content)
  else replaceFileSync(disk, path, content)
}

/**
 * Rewrites the topic id and the producer snapshots in place. A failed sync may have dropped their pages,
 * which the next sync would skip. The other files are renamed into place only after a successful sync.
 */
export function rewriteSmallFiles({ environment, dir }: LogState): void {
  const { disk } = environment
  for (const { name } of disk.list(dir)) {
    if (name !== PARTITION_METADATA_FILE && parseSegmentFileName(name)?.role !== 'snapshot') continue
    const path = joinPath(dir, name)
    const content = readSmallFile(disk, path)
    if (content === null) continue
    const file = disk.open(path, 'read-write')
    try {
      file.writeSync([content], 0)
    } finally {
      file.close()
    }
  }
}

/** Syncs `partition.metadata`, if it exists. */
export function syncTopicId(state: LogState, done: (error: DiskError | null) => void): void {
  let file: DiskFile
  try {
    file = state.environment.disk.open(pathIn(state, PARTITION_METADATA_FILE), 'read-write')
  } catch (thrown) {
    const error = toDiskError(thrown)
    done(error.code === 'ENOENT' ? null : error)
    return
  }
  file.sync((error) => {
    file.close()
    done(asSyncFailure(error))
  })
}

/** The format of `partition.metadata`. Kafka writes no final newline. */
const PARTITION_METADATA_PATTERN = /^version: 0\r?\ntopic_id: ([A-Za-z0-9_-]{22})\s*$/

export function encodePartitionMetadata(topicId: string): Buffer {
  return Buffer.from(`version: 0\ntopic_id: ${topicId}`)
}

/** Returns the topic id, or null if the content is malformed. */
export function decodePartitionMetadata(content: Buffer): string | null {
  const topicId = PARTITION_METADATA_PATTERN.exec(content.toString('utf8'))?.[1]
  return topicId !== undefined && isUuid(topicId) ? topicId : null
}

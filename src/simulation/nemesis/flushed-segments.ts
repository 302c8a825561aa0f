/**
 * Finds the segment ranges below the recovery points, which the broker knows to be synced.
 *
 * Above the recovery point, Kafka's formats cannot distinguish a lost page from a torn write, and recovery
 * truncates either. The node must be stopped.
 */
import { baseOffset, batchSizeBytes } from '../../protocol/records/batch.ts'
import type { MemoryDisk } from '../../runtime/memory/memory-disk.ts'
import { readSmallFile } from '../../storage/atomic-file.ts'
import { decodePartitionOffsets, type PartitionOffset } from '../../storage/checkpoint-format.ts'
import { NEW_LOG_FILE } from '../../storage/directories/stale-checkpoints.ts'
import { DATA } from '../simulated-node.ts'

export interface FlushedSegment {
  /** The partition directory's name. */
  readonly directory: string
  readonly path: string
  /** The length of the segment's prefix below the recovery point. Never 0. */
  readonly sizeBytes: number
}

/** Skips the metadata log. */
export function flushedSegments(disk: MemoryDisk): FlushedSegment[] {
  const segments: FlushedSegment[] = []
  for (const { topic, partition, offset } of recoveryPoints(disk)) {
    const directory = `${topic}-${partition}`
    if (topic === '__cluster_metadata' || disk.status(`${DATA}/${directory}`) === null) continue
    // The checkpoint entry may belong to an earlier log with the same name.
    if (disk.status(`${DATA}/${directory}/${NEW_LOG_FILE}`) !== null) continue
    for (const { name } of disk.list(`${DATA}/${directory}`)) {
      if (!name.endsWith('.log')) continue
      const path = `${DATA}/${directory}/${name}`
      const sizeBytes = sizeBelow(readSmallFile(disk, path) ?? Buffer.alloc(0), offset)
      if (sizeBytes > 0) segments.push({ directory, path, sizeBytes })
    }
  }
  return segments
}

export function recoveryPointOf(disk: MemoryDisk, directory: string): number {
  if (disk.status(`${DATA}/${directory}/${NEW_LOG_FILE}`) !== null) return 0
  return (
    recoveryPoints(disk).find(({ topic, partition }) => `${topic}-${partition}` === directory)?.offset ?? 0
  )
}

function recoveryPoints(disk: MemoryDisk): readonly PartitionOffset[] {
  const content = readSmallFile(disk, `${DATA}/recovery-point-offset-checkpoint`)
  return (content && decodePartitionOffsets(content)) ?? []
}

/** The size of the complete batches below `offset`. */
function sizeBelow(segment: Buffer, offset: number): number {
  let position = 0
  while (segment.length - position >= 12 && baseOffset(segment, position) < offset) {
    const end = position + batchSizeBytes(segment, position)
    if (end > segment.length || end <= position) break
    position = end
  }
  return position
}

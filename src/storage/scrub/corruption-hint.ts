/**
 * The file that names a log's corrupt ranges for the next start. It is not synced, and may be outdated.
 *
 * Each line has a segment's base offset, followed by the offsets of its ranges, as in `200 226-228 240-241`. Only release 0.3.0
 * reads the ranges. The line ends with `reindex` while a rebuild of the segment's indexes is pending.
 */
import { type Disk, joinPath } from '../../runtime/disk.ts'
import { readSmallFile } from '../atomic-file.ts'
import type { Segment } from '../segment/segment.ts'

export const CORRUPT_SEGMENTS_FILE = 'corrupt-segments'

export interface CorruptionHint {
  readonly text: string
  readonly baseOffsets: readonly number[]
  /** The segments whose indexes may lack repaired batches. No check of an index can show that. */
  readonly reindexOffsets: readonly number[]
}

export const NO_HINT: CorruptionHint = { text: '', baseOffsets: [], reindexOffsets: [] }

/** Empty if no segment is corrupt or waits for its indexes. */
export function encodeCorruptionHint(segments: readonly Segment[]): string {
  let text = ''
  for (const { baseOffset, findings, pendingRebuild } of segments) {
    const words = findings.ranges.map(({ fromOffset, toOffset }) => `${fromOffset}-${toOffset}`)
    if (pendingRebuild !== null) words.push('reindex')
    if (words.length > 0) text += `${baseOffset} ${words.join(' ')}\n`
  }
  return text
}

/** Ignores what is malformed. Throws `DiskError`. */
export function readCorruptionHint(disk: Disk, dir: string): CorruptionHint {
  const text = readSmallFile(disk, joinPath(dir, CORRUPT_SEGMENTS_FILE))?.toString() ?? ''
  return {
    text,
    baseOffsets: Array.from(text.matchAll(/^\d+/gm), Number),
    reindexOffsets: Array.from(text.matchAll(/^\d+(?= .*reindex$)/gm), Number),
  }
}

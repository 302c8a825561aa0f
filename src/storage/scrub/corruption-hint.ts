/**
 * The file that names a log's corrupt ranges for the next start. It is not synced, and may be outdated.
 *
 * Each line has a segment's base offset, followed by the offsets of its ranges, as in `200 226-228 240-241`. Only release 0.3.0
 * reads the ranges.
 */
import { type Disk, joinPath } from '../../runtime/disk.ts'
import { readSmallFile } from '../atomic-file.ts'
import type { Segment } from '../segment/segment.ts'

export const CORRUPT_SEGMENTS_FILE = 'corrupt-segments'

export interface CorruptionHint {
  readonly text: string
  readonly baseOffsets: readonly number[]
}

export const NO_HINT: CorruptionHint = { text: '', baseOffsets: [] }

/** Empty if no segment is corrupt. */
export function encodeCorruptionHint(segments: readonly Segment[]): string {
  let text = ''
  for (const { baseOffset, findings } of segments) {
    const ranges = findings.ranges.map(({ fromOffset, toOffset }) => `${fromOffset}-${toOffset}`)
    if (ranges.length > 0) text += `${baseOffset} ${ranges.join(' ')}\n`
  }
  return text
}

/** Ignores what is malformed. Throws `DiskError`. */
export function readCorruptionHint(disk: Disk, dir: string): CorruptionHint {
  const text = readSmallFile(disk, joinPath(dir, CORRUPT_SEGMENTS_FILE))?.toString() ?? ''
  return { text, baseOffsets: Array.from(text.matchAll(/^\d+/gm), Number) }
}

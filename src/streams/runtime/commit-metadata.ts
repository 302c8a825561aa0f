/** What a task stores with its committed offsets. A tool that resets the offsets clears it. */
import type { PartitionOffset } from '../../client/index.ts'
import { DropLedger, type Drops } from '../tasks/drops.ts'
import type { Advance, PartitionTime } from '../tasks/input-time.ts'

/** A set of partition numbers. Beyond `MASK_BITS`, several share a bit, so that it fits into a commit. */
export type PartitionMask = bigint

const MASK_BITS = 1_024
export const ALL_PARTITIONS: PartitionMask = -1n

export function maskOf(partition: number): PartitionMask {
  return 1n << BigInt(partition % MASK_BITS)
}

export interface CommitMetadata {
  readonly streamTimeMs: number
  /** Up to release 0.4.0 it is absent, and equals the stream time. */
  readonly watermarkMs: number
  /** Of the partition that it is committed with. Up to release 0.5.0 it is absent. */
  readonly time?: PartitionTime | undefined
  /** The record that has raised the watermark, which may be in a topic upstream. */
  readonly advancedBy?: Advance | undefined
  /** The partitions that the task has written to, in any output but a repartition topic. Up to release 0.5.0 it is absent. */
  readonly written?: PartitionMask
  /** What the task has dropped since its first start. Up to release 0.4.0 it is absent. */
  readonly drops: readonly Drops[]
  /** The end of each changelog at this commit, by `changelogKey`. A restore must reach it. */
  readonly changelogs: Readonly<Record<string, number>>
}

/** The default of `offset.metadata.max.bytes`. */
const LENGTH_MAX = 4_096

export function changelogKey(topicId: string): string {
  return topicId.slice(0, 8)
}

/** It omits what has its default. */
export function encodeCommitMetadata({
  streamTimeMs,
  changelogs,
  watermarkMs,
  time,
  advancedBy,
  written = 0n,
  drops,
}: CommitMetadata): string {
  const metadata = {
    streamTimeMs,
    changelogs,
    ...(watermarkMs !== streamTimeMs && { watermarkMs }),
    time,
    advancedBy,
    ...(written !== 0n && { written: written.toString(16) }),
    ...(drops.length > 0 && { drops }),
  }
  const text = JSON.stringify(metadata)
  return text.length <= LENGTH_MAX ? text : JSON.stringify({ ...metadata, changelogs: {} })
}

/** Merges the metadata of a task's partitions, and ignores what another program wrote. `time` is the last partition's. */
export function decodeCommitMetadata(texts: readonly string[]): CommitMetadata {
  let streamTimeMs = -1
  let watermarkMs = -1
  let drops: readonly Drops[] = []
  let written = 0n
  let last: Pick<CommitMetadata, 'time' | 'advancedBy'> = {}
  const changelogs: Record<string, number> = {}
  for (const text of texts.filter((one) => one.startsWith('{"streamTimeMs":'))) {
    const metadata = JSON.parse(text) as Partial<Omit<CommitMetadata, 'written'>> &
      Pick<CommitMetadata, 'streamTimeMs' | 'changelogs'> & { readonly written?: string }
    streamTimeMs = Math.max(streamTimeMs, metadata.streamTimeMs)
    watermarkMs = Math.max(watermarkMs, metadata.watermarkMs ?? metadata.streamTimeMs)
    drops = metadata.drops ?? drops
    written |= BigInt(`0x${metadata.written ?? 0}`)
    last = metadata
    for (const [key, offset] of Object.entries(metadata.changelogs))
      changelogs[key] = Math.max(offset, changelogs[key] ?? 0)
  }
  return {
    streamTimeMs,
    watermarkMs,
    time: last.time,
    advancedBy: last.advancedBy,
    written,
    drops,
    changelogs,
  }
}

/** What all tasks of a group have dropped. */
export function committedDrops(offsets: readonly PartitionOffset[]): Drops[] {
  // Each of a task's partitions repeats its drops. The example's partition identifies the task.
  const byTask = new Map(
    offsets.flatMap(({ metadata }) =>
      decodeCommitMetadata([metadata ?? '']).drops.map(
        (drops) => [`${drops.reason} ${drops.topic} ${drops.partition}`, drops] as const,
      ),
    ),
  )
  return new DropLedger([...byTask.values()]).all
}

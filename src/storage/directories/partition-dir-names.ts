/**
 * Kafka's names for partition directories: `<topic>-<partition>`, with a suffix for a deleted log
 * (`-delete`), a future log (`-future`) or a log of no known topic (`-stray`).
 */

export const METADATA_TOPIC = '__cluster_metadata'
export const METADATA_LOG_NAME = `${METADATA_TOPIC}-0`

export type PartitionDirKind = 'live' | 'delete' | 'future' | 'stray'

export interface PartitionDirName {
  readonly topic: string
  readonly partition: number
  readonly kind: PartitionDirKind
}

export const DIR_NAME_LENGTH_MAX = 255
const LIVE = /^([a-zA-Z0-9._-]{1,249})-(\d{1,10})$/
const SUFFIXED = /^([a-zA-Z0-9._-]*)-(\d{1,10})\.[0-9a-f]{32}-(delete|future|stray)$/

export function partitionDirName(topic: string, partition: number): string {
  return `${topic}-${partition}`
}

/** `uniqueId` has 32 hex digits. The topic is shortened to fit the file system's name limit. */
export function suffixedDirName(
  topic: string,
  partition: number,
  kind: Exclude<PartitionDirKind, 'live'>,
  uniqueId: string,
): string {
  const suffix = `-${partition}.${uniqueId}-${kind}`
  return topic.slice(0, DIR_NAME_LENGTH_MAX - suffix.length) + suffix
}

/** Returns null if the name is not that of a partition directory. */
export function parsePartitionDirName(name: string): PartitionDirName | null {
  const suffixed = SUFFIXED.exec(name)
  const kind = suffixed?.[3]
  if (suffixed !== null && (kind === 'delete' || kind === 'future' || kind === 'stray')) {
    return { topic: suffixed[1] ?? '', partition: Number(suffixed[2]), kind }
  }
  const live = LIVE.exec(name)
  if (live === null) return null
  const partition = Number(live[2])
  if (partition > 0x7fffffff || String(partition) !== live[2]) return null
  return { topic: live[1] ?? '', partition, kind: 'live' }
}

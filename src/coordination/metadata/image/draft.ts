/**
 * The working copy of the image during one `apply` call, and the keys that the records touched.
 *
 * A draft must not escape from that call.
 */

import type { MetadataRecord } from '../record.ts'
import type { MetadataImage } from './image.ts'

export interface Draft {
  image: MetadataImage
  /** Records of the open transaction; null when none is open. */
  open: MetadataRecord[] | null
  /** Topic ids. */
  readonly topics: Set<string>
  /** Partition numbers by topic id. */
  readonly partitions: Map<string, Set<number>>
  readonly brokers: Set<number>
  /** Keys of `configResourceKey`. */
  readonly configs: Set<string>
  readonly features: Set<string>
  readonly quotas: Set<string>
}

export function draftOf(image: MetadataImage): Draft {
  return {
    image,
    open: image.openTransaction === null ? null : [...image.openTransaction],
    topics: new Set(),
    partitions: new Map(),
    brokers: new Set(),
    configs: new Set(),
    features: new Set(),
    quotas: new Set(),
  }
}

export function touchPartition(draft: Draft, topicId: string, partition: number): void {
  const touched = draft.partitions.get(topicId)
  if (touched === undefined) draft.partitions.set(topicId, new Set([partition]))
  else touched.add(partition)
}

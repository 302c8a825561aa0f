/** kafkajs's partitioners. They differ only in the hash of a key. */
import { partitionOfKey } from '../../client/internal.ts'
import { evictOldest } from '../../common/collections/evict-oldest.ts'
import { randomBelow } from '../node/environment.ts'
import type { ICustomPartitioner } from './types.ts'

type Key = string | Uint8Array

const POSITIONS_MAX = 10_000
const SEED = 0x9747b28c
const MULTIPLIER = 0x5bd1e995

/**
 * The hash of kafkajs 1, which existing topics depend on. It departs from murmur2 in two ways:
 *
 * 1. It multiplies doubles, so a product beyond 2^53 loses its low bits. `Math.imul` would move keys.
 * 2. It mixes an incomplete last word twice: padded with zeros, and then as the tail.
 */
function legacyPartitionOfKey(key: Key, partitionCount: number): number {
  const bytes = typeof key === 'string' ? Buffer.from(key) : key
  let hash = SEED ^ bytes.length
  let word = 0
  for (let start = 0; start < bytes.length; start += 4) {
    word = 0
    for (let at = Math.min(start + 4, bytes.length) - 1; at >= start; at--)
      word = (word << 8) | (bytes[at] as number)
    const product = word * MULTIPLIER
    hash = (hash * MULTIPLIER) ^ ((product ^ (product >>> 24)) * MULTIPLIER)
  }
  if (bytes.length % 4 !== 0) hash = (hash ^ word) * MULTIPLIER
  hash = (hash ^ (hash >>> 13)) * MULTIPLIER
  return ((hash ^ (hash >>> 15)) & 0x7fffffff) % partitionCount
}

function partitionerWith(place: (key: Key, partitionCount: number) => number): ICustomPartitioner {
  return () => {
    const positions = new Map<string, number>()
    return ({ topic, partitionMetadata, message: { partition, key } }) => {
      const count = partitionMetadata.length
      if (partition !== undefined && partition !== null) return partition
      if (key !== undefined && key !== null) return place(ArrayBuffer.isView(key) ? key : String(key), count)

      // The random start spreads the records of short-lived producers.
      const last = positions.get(topic) ?? randomBelow(count)
      if (!positions.has(topic)) evictOldest(positions, POSITIONS_MAX - 1)
      for (let step = 1; step <= count; step++) {
        const position = (last + step) % count
        const candidate = partitionMetadata[position]
        if (candidate === undefined || candidate.leader < 0) continue
        positions.set(topic, position)
        return candidate.partitionId
      }

      // No partition has a leader.
      positions.set(topic, last + 1)
      return (last + 1) % count
    }
  }
}

const DefaultPartitioner: ICustomPartitioner = partitionerWith(partitionOfKey)

export const Partitioners: {
  /** Puts a key where Java's producer puts it. Records without a key rotate over the partitions that have a leader. */
  DefaultPartitioner: ICustomPartitioner
  /** The default of kafkajs 1. */
  LegacyPartitioner: ICustomPartitioner
  /** The former name of `DefaultPartitioner`. */
  JavaCompatiblePartitioner: ICustomPartitioner
} = {
  DefaultPartitioner,
  LegacyPartitioner: partitionerWith(legacyPartitionOfKey),
  JavaCompatiblePartitioner: DefaultPartitioner,
}

/** Maps a record key to a partition with murmur2, as the Java client and kafkajs do. */
import type { Bytes } from './records.ts'

export interface PartitionerInput {
  readonly topic: string
  /** After serialization. */
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly partitionCount: number
}

/** Returns a partition, or undefined to leave the choice to the default partitioner. */
export type Partitioner = (record: PartitionerInput) => number | undefined

const SEED = 0x9747b28c
const MULTIPLIER = 0x5bd1e995
const SHIFT = 24

/** Holds a short ASCII key while it is hashed, which saves a Buffer per record. */
const scratch = new Uint8Array(128)

/** murmur2 of Kafka's Java client, as a signed 32-bit number. */
export function murmur2(bytes: Uint8Array, length = bytes.length): number {
  let hash = SEED ^ length
  const rest = length & ~3
  for (let at = 0; at < rest; at += 4) {
    let word =
      (bytes[at] as number) |
      ((bytes[at + 1] as number) << 8) |
      ((bytes[at + 2] as number) << 16) |
      ((bytes[at + 3] as number) << 24)
    word = Math.imul(word, MULTIPLIER)
    word ^= word >>> SHIFT
    word = Math.imul(word, MULTIPLIER)
    hash = Math.imul(hash, MULTIPLIER) ^ word
  }
  const left = length & 3
  if (left === 3) hash ^= (bytes[rest + 2] as number) << 16
  if (left >= 2) hash ^= (bytes[rest + 1] as number) << 8
  if (left >= 1) hash = Math.imul(hash ^ (bytes[rest] as number), MULTIPLIER)
  hash ^= hash >>> 13
  hash = Math.imul(hash, MULTIPLIER)
  return hash ^ (hash >>> 15)
}

function hashText(text: string): number {
  if (text.length > scratch.length) return murmur2(Buffer.from(text))
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code > 0x7f) return murmur2(Buffer.from(text))
    scratch[at] = code
  }
  return murmur2(scratch, text.length)
}

/** The partition that the default partitioner, and Java's, chooses for a key. */
export function partitionOfKey(key: Bytes, partitionCount: number): number {
  return ((typeof key === 'string' ? hashText(key) : murmur2(key)) & 0x7fffffff) % partitionCount
}

/** Spreads records without a key over the partitions one by one, from partition 0. Keys are hashed as usual. */
export function roundRobinPartitioner(): Partitioner {
  let next = 0
  return ({ key, partitionCount }) => (key === null ? next++ % partitionCount : undefined)
}

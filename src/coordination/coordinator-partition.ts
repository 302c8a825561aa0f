/**
 * Maps a key to a partition of a coordinator's topic. Uses Java's string hash, to agree with Kafka's brokers
 * and tools.
 */
const INT32_MIN = -2_147_483_648

/** Java's `String.hashCode`: an int32 over UTF-16 code units. */
export function javaHashCode(text: string): number {
  let hash = 0
  for (let index = 0; index < text.length; index++) hash = (31 * hash + text.charCodeAt(index)) | 0
  return hash
}

/** `key` is a group id, a transactional id or a share partition key. */
export function coordinatorPartition(key: string, partitions: number): number {
  const hash = javaHashCode(key)
  return (hash === INT32_MIN ? 0 : Math.abs(hash)) % partitions
}

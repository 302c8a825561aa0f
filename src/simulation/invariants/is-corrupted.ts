/** Whether a fault had destroyed part of the replica by `atMs`. */
import type { History, ReplicaObservation } from '../history.ts'

export function isCorrupted(
  { corruptions }: History,
  { topic, partition, node }: Pick<ReplicaObservation, 'topic' | 'partition' | 'node'>,
  atMs: number,
): boolean {
  return corruptions.some(
    (corruption) =>
      corruption.topicPartition === `${topic}-${partition}` &&
      corruption.node === node &&
      corruption.atMs <= atMs,
  )
}

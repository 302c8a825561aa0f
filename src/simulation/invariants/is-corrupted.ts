/** Whether a fault had removed part of the replica by `atMs`. Altered bytes do not count, since their repair removes nothing. */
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

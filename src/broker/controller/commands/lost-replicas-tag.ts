/**
 * A Sluice-specific tagged field in AlterPartition: the followers that have lost committed records.
 *
 * A replica that leaves the ISR normally stays eligible for election (KIP-966). The leader lists the replicas
 * whose logs end below the high watermark, so that the controller does not elect them.
 */
import type { UnknownTaggedField } from '../../../protocol/schema/field.ts'

const TAG = 10_001
const ID_BYTES = 4

/** Returns undefined for an empty list. */
export function writeLostReplicas(brokerIds: readonly number[]): readonly UnknownTaggedField[] | undefined {
  if (brokerIds.length === 0) return undefined
  const data = Buffer.alloc(brokerIds.length * ID_BYTES)
  for (const [index, id] of brokerIds.entries()) data.writeInt32BE(id, index * ID_BYTES)
  return [{ tag: TAG, data }]
}

export function readLostReplicas(fields: readonly UnknownTaggedField[] | undefined): readonly number[] {
  const data = fields?.find(({ tag }) => tag === TAG)?.data ?? Buffer.alloc(0)
  const ids: number[] = []
  for (let at = 0; at + ID_BYTES <= data.length; at += ID_BYTES) ids.push(data.readInt32BE(at))
  return ids
}

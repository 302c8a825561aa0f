/** Sluice-specific tagged fields of admin requests and responses. */
import { PRIVATE_TAGS } from '../private-tags.ts'
import type { UnknownTaggedField } from '../schema/field.ts'

/** Of a broker in the DescribeCluster response: its `broker.host.id`. */
const HOST_TAG = PRIVATE_TAGS.describeClusterBroker.hostId

export function writeHostId(hostId: string): readonly UnknownTaggedField[] {
  return [{ tag: HOST_TAG, data: Buffer.from(hostId) }]
}

export function readHostId(fields: readonly UnknownTaggedField[] | undefined): string | null {
  return fields?.find(({ tag }) => tag === HOST_TAG)?.data.toString() ?? null
}

/**
 * Of AlterPartitionReassignments: the bytes per second at which the request's reassignments copy. The response repeats it if
 * every broker obeys it.
 */
const THROTTLE_TAG = PRIVATE_TAGS.alterPartitionReassignments.throttle
const SIZE_BYTES = 8

export function writeThrottle(bytesPerSecond: number): UnknownTaggedField {
  const data = Buffer.alloc(SIZE_BYTES)
  data.writeBigInt64BE(BigInt(bytesPerSecond))
  return { tag: THROTTLE_TAG, data }
}

/** At least 1, like Kafka's rates. Null if the field is absent or malformed. */
export function readThrottle(fields: readonly UnknownTaggedField[] | undefined): number | null {
  const data = fields?.find(({ tag }) => tag === THROTTLE_TAG)?.data
  if (data?.length !== SIZE_BYTES) return null
  return Math.min(Math.max(1, Number(data.readBigInt64BE())), Number.MAX_SAFE_INTEGER)
}

/** A Sluice-specific tagged field of a broker in the DescribeCluster response: its `broker.host.id`. */
import type { UnknownTaggedField } from '../schema/field.ts'

const TAG = 10_001

export function writeHostId(hostId: string): readonly UnknownTaggedField[] {
  return [{ tag: TAG, data: Buffer.from(hostId) }]
}

export function readHostId(fields: readonly UnknownTaggedField[] | undefined): string | null {
  return fields?.find(({ tag }) => tag === TAG)?.data.toString() ?? null
}

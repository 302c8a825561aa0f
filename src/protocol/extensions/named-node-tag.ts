/**
 * A Sluice-specific tagged field of a connection's first ApiVersions request: the node that the client wants to reach, or -1 for any.
 * At a shared address, the response echoes it, and the client sees the true brokers and leaders. Other listeners ignore the field.
 */
import type { UnknownTaggedField } from '../schema/field.ts'

const TAG = 10_001
const INT32_BYTES = 4

export function writeNamedNode(nodeId: number): readonly UnknownTaggedField[] {
  const data = Buffer.alloc(INT32_BYTES)
  data.writeInt32BE(nodeId)
  return [{ tag: TAG, data }]
}

export function readNamedNode(fields: readonly UnknownTaggedField[] | undefined): number | null {
  const data = fields?.find(({ tag }) => tag === TAG)?.data
  return data?.length === INT32_BYTES ? data.readInt32BE() : null
}

/** Sluice-specific tagged fields of a connection's first ApiVersions exchange. Both are lists of int32. */
import { PRIVATE_TAGS } from '../private-tags.ts'
import type { UnknownTaggedField } from '../schema/field.ts'

type Tags = readonly UnknownTaggedField[]

const TAGS = PRIVATE_TAGS.apiVersions
const INT32_BYTES = 4

function write(tag: number, values: readonly number[]): Tags {
  const data = Buffer.alloc(values.length * INT32_BYTES)
  for (const [index, value] of values.entries()) data.writeInt32BE(value, index * INT32_BYTES)
  return [{ tag, data }]
}

function read(wanted: number, fields: Tags = []): number[] {
  const data = fields.find(({ tag }) => tag === wanted)?.data ?? Buffer.alloc(0)
  const length = Math.floor(data.length / INT32_BYTES)
  return Array.from({ length }, (_, index) => data.readInt32BE(index * INT32_BYTES))
}

/**
 * The node that the client wants to reach, or -1 for any. At a shared address, the response echoes it, and the client sees the true
 * brokers and leaders. Other listeners ignore it.
 */
export function writeNamedNode(nodeId: number): Tags {
  return write(TAGS.namedNode, [nodeId])
}

export function readNamedNode(fields: Tags | undefined): number | null {
  return read(TAGS.namedNode, fields)[0] ?? null
}

/**
 * In the response of a cluster that offers shared addresses: hashes of some brokers' incarnation ids. Two nodes belong to one cluster
 * if their lists overlap. The cluster id cannot tell, because two clusters with the same voters' addresses derive the same one.
 */
export function writeIncarnations(hashes: readonly number[]): Tags {
  return write(TAGS.incarnations, hashes)
}

export function readIncarnations(fields: Tags | undefined): number[] {
  return read(TAGS.incarnations, fields)
}

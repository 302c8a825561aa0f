/** Compares two normalized responses. The order of list entries and the wording of error messages do not count. */
import { isStruct, type Struct } from './wire.ts'

export interface Mismatch {
  /** Such as `topics.partitions.errorCode`; empty if one broker sent no response. */
  readonly path: string
  readonly sluice: unknown
  readonly peer: unknown
}

/** Fields that identify an entry of a list. */
const KEYS = [
  'name',
  'topic',
  'topicName',
  'topicId',
  'groupId',
  'resourceName',
  'resourceType',
  'feature',
  'transactionalId',
  'producerId',
  'memberId',
  'groupInstanceId',
  'key',
  'index',
  'partition',
  'partitionIndex',
  'partitionId',
]

export function compare(sluice: unknown, peer: unknown, path = ''): Mismatch[] {
  if (isStruct(sluice) && isStruct(peer)) return compareStructs(sluice, peer, path)
  if (Array.isArray(sluice) && Array.isArray(peer) && sluice.length === peer.length) {
    const peerEntries = sorted(peer)
    return sorted(sluice).flatMap((entry, index) => compare(entry, peerEntries[index], path))
  }
  return sluice === peer ? [] : [{ path, sluice, peer }]
}

function compareStructs(sluice: Struct, peer: Struct, path: string): Mismatch[] {
  // Next to an error code, the other fields are filler.
  const hasError = [sluice, peer].some(({ errorCode = 'NONE' }) => errorCode !== 'NONE')
  const fields = hasError
    ? ['errorCode']
    : Object.keys({ ...sluice, ...peer }).filter((name) => name !== 'errorMessage')
  return fields.flatMap((name) => compare(sluice[name], peer[name], path === '' ? name : `${path}.${name}`))
}

/** Stable, so entries without a key, such as record batches, keep their order. */
function sorted(entries: readonly unknown[]): unknown[] {
  const keyOf = (entry: unknown): string => (isStruct(entry) ? KEYS.map((name) => entry[name]).join('/') : '')
  return entries.toSorted((left, right) => keyOf(left).localeCompare(keyOf(right)))
}

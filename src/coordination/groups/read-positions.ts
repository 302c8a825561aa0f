/**
 * Infers from fetches how far a member has read a partition in which its group has no commit.
 *
 * A fetch names no group. A broker reports the reads of every connection with the member's principal, client id and host, and a
 * consumer of another group may have the same. A conclusion must hold for each read that may be the member's own.
 */
import type { PartitionRead } from '../../protocol/extensions/groups/read-positions.ts'
import type { StartPolicy } from './state.ts'

function lowestOf(offsets: readonly bigint[]): bigint {
  return offsets.reduce((a, b) => (b < a ? b : a))
}

function highestOf(offsets: readonly bigint[]): bigint {
  return offsets.reduce((a, b) => (b > a ? b : a))
}

/**
 * The reads that may be the member's present one. It requested the partition's offset `sinceMs` ago, and `groupCount` groups, including
 * its own, have given the partition to such a client.
 *
 * With fewer reads than groups, the member's own may be missing: it has paused the partition, or its handler hangs and the node that
 * served it has crashed. The others would then take it past records that it has not handled, so none counts.
 */
export function candidateReads(
  reads: readonly PartitionRead[],
  sinceMs: number,
  groupCount: number,
): readonly PartitionRead[] {
  const recent = reads.filter(({ ageMs }) => ageMs <= sinceMs)
  if (recent.length === 0) return []

  // Clients with one id fetch a partition from one node, so the reads at another node are from before a move.
  const newest = recent.reduce((a, b) => (b.ageMs < a.ageMs ? b : a))
  const atNode = recent.filter(({ nodeId }) => nodeId === newest.nodeId)
  const open = atNode.filter(({ isOpen }) => isOpen)
  return [open, atNode, recent, reads].find(({ length }) => length >= groupCount) ?? []
}

/**
 * Where the member began, if it has looked that up since it requested the group's offset. The lookup alone shows no reset policy,
 * because applications query the end too. So a broker reports only one that the connection's next fetch has used.
 */
export function shownStart(
  candidates: readonly PartitionRead[],
  sinceMs: number,
): { readonly policy: StartPolicy; readonly offset: bigint } | null {
  const started = candidates.filter(({ lookupAgeMs }) => lookupAgeMs >= 0 && lookupAgeMs <= sinceMs)
  if (started.length === 0) return null
  const ends = started.map(({ lookedUpEnd }) => lookedUpEnd)
  return ends.includes(-1n) ? { policy: 'unknown', offset: -1n } : { policy: 'end', offset: highestOf(ends) }
}

/** The offset before which the member has handled every record. Null unless its fetches prove that. */
export function provenOffset(candidates: readonly PartitionRead[]): bigint | null {
  if (candidates.length === 0 || candidates.some(({ isOnDemand }) => !isOnDemand)) return null
  return lowestOf(candidates.map(({ offset }) => offset))
}

interface GroupFacts {
  readonly startOffset: bigint
  /** In any partition. */
  readonly hasCommits: boolean
  /** The member is giving the partition up, so it will not fetch again to show how far it has got. */
  readonly isStopping: boolean
}

/**
 * The group's next start offset.
 *
 * A group that commits must lose nothing, so it moves only as far as is proven. So does one whose member may still be at the start, as
 * a new member is that has yet to commit. Any other member reads without commits. On Kafka it would continue at the end, so it must
 * get nothing twice: it moves as far as the member may have read.
 */
export function nextStartOffset(
  candidates: readonly PartitionRead[],
  { startOffset, hasCommits, isStopping }: GroupFacts,
): bigint {
  // A read before the start is that of a consumer that starts at the beginning.
  const reads = candidates.filter(({ offset }) => offset >= startOffset)
  if (hasCommits) return provenOffset(reads) ?? startOffset
  if (reads.length === 0 || reads.some(({ offset }) => offset === startOffset)) return startOffset
  return highestOf(
    reads.map(({ offset, handlingUntil }) => (isStopping && handlingUntil > offset ? handlingUntil : offset)),
  )
}

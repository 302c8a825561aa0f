/**
 * Keeps a restored or recovered history from taking writes beside the one that it replaces.
 *
 * 1. The operator restores node 1 of three, while nodes 2 and 3 still run the old cluster.
 * 2. Node 1 is the only voter of its new history, and elects itself. Both clusters would now take writes.
 *
 * A node belongs to one history at a time, so only one history can have two of the three configured voters. A restore or recovery
 * therefore sets a mark, and a marked history takes writes only with that majority. The controller removes the mark when all
 * voters have joined. Earlier releases set no mark, and ignore it.
 */

import { configsOf, type MetadataImage } from './image/image.ts'
import { restoreResource } from './private-resources.ts'
import type { MetadataRecord } from './record.ts'

const RESOURCE = restoreResource.awaitedVoters
const MARK = 'awaited'

export interface VoterCounts {
  readonly joined: number
  readonly configured: number
}

export function awaitedVotersRecord(isMarked: boolean): MetadataRecord {
  return {
    type: 'ConfigRecord',
    value: {
      resourceType: RESOURCE.type,
      resourceName: RESOURCE.name,
      name: MARK,
      value: isMarked ? 'true' : null,
    },
  }
}

export function hasAwaitedVotersMark(image: MetadataImage): boolean {
  return configsOf(image, RESOURCE).has(MARK)
}

export function hasJoinedMajority({ joined, configured }: VoterCounts): boolean {
  return 2 * joined > configured
}

/** A node that runs alone keeps the mark. It may have been started only for a look at the data, and get its usual config next. */
export function mayRemoveMark({ joined, configured }: VoterCounts): boolean {
  return configured > 1 && joined >= configured
}

/** For the health report of a marked history. `absentIds` are the configured voters that are known by id and have not joined. */
export function awaitedVotersProblem(
  counts: VoterCounts,
  absentIds: readonly number[],
  isWaiting: boolean,
): string | null {
  const { joined, configured } = counts
  if (joined >= configured) return null
  if (isWaiting && hasJoinedMajority(counts))
    return 'The cluster takes no writes while a voter runs with records of another history.'

  const state = `${joined} of ${configured} configured voters ${joined === 1 ? 'has' : 'have'} joined since the restore or recovery`
  const start = `Start the others${absentIds.length === 0 ? '' : ` (${absentIds.join(', ')})`} with their usual options`
  return hasJoinedMajority(counts)
    ? `Only ${state}. ${start}, or remove them from --quorum on every node.`
    : `The cluster takes no writes, because only ${state}. ${start}. To go on without them, remove them from --quorum and restart the nodes that have joined.`
}

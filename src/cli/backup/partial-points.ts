/** How the commands describe a point that has only older copies of some partitions. */

import type { RestorePointListing } from '../../client/internal.ts'
import { partitionName } from '../../common/partitions.ts'
import { countOf } from '../output.ts'

const NAMED_PARTITIONS_MAX = 20

export interface StalePartition {
  readonly topic: string
  readonly partition: number
  readonly endOffset: number
  readonly asOfMs: number
}

/** Null if the time is not known. */
export function copyTime(asOfMs: number): string | null {
  return asOfMs > 0 ? new Date(asOfMs).toISOString() : null
}

function ageText(asOfMs: number): string {
  const time = copyTime(asOfMs)
  return time === null ? 'incomplete or missing' : `from ${time}`
}

/** Empty for a complete point. */
export function stalenessText({ staleCount, staleAsOfMs }: RestorePointListing): string {
  return staleCount === 0 ? '' : `${countOf(staleCount, 'partition')}, ${ageText(staleAsOfMs)}`
}

export function partialPointWarning({ staleCount, staleAsOfMs }: RestorePointListing): string {
  return `The point is partial: it lacks the newest records of ${countOf(staleCount, 'offline or unreadable partition')}. The oldest copy is ${ageText(staleAsOfMs)}.`
}

function consequenceOf({ topic, partition, endOffset, asOfMs }: StalePartition): string {
  const name = partitionName({ topic, partition })
  if (topic === '__transaction_state')
    return `${name} was offline, so a commit may have reached only some of its partitions.`

  const age = `The copy of ${name} is ${ageText(asOfMs)}`
  return topic === '__consumer_offsets' || topic === '__share_group_state'
    ? `${age}. Its groups read records again, and a group without a saved position starts by its reset policy, which may skip records.`
    : `${age}. Records from offset ${endOffset} on are lost, and groups that had read them continue at that offset.`
}

export function restoreWarnings(stale: readonly StalePartition[]): string[] {
  if (stale.length === 0) return []
  const unnamedCount = stale.length - NAMED_PARTITIONS_MAX
  return [
    ...stale.slice(0, NAMED_PARTITIONS_MAX).map(consequenceOf),
    ...(unnamedCount > 0 ? [`--json lists ${countOf(unnamedCount, 'more stale partition')}.`] : []),
    'The point is partial. Transactions that involved these partitions may not be whole. Source connectors, mirrors and stream processors do not write the lost records again unless you set their offsets back. For a consistent cluster, pass --point with a point that `sluice backup list` does not show as stale.',
  ]
}

/** The impairments that concern single partitions of a broker, and need the operator. They move no leader. */
import {
  KEPT_RECORDS_REMEDY,
  LEADER_WAIT_REMEDY,
  type PartitionWait,
  waitText,
} from '../../common/reports/leader-wait.ts'
import type { ImpairedPartition, Impairment } from './impairments.ts'
import { healthLimits } from './limits.ts'

function listed(all: readonly ImpairedPartition[]): ImpairedPartition[] {
  return all
    .slice(0, healthLimits.reportedPartitionsMax)
    .map(({ topic, partition }) => ({ topic, partition }))
}

/** A message ends without a period, and names no topic, because clients without rights on it may see it. */
function messageOf(problem: string, remedy: string): string {
  return `${problem}. ${remedy.slice(0, -1)}`
}

/** If only some waits end by themselves, the message describes the others. */
export function leaderWaitImpairment(waits: readonly PartitionWait[]): Impairment[] {
  if (waits.length === 0) return []
  const isLimited = waits.every((wait) => wait.isLimited)
  const described = waits.filter((wait) => wait.isLimited === isLimited)
  const awaited = [...new Set(described.flatMap((wait) => wait.awaited))].sort((a, b) => a - b)
  const wait = { awaited, isLimited, hasLoss: described.some(({ hasLoss }) => hasLoss) }
  const count = waits.length === 1 ? '1 partition serves' : `${waits.length} partitions serve`
  const problem = `${count} no reads or writes while this node ${waitText(wait)}`
  const message = isLimited ? problem : messageOf(problem, LEADER_WAIT_REMEDY)
  return [{ cause: 'leader-waiting', message, directoryIds: [], partitions: listed(waits) }]
}

export function keptRecordsImpairment(kept: readonly ImpairedPartition[]): Impairment[] {
  if (kept.length === 0) return []
  const count = kept.length === 1 ? '1 stray directory' : `${kept.length} stray directories`
  const problem = `it keeps committed records that the leaders have lost, in ${count}, which \`sluice explain\` names`
  const message = messageOf(problem, KEPT_RECORDS_REMEDY)
  return [{ cause: 'records-kept-aside', message, directoryIds: [], partitions: listed(kept) }]
}

export function differenceImpairment(differing: readonly ImpairedPartition[]): Impairment[] {
  if (differing.length === 0) return []
  const count =
    differing.length === 1 ? '1 of its replicas differs' : `${differing.length} of its replicas differ`
  const message = messageOf(
    `${count} from the leader's`,
    'Its log names the partition. `sluice partition verify` shows which replica to replace.',
  )
  return [{ cause: 'replicas-differ', message, directoryIds: [], partitions: listed(differing) }]
}

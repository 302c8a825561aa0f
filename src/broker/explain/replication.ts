/** Why a partition's replicas are outside the ISR, impaired or waiting, and what that means for clients. */

import { offsetsText } from '../../common/reports/corruption.ts'
import { type PartitionWait, waitText } from '../../common/reports/leader-wait.ts'
import { type Impairments, replicaImpairment } from '../../coordination/health/impairments.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { durationText } from '../../protocol/durations.ts'
import type { ReplicationCause } from '../../protocol/extensions/explain.ts'
import { limits } from '../../runtime/limits.ts'
import type { KeptRecords } from '../../storage/directories/stray-logs.ts'
import type { Partition } from '../partitions/partition.ts'
import type { ReplicationThrottle } from '../partitions/replication-throttle.ts'

interface Finding {
  readonly cause: ReplicationCause
  readonly message: string
}

export interface ReplicationFacts {
  readonly image: MetadataImage
  readonly impairments: Impairments
  readonly throttle: Pick<ReplicationThrottle, 'limits'>
  readonly monotonicMs: number
}

/** The corruption that keeps a follower from catching up, or null. */
function corruptionObstacle(
  { topic, index, log, leader }: Partition,
  replica: number,
  { impairments }: ReplicationFacts,
): string | null {
  const own = (impairments.get(replica) ?? [])
    .flatMap(({ corruptions = [] }) => corruptions)
    .find((one) => one.isUnusable && one.topic === topic && one.partition === index)
  if (own !== undefined) return `its log is corrupt at ${offsetsText(own)}`

  const endOffset = leader?.progressOf(replica)?.endOffset ?? null
  const ahead = log.integrity.corruptRanges.find(({ toOffset }) => (endOffset ?? 0) < toOffset)
  if (ahead === undefined) return null
  // A fetch that fails leaves the follower's position unknown.
  return `it ${endOffset === null ? 'may need' : 'needs'} ${offsetsText(ahead)}, where the leader's log is corrupt`
}

function explainReplica(partition: Partition, replica: number, facts: ReplicationFacts): Finding {
  const finding = (cause: ReplicationCause, text: string): Finding => ({
    cause,
    message: `Replica ${replica} is not in the ISR: ${text}`,
  })
  const broker = facts.image.brokers.get(replica)
  const impairment = replicaImpairment(facts.impairments, partition.assigned, replica)
  if (impairment !== undefined) return finding(impairment.cause, impairment.message)
  if (broker?.inControlledShutdown) return finding('broker-shutdown', 'its broker was shut down')
  if (broker?.fenced !== false) return finding('broker-fenced', 'its broker is fenced')
  const progress = partition.leader?.progressOf(replica)
  const obstacle = corruptionObstacle(partition, replica, facts)
  if (obstacle !== null) return finding('replication-corrupt', obstacle)
  if (progress === undefined || progress.endOffset === null)
    return finding('follower-silent', 'it has not fetched from this leader')
  const behind = `${partition.log.logEndOffset - progress.endOffset} record(s) behind`
  if (facts.throttle.limits(partition, replica))
    return finding('follower-throttled', `it is ${behind}, and a replication throttle limits it`)
  if (partition.assigned.addingReplicas?.includes(replica))
    return finding('reassignment', `a reassignment is adding it, and it is ${behind}`)
  const silenceMs = facts.monotonicMs - progress.lastFetchMs
  return silenceMs > limits.followerContactMs
    ? finding('follower-silent', `its last fetch was ${durationText(silenceMs)} ago`)
    : finding('follower-lagging', `it is fetching, but is ${behind}`)
}

function explainMember(
  { assigned }: Partition,
  replica: number,
  { impairments }: ReplicationFacts,
): Finding[] {
  const impairment = replicaImpairment(impairments, assigned, replica)
  if (impairment === undefined) return []
  const message = `Replica ${replica} holds up writes, and no healthy replica can take its place in the ISR: ${impairment.message}`
  return [{ cause: impairment.cause, message }]
}

/** What only the broker of a replica knows, whether or not it leads. */
export function explainReplicas(
  nodeId: number,
  waits: readonly PartitionWait[],
  kept: readonly KeptRecords[],
): (Finding & { readonly topic: string; readonly partition: number })[] {
  return [
    ...waits.map(({ topic, partition, ...wait }) => ({
      topic,
      partition,
      cause: 'leader-waiting' as const,
      message: `Reads and writes fail: broker ${nodeId} is elected, but ${waitText(wait)}`,
    })),
    ...kept.map(({ topic, partition, path }) => ({
      topic,
      partition,
      cause: 'records-kept-aside' as const,
      message: `Broker ${nodeId} keeps committed records that the leader has lost, in ${path}`,
    })),
  ]
}

/** For the partition's leader. */
export function explainReplication(partition: Partition, facts: ReplicationFacts): Finding[] {
  const { replicas, isr } = partition.assigned
  const findings = [
    ...isr.flatMap((replica) => explainMember(partition, replica, facts)),
    ...replicas
      .filter((replica) => !isr.includes(replica))
      .map((replica) => explainReplica(partition, replica, facts)),
  ]
  const spare = partition.leader?.isrSurplus ?? 0
  if (spare >= 0) return findings
  const shortfall =
    partition.leader?.isrHostCount === isr.length
      ? `The ISR has ${isr.length} of the ${isr.length - spare} replicas that min.insync.replicas requires. `
      : 'The ISR is below min.insync.replicas, because replicas on one host count once. '
  const message =
    shortfall +
    `Writes with acks=all fail, and consumers cannot read past offset ${partition.log.highWatermark}`
  return [{ cause: 'under-min-isr', message }, ...findings]
}

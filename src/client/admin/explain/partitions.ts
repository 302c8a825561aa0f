/** Explains partitions: their ISR, what holds back `read_committed`, and what retention waits for. */

import { partitionName } from '../../../common/partitions.ts'
import { corruptionRemedy, corruptionText } from '../../../common/reports/corruption.ts'
import { durationText } from '../../../protocol/durations.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { ExplainResponse } from '../../../protocol/extensions/explain.ts'
import { brokerError } from '../../client-error.ts'
import type { Cluster } from '../../cluster.ts'
import type { TopicPartition } from '../../types.ts'
import { type BrokerFacts, collectFacts, type LeaderFacts } from './broker-facts.ts'
import { type Cause, type Explanation, type Finding, findingOf } from './explanation.ts'

type BrokerCorruption = ExplainResponse['corruptions'][number]

const STOP_CAUSES = ['broker-fenced', 'broker-shutdown']

export function corruptionsOf({ responses }: BrokerFacts, id: TopicPartition): BrokerCorruption[] {
  return responses.flatMap(({ corruptions }) =>
    corruptions.filter(({ topic, partition }) => topic === id.topic && partition === id.partition),
  )
}

export function corruptionFinding(corruption: BrokerCorruption): Finding {
  const finding = findingOf(corruption, 'log-corrupt', corruptionText(corruption.brokerId, corruption))
  return { ...finding, remedy: corruptionRemedy(corruption) }
}

function replicaFindings({ responses }: BrokerFacts, id: TopicPartition): Finding[] {
  return responses
    .flatMap((response) => response.replicaFindings)
    .filter(({ topic, partition }) => topic === id.topic && partition === id.partition)
    .map(({ cause, message }) => findingOf(id, cause, message))
}

export function offlineFindings(facts: BrokerFacts, id: TopicPartition): Finding[] {
  const findings = [...corruptionsOf(facts, id).map(corruptionFinding), ...replicaFindings(facts, id)]
  const hasLeader = facts.unreachablePartitions.has(partitionName(id))
  if (hasLeader || findings.some(({ cause }) => cause === 'leader-waiting')) return findings
  return [...findings, findingOf(id, 'partition-offline', 'No broker that responded leads the partition')]
}

function describeTransaction(facts: BrokerFacts, leader: LeaderFacts): readonly [Cause, string] {
  const known = facts.responses
    .flatMap(({ transactions }) => transactions)
    .find(
      ({ producerId, partitions }) =>
        producerId === leader.openProducerId &&
        partitions.some((id) => partitionName(id) === partitionName(leader)),
    )
  const producer = `producer ${leader.openProducerId}`
  if (known === undefined) {
    const idle = `${producer}, which last wrote ${durationText(Number(leader.openProducerIdleMs))} ago`
    const isCertain =
      facts.missingBrokers.length === 0 && facts.responses.every((one) => one.hasAllTransactions)
    return isCertain
      ? ['transaction-hanging', `a transaction of ${idle}. No coordinator will end it`]
      : ['transaction-unknown', `a transaction of ${idle}. Its coordinator is unavailable`]
  }
  const name =
    known.transactionalId === null
      ? `a transaction of ${producer}`
      : `transaction ${JSON.stringify(known.transactionalId)}`
  if (known.isEnding) return ['transaction-ending', `${name}, which is ending`]
  const age = `${durationText(Number(known.ageMs))}, with a timeout of ${durationText(known.timeoutMs)}`
  return ['transaction-open', `${name}, which has been open for ${age}`]
}

export function transactionFindings(facts: BrokerFacts, leader: LeaderFacts): Finding[] {
  if (leader.openProducerId < 0n) return []
  const [cause, text] = describeTransaction(facts, leader)
  const { lastStableOffset, highWatermark } = leader
  const stop = `read_committed consumers stop at offset ${lastStableOffset} of ${highWatermark}`
  const finding = findingOf(leader, cause, `${stop}, because of ${text}`)
  const flags = `-t ${leader.topic} -p ${leader.partition} --start-offset ${lastStableOffset}`
  return [{ ...finding, remedy: finding.remedy?.replace(/-t TOPIC .* OFFSET/, flags) ?? null }]
}

/**
 * A transaction may end between the response of a leader and that of its coordinator. It hangs only if a second round
 * finds it open at the same offset.
 */
export async function confirmedFacts(
  cluster: Cluster,
  groupId: string | null,
  partitions: readonly TopicPartition[],
): Promise<BrokerFacts> {
  const first = await collectFacts(cluster, groupId, partitions)
  const seemsToHang = (facts: BrokerFacts, leader: LeaderFacts): boolean =>
    transactionFindings(facts, leader)[0]?.cause === 'transaction-hanging'
  if (![...first.leaders.values()].some((leader) => seemsToHang(first, leader))) return first
  const second = await collectFacts(cluster, groupId, partitions)
  const leaders = [...second.leaders].map(([name, leader]) => {
    const hasAdvanced = first.leaders.get(name)?.lastStableOffset !== leader.lastStableOffset
    return [
      name,
      hasAdvanced && seemsToHang(second, leader) ? { ...leader, openProducerId: -1n } : leader,
    ] as const
  })
  return { ...second, leaders: new Map(leaders) }
}

/** Explains one partition, or all partitions of the topic. */
export async function explainTopic(
  cluster: Cluster,
  topic: string,
  partition?: number,
): Promise<Explanation> {
  const { partitions } = await cluster.topic(topic)
  const ids = partitions
    .map(({ partitionIndex }) => ({ topic, partition: partitionIndex }))
    .filter((id) => partition === undefined || id.partition === partition)
    .sort((a, b) => a.partition - b.partition)
  if (ids.length === 0) throw brokerError(errorCode.UNKNOWN_TOPIC_OR_PARTITION, `${topic}-${partition}`)
  const facts = await confirmedFacts(cluster, null, ids)
  const findings = ids.flatMap((id) => {
    const leader = facts.leaders.get(partitionName(id))
    if (leader === undefined) return offlineFindings(facts, id)
    const corrupt = corruptionsOf(facts, id).map(corruptionFinding)
    // Every partition has a finding about retention, whose remedy would mislead here.
    const isRelevant = (cause: string): boolean =>
      corrupt.length === 0 || !cause.startsWith('retention-') || cause === 'retention-corrupt'
    const reported = leader.findings
      .filter(({ cause }) => isRelevant(cause))
      .map(({ cause, message }) => findingOf(id, cause, message))
    return [...corrupt, ...replicaFindings(facts, id), ...transactionFindings(facts, leader), ...reported]
  })

  // The history must not advise starting a broker that is back.
  const hasStoppedReplica = new Set(
    partitions
      .filter(({ replicaNodes }) => replicaNodes.some((id) => !facts.liveBrokers.includes(id)))
      .map(({ partitionIndex }) => partitionIndex),
  )
  const history = facts.responses
    .flatMap(({ partitionEvents }) => partitionEvents)
    .flatMap((id) =>
      id.events.map(({ timeMs, cause, message }) => ({
        timeMs: Number(timeMs),
        memberId: null,
        ...findingOf(id, cause, message),
        ...(STOP_CAUSES.includes(cause) && !hasStoppedReplica.has(id.partition) && { remedy: null }),
      })),
    )
    .sort((a, b) => a.timeMs - b.timeMs)
  return { findings: [...facts.addressFindings, ...findings], history, missingBrokers: facts.missingBrokers }
}

/** The preview of sending dead letters again, for `sluice dlq resend` and the console. */

import type { Client } from '../../client/index.ts'
import { type Cluster, surveyGroups } from '../../client/internal.ts'
import { countOf } from '../../formats/amounts.ts'
import { describeCluster } from '../../protocol/messages/describe-cluster.ts'
import { orUnknown } from '../impact/record-counter.ts'
import { Refusal } from '../refusal.ts'
import { resendGroupOf } from '../service-state.ts'
import { describeLetterTopic, readLetters } from './letters.ts'
import { fetchPartitionCount, LEFT_OUT_REASONS } from './resend.ts'
import { nameOfPosition, type Position, type ResendRequest, Triage } from './triage.ts'

export interface ResendPlan {
  /** `groups` will get the records. It is null if the groups could not be listed. */
  readonly targets: readonly {
    readonly topic: string
    readonly count: number
    readonly groups: readonly string[] | null
  }[]
  /** False only if it is known that each record reaches no group but the one that failed at it. */
  readonly reachesOthers: boolean
  /** The selected letters that were sent before. */
  readonly sentCount: number
  readonly repeatedCount: number
  readonly outdatedCount: number
  /** The selected letters that name no source, and so need another topic. */
  readonly unaddressedCount: number
  readonly ends: readonly Position[]
}

interface Delivery {
  count: number
  readonly failedGroups: Set<string | null>
}

const LISTED_GROUPS_MAX = 20

/** Without DESCRIBE on the cluster, a broker reports no operations at all. */
async function fetchMayDescribeCluster(cluster: Cluster): Promise<boolean> {
  const response = await cluster.retrying(() =>
    cluster.request(null, describeCluster, { includeClusterAuthorizedOperations: true }),
  )
  return response.errorCode === 0 && response.clusterAuthorizedOperations > 0
}

async function findReaders(
  cluster: Cluster,
  deliveries: ReadonlyMap<string, Delivery>,
): Promise<Pick<ResendPlan, 'targets' | 'reachesOthers'>> {
  if (deliveries.size === 0) return { targets: [], reachesOthers: false }
  const groups = await orUnknown(cluster, surveyGroups(cluster))
  const readersOf = (name: string): string[] | null => {
    if (groups === null || groups.some(({ partitions }) => partitions === 'unavailable')) return null
    const readers = groups.filter(
      ({ partitions }) => typeof partitions !== 'string' && partitions.some((one) => one.topic === name),
    )
    return readers.map(({ groupId }) => groupId).filter((groupId) => groupId !== resendGroupOf(name))
  }
  const targets = [...deliveries.keys()]
    .sort()
    .map((topic) => ({ topic, count: deliveries.get(topic)?.count ?? 0, groups: readersOf(topic) }))

  // Without that right, a broker lists only the groups that the caller may describe.
  const seesAll =
    (await orUnknown(cluster, fetchMayDescribeCluster(cluster))) === true &&
    groups?.every(({ partitions }) => typeof partitions !== 'string')
  const reachesOthers = targets.some(({ topic, groups: readers }) =>
    [...(deliveries.get(topic)?.failedGroups ?? [])].some((failed) => readers?.some((one) => one !== failed)),
  )
  return { targets, reachesOthers: reachesOthers || !seesAll }
}

export async function planResend(
  client: Client,
  cluster: Cluster,
  request: ResendRequest,
): Promise<ResendPlan> {
  const { topic, positions } = request
  if (request.to === topic) throw new Refusal(`the letters are in ${topic} already`)
  const letters = await describeLetterTopic(client, topic)
  const triage = await Triage.open(client, letters, request)
  const isSent = ({ partition, offset }: Position): boolean =>
    letters.sent.get(partition)?.has(offset) ?? false

  const missing = new Map(positions?.filter((one) => !isSent(one)).map((one) => [nameOfPosition(one), one]))
  const counts = { send: 0, repeated: 0, outdated: 0, unaddressed: 0 }
  const deliveries = new Map<string, Delivery>()
  for await (const batch of readLetters(client, letters, triage.ranges, request.signal))
    for (const letter of batch.filter((one) => triage.isPending(one))) {
      const verdict = triage.decide(letter)
      counts[verdict.kind]++
      missing.delete(nameOfPosition(letter.record))
      if (verdict.kind !== 'send') continue

      const delivery = deliveries.get(verdict.target) ?? { count: 0, failedGroups: new Set() }
      delivery.count++
      delivery.failedGroups.add(letter.failure?.groupId ?? null)
      deliveries.set(verdict.target, delivery)
    }
  for (const { partition, offset } of missing.values())
    throw new Refusal(`${topic}-${partition} has no letter at offset ${offset}`, 'missing')

  for (const name of deliveries.keys()) await fetchPartitionCount(client, name)
  return {
    ...(await findReaders(cluster, deliveries)),
    sentCount: positions?.filter(isSent).length ?? 0,
    repeatedCount: counts.repeated,
    outdatedCount: counts.outdated,
    unaddressedCount: counts.unaddressed,
    ends: letters.ranges.map(({ partition, end }) => ({ partition, offset: end })),
  }
}

export function sendCountOf({ targets }: ResendPlan): number {
  return targets.reduce((sum, { count }) => sum + count, 0)
}

/** The letters that a run marks as done, whether it sends them or not. */
export function settledCountOf(plan: ResendPlan): number {
  return sendCountOf(plan) + plan.repeatedCount + plan.outdatedCount
}

/** The preview, in the words that the CLI and the console share. */
export function describeResend(plan: ResendPlan): string[] {
  const readersText = (groups: readonly string[] | null): string => {
    if (groups === null) return 'its groups could not be listed'
    if (groups.length === 0) return 'no group that you can see reads it'
    const others = groups.length > LISTED_GROUPS_MAX ? ` and ${groups.length - LISTED_GROUPS_MAX} more` : ''
    return `these groups will get them: ${groups.slice(0, LISTED_GROUPS_MAX).join(', ')}${others}`
  }
  const leftOut = (count: number, reason: string): string[] =>
    count === 0 ? [] : [`${countOf(count, 'dead letter')} left out: ${reason}`]
  return [
    ...plan.targets.map(
      ({ topic, count, groups }) =>
        `${countOf(count, 'dead letter')} to topic ${topic}; ${readersText(groups)}`,
    ),
    ...leftOut(plan.sentCount, 'sent before'),
    ...leftOut(plan.repeatedCount, LEFT_OUT_REASONS.repeated),
    ...leftOut(plan.outdatedCount, LEFT_OUT_REASONS.outdated),
    ...leftOut(plan.unaddressedCount, `${LEFT_OUT_REASONS.unaddressed}. Choose a topic for them`),
  ]
}

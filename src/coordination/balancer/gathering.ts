/**
 * Serves each topic where its clients are. A send through a gateway then goes to one leader, and is not forwarded.
 *
 * There are two rules, and neither undoes the other:
 *
 * 1. Leaders follow writes. They gather on the broker at which most of a topic's writes arrive.
 * 2. Clients leave a busy broker. The topic gets another gateway, or its clients spread over all brokers. They come at their next
 *    metadata refresh, and the first rule then brings the leaders. Moving those at once would give the busy broker more to forward.
 */
import type { TopicWork } from '../../protocol/extensions/report-load.ts'
import type { MetadataImage, TopicImage } from '../metadata/image/image.ts'
import type { MetadataRecord } from '../metadata/record.ts'
import { takesReplicas } from './cluster-facts.ts'
import {
  type GatewayMark,
  gatewayMarkOf,
  gatewayMarkRecord,
  gatheredOn,
  gatheredRecord,
  isCreatedManually,
} from './marks.ts'
import type { Move } from './plan.ts'
import { type BrokerWork, NO_WORK, totalOf } from './work-history.ts'

/** Below this many requests a second, forwarding costs nothing worth a move. */
const WRITES_PER_SECOND_MIN = 2
/** Another broker takes a gathered topic over only with this many times the writes. */
const TAKEOVER_FACTOR = 1.5
/** While its clients are spread, a topic's leaders gather only on a broker with this share of its work. */
const MAJORITY_SHARE = 2 / 3
/** From this share of its time on, a broker has no room. */
const BUSY_SHARE = 0.9
/** Work moves only to a broker that is less busy by this much. */
const BUSY_DIFFERENCE_MIN = 0.3
/** A topic that takes less of its broker's time is no relief. */
const RELIEF_SHARE_MIN = 0.05
/** Spread clients return when the topic has this share of the work that made them spread. */
const RETURN_SHARE = 1 / 3

export interface GatheringFacts {
  /** By broker id. It has every broker that is up. */
  readonly work: ReadonlyMap<number, BrokerWork>
  /** Whether the topic's clients have had the time to follow its last change, and the last change of brokers. */
  isSettled(topicId: string): boolean
  /** The same for the last relief of any broker. */
  readonly mayRelieve: boolean
}

export type GatheringChange = { readonly topicId: string } & (
  | { readonly kind: 'leaders'; readonly brokerId: number | null }
  | { readonly kind: 'relief' | 'return'; readonly gateway: GatewayMark }
)

function sumOver({ work }: GatheringFacts, rateOf: (broker: BrokerWork) => number): number {
  return work.values().reduce((sum, broker) => sum + rateOf(broker), 0)
}

/** Where the topic's leaders belong: on one broker, or spread if null. Without steady writes they stay as they are. */
function wantedBroker(image: MetadataImage, topicId: string, facts: GatheringFacts): number | null {
  const current = gatheredOn(image, topicId)
  const steady = (broker: BrokerWork): TopicWork => broker.steady.get(topicId) ?? NO_WORK
  const peak = (broker: BrokerWork | undefined): TopicWork => broker?.peak.get(topicId) ?? NO_WORK
  const [bestId, best] = [...facts.work].reduce((a, b) =>
    steady(b[1]).gatewayWrites > steady(a[1]).gatewayWrites ? b : a,
  )
  const { gatewayWrites, gatewayReads } = steady(best)

  const steadyDirect = sumOver(facts, (broker) => steady(broker).directWrites)
  if (steadyDirect > sumOver(facts, (broker) => peak(broker).gatewayWrites)) return null
  if (gatewayMarkOf(image, topicId)?.kind === 'spread') {
    const total = sumOver(facts, (broker) => totalOf(steady(broker)))
    if (gatewayWrites + gatewayReads < MAJORITY_SHARE * total) return null
  }

  const isWritten =
    gatewayWrites >= WRITES_PER_SECOND_MIN &&
    sumOver(facts, (broker) => steady(broker).gatewayWrites) >
      sumOver(facts, (broker) => peak(broker).directWrites)
  const takesOver =
    current === null || gatewayWrites >= TAKEOVER_FACTOR * peak(facts.work.get(current)).gatewayWrites
  const hasRoom = best.peakBusyShare < BUSY_SHARE && takesReplicas(image, bestId)
  return isWritten && takesOver && hasRoom ? bestId : current
}

/** Sends the clients of one topic away from the busiest broker: the largest that fits on the idlest, or else the largest of all. */
function findRelief(image: MetadataImage, { work, mayRelieve }: GatheringFacts): GatheringChange | null {
  const [busyId, busy] = [...work].reduce((a, b) => (b[1].steadyBusyShare > a[1].steadyBusyShare ? b : a))
  const [idleId, idle] =
    [...work]
      .filter(([id]) => takesReplicas(image, id))
      .sort((a, b) => a[1].peakBusyShare - b[1].peakBusyShare)[0] ?? []
  if (!mayRelieve || idleId === undefined || idle === undefined) return null
  const difference = busy.steadyBusyShare - idle.peakBusyShare
  if (busy.steadyBusyShare < BUSY_SHARE || difference < BUSY_DIFFERENCE_MIN) return null

  const total = busy.steady.values().reduce((sum, topic) => sum + totalOf(topic), 0)
  const topics = [...busy.steady]
    .map(([topicId, topic]) => {
      // Clients that connect to the leaders are this broker's work only because the leaders are gathered here.
      const rate =
        gatheredOn(image, topicId) === busyId ? totalOf(topic) : topic.gatewayWrites + topic.gatewayReads
      const mark = gatewayMarkOf(image, topicId)
      return { topicId, rate, share: (busy.steadyBusyShare * rate) / total, mark }
    })
    .filter(
      ({ topicId, share, mark }) =>
        isManaged(image, topicId) && share >= RELIEF_SHARE_MIN && mark?.kind !== 'spread',
    )
    .sort((a, b) => b.share - a.share)

  // A topic with another gateway is still here because its clients do not follow, as at a shared address.
  const moved = topics.find(
    ({ share, mark }) => share <= 0.75 * difference && (mark?.kind !== 'broker' || mark.id === busyId),
  )
  if (moved !== undefined)
    return { kind: 'relief', topicId: moved.topicId, gateway: { kind: 'broker', id: idleId } }
  const [largest] = topics
  if (largest === undefined) return null
  return {
    kind: 'relief',
    topicId: largest.topicId,
    gateway: { kind: 'spread', workPerSecond: largest.rate },
  }
}

/** Ends the spread of a topic's clients once most of its work has gone, and a relief that its writers have not followed. */
function findReturn(image: MetadataImage, topicId: string, facts: GatheringFacts): GatheringChange | null {
  const mark = gatewayMarkOf(image, topicId)
  const leadersId = gatheredOn(image, topicId)
  if (mark?.kind === 'broker' && leadersId !== null && mark.id !== leadersId) {
    const hasRoom = (facts.work.get(leadersId)?.peakBusyShare ?? 1) < BUSY_SHARE
    return hasRoom ? { kind: 'return', topicId, gateway: { kind: 'broker', id: leadersId } } : null
  }
  if (mark?.kind !== 'spread') return null
  const total = sumOver(facts, ({ peak }) => totalOf(peak.get(topicId) ?? NO_WORK))
  if (total > RETURN_SHARE * mark.workPerSecond) return null

  const [idleId] = [...facts.work].reduce((a, b) => (b[1].peakBusyShare < a[1].peakBusyShare ? b : a))
  return { kind: 'return', topicId, gateway: { kind: 'broker', id: leadersId ?? idleId } }
}

function isManaged(image: MetadataImage, topicId: string): boolean {
  return image.topics.has(topicId) && !isCreatedManually(image, topicId)
}

/** At most one change for each topic. */
export function findChanges(image: MetadataImage, facts: GatheringFacts): GatheringChange[] {
  const relief = findRelief(image, facts)
  const changes = relief === null ? [] : [relief]

  const topicIds = new Set(facts.work.values().flatMap(({ steady }) => steady.keys()))
  for (const topicId of topicIds) {
    if (!isManaged(image, topicId) || topicId === relief?.topicId) continue
    // A topic that has never been placed has nothing to settle.
    if (gatewayMarkOf(image, topicId) !== null && !facts.isSettled(topicId)) continue

    const brokerId = wantedBroker(image, topicId, facts)
    const change: GatheringChange | null =
      brokerId === gatheredOn(image, topicId)
        ? findReturn(image, topicId, facts)
        : { kind: 'leaders', topicId, brokerId }
    if (change !== null) changes.push(change)
  }
  return changes
}

/** The broker with a topic's leaders also becomes its gateway, so that its readers come. */
export function changeRecords(image: MetadataImage, change: GatheringChange): MetadataRecord[] {
  const { topicId } = change
  if (change.kind !== 'leaders') return [gatewayMarkRecord(topicId, change.gateway)]

  const { brokerId } = change
  const gathered = gatheredRecord(topicId, brokerId)
  if (brokerId === null || gatewayMarkOf(image, topicId)?.kind === 'spread') return [gathered]
  return [gathered, gatewayMarkRecord(topicId, { kind: 'broker', id: brokerId })]
}

/** The partitions of a gathered topic that its broker should lead, and does not prefer yet. No replica moves. */
export function gatheringMoves(image: MetadataImage, topic: TopicImage, brokerId: number): Move[] {
  if (!takesReplicas(image, brokerId)) return []
  return [...topic.partitions]
    .filter(([, { replicas }]) => replicas.indexOf(brokerId) > 0)
    .map(([partition, { replicas }]) => ({
      topicId: topic.id,
      partition,
      before: replicas,
      after: [brokerId, ...replicas.filter((id) => id !== brokerId)],
      reason: 'leader',
      sizeBytes: 0,
    }))
}

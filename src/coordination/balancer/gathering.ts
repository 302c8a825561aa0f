/** Gathers a topic's leaders on the gateway at which its writes arrive. A send then goes to one leader, and is not forwarded. */
import type { TopicWork } from '../../protocol/extensions/report-load.ts'
import type { MetadataImage, TopicImage } from '../metadata/image/image.ts'
import { takesReplicas } from './cluster-facts.ts'
import { gatheredOn, isCreatedManually } from './marks.ts'
import type { Move } from './plan.ts'
import { type BrokerWork, BUSY_SHARE, NO_WORK } from './work-history.ts'

/** Below this many requests a second, forwarding costs nothing worth a move. */
const WRITES_PER_SECOND_MIN = 2
/** Leaders gather on a broker with this share of the writes through gateways. They stay while it has half of them. */
const GATHERING_SHARE = 2 / 3

export interface GatheringChange {
  readonly topicId: string
  /** Null spreads the leaders. */
  readonly brokerId: number | null
}

/** Where the topic's leaders belong: on one broker, or spread if null. Without steady writes they stay as they are. */
function wantedBroker(
  image: MetadataImage,
  topicId: string,
  work: ReadonlyMap<number, BrokerWork>,
): number | null {
  const current = gatheredOn(image, topicId)
  const steady = (broker: BrokerWork): TopicWork => broker.steady.get(topicId) ?? NO_WORK
  const peak = (broker: BrokerWork | undefined): TopicWork => broker?.peak.get(topicId) ?? NO_WORK
  const total = (of: typeof steady, kind: keyof TopicWork): number =>
    work.values().reduce((sum, broker) => sum + of(broker)[kind], 0)
  if (total(steady, 'directWrites') > total(peak, 'gatewayWrites')) return null

  const writes = total(steady, 'gatewayWrites')
  if (writes < WRITES_PER_SECOND_MIN || writes <= total(peak, 'directWrites')) return current
  if (current !== null && 2 * peak(work.get(current)).gatewayWrites >= writes) return current

  const gateway = work
    .entries()
    .find(
      ([, broker]) =>
        steady(broker).gatewayWrites >= GATHERING_SHARE * writes && broker.peakBusyShare < BUSY_SHARE,
    )
  return gateway !== undefined && takesReplicas(image, gateway[0]) ? gateway[0] : null
}

/** `work` is by broker id, and has every broker that is up. */
export function findChanges(image: MetadataImage, work: ReadonlyMap<number, BrokerWork>): GatheringChange[] {
  return [...new Set(work.values().flatMap(({ steady }) => steady.keys()))]
    .filter((topicId) => image.topics.has(topicId) && !isCreatedManually(image, topicId))
    .map((topicId) => ({ topicId, brokerId: wantedBroker(image, topicId, work) }))
    .filter(({ topicId, brokerId }) => brokerId !== gatheredOn(image, topicId))
}

/** The partitions of a gathered topic that its broker should lead, and does not prefer yet. No replica moves. */
export function gatheringMoves(image: MetadataImage, topic: TopicImage, brokerId: number): Move[] {
  if (!takesReplicas(image, brokerId)) return []
  return [...topic.partitions]
    .filter(([, { replicas, isr }]) => replicas.indexOf(brokerId) > 0 && isr.includes(brokerId))
    .map(([partition, { replicas }]) => ({
      topicId: topic.id,
      partition,
      before: replicas,
      after: [brokerId, ...replicas.filter((id) => id !== brokerId)],
      reason: 'leader',
      sizeBytes: 0,
    }))
}

/** Finds displaced leaders: preferred replicas that are active, healthy and in sync, and yet do not lead. */
import { impairmentsOf, replicaImpairment } from '../../health/impairments.ts'
import type { MetadataImage, PartitionImage } from '../image/image.ts'
import { isActive } from './new-partition.ts'

/** An imbalance that the controller ends within this time is part of a normal restart. */
const TRANSIENT_MS = 30_000
/** A broker is overloaded if more than this share of its leaderships, and more than one, belong to others. */
const EXCESS_SHARE = 0.1

export interface LeaderRebalancing {
  /** `auto.leader.rebalance.enable` */
  readonly isEnabled: boolean
  /** `leader.imbalance.check.interval.seconds`, in milliseconds */
  readonly intervalMs: number
}

function* displaced(image: MetadataImage): Generator<PartitionImage> {
  for (const topic of image.topics.values())
    for (const partition of topic.partitions.values()) {
      const { leader, replicas, isr } = partition
      const preferred = replicas[0] ?? leader
      if (leader === preferred || !isr.includes(preferred) || !isActive(image.brokers.get(preferred)))
        continue
      if (replicaImpairment(impairmentsOf(image), partition, preferred) === undefined) yield partition
    }
}

/** Whether a preferred leader election would change anything. */
export function hasDisplacedLeader(image: MetadataImage): boolean {
  return displaced(image).next().done !== true
}

/** Describes the most overloaded broker, and the remedy. Null if there is none, or if the imbalance is about to end. */
export function describeLeaderImbalance(
  image: MetadataImage,
  { isEnabled, intervalMs }: LeaderRebalancing,
): string | null {
  if (isEnabled && intervalMs <= TRANSIENT_MS) return null

  const excesses = new Map<number, number>()
  const add = (id: number, change: number): void => void excesses.set(id, (excesses.get(id) ?? 0) + change)
  for (const { leader, replicas } of displaced(image)) {
    add(leader, 1)
    add(replicas[0] ?? leader, -1)
  }
  const [brokerId, excess] = [...excesses].sort(([, a], [, b]) => b - a)[0] ?? [-1, 0]
  const led = image.loads.get(brokerId)?.leaders ?? 0
  if (excess <= Math.max(1, EXCESS_SHARE * led)) return null

  const total = [...image.loads.values()].reduce((sum, { leaders }) => sum + leaders, 0)
  const cause = isEnabled
    ? `leaders return only every ${intervalMs / 1_000} s (leader.imbalance.check.interval.seconds)`
    : 'auto.leader.rebalance.enable is false'
  return `Broker ${brokerId} leads ${led} of ${total} partitions instead of ${led - excess}, because ${cause}. Run \`sluice partition elect-leader\`.`
}

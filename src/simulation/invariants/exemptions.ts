/** When a replica is excused from holding committed records. Each exemption ends when the replica is back in the ISR. */
import { type MetadataImage, topicByName } from '../../coordination/metadata/image/image.ts'
import type { Alteration } from '../corruption-history.ts'
import type { History, ReplicaLoss, ReplicaObservation, WrittenBatch } from '../history.ts'
import { parseTopicPartition } from '../nemesis/partition-copies.ts'

type Replica = Pick<ReplicaObservation, 'topic' | 'partition' | 'node'>

/** Whether the replica is exempt at that time. */
export type Exemption = (replica: Replica, atMs: number) => boolean

interface Period {
  readonly node: number
  readonly topicPartition: string
  readonly atMs: number
  /** Exclusive. Infinity if the cause never ended. */
  untilMs: number
}

/**
 * Whether the replica is in the ISR in an incarnation that began after the loss. It must not be the only member: the
 * controller elects an eligible replica without knowing what its disk has lost.
 */
export function hasRejoined(
  image: MetadataImage,
  { node, topicPartition, brokerEpoch }: ReplicaLoss,
): boolean {
  const { topic, partition } = parseTopicPartition(topicPartition)
  const isr = topicByName(image, topic)?.partitions.get(partition)?.isr ?? []
  return (image.brokers.get(node)?.epoch ?? -1n) > brokerEpoch && isr.includes(node) && isr.length > 1
}

/** From a fault that removed part of the replica. Altered bytes do not count, since their repair removes nothing. */
export function afterLoss({ losses, metadataStates }: History): Exemption {
  return during(
    losses.map((loss) => {
      const rejoined = metadataStates.find(
        ({ image, seenMs }) => seenMs > loss.atMs && hasRejoined(image, loss),
      )
      return { ...loss, untilMs: rejoined?.seenMs ?? Number.POSITIVE_INFINITY }
    }),
  )
}

/** From a reassignment that removed the replica. The broker may delete the log even if it has been added back meanwhile. */
export function afterRemoval({ metadataStates }: History): Exemption {
  const periods: Period[] = []
  const open = new Map<string, Period[]>()
  for (const [index, { seenMs, image }] of metadataStates.entries()) {
    const before = metadataStates[index - 1]?.image
    if (before === undefined || before.topics === image.topics) continue
    for (const { id, name, partitions } of image.topics.values())
      for (const [partition, { replicas, isr }] of partitions) {
        const topicPartition = `${name}-${partition}`
        const had = before.topics.get(id)?.partitions.get(partition)?.replicas ?? []
        const begun = had
          .filter((node) => !replicas.includes(node))
          .map((node) => ({ node, topicPartition, atMs: seenMs, untilMs: Number.POSITIVE_INFINITY }))
        periods.push(...begun)

        const ongoing = [...(open.get(topicPartition) ?? []), ...begun]
        for (const period of ongoing) if (isr.includes(period.node)) period.untilMs = seenMs
        open.set(
          topicPartition,
          ongoing.filter(({ node }) => !isr.includes(node)),
        )
      }
  }
  return during(periods)
}

/** From a fault that altered a batch, until the replica has no altered batch and is in the ISR. */
export function afterAlteration(
  { observations, metadataStates }: History,
  alterations: readonly Alteration[],
): Exemption {
  return during(
    alterations.map(({ node, topicPartition, atMs }) => {
      const { topic, partition } = parseTopicPartition(topicPartition)
      const isRepaired = (replica: ReplicaObservation): boolean =>
        replica.node === node &&
        replica.topic === topic &&
        replica.partition === partition &&
        replica.isIntact &&
        (replica.altered ?? []).length === 0
      const repairedMs =
        observations.find((one) => one.atMs > atMs && one.replicas.some(isRepaired))?.atMs ??
        Number.POSITIVE_INFINITY

      const current = metadataStates.findLastIndex(({ seenMs }) => seenMs <= repairedMs)
      const inSync = metadataStates
        .slice(Math.max(0, current))
        .find(({ image }) => topicByName(image, topic)?.partitions.get(partition)?.isr.includes(node))
      const untilMs = Math.max(repairedMs, inSync?.seenMs ?? Number.POSITIVE_INFINITY)
      return { node, topicPartition, atMs, untilMs }
    }),
  )
}

function during(periods: readonly Period[]): Exemption {
  const byNode = Map.groupBy(periods, ({ node }) => node)
  return ({ topic, partition, node }, atMs) =>
    byNode
      .get(node)
      ?.some(
        (period) =>
          period.atMs <= atMs && atMs < period.untilMs && period.topicPartition === `${topic}-${partition}`,
      ) === true
}

/** A repair fills altered or missing batches below the log start offset with an empty one, which its replica never serves. */
export function isPlaceholder(
  { finalLogs }: History,
  { topic, partition, lastOffset, isEmpty, logStartOffset = 0 }: WrittenBatch,
): boolean {
  if (isEmpty !== true) return false
  const final = finalLogs.find((log) => log.topic === topic && log.partition === partition)
  return lastOffset < Math.max(logStartOffset, final?.startOffset ?? 0)
}

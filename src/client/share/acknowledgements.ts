/** Acknowledgements of offsets, and their form in ShareFetch and ShareAcknowledge. */
import type { TopicPartition } from '../types.ts'

export const ACKNOWLEDGE_TYPES = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 } as const

export type AcknowledgeType = keyof typeof ACKNOWLEDGE_TYPES

export interface PartitionId {
  readonly topicId: string
  readonly partition: number
}

export type SharePartition = PartitionId & TopicPartition

export interface Acknowledgement {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly type: AcknowledgeType
}

export interface AcknowledgementBatch {
  firstOffset: bigint
  lastOffset: bigint
  acknowledgeTypes: number[]
}

/** The broker requires ascending batches that do not overlap. Neighbours of one type share a batch. */
export function acknowledgementBatches(acknowledgements: readonly Acknowledgement[]): AcknowledgementBatch[] {
  const runs: { firstOffset: number; lastOffset: number; type: AcknowledgeType }[] = []
  for (const { firstOffset, lastOffset, type } of acknowledgements.toSorted(
    (a, b) => a.firstOffset - b.firstOffset,
  )) {
    const run = runs.at(-1)
    if (run?.type === type && run.lastOffset + 1 >= firstOffset)
      run.lastOffset = Math.max(run.lastOffset, lastOffset)
    else runs.push({ firstOffset, lastOffset, type })
  }
  return runs.map(({ firstOffset, lastOffset, type }) => ({
    firstOffset: BigInt(firstOffset),
    lastOffset: BigInt(lastOffset),
    acknowledgeTypes: [ACKNOWLEDGE_TYPES[type]],
  }))
}

/** Nests partitions under their topic ids, as requests do. */
export function nestByTopicId<Item extends PartitionId, Nested>(
  items: Iterable<Item>,
  convert: (item: Item) => Nested,
): { topicId: string; partitions: Nested[] }[] {
  return [...Map.groupBy(items, ({ topicId }) => topicId)].map(([topicId, ofTopic]) => ({
    topicId,
    partitions: ofTopic.map(convert),
  }))
}

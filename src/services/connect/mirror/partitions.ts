/** What a mirror stores for each partition, as the offset of its Connect task, and when it must not copy one. */
import type { TopicPartition } from '../../../client/index.ts'
import type { SourceOffset, SourcePartition } from '../api/index.ts'
import type { Link } from './link.ts'
import type { TombstoneProgress } from './tombstone-watch.ts'
import { type CopiedTopic, foreignProblem, startOverAdvice } from './topics.ts'

export type Progress = {
  /** Every committed record of the source before it has been copied. */
  readonly offset: number
  /** Of the record before `offset`, or -1. It reveals a source that has truncated its log and grown again. */
  readonly leaderEpoch: number
  /** The open pages of the `OffsetMap`. */
  readonly map: string
  readonly sourceTopicId: string
  readonly targetTopicId: string
} & TombstoneProgress

export interface MirroredPartition {
  readonly topic: CopiedTopic
  readonly source: TopicPartition & SourcePartition
  readonly target: TopicPartition
}

export interface PartitionFacts extends MirroredPartition {
  /** Null until the mirror has started on this copy. */
  readonly progress: Progress | null
  readonly sourceStart: number
  readonly sourceEnd: number
  readonly targetEnd: number
  /** Why the partition cannot be copied. */
  readonly problem: string | null
}

export function partitionsOf(topics: readonly CopiedTopic[]): MirroredPartition[] {
  return topics.flatMap((topic) =>
    Array.from({ length: topic.source.partitionCount }, (_, partition) => ({
      topic,
      source: { topic: topic.name, partition },
      target: { topic: topic.targetName, partition },
    })),
  )
}

/** Deleting a copy makes the mirror start it over. */
export function progressOf(
  { topic }: MirroredPartition,
  stored: SourceOffset | null | undefined,
): Progress | null {
  return stored?.targetTopicId === topic.target.id ? (stored as Progress) : null
}

/** `readOffsets` is called between the lookups, in the order that keeps a running mirror from looking like a problem. */
export async function inspectPartitions(
  { flow, source, target }: Link,
  partitions: readonly MirroredPartition[],
  readOffsets: (partitions: readonly SourcePartition[]) => Promise<(SourceOffset | null)[]>,
): Promise<PartitionFacts[]> {
  const sources = partitions.map((one) => one.source)
  const targets = partitions.map((one) => one.target)
  const [sourceStarts, targetStarts, targetEnds] = await Promise.all([
    source.admin.listOffsets(sources, 'earliest'),
    target.admin.listOffsets(targets, 'earliest'),
    target.admin.listOffsets(targets, 'latest', { includeDelayed: true }),
  ])
  const stored = await readOffsets(sources)
  const sourceEnds = await source.admin.listOffsets(sources, 'latest', { includeDelayed: true })

  return partitions.map((partition, index) => {
    const sourceStart = sourceStarts[index]?.offset ?? 0
    const sourceEnd = sourceEnds[index]?.offset ?? 0
    const targetStart = targetStarts[index]?.offset ?? 0
    const targetEnd = targetEnds[index]?.offset ?? 0

    const progress = progressOf(partition, stored[index])
    const restart = startOverAdvice(partition.target.topic)
    const problemOf = (): string | null => {
      if (progress === null)
        return partition.topic.isForeign || targetEnd > targetStart ? foreignProblem(partition.topic) : null
      if (progress.sourceTopicId !== partition.topic.source.id)
        return `the source topic was deleted and created again; ${restart}`
      if (progress.offset > sourceEnd)
        return `the source has lost offsets ${sourceEnd} to ${progress.offset - 1}, which were copied; ${restart}`
      if (progress.offset < sourceStart && flow.config['on.data.loss'] === 'halt')
        return `the source deleted offsets ${progress.offset} to ${sourceStart - 1} before they were copied; set on.data.loss=skip to continue without them`
      return null
    }
    return { ...partition, progress, sourceStart, sourceEnd, targetEnd, problem: problemOf() }
  })
}

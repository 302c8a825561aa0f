/**
 * Derives a valid topology's tasks and internal topics from the partition counts of its source topics.
 *
 * A repartition topic gets as many partitions as the widest input of the subtopologies that write it, unless its count
 * is fixed or it is co-partitioned. A subtopology has one task for each partition of its widest input, and so have its
 * changelogs.
 */
import { listFirst } from '../../../common/list-first.ts'
import { coordinationLimits } from '../../limits.ts'
import type { TopicLookup } from '../decision.ts'
import { type InternalTopic, inputTopicsOf, type Subtopology, type Topology } from './streams-group.ts'

/** The codes of the conditions that a heartbeat response reports. */
export const statusCode = {
  MISSING_SOURCE_TOPICS: 1,
  INCORRECTLY_PARTITIONED_TOPICS: 2,
  MISSING_INTERNAL_TOPICS: 3,
  SHUTDOWN_APPLICATION: 4,
  ASSIGNMENT_DELAYED: 5,
} as const

export interface Status {
  readonly statusCode: number
  readonly statusDetail: string
}

export interface ConfiguredTopology {
  /** Why no tasks can be assigned, or null. */
  readonly status: Status | null
  /** By subtopology id. Empty if there is a status. */
  readonly taskCounts: ReadonlyMap<string, number>
  /** By name, with their partition counts. Empty if those are unknown. */
  readonly internalTopics: ReadonlyMap<string, InternalTopic>
  readonly topicsToCreate: readonly InternalTopic[]
}

type CountOf = (topic: string) => number

const NAMES_LISTED_MAX = 10

function notReady(code: number, statusDetail: string): ConfiguredTopology {
  return {
    status: { statusCode: code, statusDetail },
    taskCounts: new Map(),
    internalTopics: new Map(),
    topicsToCreate: [],
  }
}

function listed(names: readonly string[]): string {
  return listFirst(names.toSorted(), NAMES_LISTED_MAX)
}

function maxOf(counts: readonly number[]): number {
  return counts.reduce((max, count) => Math.max(max, count), 0)
}

export function configureTopology(
  { subtopologies }: Topology,
  topics: Pick<TopicLookup, 'partitionCount'>,
): ConfiguredTopology {
  const existing: CountOf = (name) => topics.partitionCount(name)
  const misfit = (detail: string) => notReady(statusCode.INCORRECTLY_PARTITIONED_TOPICS, detail)
  const absent = [...new Set(subtopologies.flatMap(({ sourceTopics }) => sourceTopics))].filter(
    (name) => existing(name) === 0,
  )
  if (absent.length > 0)
    return notReady(statusCode.MISSING_SOURCE_TOPICS, `Source topics ${listed(absent)} are missing.`)

  const counts = repartitionCounts(subtopologies, existing)
  for (const subtopology of subtopologies) {
    const conflict = copartition(subtopology, counts, existing)
    if (conflict !== null) return misfit(conflict)
  }

  const taskCounts = new Map<string, number>()
  const internalTopics = new Map<string, InternalTopic>()
  const require = (topic: InternalTopic, count: number): void => {
    const partitions = Math.max(count, internalTopics.get(topic.name)?.partitions ?? 0)
    internalTopics.set(topic.name, { ...topic, partitions })
  }
  for (const subtopology of subtopologies) {
    const taskCount = maxOf(inputTopicsOf(subtopology).map((name) => counts.get(name) ?? existing(name)))
    taskCounts.set(subtopology.subtopologyId, taskCount)
    for (const topic of subtopology.repartitionSourceTopics) require(topic, counts.get(topic.name) ?? 0)
    for (const topic of subtopology.stateChangelogTopics) require(topic, taskCount)
  }

  const total = [...taskCounts.values()].reduce((sum, count) => sum + count, 0)
  const { streamsTasksMax } = coordinationLimits
  if (total > streamsTasksMax)
    return misfit(`The topology has ${total} tasks, but at most ${streamsTasksMax} are supported.`)

  const topicsToCreate: InternalTopic[] = []
  for (const topic of internalTopics.values()) {
    const found = existing(topic.name)
    if (found === 0) topicsToCreate.push(topic)
    else if (found !== topic.partitions)
      return misfit(
        `Existing topic ${topic.name} has different number of partitions: expected ${topic.partitions}, found ${found}`,
      )
  }
  if (topicsToCreate.length === 0) return { status: null, taskCounts, internalTopics, topicsToCreate }
  const detail = `Internal topics are missing: ${listed(topicsToCreate.map(({ name }) => name))}`
  return { ...notReady(statusCode.MISSING_INTERNAL_TOPICS, detail), internalTopics, topicsToCreate }
}

/** The partition counts before co-partitioning. A topic that no input reaches has none. */
export function repartitionCounts(
  subtopologies: readonly Subtopology[],
  countOf: CountOf,
): Map<string, number> {
  const counts = new Map<string, number>()
  const reads = subtopologies.flatMap((reader) =>
    reader.repartitionSourceTopics.map((topic) => ({ reader, topic })),
  )
  for (const { topic } of reads) if (topic.partitions > 0) counts.set(topic.name, topic.partitions)
  const readsOf = Map.groupBy(reads, ({ topic }) => topic.name)
  const origins = subtopologies.map((subtopology) => {
    const fixed = subtopology.repartitionSourceTopics.map(({ name }) => counts.get(name) ?? 0)
    return { subtopology, count: maxOf([...subtopology.sourceTopics.map(countOf), ...fixed]) }
  })
  // The widest input spreads downstream first, so a topic's first count is its maximum, even in a cycle.
  for (const { subtopology, count } of origins
    .filter((origin) => origin.count > 0)
    .sort((a, b) => b.count - a.count)) {
    const reached = new Set([subtopology])
    for (const { repartitionSinkTopics } of reached)
      for (const name of repartitionSinkTopics) {
        if (counts.has(name)) continue
        counts.set(name, count)
        for (const { reader } of readsOf.get(name) ?? []) reached.add(reader)
      }
  }
  return counts
}

/** Gives the repartition topics of each copartition group a common count. Returns what prevents that, or null. */
function copartition(subtopology: Subtopology, counts: Map<string, number>, countOf: CountOf): string | null {
  const unequal = (topics: readonly (readonly [string, number])[]): string | null =>
    topics.every(([, count]) => count === topics[0]?.[1])
      ? null
      : `Following topics do not have the same number of partitions: [{${listed(topics.map((entry) => entry.join('=')))}}]`
  for (const group of subtopology.copartitionGroups) {
    const sources = group.sourceTopics
      .flatMap((index) => subtopology.sourceTopics[index] ?? [])
      .map((name) => [name, countOf(name)] as const)
    const repartitions = group.repartitionSourceTopics.flatMap(
      (index) => subtopology.repartitionSourceTopics[index] ?? [],
    )
    const fixed = repartitions
      .filter(({ partitions }) => partitions > 0)
      .map(({ name, partitions }) => [name, partitions] as const)
    const binding = sources.length > 0 ? sources : fixed
    const conflict = unequal(binding)
    if (conflict !== null) return conflict
    const count = binding[0]?.[1] ?? maxOf(repartitions.map(({ name }) => counts.get(name) ?? 0))
    const [name, partitions] = fixed.find((topic) => topic[1] !== count) ?? []
    if (name !== undefined)
      return `Number of partitions [${partitions}] of repartition topic [${name}] doesn't match number of partitions [${count}] of the source topic.`
    for (const topic of repartitions) counts.set(topic.name, count)
  }
  return null
}

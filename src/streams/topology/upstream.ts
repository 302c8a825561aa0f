/** Which sub-topologies feed which, through repartition topics. */
import { isInternal, type TopicName } from './graph.ts'
import type { SubTopology } from './sub-topology.ts'

export function topicsReadBy({ sources }: SubTopology): TopicName[] {
  return sources.map(({ name }) => name)
}

export function writersOf(all: readonly SubTopology[], topics: readonly TopicName[]): SubTopology[] {
  const internal: readonly unknown[] = topics.filter(isInternal)
  return all.filter(({ nodes }) =>
    nodes.some(({ sinks }) => sinks.some(({ topic }) => internal.includes(topic))),
  )
}

/** The writers of the topics, their writers, and so on. */
export function upstreamOf(all: readonly SubTopology[], topics: readonly TopicName[]): SubTopology[] {
  const reached = new Set(writersOf(all, topics))
  for (const writer of reached) for (const next of writersOf(all, topicsReadBy(writer))) reached.add(next)
  return [...reached]
}

/** Whether its input mixes the records of several tasks, and its own stores or those downstream depend on their order. */
export function needsWatermark(
  all: readonly SubTopology[],
  own: SubTopology,
  taskCountOf: (subTopology: SubTopology) => number,
  hasWriters: (topic: TopicName) => boolean = isInternal,
): boolean {
  const mixes = (reader: SubTopology): boolean => {
    if (topicsReadBy(reader).some((topic) => !isInternal(topic) && hasWriters(topic))) return true
    const taskCount = writersOf(all, topicsReadBy(reader)).reduce((sum, one) => sum + taskCountOf(one), 0)
    return taskCount > (reader.sources.length === 1 ? 1 : 0)
  }
  if (![own, ...upstreamOf(all, topicsReadBy(own))].some(mixes)) return false

  return all
    .filter(({ stores }) => stores.some(({ watermark }) => watermark !== null))
    .some((timed) => timed === own || upstreamOf(all, topicsReadBy(timed)).includes(own))
}

/** The same for any sub-topology, before the partition counts are known. */
export function mayNeedWatermarks(all: readonly SubTopology[]): boolean {
  const named = all.flatMap(({ sources }) => sources).filter(({ writtenBy }) => writtenBy !== undefined)
  const hasWriters = (topic: TopicName): boolean =>
    isInternal(topic) || named.some(({ name }) => name === topic)
  return all.some((one) => needsWatermark(all, one, () => Number.POSITIVE_INFINITY, hasWriters))
}

/** Checks co-partitioning, and decides how many partitions each internal topic has. */
import { TopologyError } from '../errors.ts'
import { isInternal, type TopicName } from '../topology/graph.ts'
import { connectedSets, type SubTopology } from '../topology/sub-topology.ts'
import type { Topology } from '../topology/topology.ts'

/** `existing` has the counts of the source topics, and of those internal topics that exist. The result covers all sources. */
export function planPartitions(
  { graph, subTopologies }: Topology,
  existing: ReadonlyMap<TopicName, number>,
): Map<TopicName, number> {
  const groups = connectedSets([...graph.copartitioned, ...[...graph.sources.keys()].map((name) => [name])])
  const counts = new Map<TopicName, number>()
  const inProgress = new Set<Set<TopicName>>()
  const upstreamOf = (topic: TopicName): TopicName[] =>
    subTopologies
      .filter(({ nodes }) => nodes.some(({ sinks }) => sinks.some((sink) => sink.topic === topic)))
      .flatMap(({ sources }) => sources.map(({ name }) => name))

  const countOf = (topic: TopicName): number => {
    const group = groups.find((members) => members.has(topic)) as Set<TopicName>
    if (counts.has(topic) || inProgress.has(group)) return counts.get(topic) ?? 1
    inProgress.add(group)

    const members = [...group]
    const fixed = members.flatMap((name) => {
      const count = isInternal(name) ? graph.sources.get(name)?.partitionCount : existing.get(name)
      return count === undefined ? [] : [{ name, count }]
    })
    if (fixed.some(({ count }) => count !== fixed[0]?.count))
      throw new TopologyError(
        `Topics that are combined by key need equal partition counts, but ${fixed.map(({ name, count }) => `${name.replace('~', '')} has ${count}`).join(' and ')}. Call repartition() on a stream, or add partitions.`,
      )

    // An existing count is kept, so that more partitions upstream do not invalidate the state downstream.
    const count =
      fixed[0]?.count ??
      members.map((name) => existing.get(name)).find((known) => known !== undefined) ??
      Math.max(...members.flatMap(upstreamOf).map(countOf))
    for (const name of members) counts.set(name, count)
    return count
  }

  for (const name of graph.sources.keys()) countOf(name)
  return counts
}

export function taskCountOf({ sources }: SubTopology, counts: ReadonlyMap<TopicName, number>): number {
  return Math.max(...sources.map(({ name }) => counts.get(name) ?? 0))
}

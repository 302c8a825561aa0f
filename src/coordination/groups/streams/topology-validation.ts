/** The checks of a topology that do not depend on the cluster's topics. */
import { coordinationLimits } from '../../limits.ts'
import { isInternalTopic, topicNameProblem } from '../../metadata/topic-name.ts'
import { repartitionCounts } from './configure-topology.ts'
import { inputTopicsOf, type Subtopology, type Topology, topicsOf } from './streams-group.ts'

/** Returns the message for STREAMS_INVALID_TOPOLOGY, or null. */
export function topologyProblem({ epoch, subtopologies }: Topology): string | null {
  const names = topicsOf(subtopologies)
  const { topologyTopicsMax } = coordinationLimits
  if (names.length > topologyTopicsMax) return `A topology may name at most ${topologyTopicsMax} topics.`
  if (epoch < 0) return 'Topology epoch must be non-negative.'
  const internal = [...new Set(names.filter(isInternalTopic))]
  if (internal.length > 0)
    return `Use of Kafka internal topics ${internal.join(',')} in a Kafka Streams topology is prohibited.`
  const invalid = [...new Set(names.filter((name) => topicNameProblem(name) !== undefined))]
  if (invalid.length > 0) return `Topic names ${invalid.join(',')} are not valid topic names.`
  if (new Set(subtopologies.map(({ subtopologyId }) => subtopologyId)).size < subtopologies.length)
    return 'Subtopology ids must be unique.'
  for (const subtopology of subtopologies) {
    const problem = subtopologyProblem(subtopology)
    if (problem !== null) return problem
  }
  return repartitionProblem(subtopologies)
}

function subtopologyProblem(subtopology: Subtopology): string | null {
  const { subtopologyId: id, stateChangelogTopics, repartitionSourceTopics, copartitionGroups } = subtopology
  const sized = stateChangelogTopics.find(({ partitions }) => partitions !== 0)
  if (sized !== undefined)
    return `Changelog topic ${sized.name} must have an undefined partition count, but it is set to ${sized.partitions}.`
  const negative = repartitionSourceTopics.find(({ partitions }) => partitions < 0)
  if (negative !== undefined)
    return `Repartition topic ${negative.name} must not have a negative partition count.`
  if (inputTopicsOf(subtopology).length === 0) return `No source topics found for subtopology ${id}`
  const hasValidIndexes = copartitionGroups.every((group) =>
    (['sourceTopics', 'sourceTopicRegex', 'repartitionSourceTopics'] as const).every((list) =>
      group[list].every((index) => subtopology[list][index] !== undefined),
    ),
  )
  return hasValidIndexes
    ? null
    : `A copartition group of subtopology ${id} refers to a topic that it does not read.`
}

function repartitionProblem(subtopologies: readonly Subtopology[]): string | null {
  const counts = repartitionCounts(subtopologies, () => 1)
  const sinks = new Set(subtopologies.flatMap(({ repartitionSinkTopics }) => repartitionSinkTopics))
  const unresolved = subtopologies
    .flatMap((one) => one.repartitionSourceTopics)
    .filter(({ name }) => !counts.has(name))
  if (unresolved.length === 0) return null
  const failure = 'Failed to compute number of partitions for all repartition topics'
  return unresolved.every(({ name }) => sinks.has(name))
    ? `${failure}. There may be loops in the topology that cannot be resolved.`
    : `${failure}, because a repartition source topic is never used as a sink topic.`
}

/** Ignores the order of the subtopologies. */
export function isSameTopology(a: Topology, b: Topology): boolean {
  const texts = ({ subtopologies }: Topology): string =>
    subtopologies
      .map((one) => JSON.stringify(one))
      .sort()
      .join()
  return a.epoch === b.epoch && texts(a) === texts(b)
}

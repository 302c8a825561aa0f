/**
 * Selects the topics of a flow, and creates their copies.
 *
 * To prevent loops, a mirror records in its target which topics each copy descends from. No mirror copies a topic to a cluster
 * that has one of its ancestors. That also holds for topics that keep their names, and for rings of any length.
 */

import { sendInBatches } from '../../../admin-tools/batches.ts'
import { type Client, ClientError, type Producer, type TopicDetails } from '../../../client/index.ts'
import { existingOnly, partitionName } from '../../../client/internal.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { type Flow, keepsNames, matcherOf, STATE_PREFIX } from './flow-config.ts'
import { type Link, readTable } from './link.ts'

export const ORIGIN_TOPIC = `${STATE_PREFIX}origins`
/** The state of brokers, of mirrors and of MirrorMaker 2. */
const INTERNAL = new RegExp(`^(__|${STATE_PREFIX}|mm2-.*\\.internal$)|\\.checkpoints\\.internal$`)

export interface ClusterTopic {
  /** Differs after the topic is deleted and created again, unless the brokers have no topic ids. */
  readonly id: string
  readonly partitionCount: number
}

export interface MirroredTopic {
  readonly name: string
  readonly targetName: string
  readonly source: ClusterTopic
  readonly target: ClusterTopic | undefined
  /** The ids of the source topic and of those that it was copied from. */
  readonly lineage: readonly string[]
  /** The target has a topic of this name with records of another origin. The mirror changes nothing about it. */
  readonly isForeign: boolean
  /** The target's `ORIGIN_TOPIC` has the whole lineage. */
  readonly hasOrigin: boolean
}

export type CopiedTopic = MirroredTopic & { readonly target: ClusterTopic }

/** The value in `ORIGIN_TOPIC`, whose key is the name of the copy. */
interface Origin {
  readonly id: string
  readonly ancestors: readonly string[]
}

export const isCopied = (topic: MirroredTopic): topic is CopiedTopic =>
  (topic.target?.partitionCount ?? 0) >= topic.source.partitionCount

/** The records in the target may exist nowhere else. */
export const startOverAdvice = (targetName: string): string =>
  `exclude the topic, or save the records of topic ${targetName} in the target and then delete it, to copy the source anew`

export const foreignProblem = ({ targetName }: MirroredTopic): string =>
  `the target has records of another origin, or of an earlier topic of that name; ${startOverAdvice(targetName)}`

/** The mirror keeps each record's partition, but producers in the target would hash its key over all the partitions there. */
export function surplusPartitionProblems(topics: readonly CopiedTopic[]): string[] {
  return topics
    .filter(({ source, target }) => target.partitionCount > source.partitionCount)
    .map(
      ({ targetName, source, target }) =>
        `Topic ${targetName} has ${target.partitionCount} partitions in the target and ${source.partitionCount} in the source, so keys would change partition; ` +
        `${startOverAdvice(targetName)}. If the order of its keys does not matter, add the partitions to the source instead`,
    )
}

function namingOf({ config, source, target }: Flow) {
  const separator = config['replication.policy.separator']
  const isPrefixed = !keepsNames(config)
  const alias = config['source.cluster.alias'] ?? source.alias
  return {
    targetNameOf: (name: string): string => (isPrefixed ? alias + separator + name : name),
    /** MirrorMaker 2's rule, for the copies that it has made. */
    cameFromTarget: (name: string): boolean =>
      isPrefixed && separator !== '' && name.split(separator).slice(0, -1).includes(target.alias),
  }
}

export async function fetchTopics({ admin }: Client): Promise<Map<string, ClusterTopic>> {
  const described = await existingOnly(admin.describeTopics(await admin.listTopics()))
  const { clusterId } = await admin.describeCluster()
  const idOf = ({ name, topicId }: TopicDetails): string =>
    topicId && topicId !== ZERO_UUID ? topicId : `${clusterId}/${name}`
  return new Map(
    described.map((topic) => [topic.name, { id: idOf(topic), partitionCount: topic.partitions.length }]),
  )
}

/** Returns a function that looks up the ancestors of one of the cluster's topics. */
async function readOrigins(
  client: Client,
  clock: Clock,
  topics: ReadonlyMap<string, ClusterTopic>,
): Promise<(name: string) => readonly string[]> {
  const origins = topics.has(ORIGIN_TOPIC)
    ? await readTable(client, clock, ORIGIN_TOPIC)
    : new Map<string, string>()
  return (name) => {
    const origin: Origin | null = JSON.parse(origins.get(name) ?? 'null')
    return origin !== null && origin.id === topics.get(name)?.id ? origin.ancestors : []
  }
}

/** Returns those of the topics that have records. */
async function withRecords({ admin }: Client, topics: readonly string[]): Promise<Set<string>> {
  if (topics.length === 0) return new Set()
  const ends = await admin.listOffsets(topics, 'latest', { includeDelayed: true })
  const starts = await admin.listOffsets(topics, 'earliest')
  const startOffsets = new Map(starts.map((start) => [partitionName(start), start.offset]))
  return new Set(
    ends.filter((end) => end.offset > (startOffsets.get(partitionName(end)) ?? 0)).map(({ topic }) => topic),
  )
}

/** `looping` has the names that match, but would return to the cluster that they came from. */
export async function selectTopics({
  flow,
  source,
  target,
  clock,
}: Link): Promise<{ topics: MirroredTopic[]; looping: string[] }> {
  const [sources, targets] = await Promise.all([fetchTopics(source), fetchTopics(target)])
  const [ancestorsInSource, ancestorsInTarget] = await Promise.all([
    readOrigins(source, clock, sources),
    readOrigins(target, clock, targets),
  ])
  const targetIds = new Set([...targets.values()].map(({ id }) => id))
  const matches = matcherOf(flow.config.topics, flow.config['topics.exclude'])
  const { targetNameOf, cameFromTarget } = namingOf(flow)

  const topics: Omit<MirroredTopic, 'isForeign'>[] = []
  /** The topics in the target that are not known to be copies of theirs. */
  const unrelated: string[] = []
  const looping: string[] = []
  for (const [name, topic] of sources) {
    if (INTERNAL.test(name) || !matches(name)) continue
    const lineage = [topic.id, ...ancestorsInSource(name)]
    if (cameFromTarget(name) || lineage.some((id) => targetIds.has(id))) {
      looping.push(name)
      continue
    }

    const targetName = targetNameOf(name)
    const copy = targets.get(targetName)
    const ancestors = ancestorsInTarget(targetName)
    if (copy !== undefined && !ancestors.includes(topic.id)) unrelated.push(targetName)
    const hasOrigin = lineage.every((id) => ancestors.includes(id))
    topics.push({ name, targetName, source: topic, target: copy, lineage, hasOrigin })
  }

  const foreign = await withRecords(target, unrelated)
  return { topics: topics.map((topic) => ({ ...topic, isForeign: foreign.has(topic.targetName) })), looping }
}

/** Rethrows an outage or a shutdown. Any other refusal concerns one object, and must not hold up the rest. */
export function reportTo(problems: string[], what: string): (error: unknown) => void {
  return (error) => {
    if (!(error instanceof ClientError) || error.retriable || error.code === 'CLOSED') throw error
    problems.push(`${what}: ${error.message}`)
  }
}

/** Creates the missing topics and partitions. */
export async function createCopies(
  { flow, target: { admin } }: Link,
  topics: readonly MirroredTopic[],
  problems: string[],
): Promise<void> {
  const replicationFactor = flow.config['replication.factor']
  const missing = topics.filter((topic) => !isCopied(topic) && !topic.isForeign)
  const report = (name: string, count: number, error: unknown): void =>
    reportTo(problems, `Cannot create topic ${name} with ${count} partitions`)(error)

  const created = missing
    .filter(({ target }) => target === undefined)
    .map(({ targetName: name, source }) => ({
      name,
      partitions: source.partitionCount,
      ...(replicationFactor > 0 && { replicationFactor }),
    }))
  await sendInBatches(created, (batch) => admin.createTopics(batch, { ifNotExists: true }), {
    onFailed: ({ name, partitions }, error) => report(name, partitions, error),
  })

  const grown = missing
    .filter(({ target }) => target !== undefined)
    .map(({ targetName: topic, source }) => ({ topic, count: source.partitionCount }))
  await sendInBatches(grown, (batch) => admin.createPartitions(batch), {
    onFailed: ({ topic, count }, error) => report(topic, count, error),
  })
}

/** Records the ancestors of the copies, and returns whether any were missing. */
export async function recordOrigins(producer: Producer, topics: readonly CopiedTopic[]): Promise<boolean> {
  const records = topics
    .filter(({ hasOrigin, isForeign }) => !hasOrigin && !isForeign)
    .map(({ targetName: key, target: { id }, lineage }) => ({
      key,
      value: JSON.stringify({ id, ancestors: lineage } satisfies Origin),
    }))
  if (records.length > 0) await producer.send(ORIGIN_TOPIC, records)
  return records.length > 0
}

/** Checks an application's topics when it starts, and creates the missing ones. */

import { type Client, ClientError, type NewTopic } from '../../client/index.ts'
import type { Cluster } from '../../client/internal.ts'
import { DEAD_LETTER_RETENTION } from '../../common/dead-letter-topic.ts'
import { RESET_ADVICE, TopologyError } from '../errors.ts'
import type { Warning } from '../runtime/events.ts'
import type { StreamsConfig } from '../runtime/options.ts'
import { isInternal, type TopicName, topicOf } from '../topology/graph.ts'
import { rerouted } from '../topology/rerouting.ts'
import type { Topology } from '../topology/topology.ts'
import { shapesOf } from '../watermarks/stages.ts'
import { describeExisting, type TopicCatalog } from './catalog.ts'
import { droppedTopicOf, prepareDroppedTopic } from './dropped-records.ts'
import { checkOffsets, fetchCommittedTopics, withCommits } from './lost-offsets.ts'
import { findLostTopics } from './lost-topics.ts'
import {
  continuing,
  identified,
  manifestOf,
  manifestTopicOf,
  noteInputs,
  orphanedTopics,
  readManifest,
  updateManifest,
} from './manifest.ts'
import { planPartitions, taskCountOf } from './partition-plan.ts'
import { type Placement, planPlacement } from './placement.ts'

/** Local state that is older may have missed deletions. */
export const TOMBSTONE_RETENTION_MS = 86_400_000

const CHANGELOG_CONFIGS = {
  'cleanup.policy': 'compact',
  'delete.retention.ms': TOMBSTONE_RETENTION_MS,
  // The active segment is never compacted, and a restore must read all of it.
  'segment.bytes': 64 * 1024 * 1024,
}

/** The application deletes the records that it has consumed. Their timestamps are event time, which the broker must not judge. */
const REPARTITION_CONFIGS = {
  'cleanup.policy': 'delete',
  'retention.ms': -1,
  'segment.bytes': 64 * 1024 * 1024,
  'message.timestamp.type': 'CreateTime',
  'message.timestamp.after.max.ms': Number.MAX_SAFE_INTEGER,
  'message.timestamp.before.max.ms': Number.MAX_SAFE_INTEGER,
}

export function changelogOf(applicationId: string, store: string): string {
  return `${applicationId}-${store}-changelog`
}

async function createMissing(client: Client, topics: readonly NewTopic[]): Promise<TopicCatalog> {
  const names = topics.map(({ name }) => name)
  const existing = await describeExisting(client.admin, names)
  const missing = topics.filter(({ name }) => !existing.has(name))
  if (missing.length > 0) await client.admin.createTopics(missing, { ifNotExists: true })
  const catalog = missing.length > 0 ? await describeExisting(client.admin, names) : existing

  for (const { name, partitions } of topics) {
    const count = catalog.get(name)?.partitionCount
    if (count === undefined)
      throw new ClientError('UNKNOWN_TOPIC_OR_PARTITION', `topic ${name} is not visible yet`, true)
    if (partitions !== undefined && count !== partitions)
      throw new TopologyError(
        `Internal topic ${name} has ${count} partitions, but the topology needs ${partitions}. State cannot be repartitioned: ${RESET_ADVICE}.`,
      )
  }
  return catalog
}

function externalTopics(
  { graph }: Topology,
  { onError }: StreamsConfig,
): { read: string[]; written: string[] } {
  const sinks = graph.nodes.flatMap(({ sinks }) => sinks.map(({ topic }) => topic))
  const written = [...sinks, typeof onError === 'object' ? onError.deadLetter : null].filter(
    (topic): topic is string => typeof topic === 'string' && !isInternal(topic),
  )
  const read = [...graph.sources.keys(), ...graph.globals.map(({ name }) => name)].filter(
    (name) => !isInternal(name),
  )
  return { read, written: [...new Set(written)] }
}

function internalTopic(
  { topicConfigs, replicationFactor }: StreamsConfig,
  name: string,
  partitions: number | undefined,
  configs: NonNullable<NewTopic['configs']>,
): NewTopic {
  return {
    name,
    partitions: partitions ?? 1,
    configs: { ...topicConfigs, ...configs },
    ...(replicationFactor !== undefined && { replicationFactor }),
  }
}

export interface PreparedTopics extends Pick<Placement, 'guarded'> {
  /** What the instance runs. It may reroute inputs of the user's topology. */
  readonly topology: Topology
  readonly catalog: TopicCatalog
}

const NO_PLACEMENT: Placement = { rerouted: [], guarded: [] }

/** Nothing is deleted, and no internal topic but the manifest's is created, unless the checks pass. */
export async function prepareTopics(
  cluster: Cluster,
  client: Client,
  built: Topology,
  config: StreamsConfig,
  misplaced: ReadonlySet<string>,
  warn: (warning: Warning) => void,
): Promise<PreparedTopics> {
  const { applicationId } = config
  const realName = (name: TopicName): string => topicOf(applicationId, name)

  const { read, written } = externalTopics(built, config)
  const inputs = await describeExisting(client.admin, read)
  const absent = read.filter((name) => !inputs.has(name) && !written.includes(name))
  if (absent.length > 0)
    throw new TopologyError(`The topology reads topics that do not exist: ${absent.join(', ')}`)

  const manifestTopic = internalTopic(config, manifestTopicOf(applicationId), 1, {
    'cleanup.policy': 'compact',
  })
  const deadLetter = typeof config.onError === 'object' ? config.onError.deadLetter : null
  const outputs = await createMissing(client, [
    manifestTopic,
    ...written.map((name) => (name === deadLetter ? { name, configs: DEAD_LETTER_RETENTION } : { name })),
  ])
  const previous = await readManifest(client, applicationId)
  // A service that names the writers has planned its repartitioning itself.
  const { guarded, rerouted: groups } =
    config.writersOf === undefined
      ? await planPlacement(client, cluster.world.clock, built.graph, previous, inputs, misplaced)
      : NO_PLACEMENT
  const topology = rerouted(built, groups)
  const placed = guarded.flatMap(({ topics }) => topics)
  const manifest = { ...continuing(previous, manifestOf(topology)), ...(placed.length > 0 && { placed }) }
  const orphans = [
    ...orphanedTopics(previous, manifest, config.discardState),
    // A producer may have created a lost topic again, with the wrong configs.
    ...(await findLostTopics(cluster, client.admin, config, previous, manifest)).map(({ topic }) => topic),
  ].map((topic) => realName(`~${topic}`))

  const sources = [...topology.graph.sources.keys()]
  const internalNames = manifest.entries.map(({ topic }) => realName(`~${topic}`))
  const known = await describeExisting(client.admin, [...sources.map(realName), ...internalNames, ...orphans])
  const kept = sources.filter((name) => known.has(realName(name)) && !orphans.includes(realName(name)))
  const counts = planPartitions(
    topology,
    new Map(kept.map((name) => [name, known.get(realName(name))?.partitionCount ?? 0])),
  )

  const noted = noteInputs(previous, inputs, warn)
  const committed = await fetchCommittedTopics(client.admin, applicationId)
  const keptEntries = previous?.entries.filter(({ topic }) => !orphans.includes(realName(`~${topic}`))) ?? []
  checkOffsets(applicationId, { entries: keptEntries, inputs: noted }, committed, warn)

  const doomed = orphans.filter((name) => known.has(name))
  if (doomed.length > 0) await client.admin.deleteTopics(doomed)
  // First, so that a reset finds every topic even if this instance dies now.
  const firstInputs = withCommits(noted, committed)
  const remaining = new Map([...known].filter(([name]) => !orphans.includes(name)))
  const staged = { ...manifest, stages: shapesOf(topology, config, (sub) => taskCountOf(sub, counts)) }
  const planned = identified(staged, applicationId, remaining, firstInputs)
  await updateManifest(client, applicationId, previous, planned)

  const created = await createMissing(client, [
    ...sources
      .filter(isInternal)
      .map((name) => internalTopic(config, realName(name), counts.get(name), REPARTITION_CONFIGS)),
    ...topology.subTopologies.flatMap((sub) =>
      sub.stores.map(({ name }) =>
        internalTopic(config, changelogOf(applicationId, name), taskCountOf(sub, counts), CHANGELOG_CONFIGS),
      ),
    ),
  ])
  await updateManifest(
    client,
    applicationId,
    planned,
    identified(staged, applicationId, created, firstInputs),
  )

  const droppedTopic = internalTopic(config, droppedTopicOf(applicationId), 1, {
    ...DEAD_LETTER_RETENTION,
    ...config.topicConfigs,
    'cleanup.policy': 'delete',
  })
  const dropped =
    config.onDrop === undefined ? await prepareDroppedTopic(cluster, client, droppedTopic, warn) : []

  const withHistory = [...inputs].map(([name, facts]) => {
    const first = firstInputs[name]
    return [
      name,
      { ...facts, firstPartitionCount: first?.partitionCount, hasOffsets: first?.hasOffsets },
    ] as const
  })
  const grouped = manifest.entries
    .filter(({ hasNullGroup }) => hasNullGroup)
    .map(({ topic }) => realName(`~${topic}`))
  const internal = [...created].map(
    ([name, facts]) => [name, { ...facts, hasNullGroup: grouped.includes(name) }] as const,
  )
  return { topology, guarded, catalog: new Map([...outputs, ...withHistory, ...internal, ...dropped]) }
}

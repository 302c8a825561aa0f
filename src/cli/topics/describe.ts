/** `sluice topic describe`: the partitions, offsets and configs of topics. */
import type { Command } from 'commander'
import { ClientError } from '../../client/index.ts'
import {
  type Cluster,
  type ConfigEntry,
  describePartitions,
  describeTopics,
  EARLIEST,
  LATEST,
  lookUpOffset,
  type PartitionDescription,
} from '../../client/internal.ts'
import { fetchConfigs } from '../cluster/config-changes.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { countOf, printResult, printRows, type Row, warn } from '../output.ts'
import { fetchSizes, SIZE_COLUMNS } from './sizes.ts'

interface Description {
  readonly topic: string
  readonly topicId: string | null
  readonly configs: readonly ConfigEntry[] | null
  readonly isTiered: boolean
  readonly rows: readonly Row[]
}

const COLUMNS = [
  'partition',
  'leader',
  'leaderEpoch',
  'replicas',
  'isr',
  'elr',
  'lastKnownElr',
  'startOffset',
  'endOffset',
]

/** The configs that are not at their default. Null if the user may describe the topic but not its configs. */
async function changedConfigs(cluster: Cluster, topic: string): Promise<ConfigEntry[] | null> {
  try {
    return (await fetchConfigs(cluster, 'topic', topic)).filter(({ source }) => source !== 'default')
  } catch (error) {
    if (error instanceof ClientError && error.code === 'TOPIC_AUTHORIZATION_FAILED') return null
    throw error
  }
}

interface Offsets {
  readonly startOffset: number | null
  readonly endOffset: number | null
}

const NO_OFFSETS: Offsets = { startOffset: null, endOffset: null }

/** Null if the leader does not serve. The rest of the description then helps to find out why. */
async function fetchOffsets(
  cluster: Cluster,
  topic: string,
  { partitionIndex, leaderId }: PartitionDescription,
): Promise<Offsets | null> {
  if (leaderId < 0) return NO_OFFSETS
  try {
    const startOffset = await lookUpOffset(cluster, topic, partitionIndex, EARLIEST)
    const endOffset = await lookUpOffset(cluster, topic, partitionIndex, LATEST, false, true)
    return { startOffset, endOffset }
  } catch (error) {
    if (error instanceof ClientError && error.retriable) return null
    throw error
  }
}

async function describe(context: CliContext, cluster: Cluster, topic: string): Promise<Description> {
  const [described] = await describeTopics(cluster, [topic])
  const partitions = await describePartitions(cluster, topic)
  const configs = await changedConfigs(cluster, topic)
  const isTiered = (configs ?? []).some(
    ({ name, value }) => name === 'remote.storage.enable' && value === 'true',
  )
  const sizesOf = isTiered ? await fetchSizes(context, cluster, partitions) : null

  const offsets = await Promise.all(partitions.map((partition) => fetchOffsets(cluster, topic, partition)))
  const silentCount = offsets.filter((found) => found === null).length
  if (silentCount > 0)
    warn(
      context.terminal,
      `no offsets for ${countOf(silentCount, 'partition')} of ${topic}, whose leader does not serve; \`sluice explain topic ${topic}\` shows why`,
    )

  const rows = partitions.map((partition, index) => ({
    partition: partition.partitionIndex,
    leader: partition.leaderId,
    leaderEpoch: partition.leaderEpoch,
    replicas: partition.replicaNodes.join(','),
    isr: partition.isrNodes.join(','),
    elr: (partition.eligibleLeaderReplicas ?? []).join(','),
    lastKnownElr: (partition.lastKnownElr ?? []).join(','),
    replicaIds: partition.replicaNodes,
    isrIds: partition.isrNodes,
    elrIds: partition.eligibleLeaderReplicas ?? [],
    lastKnownElrIds: partition.lastKnownElr ?? [],
    ...(offsets[index] ?? NO_OFFSETS),
    ...sizesOf?.(topic, [partition]),
  }))
  return { topic, topicId: described?.topicId ?? null, configs, isTiered, rows }
}

async function printTables({ terminal }: CliContext, descriptions: readonly Description[]): Promise<void> {
  for (const [index, { topic, topicId, configs, isTiered, rows }] of descriptions.entries()) {
    await terminal.write(`${index === 0 ? '' : '\n'}topic ${topic}  id ${topicId}\n\n`)
    await printRows(terminal, 'table', rows, [...COLUMNS, ...(isTiered ? SIZE_COLUMNS : [])])
    const lines = (configs ?? []).map((config) => `${config.name}=${config.value}  (${config.source})`)
    if (configs === null) warn(terminal, `not authorized to describe the configs of topic ${topic}`)
    if (lines.length > 0) await printResult(terminal, 'table', ['', ...lines], {})
  }
}

export function addDescribe(parent: Command, context: CliContext): void {
  withClusterFlags(
    parent.command('describe <name...>').description('show the partitions, offsets and configs of topics'),
    context,
  ).action((names: string[], flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      const descriptions: Description[] = []
      for (const name of new Set(names)) descriptions.push(await describe(context, cluster, name))
      if (flags.output === 'table') return printTables(context, descriptions)

      const all = descriptions.flatMap(({ rows, isTiered: _, ...shared }) =>
        rows.map((row) => ({ ...row, ...shared })),
      )
      await printRows(context.terminal, flags.output, all, COLUMNS)
    }),
  )
}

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
import { warnIfStale } from '../cluster/quorum-watch.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withAliases, withClusterFlags } from '../grammar/flags.ts'
import { countOf, printResult, printRows, type Row, warn } from '../output.ts'
import { fetchSizes, SIZE_COLUMNS } from './sizes.ts'

interface DescribeFlags extends ClusterFlags {
  readonly underReplicated?: boolean
  readonly offline?: boolean
}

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

function isSelected(
  { leaderId, isrNodes, replicaNodes }: Pick<PartitionDescription, 'leaderId' | 'isrNodes' | 'replicaNodes'>,
  { underReplicated = false, offline = false }: DescribeFlags,
): boolean {
  if (!underReplicated && !offline) return true
  return (underReplicated && isrNodes.length < replicaNodes.length) || (offline && leaderId < 0)
}

async function describe(
  context: CliContext,
  cluster: Cluster,
  topic: string,
  flags: DescribeFlags,
): Promise<Description> {
  const [described] = await describeTopics(cluster, [topic])
  const partitions = (await describePartitions(cluster, topic)).filter((one) => isSelected(one, flags))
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

/** A filter also covers the internal topics, whose partitions fail like any other. */
async function selectTopics(
  cluster: Cluster,
  given: readonly string[],
  flags: DescribeFlags,
): Promise<string[]> {
  const isFiltered = flags.underReplicated || flags.offline
  if (given.length > 0 && !isFiltered) return [...new Set(given)]
  const topics = await describeTopics(cluster, given.length === 0 ? null : [...new Set(given)])
  return topics
    .filter(({ isInternal, partitions }) =>
      isFiltered ? partitions.some((one) => isSelected(one, flags)) : !isInternal,
    )
    .flatMap(({ name }) => name ?? [])
}

export function addDescribe(parent: Command, context: CliContext): void {
  const command = withClusterFlags(
    parent
      .command('describe [name...]')
      .description('show the partitions, offsets and configs of topics (default: all)'),
    context,
  )
    .option('--under-replicated', 'only partitions with a replica that is not in the ISR')
    .option('--offline', 'only partitions without a leader')
  withAliases(command, {
    '--under-replicated-partitions': '--under-replicated',
    '--unavailable-partitions': '--offline',
  }).action((given: string[], flags: DescribeFlags) =>
    withCluster(context, flags, async (cluster) => {
      // First, because the offsets of a dead leader fail the command.
      await warnIfStale(context.terminal, cluster)
      const descriptions: Description[] = []
      for (const name of await selectTopics(cluster, given, flags))
        descriptions.push(await describe(context, cluster, name, flags))
      if (flags.output === 'table') return printTables(context, descriptions)

      const all = descriptions.flatMap(({ rows, isTiered: _, ...shared }) =>
        rows.map((row) => ({ ...row, ...shared })),
      )
      await printRows(context.terminal, flags.output, all, COLUMNS)
    }),
  )
}

/** `sluice topic …`: list, create, describe, delete, alter, add-partitions, delete-records. */
import { type Command, Option } from 'commander'
import { changeConfigs, readConfigs } from '../../client/admin/configs.ts'
import { replicationFactorPlan } from '../../client/admin/node-changes.ts'
import {
  addPartitions,
  createTopic,
  deleteRecordsBefore,
  deleteTopic,
  describePartitions,
  describeTopics,
  type PartitionDescription,
  type TopicLayout,
} from '../../client/admin/topics.ts'
import type { Cluster } from '../../client/cluster.ts'
import { EARLIEST, LATEST, lookUpOffset } from '../../client/consumer/list-offsets.ts'
import {
  type CliContext,
  type ClusterFlags,
  collectPair,
  collectText,
  parseWholeNumber,
  withCluster,
  withClusterFlags,
} from '../context.ts'
import { printRows } from '../output.ts'
import { type ReassignmentFlags, runReassignmentPlan, withReassignmentFlags } from './reassignments.ts'

interface CreateFlags extends ClusterFlags {
  readonly partitions?: number
  readonly replicationFactor?: number
  readonly config?: Record<string, string>
  readonly ifNotExists?: boolean
}

interface AlterFlags extends ClusterFlags, ReassignmentFlags {
  readonly replicationFactor?: number
  readonly set?: Record<string, string>
  readonly unset?: string[]
}

const BROKER_DEFAULT = -1

function addList(topic: Command, context: CliContext): void {
  withClusterFlags(topic.command('list').description('list topics'), context)
    .option('--internal', 'include internal topics')
    .action((flags: ClusterFlags & { internal?: boolean }) =>
      withCluster(context, flags, async (cluster) => {
        const topics = await describeTopics(cluster, null)
        const rows = topics
          .filter((info) => flags.internal === true || !info.isInternal)
          .map((info) => ({
            topic: info.name,
            partitions: info.partitions.length,
            replicas: info.partitions[0]?.replicaNodes.length ?? 0,
          }))
        await printRows(context.terminal, flags.output, rows, ['topic', 'partitions', 'replicas'])
      }),
    )
}

async function ensureTopic(
  cluster: Cluster,
  name: string,
  flags: CreateFlags,
): Promise<TopicLayout & { readonly isNew: boolean }> {
  try {
    const layout = await createTopic(cluster, {
      name,
      partitions: flags.partitions ?? BROKER_DEFAULT,
      replicationFactor: flags.replicationFactor ?? BROKER_DEFAULT,
      configs: flags.config ?? {},
    })
    return { ...layout, isNew: true }
  } catch (error) {
    const exists = error instanceof Error && 'code' in error && error.code === 'TOPIC_ALREADY_EXISTS'
    if (!(exists && flags.ifNotExists === true)) throw error
    const [existing] = await describeTopics(cluster, [name])
    const partitions = existing?.partitions ?? []
    return {
      partitions: partitions.length,
      replicationFactor: partitions[0]?.replicaNodes.length ?? 0,
      isNew: false,
    }
  }
}

function addCreate(topic: Command, context: CliContext): void {
  withClusterFlags(topic.command('create <name>').description('create a topic'), context)
    .option(
      '-p, --partitions <n>',
      "number of partitions (default: the broker's num.partitions)",
      parseWholeNumber,
    )
    .option(
      '-r, --replication-factor <n>',
      "replicas per partition (default: the broker's default.replication.factor)",
      parseWholeNumber,
    )
    .option('-c, --config <key=value>', 'topic config, repeatable', collectPair)
    .option('--if-not-exists', 'succeed if the topic already exists')
    .action((name: string, flags: CreateFlags) =>
      withCluster(context, flags, async (cluster) => {
        const { partitions, replicationFactor, isNew } = await ensureTopic(cluster, name, flags)
        const headline = isNew ? `Created topic ${name}` : `Topic ${name} already exists`
        await context.terminal.write(
          `${headline}\npartitions: ${partitions}, replication factor: ${replicationFactor}\n`,
        )
      }),
    )
}

function addDescribe(topic: Command, context: CliContext): void {
  withClusterFlags(
    topic.command('describe <name>').description("show a topic's partitions, offsets and configs"),
    context,
  ).action((name: string, flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      const [described] = await describeTopics(cluster, [name])
      const rows = await Promise.all(
        (await describePartitions(cluster, name)).map(async (partition) => ({
          partition: partition.partitionIndex,
          leader: partition.leaderId,
          leaderEpoch: partition.leaderEpoch,
          replicas: partition.replicaNodes.join(','),
          isr: partition.isrNodes.join(','),
          elr: (partition.eligibleLeaderReplicas ?? []).join(','),
          lastKnownElr: (partition.lastKnownElr ?? []).join(','),
          startOffset: await offsetOf(cluster, name, partition, EARLIEST),
          endOffset: await offsetOf(cluster, name, partition, LATEST),
        })),
      )
      const columns = [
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
      if (flags.output !== 'table') {
        await printRows(context.terminal, flags.output, rows, columns)
        return
      }
      const configs = (await readConfigs(cluster, 'topic', name)).filter(
        (config) => config.source !== 'default',
      )
      await context.terminal.write(`topic ${name}  id ${described?.topicId}\n\n`)
      await printRows(context.terminal, 'table', rows, columns)
      for (const config of configs)
        await context.terminal.write(`\n${config.name}=${config.value}  (${config.source})`)
      if (configs.length > 0) await context.terminal.write('\n')
    }),
  )
}

/** Returns null if the partition has no leader to query. */
function offsetOf(
  cluster: Cluster,
  topic: string,
  { partitionIndex, leaderId }: PartitionDescription,
  timestamp: bigint,
): Promise<number> | null {
  return leaderId < 0 ? null : lookUpOffset(cluster, topic, partitionIndex, timestamp)
}

function addDelete(topic: Command, context: CliContext): void {
  withClusterFlags(
    topic.command('delete <name...>').description('delete topics and their records'),
    context,
  ).action((names: string[], flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      for (const name of names) {
        await deleteTopic(cluster, name)
        await context.terminal.write(`Deleted topic ${name}\n`)
      }
    }),
  )
}

async function alterConfigs(
  cluster: Cluster,
  context: CliContext,
  name: string,
  flags: AlterFlags,
): Promise<void> {
  const sets = Object.entries(flags.set ?? {}).map(([key, value]) => ({
    kind: 'set' as const,
    name: key,
    value,
  }))
  const unsets = (flags.unset ?? []).map((key) => ({ kind: 'delete' as const, name: key }))
  if (sets.length + unsets.length === 0)
    throw new Error('nothing to change; use --set key=value, --unset key or --replication-factor')
  await changeConfigs(cluster, 'topic', name, [...sets, ...unsets])
  await context.terminal.write(`Updated config for topic ${name}\n`)
}

function addAlter(topic: Command, context: CliContext): void {
  const command = withClusterFlags(
    topic.command('alter <name>').description("change a topic's configs or replication factor"),
    context,
  )
    .option('--set <key=value>', 'set a config, repeatable', collectPair)
    .option('--unset <key>', 'reset a config to its default, repeatable', collectText)
    .addOption(
      new Option(
        '-r, --replication-factor <n>',
        'add or remove replicas; only prints the plan without --execute',
      )
        .argParser(parseWholeNumber)
        .conflicts(['set', 'unset']),
    )
  withReassignmentFlags(command).action((name: string, flags: AlterFlags) =>
    withCluster(context, flags, async (cluster) => {
      const factor = flags.replicationFactor
      if (factor === undefined) return alterConfigs(cluster, context, name, flags)
      if (factor === 0) throw new Error('the replication factor must be at least 1')
      await runReassignmentPlan(
        cluster,
        context,
        flags,
        await replicationFactorPlan(cluster, name, factor),
        true,
      )
    }),
  )
}

function addGrow(topic: Command, context: CliContext): void {
  withClusterFlags(
    topic
      .command('add-partitions <name> <count>')
      .description("increase a topic's partition count to <count>"),
    context,
  ).action((name: string, count: string, flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      await addPartitions(cluster, name, parseWholeNumber(count))
      await context.terminal.write(`Topic ${name} now has ${count} partitions\n`)
    }),
  )
  withClusterFlags(
    topic
      .command('delete-records <name> <partition> <offset>')
      .description('delete the records before an offset'),
    context,
  ).action((name: string, partition: string, offset: string, flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      const start = await deleteRecordsBefore(
        cluster,
        name,
        parseWholeNumber(partition),
        parseWholeNumber(offset),
      )
      await context.terminal.write(`Partition ${name}-${partition} now starts at offset ${start}\n`)
    }),
  )
}

export function addTopicCommands(program: Command, context: CliContext): void {
  const topic = program.command('topic').description('manage topics')
  addList(topic, context)
  addCreate(topic, context)
  addDescribe(topic, context)
  addDelete(topic, context)
  addAlter(topic, context)
  addGrow(topic, context)
}

/** `sluice topic …`: list, create, alter and add-partitions. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import { serviceOfTopic } from '../../admin-tools/service-state.ts'
import { createTopic, planGrowth } from '../../admin-tools/topics/changes.ts'
import { Admin, type Cluster, describeTopics, ONCE, replicationFactorPlan } from '../../client/internal.ts'
import { nameMatcher } from '../../common/config/name-patterns.ts'
import { withoutUnits } from '../../common/config/units.ts'
import { addTopicRestoreCommand } from '../backup/topic-restore.ts'
import {
  alterConfigs,
  type ChangeFlags,
  changesOf,
  warnOfIneffective,
  warnOfMissingUnits,
  warnOfRestarts,
} from '../cluster/config-changes.ts'
import { warnIfStale } from '../cluster/quorum-watch.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withAliases, withClusterFlags } from '../grammar/flags.ts'
import { collectPair, collectText } from '../grammar/repetition.ts'
import { parseWholeNumber } from '../grammar/values.ts'
import { printEach, printResult, printRows, warn } from '../output.ts'
import { addConsumeCommand } from '../records/consume.ts'
import { addProduceCommand } from '../records/produce.ts'
import { confirmLosses, dryRunField, type PlanFlags, withLossFlags } from '../safeguards.ts'
import { shownRows } from '../service-state.ts'
import { addDelete, addDeleteRecords, addEmpty } from './delete.ts'
import { addDescribe } from './describe.ts'
import { type ReassignmentFlags, runReassignmentPlan, withReassignmentFlags } from './reassignments.ts'
import { fetchSizes, SIZE_COLUMNS } from './sizes.ts'
import { addTopicTableCommand } from './table.ts'

interface CreateFlags extends ClusterFlags {
  readonly partitions?: number
  readonly replicationFactor?: number
  readonly config?: Record<string, string>
  readonly replicaAssignment?: number[][]
  readonly ifNotExists?: boolean
}

interface AlterFlags extends ChangeFlags, ReassignmentFlags {
  readonly partitions?: number
  readonly replicationFactor?: number
}

interface ListFlags extends ClusterFlags {
  readonly internal?: boolean
  readonly regex?: boolean
  readonly sizes?: boolean
}

function addList(topic: Command, context: CliContext): void {
  withClusterFlags(
    topic
      .command('list [pattern...]')
      .alias('ls')
      .description("list topics, or those that match a pattern such as 'shop.*'"),
    context,
  )
    .option('--internal', 'include internal topics, and those of the services')
    .option('-r, --regex', 'the patterns are regular expressions for whole names')
    .option('--sizes', 'show the bytes of one replica on disk, and those in tiered storage')
    .action((patterns: string[], flags: ListFlags) =>
      withCluster(context, flags, async (cluster) => {
        const matches = nameMatcher(
          patterns.length === 0 ? ['*'] : patterns,
          flags.regex && patterns.length > 0,
        )
        const topics = await describeTopics(cluster, null)
        await warnIfStale(context.terminal, cluster)
        const partitions = topics.flatMap((info) => info.partitions)
        const sizesOf = flags.sizes ? await fetchSizes(context, cluster, partitions) : null
        const rows = topics
          .filter((info) => flags.internal === true || !info.isInternal)
          .filter((info) => matches(info.name ?? ''))
          .map((info) => ({
            topic: info.name,
            partitions: info.partitions.length,
            replicas: info.partitions[0]?.replicaNodes.length ?? 0,
            service: serviceOfTopic(info.name ?? '') ?? undefined,
            ...sizesOf?.(info.name ?? '', info.partitions),
          }))
        const isHidden = (row: (typeof rows)[number]): boolean =>
          row.service !== undefined && !patterns.includes(row.topic ?? '')
        const shown = shownRows(context.terminal, flags, 'topic', rows, isHidden)
        const columns = ['topic', 'partitions', 'replicas', ...(flags.sizes ? SIZE_COLUMNS : [])]
        await printRows(context.terminal, flags.output, shown, columns)
      }),
    )
}

/** Parses `1:2,2:3`, as kafka-topics does. */
function parseAssignment(text: string): number[][] {
  if (!/^\d+(:\d+)*(,\d+(:\d+)*)*$/.test(text))
    throw new InvalidArgumentError('expected the brokers of each partition, such as 1:2,2:3.')
  return text.split(',').map((replicas) => replicas.split(':').map(parseWholeNumber))
}

function addCreate(topic: Command, context: CliContext): void {
  const command = withClusterFlags(topic.command('create <name...>').description('create topics'), context)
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
    .addOption(
      new Option(
        '--replica-assignment <assignment>',
        "each partition's brokers, such as 1:2,2:3; the first leads",
      )
        .argParser(parseAssignment)
        .conflicts(['partitions', 'replicationFactor']),
    )
    .option('-c, --config <key=value>', 'topic config such as retention.ms=7d, repeatable', collectPair)
    .option('--if-not-exists', 'succeed if the topic already exists')
  withAliases(command, { '--replicas': '--replication-factor', '--topic-config': '--config' }).action(
    (names: string[], flags: CreateFlags) =>
      withCluster(context, flags, async (cluster) => {
        await printEach(context.terminal, flags.output, names, async (name) => {
          const request = {
            name,
            partitions: flags.partitions,
            replicationFactor: flags.replicationFactor,
            replicas: flags.replicaAssignment,
            configs: flags.config,
          }
          const { partitions, replicationFactor, isNew, warnings } = await createTopic(
            cluster,
            request,
            flags.ifNotExists,
          )
          for (const warning of warnings) warn(context.terminal, warning)
          const headline = isNew ? `Created topic ${name}` : `Topic ${name} already exists`
          return {
            text: [headline, `partitions: ${partitions}, replication factor: ${replicationFactor}`],
            fields: { topic: name, created: isNew, partitions, replicationFactor },
          }
        })
        warnOfMissingUnits(context.terminal, flags.config)
        await warnOfIneffective(context.terminal, cluster, 'topic', withoutUnits(flags.config))
        await warnOfRestarts(
          context.terminal,
          cluster,
          names.map((name) => ({ name })),
        )
      }),
  )
}

async function addPartitions(
  { terminal }: CliContext,
  cluster: Cluster,
  topic: string,
  count: number,
  flags: ClusterFlags & PlanFlags,
): Promise<void> {
  const grows = await confirmLosses(terminal, flags, await planGrowth(cluster, topic, count))
  if (grows) await new Admin(cluster).createPartitions([{ topic, count }], ONCE)
  const text = `Topic ${topic} ${grows ? 'now has' : 'would have'} ${count} partitions`
  await printResult(terminal, flags.output, text, { topic, partitions: count, ...dryRunField(grows) })
}

function addAlter(topic: Command, context: CliContext): void {
  const command = withClusterFlags(
    topic
      .command('alter <name>')
      .description("change a topic's configs, partition count or replication factor"),
    context,
  )
    .option('--set <key=value>', 'set a config, repeatable', collectPair)
    .option('--unset <key>', 'reset a config to its default, repeatable', collectText)
    .addOption(
      new Option('-p, --partitions <n>', 'the new partition count, which can only grow')
        .argParser(parseWholeNumber)
        .conflicts(['set', 'unset', 'replicationFactor']),
    )
    .addOption(
      new Option('-r, --replication-factor <n>', 'add or remove replicas, after you confirm the plan')
        .argParser(parseWholeNumber)
        .conflicts(['set', 'unset']),
    )
  withReassignmentFlags(command).action((name: string, flags: AlterFlags) =>
    withCluster(context, flags, async (cluster) => {
      if (flags.partitions !== undefined)
        return addPartitions(context, cluster, name, flags.partitions, flags)
      const factor = flags.replicationFactor
      if (factor === undefined) {
        if (changesOf(flags).length === 0)
          throw new Error(
            'nothing to change; use --set key=value, --unset key, --partitions or --replication-factor',
          )
        return alterConfigs(context.terminal, cluster, 'topic', name, flags)
      }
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
  const command = topic.command('add-partitions').description("increase a topic's partition count to <count>")
  withLossFlags(withClusterFlags(command, context))
    .argument('<name>', 'the topic')
    .argument('<count>', 'the new total', parseWholeNumber)
    .action((name: string, count: number, flags: ClusterFlags & PlanFlags) =>
      withCluster(context, flags, (cluster) => addPartitions(context, cluster, name, count, flags)),
    )
}

export function addTopicCommands(program: Command, context: CliContext): void {
  const topic = program.command('topic').description('manage topics')
  addList(topic, context)
  addCreate(topic, context)
  addDescribe(topic, context)
  addDelete(topic, context)
  addEmpty(topic, context)
  addAlter(topic, context)
  addGrow(topic, context)
  addDeleteRecords(topic, context)
  addTopicRestoreCommand(topic, context)
  addTopicTableCommand(topic, context)
  // Where rpk has them.
  addProduceCommand(topic, context)
  addConsumeCommand(topic, context)
}

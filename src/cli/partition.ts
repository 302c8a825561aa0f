/** `sluice partition …`: reassign, list-reassignments, cancel, elect-leader. */
import type { Command } from 'commander'
import { elect, listReassignments, reassign } from '../client/admin/cluster.ts'
import { type PartitionMove, placesOf, planMoves } from '../client/admin/reassignment-plan.ts'
import { describeTopics } from '../client/admin/topics.ts'
import type { Cluster } from '../client/cluster.ts'
import { errorName } from '../protocol/errors.ts'
import {
  type CliContext,
  type ClusterFlags,
  parseWholeNumber,
  withCluster,
  withClusterFlags,
} from './context.ts'
import { countOf, printRows } from './output.ts'
import { type ReassignmentFlags, runReassignmentPlan, withReassignmentFlags } from './reassignments.ts'

function parseNumberList(text: string): number[] {
  return text.split(',').map((part) => parseWholeNumber(part.trim()))
}

interface ReassignFlags extends ClusterFlags, ReassignmentFlags {
  readonly to: number[]
  readonly partitions?: number[]
  readonly exactly?: boolean
}

async function buildPlan(
  cluster: Cluster,
  topics: readonly string[],
  flags: ReassignFlags,
): Promise<PartitionMove[]> {
  const all = await describeTopics(cluster, null)
  const named = await describeTopics(cluster, topics)
  for (const { name, partitions } of named)
    for (const wanted of flags.partitions ?? [])
      if (!partitions.some(({ partitionIndex }) => partitionIndex === wanted))
        throw new Error(`topic ${name} has no partition ${wanted}`)
  const chosen = placesOf(named).filter(({ partition }) => flags.partitions?.includes(partition) ?? true)
  if (flags.exactly !== true)
    return planMoves(chosen, flags.to, (broker) => flags.to.includes(broker), placesOf(all))
  return chosen.map((placed) => ({ ...placed, target: flags.to }))
}

function addReassign(parent: Command, context: CliContext): void {
  const described = parent
    .command('reassign <topic...>')
    .description('reassign replicas to other brokers; only prints the plan without --execute')
    .requiredOption('--to <brokers>', 'target broker ids, separated by commas', parseNumberList)
    .option('--partitions <numbers>', 'only these partitions', parseNumberList)
    .option('--exactly', 'assign every partition to exactly these brokers, in this order')
  withReassignmentFlags(withClusterFlags(described, context)).action(
    (topics: string[], flags: ReassignFlags) =>
      withCluster(context, flags, async (cluster) =>
        runReassignmentPlan(cluster, context, flags, await buildPlan(cluster, topics, flags)),
      ),
  )
}

function addList(parent: Command, context: CliContext): void {
  withClusterFlags(
    parent.command('list-reassignments').description('list reassignments in progress'),
    context,
  ).action((flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      const rows = (await listReassignments(cluster)).flatMap(({ name, partitions }) =>
        partitions.map((reassignment) => ({
          topic: name,
          partition: reassignment.partitionIndex,
          replicas: reassignment.replicas.join(','),
          adding: reassignment.addingReplicas.join(','),
          removing: reassignment.removingReplicas.join(','),
        })),
      )
      await printRows(context.terminal, flags.output, rows, [
        'topic',
        'partition',
        'replicas',
        'adding',
        'removing',
      ])
    }),
  )
}

function addCancel(parent: Command, context: CliContext): void {
  withClusterFlags(
    parent.command('cancel [topic...]').description('cancel all reassignments, or those of the given topics'),
    context,
  ).action((topics: string[], flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      const cancellations = (await listReassignments(cluster))
        .filter(({ name }) => topics.length === 0 || topics.includes(name))
        .flatMap(({ name, partitions }) =>
          partitions.map(({ partitionIndex }) => ({
            topic: name,
            partition: partitionIndex,
            replicas: null,
          })),
        )
      if (cancellations.length > 0) await reassign(cluster, cancellations)
      await context.terminal.write(`Cancelled ${countOf(cancellations.length, 'reassignment')}\n`)
    }),
  )
}

interface ElectFlags extends ClusterFlags {
  readonly partitions?: number[]
  readonly unclean?: boolean
}

function addElect(parent: Command, context: CliContext): void {
  withClusterFlags(
    parent
      .command('elect-leader [topic...]')
      .description('elect the preferred leaders of all partitions, or of the given topics'),
    context,
  )
    .option('--partitions <numbers>', 'only these partitions', parseNumberList)
    .option('--unclean', 'elect an out-of-sync replica for partitions without a leader; may lose records')
    .action((topics: string[], flags: ElectFlags) =>
      withCluster(context, flags, async (cluster) => {
        // Without a topic the request covers every partition, and an unclean election could lose their
        // records.
        if (topics.length === 0 && flags.partitions !== undefined)
          throw new Error('--partitions requires a topic')
        const requested =
          topics.length === 0
            ? null
            : (await describeTopics(cluster, topics)).map(({ name, partitions }) => ({
                topic: name ?? '',
                partitions: flags.partitions ?? partitions.map(({ partitionIndex }) => partitionIndex),
              }))
        const results = await elect(cluster, requested, flags.unclean === true)
        const rows = results.map((result) => ({
          topic: result.topic,
          partition: result.partition,
          result: result.errorCode === 0 ? 'elected' : errorName(result.errorCode),
        }))
        await printRows(context.terminal, flags.output, rows, ['topic', 'partition', 'result'])
        if (
          results.some(({ errorCode }) => errorCode !== 0 && errorName(errorCode) !== 'ELECTION_NOT_NEEDED')
        )
          context.terminal.setExitCode(1)
      }),
    )
}

export function addPartitionCommands(program: Command, context: CliContext): void {
  const parent = program
    .command('partition')
    .description('manage partition reassignments and leader elections')
  addReassign(parent, context)
  addList(parent, context)
  addCancel(parent, context)
  addElect(parent, context)
}

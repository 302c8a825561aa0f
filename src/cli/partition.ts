/** `sluice partition …`: where replicas lie and who leads: reassign, list-reassignments, cancel, elect-leader. */
import type { Command } from 'commander'
import { elect, listReassignments, reassign } from '../client/admin-cluster.ts'
import { describeTopics } from '../client/admin-topics.ts'
import type { Cluster } from '../client/cluster.ts'
import { type PartitionMove, placesOf, planMoves } from '../client/reassignment-plan.ts'
import { errorName } from '../protocol/errors.ts'
import { type CliContext, type ClusterFlags, wholeNumber, withCluster, withClusterFlags } from './context.ts'
import { carryOutMoves, type MoveFlags, withMoveFlags } from './moves.ts'
import { printRows } from './output.ts'

function numbers(text: string): number[] {
  return text.split(',').map((part) => wholeNumber(part.trim()))
}

interface ReassignFlags extends ClusterFlags, MoveFlags {
  readonly to: number[]
  readonly partitions?: number[]
  readonly exactly?: boolean
}

async function plannedMoves(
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
    .description('move replicas to other brokers; shows the plan and moves with --execute')
    .requiredOption('--to <brokers>', 'brokers that shall hold the partitions, with commas', numbers)
    .option('--partitions <numbers>', 'only these partitions', numbers)
    .option('--exactly', 'give every partition exactly these brokers, in this order')
  withMoveFlags(withClusterFlags(described, context)).action((topics: string[], flags: ReassignFlags) =>
    withCluster(context, flags, async (cluster) =>
      carryOutMoves(cluster, context, flags, await plannedMoves(cluster, topics, flags)),
    ),
  )
}

function addList(parent: Command, context: CliContext): void {
  withClusterFlags(parent.command('list-reassignments').description('moves under way'), context).action(
    (flags: ClusterFlags) =>
      withCluster(context, flags, async (cluster) => {
        const rows = (await listReassignments(cluster)).flatMap(({ name, partitions }) =>
          partitions.map((one) => ({
            topic: name,
            partition: one.partitionIndex,
            replicas: one.replicas.join(','),
            adding: one.addingReplicas.join(','),
            removing: one.removingReplicas.join(','),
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
    parent.command('cancel [topic...]').description('take moves back, all of them or those of some topics'),
    context,
  ).action((topics: string[], flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      const moves = (await listReassignments(cluster))
        .filter(({ name }) => topics.length === 0 || topics.includes(name))
        .flatMap(({ name, partitions }) =>
          partitions.map(({ partitionIndex }) => ({
            topic: name,
            partition: partitionIndex,
            replicas: null,
          })),
        )
      if (moves.length > 0) await reassign(cluster, moves)
      await context.terminal.write(`${moves.length} moves taken back\n`)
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
      .description('give preferred leaders back what they should lead'),
    context,
  )
    .option('--partitions <numbers>', 'only these partitions', numbers)
    .option(
      '--unclean',
      'elect a replica that is not in sync where nobody else can lead: records may be lost',
    )
    .action((topics: string[], flags: ElectFlags) =>
      withCluster(context, flags, async (cluster) => {
        // Without a topic all partitions of the cluster are meant, and an unclean election may cost their records.
        if (topics.length === 0 && flags.partitions !== undefined)
          throw new Error('--partitions needs the topic that has them')
        const asked =
          topics.length === 0
            ? null
            : (await describeTopics(cluster, topics)).map(({ name, partitions }) => ({
                topic: name ?? '',
                partitions: flags.partitions ?? partitions.map(({ partitionIndex }) => partitionIndex),
              }))
        const results = await elect(cluster, asked, flags.unclean === true)
        const rows = results.map((result) => ({
          topic: result.topic,
          partition: result.partition,
          result: result.errorCode === 0 ? 'elected' : errorName(result.errorCode),
        }))
        await printRows(context.terminal, flags.output, rows, ['topic', 'partition', 'result'])
        // That an election is not needed is no failure.
        if (
          results.some(({ errorCode }) => errorCode !== 0 && errorName(errorCode) !== 'ELECTION_NOT_NEEDED')
        )
          context.terminal.setExitCode(1)
      }),
    )
}

export function addPartitionCommands(program: Command, context: CliContext): void {
  const parent = program.command('partition').description('where partitions lie and who leads them')
  addReassign(parent, context)
  addList(parent, context)
  addCancel(parent, context)
  addElect(parent, context)
}

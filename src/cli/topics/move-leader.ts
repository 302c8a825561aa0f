/**
 * `sluice partition move-leader`. It makes a replica the preferred leader and elects it, so no data is copied, and the cluster does
 * not move the leader back.
 */
import type { Command } from 'commander'
import { Refusal } from '../../admin-tools/refusal.ts'
import type { TopicPartition } from '../../client/index.ts'
import {
  Admin,
  brokerError,
  type Cluster,
  describeTopics,
  ONCE,
  partitionName,
  pendingMoves,
  requestElections,
} from '../../client/internal.ts'
import { errorCode } from '../../protocol/errors.ts'
import { commandWords } from '../command-line.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags, withPlanFlags } from '../grammar/flags.ts'
import { parseWholeNumber } from '../grammar/values.ts'
import { printResult } from '../output.ts'
import { dryRunField, type PlanFlags, printUndo } from '../safeguards.ts'

interface MoveFlags extends ClusterFlags, PlanFlags {
  readonly to: number
}

async function moveLeader(
  { terminal }: CliContext,
  cluster: Cluster,
  id: TopicPartition,
  flags: MoveFlags,
): Promise<void> {
  const { topic, partition } = id
  const { to } = flags
  const name = partitionName(id)
  // The new order would replace the target of that reassignment.
  if ((await pendingMoves(cluster)).some((move) => partitionName(move) === name))
    throw new Refusal(`partition ${name} is being reassigned; wait for that, or cancel it`, 'conflict')
  const [described] = await describeTopics(cluster, [topic])
  const state = described?.partitions.find(({ partitionIndex }) => partitionIndex === partition)
  if (state === undefined) throw new Refusal(`topic ${topic} has no partition ${partition}`, 'missing')
  const { leaderId, replicaNodes, isrNodes } = state
  if (!isrNodes.includes(to))
    throw new Refusal(
      `broker ${to} has no in-sync replica of ${name}; its ISR is ${isrNodes.join(', ') || 'empty'}`,
    )

  if (!flags.dryRun) {
    const replicas = [to, ...replicaNodes.filter((broker) => broker !== to)]
    if (replicaNodes[0] !== to) await new Admin(cluster).alterReassignments([{ ...id, replicas }], ONCE)
    const [result] = await requestElections(cluster, [{ topic, partitions: [partition] }], false)
    const code = result?.errorCode ?? 0
    if (code !== 0 && code !== errorCode.ELECTION_NOT_NEEDED) throw brokerError(code, `partition ${name}`)
  }
  const text = `Broker ${to} ${flags.dryRun ? 'would lead' : 'leads'} partition ${name}`
  await printResult(terminal, flags.output, text, {
    ...id,
    leader: to,
    previousLeader: leaderId,
    ...dryRunField(!flags.dryRun),
  })
  if (!flags.dryRun && leaderId >= 0 && leaderId !== to)
    printUndo(terminal, flags, [
      commandWords('partition move-leader', [topic, String(partition)], ['--to', String(leaderId)]),
    ])
}

export function addMoveLeader(parent: Command, context: CliContext): void {
  const command = parent
    .command('move-leader <topic>')
    .argument('<partition>', 'partition number', parseWholeNumber)
    .description('make another in-sync replica the leader of a partition, without copying data')
  withPlanFlags(withClusterFlags(command, context), 'move the leader, which is the default')
    .requiredOption('--to <broker>', 'the id of the new leader', parseWholeNumber)
    .action((topic: string, partition: number, flags: MoveFlags) =>
      withCluster(context, flags, (cluster) => moveLeader(context, cluster, { topic, partition }, flags)),
    )
}

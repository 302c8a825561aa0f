/** Prints a reassignment plan. Runs it once it is confirmed. */

import type { Command } from 'commander'
import { describeReplicaRemoval } from '../../admin-tools/impact/losses.ts'
import { withCounter } from '../../admin-tools/impact/record-counter.ts'
import {
  type Cluster,
  formatReassignments,
  type PartitionMove,
  type PlannedReplication,
} from '../../client/internal.ts'
import { warnOfRestarts } from '../cluster/config-changes.ts'
import type { CliContext, ClusterFlags } from '../context.ts'
import { withPlanFlags } from '../grammar/flags.ts'
import { parseSize } from '../grammar/values.ts'
import { printRows, sizeText, warn } from '../output.ts'
import { confirmPlan, dryRunField } from '../safeguards.ts'
import { withAccount } from '../unfinished-work.ts'
import { ReassignmentRun } from './reassignment-run.ts'

export interface ReassignmentFlags {
  readonly execute?: boolean
  readonly dryRun?: boolean
  readonly wait?: boolean
  readonly throttle?: number
  readonly kafkaJson?: boolean
  readonly pending?: boolean
}

/** In bytes per second. */
const PLAUSIBLE_THROTTLE_MIN = 1_000

/** On this flag alone, released versions read `50M` as 50 MiB, and scripts keep that meaning. */
function parseThrottle(text: string): number {
  return parseSize(text.replace(/(?<=\d)[kmg]$/i, '$&iB'))
}

export function withReassignmentFlags(command: Command): Command {
  return withPlanFlags(command, 'execute the plan without a question')
    .option('--kafka-json', 'print the plan as kafka-reassign-partitions.sh does')
    .option('--no-wait', 'do not wait for the reassignments to complete')
    .option(
      '--throttle <rate>',
      'replication limit per broker in bytes per second, such as 50MB; it ends with the reassignments',
      parseThrottle,
    )
}

/** The topics whose replication factor the plan changes. A topic is as weak as its smallest assignment. */
function resizedTopics(plan: readonly PartitionMove[]): PlannedReplication[] {
  const factors = new Map<string, number>()
  for (const { topic, replicas, target } of plan)
    if (target.length !== replicas.length)
      factors.set(topic, Math.min(target.length, factors.get(topic) ?? target.length))
  return [...factors].map(([name, replicationFactor]) => ({ name, replicationFactor }))
}

export async function showReassignmentPlan(
  cluster: Cluster,
  context: CliContext,
  flags: ClusterFlags & ReassignmentFlags,
  plan: readonly PartitionMove[],
): Promise<void> {
  const rows = plan.map((entry) => ({
    topic: entry.topic,
    partition: entry.partition,
    before: entry.replicas.join(','),
    after: entry.target.join(','),
    beforeIds: entry.replicas,
    afterIds: entry.target,
    ...dryRunField(flags.execute === true),
  }))

  if (flags.kafkaJson === true)
    await context.terminal.write(
      formatReassignments(plan.map((move) => ({ ...move, replicas: move.target }))),
    )
  else await printRows(context.terminal, flags.output, rows, ['topic', 'partition', 'before', 'after'])
  const losses = await withCounter(cluster, (counter) => describeReplicaRemoval(counter, plan))
  for (const loss of losses) warn(context.terminal, loss)
  if (flags.throttle !== undefined && flags.throttle < PLAUSIBLE_THROTTLE_MIN)
    warn(context.terminal, `--throttle is ${sizeText(flags.throttle)} per second; write a unit, as in 50MB`)
  await warnOfRestarts(context.terminal, cluster, resizedTopics(plan))
}

/** Runs a plan that `showReassignmentPlan` has shown. `notes` end the account of a run that does not complete. */
export async function executeReassignmentPlan(
  cluster: Cluster,
  context: CliContext,
  flags: ClusterFlags & ReassignmentFlags,
  plan: readonly PartitionMove[],
  isComputed: boolean,
  notes: readonly string[] = [],
): Promise<void> {
  if (plan.length === 0) return
  const run = new ReassignmentRun(cluster, context.terminal, plan, { ...flags, isComputed })
  await withAccount(
    context.terminal,
    () => [...run.account(), ...notes],
    (signal) => run.execute(signal),
  )
}

export async function runReassignmentPlan(
  cluster: Cluster,
  context: CliContext,
  flags: ClusterFlags & ReassignmentFlags,
  plan: readonly PartitionMove[],
  isComputed = false,
): Promise<void> {
  await showReassignmentPlan(cluster, context, flags, plan)
  if (plan.length > 0 && (await confirmPlan(context.terminal, flags)))
    await executeReassignmentPlan(cluster, context, flags, plan, isComputed)
}

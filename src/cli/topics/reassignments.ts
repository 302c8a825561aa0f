/**
 * Prints a reassignment plan. With `--execute`, also sets the throttle, starts the reassignments and waits
 * for them.
 */

import type { Command } from 'commander'
import { ClientError } from '../../client/index.ts'
import {
  alterReassignments,
  type Cluster,
  type ConfigChange,
  changeConfigs,
  formatReassignments,
  ONCE,
  type PartitionMove,
  type PlannedReplication,
  unfinished,
} from '../../client/internal.ts'
import { warnOfRestarts } from '../cluster/config-changes.ts'
import type { CliContext, ClusterFlags } from '../context.ts'
import { withPlanFlags } from '../grammar/flags.ts'
import { parseSize } from '../grammar/values.ts'
import { CLEAR_LINE, countOf, printRows } from '../output.ts'

export interface ReassignmentFlags {
  readonly execute?: boolean
  readonly dryRun?: boolean
  readonly wait?: boolean
  readonly throttle?: number
  readonly kafkaJson?: boolean
}

const POLL_INTERVAL_MS = 500
/** Generous, because giving up during a reassignment would leave its throttle in place. */
const RETRY_TIMEOUT_MS = 60_000
const SCRUB_NOTICE =
  'Replicas are removed once a remaining one has read its whole log and found it intact. "sluice cluster health" shows corruption that delays this, and "sluice partition cancel" keeps them.\n'
const RATE_CONFIGS = ['leader.replication.throttled.rate', 'follower.replication.throttled.rate']
export const REPLICA_CONFIGS = [
  'leader.replication.throttled.replicas',
  'follower.replication.throttled.replicas',
]

/** On this flag alone, released versions read `50M` as 50 MiB, and scripts keep that meaning. */
function parseThrottle(text: string): number {
  return parseSize(text.replace(/(?<=\d)[kmg]$/i, '$&iB'))
}

export function withReassignmentFlags(command: Command): Command {
  return withPlanFlags(command, 'execute the plan instead of only printing it')
    .option('--kafka-json', 'print the plan as kafka-reassign-partitions.sh does')
    .option('--no-wait', 'do not wait for the reassignments to complete')
    .option(
      '--throttle <rate>',
      'replication limit per broker in bytes per second, such as 50MB',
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

export async function runReassignmentPlan(
  cluster: Cluster,
  context: CliContext,
  flags: ClusterFlags & ReassignmentFlags,
  plan: readonly PartitionMove[],
  isComputed = false,
): Promise<void> {
  const rows = plan.map((entry) => ({
    topic: entry.topic,
    partition: entry.partition,
    before: entry.replicas.join(','),
    after: entry.target.join(','),
    beforeIds: entry.replicas,
    afterIds: entry.target,
  }))

  if (flags.kafkaJson === true)
    await context.terminal.write(
      formatReassignments(plan.map((move) => ({ ...move, replicas: move.target }))),
    )
  else await printRows(context.terminal, flags.output, rows, ['topic', 'partition', 'before', 'after'])
  await warnOfRestarts(context.terminal, cluster, resizedTopics(plan))
  if (plan.length === 0 || flags.execute !== true) {
    if (plan.length > 0)
      context.terminal.writeError(
        'Nothing was changed. To execute this plan, repeat the command with --execute.\n',
      )
    return
  }

  try {
    if (flags.throttle !== undefined) await setThrottle(cluster, plan, flags.throttle)
    await alterReassignments(
      cluster,
      plan.map(({ topic, partition, target }) => ({ topic, partition, replicas: target })),
      { ...ONCE, ignoreDeleted: true, isComputed },
    )
  } catch (error) {
    if (flags.throttle !== undefined)
      await removeThrottleAfterFailure(cluster, context, flags, plan).catch((cause: unknown) => {
        context.terminal.writeError(`Failed to remove the throttle: ${cause}\n`)
      })
    throw error
  }

  if (
    plan.some(
      ({ replicas, target }) =>
        target.length < replicas.length && target.every((id) => replicas.includes(id)),
    )
  )
    context.terminal.writeError(SCRUB_NOTICE)
  if (flags.wait === false) return
  await awaitCompletion(cluster, context, plan)
  if (flags.throttle !== undefined) await setThrottle(cluster, plan, null)
}

/** Some reassignments may have started despite the failure. They keep their throttle until they complete. */
async function removeThrottleAfterFailure(
  cluster: Cluster,
  context: CliContext,
  flags: ReassignmentFlags,
  plan: readonly PartitionMove[],
): Promise<void> {
  const started = await cluster.retrying(() => unfinished(cluster, plan), RETRY_TIMEOUT_MS)
  if (started.length > 0) {
    if (flags.wait === false) return
    context.terminal.writeError(
      `Waiting for the throttled reassignments that started despite the error: ${started.length}\n`,
    )
    await awaitCompletion(cluster, context, started)
  }
  await setThrottle(cluster, plan, null)
}

async function awaitCompletion(
  cluster: Cluster,
  context: CliContext,
  plan: readonly PartitionMove[],
): Promise<void> {
  const { terminal } = context
  for (;;) {
    const remaining = await cluster.retrying(() => unfinished(cluster, plan), RETRY_TIMEOUT_MS)
    if (terminal.errorIsTerminal)
      terminal.writeError(
        `\rReassigned ${plan.length - remaining.length} of ${countOf(plan.length, 'partition')}`,
      )
    if (remaining.length === 0) break
    await cluster.pause(POLL_INTERVAL_MS)
  }
  terminal.writeError(
    `${terminal.errorIsTerminal ? CLEAR_LINE : ''}Reassigned ${countOf(plan.length, 'partition')}\n`,
  )
}

/**
 * Throttles the affected brokers and topics, or removes the throttle if the rate is null. Retries, so that a
 * broker failure or controller failover does not leave the throttle in place.
 */
function setThrottle(
  cluster: Cluster,
  plan: readonly PartitionMove[],
  bytesPerSecond: number | null,
): Promise<void> {
  const attempt = (): Promise<void> => setThrottleOnce(cluster, plan, bytesPerSecond)
  return bytesPerSecond === null ? cluster.retrying(attempt, RETRY_TIMEOUT_MS) : cluster.retrying(attempt)
}

async function setThrottleOnce(
  cluster: Cluster,
  plan: readonly PartitionMove[],
  bytesPerSecond: number | null,
): Promise<void> {
  const change = (name: string, value: string): ConfigChange =>
    bytesPerSecond === null ? { kind: 'delete', name } : { kind: 'set', name, value }
  const rates = RATE_CONFIGS.map((name) => change(name, String(bytesPerSecond)))
  const affected = new Set(plan.flatMap(({ replicas, target }) => [...replicas, ...target]))
  await cluster.refresh([])
  // A broker that is down cannot be reconfigured, and does not replicate anyway.
  for (const { nodeId } of cluster.nodes)
    if (affected.has(nodeId)) await changeConfigs(cluster, 'broker', String(nodeId), rates)
  for (const topic of new Set(plan.map((entry) => entry.topic)))
    await changeConfigs(
      cluster,
      'topic',
      topic,
      REPLICA_CONFIGS.map((name) => change(name, '*')),
    ).catch((error: unknown) => {
      // The topic was deleted after planning. The other topics must still be updated.
      if (!(error instanceof ClientError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION')) throw error
    })
}

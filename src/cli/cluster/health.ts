/** `sluice cluster health`: a verdict, the affected nodes and partitions, and exit code 1 unless all is well. */
import type { Command } from 'commander'
import {
  fetchHealthVerdict,
  type HealthReport as Health,
  type HealthVerdict,
} from '../../admin-tools/health.ts'
import { numberOrNull } from '../../client/internal.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { countOf, escapeControls, jsonText, table } from '../output.ts'
import { healthAdvice, withAdvice } from './health-advice.ts'

/** More would scroll the verdict away. JSON has all that the controller reports. */
const PARTITIONS_LISTED_MAX = 10

/** Keeps the controller's order of states, which starts with the worst. Within each, internal topics come last. */
function sortedPartitions({ partitions }: Health): Health['partitions'] {
  return [...Map.groupBy(partitions, ({ state }) => state).values()].flatMap((ofState) =>
    ofState.sort(
      (a, b) =>
        Number(a.topic.startsWith('_')) - Number(b.topic.startsWith('_')) ||
        a.topic.localeCompare(b.topic, 'en') ||
        a.partition - b.partition,
    ),
  )
}

function healthText(
  { problems, warnings, nodes, report: health }: HealthVerdict,
  advice: readonly string[],
): string {
  const hasHosts = nodes.some(({ hostId }) => hostId !== null)
  const rows = nodes.map(({ hostId, id, roles, state, outOfSyncCount, restart }) => ({
    host: hostId,
    node: id,
    roles,
    state,
    outOfSync: outOfSyncCount,
    safeToRestart: restart.verdict,
  }))
  const listed = sortedPartitions(health).slice(0, PARTITIONS_LISTED_MAX)
  const partitions = listed.map(({ topic, partition, state, replicas, isr }) => ({
    topic,
    partition,
    state,
    replicas: replicas.join(),
    isr: isr.join(),
  }))
  const { offlineCount, underMinIsrCount, unwritableCount, underReplicatedCount } = health
  const omitted = offlineCount + underMinIsrCount + unwritableCount + underReplicatedCount - partitions.length
  const verdict = [
    problems.length === 0 ? 'Healthy' : 'Unhealthy',
    ...problems.map((problem) => `- ${escapeControls(problem)}`),
    ...warnings.map((warning) => `Warning: ${escapeControls(warning)}`),
    ...(health.newestRestorePointAgeMs < 0
      ? []
      : [`Newest restore point: ${Math.round(health.newestRestorePointAgeMs / 1_000)} s ago`]),
    ...(health.quorumProblem === null
      ? []
      : [`The metadata of node ${health.reportingNodeId} may be stale.`]),
    ...advice,
  ]
  return [
    `${verdict.join('\n')}\n`,
    table(rows, [...(hasHosts ? ['host'] : []), 'node', 'roles', 'state', 'outOfSync', 'safeToRestart']),
    ...(partitions.length > 0 ? [table(partitions, ['topic', 'partition', 'state', 'replicas', 'isr'])] : []),
    ...(omitted > 0 ? [`${countOf(omitted, 'partition')} not listed; -o json has more\n`] : []),
  ].join('\n')
}

export function addHealthCommand(parent: Command, context: CliContext, name = 'health'): void {
  const { terminal } = context
  withClusterFlags(
    parent.command(name).description('check the quorum, nodes and partitions; exits with 1 if unhealthy'),
    context,
  ).action((flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      const verdict = await fetchHealthVerdict(cluster).catch((error: unknown) => {
        throw withAdvice(context, error)
      })
      const { problems, warnings, report: health } = verdict
      const { throttleTimeMs: _, errorCode: __, errorMessage: ___, ...fields } = health
      const ageMs = health.newestRestorePointAgeMs
      const json = {
        isHealthy: problems.length === 0,
        problems,
        ...fields,
        warnings,
        nodes: health.nodes.map((node) => ({
          ...node,
          interruptedTopicCount: numberOrNull(node.interruptedTopicCount),
        })),
        newestRestorePointAgeMs: ageMs < 0 ? null : ageMs,
      }
      await terminal.write(
        flags.output === 'table'
          ? healthText(verdict, healthAdvice(context, health))
          : `${jsonText(json, flags.output)}\n`,
      )
      if (problems.length > 0) terminal.setExitCode(1)
    }),
  )
}

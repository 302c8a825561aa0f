/** `sluice cluster health`: a verdict, the affected nodes and partitions, and exit code 1 unless all is well. */

import type { Command } from 'commander'
import { findStuckGroups } from '../../admin-tools/groups/stuck-groups.ts'
import {
  fetchHealthVerdict,
  type HealthReport as Health,
  type HealthVerdict,
} from '../../admin-tools/health.ts'
import { pauseText } from '../../common/reports/pauses.ts'
import { commandLine, commandWords } from '../command-line.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { countOf, escapeControls, jsonText, table } from '../output.ts'
import { healthAdvice, withAdvice } from './health-advice.ts'

/** More would scroll the verdict away. JSON has all that the controller reports. */
const PARTITIONS_LISTED_MAX = 10
const GROUPS_LISTED_MAX = 10

type GroupsVerdict = Awaited<ReturnType<typeof findStuckGroups>>

/** A stuck group is its application's problem, and must not keep a script from restarting a node. So the exit code ignores it. */
function groupLines({ stuck, paused, uncheckedCount }: GroupsVerdict, flags: ClusterFlags): string[] {
  const lines = stuck
    .toSorted((a, b) => Number(b.cause === 'failing') - Number(a.cause === 'failing'))
    .slice(0, GROUPS_LISTED_MAX)
    .flatMap(({ groupId, message }) => [
      `- Group ${escapeControls(groupId)} ${message}. To see why, and the way out:`,
      `    ${commandLine(commandWords('explain group', [groupId]), flags)}`,
    ])
  if (stuck.length > GROUPS_LISTED_MAX)
    lines.push(`${countOf(stuck.length - GROUPS_LISTED_MAX, 'stuck group')} not listed; -o json has all`)
  for (const one of paused.slice(0, GROUPS_LISTED_MAX))
    lines.push(escapeControls(`Group ${one.groupId} ${pauseText(one)}.`))
  if (paused.length > GROUPS_LISTED_MAX)
    lines.push(`${countOf(paused.length - GROUPS_LISTED_MAX, 'pause')} not listed; -o json has all`)
  if (uncheckedCount !== 0)
    lines.push(
      `The lag of ${uncheckedCount === null ? 'the groups' : countOf(uncheckedCount, 'group')} could not be checked.`,
    )
  return lines
}

/** The CLI can work around a wrong advertised address, but an application cannot. */
function headline(problemCount: number, stuckCount: number, isReachable: boolean): string {
  if (problemCount > 0) return 'Unhealthy'
  const reservations = [
    ...(isReachable ? [] : ['clients on this machine cannot reach every broker']),
    ...(stuckCount === 0 ? [] : [`${countOf(stuckCount, 'group')} ${stuckCount === 1 ? 'is' : 'are'} stuck`]),
  ]
  return reservations.length === 0 ? 'Healthy' : `Healthy, but ${reservations.join(', and ')}`
}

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
  groups: GroupsVerdict,
  isReachable: boolean,
  advice: readonly string[],
  flags: ClusterFlags,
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
    headline(problems.length, groups.stuck.length, isReachable),
    ...problems.map((problem) => `- ${escapeControls(problem)}`),
    ...groupLines(groups, flags),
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
    parent.command(name).description('check the nodes, partitions and groups; exits with 1 if unhealthy'),
    context,
  ).action((flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster, _options, unusableAddresses) => {
      const [verdict, groups] = await Promise.all([
        fetchHealthVerdict(cluster),
        findStuckGroups(cluster),
      ]).catch((error: unknown) => {
        throw withAdvice(context, error)
      })
      const { problems, warnings, report: health } = verdict
      const { throttleTimeMs: _, errorCode: __, errorMessage: ___, ...fields } = health
      const ageMs = health.newestRestorePointAgeMs
      const isReachable =
        unusableAddresses.size === 0 && !health.nodes.some((node) => node.isUp && node.isReachable === false)
      const json = {
        isHealthy: problems.length === 0,
        isReachable,
        problems,
        ...fields,
        warnings,
        stuckGroups: groups.stuck,
        pausedGroups: groups.paused,
        uncheckedGroupCount: groups.uncheckedCount,
        newestRestorePointAgeMs: ageMs < 0 ? null : ageMs,
      }
      await terminal.write(
        flags.output === 'table'
          ? healthText(verdict, groups, isReachable, healthAdvice(context, health), flags)
          : `${jsonText(json, flags.output)}\n`,
      )
      if (problems.length > 0) terminal.setExitCode(1)
    }),
  )
}

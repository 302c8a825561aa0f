/** `sluice group pause` and `resume`. Neither destroys anything, so they act at once. */
import type { Command } from 'commander'
import { awaitPaused, pauseGroup, resumeGroup } from '../../admin-tools/groups/pause.ts'
import type { Cluster } from '../../client/internal.ts'
import { durationText } from '../../protocol/durations.ts'
import { commandWords } from '../command-line.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { collectText } from '../grammar/repetition.ts'
import { parsePositiveDuration } from '../grammar/values.ts'
import { printEach } from '../output.ts'
import { withProgress } from '../progress.ts'
import { printUndo } from '../safeguards.ts'

interface PauseFlags extends ClusterFlags {
  readonly topic?: string[]
  readonly for?: number
}

/** A little more than the default rebalance timeout of kafkajs. */
const MEMBERS_WAIT_MS = 70_000

function scopeText(groupId: string, { topic: topics }: PauseFlags): string {
  return `group ${groupId}${topics === undefined ? '' : ` in ${topics.join(', ')}`}`
}

async function pause(
  context: CliContext,
  cluster: Cluster,
  groupId: string,
  flags: PauseFlags,
): Promise<void> {
  const { terminal } = context
  const { topic: topics, for: durationMs } = flags
  await pauseGroup(cluster, { groupId, topics, durationMs })
  printUndo(terminal, flags, [
    commandWords(
      'group resume',
      [groupId],
      topics?.flatMap((topic) => ['-t', topic]),
    ),
  ])

  const status = (): string => 'Waiting for the members to finish their records'
  if (!(await withProgress(context, status, () => awaitPaused(cluster, groupId, MEMBERS_WAIT_MS))))
    throw new Error(
      `the pause of ${scopeText(groupId, flags)} is stored, but a member is still busy after ${durationText(MEMBERS_WAIT_MS)}. It takes effect when that member's handler returns`,
    )
  await printEach(terminal, flags.output, [groupId], async () => ({
    text: `Paused ${scopeText(groupId, flags)}${durationMs === undefined ? '' : ` for ${durationText(durationMs)}`}`,
    fields: { group: groupId, topics: topics ?? null, durationMs: durationMs ?? null, paused: true },
  }))
}

async function resume(
  { terminal }: CliContext,
  cluster: Cluster,
  groupId: string,
  flags: PauseFlags,
): Promise<void> {
  const { topic: topics } = flags
  const resumed = await resumeGroup(cluster, { groupId, topics })
  await printEach(terminal, flags.output, [groupId], async () => ({
    text: `${resumed ? 'Resumed' : 'Found no pause of'} ${scopeText(groupId, flags)}`,
    fields: { group: groupId, topics: topics ?? null, resumed },
  }))
}

export function addPauseCommands(group: Command, context: CliContext): void {
  const add = (name: string, description: string, action: typeof pause): Command =>
    withClusterFlags(group.command(`${name} <group>`).description(description), context)
      .option('-t, --topic <name>', `${name} only this topic, repeatable`, collectText)
      .action((groupId: string, flags: PauseFlags) =>
        withCluster(context, flags, (cluster) => action(context, cluster, groupId, flags)),
      )
  add('pause', "stop a running group's reading, while its members stay connected", pause).option(
    '--for <duration>',
    'resume by itself after this time, such as 30m',
    parsePositiveDuration,
  )
  add('resume', 'let a paused group read again', resume)
}

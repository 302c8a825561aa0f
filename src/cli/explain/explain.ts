/** `sluice explain group|topic|partition`: causes and remedies, followed by the recent history. */

import type { Command } from 'commander'
import { explainGroupWithKeys } from '../../admin-tools/groups/stuck-groups.ts'
import { Client } from '../../client/index.ts'
import { type Explanation, explainTopic, type Finding } from '../../client/internal.ts'
import { durationText } from '../../protocol/durations.ts'
import { commandLine, commandWords } from '../command-line.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { parseWholeNumber } from '../grammar/values.ts'
import { countOf, escapeControls } from '../output.ts'
import { recordTextsOf } from '../records/texts.ts'

interface ExplainFlags extends ClusterFlags {
  readonly all?: boolean
}

interface ShownFinding extends Finding {
  /** It carries out the remedy. */
  readonly command?: string
}

const FINDINGS_PER_CAUSE = 3
const EVENTS_SHOWN = 20

function sentence({ topic, partition, message }: Finding): string {
  return `${topic === null ? '' : `${topic}-${partition}: `}${message}.`
}

function findingLines(findings: readonly ShownFinding[], showsAll: boolean): string[] {
  return [...Map.groupBy(findings, ({ cause }) => cause)].flatMap(([cause, same]) => {
    const shown = showsAll ? same : same.slice(0, FINDINGS_PER_CAUSE)
    const remedies = new Set(shown.flatMap(({ remedy }) => remedy ?? []))
    return [
      '',
      cause,
      ...shown.map((finding) => `  ${sentence(finding)}`),
      ...(shown.length < same.length ? [`  … and ${same.length - shown.length} more (--all)`] : []),
      ...[...remedies].map((remedy) => `  Remedy: ${remedy}`),
      ...shown.flatMap(({ command }) => (command === undefined ? [] : `    ${command}`)),
    ]
  })
}

/** Each remedy is shown once, at the latest event with its cause. */
function historyLines({ history, findings }: Explanation, showsAll: boolean): string[] {
  if (history.length === 0) return ['', 'The brokers have recorded no changes since they started.']
  const shown = showsAll ? history : history.slice(-EVENTS_SHOWN)
  const latest = new Map(shown.map((event) => [event.cause, event]))
  for (const { cause } of findings) latest.delete(cause)
  return [
    '',
    shown.length < history.length
      ? `History (the last ${shown.length} of ${history.length}; --all)`
      : 'History',
    ...shown.flatMap((event) => [
      `  ${new Date(event.timeMs).toISOString()}  ${sentence(event)}`,
      ...(event.remedy && latest.get(event.cause) === event ? [`    Remedy: ${event.remedy}`] : []),
    ]),
  ]
}

function print(
  { terminal }: CliContext,
  flags: ExplainFlags,
  title: string,
  explanation: Explanation,
): Promise<void> {
  if (flags.output !== 'table')
    return terminal.write(`${JSON.stringify(explanation, null, flags.output === 'json' ? 2 : 0)}\n`)
  const { findings, missingBrokers } = explanation
  const lines = [
    title,
    ...missingBrokers.map((id) => `Broker ${id} did not respond, so its part of the history is missing.`),
    ...(findings.length === 0 ? ['', 'Found no problem.'] : findingLines(findings, flags.all === true)),
    ...historyLines(explanation, flags.all === true),
  ]
  return terminal.write(`${lines.map(escapeControls).join('\n')}\n`)
}

function withSkipCommand(finding: Finding, groupId: string, flags: ExplainFlags): ShownFinding {
  const { topic, partition, offset, canIsolate } = finding
  if (offset === undefined) return finding
  // Only the application's log names the record then.
  const place = canIsolate ? [] : ['--offset', canIsolate === undefined ? `${offset}` : 'OFFSET']
  const words = commandWords('group skip', [groupId], ['-t', `${topic}`, '-p', `${partition}`, ...place])
  return { ...finding, command: commandLine(words, flags) }
}

export function addExplainCommands(program: Command, context: CliContext): void {
  const explain = program
    .command('explain')
    .description('say why a group, topic or partition behaves as it does')
  const command = (name: string, description: string): Command =>
    withClusterFlags(explain.command(name).description(description), context).option(
      '--all',
      'show every finding and the whole history',
    )
  command('group <group>', 'why a group lags or rebalanced, and at which record it fails').action(
    (groupId: string, flags: ExplainFlags) =>
      withCluster(context, flags, async (cluster) => {
        const texts = await recordTextsOf(context, flags)
        const found = await explainGroupWithKeys(Client.untraced(cluster), cluster, groupId, () => texts)
        const wait = found.waitMs ? `, oldest unread for ${durationText(found.waitMs)}` : ''
        const title = `Group ${groupId}: ${found.state}, ${countOf(found.memberCount, 'member')}, lag ${found.lag}${wait}`
        const findings = found.findings.map((finding) => withSkipCommand(finding, groupId, flags))
        await print(context, flags, title, { ...found, findings })
      }),
  )
  const questions = 'why the ISR shrank, why read_committed is stuck, and what retention waits for'
  command('topic <topic>', questions).action((topic: string, flags: ExplainFlags) =>
    withCluster(context, flags, async (cluster) =>
      print(context, flags, `Topic ${topic}`, await explainTopic(cluster, topic)),
    ),
  )
  command('partition <topic>', 'the same for one partition')
    .argument('<partition>', 'partition number', parseWholeNumber)
    .action((topic: string, partition: number, flags: ExplainFlags) =>
      withCluster(context, flags, async (cluster) =>
        print(
          context,
          flags,
          `Partition ${topic}-${partition}`,
          await explainTopic(cluster, topic, partition),
        ),
      ),
    )
}

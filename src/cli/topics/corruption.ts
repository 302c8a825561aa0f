/** `sluice partition verify` and `sluice partition discard-corrupt`. */

import type { Command } from 'commander'
import { fetchPartitions } from '../../admin-tools/records/positions.ts'
import type {
  PartitionVerification,
  ReplicaDifference,
  TopicPartition,
  VerifyProgress,
} from '../../client/index.ts'
import {
  Admin,
  type Cluster,
  type DiscardReport,
  discardCorruptRecords,
  partitionName,
} from '../../client/internal.ts'
import { corruptionRemedy, offsetsText } from '../../common/reports/corruption.ts'
import { commandList, commandWords } from '../command-line.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags, withPlanFlags } from '../grammar/flags.ts'
import { collectNumbers } from '../grammar/repetition.ts'
import { parseWholeNumber } from '../grammar/values.ts'
import { countOf, printNotes, printResult, printRows, sizeText } from '../output.ts'
import { perSecond, withProgress } from '../progress.ts'
import { dryRunField, runWithPlan } from '../safeguards.ts'
import { withAccount } from '../unfinished-work.ts'

interface VerifyFlags extends ClusterFlags {
  readonly partitions?: number[]
}

interface DiscardFlags extends ClusterFlags {
  readonly execute?: boolean
  readonly ignoreUnreachable?: boolean
}

const EXIT_CODES: Readonly<Record<PartitionVerification['status'], number>> = {
  valid: 0,
  repaired: 0,
  incomplete: 1,
  different: 2,
  corrupt: 2,
}

const CONTINUE_DISCARD = 'To discard on the other replicas too, repeat the command.'

const DIFFERENCES: Readonly<Record<ReplicaDifference['kind'], string>> = {
  content: 'their batches are not the same',
  bounds: 'their batches overlap, with different bounds',
  moved: 'they have the same batch at different offsets',
  missing: 'only one of them has records there',
}

function findingLines({ topic, partition, replicas, differences }: PartitionVerification): string[] {
  const corrupt = replicas.flatMap(({ brokerId, corruptRanges }) =>
    corruptRanges.map((range) =>
      range.state === 'repaired'
        ? `broker ${brokerId} was corrupt at ${offsetsText(range)}, and is repaired.`
        : `broker ${brokerId} is corrupt at ${offsetsText(range)}. ${corruptionRemedy({ topic, partition, ...range })}`,
    ),
  )
  const different = differences.map(
    (one) =>
      `brokers ${one.brokerIds.join(' and ')} differ at ${offsetsText(one)}: ${DIFFERENCES[one.kind]}.`,
  )
  return [...corrupt, ...different].map((text) => `${topic}-${partition}: ${text}`)
}

function verifyLines(results: readonly PartitionVerification[]): string[] {
  const replicas = results.flatMap((result) => result.replicas)
  const failed = replicas.filter(({ error }) => error !== null)
  const failures = [...Map.groupBy(failed, ({ brokerId }) => brokerId)].map(
    ([brokerId, all]) =>
      `Broker ${brokerId} did not verify ${countOf(all.length, 'replica')}: ${all[0]?.error}`,
  )
  const checkedBytes = replicas.reduce((sum, replica) => sum + replica.checkedBytes, 0)
  const counts = [...Map.groupBy(results, ({ status }) => status)].map(
    ([status, { length }]) => `${length} ${status}`,
  )
  return [
    ...results.flatMap(findingLines),
    ...(results.some(({ differences }) => differences.length > 0)
      ? [
          'Inspect the replicas that differ with `sluice log dump`, and replace the wrong one with `sluice partition reassign`.',
        ]
      : []),
    ...failures,
    `Checked ${sizeText(checkedBytes)} in ${countOf(results.length, 'partition')}${counts.length > 0 ? `: ${counts.join(', ')}` : ''}`,
  ]
}

function progressText(
  { topic, partition, doneCount, partitionCount, readBytes }: VerifyProgress,
  elapsedMs: number,
): string {
  const read = `${sizeText(readBytes)} read, ${sizeText(perSecond(readBytes, elapsedMs))}/s`
  return `Partition ${doneCount + 1} of ${partitionCount}, ${read}: ${topic}-${partition}`
}

/** The commands that check those of `selected` that have no complete result. */
function remainderLines(
  selected: readonly TopicPartition[],
  results: readonly PartitionVerification[],
  flags: ClusterFlags,
): string[] {
  const checked = new Set(
    results.filter(({ replicas }) => replicas.every(({ error }) => error === null)).map(partitionName),
  )
  const rest = selected.filter((one) => !checked.has(partitionName(one)))
  const commands = [...Map.groupBy(rest, ({ topic }) => topic)].map(([topic, all]) =>
    commandWords('partition verify', [topic], ['--partitions', all.map(({ partition }) => partition).join()]),
  )
  return commandList(`To check the remaining ${countOf(rest.length, 'partition')}, run`, commands, flags)
}

async function verify(
  context: CliContext,
  cluster: Cluster,
  topics: readonly string[],
  flags: VerifyFlags,
): Promise<void> {
  const { partitions, output } = flags
  const { terminal } = context
  if (topics.length === 0 && partitions !== undefined) throw new Error('--partitions requires a topic')
  const admin = new Admin(cluster)
  const names = topics.length > 0 ? topics : await admin.listTopics({ includeInternal: true })
  const selected =
    partitions === undefined
      ? await fetchPartitions(cluster, names)
      : names.flatMap((topic) => partitions.map((partition) => ({ topic, partition })))

  let latest: VerifyProgress | null = null
  const results: PartitionVerification[] = []
  const options = {
    onProgress: (progress: VerifyProgress): void => {
      latest = progress
    },
    onResult: (result: PartitionVerification): void => void results.push(result),
  }
  await withProgress(
    context,
    (elapsedMs) => latest && progressText(latest, elapsedMs),
    () =>
      withAccount(
        terminal,
        () => (latest === null ? [] : [...verifyLines(results), ...remainderLines(selected, results, flags)]),
        (signal) => admin.verifyPartitions(selected, { ...options, signal }),
      ),
  )

  if (output === 'table') await printResult(terminal, output, verifyLines(results), {})
  else
    await printRows(
      terminal,
      output,
      results.map((result) => ({ ...result })),
      [],
    )
  printNotes(terminal, remainderLines(selected, results, flags))
  terminal.setExitCode(results.reduce((code, { status }) => Math.max(code, EXIT_CODES[status]), 0))
}

export function addVerify(parent: Command, context: CliContext): void {
  const command = parent
    .command('verify [topic...]')
    .description(
      'check and compare the replicas of all partitions, or of the given topics; exits with 2 if one is corrupt or differs',
    )
    .option('--partitions <numbers>', 'only these partitions; repeatable', collectNumbers)
  withClusterFlags(command, context).action((topics: string[], flags: VerifyFlags) =>
    withCluster(context, flags, (cluster) => verify(context, cluster, topics, flags)),
  )
}

function discardLines(
  name: string,
  { executed, lost, unreachable, warnings, errors }: DiscardReport,
  flags: DiscardFlags,
): string[] {
  const lines = [
    ...lost.map((range) =>
      range.keptAt === null
        ? `Broker ${range.brokerId} would lose ${offsetsText(range)} of ${name}`
        : `Broker ${range.brokerId} discarded ${offsetsText(range)} of ${name}, and kept the bytes in ${range.keptAt}`,
    ),
    ...unreachable.map(({ brokerId, reason }) => `Broker ${brokerId} may have a valid copy, but ${reason}`),
    ...warnings.map((warning) => `Warning: ${warning}`),
  ]
  if (lost.length + warnings.length + errors.length === 0)
    lines.push(
      `No reachable replica of ${name} knows of records that are beyond repair. \`sluice partition verify\` checks every segment.`,
    )
  else if (!executed && flags.execute !== true)
    lines.push('Nothing was discarded. Run again with --execute to accept this.')
  return lines
}

function discardAccount(begun: readonly number[]): string[] {
  if (begun.length === 0) return ['Nothing was discarded.']
  return [
    `These brokers may have discarded records, and their logs say which: ${begun.join(', ')}`,
    CONTINUE_DISCARD,
  ]
}

export function addDiscardCorrupt(parent: Command, context: CliContext): void {
  const command = parent
    .command('discard-corrupt <topic>')
    .argument('<partition>', 'partition number', parseWholeNumber)
    .description('give up corrupt records that no replica can repair, after you confirm the plan')
    .option('--ignore-unreachable', 'continue although a replica that may have a valid copy is unreachable')
  withClusterFlags(withPlanFlags(command, 'discard the records'), context).action(
    (topic: string, partition: number, flags: DiscardFlags) =>
      withCluster(context, flags, (cluster) =>
        runWithPlan(context.terminal, flags, async (execute) => {
          const options = {
            execute,
            ignoresUnreachable: flags.ignoreUnreachable === true,
          }
          let begun: readonly number[] = []
          const report = await withAccount(
            context.terminal,
            () => discardAccount(begun),
            (signal) =>
              discardCorruptRecords(
                cluster,
                { topic, partition },
                {
                  ...options,
                  onExecute(brokerId) {
                    signal.throwIfAborted()
                    begun = [...begun, brokerId]
                  },
                },
              ),
          )
          const lines = discardLines(partitionName({ topic, partition }), report, { ...flags, execute })
          await printResult(context.terminal, flags.output, lines, {
            topic,
            partition,
            ...report,
            ...dryRunField(execute),
          })

          if (options.execute && !report.executed)
            throw new Error(
              'nothing was discarded: bring the unreachable brokers back, or add --ignore-unreachable if their data is gone',
            )
          if (report.errors.length > 0)
            throw new Error([...report.errors, ...(report.executed ? [CONTINUE_DISCARD] : [])].join('\n'))
          return report.lost.length + report.warnings.length > 0
        }),
      ),
  )
}

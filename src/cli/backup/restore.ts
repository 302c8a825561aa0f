/** `sluice restore`: writes a restore point to an empty data directory. It needs only the bucket. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import { withoutUnits } from '../../common/config/units.ts'
import { lossesByPartition } from '../../common/reports/restore-losses.ts'
import type { CliContext } from '../context.ts'
import { outputOption, withPlanFlags } from '../grammar/flags.ts'
import { collectEach, collectText } from '../grammar/repetition.ts'
import { parseWholeNumber } from '../grammar/values.ts'
import { countOf, type OutputFormat, printResult, sizeText, table, warn } from '../output.ts'
import { perSecond, withProgress } from '../progress.ts'
import { askToContinue, dryRunField, runWithPlan } from '../safeguards.ts'
import type { SecurityHost } from '../security/security.ts'
import { Stopped, withAccount } from '../unfinished-work.ts'
import {
  type BucketFlags,
  bucketOf,
  type ConfigOverride,
  choiceOf,
  type OpenBucket,
  type PointFlags,
  pointRow,
  type RestorePlan,
  type RestoreResult,
  storeTimeoutOption,
  withBucketFlags,
  withPointFlags,
} from './bucket.ts'
import { lossAmount, printLosses } from './losses.ts'
import { copyTime, restoreWarnings } from './partial-points.ts'

interface Flags extends BucketFlags, PointFlags {
  readonly from: string
  readonly dataDir: string
  readonly nodeId: number
  readonly clusterId?: string
  readonly topic?: readonly string[]
  readonly excludeTopic?: readonly string[]
  readonly config?: readonly ConfigOverride[]
  readonly acceptLoss?: boolean
  readonly restart?: boolean
  readonly storeTimeout: number
  readonly execute?: boolean
  readonly output: OutputFormat
}

function parseDirectory(text: string): string {
  if (text.trim() === '') throw new InvalidArgumentError('expected a path.')
  return text
}

function parseNodeId(text: string): number {
  const nodeId = parseWholeNumber(text)
  if (nodeId >= 2 ** 31) throw new InvalidArgumentError('expected a node id below 2147483648.')
  return nodeId
}

function parseClusterId(text: string): string {
  if (!/^[\w.-]{1,100}$/.test(text))
    throw new InvalidArgumentError('expected letters, digits, dots, dashes and underscores.')
  return text
}

function parseOverride(text: string): ConfigOverride {
  const [, pattern = '*', name, value = ''] = /^(?:([^:=]+):)?([^:=]+)=(.*)$/.exec(text) ?? []
  if (name === undefined) throw new InvalidArgumentError('expected key=value or pattern:key=value.')
  return { pattern, name, value: withoutUnits({ [name]: value })[name] as string }
}

function planText({ point, topics, omittedTopics, isResumed }: RestorePlan): string {
  const rows = topics.map(({ topic, partitions, replicationFactor, sizeBytes, isExcluded }) => ({
    topic,
    partitions,
    replicas: replicationFactor,
    size: isExcluded ? 'without records' : sizeText(sizeBytes),
  }))
  const heading = `Point ${point.id} of cluster ${point.clusterId}, from ${new Date(point.timeMs).toISOString()}`
  const omitted = omittedTopics.length === 0 ? '' : `Left out: ${omittedTopics.join(', ')}\n\n`
  const resumed = isResumed ? '\nThis resumes its interrupted restore. To begin again, add --restart.' : ''
  return `${heading}${resumed}\n\n${table(rows, ['topic', 'partitions', 'replicas', 'size'])}\n${omitted}`
}

function totalOf({ topics }: RestorePlan, field: 'sizeBytes' | 'tieredBytes'): number {
  return topics.reduce((sum, topic) => sum + topic[field], 0)
}

function printWarnings({ terminal }: CliContext, plan: RestorePlan, flags: Flags): void {
  const { warnings, omitsCredentials, lacksRetention, writerAgeMs } = plan
  for (const warning of warnings) warn(terminal, `${warning}.`)
  for (const warning of restoreWarnings(plan.stalePartitions)) warn(terminal, warning)
  if (flags.acceptLoss && !flags.execute)
    warn(
      terminal,
      'A plan lists only missing tiered segments. `sluice backup verify --from URL` lists all losses.',
    )
  if (omitsCredentials)
    warn(
      terminal,
      'The backup is not encrypted, so it has no SCRAM users, delegation tokens or secret configs. Create them again.',
    )
  if (lacksRetention)
    warn(
      terminal,
      "This point lacks the retention and cleanup policy that topics had from the brokers' config files. Start the nodes with the same log.retention.* and log.cleanup.policy, or add --config retention.ms=-1.",
    )
  const tieredBytes = totalOf(plan, 'tieredBytes')
  if (tieredBytes > 0)
    warn(
      terminal,
      `${sizeText(tieredBytes)} stay in tiered storage. Start the nodes with the same object.store.url and key, and keep its objects.`,
    )
  // `deploy restore` has looked at the nodes, and says what it found.
  if (writerAgeMs !== null && !terminal.environment.SLUICE_NODES_SURVEYED)
    warn(
      terminal,
      `A cluster wrote to this bucket ${Math.round(writerAgeMs / 1_000)} s ago, and may still run with newer records. If one node has lost its disk, do not restore: start it on an empty directory, and it copies from the others.`,
    )
}

async function executePlan(context: CliContext, plan: RestorePlan, flags: Flags): Promise<RestoreResult> {
  const totalBytes = totalOf(plan, 'sizeBytes') + (flags.acceptLoss ? totalOf(plan, 'tieredBytes') : 0)
  let restoredBytes = 0
  let downloadedBytes = 0
  const status = (elapsedMs: number): string =>
    `Restoring ${sizeText(restoredBytes)} of ${sizeText(totalBytes)}, ${sizeText(perSecond(downloadedBytes, elapsedMs))}/s`
  const onProgress = (addedBytes: number, isResumed: boolean): void => {
    restoredBytes += addedBytes
    if (!isResumed) downloadedBytes += addedBytes
  }

  const account = (cause: unknown): string[] =>
    restoredBytes === 0 && !(cause instanceof Stopped)
      ? []
      : [
          `${sizeText(restoredBytes)} of ${sizeText(totalBytes)} are restored, so start no node on ${flags.dataDir} yet.`,
          `The next attempt resumes where this one stopped: repeat the command${flags.restart ? ' without --restart' : ''}.`,
        ]
  return withProgress(context, status, () =>
    withAccount(context.terminal, account, () => plan.execute(onProgress)),
  )
}

/** The script of a deployment runs this program in a container, which keeps only two directories when it ends. */
function checkLasting({ terminal }: CliContext, security: SecurityHost, directory: string): void {
  const { SLUICE_SHELL_RELAY: relay, SLUICE_DEPLOYMENT: deployment } = terminal.environment
  if (!relay || !deployment) return
  const { files, quote } = security
  const path = `${files.absolutePath(directory)}/`
  if ([deployment, terminal.workingDirectory].some((mounted) => path.startsWith(`${mounted}/`))) return
  throw new Error(
    `${directory} is in a container that ends with this command, so nothing was restored. To restore the cluster:\n  ${quote(`${deployment}/sluice`)} deploy restore`,
  )
}

async function restore(
  context: CliContext,
  open: OpenBucket,
  security: SecurityHost,
  flags: Flags,
): Promise<void> {
  const { terminal } = context
  if (flags.execute) checkLasting(context, security, flags.dataDir)
  const { dataDir: directory, nodeId, clusterId, execute = false, output } = flags
  const bucket = await bucketOf(context, open, flags.from, flags)
  const plan = await bucket.plan(choiceOf(context, flags), {
    directory,
    nodeId,
    clusterId,
    topics: flags.topic,
    excludedTopics: flags.excludeTopic,
    configs: flags.config,
    acceptsLoss: flags.acceptLoss,
    restarts: flags.restart,
    atText: flags.at,
    storeTimeoutMs: flags.storeTimeout,
    onNotice: (text) => warn(terminal, text),
  })
  const { point, topics, omittedTopics, omitsCredentials, warnings, isResumed } = plan
  if (output === 'table') await terminal.write(planText(plan))
  printWarnings(context, plan, flags)
  if (execute && plan.writerAgeMs !== null) await askToContinue(terminal, 'Restore anyway?')

  const { losses, reportFile } = execute
    ? await executePlan(context, plan, flags)
    : { losses: plan.losses, reportFile: null }
  await printLosses(context, output, losses)

  const amount = `${countOf(topics.length, 'topic')} and ${sizeText(totalOf(plan, 'sizeBytes'))}`
  const summary = execute
    ? [
        `Restored ${amount} into ${directory}.`,
        ...(losses.length > 0 ? [`Lost ${lossAmount(losses)}. The list is in ${reportFile}.`] : []),
        `Start node ${nodeId} on it with its usual options, and the other nodes on empty directories. They copy from node ${nodeId}.`,
        'Writes begin when a majority of the voters has joined. The restore is complete when `sluice cluster health` passes.',
      ]
    : `Nothing was changed. To restore ${amount} into ${directory} for node ${nodeId}, repeat the command with --execute.`
  const fields = {
    point: pointRow(point),
    topics,
    omitsCredentials,
    lacksRetention: plan.lacksRetention,
    writerAgeMs: plan.writerAgeMs,
    stalePartitions: plan.stalePartitions.map(({ asOfMs, ...rest }) => ({ ...rest, asOf: copyTime(asOfMs) })),
    dataDir: directory,
    nodeId,
    isRestored: execute,
    ...dryRunField(execute),
    isResumed,
    omittedTopics,
    warnings,
    losses: lossesByPartition(losses),
    reportFile,
  }
  await printResult(terminal, output, summary, fields)
}

export function addRestoreCommand(
  program: Command,
  context: CliContext,
  open: OpenBucket,
  security: SecurityHost,
): void {
  const command = program.command('restore').description('restore a cluster from the bucket of its backup')
  withBucketFlags(command, new Option('--from <url>', "the cluster's object.store.url").makeOptionMandatory())
  withPointFlags(command)
    .requiredOption(
      '--data-dir <dir>',
      'an empty directory for one node, which will hold all data at first',
      parseDirectory,
    )
    .option(
      '--node-id <id>',
      'the node that will start on the directory; it must be a voter and a broker',
      parseNodeId,
      1,
    )
    .option('--cluster-id <id>', 'another id for the restored cluster', parseClusterId)
    .option('--topic <pattern>', 'restore only these topics, with * and ?; repeatable', collectText)
    .option('--exclude-topic <pattern>', 'leave these topics out; repeatable', collectText)
    .option(
      '-c, --config <key=value>',
      'replace a config of all topics, or of some with pattern:key=value; repeatable',
      collectEach(parseOverride),
    )
    .option('--accept-loss', 'go on past missing and corrupt objects, and list the lost offsets')
    .option('--restart', 'discard an interrupted restore in the directory instead of resuming it')
    .addOption(storeTimeoutOption())
    .addOption(outputOption())
  withPlanFlags(command, 'restore; without it, only show what would be restored').action((flags: Flags) =>
    runWithPlan(context.terminal, flags, async (execute) => {
      await restore(context, open, security, { ...flags, execute })
      return true
    }),
  )
}

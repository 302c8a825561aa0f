/** `sluice backup`: creates, lists and verifies restore points, and shows whether backups keep up. */

import { type Command, Option } from 'commander'
import {
  type Cluster,
  createRestorePoint,
  fetchBackupStatus,
  listRestorePoints,
  type RestorePointListing,
  verifyRestorePoint,
} from '../../client/internal.ts'
import { type Loss, lossesByPartition } from '../../common/reports/restore-losses.ts'
import type { BackupResponse } from '../../protocol/extensions/backup.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { parseDuration } from '../grammar/values.ts'
import { countOf, printResult, printRows, sizeText, warn } from '../output.ts'
import { withProgress } from '../progress.ts'
import { isRefusal, Stopped, withAccount } from '../unfinished-work.ts'
import {
  type Bucket,
  type BucketFlags,
  bucketOf,
  choiceOf,
  type OpenBucket,
  type PointFlags,
  pointRow,
  storeTimeoutOption,
  withBucketFlags,
  withPointFlags,
} from './bucket.ts'
import { lossAmount, printLosses } from './losses.ts'
import { partialPointWarning, stalenessText } from './partial-points.ts'
import { addProbeCommand } from './probe.ts'

type Points = Pick<Bucket, 'list' | 'verify'>

const CREATE_TIMEOUT_MS = 600_000

function describePoint({ id, topicCount, sizeBytes }: RestorePointListing): string {
  return `${id}: ${countOf(topicCount, 'topic')}, ${sizeText(sizeBytes)}`
}

function pointsOf(cluster: Cluster): Points {
  return {
    list: () => listRestorePoints(cluster),
    verify: (choice, onProgress, options) => verifyRestorePoint(cluster, choice, onProgress, options),
  }
}

function statusLines(status: BackupResponse): string[] {
  const { url, isEncrypted, intervalMs, newestPointMs, newestPointAgeMs, pendingBytes, problem } = status
  if (!status.isEnabled && problem === null)
    return [
      'Backups are off. To start them, set object.store.url, backup.key.file and backup.enable=true on every broker.',
    ]
  const newest = `${new Date(newestPointMs).toISOString()}, ${Math.round(newestPointAgeMs / 1_000)} s ago`
  return [
    `Store: ${url ?? 'none'} (${isEncrypted ? 'encrypted' : 'not encrypted, without users and tokens'})`,
    `Newest point: ${newestPointMs < 0 ? 'none' : newest}${status.isOverdue ? ' (overdue)' : ''}`,
    `Interval: ${intervalMs / 1_000} s`,
    `Stored: ${sizeText(status.storedBytes)}`,
    ...(pendingBytes > 0 ? [`To upload: about ${sizeText(pendingBytes)}`] : []),
    ...(problem === null ? [] : [`Problem: ${problem}`]),
    ...status.warnings.map((warning) => `Warning: ${warning}`),
    ...status.restores.map(({ topic, restoredBytes, sizeBytes, failure }) =>
      failure === null
        ? `Restoring ${topic}: ${sizeText(restoredBytes)} of ${sizeText(sizeBytes)}`
        : `The restore of ${topic} failed. ${failure}. Delete the topic.`,
    ),
  ]
}

async function printStatus(
  { terminal }: CliContext,
  cluster: Cluster,
  { output }: ClusterFlags,
): Promise<void> {
  const status = await fetchBackupStatus(cluster)
  const { isEnabled, url, isEncrypted, leaderId, intervalMs, retentionMs, isOverdue, problem } = status
  const hasPoint = status.newestPointMs >= 0
  await printResult(terminal, output, statusLines(status), {
    ...{ isEnabled, url, isEncrypted, leaderId, intervalMs, retentionMs, isOverdue, problem },
    newestPointTime: hasPoint ? new Date(status.newestPointMs).toISOString() : null,
    newestPointAgeMs: hasPoint ? status.newestPointAgeMs : null,
    storedBytes: status.storedBytes,
    pendingBytes: Math.round(status.pendingBytes),
    restores: status.restores,
    warnings: status.warnings,
  })
  if (isOverdue || problem !== null) terminal.setExitCode(1)
}

async function create(
  context: CliContext,
  cluster: Cluster,
  flags: ClusterFlags & { timeout: number },
): Promise<void> {
  const { terminal, world } = context
  const deadlineMs = world.clock.monotonicMs() + flags.timeout
  let pendingBytes = 0
  let reported: string | null = null
  const account = (cause: unknown): string[] =>
    isRefusal(cause)
      ? []
      : [
          'No new restore point is confirmed, though the cluster may still complete one. To wait for one, repeat the command.',
        ]
  const onStatus = (status: BackupResponse): void => {
    pendingBytes = status.pendingBytes
    if (status.problem !== null && status.problem !== reported)
      warn(terminal, `${status.problem.replace(/\.$/, '')}. Still waiting.`)
    reported = status.problem
    if (world.clock.monotonicMs() > deadlineMs)
      throw new Error(
        'No restore point was completed in time. The cluster keeps trying; see `sluice backup status`.',
      )
  }

  const point = await withProgress(
    context,
    () => `Creating a restore point${pendingBytes > 0 ? `, about ${sizeText(pendingBytes)} to upload` : ''}`,
    () => withAccount(terminal, account, () => createRestorePoint(cluster, onStatus)),
  )
  await printResult(
    terminal,
    flags.output,
    `Created the restore point ${describePoint(point)}`,
    pointRow(point),
  )

  // A script that goes on to destroy the cluster relies on a point with every record.
  if (point.staleCount > 0) warn(terminal, partialPointWarning(point))
  if (point.isDamaged) warn(terminal, 'The point needs a damaged object. See `sluice bucket status`.')
  if (point.staleCount > 0 || point.isDamaged) terminal.setExitCode(1)
}

async function list({ terminal }: CliContext, source: Points, { output }: ClusterFlags): Promise<void> {
  const { points, warnings } = await source.list()
  if (points.length === 0 && warnings[0] !== undefined) throw new Error(warnings[0])
  for (const warning of warnings) warn(terminal, warning)

  const byTime = points.toSorted((a, b) => a.timeMs - b.timeMs)
  const rows = byTime.map((point) => ({
    ...pointRow(point),
    backupRole: point.backupRole,
    ...(output === 'table' && {
      topics: point.topicCount,
      size: sizeText(point.sizeBytes),
      stale: stalenessText(point),
    }),
  }))
  const hasSeveralBackups = points.some(({ backupId }) => backupId !== points[0]?.backupId)
  await printRows(terminal, output, rows, [
    'id',
    'time',
    'topics',
    'size',
    ...(points.some(({ staleCount }) => staleCount > 0) ? ['stale'] : []),
    ...(points.some(({ isDamaged }) => isDamaged) ? ['isDamaged'] : []),
    ...(hasSeveralBackups ? ['backupId', 'backupRole'] : []),
  ])
}

async function verify(
  context: CliContext,
  source: Points,
  flags: ClusterFlags & PointFlags & { storeTimeout: number },
): Promise<void> {
  let status = 'Reading the restore point'
  let verifiedBytes = 0
  let begun: RestorePointListing | null = null
  const onProgress = (point: RestorePointListing, addedBytes: number): void => {
    const { id, sizeBytes } = point
    begun = point
    verifiedBytes += addedBytes
    status = `Verifying ${id}: ${sizeText(verifiedBytes)} of ${sizeText(sizeBytes)}`
  }

  const { terminal } = context
  const losses: Loss[] = []
  const options = {
    storeTimeoutMs: flags.storeTimeout,
    onNotice: (text: string) => warn(terminal, text),
    onLoss: (loss: Loss) => void losses.push(loss),
  }
  const account = (cause: unknown): string[] => {
    if (begun === null) return cause instanceof Stopped ? ['Nothing is verified yet.'] : []
    return [
      `The point ${begun.id} is not verified: ${sizeText(verifiedBytes)} of ${sizeText(begun.sizeBytes)} were read.`,
      ...(losses.length > 0 ? [`It is damaged: so far, it cannot supply ${lossAmount(losses)}.`] : []),
      `To verify it from its start, repeat the command with --point ${begun.id}.`,
    ]
  }
  const point = await withProgress(
    context,
    () => status,
    () => withAccount(terminal, account, () => source.verify(choiceOf(context, flags), onProgress, options)),
  )

  await printLosses(context, flags.output, losses)
  for (const reason of new Set(losses.map((loss) => loss.reason))) warn(terminal, `${reason}.`)
  const summary =
    losses.length === 0
      ? `Verified the restore point ${describePoint(point)}`
      : `The restore point ${point.id} is damaged: it cannot supply ${lossAmount(losses)}.`
  const fields = {
    ...pointRow(point),
    isDamaged: losses.length > 0,
    verifiedBytes,
    losses: lossesByPartition(losses),
  }
  await printResult(terminal, flags.output, summary, fields)
  if (losses.length > 0) terminal.setExitCode(1)
}

export function addBackupCommands(program: Command, context: CliContext, open: OpenBucket): void {
  const backup = program.command('backup').description('manage the restore points in the object store')
  const add = (name: string, description: string): Command =>
    withClusterFlags(backup.command(name).description(description), context)
  const addReader = <Flags extends ClusterFlags>(
    command: Command,
    work: (context: CliContext, source: Points, flags: Flags) => Promise<void>,
  ): Command =>
    withBucketFlags(
      command,
      new Option('--from <url>', 'read this bucket directly, without a cluster'),
    ).action(async (flags: Flags & BucketFlags) => {
      if (flags.from !== undefined)
        return await work(context, await bucketOf(context, open, flags.from, flags), flags)
      if (flags.keyFile ?? flags.endpoint ?? flags.region)
        throw new Error('--key-file, --endpoint and --region need --from')
      await withCluster(context, flags, (cluster) => work(context, pointsOf(cluster), flags))
    })

  add('create', 'write a restore point now, and wait until it is complete')
    .addOption(
      new Option('--timeout <duration>', 'how long to wait')
        .argParser(parseDuration)
        .default(CREATE_TIMEOUT_MS, '10m'),
    )
    .action((flags) => withCluster(context, flags, (cluster) => create(context, cluster, flags)))
  addReader(add('list', 'list the restore points, oldest first'), list)
  add('status', 'show the age of the newest point; exits with 1 if backups are overdue or failing').action(
    (flags) => withCluster(context, flags, (cluster) => printStatus(context, cluster, flags)),
  )
  addReader(
    withPointFlags(add('verify', 'read a restore point back and check every byte')).addOption(
      storeTimeoutOption(),
    ),
    verify,
  )
  addProbeCommand(backup, context, open)
}

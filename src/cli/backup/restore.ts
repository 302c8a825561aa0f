/** `sluice restore`: writes a restore point to an empty data directory. It needs only the bucket. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import { type CliContext, outputOption, parseWholeNumber, withPlanFlags } from '../context.ts'
import { countOf, type OutputFormat, printResult, sizeText, table, warn } from '../output.ts'
import { perSecond, withProgress } from '../progress.ts'
import {
  type BucketFlags,
  bucketOf,
  choiceOf,
  type OpenBucket,
  type PointFlags,
  pointRow,
  type RestorePlan,
  withBucketFlags,
  withJsonFlag,
  withPointFlags,
} from './bucket.ts'
import { copyTime, restoreWarnings } from './partial-points.ts'

interface Flags extends BucketFlags, PointFlags {
  readonly from: string
  readonly dataDir: string
  readonly nodeId: number
  readonly clusterId?: string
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

function planText({ point, topics }: RestorePlan): string {
  const rows = topics.map(({ topic, partitions, replicationFactor, sizeBytes, isExcluded }) => ({
    topic,
    partitions,
    replicas: replicationFactor,
    size: isExcluded ? 'without records' : sizeText(sizeBytes),
  }))
  const heading = `Point ${point.id} of cluster ${point.clusterId}, from ${new Date(point.timeMs).toISOString()}`
  return `${heading}\n\n${table(rows, ['topic', 'partitions', 'replicas', 'size'])}\n`
}

async function restore(context: CliContext, open: OpenBucket, flags: Flags): Promise<void> {
  const { terminal } = context
  const { dataDir: directory, nodeId, clusterId, execute = false, output } = flags
  const bucket = await bucketOf(context, open, flags.from, flags)
  const plan = await bucket.plan(choiceOf(context, flags), { directory, nodeId, clusterId })
  const { point, topics, omitsCredentials } = plan
  if (output === 'table') await terminal.write(planText(plan))
  for (const warning of restoreWarnings(plan.stalePartitions)) warn(terminal, warning)
  if (omitsCredentials)
    warn(
      terminal,
      'The backup is not encrypted, so it has no SCRAM users, delegation tokens or secret configs. Create them again.',
    )
  const tieredBytes = topics.reduce((sum, topic) => sum + topic.tieredBytes, 0)
  if (tieredBytes > 0)
    warn(
      terminal,
      `${sizeText(tieredBytes)} stay in tiered storage. Start the nodes with the same object.store.url and key, and keep its objects.`,
    )

  let restoredBytes = 0
  const status = (elapsedMs: number): string =>
    `Restoring ${sizeText(restoredBytes)} of ${sizeText(point.sizeBytes)}, ${sizeText(perSecond(restoredBytes, elapsedMs))}/s`
  const onProgress = (addedBytes: number): void => {
    restoredBytes += addedBytes
  }
  if (execute) await withProgress(context, status, () => plan.execute(onProgress))

  const amount = `${countOf(topics.length, 'topic')} and ${sizeText(point.sizeBytes)}`
  const summary = execute
    ? [
        `Restored ${amount} into ${directory}.`,
        `Start node ${nodeId} on it with its usual options, and the other nodes on empty directories. They copy from node ${nodeId}.`,
      ]
    : `Nothing was changed. To restore ${amount} into ${directory} for node ${nodeId}, repeat the command with --execute.`
  const fields = {
    point: pointRow(point),
    topics,
    omitsCredentials,
    stalePartitions: plan.stalePartitions.map(({ asOfMs, ...rest }) => ({ ...rest, asOf: copyTime(asOfMs) })),
    dataDir: directory,
    nodeId,
    isRestored: execute,
  }
  await printResult(terminal, output, summary, fields)
}

export function addRestoreCommand(program: Command, context: CliContext, open: OpenBucket): void {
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
    .addOption(outputOption())
  withJsonFlag(withPlanFlags(command, 'restore; without it, only show what would be restored')).action(
    (flags: Flags) => restore(context, open, flags),
  )
}

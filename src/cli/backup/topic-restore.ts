/** `sluice topic restore`: brings one topic of a restore point back into the running cluster. */

import type { Command } from 'commander'
import {
  Admin,
  alterGroupOffsets,
  awaitTopicRestore,
  beginTopicRestore,
  type Cluster,
  type PointChoice,
  type RestorePointListing,
  verifyRestorePoint,
} from '../../client/internal.ts'
import { type Loss, lossesByPartition } from '../../common/reports/restore-losses.ts'
import { withoutUnits } from '../cluster/config-changes.ts'
import { type CliContext, type ClusterFlags, describeError, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { collectPair } from '../grammar/repetition.ts'
import { countOf, printResult, sizeText, warn } from '../output.ts'
import { withProgress } from '../progress.ts'
import { choiceOf, type PointFlags, pointRow, withPointFlags } from './bucket.ts'
import { lossAmount, printLosses } from './losses.ts'
import { partialPointWarning } from './partial-points.ts'

interface Flags extends ClusterFlags, PointFlags {
  readonly as?: string
  readonly config?: Readonly<Record<string, string>>
  readonly groupOffsets: boolean
  readonly acceptLoss?: boolean
}

interface SavedOffset {
  readonly groupId: string
  readonly partition: number
  readonly offset: bigint
  readonly metadata?: string
}

/** Commits with the operator's own rights. A group that has members keeps its offsets. */
async function commitOffsets(
  { terminal }: CliContext,
  cluster: Cluster,
  topic: string,
  saved: readonly SavedOffset[],
  alter: typeof alterGroupOffsets,
): Promise<{ groupId: string; isRestored: boolean; offsets: object[] }[]> {
  const groups = []
  for (const [groupId, ofGroup] of Map.groupBy(saved, (one) => one.groupId)) {
    const offsets = ofGroup.map(({ partition, offset, metadata }) => ({
      topic,
      partition,
      offset: Number(offset),
      ...(metadata !== undefined && { metadata }),
    }))
    const isRestored = await alter(cluster, groupId, offsets).then(
      () => true,
      (error: unknown) => {
        const listed = offsets.map(({ partition, offset }) => `${partition}:${offset}`).join(', ')
        warn(
          terminal,
          `The offsets of group ${groupId} were not restored: ${describeError(error)}. Stop its consumers, and reset it to ${listed}.`,
        )
        return false
      },
    )
    groups.push({ groupId, isRestored, offsets })
  }
  return groups
}

/** Reads the topic's copy once before the restore, because the cluster gives up only the offsets that the request lists. */
async function findLosses(
  context: CliContext,
  cluster: Cluster,
  topic: string,
  choice: PointChoice,
): Promise<{ pointId: string; acceptedLosses: Loss[] }> {
  const acceptedLosses: Loss[] = []
  let checkedBytes = 0
  const onProgress = (_point: unknown, addedBytes: number): void => {
    checkedBytes += addedBytes
  }
  const options = {
    topic,
    onLoss: (loss: Loss) => void acceptedLosses.push(loss),
    onNotice: (text: string) => warn(context.terminal, text),
  }

  const point = await withProgress(
    context,
    () => `Checking the copy of ${topic}: ${sizeText(checkedBytes)}`,
    () => verifyRestorePoint(cluster, choice, onProgress, options),
  )
  return { pointId: point.id, acceptedLosses }
}

async function restoreTopic(
  context: CliContext,
  cluster: Cluster,
  topic: string,
  flags: Flags,
): Promise<void> {
  const { as: newName = topic } = flags
  const choice = choiceOf(context, flags)
  const checked = flags.acceptLoss ? await findLosses(context, cluster, topic, choice) : null
  const request = {
    ...(checked ?? choice),
    topic,
    newName,
    configs: withoutUnits(flags.config),
    skipsOffsets: !flags.groupOffsets,
  }
  const begun = await withProgress(
    context,
    () => `Looking for ${topic} in the restore points`,
    () => beginTopicRestore(cluster, request),
  )
  const point = begun.points[0] as RestorePointListing
  for (const warning of begun.warnings) warn(context.terminal, `${warning}.`)

  // Before the wait, because the restore continues if this command is interrupted.
  const losses = [...(checked?.acceptedLosses ?? []), ...begun.losses]
  await printLosses(context, flags.output, losses)
  const groupOffsets = flags.groupOffsets ? begun.groupOffsets : []
  // `Admin` refuses negative offsets and an empty group id, which other clients do commit.
  const groups = await commitOffsets(context, cluster, newName, groupOffsets, alterGroupOffsets)
  const shareGroups = await commitOffsets(
    context,
    cluster,
    newName,
    begun.shareOffsets,
    (_, groupId, offsets) => new Admin(cluster).alterShareGroupOffsets(groupId, offsets),
  )

  let status = `Restoring ${newName}`
  await withProgress(
    context,
    () => status,
    () =>
      awaitTopicRestore(cluster, newName, ({ restoredBytes, sizeBytes }) => {
        status = `Restoring ${newName}: ${sizeText(restoredBytes)} of ${sizeText(sizeBytes)}`
      }),
  )

  // Deleting the topic also ends its restore.
  const described = (await cluster.refresh([newName])).topics.find(({ name }) => name === newName)
  if (described === undefined || described.errorCode !== 0)
    throw new Error(`The topic ${newName} was deleted during its restore`)
  if (point.staleCount > 0)
    warn(context.terminal, `${partialPointWarning(point)} Transactions may not be whole.`)
  const restoredCount = [...groups, ...shareGroups].filter(({ isRestored }) => isRestored).length
  const name = newName === topic ? topic : `${topic} as ${newName}`
  const sentence = `Restored ${name} as of ${new Date(point.timeMs).toISOString()}, with the offsets of ${countOf(restoredCount, 'group')}.`
  const lines = losses.length === 0 ? sentence : [sentence, `Lost ${lossAmount(losses)}.`]
  await printResult(context.terminal, flags.output, lines, {
    topic: newName,
    source: topic,
    point: pointRow(point),
    groups,
    shareGroups,
    losses: lossesByPartition(losses),
  })
}

export function addTopicRestoreCommand(parent: Command, context: CliContext): void {
  const command = parent
    .command('restore <name>')
    .description('bring a topic back from the backup, with its offsets')
  withClusterFlags(withPointFlags(command), context)
    .option('--as <name>', 'restore it under another name')
    .option(
      '-c, --config <key=value>',
      'replace a saved config, such as retention.ms=-1; repeatable',
      collectPair,
    )
    .option('--no-group-offsets', 'do not commit the offsets that groups had at the point')
    .option('--accept-loss', 'go on past missing and corrupt objects, and list the lost offsets')
    .action((name: string, flags: Flags) =>
      withCluster(context, flags, (cluster) => restoreTopic(context, cluster, name, flags)),
    )
}

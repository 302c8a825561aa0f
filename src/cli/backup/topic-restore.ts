/** `sluice topic restore`: brings one topic of a restore point back into the running cluster. */

import type { Command } from 'commander'
import { ClientError } from '../../client/index.ts'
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
import { withoutUnits } from '../../common/config/units.ts'
import { type Loss, lossesByPartition } from '../../common/reports/restore-losses.ts'
import { type CommandWords, commandList, commandWords } from '../command-line.ts'
import { type CliContext, type ClusterFlags, describeError, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { collectPair } from '../grammar/repetition.ts'
import { countOf, printResult, sizeText, warn } from '../output.ts'
import { withProgress } from '../progress.ts'
import { isRefusal, Stopped, withAccount } from '../unfinished-work.ts'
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

interface GroupOffsets {
  readonly groupId: string
  isRestored: boolean
  readonly offsets: readonly { readonly topic: string; readonly partition: number; readonly offset: number }[]
}

function byGroup(topic: string, saved: readonly SavedOffset[]): GroupOffsets[] {
  return [...Map.groupBy(saved, (one) => one.groupId)].map(([groupId, ofGroup]) => ({
    groupId,
    isRestored: false,
    offsets: ofGroup.map(({ partition, offset, metadata }) => ({
      topic,
      partition,
      offset: Number(offset),
      ...(metadata !== undefined && { metadata }),
    })),
  }))
}

function resetAdvice({ offsets }: GroupOffsets): string {
  return `Stop its consumers, and reset it to ${offsets.map(({ partition, offset }) => `${partition}:${offset}`).join(', ')}.`
}

function resetCommands(groups: readonly GroupOffsets[], ...options: string[]): CommandWords[] {
  return groups
    .filter(({ isRestored }) => !isRestored)
    .flatMap(({ groupId, offsets }) =>
      offsets
        .filter(({ offset }) => offset >= 0)
        .map(({ topic, partition, offset }) =>
          commandWords(
            'group reset',
            [groupId],
            [...`-t ${topic} -p ${partition} --to offset --value ${offset} --execute`.split(' '), ...options],
          ),
        ),
    )
}

/** Commits with the operator's own rights. A group that has members keeps its offsets. */
async function commitOffsets(
  { terminal }: CliContext,
  groups: readonly GroupOffsets[],
  alter: (group: GroupOffsets) => Promise<unknown>,
  signal: AbortSignal,
): Promise<void> {
  for (const group of groups) {
    signal.throwIfAborted()
    try {
      await alter(group)
      group.isRestored = true
    } catch (error) {
      signal.throwIfAborted()
      warn(
        terminal,
        `The offsets of group ${group.groupId} were not restored: ${describeError(error)}. ${resetAdvice(group)}`,
      )
    }
  }
}

/** Commits the groups' offsets, and waits until the cluster has filled the topic. */
async function finishRestore(
  context: CliContext,
  cluster: Cluster,
  topic: string,
  flags: Flags,
  { groups, shareGroups }: Record<'groups' | 'shareGroups', readonly GroupOffsets[]>,
): Promise<void> {
  let status = `Restoring ${topic}`
  // A restore that has failed says so itself.
  const account = (cause: unknown): string[] =>
    cause instanceof ClientError && cause.code === 'CORRUPT_MESSAGE'
      ? []
      : [
          `The cluster goes on restoring ${topic}, and \`sluice backup status\` lists it until it is complete.`,
          ...commandList(
            'Then, to restore the remaining offsets before their consumers start, run',
            [...resetCommands(groups), ...resetCommands(shareGroups, '--share')],
            flags,
          ),
        ]

  const admin = new Admin(cluster)
  await withProgress(
    context,
    () => status,
    () =>
      withAccount(context.terminal, account, async (signal) => {
        // `Admin` refuses negative offsets and an empty group id, which other clients do commit.
        await commitOffsets(
          context,
          groups,
          (one) => alterGroupOffsets(cluster, one.groupId, one.offsets),
          signal,
        )
        await commitOffsets(
          context,
          shareGroups,
          (one) => admin.alterShareGroupOffsets(one.groupId, one.offsets),
          signal,
        )
        await awaitTopicRestore(cluster, topic, ({ restoredBytes, sizeBytes }) => {
          status = `Restoring ${topic}: ${sizeText(restoredBytes)} of ${sizeText(sizeBytes)}`
        })
      }),
  )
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
    () =>
      withAccount(
        context.terminal,
        (cause) => (cause instanceof Stopped ? ['Nothing was restored.'] : []),
        () => verifyRestorePoint(cluster, choice, onProgress, options),
      ),
  )
  return { pointId: point.id, acceptedLosses }
}

async function exists(cluster: Cluster, topic: string): Promise<boolean> {
  const { topics } = await cluster.retrying(() => cluster.refresh([topic]))
  return topics.some(({ name, errorCode }) => name === topic && errorCode === 0)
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
  // The advice to delete must never name a topic that was there before.
  const existed = await exists(cluster, newName)
  const account = (cause: unknown): string[] =>
    existed || isRefusal(cause)
      ? []
      : [
          `The restore may have begun, but without the offsets of groups. If ${newName} exists now, delete that topic. Then repeat the command.`,
        ]
  const begun = await withProgress(
    context,
    () => `Looking for ${topic} in the restore points`,
    () => withAccount(context.terminal, account, () => beginTopicRestore(cluster, request)),
  )
  const point = begun.points[0] as RestorePointListing
  for (const warning of begun.warnings) warn(context.terminal, `${warning}.`)

  // Before the wait, because the restore continues if this command is interrupted.
  const losses = [...(checked?.acceptedLosses ?? []), ...begun.losses]
  await printLosses(context, flags.output, losses)
  const groups = byGroup(newName, flags.groupOffsets ? begun.groupOffsets : [])
  const shareGroups = byGroup(newName, begun.shareOffsets)
  await finishRestore(context, cluster, newName, flags, { groups, shareGroups })

  // Deleting the topic also ends its restore.
  if (!(await exists(cluster, newName)))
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

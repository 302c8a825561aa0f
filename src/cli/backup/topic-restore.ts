/** `sluice topic restore`: brings one topic of a restore point back into the running cluster. */

import type { Command } from 'commander'
import {
  alterGroupOffsets,
  awaitTopicRestore,
  beginTopicRestore,
  type Cluster,
  type RestorePointListing,
} from '../../client/internal.ts'
import type { BackupResponse } from '../../protocol/extensions/backup.ts'
import { withoutUnits } from '../cluster/config-changes.ts'
import {
  type CliContext,
  type ClusterFlags,
  collectPair,
  describeError,
  withCluster,
  withClusterFlags,
} from '../context.ts'
import { countOf, printResult, sizeText, warn } from '../output.ts'
import { withProgress } from '../progress.ts'
import { choiceOf, type PointFlags, pointRow, withJsonFlag, withPointFlags } from './bucket.ts'
import { partialPointWarning } from './partial-points.ts'

interface Flags extends ClusterFlags, PointFlags {
  readonly as?: string
  readonly config?: Readonly<Record<string, string>>
  readonly groupOffsets: boolean
}

/** Commits with the operator's own rights. A group that has members keeps its offsets. */
async function commitOffsets(
  { terminal }: CliContext,
  cluster: Cluster,
  topic: string,
  saved: BackupResponse['groupOffsets'],
): Promise<{ groupId: string; isRestored: boolean; offsets: object[] }[]> {
  const groups = []
  for (const [groupId, ofGroup] of Map.groupBy(saved, (one) => one.groupId)) {
    const offsets = ofGroup.map(({ partition, offset, metadata }) => ({
      topic,
      partition,
      offset: Number(offset),
      metadata,
    }))
    const isRestored = await alterGroupOffsets(cluster, groupId, offsets).then(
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

async function restoreTopic(
  context: CliContext,
  cluster: Cluster,
  topic: string,
  flags: Flags,
): Promise<void> {
  const { as: newName = topic } = flags
  const request = { ...choiceOf(context, flags), topic, newName, configs: withoutUnits(flags.config) }
  let status = `Looking for ${topic} in the restore points`
  const { point, groups } = await withProgress(
    context,
    () => status,
    async () => {
      const { points, groupOffsets, warnings } = await beginTopicRestore(cluster, request)
      for (const warning of warnings) warn(context.terminal, `${warning}. An older point is used.`)
      // Before the wait, because the restore continues if this command is interrupted.
      const groups = await commitOffsets(context, cluster, newName, flags.groupOffsets ? groupOffsets : [])
      await awaitTopicRestore(cluster, newName, ({ restoredBytes, sizeBytes }) => {
        status = `Restoring ${newName}: ${sizeText(restoredBytes)} of ${sizeText(sizeBytes)}`
      })
      return { point: points[0] as RestorePointListing, groups }
    },
  )

  // Deleting the topic also ends its restore.
  const described = (await cluster.refresh([newName])).topics.find(({ name }) => name === newName)
  if (described === undefined || described.errorCode !== 0)
    throw new Error(`The topic ${newName} was deleted during its restore`)
  if (point.staleCount > 0)
    warn(context.terminal, `${partialPointWarning(point)} Transactions may not be whole.`)
  const restoredCount = groups.filter(({ isRestored }) => isRestored).length
  const name = newName === topic ? topic : `${topic} as ${newName}`
  const sentence = `Restored ${name} as of ${new Date(point.timeMs).toISOString()}, with the offsets of ${countOf(restoredCount, 'group')}.`
  await printResult(context.terminal, flags.output, sentence, {
    topic: newName,
    source: topic,
    point: pointRow(point),
    groups,
  })
}

export function addTopicRestoreCommand(parent: Command, context: CliContext): void {
  const command = parent
    .command('restore <name>')
    .description('bring a topic back from the backup, with its offsets')
  withJsonFlag(withClusterFlags(withPointFlags(command), context))
    .option('--as <name>', 'restore it under another name')
    .option(
      '-c, --config <key=value>',
      'replace a saved config, such as retention.ms=-1; repeatable',
      collectPair,
    )
    .option('--no-group-offsets', 'do not commit the offsets that groups had at the point')
    .action((name: string, flags: Flags) =>
      withCluster(context, flags, (cluster) => restoreTopic(context, cluster, name, flags)),
    )
}

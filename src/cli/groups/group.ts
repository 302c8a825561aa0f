/** `sluice group …`: list, describe, reset, delete. */
import { type Command, Option } from 'commander'
import { deleteGroup, describeGroup, listAllGroups, resetOffsets } from '../../client/admin/groups.ts'
import type { Cluster } from '../../client/cluster.ts'
import { EARLIEST, LATEST, lookUpOffset } from '../../client/consumer/list-offsets.ts'
import {
  type CliContext,
  type ClusterFlags,
  parseTime,
  parseWholeNumber,
  withCluster,
  withClusterFlags,
} from '../context.ts'
import { printRows } from '../output.ts'

interface ResetFlags extends ClusterFlags {
  readonly topic: string
  readonly to: 'earliest' | 'latest' | 'offset' | 'time'
  readonly value?: string
  readonly partition?: number
  readonly dryRun?: boolean
}

async function targetOffset(cluster: Cluster, flags: ResetFlags, partition: number): Promise<number> {
  const earliest = await lookUpOffset(cluster, flags.topic, partition, EARLIEST)
  const latest = await lookUpOffset(cluster, flags.topic, partition, LATEST)
  switch (flags.to) {
    case 'earliest':
      return earliest
    case 'latest':
      return latest
    case 'offset':
      return Math.min(latest, Math.max(earliest, parseWholeNumber(flags.value ?? '')))
    case 'time': {
      const found = await lookUpOffset(cluster, flags.topic, partition, parseTime(flags.value ?? ''))
      return found < 0 ? latest : found
    }
  }
}

async function reset(
  context: CliContext,
  cluster: Cluster,
  groupId: string,
  flags: ResetFlags,
): Promise<void> {
  if ((flags.to === 'offset' || flags.to === 'time') && flags.value === undefined)
    throw new Error(`--to ${flags.to} requires --value`)
  const { partitions } = await cluster.topic(flags.topic)
  const selected = partitions
    .map((info) => info.partitionIndex)
    .filter((index) => flags.partition === undefined || index === flags.partition)
  if (selected.length === 0) throw new Error(`topic ${flags.topic} has no partition ${flags.partition}`)
  const offsets = []
  for (const partition of selected.sort((a, b) => a - b))
    offsets.push({ topic: flags.topic, partition, offset: await targetOffset(cluster, flags, partition) })
  if (flags.dryRun !== true) await resetOffsets(cluster, groupId, offsets)
  await printRows(context.terminal, flags.output, offsets, ['topic', 'partition', 'offset'])
}

export function addGroupCommands(program: Command, context: CliContext): void {
  const group = program.command('group').description('manage consumer groups')
  withClusterFlags(group.command('list').description('list groups'), context).action((flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      const rows = (await listAllGroups(cluster)).map(({ groupId, state, protocolType, type }) => ({
        group: groupId,
        state,
        protocolType,
        type,
      }))
      await printRows(context.terminal, flags.output, rows, ['group', 'state', 'protocolType', 'type'])
    }),
  )
  withClusterFlags(
    group.command('describe <group>').description("show a group's offsets and lag"),
    context,
  ).action((groupId: string, flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      const described = await describeGroup(cluster, groupId)
      if (flags.output === 'table')
        await context.terminal.write(
          `group ${groupId}  ${described.state}  members ${described.memberCount}  ${described.protocol}\n\n`,
        )
      const rows = described.offsets.map((offset) => ({ ...offset }))
      await printRows(context.terminal, flags.output, rows, [
        'topic',
        'partition',
        'committedOffset',
        'logEndOffset',
        'lag',
        'memberId',
        'host',
      ])
    }),
  )
  withClusterFlags(
    group.command('reset <group>').description('reset the offsets of a group that has no active members'),
    context,
  )
    .requiredOption('-t, --topic <name>', 'topic whose offsets to reset')
    .addOption(
      new Option('--to <where>', 'position to reset to')
        .choices(['earliest', 'latest', 'offset', 'time'])
        .makeOptionMandatory(),
    )
    .option('--value <text>', 'the offset for --to offset, or the time for --to time')
    .option('-p, --partition <n>', 'reset only this partition', parseWholeNumber)
    .option('--dry-run', 'show the new offsets without committing them')
    .action((groupId: string, flags: ResetFlags) =>
      withCluster(context, flags, (cluster) => reset(context, cluster, groupId, flags)),
    )
  withClusterFlags(
    group.command('delete <group...>').description('delete groups and their offsets'),
    context,
  ).action((groupIds: string[], flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      for (const groupId of groupIds) {
        await deleteGroup(cluster, groupId)
        await context.terminal.write(`Deleted group ${groupId}\n`)
      }
    }),
  )
}

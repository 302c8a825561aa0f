/** `sluice group …`: list, describe, reset, delete. */
import type { Command } from 'commander'
import { deleteGroup, describeGroup, listAllGroups } from '../../client/admin/groups.ts'
import type { Cluster } from '../../client/cluster.ts'
import { type CliContext, type ClusterFlags, withCluster, withClusterFlags } from '../context.ts'
import { escapeControls, printEach, printRows } from '../output.ts'
import { addResetCommand } from './reset.ts'

const OFFSET_COLUMNS = ['topic', 'partition', 'committedOffset', 'logEndOffset', 'lag', 'memberId', 'host']

async function describe(
  { terminal }: CliContext,
  cluster: Cluster,
  group: string,
  flags: ClusterFlags & { readonly summary?: boolean },
): Promise<void> {
  const { state, memberCount: members, protocol, offsets } = await describeGroup(cluster, group)
  const shared = { group, state, members, protocol }
  if (flags.summary) {
    const row = { ...shared, totalLag: offsets.reduce((sum, { lag }) => sum + (lag ?? 0), 0) }
    return printRows(terminal, flags.output, [row], Object.keys(row))
  }
  if (flags.output === 'table')
    await terminal.write(`${escapeControls(`group ${group}  ${state}  members ${members}  ${protocol}`)}\n\n`)
  await printRows(
    terminal,
    flags.output,
    offsets.map((offset) => ({ ...offset, ...shared })),
    OFFSET_COLUMNS,
  )
}

export function addGroupCommands(program: Command, context: CliContext): void {
  const group = program.command('group').description('manage consumer groups')
  withClusterFlags(group.command('list').alias('ls').description('list groups'), context).action(
    (flags: ClusterFlags) =>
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
  withClusterFlags(group.command('describe <group>').description("show a group's offsets and lag"), context)
    .option('-s, --summary', "show one row with the group's state and total lag")
    .action((groupId: string, flags: ClusterFlags) =>
      withCluster(context, flags, (cluster) => describe(context, cluster, groupId, flags)),
    )
  addResetCommand(group, context)
  withClusterFlags(
    group.command('delete <group...>').description('delete groups and their offsets'),
    context,
  ).action((groupIds: string[], flags: ClusterFlags) =>
    withCluster(context, flags, (cluster) =>
      printEach(context.terminal, flags.output, groupIds, async (groupId) => {
        await deleteGroup(cluster, groupId)
        return { text: `Deleted group ${groupId}`, fields: { group: groupId, deleted: true } }
      }),
    ),
  )
}

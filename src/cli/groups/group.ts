/** `sluice group …`: list and describe. */

import { type Command, Option } from 'commander'
import { serviceOfGroup } from '../../admin-tools/service-state.ts'
import type { GroupMember, StreamsGroupMember, StreamsTask } from '../../client/index.ts'
import {
  Admin,
  byTopic,
  type Cluster,
  describeGroup,
  GROUP_TYPES,
  type GroupDescription,
  partitionName,
} from '../../client/internal.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { escapeControls, printRows, type Row, table } from '../output.ts'
import { shownRows } from '../service-state.ts'
import { addDeleteCommands } from './delete.ts'
import { addResetCommand } from './reset.ts'
import { addRewindCommand } from './rewind.ts'

const OFFSET_COLUMNS = ['topic', 'partition', 'committedOffset', 'logEndOffset', 'lag', 'memberId', 'host']
const SHARE_OFFSET_COLUMNS = ['topic', 'partition', 'startOffset', 'logEndOffset', 'lag', 'assignedMembers']
const MEMBER_COLUMNS = ['memberId', 'clientId', 'host', 'partitions']
const STREAMS_MEMBER_COLUMNS = ['memberId', 'processId', 'host', 'active', 'standby', 'warmup']

interface DescribeFlags extends ClusterFlags {
  readonly summary?: boolean
  readonly members?: boolean
}

interface SelectionFlags extends ClusterFlags {
  readonly internal?: boolean
}

interface Report {
  readonly heading: string
  readonly rows: readonly Row[]
  readonly columns: readonly string[]
}

/** As Kafka Streams names them. */
function taskNames(tasks: readonly StreamsTask[]): string {
  return tasks.map(({ subtopologyId, partition }) => `${subtopologyId}_${partition}`).join(',')
}

function memberRow(member: GroupMember | StreamsGroupMember): Row {
  const partitions = byTopic(member.assignment)
    .map(([topic, ofTopic]) => `${topic}:${ofTopic.map(({ partition }) => partition).join(',')}`)
    .join(' ')
  if (!('activeTasks' in member)) return { ...member, partitions }
  const [active = '', standby = '', warmup = ''] = [
    member.activeTasks,
    member.standbyTasks,
    member.warmupTasks,
  ].map(taskNames)
  return { ...member, partitions, active, standby, warmup }
}

function tableOf({ type, members, offsets }: GroupDescription, flags: DescribeFlags): [Row[], string[]] {
  if (flags.members)
    return [members.map(memberRow), type === 'streams' ? STREAMS_MEMBER_COLUMNS : MEMBER_COLUMNS]
  if (type !== 'share') return [offsets.map((offset) => ({ ...offset })), OFFSET_COLUMNS]
  const assigned = Map.groupBy(
    members.flatMap(({ assignment }) => assignment),
    partitionName,
  )
  const rows = offsets.map(({ topic, partition, committedOffset, logEndOffset, lag }) => ({
    topic,
    partition,
    startOffset: committedOffset,
    logEndOffset,
    lag,
    assignedMembers: assigned.get(partitionName({ topic, partition }))?.length ?? 0,
  }))
  return [rows, SHARE_OFFSET_COLUMNS]
}

function reportOf(group: string, description: GroupDescription, flags: DescribeFlags): Report {
  const { state, type, memberCount: members, protocol, offsets } = description
  const shared = { group, state, members, protocol }
  const kind = type === 'share' || type === 'streams' ? `${type} group` : 'group'
  const heading = `${kind} ${group}  ${state}  members ${members}  ${protocol}`
  if (flags.summary) {
    const row = { ...shared, totalLag: offsets.reduce((sum, { lag }) => sum + (lag ?? 0), 0) }
    return { heading, rows: [{ ...row, type }], columns: Object.keys(row) }
  }

  const [rows, columns] = tableOf(description, flags)
  return { heading, rows: rows.map((row) => ({ ...row, ...shared, type })), columns }
}

async function describe(
  { terminal }: CliContext,
  cluster: Cluster,
  groups: readonly string[],
  flags: DescribeFlags,
): Promise<void> {
  const reports: Report[] = []
  for (const group of new Set(groups))
    reports.push(reportOf(group, await describeGroup(cluster, group), flags))

  if (flags.summary || flags.output !== 'table')
    return printRows(
      terminal,
      flags.output,
      reports.flatMap(({ rows }) => rows),
      reports[0]?.columns ?? [],
    )
  const tables = reports.map(
    ({ heading, rows, columns }) => `${escapeControls(heading)}\n\n${table(rows, columns)}`,
  )
  await terminal.write(tables.join('\n'))
}

export function addGroupCommands(program: Command, context: CliContext): void {
  const group = program.command('group').description('manage consumer, share and streams groups')
  withClusterFlags(group.command('list').alias('ls').description('list groups'), context)
    .addOption(new Option('--type <type>', 'only groups of this type').choices(GROUP_TYPES))
    .option('--internal', 'include the groups of the services')
    .action((flags: SelectionFlags & { readonly type?: string }) =>
      withCluster(context, flags, async (cluster) => {
        const listed = (await new Admin(cluster).listGroups()).filter(
          ({ type }) => type === (flags.type ?? type),
        )
        const rows = listed.map(({ groupId, state, protocolType, type }) => ({
          group: groupId,
          state,
          protocolType,
          type,
          service: serviceOfGroup({ groupId, protocolType }) ?? undefined,
        }))
        const shown = shownRows(
          context.terminal,
          flags,
          'group',
          rows,
          ({ service }) => service !== undefined,
        )
        await printRows(context.terminal, flags.output, shown, ['group', 'state', 'protocolType', 'type'])
      }),
    )
  withClusterFlags(
    group.command('describe <group...>').description('show the offsets and lag of groups'),
    context,
  )
    .option('-s, --summary', "show one row with the group's state and total lag")
    .addOption(new Option('--members', 'show the members and their partitions or tasks').conflicts('summary'))
    .action((groupIds: string[], flags: ClusterFlags) =>
      withCluster(context, flags, (cluster) => describe(context, cluster, groupIds, flags)),
    )
  addResetCommand(group, context)
  addRewindCommand(group, context)
  addDeleteCommands(group, context)
}

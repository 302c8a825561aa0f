/** `sluice group …`: list and describe. */

import { type Command, Option } from 'commander'
import { stuckGroupOf } from '../../admin-tools/groups/stuck-groups.ts'
import { serviceOfGroup } from '../../admin-tools/service-state.ts'
import type { GroupMember, StreamsGroupMember, StreamsTask } from '../../client/index.ts'
import {
  byTopic,
  type Cluster,
  describeGroup,
  GROUP_TYPES,
  type GroupDescription,
  lagTotals,
  partitionName,
  surveyGroups,
} from '../../client/internal.ts'
import { nameMatcher } from '../../common/config/name-patterns.ts'
import { pauseText } from '../../common/reports/pauses.ts'
import { durationText } from '../../protocol/durations.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { escapeControls, printRows, type Row, table } from '../output.ts'
import { shownRows } from '../service-state.ts'
import { addDeleteCommands } from './delete.ts'
import { addPauseCommands } from './pause.ts'
import { addResetCommand } from './reset.ts'
import { addRewindCommand } from './rewind.ts'
import { addSkipCommand } from './skip.ts'

const OFFSET_COLUMNS = [
  'topic',
  'partition',
  'committedOffset',
  'logEndOffset',
  'lag',
  'memberId',
  'host',
  'waiting',
]
const SHARE_OFFSET_COLUMNS = [
  'topic',
  'partition',
  'startOffset',
  'logEndOffset',
  'lag',
  'assignedMembers',
  'waiting',
]
const LIST_COLUMNS = [
  'group',
  'state',
  'protocolType',
  'type',
  'members',
  'lag',
  'waiting',
  'stuck',
  'paused',
]
const MEMBER_COLUMNS = ['memberId', 'clientId', 'host', 'partitions']
const STREAMS_MEMBER_COLUMNS = ['memberId', 'processId', 'host', 'active', 'standby', 'warmup']

interface DescribeFlags extends ClusterFlags {
  readonly summary?: boolean
  readonly members?: boolean
}

interface SelectionFlags extends ClusterFlags {
  readonly internal?: boolean
  readonly type?: string
  readonly regex?: boolean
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

/** Programs get milliseconds, and people the column `waiting`. */
function waitFields(waitMs: number | null, { output }: ClusterFlags): Row {
  if (output !== 'table') return { waitMs }
  if (waitMs === null) return { waiting: null }
  // Arrival times are too coarse for milliseconds.
  return { waiting: waitMs < 2_000 ? `${Math.floor(waitMs / 1_000)} s` : durationText(waitMs) }
}

function tableOf({ type, members, partitions }: GroupDescription, flags: DescribeFlags): [Row[], string[]] {
  if (flags.members)
    return [members.map(memberRow), type === 'streams' ? STREAMS_MEMBER_COLUMNS : MEMBER_COLUMNS]

  const assigned = Map.groupBy(
    members.flatMap((member) => member.assignment.map((id) => ({ name: partitionName(id), member }))),
    ({ name }) => name,
  )
  const rows = partitions.map(({ topic, partition, committedOffset, endOffset, lag, waitMs }) => {
    const owners = assigned.get(partitionName({ topic, partition })) ?? []
    const ends = { logEndOffset: endOffset ?? -1, lag, ...waitFields(waitMs, flags) }
    if (type === 'share')
      return { topic, partition, startOffset: committedOffset, ...ends, assignedMembers: owners.length }
    const { memberId = '', clientId = '', host = '' } = owners[0]?.member ?? {}
    return { topic, partition, committedOffset, ...ends, memberId, clientId, host }
  })
  return [rows, type === 'share' ? SHARE_OFFSET_COLUMNS : OFFSET_COLUMNS]
}

function reportOf(group: string, description: GroupDescription, flags: DescribeFlags): Report {
  const { state, type, memberCount: members, assignor: protocol, partitions } = description
  const shared = { group, state, members, protocol }
  const kind = type === 'share' || type === 'streams' ? `${type} group` : 'group'
  const pauses = description.pauses.map((one) => `  ${pauseText(one)}`).join('')
  const heading = `${kind} ${group}  ${state}  members ${members}  ${protocol}${pauses}`
  if (flags.summary) {
    const { lag, waitMs } = lagTotals(partitions)
    const row = { ...shared, lag, ...waitFields(waitMs, flags) }
    return { heading, rows: [{ ...row, type }], columns: Object.keys(row) }
  }

  const [rows, columns] = tableOf(description, flags)
  return { heading, rows: rows.map((row) => ({ ...row, ...shared, type })), columns }
}

async function list(
  { terminal }: CliContext,
  cluster: Cluster,
  patterns: readonly string[],
  flags: SelectionFlags,
): Promise<void> {
  const matches = patterns.length === 0 ? () => true : nameMatcher(patterns, flags.regex)
  const groups = (await surveyGroups(cluster)).filter(
    ({ groupId, type }) => matches(groupId) && type === (flags.type ?? type),
  )
  const rows = groups.map((group) => {
    const { groupId, state, protocolType, type, memberCount: members, partitions } = group
    const { lag, waitMs } = lagTotals(partitions)
    const stuck = stuckGroupOf(group)?.cause ?? null
    return {
      group: groupId,
      state,
      protocolType,
      type,
      members,
      lag,
      ...waitFields(waitMs, flags),
      stuck,
      paused: group.pauses.map(({ topic }) => topic ?? '*').join() || null,
      service: serviceOfGroup(group) ?? undefined,
    }
  })
  const shown = shownRows(
    terminal,
    flags,
    'group',
    rows,
    ({ group, service }) => service !== undefined && !patterns.includes(group),
  )
  await printRows(terminal, flags.output, shown, LIST_COLUMNS)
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
  withClusterFlags(
    group
      .command('list [pattern...]')
      .alias('ls')
      .description("list groups with their lag, or those that match a pattern such as 'shop-*'"),
    context,
  )
    .addOption(new Option('--type <type>', 'only groups of this type').choices(GROUP_TYPES))
    .option('--internal', 'include the groups of the services')
    .option('-r, --regex', 'the patterns are regular expressions for whole ids')
    .action((patterns: string[], flags: SelectionFlags) =>
      withCluster(context, flags, (cluster) => list(context, cluster, patterns, flags)),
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
  addPauseCommands(group, context)
  addSkipCommand(group, context)
  addResetCommand(group, context)
  addRewindCommand(group, context)
  addDeleteCommands(group, context)
}

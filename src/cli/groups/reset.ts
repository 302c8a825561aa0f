/** `sluice group reset`: moves a group's committed offsets or start offsets. At a terminal it shows the plan and asks first. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import { describeOffsetDeletion, describeOffsetReset } from '../../admin-tools/impact/losses.ts'
import { withCounter } from '../../admin-tools/impact/record-counter.ts'
import { ClientError, type PartitionOffset, type TopicPartition } from '../../client/index.ts'
import {
  Admin,
  alterPositions,
  byTopic,
  type Cluster,
  fetchGroupType,
  type GroupPosition,
  listPositions,
  partitionName,
} from '../../client/internal.ts'
import { commandWords } from '../command-line.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withAliases, withClusterFlags } from '../grammar/flags.ts'
import { collectNumbers, collectText } from '../grammar/repetition.ts'
import { countOf, printRows, table, warn } from '../output.ts'
import {
  type ClampedOffset,
  clampOffsets,
  fetchPartitions,
  offsetsAt,
  POSITION_HELP,
  type Position,
  parsePosition,
  timePosition,
} from '../records/positions.ts'
import { askToContinue, type PlanFlags, printUndo, promptOf, withLossFlags } from '../safeguards.ts'
import { collectOffsets, offsetUndo } from './offset-list.ts'

interface ResetFlags extends ClusterFlags, PlanFlags {
  readonly topic?: string[]
  readonly to?: string
  readonly shiftBy?: number
  readonly offsets?: readonly GroupPosition[]
  readonly value?: string
  readonly partition?: number[]
  readonly share?: boolean
}

type OffsetFinder = (committed: readonly GroupPosition[]) => Promise<ClampedOffset[]>

/** How a coordinator refuses the offsets of a caller that is not among the members. */
const ACTIVE_GROUP_CODES: readonly string[] = ['UNKNOWN_MEMBER_ID', 'NON_EMPTY_GROUP']
const COLUMNS = ['topic', 'partition', 'offset', 'previousOffset']

export function isActiveGroup(error: unknown): error is ClientError {
  return error instanceof ClientError && ACTIVE_GROUP_CODES.includes(error.code)
}

function targetOf(to: string, value: string | undefined, nowMs: number): Position {
  if (to !== 'offset' && to !== 'time') {
    const position = parsePosition(to, nowMs)
    if (position === null) throw new Error(`--to ${to}: expected ${POSITION_HELP}`)
    // rpk reads such a number as a time. As an offset it would skip every record.
    if (position.kind === 'offset' && /^(\d{10}|\d{13})$/.test(to))
      throw new Error(
        `--to ${to} could be a time or an offset; write --to @${to}, or --to offset --value ${to}`,
      )
    return position
  }
  if (value === undefined) throw new Error(`--to ${to} requires --value`)
  if (to === 'time') return timePosition(value, nowMs)
  const position = parsePosition(value, nowMs)
  if (position?.kind !== 'offset') throw new Error(`--value ${value}: expected a non-negative integer`)
  return position
}

function parseShift(text: string): number {
  if (!/^[+-]?\d{1,15}$/.test(text))
    throw new InvalidArgumentError('expected a number of records, such as -100.')
  return Number(text)
}

/** Returns a function that looks up the new offsets, given the committed ones. Throws at once for a wrong position. */
function offsetFinder(
  { world }: CliContext,
  cluster: Cluster,
  groupId: string,
  flags: ResetFlags,
): OffsetFinder {
  const { to, shiftBy, offsets } = flags
  const select = (committed: readonly GroupPosition[]): Promise<TopicPartition[]> => {
    const topics = flags.topic ?? committed.map(({ topic }) => topic)
    if (topics.length === 0)
      throw new Error(`group ${groupId} has no committed offsets; name a topic with --topic`)
    return fetchPartitions(cluster, topics, flags.partition)
  }

  if (to !== undefined) {
    const target = targetOf(to, flags.value, world.clock.wallMs())
    return async (committed) => offsetsAt(cluster, await select(committed), target)
  }
  if (offsets !== undefined)
    return async () => {
      if (new Set(offsets.map(partitionName)).size < offsets.length)
        throw new Error('--offsets names a partition twice')
      for (const [topic, ofTopic] of byTopic(offsets))
        await fetchPartitions(
          cluster,
          [topic],
          ofTopic.map(({ partition }) => partition),
        )
      return clampOffsets(
        cluster,
        offsets.filter(({ offset }) => offset !== null),
        ({ offset }) => offset ?? 0,
      )
    }
  if (shiftBy === undefined) throw new Error('say where to, with --to, --shift-by or --offsets')
  return async (committed) => {
    const selected = new Set((await select(committed)).map(partitionName))
    const shifted = committed.filter((one) => one.offset !== null && selected.has(partitionName(one)))
    if (shifted.length === 0) throw new Error(`group ${groupId} has no offsets to shift in these partitions`)
    return clampOffsets(cluster, shifted, ({ offset }) => (offset ?? 0) + shiftBy)
  }
}

function describeClamping(offsets: readonly ClampedOffset[]): string[] {
  const clamped = offsets.filter(({ offset, wanted }) => offset !== wanted)
  return [...Map.groupBy(clamped, ({ offset, wanted }) => wanted > offset)].map(([isBeyond, same]) => {
    const { offset, wanted, ...first } = same[0] as ClampedOffset
    const side = isBeyond ? 'beyond the end' : 'before the start'
    const others = same.length > 1 ? `, and likewise for ${countOf(same.length - 1, 'other partition')}` : ''
    return `offset ${wanted} is ${side} of ${partitionName(first)}, so the group gets offset ${offset}${others}`
  })
}

async function reset(
  context: CliContext,
  cluster: Cluster,
  groupId: string,
  flags: ResetFlags,
): Promise<void> {
  const { terminal } = context
  const findOffsets = offsetFinder(context, cluster, groupId, flags)
  const type = await fetchGroupType(cluster, groupId)
  if (flags.share && type !== null && type !== 'share')
    throw new Error(`group ${groupId} is a ${type} group; omit --share`)
  const group = { groupId, type: type ?? (flags.share ? 'share' : 'classic') }
  const committed = await listPositions(cluster, group)
  const offsets = await findOffsets(committed)
  const unset = flags.offsets?.filter(({ offset }) => offset === null) ?? []
  if (unset.length > 0 && group.type === 'share')
    throw new Error('a share group loses its offsets by topic; use sluice group delete-offsets')

  const previous = new Map(committed.map((one) => [partitionName(one), one.offset]))
  const withPrevious = ({ topic, partition }: TopicPartition): GroupPosition => ({
    topic,
    partition,
    offset: previous.get(partitionName({ topic, partition })) ?? null,
  })
  const changed = [...offsets, ...unset]
  const rows = changed.map((one) => ({
    ...withPrevious(one),
    offset: one.offset,
    previousOffset: withPrevious(one).offset,
  }))
  const isNew = committed.length === 0 && type === null
  const warnings = await withCounter(cluster, async (counter) => [
    ...(isNew ? [`group ${groupId} does not exist; a reset creates it`] : []),
    ...describeClamping(offsets),
    ...(await describeOffsetReset(counter, groupId, committed, offsets)),
    ...(await describeOffsetDeletion(counter, groupId, unset.map(withPrevious))),
  ])

  const asks = !flags.dryRun && !flags.execute && promptOf(terminal) !== undefined
  if (asks) await terminal.write(table(rows, COLUMNS))
  for (const warning of warnings) warn(terminal, warning)
  if (asks) await askToContinue(terminal, 'Commit these offsets?')
  if (!flags.dryRun) await commit(cluster, group, offsets, unset)
  if (!asks) await printRows(terminal, flags.output, rows, COLUMNS)
  if (!flags.dryRun)
    printUndo(
      terminal,
      flags,
      isNew ? [commandWords('group delete', [groupId])] : offsetUndo(group, changed.map(withPrevious)),
    )
}

async function commit(
  cluster: Cluster,
  group: { readonly groupId: string; readonly type: string },
  offsets: readonly PartitionOffset[],
  unset: readonly TopicPartition[],
): Promise<void> {
  await alterPositions(cluster, group, offsets).catch((error: unknown) => {
    if (!isActiveGroup(error)) throw error
    throw new Error(
      `group ${group.groupId} has members. Stop its consumers first; sluice group describe --members lists them (${error.code})`,
    )
  })
  if (unset.length > 0)
    await new Admin(cluster).deleteGroupOffsets(
      group.groupId,
      unset.map(({ topic, partition }) => ({ topic, partition })),
    )
}

export function addResetCommand(group: Command, context: CliContext): void {
  const command = withClusterFlags(
    group
      .command('reset <group>')
      .alias('seek')
      .description('reset the offsets of a group that has no active members'),
    context,
  )
    .option(
      '-t, --topic <name>',
      'topic to reset, repeatable (default: all that the group has offsets for)',
      collectText,
    )
    .option('--to <position>', `${POSITION_HELP}; or offset or time, with --value`)
    .option('--value <text>', 'the offset for --to offset, or the time for --to time')
    .addOption(
      new Option('--shift-by <records>', 'add this to each committed offset, such as -100')
        .argParser(parseShift)
        .conflicts(['to', 'value']),
    )
    .addOption(
      new Option('--offsets <list>', 'offsets of single partitions, such as orders:0=42,1=none; repeatable')
        .argParser(collectOffsets)
        .conflicts(['to', 'value', 'shiftBy', 'topic', 'partition']),
    )
    .option(
      '-p, --partition <numbers>',
      'reset only these partitions, separated by commas; repeatable',
      collectNumbers,
    )
    .option('--share', 'create a group that does not exist as a share group')
  withLossFlags(withAliases(command, { '--topics': '--topic' })).action(
    (groupId: string, flags: ResetFlags) =>
      withCluster(context, flags, (cluster) => reset(context, cluster, groupId, flags)),
  )
}

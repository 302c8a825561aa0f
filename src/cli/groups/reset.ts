/** `sluice group reset`: moves a group's committed offsets or start offsets. At a terminal it shows the plan and asks first. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import { applyReset, planReset, type ResetRequest } from '../../admin-tools/groups/reset.ts'
import type { Position } from '../../admin-tools/records/positions.ts'
import type { Cluster, GroupPosition } from '../../client/internal.ts'
import { commandWords } from '../command-line.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withAliases, withClusterFlags } from '../grammar/flags.ts'
import { collectNumbers, collectText } from '../grammar/repetition.ts'
import { printRows, table } from '../output.ts'
import { POSITION_HELP, parsePosition, timePosition } from '../records/positions.ts'
import {
  confirmChange,
  dryRunField,
  type PlanFlags,
  printUndo,
  promptOf,
  withLossFlags,
} from '../safeguards.ts'
import { collectOffsets, offsetUndo } from './offset-list.ts'

interface ResetFlags extends ClusterFlags, PlanFlags {
  readonly topic?: string[]
  readonly to?: string
  readonly toGroup?: string
  readonly shiftBy?: number
  readonly offsets?: readonly GroupPosition[]
  readonly value?: string
  readonly partition?: number[]
  readonly share?: boolean
}

const COLUMNS = ['topic', 'partition', 'offset', 'previousOffset']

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

function destinationOf(
  { to, toGroup, value, shiftBy, offsets }: ResetFlags,
  nowMs: number,
): ResetRequest['to'] {
  if (to !== undefined) return targetOf(to, value, nowMs)
  if (toGroup !== undefined) return { kind: 'group', groupId: toGroup }
  if (offsets !== undefined) return { kind: 'list', offsets }
  if (shiftBy === undefined) throw new Error('say where to, with --to, --to-group, --shift-by or --offsets')
  return { kind: 'shift', by: shiftBy }
}

async function reset(
  { terminal, world }: CliContext,
  cluster: Cluster,
  groupId: string,
  flags: ResetFlags,
): Promise<void> {
  const { group, isNew, changes, warnings } = await planReset(cluster, {
    groupId,
    topics: flags.topic,
    partitions: flags.partition,
    to: destinationOf(flags, world.clock.wallMs()),
    isShared: flags.share,
  })
  const rows = changes.map(({ isForward: _, ...change }) => ({ ...change, ...dryRunField(!flags.dryRun) }))

  const asks = !flags.dryRun && !flags.execute && promptOf(terminal) !== undefined
  if (asks) await terminal.write(table(rows, COLUMNS))
  if (await confirmChange(terminal, flags, warnings, { question: 'Commit these offsets?' }))
    await applyReset(cluster, group, changes)
  if (!asks) await printRows(terminal, flags.output, rows, COLUMNS)
  if (flags.dryRun) return

  const previous = changes.map((change) => ({ ...change, offset: change.previousOffset }))
  printUndo(terminal, flags, isNew ? [commandWords('group delete', [groupId])] : offsetUndo(group, previous))
}

export function addResetCommand(group: Command, context: CliContext): void {
  const command = withClusterFlags(
    group
      .command('reset <group>')
      .alias('seek')
      .description('reset the offsets of a group, also while it runs'),
    context,
  )
    .option(
      '-t, --topic <name>',
      'topic to reset, repeatable (default: all that the group reads, except retry topics)',
      collectText,
    )
    .option('--to <position>', `${POSITION_HELP}; or offset or time, with --value`)
    .option('--value <text>', 'the offset for --to offset, or the time for --to time')
    .addOption(
      new Option('--to-group <group>', 'copy the offsets of this group').conflicts([
        'to',
        'value',
        'shiftBy',
        'offsets',
      ]),
    )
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

/** `sluice group reset`: moves a group's committed offsets or start offsets. At a terminal it shows the plan and asks first. */

import type { Command } from 'commander'
import { ClientError } from '../../client/index.ts'
import {
  alterPositions,
  type Cluster,
  fetchGroupType,
  listPositions,
  partitionName,
} from '../../client/internal.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withAliases, withClusterFlags, withPlanFlags } from '../grammar/flags.ts'
import { collectNumbers, collectText } from '../grammar/repetition.ts'
import { printRows, table, warn } from '../output.ts'
import {
  fetchPartitions,
  offsetsAt,
  POSITION_HELP,
  type Position,
  parsePosition,
  timePosition,
} from '../records/positions.ts'

interface ResetFlags extends ClusterFlags {
  readonly topic?: string[]
  readonly to: string
  readonly value?: string
  readonly partition?: number[]
  readonly share?: boolean
  readonly dryRun?: boolean
  readonly execute?: boolean
}

/** How a coordinator refuses the offsets of a caller that is not among the members. */
const ACTIVE_GROUP_CODES: readonly string[] = ['UNKNOWN_MEMBER_ID', 'NON_EMPTY_GROUP']
const COLUMNS = ['topic', 'partition', 'offset', 'previousOffset']

function targetOf({ to, value }: ResetFlags, nowMs: number): Position {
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

async function reset(
  { terminal, world }: CliContext,
  cluster: Cluster,
  groupId: string,
  flags: ResetFlags,
): Promise<void> {
  const target = targetOf(flags, world.clock.wallMs())
  const type = await fetchGroupType(cluster, groupId)
  if (flags.share && type !== null && type !== 'share')
    throw new Error(`group ${groupId} is a ${type} group; omit --share`)
  const group = { groupId, type: type ?? (flags.share ? 'share' : 'classic') }
  const committed = await listPositions(cluster, group)
  const topics = flags.topic ?? committed.map(({ topic }) => topic)
  if (topics.length === 0)
    throw new Error(`group ${groupId} has no committed offsets; name a topic with --topic`)
  const offsets = await offsetsAt(cluster, await fetchPartitions(cluster, topics, flags.partition), target)
  const previous = new Map(committed.map((one) => [partitionName(one), one.offset]))
  const rows = offsets.map((one) => ({ ...one, previousOffset: previous.get(partitionName(one)) ?? null }))
  if (committed.length === 0 && type === null)
    warn(terminal, `group ${groupId} does not exist; a reset creates it`)

  const commit = (): Promise<void> =>
    alterPositions(cluster, group, offsets).catch((error: unknown) => {
      if (!(error instanceof ClientError && ACTIVE_GROUP_CODES.includes(error.code))) throw error
      throw new Error(
        `group ${groupId} has members. Stop its consumers first; sluice group describe --members lists them (${error.code})`,
      )
    })
  const ask = flags.dryRun || flags.execute ? undefined : terminal.readLine
  // With its output captured, the command runs in a script, even if that script has a terminal.
  if (ask !== undefined && terminal.outputIsTerminal) {
    await terminal.write(table(rows, COLUMNS))
    if (!/^y(es)?$/i.test((await ask('Commit these offsets? [y/N] ')).trim()))
      throw new Error('nothing was changed')
    return commit()
  }
  if (!flags.dryRun) await commit()
  await printRows(terminal, flags.output, rows, COLUMNS)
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
    .requiredOption('--to <position>', `${POSITION_HELP}; or offset or time, with --value`)
    .option('--value <text>', 'the offset for --to offset, or the time for --to time')
    .option(
      '-p, --partition <numbers>',
      'reset only these partitions, separated by commas; repeatable',
      collectNumbers,
    )
    .option('--share', 'create a group that does not exist as a share group')
  withPlanFlags(withAliases(command, { '--topics': '--topic' }), 'do not ask at a terminal').action(
    (groupId: string, flags: ResetFlags) =>
      withCluster(context, flags, (cluster) => reset(context, cluster, groupId, flags)),
  )
}

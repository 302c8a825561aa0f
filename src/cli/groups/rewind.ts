/**
 * `sluice group rewind`: moves each offset that is beyond the end of its partition to that end.
 *
 * After a recovery, new records reuse the offsets that the survivor lacks. A group that has committed beyond them would skip those records.
 */
import type { Command } from 'commander'
import { isActiveGroup } from '../../admin-tools/groups/reset.ts'
import type { PartitionOffset } from '../../client/index.ts'
import {
  alterPositions,
  type Cluster,
  listAllGroups,
  listOffsets,
  listPositions,
  partitionName,
} from '../../client/internal.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import { commandList } from '../command-line.ts'
import { type CliContext, type ClusterFlags, describeError, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { countOf, printNotes, printResult, warn } from '../output.ts'
import type { ConnectionFlags } from '../profile.ts'
import { withProgress } from '../progress.ts'
import { offsetUndo } from './offset-list.ts'

/** A consumer that stopped during the outage could not leave its group. It stays a member for its session timeout, by default up to 45 s. */
const MEMBER_PATIENCE_MS = 90_000
const POLL_MS = 1_000

interface Group {
  readonly groupId: string
  readonly type: string
}

interface Outcome {
  readonly rewoundGroups: readonly string[]
  /** The groups that may still skip records. A warning has named each. */
  readonly failedGroups: readonly string[]
}

async function fetchPassedEnds(cluster: Cluster, group: Group): Promise<PartitionOffset[]> {
  const positions = await listPositions(cluster, group)
  const committed = new Map(positions.map((one) => [partitionName(one), one.offset ?? 0]))
  const ends = await listOffsets(cluster, positions, 'latest', { includeDelayed: true })
  return ends.filter((end) => (committed.get(partitionName(end)) ?? 0) > end.offset)
}

export async function rewindGroups(
  context: CliContext,
  cluster: Cluster,
  connection: ConnectionFlags,
  signal?: AbortSignal,
): Promise<Outcome> {
  const { terminal, world } = context
  const rewoundGroups: string[] = []
  const failedGroups: string[] = []
  const onFailure = ({ groupId }: Group, error: unknown): void => {
    signal?.throwIfAborted()
    failedGroups.push(groupId)
    const reason = isActiveGroup(error) ? 'it still has members' : describeError(error)
    warn(terminal, `Group ${groupId} may skip new records, because it could not be rewound: ${reason}`)
  }

  // All ends are read before any wait, during which a producer could pass a group's offset.
  const ahead = new Map<Group, PartitionOffset[]>()
  for (const group of await listAllGroups(cluster))
    try {
      const ends = await fetchPassedEnds(cluster, group)
      if (ends.length > 0) ahead.set(group, ends)
    } catch (error) {
      onFailure(group, error)
    }

  const deadlineMs = world.clock.monotonicMs() + MEMBER_PATIENCE_MS
  const commit = async (group: Group, ends: readonly PartitionOffset[]): Promise<void> => {
    for (;;) {
      signal?.throwIfAborted()
      try {
        return await alterPositions(cluster, group, ends)
      } catch (error) {
        if (!isActiveGroup(error) || world.clock.monotonicMs() >= deadlineMs) throw error
      }
      await pause(world.clock, POLL_MS, signal)
    }
  }
  for (const [group, ends] of ahead)
    try {
      const status = (): string => `Waiting until group ${group.groupId} has no members`
      await withProgress(context, status, () => commit(group, ends))
      rewoundGroups.push(group.groupId)
      warn(
        terminal,
        `Group ${group.groupId} had read lost records, and continues at the end of ${countOf(ends.length, 'partition')}.`,
      )
    } catch (error) {
      onFailure(group, error)
      // Unlike a second rewind, these offsets stay right after producers have resumed.
      printNotes(terminal, commandList('To rewind it while it runs', offsetUndo(group, ends), connection))
    }
  return { rewoundGroups, failedGroups }
}

export function addRewindCommand(group: Command, context: CliContext): void {
  withClusterFlags(
    group
      .command('rewind')
      .description('after a recovery, move each offset that is beyond the end of its partition to that end'),
    context,
  ).action((flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      const { rewoundGroups, failedGroups } = await rewindGroups(context, cluster, flags)
      if (failedGroups.length > 0)
        throw new Error(`${countOf(failedGroups.length, 'group')} may skip new records`)
      const summary = `Rewound ${countOf(rewoundGroups.length, 'group')}. No offset is beyond the end of its partition.`
      await printResult(context.terminal, flags.output, summary, { rewoundGroups })
    }),
  )
}

/** `consume` and `perf consume` commit what they read as a group, so that group's own consumers never get those records. */

import { describeUnread } from '../../admin-tools/impact/losses.ts'
import { orUnknown, withCounter } from '../../admin-tools/impact/record-counter.ts'
import { availableOffsets } from '../../admin-tools/partial-results.ts'
import { ClientError } from '../../client/index.ts'
import { Admin, type Cluster, listPositions, ONCE, partitionName } from '../../client/internal.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import type { ConnectionFlags } from '../profile.ts'
import { confirmLosses, type PlanFlags, printUndo } from '../safeguards.ts'
import { offsetUndo } from './offset-list.ts'

/** Marks the offsets of a group that only `consume` has read with. No application loses anything when such a group moves on. */
const OWN_METADATA = 'sluice consume'

interface Flags extends ConnectionFlags, PlanFlags {
  readonly group?: string | undefined
}

/**
 * Warns if the group has offsets and unread records. It prints the way back at once, because the command may be killed while it reads.
 * Resolves to false in a dry run.
 */
export async function confirmGroupReading(
  terminal: Terminal,
  cluster: Cluster,
  topics: readonly string[],
  flags: Flags,
): Promise<boolean> {
  if (flags.group === undefined) return !flags.dryRun
  const group = { groupId: flags.group, type: 'classic' }
  const warning = `this commits for group ${flags.group}, whose other consumers then skip`
  // The consumer needs these offsets too, so this waits longer for them than a count does.
  const committed = await listPositions(cluster, group).catch((error: unknown) => {
    if (error instanceof ClientError && error.retriable) return null
    throw error
  })
  if (committed === null)
    return confirmLosses(terminal, flags, [`${warning} what it reads; the group's offsets could not be read`])

  const offsets = new Map(committed.map((one) => [partitionName(one), one.offset]))
  const known = [...new Set(topics)].filter((name) => committed.some(({ topic }) => topic === name))
  if (known.length === 0) return !flags.dryRun

  const { positions, unread } = await withCounter(cluster, async (counter) => {
    // The group reads a partition without an offset too.
    const partitions =
      (await counter.fetchPartitions(known)) ?? committed.filter(({ topic }) => known.includes(topic))
    const own = partitions.map(({ topic, partition }) => ({
      topic,
      partition,
      offset: offsets.get(partitionName({ topic, partition })) ?? null,
    }))
    return { positions: own, unread: await describeUnread(counter, own) }
  })
  if (unread === null) return !flags.dryRun

  if (!(await confirmLosses(terminal, flags, [`${warning} up to ${unread}`]))) return false
  printUndo(terminal, flags, offsetUndo(group, positions))
  return true
}

/** The metadata for the commits of `consume`. It is undefined if another client may have committed for the group. */
export async function fetchOwnMetadata(cluster: Cluster, groupId: string): Promise<string | undefined> {
  const admin = new Admin(cluster)
  const offsets = await orUnknown(cluster, admin.listGroupOffsets(groupId))
  if (offsets === null) return undefined
  const unmarked = offsets.filter(({ metadata }) => metadata !== OWN_METADATA)
  if (unmarked.length === 0) return OWN_METADATA
  if (unmarked.length === offsets.length) return undefined

  // The broker stores a start offset for each partition of a new group, without metadata.
  const starts = await orUnknown(cluster, availableOffsets(admin, unmarked, 'earliest', ONCE))
  return unmarked.every((one) => starts?.get(partitionName(one)) === one.offset) ? OWN_METADATA : undefined
}

/** `sluice group delete` and `sluice group delete-offsets`. */

import type { Command } from 'commander'
import { describeOffsetDeletion } from '../../admin-tools/impact/losses.ts'
import { orUnknown, withCounter } from '../../admin-tools/impact/record-counter.ts'
import { Refusal } from '../../admin-tools/refusal.ts'
import { serviceOfGroup } from '../../admin-tools/service-state.ts'
import {
  Admin,
  type Cluster,
  describeGroup,
  fetchGroupType,
  type GroupPosition,
  listPositions,
} from '../../client/internal.ts'
import { nameMatcher } from '../../common/config/name-patterns.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { collectText } from '../grammar/repetition.ts'
import { printEach } from '../output.ts'
import { confirmChange, dryRunField, type PlanFlags, printUndo, withLossFlags } from '../safeguards.ts'
import { confirmDeletion } from '../service-state.ts'
import { offsetUndo } from './offset-list.ts'

interface OffsetFlags extends ClusterFlags, PlanFlags {
  readonly topic: readonly string[]
}

interface GroupFlags extends ClusterFlags, PlanFlags {
  readonly internal?: boolean
  readonly regex?: boolean
}

interface StoredGroup {
  readonly groupId: string
  /** Null if the group does not exist. */
  readonly type: string | null
  readonly positions: readonly GroupPosition[]
}

async function deleteOffsets(
  { terminal }: CliContext,
  cluster: Cluster,
  groupId: string,
  flags: OffsetFlags,
): Promise<void> {
  const admin = new Admin(cluster)
  const { type, partitions } = await describeGroup(cluster, groupId)
  const positions = partitions
    .filter(({ topic, committedOffset }) => committedOffset !== null && flags.topic.includes(topic))
    .map(({ topic, partition, committedOffset }) => ({ topic, partition, offset: committedOffset }))
  const committed = Map.groupBy(positions, ({ topic }) => topic)
  const unknown = flags.topic.find((topic) => !committed.has(topic))
  if (unknown !== undefined)
    throw new Refusal(`group ${groupId} has no offsets for topic ${unknown}`, 'missing')

  const losses = await withCounter(cluster, (counter) => describeOffsetDeletion(counter, groupId, positions))
  const deletes = await confirmChange(terminal, flags, losses)
  await printEach(terminal, flags.output, [...new Set(flags.topic)], async (topic) => {
    const ofTopic = committed.get(topic) ?? []
    if (deletes) {
      if (type === 'share') await admin.deleteShareGroupOffsets(groupId, [topic])
      else
        await admin.deleteGroupOffsets(
          groupId,
          ofTopic.map(({ partition }) => ({ topic, partition })),
        )
      printUndo(terminal, flags, offsetUndo({ groupId, type }, ofTopic))
    }
    return {
      text: `${deletes ? 'Deleted' : 'Would delete'} the offsets of group ${groupId} for topic ${topic}`,
      fields: { group: groupId, topic, deleted: deletes, ...dryRunField(deletes) },
    }
  })
}

async function fetchGroup(cluster: Cluster, groupId: string): Promise<StoredGroup> {
  const type = await fetchGroupType(cluster, groupId)
  return { groupId, type, positions: type === null ? [] : await listPositions(cluster, { groupId, type }) }
}

async function fetchMatchingGroups(
  cluster: Cluster,
  patterns: readonly string[],
  flags: GroupFlags,
): Promise<string[]> {
  const matches = nameMatcher(patterns, true)
  const groupIds = (await new Admin(cluster).listGroups())
    .filter((group) => matches(group.groupId) && (flags.internal || serviceOfGroup(group) === null))
    .map(({ groupId }) => groupId)
  if (groupIds.length === 0)
    throw new Refusal(`no group's whole id matches ${patterns.join(' or ')}`, 'missing')
  return groupIds.sort()
}

async function deleteGroups(
  { terminal }: CliContext,
  cluster: Cluster,
  given: readonly string[],
  flags: GroupFlags,
): Promise<void> {
  const groupIds = flags.regex ? await fetchMatchingGroups(cluster, given, flags) : [...new Set(given)]
  const groups = await Promise.all(
    groupIds.map((groupId) => orUnknown(cluster, fetchGroup(cluster, groupId))),
  )
  const missing = groups.find((group) => group?.type === null)
  if (missing) throw new Refusal(`group ${missing.groupId} does not exist`, 'missing')
  const losses = await withCounter(cluster, (counter) =>
    Promise.all(
      groupIds.map((groupId, index) => {
        const positions = groups[index]?.positions
        if (positions === undefined) return [`group ${groupId} loses its offsets, which could not be read`]
        return describeOffsetDeletion(counter, groupId, positions)
      }),
    ),
  )

  // Listing needs every broker, so a script's deletion must not depend on it.
  const listed = terminal.readLine === undefined ? [] : await new Admin(cluster).listGroups().catch(() => [])
  const candidates = groupIds.map((groupId) => ({
    name: groupId,
    service: serviceOfGroup(listed.find((one) => one.groupId === groupId) ?? { groupId, protocolType: '' }),
  }))
  const deletes = await confirmDeletion(terminal, flags, 'group', candidates, losses.flat())

  await printEach(terminal, flags.output, groupIds, async (groupId) => {
    const group = groups[groupIds.indexOf(groupId)]
    if (deletes) await new Admin(cluster).deleteGroups([groupId])
    if (deletes && group?.type)
      printUndo(terminal, flags, offsetUndo({ groupId, type: group.type }, group.positions))
    return {
      text: `${deletes ? 'Deleted' : 'Would delete'} group ${groupId}`,
      fields: { group: groupId, deleted: deletes, ...dryRunField(deletes) },
    }
  })
}

export function addDeleteCommands(group: Command, context: CliContext): void {
  const add = (usage: string, description: string): Command =>
    withLossFlags(withClusterFlags(group.command(usage).description(description), context))

  add('delete-offsets <group>', "delete a group's offsets for topics that it no longer reads")
    .alias('offset-delete')
    .requiredOption('-t, --topic <name>', 'the topic, repeatable', collectText)
    .action((groupId: string, flags: OffsetFlags) =>
      withCluster(context, flags, (cluster) => deleteOffsets(context, cluster, groupId, flags)),
    )
  add('delete <group...>', 'delete groups and their offsets')
    .option('-r, --regex', 'the ids are regular expressions for whole ids')
    .option('--internal', "allow deleting a service's group")
    .action((groupIds: string[], flags: GroupFlags) =>
      withCluster(context, flags, (cluster) => deleteGroups(context, cluster, groupIds, flags)),
    )
}

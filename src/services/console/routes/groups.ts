/** Groups and their offsets. */
import { byTopicAndPartition } from '../../../client/admin/batch.ts'
import { explainGroup } from '../../../client/admin/explain/group.ts'
import {
  alterPositions,
  type GroupPosition,
  lagOf,
  listPositions,
} from '../../../client/admin/group-types/positions.ts'
import { type GroupDetails, groupTypeOf } from '../../../client/admin/groups.ts'
import { partitionName } from '../../../client/group/partitions.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { GroupView, PlannedOffset } from '../api/views.ts'
import { availableOffsets } from '../monitoring/partial.ts'
import type { Call, Router } from './router.ts'

const OFFSETS_MAX = 100_000

const byName = (offsets: readonly GroupPosition[]) =>
  new Map(offsets.map((one) => [partitionName(one), one.offset]))

/** A reset creates a missing group as a classic one. */
async function groupOf({ session, input }: Call): Promise<{ groupId: string; type: string }> {
  const groupId = input.name('group')
  return { groupId, type: (await groupTypeOf(session.cluster, groupId)) ?? 'classic' }
}

async function groupView({ admin, session, input }: Call): Promise<GroupView> {
  const groupId = input.name('group')
  const [group] = await admin.describeGroups([groupId])
  const { state, type, assignor, coordinator, members } = group as GroupDetails
  const committed = await listPositions(session.cluster, { groupId, type })
  const assigned = members.flatMap(({ assignment, clientId }) =>
    assignment.map((id) => ({ ...id, clientId })),
  )
  const owners = new Map((type === 'share' ? [] : assigned).map((one) => [partitionName(one), one.clientId]))
  const partitions = [
    ...new Map([...committed, ...assigned].map((one) => [partitionName(one), one])).values(),
  ]
  const positions = new Map(committed.map((one) => [partitionName(one), one]))
  const ends = await availableOffsets(admin, partitions, 'latest')
  const offsets = partitions.sort(byTopicAndPartition).map(({ topic, partition }) => {
    const name = partitionName({ topic, partition })
    const [offset = null, endOffset = null] = [positions.get(name)?.offset, ends.get(name)]
    const lag = lagOf(positions.get(name), ends.get(name))
    return { topic, partition, offset, endOffset, lag, clientId: owners.get(name) ?? null }
  })
  return { groupId, state, type, assignor, coordinator, members, offsets }
}

/** The reset commits exactly these offsets, so that it does what its preview has shown. */
async function planReset(call: Call): Promise<PlannedOffset[]> {
  const { admin, session, input } = call
  const to = input.choice('to', ['earliest', 'latest', 'time', 'offset', 'shift'])
  const at =
    to === 'earliest' || to === 'latest'
      ? 0
      : input.integer('at', to === 'shift' ? Number.MIN_SAFE_INTEGER : 0)
  const committed = await listPositions(session.cluster, await groupOf(call))
  const topic = input.has('topic') ? input.name('topic') : null
  const selected =
    topic === null
      ? committed.map((one) => ({ topic: one.topic, partition: one.partition }))
      : [input.has('partition') ? { topic, partition: input.integer('partition', 0, 2 ** 31 - 1) } : topic]
  const [ends, starts, atTime] = await Promise.all([
    admin.listOffsets(selected, 'latest'),
    admin.listOffsets(selected, 'earliest').then(byName),
    to === 'time' ? admin.listOffsets(selected, at).then(byName) : null,
  ])
  const positions = byName(committed)
  return ends.map(({ topic, partition, offset: endOffset }) => {
    const name = partitionName({ topic, partition })
    const currentOffset = positions.get(name) ?? null
    if (to === 'shift' && currentOffset === null)
      throw new HttpError(400, `${name} has no committed offset to shift.`)
    const targets = {
      earliest: 0,
      latest: endOffset,
      time: atTime?.get(name),
      offset: at,
      shift: (currentOffset ?? 0) + at,
    }
    const offset = Math.min(endOffset, Math.max(starts.get(name) ?? 0, targets[to] ?? endOffset))
    return { topic, partition, currentOffset, offset, endOffset }
  })
}

export function addGroupRoutes(router: Router): void {
  router.query('groups', 'List the groups', async ({ session }) =>
    (await session.monitor.groups.get()).map(({ committed: _, ...summary }) => summary),
  )
  router.query('group', 'Describe a group', groupView)
  router.query('group/chart', "Get a group's recent lag", async ({ session, input }) =>
    session.monitor.history.lag(input.name('group')),
  )
  router.query('group/explanation', "Explain a group's rebalances and lag", ({ session, input }) =>
    explainGroup(session.cluster, input.name('group')),
  )
  router.query('group/reset-plan', 'Preview an offset reset', planReset)

  router.command('group/reset', "Commit a group's offsets", async (call) => {
    const offsets = call.input.objects('offsets', OFFSETS_MAX).map((one) => ({
      topic: one.name('topic'),
      partition: one.integer('partition'),
      offset: one.integer('offset'),
    }))
    return alterPositions(call.session.cluster, await groupOf(call), offsets)
  })
  router.command('group/delete', 'Delete a group', ({ admin, input }) =>
    admin.deleteGroups([input.name('group')]),
  )
}

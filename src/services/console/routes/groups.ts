/** Groups and their offsets. */

import { pauseGroup, resumeGroup } from '../../../admin-tools/groups/pause.ts'
import { applyReset, planReset, type ResetRequest } from '../../../admin-tools/groups/reset.ts'
import { applySkip, approachFailures, describeSkip, planSkip } from '../../../admin-tools/groups/skip.ts'
import { explainGroupWithKeys, stuckGroupOf } from '../../../admin-tools/groups/stuck-groups.ts'
import { describeOffsetDeletion } from '../../../admin-tools/impact/losses.ts'
import { withCounter } from '../../../admin-tools/impact/record-counter.ts'
import { EARLIEST, LATEST } from '../../../admin-tools/records/positions.ts'
import { serviceOfGroup } from '../../../admin-tools/service-state.ts'
import {
  describeGroup,
  fetchGroupType,
  lagTotals,
  listPositions,
  ONCE,
  partitionName,
} from '../../../client/internal.ts'
import { deadLetterTopicOf } from '../../../common/dead-letter-topic.ts'
import * as s from '../../common/http/api/schema.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { ResetInput } from '../api/endpoints.ts'
import type { GroupView } from '../api/views.ts'
import { type PayloadSources, Payloads } from '../records/payloads.ts'
import type { AddEndpoint, Call } from './router.ts'

type GroupCall = Call<{ readonly group: string }>

/** A reset creates a missing group as a classic one. */
async function findGroup({ session, input }: GroupCall): Promise<{ groupId: string; type: string }> {
  const groupId = input.group
  return { groupId, type: (await fetchGroupType(session.cluster, groupId)) ?? 'classic' }
}

async function groupView({ session, input }: GroupCall): Promise<GroupView> {
  const group = await describeGroup(session.cluster, input.group, ONCE)
  const { groupId, state, type, assignor, coordinator, members, partitions } = group
  const owners = new Map(
    (type === 'share' ? [] : members).flatMap(({ assignment, clientId }) =>
      assignment.map((id) => [partitionName(id), clientId]),
    ),
  )
  const offsets = partitions.map(({ topic, partition, committedOffset: offset, endOffset, lag, waitMs }) => {
    const clientId = owners.get(partitionName({ topic, partition })) ?? null
    return { topic, partition, offset, endOffset, lag, waitMs, clientId }
  })
  return {
    groupId,
    service: serviceOfGroup(group),
    state,
    type,
    assignor,
    coordinator,
    members,
    offsets,
    ...lagTotals(partitions),
    stuck: stuckGroupOf(group),
    pauses: group.pauses,
    isPausing: partitions.some(({ progress }) => progress === 'pausing'),
  }
}

function destinationOf({ to, at }: ResetInput): ResetRequest['to'] {
  if (to === 'earliest' || to === 'latest') return to === 'earliest' ? EARLIEST : LATEST
  if (to === 'shift') return { kind: to, by: s.integer.read(at, 'at') }
  if ((at ?? 0) < 0)
    throw new HttpError(
      400,
      to === 'time' ? 'The time must not be before 1970.' : 'The offset must not be negative.',
    )
  const amount = s.natural.read(at, 'at')
  return to === 'time' ? { kind: to, timeMs: amount } : { kind: to, offset: amount }
}

function addSkipRoutes(add: AddEndpoint, sources: PayloadSources): void {
  const textsOf = ({ session }: Call, topic: string): Payloads =>
    new Payloads(sources, session.clock, { topic, readable: true })
  add('group/explanation', (call) => {
    const { client, cluster } = call.session
    return explainGroupWithKeys(client, cluster, call.input.group, (topic) => textsOf(call, topic))
  })

  add('group/isolate', ({ session: { client, cluster }, input }) =>
    approachFailures(client, cluster, { ...input, groupId: input.group }),
  )
  add('group/skip-plan', async (call) => {
    const skips = await planSkip(call.session.client, call.session.cluster, {
      ...call.input,
      groupId: call.input.group,
    })
    return Promise.all(
      skips.map(async (skip) => {
        const { topic, partition, offset } = skip
        return { topic, partition, offset, preview: await describeSkip(skip, textsOf(call, topic)) }
      }),
    )
  })
  add('group/skip', async ({ session: { client, cluster }, input }) => {
    const [skip] = await planSkip(client, cluster, { ...input, groupId: input.group })
    if (skip === undefined) throw new HttpError(404, `Group ${input.group} reads no such partition.`)
    await applySkip(client, cluster, skip)
    return { count: skip.records.length, deadLetterTopic: deadLetterTopicOf(input.group) }
  })
}

export function addGroupRoutes(add: AddEndpoint, sources: PayloadSources): void {
  add('groups', async ({ session }) =>
    (await session.monitor.groups.get()).map(({ committed, lagByTopic, ...summary }) => summary),
  )
  add('group', groupView)
  add('group/chart', async ({ session, input }) => session.monitor.history.lag(input.group))
  addSkipRoutes(add, sources)

  add('group/pause', ({ session, input: { group: groupId, topic, durationMs } }) =>
    pauseGroup(session.cluster, { groupId, topics: topic === undefined ? [] : [topic], durationMs }),
  )
  add('group/resume', async ({ session, input: { group: groupId, topic } }) => {
    await resumeGroup(session.cluster, { groupId, topics: topic === undefined ? [] : [topic] })
  })

  add('group/reset-plan', async ({ session, input }) => {
    const { group: groupId, topic, partition } = input
    const { changes, warnings } = await planReset(session.cluster, {
      groupId,
      topics: topic === undefined ? undefined : [topic],
      partitions: partition === undefined ? undefined : [partition],
      to: destinationOf(input),
    })
    return {
      offsets: changes.flatMap(({ offset, ...change }) => (offset === null ? [] : { ...change, offset })),
      warnings,
    }
  })
  add('group/reset', async (call) =>
    applyReset(call.session.cluster, await findGroup(call), call.input.offsets),
  )
  add('group/losses', async (call) => {
    const { cluster } = call.session
    const positions = await listPositions(cluster, await findGroup(call))
    return withCounter(cluster, (counter) => describeOffsetDeletion(counter, call.input.group, positions))
  })
  add('group/delete', ({ admin, input }) => admin.deleteGroups([input.group]))
}

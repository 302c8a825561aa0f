/** v3: consumer groups, their members and their lag. */
import type { GroupDetails, GroupMember } from '../../../client/admin/groups.ts'
import { ClientError } from '../../../client/client-error.ts'
import { partitionName } from '../../../client/group/partitions.ts'
import { type AddClusterRoute, type ClusterCall, found, succeededOnly } from './resources.ts'

const GROUPS = 'consumer-groups'

async function groupOf({ admin, path }: ClusterCall): Promise<GroupDetails> {
  const group = (await admin.describeGroups([path.requiredText('group')]))[0] as GroupDetails
  if (group.type === 'share' || group.type === 'streams')
    throw new ClientError('GROUP_ID_NOT_FOUND', `group ${group.groupId} is not a consumer group`, false)
  return group
}

function groupBody(
  { resource, link }: ClusterCall,
  { groupId, protocolType, assignor, state, type, coordinator }: GroupDetails,
): object {
  return resource('ConsumerGroup', [GROUPS, groupId], {
    consumer_group_id: groupId,
    is_simple: protocolType === '',
    partition_assignor: assignor,
    state: state.replace(/\B[A-Z]/g, '_$&').toUpperCase(),
    type: type.toUpperCase(),
    coordinator: link('brokers', coordinator),
    consumers: link(GROUPS, groupId, 'consumers'),
    lag_summary: link(GROUPS, groupId, 'lag-summary'),
  })
}

function memberFields(member: GroupMember | undefined) {
  return {
    consumer_id: member?.memberId ?? '',
    instance_id: member?.instanceId ?? null,
    client_id: member?.clientId ?? '',
  }
}

function consumerBody({ resource, link }: ClusterCall, groupId: string, member: GroupMember): object {
  const path = [GROUPS, groupId, 'consumers', member.memberId]
  return resource('Consumer', path, {
    consumer_group_id: groupId,
    ...memberFields(member),
    assignments: link(...path, 'assignments'),
  })
}

async function memberOf(call: ClusterCall): Promise<[groupId: string, member: GroupMember]> {
  const [{ groupId, members }, wanted] = [await groupOf(call), call.path.requiredText('consumer')]
  return [
    groupId,
    found(
      members.find(({ memberId }) => memberId === wanted),
      `Consumer ${wanted}`,
    ),
  ]
}

/** Omits the partitions whose end is unknown. */
async function lagsOf(call: ClusterCall) {
  const { groupId, members } = await groupOf(call)
  const owners = new Map(
    members.flatMap((member) => member.assignment.map((partition) => [partitionName(partition), member])),
  )
  return (await call.admin.listGroupLag(groupId)).flatMap(({ topic, partition, offset, endOffset, lag }) => {
    const position = {
      topic_name: topic,
      partition_id: partition,
      current_offset: offset,
      log_end_offset: endOffset,
    }
    return lag === null
      ? []
      : [
          {
            consumer_group_id: groupId,
            ...position,
            lag,
            ...memberFields(owners.get(partitionName({ topic, partition }))),
          },
        ]
  })
}

function lagBody({ resource }: ClusterCall, lag: Awaited<ReturnType<typeof lagsOf>>[number]): object {
  return resource(
    'ConsumerLag',
    [GROUPS, lag.consumer_group_id, 'lags', lag.topic_name, 'partitions', lag.partition_id],
    lag,
  )
}

function addLagRoutes(route: AddClusterRoute): void {
  route('GET /consumer-groups/:group/lags', "List a group's lag", async (call) =>
    call.list(
      'ConsumerLag',
      [GROUPS, call.path.requiredText('group'), 'lags'],
      (await lagsOf(call)).map((lag) => lagBody(call, lag)),
    ),
  )
  route(
    'GET /consumer-groups/:group/lags/:topic/partitions/:partition',
    "Get a group's lag in a partition",
    async (call) => {
      const [topic, partition] = [call.path.requiredText('topic'), call.path.requiredInteger('partition')]
      return lagBody(
        call,
        found(
          (await lagsOf(call)).find((lag) => lag.topic_name === topic && lag.partition_id === partition),
          'The offset',
        ),
      )
    },
  )
  route('GET /consumer-groups/:group/lag-summary', "Summarize a group's lag", async (call) => {
    const lags = await lagsOf(call)
    const worst = found(lags.toSorted((a, b) => b.lag - a.lag)[0], 'A committed offset')
    const { consumer_group_id: groupId } = worst
    return call.resource('ConsumerGroupLagSummary', [GROUPS, groupId, 'lag-summary'], {
      consumer_group_id: groupId,
      max_lag_consumer_id: worst.consumer_id,
      max_lag_instance_id: worst.instance_id,
      max_lag_client_id: worst.client_id,
      max_lag_topic_name: worst.topic_name,
      max_lag_partition_id: worst.partition_id,
      max_lag: worst.lag,
      total_lag: lags.reduce((sum, { lag }) => sum + lag, 0),
      max_lag_consumer: call.link(GROUPS, groupId, 'consumers', worst.consumer_id),
      max_lag_partition: call.link('topics', worst.topic_name, 'partitions', worst.partition_id),
    })
  })
}

export function addGroupRoutes(route: AddClusterRoute): void {
  route('GET /consumer-groups', 'List consumer groups', async (call) => {
    const listed = (await call.admin.listGroups()).filter(({ protocolType }) =>
      ['consumer', ''].includes(protocolType),
    )
    const groups = await call.admin
      .describeGroups(listed.map(({ groupId }) => groupId))
      .catch(succeededOnly<GroupDetails>)
    return call.list(
      'ConsumerGroup',
      [GROUPS],
      groups.map((group) => groupBody(call, group)),
    )
  })
  route('GET /consumer-groups/:group', 'Describe a group', async (call) =>
    groupBody(call, await groupOf(call)),
  )
  route('GET /consumer-groups/:group/consumers', "List a group's members", async (call) => {
    const { groupId, members } = await groupOf(call)
    return call.list(
      'Consumer',
      [GROUPS, groupId, 'consumers'],
      members.map((member) => consumerBody(call, groupId, member)),
    )
  })
  route('GET /consumer-groups/:group/consumers/:consumer', 'Describe a member', async (call) =>
    consumerBody(call, ...(await memberOf(call))),
  )
  route(
    'GET /consumer-groups/:group/consumers/:consumer/assignments',
    "List a member's partitions",
    async (call) => {
      const [groupId, { memberId, assignment }] = await memberOf(call)
      const path = [GROUPS, groupId, 'consumers', memberId, 'assignments']
      const data = assignment.map(({ topic, partition }) =>
        call.resource('ConsumerAssignment', [...path, topic, 'partitions', partition], {
          consumer_group_id: groupId,
          consumer_id: memberId,
          topic_name: topic,
          partition_id: partition,
          partition: call.link('topics', topic, 'partitions', partition),
          lag: call.link(GROUPS, groupId, 'lags', topic, 'partitions', partition),
        }),
      )
      return call.list('ConsumerAssignment', path, data)
    },
  )
  addLagRoutes(route)
}

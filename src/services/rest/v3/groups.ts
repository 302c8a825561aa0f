/** v3: consumer groups, their members and their lag. */
import { ClientError, type GroupDetails, type GroupMember } from '../../../client/index.ts'
import { partitionName } from '../../../client/internal.ts'
import * as s from '../../common/http/api/schema.ts'
import { ofPartition } from '../router.ts'
import { type ClusterCall, type ClusterRoutes, found, kindOf, link, succeededOnly } from './resources.ts'

type GroupCall<Params = unknown> = ClusterCall & { readonly params: { readonly group: string } & Params }

const GROUPS = 'consumer-groups'

const member = {
  consumer_group_id: s.string,
  consumer_id: s.string,
  instance_id: s.nullable(s.string),
  client_id: s.string,
}
const position = { topic_name: s.string, partition_id: s.integer }

const GROUP = kindOf('ConsumerGroup', {
  consumer_group_id: s.string,
  is_simple: s.boolean,
  partition_assignor: s.string,
  state: s.string,
  type: s.string,
  coordinator: link,
  consumers: link,
  lag_summary: link,
})
const CONSUMER = kindOf('Consumer', { ...member, assignments: link })
const ASSIGNMENT = kindOf('ConsumerAssignment', {
  consumer_group_id: s.string,
  consumer_id: s.string,
  ...position,
  partition: link,
  lag: link,
})
const LAG = kindOf('ConsumerLag', {
  ...member,
  ...position,
  current_offset: s.integer,
  log_end_offset: s.nullable(s.integer),
  lag: s.integer,
})
const LAG_SUMMARY = kindOf('ConsumerGroupLagSummary', {
  consumer_group_id: s.string,
  max_lag_consumer_id: s.string,
  max_lag_instance_id: s.nullable(s.string),
  max_lag_client_id: s.string,
  max_lag_topic_name: s.string,
  max_lag_partition_id: s.integer,
  max_lag: s.integer,
  total_lag: s.integer,
  max_lag_consumer: link,
  max_lag_partition: link,
})

async function fetchGroup({ admin, params }: GroupCall): Promise<GroupDetails> {
  const group = (await admin.describeGroups([params.group]))[0] as GroupDetails
  if (group.type === 'share' || group.type === 'streams')
    throw new ClientError('GROUP_ID_NOT_FOUND', `group ${group.groupId} is not a consumer group`, false)
  return group
}

async function fetchMember(call: GroupCall<{ readonly consumer: string }>): Promise<GroupMember> {
  const { members } = await fetchGroup(call)
  const wanted = call.params.consumer
  return found(
    members.find(({ memberId }) => memberId === wanted),
    `Consumer ${wanted}`,
  )
}

function groupBody(
  { resource, link }: ClusterCall,
  { groupId, protocolType, assignor, state, type, coordinator }: GroupDetails,
) {
  return resource(GROUP, [GROUPS, groupId], {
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

function memberFields(groupId: string, one: GroupMember | undefined): s.InferFields<typeof member> {
  return {
    consumer_group_id: groupId,
    consumer_id: one?.memberId ?? '',
    instance_id: one?.instanceId ?? null,
    client_id: one?.clientId ?? '',
  }
}

function consumerBody({ resource, link, params }: GroupCall, one: GroupMember) {
  const path = [GROUPS, params.group, 'consumers', one.memberId]
  return resource(CONSUMER, path, {
    ...memberFields(params.group, one),
    assignments: link(...path, 'assignments'),
  })
}

/** Omits the partitions whose end is unknown. */
async function fetchLags(call: GroupCall) {
  const { groupId, members } = await fetchGroup(call)
  const owners = new Map(
    members.flatMap((one) => one.assignment.map((partition) => [partitionName(partition), one])),
  )

  return (await call.admin.listGroupLag(groupId)).flatMap(({ topic, partition, offset, endOffset, lag }) => {
    if (lag === null) return []
    return call.resource(LAG, [GROUPS, groupId, 'lags', topic, 'partitions', partition], {
      ...memberFields(groupId, owners.get(partitionName({ topic, partition }))),
      topic_name: topic,
      partition_id: partition,
      current_offset: offset,
      log_end_offset: endOffset,
      lag,
    })
  })
}

function addLagRoutes(clusterRoutes: ClusterRoutes): void {
  const routes = clusterRoutes.under('/consumer-groups/:group')
  routes.add(
    'GET /lags',
    { id: 'listLags', summary: "List a group's lag", response: LAG.list },
    async (call) => call.list(LAG, [GROUPS, call.params.group, 'lags'], await fetchLags(call)),
  )
  routes.add(
    'GET /lags/:topic/partitions/:partition',
    { id: 'getLag', summary: "Get a group's lag in a partition", ...ofPartition, response: LAG.item },
    async (call) => {
      const { topic, partition } = call.params
      const lags = await fetchLags(call)
      return found(
        lags.find((lag) => lag.topic_name === topic && lag.partition_id === partition),
        'The offset',
      )
    },
  )
  routes.add(
    'GET /lag-summary',
    { id: 'getLagSummary', summary: "Summarize a group's lag", response: LAG_SUMMARY.item },
    async (call) => {
      const { group } = call.params
      const lags = await fetchLags(call)
      const worst = found(lags.toSorted((a, b) => b.lag - a.lag)[0], 'A committed offset')
      return call.resource(LAG_SUMMARY, [GROUPS, group, 'lag-summary'], {
        consumer_group_id: group,
        max_lag_consumer_id: worst.consumer_id,
        max_lag_instance_id: worst.instance_id,
        max_lag_client_id: worst.client_id,
        max_lag_topic_name: worst.topic_name,
        max_lag_partition_id: worst.partition_id,
        max_lag: worst.lag,
        total_lag: lags.reduce((sum, { lag }) => sum + lag, 0),
        max_lag_consumer: call.link(GROUPS, group, 'consumers', worst.consumer_id),
        max_lag_partition: call.link('topics', worst.topic_name, 'partitions', worst.partition_id),
      })
    },
  )
}

function addMemberRoutes(clusterRoutes: ClusterRoutes): void {
  const routes = clusterRoutes.under('/consumer-groups/:group/consumers')
  routes.add(
    'GET ',
    { id: 'listConsumers', summary: "List a group's members", response: CONSUMER.list },
    async (call) => {
      const data = (await fetchGroup(call)).members.map((one) => consumerBody(call, one))
      return call.list(CONSUMER, [GROUPS, call.params.group, 'consumers'], data)
    },
  )
  routes.add(
    'GET /:consumer',
    { id: 'getConsumer', summary: 'Describe a member', response: CONSUMER.item },
    async (call) => consumerBody(call, await fetchMember(call)),
  )
  routes.add(
    'GET /:consumer/assignments',
    { id: 'listConsumerAssignments', summary: "List a member's partitions", response: ASSIGNMENT.list },
    async (call) => {
      const { group, consumer } = call.params
      const path = [GROUPS, group, 'consumers', consumer, 'assignments']
      const data = (await fetchMember(call)).assignment.map(({ topic, partition }) =>
        call.resource(ASSIGNMENT, [...path, topic, 'partitions', partition], {
          consumer_group_id: group,
          consumer_id: consumer,
          topic_name: topic,
          partition_id: partition,
          partition: call.link('topics', topic, 'partitions', partition),
          lag: call.link(GROUPS, group, 'lags', topic, 'partitions', partition),
        }),
      )
      return call.list(ASSIGNMENT, path, data)
    },
  )
}

export function addGroupRoutes(routes: ClusterRoutes): void {
  routes.add(
    'GET /consumer-groups',
    { id: 'listConsumerGroups', summary: 'List consumer groups', response: GROUP.list },
    async (call) => {
      const listed = (await call.admin.listGroups()).filter(({ protocolType }) =>
        ['consumer', ''].includes(protocolType),
      )
      const groups = await call.admin
        .describeGroups(listed.map(({ groupId }) => groupId))
        .catch(succeededOnly<GroupDetails>)
      const data = groups.map((group) => groupBody(call, group))
      return call.list(GROUP, [GROUPS], data)
    },
  )
  routes.add(
    'GET /consumer-groups/:group',
    { id: 'getConsumerGroup', summary: 'Describe a group', response: GROUP.item },
    async (call) => groupBody(call, await fetchGroup(call)),
  )
  addMemberRoutes(routes)
  addLagRoutes(routes)
}

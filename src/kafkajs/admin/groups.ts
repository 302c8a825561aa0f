/** The admin's methods that list, describe and delete groups. */
import * as client from '../../client/internal.ts'
import { rule } from '../../common/options.ts'
import type { Connections } from '../connections/connections.ts'
import { type DeleteGroupsResult, KafkaJSDeleteGroupsError } from '../errors.ts'
import { AdminCall, collectRefusals } from './admin-call.ts'
import { check } from './arguments.ts'

export type GroupOverview = { groupId: string; protocolType: string }

export type ConsumerGroupState =
  'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable' | 'Dead' | 'Unknown'

export type MemberDescription = {
  memberId: string
  clientId: string
  clientHost: string
  /** `AssignerProtocol` decodes this and the assignment. */
  memberMetadata: Buffer
  memberAssignment: Buffer
}

export type GroupDescription = GroupOverview & {
  /** A group is Dead if it does not exist, or does not use the classic protocol. */
  state: ConsumerGroupState
  /** The name of the assigner. */
  protocol: string
  members: MemberDescription[]
}

export type GroupDescriptions = { groups: GroupDescription[] }

export async function listGroups(call: AdminCall): Promise<{ groups: GroupOverview[] }> {
  const groups = await call.retrying(client.listAllGroups)
  return { groups: groups.map(({ groupId, protocolType }) => ({ groupId, protocolType })) }
}

export async function describeGroups(
  connections: Connections,
  groupIds: string[],
): Promise<GroupDescriptions> {
  const found = await AdminCall.run(connections, ({ cluster, options }) =>
    client.describeClassicGroups(cluster, groupIds, options),
  )
  const groups = found.map((group) => ({
    errorCode: group.errorCode,
    groupId: group.groupId,
    state: group.groupState as ConsumerGroupState,
    protocolType: group.protocolType,
    protocol: group.protocolData,
    members: group.members.map(({ memberId, clientId, clientHost, memberMetadata, memberAssignment }) => ({
      memberId,
      clientId,
      clientHost,
      memberMetadata,
      memberAssignment,
    })),
  }))
  return { groups }
}

export async function deleteGroups(call: AdminCall, groupIds: string[]): Promise<DeleteGroupsResult[]> {
  check('the group ids', groupIds, rule.arrayOf(rule.string))

  const distinct = [...new Set(groupIds)]
  const refusals = await collectRefusals<string>(client.deleteGroups(call.cluster, distinct, call.options))
  if (refusals.length === 0) return distinct.map((groupId) => ({ groupId, errorCode: 0 }))
  throw new KafkaJSDeleteGroupsError(
    refusals.map(({ error }) => error.message).join('; '),
    refusals.map(({ item, error }) => ({ groupId: item, errorCode: error.code, error })),
  )
}

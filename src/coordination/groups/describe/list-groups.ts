/**
 * ListGroups, versions 0–5: a coordinator's groups, optionally filtered by state (KIP-518) and type
 * (KIP-848).
 *
 * As in Kafka, filters ignore case, and an unknown filter value matches no group.
 */

import type { ListGroupsRequest, ListGroupsResponseInput } from '../../../protocol/messages/list-groups.ts'
import { groupState } from '../consumer/consumer-group.ts'
import { shareGroupState } from '../share/share-group.ts'
import type { GroupsState } from '../state.ts'
import { streamsGroupState } from '../streams/streams-group.ts'

export type ListedGroup = ListGroupsResponseInput['groups'][number]

export function listGroups(state: GroupsState, request: ListGroupsRequest): ListedGroup[] {
  const states = lowered(request.statesFilter)
  const types = lowered(request.typesFilter)
  const classic = [...state.groups.values()].map((group) => ({
    groupId: group.id,
    protocolType: group.protocolType ?? '',
    groupState: group.phase,
    groupType: 'classic',
  }))
  const listed = (type: string, groupId: string, groupState: string) => ({
    groupId,
    protocolType: type,
    groupState,
    groupType: type,
  })
  return [
    ...classic,
    ...[...state.consumerGroups].map(([id, group]) => listed('consumer', id, groupState(group))),
    ...[...state.shareGroups].map(([id, group]) => listed('share', id, shareGroupState(group))),
    ...[...state.streamsGroups].map(([id, group]) => listed('streams', id, streamsGroupState(group))),
  ].filter(
    (group) => (types?.has(group.groupType) ?? true) && (states?.has(group.groupState.toLowerCase()) ?? true),
  )
}

function lowered(filter: readonly string[]): ReadonlySet<string> | null {
  return filter.length === 0 ? null : new Set(filter.map((text) => text.toLowerCase()))
}

/**
 * DescribeGroups, versions 0–6: a classic group's state and members.
 *
 * Member metadata is included only for a stable group. An unknown group gets GROUP_ID_NOT_FOUND from version
 * 6 (KIP-1043). Older versions describe it as Dead, without an error.
 */

import { errorCode } from '../../../protocol/errors.ts'
import type { DescribeGroupsResponseInput } from '../../../protocol/messages/describe-groups.ts'
import { authorizedOperationsOmitted } from '../../authorized-operations.ts'
import { type ClassicGroup, metadataFor, noBytes } from '../classic-group.ts'
import { groupNotFound } from '../group-type.ts'
import type { GroupsState } from '../state.ts'

export type DescribedGroup = DescribeGroupsResponseInput['groups'][number]

/** First version that supports GROUP_ID_NOT_FOUND. */
const FIRST_VERSION_WITH_GROUP_NOT_FOUND = 6

/** `operations` is the bit set of authorized operations, or null if the client did not request it. */
export function describeGroup(
  state: GroupsState,
  groupId: string,
  apiVersion: number,
  operations: number | null,
): DescribedGroup {
  const group = state.groups.get(groupId)
  if (group === undefined) return missingGroup(state, groupId, apiVersion, operations)
  const isStable = group.phase === 'Stable'
  return {
    errorCode: 0,
    errorMessage: null,
    groupId,
    groupState: group.phase,
    protocolType: group.protocolType ?? '',
    protocolData: isStable ? (group.protocolName ?? '') : '',
    members: members(group, isStable),
    authorizedOperations: operations ?? authorizedOperationsOmitted,
  }
}

function members(group: ClassicGroup, isStable: boolean): DescribedGroup['members'] {
  return [...group.members.values()].map((member) => ({
    memberId: member.id,
    groupInstanceId: member.instanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    memberMetadata: isStable ? metadataFor(member, group.protocolName) : noBytes,
    memberAssignment: member.assignment,
  }))
}

function missingGroup(
  state: GroupsState,
  groupId: string,
  apiVersion: number,
  operations: number | null,
): DescribedGroup {
  const isError = apiVersion >= FIRST_VERSION_WITH_GROUP_NOT_FOUND
  return {
    ...emptyDescription(groupId),
    errorCode: isError ? errorCode.GROUP_ID_NOT_FOUND : 0,
    errorMessage: isError ? groupNotFound(state, groupId, 'classic').errorMessage : null,
    groupState: 'Dead',
    authorizedOperations: isError ? authorizedOperationsOmitted : (operations ?? authorizedOperationsOmitted),
  }
}

export function describeGroupError(groupId: string, code: number): DescribedGroup {
  return { ...emptyDescription(groupId), errorCode: code }
}

function emptyDescription(groupId: string): DescribedGroup {
  return {
    errorCode: 0,
    errorMessage: null,
    groupId,
    groupState: '',
    protocolType: '',
    protocolData: '',
    members: [],
    authorizedOperations: authorizedOperationsOmitted,
  }
}

/**
 * Looks up a group's type, and builds the errors that the types have in common. All four types share one namespace of
 * group ids.
 */
import { errorCode } from '../../protocol/errors.ts'
import { boundedMessage, type Problem } from '../problem.ts'
import type { GroupsState } from './state.ts'

export type GroupType = 'classic' | 'consumer' | 'share' | 'streams'

export function groupTypeOf(state: GroupsState, groupId: string): GroupType | undefined {
  if (state.groups.has(groupId)) return 'classic'
  if (state.consumerGroups.has(groupId)) return 'consumer'
  if (state.shareGroups.has(groupId)) return 'share'
  return state.streamsGroups.has(groupId) ? 'streams' : undefined
}

/**
 * The error for a group that does not exist or is not of `type`. `noun` starts the "not found" message, which Kafka
 * words differently for each request.
 */
export function groupNotFound(state: GroupsState, groupId: string, type: GroupType, noun = 'Group'): Problem {
  const errorMessage =
    groupTypeOf(state, groupId) === undefined
      ? `${noun} ${groupId} not found.`
      : `Group ${groupId} is not a ${type} group.`
  return { errorCode: errorCode.GROUP_ID_NOT_FOUND, errorMessage: boundedMessage(errorMessage) }
}

export function unknownMember(groupId: string, memberId: string): Problem {
  const errorMessage = `Member ${memberId} is not a member of group ${groupId}.`
  return { errorCode: errorCode.UNKNOWN_MEMBER_ID, errorMessage }
}

export function groupFull(type: GroupType, sizeMax: number): Problem {
  const errorMessage = `The ${type} group has reached its maximum capacity of ${sizeMax} members.`
  return { errorCode: errorCode.GROUP_MAX_SIZE_REACHED, errorMessage }
}

export function fencedEpoch(type: GroupType, received: number, known: number): Problem {
  return {
    errorCode: errorCode.FENCED_MEMBER_EPOCH,
    errorMessage: `The ${type} group member has a ${received > known ? 'greater' : 'smaller'} member epoch (${received}) than the one known by the group coordinator (${known}). The member must abandon all its partitions and rejoin.`,
  }
}

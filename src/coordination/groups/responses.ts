/** Builds JoinGroup, SyncGroup and Heartbeat responses. */
import type { HeartbeatResponseInput } from '../../protocol/messages/heartbeat.ts'
import type { JoinGroupResponseInput } from '../../protocol/messages/join-group.ts'
import type { SyncGroupResponseInput } from '../../protocol/messages/sync-group.ts'
import { type ClassicGroup, type Member, metadataFor, noBytes } from './classic-group.ts'

const FIRST_VERSION_WITH_NULL_PROTOCOL_NAME = 7

export function joinGroupError(
  errorCode: number,
  apiVersion: number,
  memberId: string,
): JoinGroupResponseInput {
  return {
    throttleTimeMs: 0,
    errorCode,
    generationId: -1,
    protocolType: null,
    protocolName: apiVersion < FIRST_VERSION_WITH_NULL_PROTOCOL_NAME ? '' : null,
    leader: '',
    skipAssignment: false,
    memberId,
    members: [],
  }
}

/** Only the leader receives the member list, from which it computes the assignment. */
export function joinGroupResponse(group: ClassicGroup, member: Member): JoinGroupResponseInput {
  const isLeader = group.leaderId === member.id
  return {
    throttleTimeMs: 0,
    errorCode: 0,
    generationId: group.generation,
    protocolType: group.protocolType,
    protocolName: group.protocolName ?? '',
    leader: group.leaderId ?? '',
    skipAssignment: false,
    memberId: member.id,
    members: isLeader ? memberList(group) : [],
  }
}

/** All members with their metadata for the selected protocol. */
export function memberList(group: ClassicGroup): JoinGroupResponseInput['members'] {
  return [...group.members.values()].map((member) => ({
    memberId: member.id,
    groupInstanceId: member.instanceId,
    metadata: metadataFor(member, group.protocolName),
  }))
}

export function syncGroupError(errorCode: number): SyncGroupResponseInput {
  return { throttleTimeMs: 0, errorCode, protocolType: null, protocolName: null, assignment: noBytes }
}

export function syncGroupResponse(group: ClassicGroup, member: Member): SyncGroupResponseInput {
  return {
    throttleTimeMs: 0,
    errorCode: 0,
    protocolType: group.protocolType,
    protocolName: group.protocolName,
    assignment: member.assignment,
  }
}

export function heartbeatResponse(errorCode: number): HeartbeatResponseInput {
  return { throttleTimeMs: 0, errorCode }
}

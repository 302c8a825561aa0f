/** DescribeLag (1024) and ReadBacklog (1025): Sluice's APIs for groups that fall behind. */
import type { GroupsState } from '../../../coordination/groups/state.ts'
import { errorCode } from '../../../protocol/errors.ts'
import {
  type DescribeLagRequest,
  type DescribeLagResponse,
  describeLag,
  type ReadBacklogResponse,
  readBacklog,
} from '../../../protocol/extensions/groups/group-lag.ts'
import { readOwnBacklogs } from '../../monitoring/backlog-requests.ts'
import { collectGroupLag, type GroupLag, type PartitionLag } from '../../monitoring/group-lag.ts'
import type { Permissions } from '../../security/authorizer.ts'
import { denialCode, needs, needsCluster } from '../common/access.ts'
import { type AccessTo, type Handler, replyAsync, serve } from '../common/handler.ts'
import type { BrokerServices } from '../common/services.ts'

type WireGroup = DescribeLagResponse['groups'][number]

export function describeLagError(_request: unknown, code: number): DescribeLagResponse {
  return { throttleTimeMs: 0, errorCode: code, groups: [] }
}

export function readBacklogError(_request: unknown, code: number): ReadBacklogResponse {
  return { errorCode: code, backlogs: [], refetches: [], deadLetterProblems: [] }
}

function int64(value: number | null | undefined): bigint {
  return BigInt(Math.floor(value ?? -1))
}

function toWirePartition(found: PartitionLag): WireGroup['partitions'][number] {
  const { topic, partition, committedOffset, progress, backlog, failure } = found
  return {
    topic,
    partition,
    committedOffset,
    unreadOffset: backlog.unreadOffset,
    endOffset: backlog.endOffset,
    lag: int64(found.lag),
    waitMs: backlog.waitMs,
    progress,
    standstillMs: int64(found.standstillMs),
    failingOffset: int64(failure?.offset),
    suspectEndOffset: int64(failure?.endOffset),
    canIsolate: failure?.canIsolate ?? false,
    attemptCount: failure?.attemptCount ?? 0,
    lastAttemptAgeMs: int64(failure?.lastAgeMs),
    deadLetterProblem: found.deadLetterProblem,
  }
}

function toWireGroup(
  { listed, memberCount, idleMs, partitions, pauses, isDiscarded }: GroupLag,
  permissions: Permissions,
): WireGroup {
  const { groupId, groupType = '', groupState = '', protocolType } = listed
  const isVisible = (topic: string): boolean => permissions.allows('DESCRIBE', 'Topic', topic)
  const topics = new Set(partitions.map(({ topic }) => topic))
  return {
    groupId,
    type: groupType,
    protocolType,
    state: groupState,
    memberCount,
    idleMs: int64(idleMs),
    pauses: pauses.filter(({ topic }) => topic === null || isVisible(topic)),
    isDiscarded,
    hiddenTopicCount: [...topics].filter((topic) => !isVisible(topic)).length,
    partitions: partitions.filter(({ topic }) => isVisible(topic)).map(toWirePartition),
  }
}

/** Returns an error code unless every coordinator in question is serving. A group that is left out would look healthy. */
function statesOf({ groups }: BrokerServices, groupId: string | null): GroupsState[] | number {
  if (groupId !== null) {
    const state = groups.stateOf(groupId)
    return typeof state === 'number' ? state : [state]
  }
  const coordinators = [...groups.all()]
  const isLoading = coordinators.some(({ phase }) => phase === 'loading')
  return isLoading ? errorCode.COORDINATOR_LOAD_IN_PROGRESS : coordinators.map(({ state }) => state)
}

const describeAccess: AccessTo<typeof describeLag> = needs(
  ({ groupId }: DescribeLagRequest, permissions) =>
    groupId === null ? 0 : denialCode(permissions, 'DESCRIBE', 'Group', groupId),
  describeLagError,
)

const describeLagHandler = serve(describeLag, describeAccess, (request, call, permissions) => {
  const states = statesOf(call.broker, request.groupId)
  if (typeof states === 'number') {
    call.reply(describeLagError(request, states))
    return
  }

  const isWanted = (groupId: string): boolean =>
    groupId === (request.groupId ?? groupId) && permissions.allows('DESCRIBE', 'Group', groupId)
  const describing = collectGroupLag(call.broker, states, isWanted).then((found) => ({
    ...describeLagError(request, errorCode.NONE),
    groups: found.map((group) => toWireGroup(group, permissions)),
  }))
  replyAsync(call, describing)
})

const readBacklogHandler = serve(
  readBacklog,
  needsCluster('CLUSTER_ACTION', readBacklogError),
  (request, call) => replyAsync(call, readOwnBacklogs(call.broker, request)),
)

export const lagHandlers: readonly Handler[] = [describeLagHandler, readBacklogHandler]

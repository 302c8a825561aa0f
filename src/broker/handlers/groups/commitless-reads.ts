/** FindReaders (1027) and ReportPositions (1028), with which a coordinator learns that a group reads on without commits. */
import { membersOf } from '../../../coordination/explain/group-changes.ts'
import { positionsOf } from '../../../coordination/groups/start-offsets.ts'
import {
  findReaders,
  type ReadersQuery,
  type ReportPositionsResponse,
  reportPositions,
} from '../../../protocol/extensions/groups/commitless-reads.ts'
import { findOwnReaders } from '../../coordinators/groups/find-readers.ts'
import { needsCluster, needsGroup } from '../common/access.ts'
import { serve } from '../common/handler.ts'

/** A coordinator of 0.8.0 moves a start along with any fetches that resemble its member's, unless there are more groups than those. */
const MORE_GROUPS_THAN_READS = 2 ** 31 - 1

export function findReadersError(_request: unknown, errorCode: number) {
  return { errorCode, clients: [] }
}

export const findReadersHandler = serve(
  findReaders,
  needsCluster('CLUSTER_ACTION', findReadersError),
  ({ clients }, call) => {
    const respond = (query: ReadersQuery) =>
      call.apiVersion === 0
        ? { groupCounts: query.queried.map((id) => ({ ...id, count: MORE_GROUPS_THAN_READS })) }
        : findOwnReaders(call.broker, query)
    call.reply({ errorCode: 0, clients: clients.map(respond) })
  },
)

export function reportPositionsError(_request: unknown, errorCode: number): ReportPositionsResponse {
  return { throttleTimeMs: 0, errorCode }
}

/** It has the rights of a commit, so it ignores a topic that the client may not read. */
export const reportPositionsHandler = serve(
  reportPositions,
  needsGroup('READ', reportPositionsError),
  ({ groupId, memberId, positions }, call, permissions) => {
    const { groups } = call.broker
    const coordinator = groups.of(groupId)
    const code = typeof coordinator === 'number' ? coordinator : coordinator.unavailableCode
    if (
      typeof coordinator !== 'number' &&
      code === 0 &&
      membersOf(coordinator.state, groupId).has(memberId)
    ) {
      const context = groups.context()
      const positionOf = positionsOf(coordinator.state, groupId, context)
      const passed = positions
        .map((one) => ({ ...one, topic: context.topics.nameOf(one.topicId) ?? '' }))
        .find((one) => {
          const start = positionOf(one)
          const isPast = start.kind === 'start' && one.offset > start.offset
          return isPast && permissions.allows('READ', 'Topic', one.topic)
        })
      if (passed !== undefined) coordinator.execute({ type: 'commitless-read', groupId, ...passed })
    }
    call.reply({ throttleTimeMs: 0, errorCode: code })
  },
)

/** ReadPositions (1027) and ReportPositions (1028), and the steps with which the handlers of a group's members keep its start offsets current. */
import {
  type ClientIdentity,
  type ReadPositionsResponse,
  type ReportPositionsResponse,
  readPositions,
  reportPositions,
} from '../../../protocol/extensions/groups/read-positions.ts'
import { connectionNeeds } from '../../clients/client-profile.ts'
import type { MemberId } from '../../coordinators/groups/read-positions.ts'
import { clientOf } from '../../requests/call.ts'
import { needsCluster, needsGroup } from '../common/access.ts'
import { type Call, continueAfter, serve } from '../common/handler.ts'

export function readPositionsError(_request: unknown, errorCode: number): ReadPositionsResponse {
  return { errorCode, clients: [] }
}

export const readPositionsHandler = serve(
  readPositions,
  needsCluster('CLUSTER_ACTION', readPositionsError),
  ({ clients }, call) =>
    call.reply({ errorCode: 0, clients: clients.map((client) => call.broker.readQueries.serve(client)) }),
)

export function reportPositionsError(_request: unknown, errorCode: number): ReportPositionsResponse {
  return { throttleTimeMs: 0, errorCode }
}

/** It has the rights of a commit, so it ignores a topic that the client may not read. */
export const reportPositionsHandler = serve(
  reportPositions,
  needsGroup('READ', reportPositionsError),
  (request, call, permissions) => {
    const { groups, quorum, readPositions } = call.broker
    const state = groups.stateOf(request.groupId)
    const readable = request.positions.filter(({ topicId }) =>
      permissions.allows('READ', 'Topic', quorum.image.topics.get(topicId)?.name ?? ''),
    )
    followMember(request, call)
    readPositions.onReported(request, readable)
    call.reply({ throttleTimeMs: 0, errorCode: typeof state === 'number' ? state : 0 })
  },
)

export function identityOf(
  call: Pick<Call<never>, 'forwardedFor' | 'connection' | 'clientId'>,
): ClientIdentity {
  const { principal, address } = clientOf(call)
  return { principal, clientId: call.clientId ?? '', clientHost: `/${address}` }
}

export function followMember(member: MemberId, call: Call<never>): void {
  call.broker.readPositions.onMemberRequest(member, () => ({
    client: identityOf(call),
    reportsPositions: connectionNeeds(clientOf(call)).extensions,
  }))
}

/** Continues a request with which members give up partitions, once the group's start offsets are where they have read. */
export function afterStopping(members: readonly MemberId[], call: Call<never>, next: () => void): void {
  const stopping = members.flatMap((member) => {
    followMember(member, call)
    return call.broker.readPositions.onStopping(member) ?? []
  })
  if (stopping.length === 0) next()
  else continueAfter(call, Promise.all(stopping), next)
}

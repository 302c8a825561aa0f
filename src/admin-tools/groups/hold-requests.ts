/** Sluice's requests for a group that has members. Each may be repeated. */
import { brokerError, type Cluster } from '../../client/internal.ts'
import {
  type HoldResponse,
  type IsolateRecordRequest,
  isolateRecord,
  type MoveGroupRequest,
  moveGroup,
  type PauseGroupRequest,
  pauseGroup,
} from '../../protocol/extensions/groups/group-holds.ts'

function atCoordinator(
  cluster: Cluster,
  groupId: string,
  request: (nodeId: number) => Promise<HoldResponse>,
): Promise<void> {
  const attempt = async (nodeId: number): Promise<void> => {
    const { errorCode, errorMessage } = await request(nodeId)
    if (errorCode !== 0) throw brokerError(errorCode, `group ${groupId}`, errorMessage)
  }
  return cluster.retrying(() => cluster.atCoordinator(groupId, attempt))
}

/** False for Kafka. */
export function supportsHolds(cluster: Cluster, groupId: string): Promise<boolean> {
  const check = async (nodeId: number): Promise<boolean> =>
    (await cluster.connection(nodeId)).versionOf(moveGroup) !== null
  return cluster.retrying(() => cluster.atCoordinator(groupId, check))
}

export function requestMove(cluster: Cluster, request: MoveGroupRequest): Promise<void> {
  return atCoordinator(cluster, request.groupId, (nodeId) => cluster.request(nodeId, moveGroup, request))
}

export function requestPause(cluster: Cluster, request: PauseGroupRequest): Promise<void> {
  return atCoordinator(cluster, request.groupId, (nodeId) => cluster.request(nodeId, pauseGroup, request))
}

export function requestIsolation(cluster: Cluster, request: IsolateRecordRequest): Promise<void> {
  return atCoordinator(cluster, request.groupId, (nodeId) => cluster.request(nodeId, isolateRecord, request))
}

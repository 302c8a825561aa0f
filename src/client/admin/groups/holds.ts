/** Sluice's operations on a group that has members. Each may be repeated. */
import {
  type HoldResponse,
  type IsolateRecordRequest,
  isolateRecord,
  type MoveGroupRequest,
  moveGroup,
  type PauseGroupRequest,
  pauseGroup,
} from '../../../protocol/extensions/group-holds.ts'
import type { Cluster } from '../../cluster.ts'
import { checked, runBatch } from '../batch.ts'
import { toCoordinator } from '../routes.ts'

async function atCoordinator(
  cluster: Cluster,
  groupId: string,
  request: (nodeId: number | null) => Promise<HoldResponse>,
): Promise<void> {
  await runBatch(
    cluster,
    [groupId],
    {},
    {
      route: toCoordinator('group', () => groupId),
      async send(nodeId) {
        const response = await request(nodeId)
        return () => void checked(response, `group ${groupId}`)
      },
    },
  )
}

/** False for Kafka, and for a coordinator of an earlier release. */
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

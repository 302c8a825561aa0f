/** Admin operations on Sluice's backups, and on their bucket. */

import type { Loss } from '../../../common/reports/restore-losses.ts'
import { errorCode } from '../../../protocol/errors.ts'
import {
  type BackupRequest,
  type BackupResponse,
  backup,
  backupAction,
} from '../../../protocol/extensions/backup.ts'
import {
  bucketAction,
  type ManageBucketRequest,
  type ManageBucketResponse,
  manageBucket,
} from '../../../protocol/extensions/bucket.ts'
import { brokerError, ClientError } from '../../client-error.ts'
import type { Cluster } from '../../cluster.ts'

export type RestorePointListing = BackupResponse['points'][number]

/** Without either, the newest point is meant. */
export interface PointChoice {
  readonly pointId?: string | undefined
  readonly atMs?: number | undefined
}

export interface TopicRestoreRequest extends PointChoice {
  readonly topic: string
  readonly newName: string
  /** They replace the topic's saved configs of these names. */
  readonly configs: Readonly<Record<string, string>>
  /** What a verification of the topic in `pointId` has listed. Without it, the restore stops at any damage. */
  readonly acceptedLosses?: readonly Loss[] | undefined
  readonly skipsOffsets?: boolean
}

export interface VerifyOptions {
  /** Checks only what the restore of this topic reads, in the newest allowed point that has it. */
  readonly topic?: string
  /** Without it, the first loss ends the verification. */
  readonly onLoss?: (loss: Loss) => void
  readonly onNotice?: (text: string) => void
}

/** Longer than the broker's retries of a request to the object store. */
const STORE_TIMEOUT_MS = 300_000
const POLL_MS = 200
/** Long enough for another broker to take over. */
const FAILOVER_MS = 30_000

/** Sends to any broker, and to the backup leader if that broker refers to it. */
function requestLeader<Response extends Pick<BackupResponse, 'errorCode' | 'errorMessage' | 'leaderId'>>(
  cluster: Cluster,
  subject: string,
  send: (nodeId: number | null) => Promise<Response>,
  firstNodeId: number | null = null,
): Promise<Response> {
  let nodeId = firstNodeId
  const attempt = async (): Promise<Response> => {
    const target = nodeId
    nodeId = null
    const response = await send(target)
    if (response.errorCode === errorCode.NONE) return response

    const { code, message } = brokerError(response.errorCode, subject, response.errorMessage)
    const isMisdirected = response.errorCode === errorCode.NOT_LEADER_OR_FOLLOWER
    if (isMisdirected && response.leaderId >= 0) nodeId = response.leaderId
    if (target === null && nodeId !== null) return await attempt()
    // The broker has already retried what the object store failed.
    throw new ClientError(
      code,
      message,
      isMisdirected || response.errorCode === errorCode.CONCURRENT_TRANSACTIONS,
    )
  }
  return cluster.retrying(attempt)
}

function call(
  cluster: Cluster,
  action: keyof typeof backupAction,
  fields: Partial<BackupRequest> = {},
  firstNodeId: number | null = null,
): Promise<BackupResponse> {
  const options = action === 'status' ? {} : { timeoutMs: STORE_TIMEOUT_MS }
  const request = { ...fields, action: backupAction[action] }
  return requestLeader(
    cluster,
    'the backup',
    (nodeId) => cluster.request(nodeId, backup, request, options),
    firstNodeId,
  )
}

export function requestBucket(
  cluster: Cluster,
  action: keyof typeof bucketAction,
  fields: Partial<ManageBucketRequest> = {},
): Promise<ManageBucketResponse> {
  const request = { ...fields, action: bucketAction[action] }
  return requestLeader(cluster, 'the bucket', (nodeId) =>
    cluster.request(nodeId, manageBucket, request, { timeoutMs: STORE_TIMEOUT_MS }),
  )
}

/** The connection may be lost while the work continues on another broker. */
function poll(cluster: Cluster, action: 'status' | 'create', cursor = 0): Promise<BackupResponse> {
  return cluster.retrying(() => call(cluster, action, { cursor }), FAILOVER_MS)
}

export function fetchBackupStatus(cluster: Cluster): Promise<BackupResponse> {
  return call(cluster, 'status')
}

/** The status, with the points from oldest to newest. */
export function listRestorePoints(cluster: Cluster): Promise<BackupResponse> {
  return call(cluster, 'list')
}

/** Resolves with a complete point that has everything committed before the call. `onStatus` may throw to stop waiting. */
export async function createRestorePoint(
  cluster: Cluster,
  onStatus: (status: BackupResponse) => void,
): Promise<RestorePointListing> {
  for (
    let status = await call(cluster, 'create');
    ;
    status = await poll(cluster, 'create', status.nextCursor)
  ) {
    const [point] = status.points
    if (point !== undefined) return point
    onStatus(status)
    await cluster.pause(POLL_MS)
  }
}

/** Has a broker read the whole point from the bucket. */
export async function verifyRestorePoint(
  cluster: Cluster,
  choice: PointChoice,
  onProgress: (point: RestorePointListing, addedBytes: number) => void,
  { topic = '', onLoss, onNotice }: VerifyOptions = {},
): Promise<RestorePointListing> {
  // Any broker can verify, but only the backup leader repairs what it finds.
  let { leaderId } = await fetchBackupStatus(cluster)
  let fields: Partial<BackupRequest> = { pointId: choice.pointId ?? null, atMs: choice.atMs ?? -1 }
  for (;;) {
    const request = { ...fields, topic, acceptsLoss: onLoss !== undefined }
    const response = await call(cluster, 'verify', request, leaderId < 0 ? null : leaderId)
    leaderId = response.leaderId
    const { points, nextCursor, openTransactions, verifiedBytes, losses, warnings } = response
    for (const warning of warnings) onNotice?.(`${warning}.`)
    for (const loss of losses) onLoss?.(loss)

    const point = points[0] as RestorePointListing
    onProgress(point, verifiedBytes)
    if (nextCursor < 0) return point
    fields = { pointId: point.id, cursor: nextCursor, openTransactions }
  }
}

/** Resolves when the topic exists. The cluster then fills it by itself. */
export function beginTopicRestore(
  cluster: Cluster,
  { topic, newName, configs, pointId, atMs, acceptedLosses, skipsOffsets = false }: TopicRestoreRequest,
): Promise<BackupResponse> {
  return call(cluster, 'restoreTopic', {
    topic,
    newName,
    acceptsLoss: acceptedLosses !== undefined,
    acceptedLosses: acceptedLosses ?? [],
    skipsOffsets,
    pointId: pointId ?? null,
    atMs: atMs ?? -1,
    configs: Object.entries(configs).map(([name, value]) => ({ name, value })),
  })
}

/** Resolves when the topic has all its records and accepts writes. */
export async function awaitTopicRestore(
  cluster: Cluster,
  topic: string,
  onProgress: (restore: BackupResponse['restores'][number]) => void,
): Promise<void> {
  for (;;) {
    // Another broker may not know of the restore yet, so only the backup leader's word counts.
    const { leaderId } = await poll(cluster, 'status')
    const status = await cluster
      .retrying(() => cluster.request(leaderId, backup, { action: backupAction.status }))
      .catch((error: unknown) =>
        error instanceof ClientError && error.retriable ? null : Promise.reject(error),
      )
    if (status !== null && status.errorCode !== errorCode.NONE)
      throw brokerError(status.errorCode, 'the backup', status.errorMessage)
    const restore = status?.restores.find((one) => one.topic === topic)
    if (status !== null && restore === undefined) return

    if (restore?.failure)
      throw new ClientError(
        'CORRUPT_MESSAGE',
        `The restore of ${topic} failed. ${restore.failure}. Delete the topic before you restore it again`,
        false,
      )
    if (restore !== undefined) onProgress(restore)
    await cluster.pause(POLL_MS)
  }
}

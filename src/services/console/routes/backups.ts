/** Backups and their restore points. */
import { ClientError } from '../../../client/index.ts'
import {
  abortable,
  createRestorePoint,
  fetchBackupStatus,
  listRestorePoints,
} from '../../../client/internal.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { BackupView } from '../api/views.ts'
import type { AddEndpoint, Call } from './router.ts'

const LIST_TIMEOUT_MS = 10_000
const CREATE_TIMEOUT_MS = 20_000

async function backupView({ session: { cluster } }: Call): Promise<BackupView> {
  const status = await fetchBackupStatus(cluster)
  const { isEnabled, isEncrypted, url, intervalMs, retentionMs, isOverdue, problem } = status
  return {
    isEnabled,
    isEncrypted,
    url,
    intervalMs,
    retentionMs,
    isOverdue,
    problem,
    newestPointAgeMs: status.newestPointMs < 0 ? null : status.newestPointAgeMs,
    storedBytes: status.storedBytes,
    pendingBytes: status.pendingBytes,
    restores: status.restores.map(({ pointId: _, ...restore }) => restore),
  }
}

export function addBackupRoutes(add: AddEndpoint): void {
  add('backup', backupView)
  // Apart from the status, which must still show when the bucket does not respond.
  add('backup/points', async ({ session: { cluster } }) => {
    const deadline = timeoutSignal(cluster.world.clock, LIST_TIMEOUT_MS)
    const { points, warnings } = await abortable(listRestorePoints(cluster), deadline).catch(
      (error: unknown) => {
        throw error instanceof ClientError ? error : new HttpError(504, 'The object store does not respond.')
      },
    )
    const views = points.map(({ id, timeMs, isRequested, isDamaged, staleCount, topicCount, sizeBytes }) => ({
      id,
      timeMs,
      isRequested,
      isDamaged,
      staleCount,
      topicCount,
      sizeBytes,
    }))
    return { points: views.toReversed(), warnings }
  })
  add('backup/create', async ({ session: { cluster } }) => {
    const { clock } = cluster.world
    const deadlineMs = clock.monotonicMs() + CREATE_TIMEOUT_MS
    const { id } = await createRestorePoint(cluster, ({ problem }) => {
      if (clock.monotonicMs() < deadlineMs) return
      throw new HttpError(
        504,
        `The point is not complete yet, and the cluster keeps trying. ${problem ?? ''}`.trim(),
      )
    })
    return { id }
  })
}

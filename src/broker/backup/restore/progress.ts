/**
 * What an unfinished restore has made durable. It is the content of the directory's marker file.
 *
 * The file never claims more than the logs have synced. A resumed restore discards whatever the logs hold beyond it, so the
 * listed losses are those of the batches that stay.
 */
import type { Loss } from '../../../common/reports/restore-losses.ts'
import type { OpenTransaction } from '../../../protocol/extensions/backup.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import type { ListedPoint } from './points.ts'

const VERSION = 1

export interface LogProgress {
  /** The partitions before this one, in the order of the manifest, are complete. */
  readonly copyIndex: number
  /** How many extents of that partition are written, and the state of its log after them. */
  readonly extentCount: number
  readonly logEndOffset: number
  readonly open: readonly OpenTransaction[]
  readonly losses: readonly Loss[]
}

export interface TierProgress {
  /** The cursor applies only to a list of this many segments. A rebuilt manifest may have another number. */
  readonly extentCount: number
  readonly cursor: number
  readonly losses: readonly Loss[]
}

export interface RestoreProgress {
  readonly point: ListedPoint
  /** The `--point` or `--at` that led to the point, as it was typed. */
  readonly choice: string
  /** The other flags that decide what is written. */
  readonly options: string
  /** Why a newer point was not used. */
  readonly warnings: readonly string[]
  /** It never decreases, because the logs have batches with the leader epochs that follow from it. */
  readonly pointAgeMs: number
  readonly tiers: TierProgress
  readonly logs: LogProgress
}

export const NO_PROGRESS: Pick<RestoreProgress, 'pointAgeMs' | 'tiers' | 'logs'> = {
  pointAgeMs: 0,
  tiers: { extentCount: 0, cursor: 0, losses: [] },
  logs: { copyIndex: 0, extentCount: 0, logEndOffset: 0, open: [], losses: [] },
}

function headerOf(body: Buffer): string {
  return `${VERSION} ${crc32c(body, 0, body.length)}\n`
}

export function encodeProgress(progress: RestoreProgress): Buffer {
  const body = Buffer.from(JSON.stringify(progress))
  return Buffer.concat([Buffer.from(headerOf(body)), body])
}

/** Null for a marker that is empty, corrupt or of another version. The restore then starts from the beginning. */
export function decodeProgress(content: Buffer): RestoreProgress | null {
  const bodyAt = content.indexOf('\n') + 1
  const body = content.subarray(bodyAt)
  return content.toString('utf8', 0, bodyAt) === headerOf(body) ? JSON.parse(body.toString()) : null
}

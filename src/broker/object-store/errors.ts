/** A failure of a backup request, with the error code of its response. */
import { messageOf } from '../../common/errors.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { UnreadableObject } from '../../storage/object-store/blocks.ts'
import type { StoreServices } from './services.ts'

export class BackupError extends Error {
  override readonly name = 'BackupError'
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }
}

/** Kafka has no general code for "try again". Nodes and the CLI exchange this one, which is retriable. */
const RETRY_CODE = errorCode.CONCURRENT_TRANSACTIONS

/** The cluster changed during the attempt. The next attempt may well succeed. */
export class RetryableBackupError extends BackupError {
  constructor(message: string) {
    super(RETRY_CODE, message)
  }
}

/** Also true for a `RetryableBackupError` that another node has returned. */
export function isRetryable(error: unknown): boolean {
  return codeOf(error) === RETRY_CODE
}

export class UnreadableLog extends Error {
  override readonly name = 'UnreadableLog'
}

/** Logs the failure. The returned error names no topic, because health reports show it. */
export function unreadableLog(
  { world, config }: Pick<StoreServices, 'world' | 'config'>,
  { topic, partition }: PartitionLog,
  offset: number,
  reason: string,
): Error {
  world.log.error(`Cannot upload ${topic}-${partition} from offset ${offset}: ${reason}`, {
    topic,
    partition,
  })
  return new UnreadableLog(`A partition cannot be read. The log of broker ${config.nodeId} names it`)
}

export function codeOf(error: unknown): number {
  if (error instanceof BackupError) return error.code
  return error instanceof UnreadableObject ? errorCode.CORRUPT_MESSAGE : errorCode.KAFKA_STORAGE_ERROR
}

export function failureResponse(error: unknown): { errorCode: number; errorMessage: string } {
  return { errorCode: codeOf(error), errorMessage: messageOf(error) }
}

/** Ignores object keys, which differ in each attempt, so that a repeated failure is logged once. */
export function isSameProblem(one: string | null, other: string | null): boolean {
  const withoutKeys = (text: string | null): string | undefined => text?.replace(/\S+\/\S+/g, '')
  return withoutKeys(one) === withoutKeys(other)
}

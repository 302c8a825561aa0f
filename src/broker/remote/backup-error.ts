/** A failure of a backup request, with the error code of its response. */
import { messageOf } from '../../common/errors.ts'
import { errorCode } from '../../protocol/errors.ts'
import { UnreadableObject } from '../../storage/remote/blocks.ts'

export class BackupError extends Error {
  override readonly name = 'BackupError'
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }
}

/** The cluster changed while a point was being taken. The next attempt may well succeed. */
export function disturbed(message: string): BackupError {
  return new BackupError(errorCode.CONCURRENT_TRANSACTIONS, message)
}

export function codeOf(error: unknown): number {
  if (error instanceof BackupError) return error.code
  return error instanceof UnreadableObject ? errorCode.CORRUPT_MESSAGE : errorCode.KAFKA_STORAGE_ERROR
}

export function failureResponse(error: unknown): { errorCode: number; errorMessage: string } {
  return { errorCode: codeOf(error), errorMessage: messageOf(error) }
}

/** Each attempt names another object, and must not count as news. */
export function isSameProblem(one: string | null, other: string | null): boolean {
  const withoutKeys = (text: string | null): string | undefined => text?.replace(/\S+\/\S+/g, '')
  return withoutKeys(one) === withoutKeys(other)
}

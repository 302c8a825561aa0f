/** A failed request to S3 or a compatible store. */
import type { Blame } from '../../common/failures.ts'

/** The code for a read of an object in a storage class such as Glacier. */
export const ARCHIVED_CODE = 'InvalidObjectState'

export class S3Error extends Error {
  override readonly name = 'S3Error'
  readonly blame: Blame
  /** Null without a response. */
  readonly status: number | null
  /** Such as `AccessDenied`. */
  readonly code: string | undefined

  constructor(message: string, blame: Blame, status: number | null = null, code?: string) {
    super(message)
    this.blame = blame
    this.status = status
    this.code = code
  }
}

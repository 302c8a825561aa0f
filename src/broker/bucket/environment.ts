/** What the verification of the bucket and the operator's commands share. */
import type { Backups } from '../backup/backups.ts'
import type { StoreServices } from '../object-store/services.ts'
import type { Tiering } from '../tiering/tiering.ts'

export interface BucketEnvironment {
  readonly services: StoreServices
  readonly backups: Pick<Backups, 'store' | 'guard' | 'leader' | 'holdings'>
  /** Null without `remote.log.storage.system.enable`. */
  readonly tiering: Pick<Tiering, 'accounts' | 'owner'> | null
}

/** Resolves when the budget allows that many requests and bytes. */
export type Pace = (requestCount: number, sizeBytes: number) => Promise<void>

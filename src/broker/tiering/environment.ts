/** What the parts of a broker's tiered storage share. */

import type { Pacer } from '../../runtime/scheduling/waiting.ts'
import type { Semaphore } from '../../storage/semaphore.ts'
import type { TierReader } from '../../storage/tiering/tier-reader.ts'
import type { TierStore } from '../../storage/tiering/tier-store.ts'
import type { StoreServices } from '../object-store/services.ts'
import type { Committer } from './committer.ts'
import type { Owner } from './owner.ts'
import type { TierMetrics } from './tier-metrics.ts'

export interface TierEnvironment {
  readonly services: StoreServices
  readonly store: TierStore
  readonly reader: TierReader
  readonly committer: Committer
  readonly owner: Owner
  readonly metrics: TierMetrics
  readonly copyPacer: Pacer
  /** One for each object that is being built or uploaded. */
  readonly uploadSlots: Semaphore
}

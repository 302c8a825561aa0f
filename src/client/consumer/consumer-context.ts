/** What the parts of one consumer share. */
import type { Cluster } from '../cluster.ts'
import type { Assignment } from './assignment.ts'
import type { BackgroundErrors } from './background-errors.ts'
import type { ConsumerConfig } from './consumer-options.ts'
import type { PartitionState, SeekTarget } from './partition-state.ts'

/** Why a partition has no valid position. */
export type ResetReason = 'no-offset' | 'out-of-range' | 'recreated'

export interface ConsumerContext {
  readonly cluster: Cluster
  readonly config: ConsumerConfig
  readonly assignment: Assignment
  readonly errors: BackgroundErrors
  /** Replaces `offsetReset`. */
  readonly chooseStart?: (state: PartitionState, reason: ResetReason) => SeekTarget
  /** A position below the log start offset moves there, also if `chooseStart` returns the end. */
  readonly continuesAtLogStart?: boolean
}

/** What the parts of one consumer share. */
import type { Cluster } from '../cluster.ts'
import type { Assignment } from './assignment.ts'
import type { BackgroundErrors } from './background-errors.ts'
import type { ConsumerConfig } from './consumer-options.ts'

export interface ConsumerContext {
  readonly cluster: Cluster
  readonly config: ConsumerConfig
  readonly assignment: Assignment
  readonly errors: BackgroundErrors
}

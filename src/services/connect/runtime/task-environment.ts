/** What the runners of source and sink tasks receive. */

import type { OffsetReader, TaskContext } from '../api/index.ts'
import type { ConnectorConfig } from '../config/connector-config.ts'
import type { RequestedSkip } from '../storage/config-state.ts'
import type { ErrorPolicy } from './error-policy.ts'
import type { TaskMetrics } from './metrics.ts'
import type { Pipeline } from './pipeline.ts'
import type { Run } from './supervisor.ts'
import type { WorkerContext } from './worker-context.ts'

export interface TaskEnvironment {
  readonly worker: WorkerContext
  readonly config: ConnectorConfig
  readonly context: TaskContext & OffsetReader
  readonly run: Run
  readonly pipeline: Pipeline
  readonly errors: ErrorPolicy
  readonly metrics: TaskMetrics
  /** Records in the status topic that the connector uses a topic. */
  trackTopic(topic: string): void
  /** False once the connector has newer task configs. Call it after the config log has caught up. */
  isCurrent(): boolean
  /** The records that an operator has told the connector to leave out, as of now. */
  requestedSkips(): readonly RequestedSkip[]
}

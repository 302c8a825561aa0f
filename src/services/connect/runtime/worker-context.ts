/** What the parts of a worker share. */

import type { Client } from '../../../client/index.ts'
import type { Log } from '../../../runtime/log.ts'
import type { StateRecord } from '../../common/fenced-writer.ts'
import type { OffsetKeeper } from '../../common/offset-keeper.ts'
import type { KafkaConnection } from '../../common/service.ts'
import type { ServiceWorld } from '../../common/world.ts'
import type { FileRules } from '../config/allowed-directories.ts'
import type { ConfigProviders } from '../config/providers.ts'
import type { WorkerConfig } from '../config/worker-config.ts'
import type { Plugins } from '../plugins/plugins.ts'
import type { ConfigState } from '../storage/config-state.ts'
import type { OffsetState } from '../storage/offset-state.ts'
import type { StateLog } from '../storage/state-log.ts'
import type { StatusState } from '../storage/status-state.ts'
import type { ConnectMetrics } from './metrics.ts'

export interface ConfigLog extends Pick<StateLog, 'catchUp'> {
  /** Only for the leader. `decide` sees everything that was written before, and its records are applied on return. */
  write(
    term: AbortSignal,
    decide: () => Promise<readonly StateRecord[]> | readonly StateRecord[],
  ): Promise<void>
}

export interface Stores {
  readonly configs: ConfigState
  readonly configLog: ConfigLog
  readonly offsets: OffsetState
  readonly offsetLog: StateLog
  readonly statuses: StatusState
  readonly statusLog: StateLog
}

export interface WorkerContext extends Stores {
  readonly world: ServiceWorld
  readonly config: WorkerConfig
  readonly log: Log
  readonly plugins: Plugins
  readonly providers: ConfigProviders
  /** Where connectors may read and write. */
  readonly files: FileRules
  readonly metrics: ConnectMetrics
  readonly client: Client
  /** Absent in the mirror, which has no sinks. */
  readonly offsetKeeper?: OffsetKeeper
  /** For source tasks, sink tasks and connectors. */
  readonly connections: Readonly<Record<'producer' | 'consumer' | 'admin', KafkaConnection>>
}

export function transactionalIdOf({ groupId }: WorkerConfig, connector: string, task: number): string {
  return `${groupId}-${connector}-${task}`
}

/** The dependencies of the replica fetchers. Values that can change at runtime are read on each use. */
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { World } from '../../runtime/world.ts'
import type { Settings } from '../config/settings.ts'
import type { InterBrokerSecurity } from '../security/inter-broker-security.ts'
import type { SuspectedLeaders } from './suspected-leaders.ts'

export interface FetcherEnvironment {
  readonly nodeId: number
  readonly world: Pick<World, 'clock' | 'network' | 'log'>
  /** For `replica.*` and `num.replica.fetchers`. */
  readonly settings: Pick<Settings, 'number' | 'text' | 'boolean'>
  readonly metrics: MetricsRegistry
  /** -1 until the broker is registered. Fetching waits for the registration (KIP-903). */
  readonly brokerEpoch: () => bigint
  readonly clusterId: () => string
  /** A leader without a listener of this name is contacted on its first listener. */
  readonly interBrokerListener: () => string
  /** Defaults to PLAINTEXT. */
  readonly security?: InterBrokerSecurity
  /** Notified when the connection to a leader breaks, and when it is established again. */
  readonly suspectedLeaders: Pick<SuspectedLeaders, 'suspect' | 'clear'>
}

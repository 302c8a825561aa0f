/**
 * Everything that a broker touches outside its own memory. Real, embedded and simulated nodes run the same
 * code with different worlds.
 */

import type { CalendarClock, Clock } from './clock.ts'
import type { CodecPool } from './codec-pool.ts'
import type { Disk } from './disk.ts'
import type { HttpClient } from './http-client.ts'
import type { ContainerLimits } from './limits.ts'
import type { Log, LogThreshold } from './log.ts'
import type { MetricsExporter } from './metrics/metrics.ts'
import type { Network } from './network.ts'
import type { ObjectStores } from './objects/object-store.ts'
import type { PeerNetwork } from './peers.ts'
import type { Random } from './random.ts'
import type { Tls } from './tls.ts'

export interface World {
  /** Drives the timeouts between nodes. */
  readonly clock: Clock
  /**
   * Drives retention and group timeouts. It is the same as `clock`, except in tests that skip days without
   * making the nodes time each other out. Inside a node, expiry must read its wall time, and timestamps that of
   * `clock`: the two differ while the node's clock is disputed (`broker/quorum/cluster-clock.ts`).
   */
  readonly calendar: CalendarClock
  readonly disk: Disk
  /** Unset in worlds that control time. They compress on the calling thread, which is deterministic. */
  readonly codecPool?: CodecPool
  readonly network: Network
  /** Returns why `sendfile` cannot be called although this system has it, or else null. Unset in virtual worlds. */
  readonly findSendfileFailure?: () => string | null
  /** Unset in the simulator. */
  readonly tls?: Tls
  /** Unset in the simulator. */
  readonly http?: HttpClient
  /** Unset in the simulator. */
  readonly metricsExporter?: MetricsExporter
  /** Unset in a world without object stores. */
  readonly objects?: ObjectStores
  readonly peers: PeerNetwork
  readonly random: Random
  readonly log: Log
  /** Unset where the log's level is not the node's to change. */
  readonly logThreshold?: LogThreshold
  /** For how long the event loop has not been idle, in all. Unset in worlds that share a process. */
  readonly busyMs?: () => number
  /** Limit on open files and sockets combined. */
  readonly descriptorsMax: number
  /** Unset in worlds that share a process. */
  readonly container?: ContainerLimits
  /** The limit of the heap's long-lived objects. Unset in worlds that share a process. */
  readonly heapBytes?: number
}

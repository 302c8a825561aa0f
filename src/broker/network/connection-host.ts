/**
 * What one connection needs of the house around it; the listeners fill it, tests fill it by hand.
 */
import type { Clock } from '../../runtime/clock.ts'
import type { Log } from '../../runtime/log.ts'
import type { Counter } from '../../runtime/metrics.ts'
import type { ClientConnection } from './client-connection.ts'
import type { Exchange } from './exchange.ts'
import type { ArrivalRoom } from './large-request-admission.ts'
import type { MemoryBudget } from './memory-budget.ts'
import type { SlabPool } from './slab-pool.ts'

export interface ConnectionHost {
  readonly clock: Clock
  readonly log: Log
  readonly slabs: SlabPool
  readonly memory: MemoryBudget
  readonly arrivals: ArrivalRoom
  readonly metrics: { readonly bytesIn: Counter; readonly bytesOut: Counter }
  readonly frameSizeBytesMax: () => number
  /** False while requests are only kept, until the broker is ready. */
  isServing(): boolean
  /** True for a request that may be worked on together with others of its kind. */
  mayOverlap(frame: Buffer): boolean
  /** True for a request that must not begin yet; `beginWaiting` is called when it may. */
  isHeld(frame: Buffer): boolean
  /** True for a request that counts also when its client has gone. */
  outlivesClient(frame: Buffer): boolean
  /** Works on a request; it completes the exchange at once or later. */
  dispatch(connection: ClientConnection, exchange: Exchange): void
  connectionClosed(connection: ClientConnection): void
}

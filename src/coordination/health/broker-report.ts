/** What a broker reports about its own health with each heartbeat. The controller decides what follows from it. */
import type { Impairment } from './impairments.ts'

/** The delay of a disk that has had no work, and may be fast or slow. */
export const IDLE_DISK = -1

export interface BrokerReport {
  /** The problems that the broker can see by itself. */
  readonly problems: readonly Impairment[]
  /** The age of its oldest pending disk operation. */
  readonly diskStalledMs: number
  /** The highest such age in the last half minute, without the stalls that the disk has recovered from, or `IDLE_DISK`. */
  readonly diskDelayMs: number
  /** The brokers that it has been failing to fetch from or to connect to. */
  readonly unreachableBrokers: readonly number[]
  /** The nodes that are connected to its quorum port. */
  readonly quorumCallers: readonly number[]
}

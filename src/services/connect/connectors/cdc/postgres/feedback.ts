/** Reports to the server how far the connector has come. The slot advances only to an offset that was read back from Kafka. */

import { pause, repeat } from '../../../../../runtime/scheduling/waiting.ts'
import { partitionOf } from '../common/task.ts'
import type { Connection } from './connection.ts'
import { parseOffset } from './offsets.ts'
import { encodeStatus } from './pgoutput.ts'
import type { Session } from './session.ts'

/** Well within the session's `wal_sender_timeout`, and the deadline for the server's next message. */
const PING_INTERVAL_MS_MAX = 10_000

export class Feedback {
  /** The end of what the stream has handled. */
  receivedLsn = 0n
  readonly #session: Session
  readonly #replication: Connection

  constructor(session: Session, replication: Connection) {
    this.#session = session
    this.#replication = replication
  }

  /** Confirms nothing. A server that is shutting down then waits only for the receipt, and not for Kafka. */
  send(needsReply: boolean, confirmedLsn = 0n): void {
    const nowMs = this.#session.context.clock.wallMs()
    this.#replication.send(encodeStatus(this.receivedLsn, confirmedLsn, nowMs, needsReply))
  }

  /** Runs until the session ends. The pings continue while Kafka is stalled, and their replies wake a quiet stream. */
  async run(startLsn: bigint): Promise<void> {
    const { config, context, signal } = this.#session
    const { 'status.update.interval.ms': intervalMs, 'heartbeat.interval.ms': heartbeatMs } = config
    const pingMs = Math.min(PING_INTERVAL_MS_MAX, intervalMs, heartbeatMs || intervalMs)
    const pings = repeat(context.clock, pingMs, () => this.send(true))
    signal.addEventListener('abort', () => pings.cancel())

    for (; !signal.aborted; await pause(context.clock, intervalMs, signal)) {
      const stored = await context.readOffset(partitionOf(config))
      const lsn = stored && parseOffset(stored).commitLsn
      // Until its first offset is stored, a new snapshot still has the offset from before the gap.
      if (lsn === null || lsn < startLsn || lsn > this.receivedLsn) continue
      this.send(false, lsn)
      this.send(false)
    }
  }
}

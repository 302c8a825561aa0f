/** A connection that sends Produce v7 or below, and what it has done lately. */

import { SlotSet } from '../../common/collections/slot-set.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { ForwardQueue } from './forward-queue.ts'
import type { ForwardedWrite } from './forwarded-write.ts'

export interface PendingProduce {
  /** Stops waiting for this broker's followers, and forwards the writes to the current leader. */
  forwardUnacknowledged(): void
}

const NEVER = Number.NEGATIVE_INFINITY
/** How long an error may take to reach the client. */
const RESPONSE_DELAY_MS_MAX = 1_000

type Write = Pick<ForwardedWrite, 'topicName' | 'index' | 'arrivedMs'>

export class ProducerConnection {
  readonly connection: ClientConnection
  readonly queue: ForwardQueue
  readonly pending = new SlotSet<PendingProduce>()
  writeCount = 0
  /** The broker has refused a Metadata request since the client's last Produce request. */
  wasMetadataRefused = false
  /** Monotonic times of the last Produce request, and of the last response to one. */
  producedMs = NEVER
  respondedMs = NEVER
  /** When the client last looked up a transaction's coordinator, or sent a transaction's request to a coordinator. */
  transactionMs = NEVER
  /** When a write last got a retriable error, by partition. */
  readonly #failedMs = new Map<string, number>()

  constructor(connection: ClientConnection, queue: ForwardQueue) {
    this.connection = connection
    this.queue = queue
  }

  get isTransactional(): boolean {
    return this.transactionMs !== NEVER
  }

  /** Returns the request's slot in `pending`. */
  onProduce(request: PendingProduce, nowMs: number): number {
    this.producedMs = nowMs
    this.wasMetadataRefused = false
    return this.pending.add(request)
  }

  onWriteFailed({ topicName, index }: Write, nowMs: number): void {
    this.#failedMs.set(`${topicName}-${index}`, nowMs)
  }

  /** Whether the client may have sent the write before it learned that another one to that partition had failed. */
  wasSentBeforeFailure({ topicName, index, arrivedMs }: Write): boolean {
    return arrivedMs < (this.#failedMs.get(`${topicName}-${index}`) ?? NEVER) + RESPONSE_DELAY_MS_MAX
  }

  /** For how long the client has had nothing to send to this broker. A throttled client may be keeping requests back. */
  idleMs(nowMs: number): number {
    if (this.pending.count > 0 || this.connection.isReceiving) return 0
    return Math.max(0, nowMs - Math.max(this.respondedMs, this.connection.mutedUntilMs))
  }
}

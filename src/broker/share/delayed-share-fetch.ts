/**
 * The fetching half of a ShareFetch: waits for records, reserves them, and locks them once the reservation is durable.
 *
 * The request's limits on records and bytes apply to all its partitions together.
 */
import type { AcquireRequest } from '../../coordination/share/partition/acquisition.ts'
import { BATCH_HEADER_BYTES } from '../../protocol/records/batch.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { BatchClaim, OversizedBatches } from '../../storage/log/read/oversized-batches.ts'
import type { Reservation } from './batch-reader.ts'
import type { ShareLeader } from './share-leader.ts'

export interface ShareFetchParams extends AcquireRequest {
  readonly minBytes: number
  readonly maxBytes: number
  readonly maxWaitMs: number
  /** False once the member can no longer receive this response. */
  isWanted(): boolean
}

export interface FetchConnection {
  readonly lastActiveMs: number
  readonly oversizedBatches: OversizedBatches
  onClosed(callback: () => void): () => void
  reserveMemory(wantedBytes: number): number
  releaseMemory(sizeBytes: number): void
}

/** An estimate from the average size of the log's records. */
function backlogBytes({ backlog, partition: { log } }: ShareLeader): number {
  return backlog === 0 ? 0 : (backlog * log.sizeBytes) / Math.max(1, log.logEndOffset - log.logStartOffset)
}

export class DelayedShareFetch {
  readonly #clock: Clock
  readonly #connection: FetchConnection
  readonly #leaders: readonly ShareLeader[]
  readonly #params: ShareFetchParams
  readonly #reservations = new Map<ShareLeader, Reservation>()
  readonly #claim: BatchClaim
  #heldBytes = 0
  #isExpired: boolean
  #isWoken = false
  #resume: (() => void) | null = null

  constructor(
    clock: Clock,
    connection: FetchConnection,
    leaders: readonly ShareLeader[],
    params: ShareFetchParams,
  ) {
    this.#clock = clock
    this.#connection = connection
    this.#leaders = leaders
    this.#params = params
    this.#claim = connection.oversizedBatches.claim(connection)
    this.#isExpired = params.maxWaitMs <= 0
  }

  /** Resolves when the reservations are durable, or have been cancelled because they are not. */
  async reserve(): Promise<void> {
    if (this.#params.isWanted() && !(await this.#attempt())) await this.#wait()
    const pending = Array.from(this.#reservations, ([leader, reservation]) => ({
      leader,
      reservation,
      durable: reservation.count > 0 ? leader.whenDurable() : null,
    }))
    for (const { leader, reservation, durable } of pending)
      if ((await durable) !== null) this.#cancel(leader, reservation)
  }

  /** Starts the locks, and returns what to send at once. The caller must call `release` afterwards. */
  deliver(): ReadonlyMap<ShareLeader, Reservation> {
    for (const [leader, reservation] of this.#reservations) {
      if (this.#params.isWanted() && leader.error === null) leader.lock(reservation)
      else this.#cancel(leader, reservation)
    }
    // From here on the connection accounts for the response.
    this.#connection.releaseMemory(this.#heldBytes)
    return this.#reservations
  }

  release(): void {
    for (const reservation of this.#reservations.values()) reservation.release()
    this.#claim.release()
  }

  async #wait(): Promise<void> {
    const wake = (): void => {
      this.#isWoken = true
      this.#resume?.()
    }
    const timer = this.#clock.schedule(Math.max(0, this.#params.maxWaitMs), () => {
      this.#isExpired = true
      wake()
    })
    const unsubscribe = this.#connection.onClosed(wake)
    for (const leader of this.#leaders) leader.waiters.add(wake)
    while (this.#params.isWanted() && !(await this.#attempt())) {
      this.#claim.waitIfRefused(wake)
      await this.#park()
    }
    this.#claim.stopWaiting()
    for (const leader of this.#leaders) leader.waiters.delete(wake)
    unsubscribe()
    timer.cancel()
  }

  #cancel(leader: ShareLeader, reservation: Reservation): void {
    this.#reservations.delete(leader)
    leader.cancel(reservation)
    reservation.release()
  }

  /** Returns whether the fetch is complete. */
  async #attempt(): Promise<boolean> {
    this.#isWoken = false
    const isLast = this.#isExpired || this.#leaders.some(({ error }) => error !== null)
    if (this.#params.maxRecords > 0 && (isLast || this.#hasMinBytes())) await this.#reserveAll()
    return isLast || this.#reservations.size > 0
  }

  #hasMinBytes(): boolean {
    const { minBytes } = this.#params
    if (minBytes <= BATCH_HEADER_BYTES) return this.#leaders.some(({ backlog }) => backlog > 0)
    return this.#leaders.reduce((sum, leader) => sum + backlogBytes(leader), 0) >= minBytes
  }

  async #reserveAll(): Promise<void> {
    const grantedBytes = this.#connection.reserveMemory(this.#params.maxBytes)
    const { memberId, batchSize, isRecordLimit } = this.#params
    let { maxRecords } = this.#params
    let sizeBytes = 0
    for (const leader of this.#leaders) {
      if (maxRecords <= 0 || (sizeBytes > 0 && sizeBytes >= grantedBytes)) break
      if (leader.backlog === 0) continue
      const bounds = { sizeBytesMax: grantedBytes - sizeBytes, isFirst: sizeBytes === 0, gate: this.#claim }
      const reservation = await leader.reserve({ memberId, maxRecords, batchSize, isRecordLimit }, bounds)
      if (reservation.count > 0 || reservation.errorCode !== 0) this.#reservations.set(leader, reservation)
      maxRecords -= reservation.count
      sizeBytes += reservation.sizeBytes
    }
    this.#heldBytes = Math.min(sizeBytes, grantedBytes)
    this.#connection.releaseMemory(grantedBytes - this.#heldBytes)
  }

  /** A fetch that was woken during its attempt still yields: it may be skipping a long run of aborted batches. */
  async #park(): Promise<void> {
    await new Promise<void>((resolve) => {
      if (this.#isWoken) this.#clock.schedule(0, resolve)
      else this.#resume = resolve
    })
    this.#resume = null
  }
}

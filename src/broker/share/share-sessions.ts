/**
 * Share sessions: the partitions that a member fetches from this broker, and the epoch of its next request.
 *
 * A session lasts until its member closes it or the connection that opened it closes. Its end releases the member's
 * records. A member that opens its session again keeps them.
 */

import { partitionKey } from '../../common/partitions.ts'
import type { SharePartitionId } from '../../coordination/share/coordinator/state.ts'
import { errorCode } from '../../protocol/errors.ts'
import { int32Counter } from '../../protocol/int32-counter.ts'
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { ShareLeader } from './share-leader.ts'

export const INITIAL_EPOCH = 0
export const FINAL_EPOCH = -1

export interface SessionPartition {
  readonly id: SharePartitionId
  /** False once the member has forgotten the partition. The session keeps it if the member still holds records. */
  isFetched: boolean
  /** The error code in the previous response, or null if no response has had the partition. */
  lastErrorCode: number | null
  leader: ShareLeader | null
}

interface Connection {
  onClosed(callback: () => void): () => void
}

export class ShareSession {
  readonly groupId: string
  readonly memberId: string
  readonly #partitions = new Map<string, SessionPartition>()
  nextEpoch = 1
  /** Counts the requests. A parked fetch acquires nothing once a later request has arrived. */
  requestCount = 0
  isClosed = false
  unsubscribe: () => void = () => {}

  constructor(groupId: string, memberId: string) {
    this.groupId = groupId
    this.memberId = memberId
  }

  get size(): number {
    return this.#partitions.size
  }

  /** Each request starts at another partition, so that a busy one cannot starve the others. */
  get fetched(): SessionPartition[] {
    const all = [...this.#partitions.values()].filter(({ isFetched }) => isFetched)
    const first = this.requestCount % Math.max(1, all.length)
    return [...all.slice(first), ...all.slice(0, first)]
  }

  get(topicId: string, partition: number): SessionPartition | undefined {
    return this.#partitions.get(partitionKey({ topicId, partition }))
  }

  add(topicId: string, partition: number): void {
    const known = this.get(topicId, partition)
    if (known?.isFetched) return
    const id = { groupId: this.groupId, topicId, partition }
    const added = { id, isFetched: true, lastErrorCode: null, leader: known?.leader ?? null }
    this.#partitions.set(partitionKey({ topicId, partition }), added)
  }

  forget(topicId: string, partition: number): void {
    const known = this.get(topicId, partition)
    if (known === undefined) return
    known.isFetched = false
    if (known.leader?.state?.isHeldBy(this.memberId)) return
    this.#partitions.delete(partitionKey({ topicId, partition }))
    known.leader?.release(this.memberId)
  }

  /** Marks all partitions as forgotten, without closing the leaders that the member is about to add again. */
  reset(): void {
    this.nextEpoch = 1
    for (const partition of this.#partitions.values()) partition.isFetched = false
  }

  /** Removes the forgotten partitions in which the member no longer holds records. */
  prune(): void {
    for (const { id, isFetched } of this.#partitions.values())
      if (!isFetched) this.forget(id.topicId, id.partition)
  }

  close(): void {
    this.isClosed = true
    this.unsubscribe()
    for (const { leader } of this.#partitions.values()) leader?.release(this.memberId)
    this.#partitions.clear()
  }
}

function keyOf(groupId: string, memberId: string): string {
  return `${memberId.length}:${memberId}${groupId}`
}

export class ShareSessions {
  readonly #sessions = new Map<string, ShareSession>()
  readonly #sessionsMax: () => number

  constructor(metrics: MetricsRegistry, sessionsMax: () => number) {
    this.#sessionsMax = sessionsMax
    metrics.gauge('sluice_share_sessions', 'Open share sessions.', () => this.#sessions.size)
  }

  /** Handles the initial epoch. Like `resume`, returns the session or an error code. */
  open(groupId: string, memberId: string, connection: Connection): ShareSession | number {
    const known = this.#sessions.get(keyOf(groupId, memberId))
    if (known === undefined && this.#sessions.size >= this.#sessionsMax())
      return errorCode.SHARE_SESSION_LIMIT_REACHED
    const session = known ?? new ShareSession(groupId, memberId)
    this.#sessions.set(keyOf(groupId, memberId), session)
    session.reset()
    session.requestCount++
    session.unsubscribe()
    session.unsubscribe = connection.onClosed(() => this.close(session))
    return session.isClosed ? errorCode.SHARE_SESSION_NOT_FOUND : session
  }

  /** Handles any other epoch. After the final one, the caller applies the acknowledgements and calls `close`. */
  resume(groupId: string, memberId: string, epoch: number): ShareSession | number {
    if (epoch === INITIAL_EPOCH) return errorCode.INVALID_SHARE_SESSION_EPOCH
    const session = this.#sessions.get(keyOf(groupId, memberId))
    if (session === undefined) return errorCode.SHARE_SESSION_NOT_FOUND
    if (epoch !== FINAL_EPOCH && epoch !== session.nextEpoch) return errorCode.INVALID_SHARE_SESSION_EPOCH
    session.nextEpoch = int32Counter.next(epoch)
    session.requestCount++
    return session
  }

  close(session: ShareSession): void {
    if (session.isClosed) return
    this.#sessions.delete(keyOf(session.groupId, session.memberId))
    session.close()
  }
}

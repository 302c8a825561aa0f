/**
 * The follower's side of an incremental fetch session (KIP-227). It tracks what the leader knows, so that a
 * request lists only the partitions whose position changed.
 */

import { assert } from '../../common/assert.ts'
import type { PushAcknowledgement } from '../../protocol/extensions/replica-push.ts'
import { int32Counter } from '../../protocol/int32-counter.ts'
import type { FetchRequestInput } from '../../protocol/messages/fetch.ts'
import { writePersistedOffset } from '../fetch/follower-tags.ts'
import type { FollowedPartition, FollowerPosition } from './followed-partition.ts'

type Topics = FetchRequestInput['topics']
type ForgottenTopics = FetchRequestInput['forgottenTopicsData']

/** The session-dependent fields of a Fetch request. */
export interface SessionRequest {
  readonly sessionId: number
  readonly sessionEpoch: number
  readonly topics: Topics
  readonly forgottenTopicsData: ForgottenTopics
  /** Some partition's fetch offset is ahead of its persisted offset. */
  readonly hasUnpersisted: boolean
}

const NO_SESSION = 0
const FULL_EPOCH = 0

function byTopic<T>(
  partitions: Iterable<FollowedPartition>,
  describe: (followed: FollowedPartition) => T,
): { topicId: string; partitions: T[] }[] {
  const topics = new Map<string, { topicId: string; partitions: T[] }>()
  for (const followed of partitions) {
    const { topicId } = followed.partition
    let topic = topics.get(topicId)
    if (topic === undefined) topics.set(topicId, (topic = { topicId, partitions: [] }))
    topic.partitions.push(describe(followed))
  }
  return [...topics.values()]
}

/** The leader's key for the partition. */
function keyOf({ partition: { topicId, index } }: FollowedPartition): string {
  return `${topicId} ${index}`
}

export class FetchSessionHandler {
  #id = NO_SESSION
  #epoch = FULL_EPOCH
  /** The partitions in the session, with the position last sent. Pushes and acknowledgements advance it. */
  readonly #sent = new Map<FollowedPartition, FollowerPosition>()
  /** Partitions in the session that may no longer be fetchable. */
  readonly #removed = new Set<FollowedPartition>()

  /** Undefined if the partition is not in the session. */
  sentPositionOf(followed: FollowedPartition): FollowerPosition | undefined {
    return this.#sent.get(followed)
  }

  /**
   * Undefined if the log has changed in another way than by the leader's pushes. Until the next request, the partition then takes
   * no push and sends no acknowledgement, because the leader has not compared that log with its own.
   */
  agreedPositionOf(followed: FollowedPartition): FollowerPosition | undefined {
    const sent = this.#sent.get(followed)
    return sent !== undefined && followed.isAt(sent.leaderEpoch, sent.fetchOffset) ? sent : undefined
  }

  /** Call after passing a push from position `from` to the partition. The next request must list the partition. */
  onPushed(followed: FollowedPartition, from: FollowerPosition, nextOffset: number): void {
    if (followed.isAt(from.leaderEpoch, nextOffset))
      this.#sent.set(followed, { ...from, fetchOffset: nextOffset })
  }

  /** For the request in flight. Null if the leader has all of these persisted offsets. */
  acknowledgement(persisted: readonly FollowedPartition[]): PushAcknowledgement | null {
    const partitions: PushAcknowledgement['partitions'][number][] = []
    for (const followed of persisted) {
      const sent = this.agreedPositionOf(followed)
      const { partition, persistedOffset } = followed
      if (sent === undefined || persistedOffset <= sent.persistedOffset) continue
      this.#sent.set(followed, { ...sent, persistedOffset })
      partitions.push({
        topicId: partition.topicId,
        partitionIndex: partition.index,
        persistedOffset: BigInt(persistedOffset),
      })
    }
    return partitions.length === 0 ? null : { sessionId: this.#id, sessionEpoch: this.#epoch, partitions }
  }

  /** Call when a partition stops being fetchable. The next request forgets it, unless it has returned by then. */
  remove(followed: FollowedPartition): void {
    if (this.#sent.has(followed)) this.#removed.add(followed)
  }

  /** Makes the next request a full one, after a reconnect or an eviction from the leader's cache. */
  reset(): void {
    this.#id = NO_SESSION
    this.#epoch = FULL_EPOCH
    this.#sent.clear()
    this.#removed.clear()
  }

  /**
   * Builds the next request for `fetchable`. `changed` lists the partitions whose position may have moved.
   */
  request(
    fetchable: ReadonlySet<FollowedPartition>,
    changed: Iterable<FollowedPartition>,
    partitionBytesMax: number,
  ): SessionRequest {
    const isFull = this.#id === NO_SESSION
    assert(isFull === (this.#epoch === FULL_EPOCH), 'only a request without a session has the full epoch')
    if (isFull) this.reset()

    const mentioned: FollowedPartition[] = []
    for (const followed of isFull ? fetchable : changed) if (fetchable.has(followed)) mentioned.push(followed)
    const removed: FollowedPartition[] = []
    for (const followed of this.#removed) if (!fetchable.has(followed)) removed.push(followed)
    if (this.#removed.size > 0) this.#removed.clear()
    for (const followed of removed) this.#sent.delete(followed)
    // A replica that was removed and added again has the same key. Listing it as forgotten would drop the new
    // one.
    const keys = removed.length === 0 ? null : new Set(mentioned.map(keyOf))
    const forgotten = removed.filter((followed) => keys?.has(keyOf(followed)) === false)

    let hasUnpersisted = false
    const topics = byTopic(mentioned, (followed) => {
      const { position } = followed
      this.#sent.set(followed, position)
      if (position.persistedOffset < position.fetchOffset) hasUnpersisted = true
      return fetchedPartition(followed, position, partitionBytesMax)
    })
    return {
      sessionId: this.#id,
      sessionEpoch: this.#epoch,
      topics,
      forgottenTopicsData: byTopic(forgotten, (followed) => followed.partition.index),
      hasUnpersisted,
    }
  }

  /** Handles a successful response. Session id 0 means that the leader created no session. */
  onResponse(sessionId: number): void {
    if (sessionId === NO_SESSION) {
      this.#id = NO_SESSION
      this.#epoch = FULL_EPOCH
      return
    }
    this.#id = sessionId
    this.#epoch = int32Counter.next(this.#epoch)
  }
}

function fetchedPartition(
  followed: FollowedPartition,
  position: FollowerPosition,
  partitionBytesMax: number,
): Topics[number]['partitions'][number] {
  const { reportField } = followed
  const persisted = writePersistedOffset(position.persistedOffset, position.fetchOffset)
  return {
    partition: followed.partition.index,
    currentLeaderEpoch: position.leaderEpoch,
    fetchOffset: BigInt(position.fetchOffset),
    lastFetchedEpoch: position.lastFetchedEpoch,
    logStartOffset: BigInt(position.logStartOffset),
    partitionMaxBytes: partitionBytesMax,
    _unknownTaggedFields: reportField === null ? persisted : [...(persisted ?? []), reportField],
  }
}

/**
 * Pushes records to a follower while its Fetch stays open, so that replication needs no request for each append.
 *
 * A push advances the session's fetch offsets as if the follower had fetched again. Every later read therefore passes the checks of
 * a Fetch. Only an acknowledgement advances the persisted offsets, which count towards the high watermark.
 *
 * The follower may have ignored a push, for example on a full disk. So the Fetch ends with an empty response, the fetch offsets
 * return to those of the request, and the next request states where the follower is.
 */
import { assert } from '../../common/assert.ts'
import { PUSH_CORRELATION_ID, type PushInput, replicaPush } from '../../protocol/extensions/replica-push.ts'
import { encodeResponse } from '../../protocol/header.ts'
import { limits } from '../../runtime/limits.ts'
import type { Call } from '../requests/call.ts'
import { followerTags } from './fetch-response.ts'
import type { FetchTarget } from './fetch-sessions.ts'
import type { FetchedPartition, FetchOutcome } from './partition-fetch.ts'

type OpenFetch = Pick<Call<unknown>, 'sendInterim'>
type RequestedPosition = Pick<FetchTarget, 'fetchOffset' | 'lastFetchedEpoch' | 'persistedOffset'>

function pushedPartition(part: FetchedPartition): PushInput['partitions'][number] {
  return {
    topicId: part.target.topicId,
    partitionIndex: part.target.index,
    fetchOffset: part.target.fetchOffset,
    nextOffset: BigInt(part.nextOffset),
    highWatermark: BigInt(part.highWatermark),
    lastStableOffset: BigInt(part.lastStableOffset),
    logStartOffset: BigInt(part.logStartOffset),
    records: part.records,
    _unknownTaggedFields: followerTags(part),
  }
}

export class FollowerPush {
  readonly #fetch: OpenFetch
  readonly #replica: number
  readonly #requested = new Map<FetchTarget, RequestedPosition>()
  #sentBytes = 0

  constructor(fetch: OpenFetch, replica: number) {
    this.#fetch = fetch
    this.#replica = replica
  }

  get sentBytes(): number {
    return this.#sentBytes
  }

  /** Whether the Fetch may stay open after this read. A follower with a backlog sets its own pace. */
  mayContinueAfter({ parts, sizeBytes }: FetchOutcome): boolean {
    if (sizeBytes >= limits.followerPipelineBytesMin || this.#sentBytes + sizeBytes >= limits.pushWindowBytes)
      return false
    return parts.every((part) => this.#isCaughtUpInIsr(part))
  }

  #isCaughtUpInIsr({ partition, nextOffset, sizeBytes }: FetchedPartition): boolean {
    if (partition === null || nextOffset < partition.log.writtenOffset) return false
    return sizeBytes === 0 || partition.assigned.isr.includes(this.#replica)
  }

  /** Calls `release` when the records are no longer needed. */
  send(parts: readonly FetchedPartition[], release: () => void): void {
    const push = { errorCode: 0, partitions: parts.map(pushedPartition) }
    for (const part of parts) if (part.sizeBytes > 0) this.#advance(part)
    if (parts.length === 0) release()
    else this.#fetch.sendInterim(() => encodeResponse(replicaPush, 0, PUSH_CORRELATION_ID, push), release)
  }

  #advance({ target, partition, nextOffset, sizeBytes }: FetchedPartition): void {
    assert(partition !== null, 'records come from a partition')
    const { fetchOffset, lastFetchedEpoch, persistedOffset } = target
    if (!this.#requested.has(target))
      this.#requested.set(target, { fetchOffset, lastFetchedEpoch, persistedOffset })
    target.fetchOffset = BigInt(nextOffset)
    target.lastFetchedEpoch = partition.log.leaderEpochOf(nextOffset - 1)
    this.#sentBytes += sizeBytes
  }

  /** Undoes the pushes in the session, and returns their partitions. */
  rewind(): Iterable<FetchTarget> {
    for (const [target, position] of this.#requested) Object.assign(target, position)
    return this.#requested.keys()
  }
}

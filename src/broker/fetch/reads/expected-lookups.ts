/**
 * The lookups that this broker expects of group members, because their coordinator has just told them that they have no commit.
 *
 * ListOffsets names no group, and applications also use it to query a partition's end. So a start offset replaces the end only for the
 * member's client, between its OffsetFetch and its first fetch. Times are monotonic.
 */
import type { ClientIdentity, ClientQuery } from '../../../protocol/extensions/read-positions.ts'
import type { ConnectionReads, PartitionId } from './connection-reads.ts'

/** It covers the election of the partition's leader. */
const LIFETIME_MS = 10_000

interface Expectation {
  readonly sinceMs: number
  /** By group id. Members of several groups may have the same client. */
  readonly offsets: Map<string, bigint>
}

function keyOf(
  { principal, clientId, clientHost }: ClientIdentity,
  { topicId, partition }: PartitionId,
): string {
  return JSON.stringify([principal, clientId, clientHost, topicId, partition])
}

export class ExpectedLookups {
  /** Oldest first. */
  readonly #expected = new Map<string, Expectation>()
  /** The keys of the expectations that each connection has met since its last fetch. */
  readonly #met = new WeakMap<ConnectionReads, Map<string, Expectation>>()

  expect(client: ClientQuery, nowMs: number): void {
    this.removeExpired(nowMs)
    for (const start of client.starts) {
      const key = keyOf(client, start)
      const offsets = this.#expected.get(key)?.offsets ?? new Map<string, bigint>()
      this.#expected.delete(key)
      this.#expected.set(key, { sinceMs: nowMs, offsets: offsets.set(start.groupId, start.offset) })
    }
  }

  /** Returns the offset that replaces the end in this connection's lookup, or null. */
  onEndLookedUp(
    client: ClientIdentity,
    id: PartitionId,
    reads: ConnectionReads,
    nowMs: number,
  ): bigint | null {
    if (this.#expected.size === 0) return null
    const key = keyOf(client, id)
    const expectation = this.#expected.get(key)
    if (expectation === undefined || nowMs - expectation.sinceMs >= LIFETIME_MS) return null

    // A connection that is reading the partition, or has looked up its beginning, is querying the watermarks.
    const state = reads.find(id)
    if (Math.max(state?.fetchedMs ?? -1, state?.beginning?.atMs ?? -1) >= expectation.sinceMs) return null

    const [offset = -1n, ...others] = new Set(expectation.offsets.values())
    // The lookups of several groups cannot be told apart, so their expectation stays until it expires.
    if (expectation.offsets.size === 1)
      this.#met.getOrInsertComputed(reads, () => new Map()).set(key, expectation)
    return offset >= 0n && others.length === 0 ? offset : null
  }

  onFetch(reads: ConnectionReads): void {
    if (this.#expected.size === 0) return
    for (const [key, expectation] of this.#met.get(reads) ?? [])
      if (this.#expected.get(key) === expectation) this.#expected.delete(key)
    this.#met.delete(reads)
  }

  removeExpired(nowMs: number): void {
    for (const [key, { sinceMs }] of this.#expected) {
      if (nowMs - sinceMs < LIFETIME_MS) return
      this.#expected.delete(key)
    }
  }
}

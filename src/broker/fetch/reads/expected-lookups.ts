/**
 * The lookups that this broker expects of group members, because their coordinator has just told them that they have no commit.
 *
 * ListOffsets names no group, and applications also use it to query a partition's end. So a start offset replaces the end only in the
 * next lookup of the member's client. Times are monotonic.
 */
import type { ClientIdentity, ClientQuery } from '../../../protocol/extensions/groups/read-positions.ts'
import type { ConnectionReads, PartitionId } from './connection-reads.ts'

/** It covers the election of the partition's leader. */
const LIFETIME_MS = 10_000

interface Expectation {
  readonly groupId: string
  readonly offset: bigint
  readonly sinceMs: number
}

function keyOf(
  { principal, clientId, clientHost }: ClientIdentity,
  { topicId, partition }: PartitionId,
): string {
  return JSON.stringify([principal, clientId, clientHost, topicId, partition])
}

export class ExpectedLookups {
  /** Members of several groups may have the same client. Keys are in the order of their newest entry, and lists oldest first. */
  readonly #expected = new Map<string, Expectation[]>()

  expect(client: ClientQuery, nowMs: number): void {
    this.removeExpired(nowMs)
    for (const { groupId, offset, ...id } of client.starts) {
      const key = keyOf(client, id)
      const others = this.#current(key, nowMs).filter((other) => other.groupId !== groupId)
      this.#expected.delete(key)
      this.#expected.set(key, [...others, { groupId, offset, sinceMs: nowMs }])
    }
  }

  /** Call for a connection's lookup of the end. Returns the offset that replaces it, or null. */
  take(client: ClientIdentity, id: PartitionId, reads: ConnectionReads, nowMs: number): bigint | null {
    if (this.#expected.size === 0) return null
    const key = keyOf(client, id)
    const [oldest, ...others] = this.#current(key, nowMs)
    // The lookups of several groups cannot be told apart, so they get the true end unless they all have one start.
    if (oldest === undefined || others.some(({ offset }) => offset !== oldest.offset)) return null

    // A connection that is reading the partition, or has looked up its beginning, is querying the watermarks.
    const state = reads.find(id)
    if (Math.max(state?.fetchedMs ?? -1, state?.beginning?.atMs ?? -1) >= oldest.sinceMs) return null

    this.#expected.set(key, others)
    return oldest.offset >= 0n ? oldest.offset : null
  }

  removeExpired(nowMs: number): void {
    for (const key of this.#expected.keys()) {
      if (this.#current(key, nowMs).length > 0) return
      this.#expected.delete(key)
    }
  }

  #current(key: string, nowMs: number): Expectation[] {
    return this.#expected.get(key)?.filter(({ sinceMs }) => nowMs - sinceMs < LIFETIME_MS) ?? []
  }
}

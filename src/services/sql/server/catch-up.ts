/**
 * Tells whether a query has processed the records that its input had a moment ago. Otherwise, a pull query would return old rows.
 *
 * A check reads the ends of the input, and waits until the query has committed them. Checks repeat while there are pull queries, so
 * that these need not wait for one.
 */

import type { Client, PartitionOffset } from '../../../client/index.ts'
import { type Backoff, backoffMs } from '../../../common/backoff.ts'
import { partitionName } from '../../../common/partitions.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { pause, timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { decodeCommitMetadata } from '../../../streams/runtime/commit-metadata.ts'

/** How much of the input a table may lack without a warning, in addition to a few of its commits. */
const TOLERANCE_MS = 2_000
const COMMITS_TOLERATED = 4
const RECHECK_MS = 250
/** After the last pull query. */
const WATCH_MS = 60_000
/** Counted from the first pull query that finds the table behind, so that a long backlog delays only the first few. */
const WAIT_MS = 5_000
/** The ends that a check waits for may be those of a topic that has been created again. */
const CHECK_TIMEOUT_MS = 30_000
/** A pull query needs no coordinator otherwise. Once the table has caught up, it gets a warning instead of a long wait. */
const COORDINATOR_TIMEOUT_MS = 500
const POLL_BACKOFF: Backoff = { initialMs: 20, maxMs: 500 }

interface CatchUpParts {
  readonly client: Client
  readonly clock: Clock
  readonly applicationId: string
  readonly sourceTopics: readonly string[]
  /** Longer on a busy server. The tolerated delay is derived from it. */
  commitIntervalMs(): number
  /** A record that it has read may still wait for its turn in event time. */
  readonly holdsInput: boolean
  readonly signal: AbortSignal
}

export class CatchUp {
  /** When the last check that has passed began. */
  #currentAtMs = Number.NEGATIVE_INFINITY
  #watchEndMs: number | null = null
  /** Null unless pull queries have found the table behind, and it has not caught up since. */
  #waitEndMs: number | null = null
  /** Aborts at the end of the current check. */
  #checked = new AbortController()
  #internalTopics: readonly string[] | null = null
  readonly #parts: CatchUpParts

  constructor(parts: CatchUpParts) {
    this.#parts = parts
  }

  /** Returns whether the query has caught up. */
  async wait(): Promise<boolean> {
    const { clock, signal } = this.#parts
    const nowMs = clock.monotonicMs()
    const isWatching = this.#watchEndMs !== null
    this.#watchEndMs = nowMs + WATCH_MS
    if (!isWatching) void this.#watch()

    while (this.#currentAtMs < nowMs - this.#toleranceMs) {
      this.#waitEndMs ??= nowMs + WAIT_MS
      const leftMs = this.#waitEndMs - clock.monotonicMs()
      if (leftMs <= 0 || signal.aborted) return false
      await pause(clock, leftMs, this.#checked.signal)
    }
    return true
  }

  get #hasCaughtUp(): boolean {
    return Number.isFinite(this.#currentAtMs)
  }

  get #toleranceMs(): number {
    return TOLERANCE_MS + COMMITS_TOLERATED * this.#parts.commitIntervalMs()
  }

  async #watch(): Promise<void> {
    const { clock, signal } = this.#parts
    this.#waitEndMs = null
    while (!signal.aborted && clock.monotonicMs() < (this.#watchEndMs ?? 0)) {
      await this.#check()
      this.#checked.abort()
      this.#checked = new AbortController()
      await pause(clock, RECHECK_MS, signal)
    }
    this.#watchEndMs = null
  }

  async #check(): Promise<void> {
    const { clock } = this.#parts
    const startMs = clock.monotonicMs()
    try {
      await this.#follow(startMs + CHECK_TIMEOUT_MS)
      this.#currentAtMs = startMs
      // After a long check, the table may be as far behind as before.
      if (clock.monotonicMs() - startMs < this.#toleranceMs) this.#waitEndMs = null
    } catch {
      // The query meets the same failure, and reports it.
      if (this.#hasCaughtUp) this.#waitEndMs = startMs
    }
  }

  /** A record may pass the internal topics in any order, so there is a round for each. */
  async #follow(deadlineMs: number): Promise<void> {
    if (!(await this.#awaitEnds(this.#parts.sourceTopics, deadlineMs))) return
    // There was a record, so the application has created them by now.
    this.#internalTopics ??= await this.#listInternalTopics()
    for (const _ of this.#internalTopics) await this.#awaitEnds(this.#internalTopics, deadlineMs)
  }

  /** Returns whether the topics have ever had a record. */
  async #awaitEnds(topics: readonly string[], deadlineMs: number): Promise<boolean> {
    const { ends, isUnused } = await this.#fetchEnds(topics)
    if (ends.length > 0) await this.#awaitCommits((commits) => hasReached(commits, ends), deadlineMs)
    if (this.#parts.holdsInput) await this.#awaitWatermarks(deadlineMs)
    return !isUnused
  }

  /** Waits until each task's watermark has reached the stream time that the task has now. */
  #awaitWatermarks(deadlineMs: number): Promise<void> {
    const dueMs = new Map<string, number>()
    const isPassed = (commit: PartitionOffset): boolean => {
      const { streamTimeMs, watermarkMs } = decodeCommitMetadata([commit.metadata ?? ''])
      dueMs.set(
        partitionName(commit),
        Math.min(streamTimeMs, dueMs.get(partitionName(commit)) ?? streamTimeMs),
      )
      return watermarkMs >= (dueMs.get(partitionName(commit)) as number)
    }
    return this.#awaitCommits((commits) => !commits.map(isPassed).includes(false), deadlineMs)
  }

  async #awaitCommits(
    suffice: (commits: readonly PartitionOffset[]) => boolean,
    deadlineMs: number,
  ): Promise<void> {
    const { client, applicationId, clock, signal } = this.#parts
    for (let polls = 0; ; polls++) {
      const options = this.#hasCaughtUp ? { signal: timeoutSignal(clock, COORDINATOR_TIMEOUT_MS) } : {}
      if (suffice(await client.admin.listGroupOffsets(applicationId, options))) return
      signal.throwIfAborted()
      if (clock.monotonicMs() > deadlineMs) throw new Error('The query has not caught up')
      await pause(clock, backoffMs(POLL_BACKOFF, polls), signal)
    }
  }

  async #listInternalTopics(): Promise<string[]> {
    const { client, applicationId } = this.#parts
    return (await client.admin.listTopics({ includeInternal: true })).filter(
      (name) => name.startsWith(`${applicationId}-`) && name.endsWith('-repartition'),
    )
  }

  /** `ends` are those of the partitions that have records. */
  async #fetchEnds(topics: readonly string[]): Promise<{ ends: PartitionOffset[]; isUnused: boolean }> {
    const { admin } = this.#parts.client
    const starts = offsetsByPartition(await admin.listOffsets(topics, 'earliest'))
    const ends = await admin.listOffsets(topics, 'latest', { isolation: 'read_committed' })
    return {
      ends: ends.filter((end) => end.offset > (starts.get(partitionName(end)) ?? 0)),
      isUnused: ends.every(({ offset }) => offset === 0),
    }
  }
}

function hasReached(commits: readonly PartitionOffset[], ends: readonly PartitionOffset[]): boolean {
  const committed = offsetsByPartition(commits)
  return ends.every((end) => (committed.get(partitionName(end)) ?? 0) >= end.offset)
}

function offsetsByPartition(offsets: readonly PartitionOffset[]): Map<string, number> {
  return new Map(offsets.map((entry) => [partitionName(entry), entry.offset]))
}

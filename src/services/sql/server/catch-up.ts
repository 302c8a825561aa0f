/** Tells when a query has processed the records that it found. Until then, a pull query would return too few rows. */

import type { Client, PartitionOffset } from '../../../client/index.ts'
import { type Backoff, backoffMs } from '../../../common/backoff.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import { decodeCommitMetadata } from '../../../streams/runtime/commit-metadata.ts'

/** Counted from the first pull query, so that a long backlog delays only the first few. */
const WAIT_MS = 5_000
const POLL_BACKOFF: Backoff = { initialMs: 20, maxMs: 500 }

interface CatchUpParts {
  readonly client: Client
  readonly clock: Clock
  readonly applicationId: string
  readonly sourceTopics: readonly string[]
  /** A record that it has read may still wait for its turn in event time. */
  readonly holdsInput: boolean
  readonly signal: AbortSignal
}

export class CatchUp {
  #isDone = false
  #waiting: Promise<void> | null = null
  readonly #parts: CatchUpParts

  constructor(parts: CatchUpParts) {
    this.#parts = parts
  }

  /** Returns whether the query has caught up once. */
  async wait(): Promise<boolean> {
    const { clock, signal } = this.#parts
    this.#waiting ??= Promise.race([this.#watch(), pause(clock, WAIT_MS, signal)])
    await this.#waiting
    return this.#isDone
  }

  async #watch(): Promise<void> {
    const { clock, signal } = this.#parts
    while (!this.#isDone && !signal.aborted)
      try {
        await this.#follow()
        this.#isDone = true
      } catch {
        // The query meets the same failure, and reports it.
        await pause(clock, POLL_BACKOFF.maxMs, signal)
      }
  }

  /** A record may pass the internal topics in any order, so there is a round for each. */
  async #follow(): Promise<void> {
    await this.#awaitEnds(this.#parts.sourceTopics)
    await this.#awaitWatermarks()
    // If there was a record, the application has created them by now.
    const internal = await this.#listInternalTopics()
    for (const _ of internal) {
      await this.#awaitEnds(internal)
      await this.#awaitWatermarks()
    }
  }

  /** Waits until each task's watermark has reached the stream time that the task has now. */
  async #awaitWatermarks(): Promise<void> {
    const { client, applicationId, clock, signal, holdsInput } = this.#parts
    const dueMs = new Map<string, number>()
    const isPassed = (commit: PartitionOffset): boolean => {
      const { streamTimeMs, watermarkMs } = decodeCommitMetadata([commit.metadata ?? ''])
      dueMs.set(nameOf(commit), Math.min(streamTimeMs, dueMs.get(nameOf(commit)) ?? streamTimeMs))
      return watermarkMs >= (dueMs.get(nameOf(commit)) as number)
    }
    for (let polls = 0; holdsInput; polls++) {
      if (!(await client.admin.listGroupOffsets(applicationId)).map(isPassed).includes(false)) return
      signal.throwIfAborted()
      await pause(clock, backoffMs(POLL_BACKOFF, polls), signal)
    }
  }

  async #awaitEnds(topics: readonly string[]): Promise<void> {
    const { clock, signal } = this.#parts
    const ends = await this.#fetchEnds(topics)
    for (let polls = 0; ends.length > 0 && !(await this.#hasCommitted(ends)); polls++) {
      signal.throwIfAborted()
      await pause(clock, backoffMs(POLL_BACKOFF, polls), signal)
    }
  }

  async #listInternalTopics(): Promise<string[]> {
    const { client, applicationId } = this.#parts
    return (await client.admin.listTopics({ includeInternal: true })).filter(
      (name) => name.startsWith(`${applicationId}-`) && name.endsWith('-repartition'),
    )
  }

  /** Of the partitions that have records. */
  async #fetchEnds(topics: readonly string[]): Promise<PartitionOffset[]> {
    const { admin } = this.#parts.client
    const starts = offsetsByPartition(await admin.listOffsets(topics, 'earliest'))
    const ends = await admin.listOffsets(topics, 'latest', { isolation: 'read_committed' })
    return ends.filter((end) => end.offset > (starts.get(nameOf(end)) ?? 0))
  }

  async #hasCommitted(ends: readonly PartitionOffset[]): Promise<boolean> {
    const { client, applicationId } = this.#parts
    const committed = offsetsByPartition(await client.admin.listGroupOffsets(applicationId))
    return ends.every((end) => (committed.get(nameOf(end)) ?? 0) >= end.offset)
  }
}

const nameOf = ({ topic, partition }: PartitionOffset): string => `${topic}-${partition}`

function offsetsByPartition(offsets: readonly PartitionOffset[]): Map<string, number> {
  return new Map(offsets.map((entry) => [nameOf(entry), entry.offset]))
}

/**
 * The one reader of a topic, for pages, searches, live views and exports. It decides which offsets a selection has left to read,
 * and accounts for those that it cannot read.
 *
 * Its place is a cursor, which follows two rules:
 * 1. A partition without a position has not been read at all. That covers partitions that were added.
 * 2. A cursor of another topic id has no positions. That covers a topic that was deleted and created again.
 */

import { availableOffsets } from '../../../admin-tools/partial-results.ts'
import {
  fetchAccounts,
  type PartitionAccount,
  readableEndOf,
  totalOf,
} from '../../../admin-tools/records/account.ts'
import {
  LEADER_WAIT_MS,
  type OffsetRange,
  RangeReader,
  replacedTopic,
  selectPartitions,
} from '../../../admin-tools/records/range-reader.ts'
import { RecordSearch } from '../../../admin-tools/records/search.ts'
import { ClientError, type ConsumerRecord } from '../../../client/index.ts'
import { partitionName } from '../../../client/internal.ts'
import type { Cursor, ScanInput, ScanProgress } from '../api/records.ts'
import type { Session } from '../sessions/session.ts'
import type { Payloads } from './payloads.ts'

type Connection = Pick<Session, 'client' | 'cluster' | 'clock'>

/** The topic at one moment. */
interface Survey {
  readonly topicId: string
  /** Null if the partition is offline. No record of the selection lies before `first`. */
  readonly partitions: ReadonlyMap<number, (PartitionAccount & { readonly first: number }) | null>
}

/** How soon a live view notices a change of the topic. */
const SURVEY_INTERVAL_MS = 1_000
const LIVE_OPTIONS = { retryTimeoutMs: Number.POSITIVE_INFINITY, waitForTopics: true }

async function fetchSurvey({ client, cluster }: Connection, input: ScanInput): Promise<Survey> {
  const { topic, from, at = 0 } = input
  const { topicId, partitions } = await selectPartitions(client.admin, topic, input.partition)
  const led = partitions.flatMap(({ partition, leader }) =>
    leader === null ? [] : { topic, partition, leader },
  )
  const options = { retryMs: LEADER_WAIT_MS }
  const [accounts, atTime] = await Promise.all([
    fetchAccounts(cluster, led, options),
    from === 'time' ? availableOffsets(client.admin, led, at, options) : null,
  ])

  const entries = partitions.map(({ partition }) => {
    const name = partitionName({ topic, partition })
    const account = accounts.get(name)
    const wanted = atTime === null ? (from === 'offset' ? at : 0) : atTime.get(name)
    if (account === undefined || wanted === undefined) return [partition, null] as const
    return [partition, { ...account, first: Math.max(account.start, wanted) }] as const
  })
  return { topicId, partitions: new Map(entries) }
}

export class TopicReader {
  readonly counts = { passedCount: 0, offsetCount: 0, skippedCount: 0 }
  readonly #connection: Connection
  readonly #input: ScanInput
  readonly #isLive: boolean
  readonly #search: RecordSearch
  #ranges: RangeReader
  #survey: Survey = { topicId: '', partitions: new Map() }
  #origin: Cursor = { topicId: '', positions: [] }
  /** The offsets that were deleted between the cursor and the start of their log. */
  #deletedCount = 0
  /** A live view surveys in the background, so that a broker that does not respond stalls only its own partitions. */
  #nextSurvey: Promise<Survey> | null = null
  #hasNextSurvey = false
  #surveyDueMs = 0

  /** Call `open` first, and `close` when done. */
  constructor(connection: Connection, input: ScanInput, payloads: Payloads) {
    this.#connection = connection
    this.#input = input
    this.#isLive = input.from === 'live'
    this.#search = new RecordSearch(input, payloads)
    this.#ranges = this.#createRangeReader()
  }

  /** Where this reader has started. A reader that starts there again finds the same records. */
  get origin(): Cursor {
    return this.#origin
  }

  get progress(): ScanProgress {
    const selected = [...this.#survey.partitions].filter(([partition]) => this.#selects(partition))
    return {
      ...this.#search.progress,
      ...this.counts,
      account: totalOf(
        selected.flatMap(([, account]) => account ?? []),
        this.#input.uncommitted,
      ),
      deletedCount: this.#deletedCount + this.#ranges.deletedCount,
      offlinePartitions: selected.flatMap(([partition, account]) => (account === null ? partition : [])),
    }
  }

  /** Returns the offsets that are left to read. Rejects if the filter is invalid. */
  async open(): Promise<OffsetRange[]> {
    const { topic, partition, from, cursor, uncommitted } = this.#input
    if (this.#isLive && partition !== undefined)
      await selectPartitions(this.#connection.client.admin, topic, partition)
    const [survey] = await Promise.all([this.#fetchSurvey(), this.#search.start()])
    this.#survey = survey

    const { topicId, partitions } = survey
    if (cursor?.topicId === topicId) this.#origin = cursor
    else if (from === 'newest' || (this.#isLive && cursor === undefined)) {
      const positions = Array.from(partitions, ([partition, account]) => ({
        partition,
        offset: account && readableEndOf(account, uncommitted),
      }))
      this.#origin = { topicId, positions }
    } else this.#origin = { topicId, positions: [] }
    return this.#takeRanges()
  }

  /** The origin, with these positions in place of its own. An offline partition so keeps its position. */
  cursorAt(positions: Cursor['positions']): Cursor {
    const merged = new Map([...this.#origin.positions, ...positions].map((one) => [one.partition, one]))
    return { topicId: this.#origin.topicId, positions: [...merged.values()] }
  }

  /** Yields consecutive records of one partition at a time. Call `verify` after the last range. */
  read(ranges: readonly OffsetRange[], signal: AbortSignal): AsyncGenerator<readonly ConsumerRecord[]> {
    return this.#ranges.read(ranges, signal)
  }

  /** Stops reading a partition before the end of its range. */
  finish(partition: number): void {
    this.#ranges.finish(partition)
  }

  /** Rejects if the records may have come from a later topic of the same name. */
  async verify(): Promise<void> {
    const { topic } = this.#input
    const { topicId } = await selectPartitions(this.#connection.client.admin, topic)
    if (topicId !== this.#origin.topicId) throw replacedTopic(topic)
  }

  /** The records that match. Timestamps need not ascend, so an offset says nothing about the times of later records. */
  select(records: readonly ConsumerRecord[]): Promise<readonly ConsumerRecord[]> {
    const { from, at = 0, until = Number.POSITIVE_INFINITY } = this.#input
    const since = from === 'time' ? at : Number.NEGATIVE_INFINITY
    return this.#search.select(
      records.filter(({ timestampMs }) => since <= timestampMs && timestampMs < until),
    )
  }

  /** For a live view, between two reports: applies the latest survey, and returns the reader of its ranges. */
  async follow(): Promise<RangeReader> {
    const { clock } = this.#connection
    if (this.#nextSurvey !== null && this.#hasNextSurvey) {
      await this.#applySurvey(await this.#nextSurvey)
      this.#nextSurvey = null
      this.#surveyDueMs = clock.monotonicMs() + SURVEY_INTERVAL_MS
    }

    if (this.#nextSurvey === null && clock.monotonicMs() >= this.#surveyDueMs) {
      const onSettled = (): boolean => (this.#hasNextSurvey = true)
      this.#hasNextSurvey = false
      this.#nextSurvey = this.#fetchSurvey().catch((error: unknown) => this.#offlineSurvey(error))
      this.#nextSurvey.then(onSettled, onSettled)
    }
    return this.#ranges
  }

  /** Also interrupts a filter that is running. */
  close(): Promise<void> {
    this.#search.close()
    return this.#ranges.close()
  }

  #createRangeReader(): RangeReader {
    const { topic, uncommitted } = this.#input
    return new RangeReader(this.#connection.client, topic, uncommitted, this.#isLive ? LIVE_OPTIONS : {})
  }

  /** The origin of a live view covers all partitions, so that the user can choose another one and keep the place. */
  #fetchSurvey(): Promise<Survey> {
    return fetchSurvey(
      this.#connection,
      this.#isLive ? { ...this.#input, partition: undefined } : this.#input,
    )
  }

  #selects(partition: number): boolean {
    return (this.#input.partition ?? partition) === partition
  }

  /** A live view outlasts an outage, and the time between a topic's deletion and its creation. */
  #offlineSurvey(error: unknown): Survey {
    if (!(error instanceof ClientError && (error.retriable || error.code === 'UNKNOWN_TOPIC_OR_PARTITION')))
      throw error
    const { topicId, partitions } = this.#survey
    return { topicId, partitions: new Map(Array.from(partitions.keys(), (partition) => [partition, null])) }
  }

  async #applySurvey(survey: Survey): Promise<void> {
    this.#survey = survey
    const isRecreated = survey.topicId !== this.#origin.topicId
    if (isRecreated) {
      this.#origin = { topicId: survey.topicId, positions: [] }
      this.#deletedCount = 0
      this.counts.skippedCount = 0
    }
    // A consumer that has started with stale metadata finds the new topic later than the survey, and then returns no records.
    if (isRecreated || this.#ranges.isReplaced) {
      const replaced = this.#ranges
      this.#ranges = this.#createRangeReader()
      await replaced.close()
    }
    this.#takeRanges()
  }

  /** The ranges of the online partitions that are not being read yet. A live view starts to read them, without an end. */
  #takeRanges(): OffsetRange[] {
    const { from, uncommitted } = this.#input
    const positions = new Map(this.#origin.positions.map(({ partition, offset }) => [partition, offset]))
    const ranges = [...this.#survey.partitions].flatMap(([partition, account]) => {
      if (account === null || !this.#selects(partition) || this.#ranges.isReading(partition)) return []
      const end = readableEndOf(account, uncommitted)
      if (positions.get(partition) === null) this.#origin = this.cursorAt([{ partition, offset: end }])
      const position = positions.has(partition) ? (positions.get(partition) ?? end) : undefined
      if (from === 'newest')
        return {
          partition,
          start: account.first,
          end: Math.max(account.first, Math.min(end, position ?? end)),
        }

      this.#deletedCount += Math.max(0, account.start - (position ?? account.start))
      const start = Math.min(account.end, Math.max(account.first, position ?? 0))
      return { partition, start, end: this.#isLive ? Number.POSITIVE_INFINITY : Math.max(start, end) }
    })
    if (this.#isLive && ranges.length > 0) this.#ranges.add(ranges)
    return ranges
  }
}

/**
 * Copies a share of a flow's partitions. Each poll's records, positions and offset maps commit in one transaction.
 *
 * A partition that cannot be read or written halts alone. No operator can restart it here, so it is tried again with back-off.
 */

import { ClientError, type Consumer, PartitionError } from '../../../client/index.ts'
import { type Position, partitionName } from '../../../client/internal.ts'
import { backoffMs } from '../../../common/backoff.ts'
import { messageOf } from '../../../common/errors.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import {
  parseConfig,
  type RecordMetadata,
  RetriableError,
  type SourcePartition,
  type SourcePosition,
  type SourceRecord,
  type SourceTask,
  type SourceTaskContext,
} from '../api/index.ts'
import { CONSUMER_CONFIG, consumerOptions } from '../config/client-configs.ts'
import { namesOf } from './flow-config.ts'
import { startGauges } from './gauges.ts'
import { type Link, retriableIfTopicChanged } from './link.ts'
import { OffsetMap } from './offset-map.ts'
import { PageTopic } from './page-topic.ts'
import {
  inspectPartitions,
  type MirroredPartition,
  type PartitionFacts,
  type Progress,
} from './partitions.ts'
import { TombstoneRepairs } from './tombstone-repairs.ts'
import { fetchTombstoneRetentions, type TombstoneProgress, TombstoneWatch } from './tombstone-watch.ts'
import { type RelaxedConfigs, relaxCopy, relaxedConfigs } from './topic-configs.ts'

const POLL_RECORDS = 5_000
const POLL_TIMEOUT_MS = 500
/** Each transaction costs a marker and a run of the map in each partition, so a task without a backlog limits their rate. */
const TRANSACTION_INTERVAL_MS = 100
/** A retry that is refused again aborts a transaction, whose other records then take space twice. */
const RETRY_BACKOFF = { initialMs: 1_000, maxMs: 60_000 }

interface Copy extends MirroredPartition {
  readonly map: OffsetMap
  readonly watch: TombstoneWatch
  /** `watch.mayLackTombstones` at the last poll. A change is stored even if the position stays. */
  wasSuspect: boolean
  /** The position after the last poll. -1 makes the next poll store it. */
  polled: number
  /** The end of the last batch. Its epoch says nothing about a position beyond it. */
  batchEnd: Position
  committed: number
  sourceEnd: number
  /** It stays set during a retry, until the committed position has moved on. */
  isHalted: boolean
  /** The halts since then. */
  failures: number
}

interface CopiedRecord extends SourceRecord {
  readonly copy: Copy
  /** For a tombstone that the mirror has missed, it is the partition's position. */
  readonly offset: number
  readonly isMissedTombstone?: true
  readonly preferredCodec?: ReturnType<Consumer['compressionOf']>
}

/** What a poll stores of a partition, beside its map. */
type Checkpoint = Position & TombstoneProgress

interface Start {
  /** Before the facts were looked up. */
  readonly startMs: number
  readonly facts: readonly PartitionFacts[]
  readonly tombstoneRetentions: ReadonlyMap<string, number>
}

interface Retry {
  readonly atMs: number
  /** The record that the target has refused for its size. */
  readonly relaxed: RelaxedConfigs | null
}

function copyOf(
  { topic, source, target, progress, sourceStart, sourceEnd, targetEnd, problem }: PartitionFacts,
  startMs: number,
): Copy {
  const { offset, leaderEpoch } =
    progress !== null && progress.offset >= sourceStart ? progress : { offset: sourceStart, leaderEpoch: -1 }
  const watch = new TombstoneWatch(progress ?? { caughtUpMs: startMs })
  watch.onSourceEnd(sourceEnd, startMs)
  return {
    topic,
    source,
    target,
    watch,
    wasSuspect: watch.mayLackTombstones,
    map: progress === null ? OffsetMap.startingAt(targetEnd) : new OffsetMap(progress.map),
    polled: progress?.offset ?? -1,
    batchEnd: { offset, leaderEpoch },
    committed: offset,
    sourceEnd,
    isHalted: problem !== null,
    failures: 0,
  }
}

export class MirrorTask implements SourceTask {
  readonly #link: Link
  readonly #context: SourceTaskContext
  readonly #consumer: Consumer
  readonly #pages: PageTopic
  /** By the name of the source partition. */
  readonly #copies = new Map<string, Copy>()
  /** The positions that each poll has changed. In a Map, V8's discarded tables would keep the records until a full collection. */
  readonly #positions = new WeakMap<readonly SourceRecord[], Map<Copy, Checkpoint>>()
  /** The positions of the polls that have not committed. */
  #uncommitted: Map<Copy, Checkpoint>[] = []
  /** The records of each partition in the current poll. Fewer than the position has advanced by mean a gap. */
  readonly #fetchedCounts = new Map<Copy, number>()
  readonly #retries = new Map<Copy, Retry>()
  readonly #repairs: TombstoneRepairs<Copy>
  /** By source topic. */
  #tombstoneRetentions: ReadonlyMap<string, number>
  #hasPolled = false
  #nextPollMs = 0

  private constructor(
    link: Link,
    context: SourceTaskContext,
    { startMs, facts, tombstoneRetentions }: Start,
  ) {
    const { flow, source, target } = link
    this.#link = link
    this.#context = context
    this.#pages = new PageTopic(target, namesOf(flow).pageTopic, context.signal)
    const config = parseConfig(CONSUMER_CONFIG, {
      'max.poll.records': String(POLL_RECORDS),
      ...flow.consumer,
    })
    this.#consumer = source.consumer({
      ...consumerOptions(config),
      offsetReset: 'none',
      isolation: 'read_committed',
      // The copy has the delay too, and a disaster must not take the records that are still waiting.
      includeDelayed: true,
      // A deleted topic leaves the flow with the next refresh.
      waitForTopics: true,
    })
    this.#repairs = new TombstoneRepairs(link, context, this.#consumer, this.#pages)
    this.#tombstoneRetentions = tombstoneRetentions

    for (const one of facts) {
      const { progress, problem, sourceStart } = one
      const copy = copyOf(one, startMs)
      this.#copies.set(partitionName(one.source), copy)
      if (problem !== null) context.halt(one.source, new Error(problem))
      else if (progress !== null && progress.offset < sourceStart) this.#warnOfSkip(copy, sourceStart)
    }
    const copies = [...this.#copies.values()]
    this.#assign(copies.filter(({ isHalted }) => !isHalted))
    startGauges(context, source, copies)
    void this.#followTombstoneRetentions()
  }

  static async start(
    link: Link,
    context: SourceTaskContext,
    partitions: readonly MirroredPartition[],
  ): Promise<MirrorTask> {
    const startMs = context.clock.wallMs()
    const facts = await inspectPartitions(link, partitions, context.readOffsets)
    const topics = [...new Set(partitions.map(({ source }) => source.topic))]
    const tombstoneRetentions = await fetchTombstoneRetentions(link.source, topics)
    return new MirrorTask(link, context, { startMs, facts, tombstoneRetentions })
  }

  async #followTombstoneRetentions(): Promise<void> {
    const { clock, signal, log } = this.#context
    const { flow, source } = this.#link
    const intervalMs = 1_000 * Number(flow.config['refresh.topics.interval.seconds'])
    for (await pause(clock, intervalMs, signal); !signal.aborted; await pause(clock, intervalMs, signal))
      try {
        this.#tombstoneRetentions = await fetchTombstoneRetentions(source, [
          ...this.#tombstoneRetentions.keys(),
        ])
      } catch (error) {
        // The gauges report an outage of the source, and a deleted topic leaves the flow.
        log.debug(`Cannot read delete.retention.ms in the source: ${messageOf(error)}`)
      }
  }

  async poll(): Promise<readonly SourceRecord[]> {
    if (this.#retries.size > 0) await this.#retryHalted()
    // The first poll only stores where each copy starts. Otherwise, after a crash in the first transaction, its aborted records
    // would look like another producer's.
    const records = this.#hasPolled
      ? (this.#missedTombstones() ?? (await this.#fetch().catch(retriableIfTopicChanged)))
      : []
    this.#hasPolled = true

    // A position also advances without records, over markers and aborted transactions.
    const positions = new Map<Copy, Checkpoint>()
    for (const progress of this.#consumer.progress()) {
      const { position, lastStableOffset } = progress
      const copy = this.#copies.get(partitionName(progress)) as Copy
      copy.sourceEnd = Math.max(copy.sourceEnd, lastStableOffset ?? 0)
      if (position === null) continue
      const { watch, polled, wasSuspect } = copy
      if (polled >= 0 && position - polled > (this.#fetchedCounts.get(copy) ?? 0))
        watch.onGap(this.#context.clock.wallMs(), this.#tombstoneRetentions.get(copy.source.topic) ?? 0)
      watch.onPosition(position)
      copy.wasSuspect = watch.mayLackTombstones

      if (position === polled && copy.wasSuspect === wasSuspect) continue
      copy.polled = position
      const leaderEpoch = position === copy.batchEnd.offset ? copy.batchEnd.leaderEpoch : -1
      positions.set(copy, { offset: position, leaderEpoch, ...watch.progress })
    }
    this.#fetchedCounts.clear()
    this.#positions.set(records, positions)
    this.#uncommitted.push(positions)
    return records
  }

  async offsetsOf(
    records: readonly SourceRecord[],
    results: readonly (RecordMetadata | null)[],
  ): Promise<SourcePosition[]> {
    for (let index = 0; index < results.length; index++) {
      const result = results[index] ?? null
      // Its partition has halted.
      if (result === null) continue
      const { copy, offset, isMissedTombstone } = records[index] as CopiedRecord
      if (isMissedTombstone) continue
      // The restart aborts the transaction.
      if (result.offset < 0)
        throw new RetriableError(`${partitionName(copy.target)}: the broker reported no offset`)
      copy.map.add(offset, result.offset)
    }
    return await Promise.all(
      [...(this.#positions.get(records) ?? [])].map(async ([{ topic, source, target, map }, position]) => {
        await map.spill(this.#pages.storeOf(partitionName(target)))
        const ids = { sourceTopicId: topic.source.id, targetTopicId: topic.target.id }
        return { partition: source, offset: { ...position, map: map.toString(), ...ids } satisfies Progress }
      }),
    )
  }

  onAcknowledged(records: readonly SourceRecord[], results: readonly (RecordMetadata | null)[]): void {
    const first = records[0] as CopiedRecord | undefined
    if (first?.isMissedTombstone)
      this.#repairs.onCommitted(first.copy, results.filter((result) => result !== null).length)

    const positions = this.#positions.get(records)
    for (const [copy, { offset }] of positions ?? []) {
      // After a halt, the position that the partition has been stopped at is committed too.
      if (offset > copy.committed && this.#isAssigned(copy))
        Object.assign(copy, { isHalted: false, failures: 0 })
      copy.committed = offset
    }
    this.#uncommitted = this.#uncommitted.filter((one) => one !== positions)
  }

  describe(record: SourceRecord): string {
    const { copy, offset, isMissedTombstone } = record as CopiedRecord
    if (isMissedTombstone) return `A missed tombstone of ${partitionName(copy.source)}`
    return `The record at offset ${offset} of ${partitionName(copy.source)}`
  }

  onHalted(_partition: SourcePartition, refused: SourceRecord, error: Error): void {
    const record = refused as CopiedRecord
    const { copy, offset } = record
    copy.watch.onRewound()
    const position = { offset, leaderEpoch: -1, ...copy.watch.progress }
    for (const positions of this.#uncommitted)
      if ((positions.get(copy)?.offset ?? -1) > offset) positions.set(copy, position)
    copy.polled = offset

    this.#stop(copy)
    this.#scheduleRetry(copy, error.cause instanceof ClientError ? relaxedConfigs(record, error.cause) : null)
  }

  /** Null if there are none to write now. They fill a poll of their own. */
  #missedTombstones(): CopiedRecord[] | null {
    const missed = this.#repairs.advance(this.#copies.values())
    if (missed === null) return null
    const { copy, keys } = missed
    return keys.map((key) => ({
      ...copy.target,
      topicId: copy.topic.target.id,
      key,
      value: null,
      sourcePartition: copy.source,
      copy,
      offset: copy.polled,
      isMissedTombstone: true,
    }))
  }

  async #fetch(): Promise<CopiedRecord[]> {
    const { signal, clock } = this.#context
    if (clock.monotonicMs() < this.#nextPollMs)
      await pause(clock, this.#nextPollMs - clock.monotonicMs(), signal)
    const batches = await this.#consumer
      .poll({ timeoutMs: POLL_TIMEOUT_MS, signal })
      .catch((error: unknown) =>
        error instanceof PartitionError ? this.#onUnreadable(error) : Promise.reject(error),
      )

    const records: CopiedRecord[] = []
    for (const batch of batches) {
      const copy = this.#copies.get(partitionName(batch)) as Copy
      const { topic, partition } = copy.target
      const topicId = copy.topic.target.id
      this.#fetchedCounts.set(copy, (this.#fetchedCounts.get(copy) ?? 0) + batch.records.length)
      const preferredCodec = this.#consumer.compressionOf(batch)
      copy.batchEnd = { offset: batch.nextOffset, leaderEpoch: batch.leaderEpoch }
      for (const { offset, timestampMs, key, value, headers } of batch.records)
        records.push({
          topic,
          topicId,
          partition,
          timestampMs,
          key,
          value,
          headers: headers.length > 0 ? headers : undefined,
          preferredCodec,
          sourcePartition: copy.source,
          copy,
          offset,
        })
    }

    if (
      batches.length > 0 &&
      batches.every(({ nextOffset, lastStableOffset }) => nextOffset >= lastStableOffset)
    )
      this.#nextPollMs = clock.monotonicMs() + TRANSACTION_INTERVAL_MS
    return records
  }

  /** Only this partition stops, unless its log has merely lost its start and that is allowed. */
  async #onUnreadable(error: PartitionError): Promise<[]> {
    const copy = this.#copies.get(partitionName(error)) as Copy
    const hasLogChanged = error.code === 'OFFSET_OUT_OF_RANGE'
    if (hasLogChanged && this.#link.flow.config['on.data.loss'] === 'skip') {
      const [start] = await this.#link.source.admin.listOffsets([copy.source], 'earliest')
      if (!this.#isAssigned(copy)) return []
      if (start !== undefined && start.offset > copy.polled) {
        this.#warnOfSkip(copy, start.offset)
        this.#consumer.seek(start)
        return []
      }
    }

    this.#stop(copy)
    // A log that has changed may grow past the position again, with other records.
    if (!hasLogChanged) this.#scheduleRetry(copy, null)
    const loss = `the source has deleted or lost records at offset ${copy.polled}. Run sluice mirror status`
    this.#context.halt(copy.source, hasLogChanged ? new Error(loss) : error)
    return []
  }

  #warnOfSkip({ source, polled }: Copy, start: number): void {
    const name = partitionName(source)
    this.#context.setWarning(
      name,
      `Skipping offsets ${polled} to ${start - 1} of ${name}: the source has deleted them`,
    )
  }

  #scheduleRetry(copy: Copy, relaxed: RelaxedConfigs | null): void {
    const atMs = this.#context.clock.monotonicMs() + backoffMs(RETRY_BACKOFF, copy.failures++)
    this.#retries.set(copy, { atMs, relaxed })
  }

  async #retryHalted(): Promise<void> {
    for (const [copy, retry] of this.#retries) {
      if (retry.atMs > this.#context.clock.monotonicMs()) continue
      if (retry.relaxed !== null)
        await relaxCopy(this.#link, copy.target.topic, retry.relaxed, this.#context.log)
      // It may have halted again meanwhile, at an earlier record.
      if (this.#retries.get(copy) !== retry) continue

      this.#retries.delete(copy)
      if (copy.polled >= 0 && copy.polled !== copy.batchEnd.offset)
        copy.batchEnd = { offset: copy.polled, leaderEpoch: -1 }
      this.#context.resume(copy.source)
      this.#assign([copy])
    }
  }

  #isAssigned(copy: Copy): boolean {
    return (
      !copy.isHalted ||
      this.#consumer.assignment.some((one) => partitionName(one) === partitionName(copy.source))
    )
  }

  #assign(added: readonly Copy[]): void {
    const positions = added.map(({ source, batchEnd }) => ({ ...source, ...batchEnd }))
    this.#consumer.assign([...this.#consumer.assignment, ...positions])
  }

  #stop(copy: Copy): void {
    const name = partitionName(copy.source)
    copy.isHalted = true
    this.#repairs.cancel(copy)
    this.#consumer.assign(this.#consumer.assignment.filter((one) => partitionName(one) !== name))
  }
}

/** Copies a share of a flow's partitions. Each poll's records, positions and offset maps commit in one transaction. */

import { type Consumer, PartitionError } from '../../../client/index.ts'
import { type Position, partitionName } from '../../../client/internal.ts'
import { pause } from '../../../runtime/waiting.ts'
import {
  parseConfig,
  type RecordMetadata,
  RetriableError,
  type SourcePosition,
  type SourceRecord,
  type SourceTask,
  type SourceTaskContext,
} from '../api/index.ts'
import { CONSUMER_CONFIG, consumerOptions } from '../config/client-configs.ts'
import { namesOf } from './flow-config.ts'
import type { Link } from './link.ts'
import { OffsetMap } from './offset-map.ts'
import { PageTopic } from './page-topic.ts'
import {
  inspectPartitions,
  type MirroredPartition,
  type PartitionFacts,
  type Progress,
} from './partitions.ts'

const POLL_RECORDS = 5_000
const POLL_TIMEOUT_MS = 500
/** Each transaction costs a marker and a run of the map in each partition, so a task without a backlog limits their rate. */
const TRANSACTION_INTERVAL_MS = 100
const GAUGE_INTERVAL_MS = 1_000
const HALTED_HELP = '1 if a partition cannot be copied.'

interface Copy extends MirroredPartition {
  readonly map: OffsetMap
  /** The position after the last poll. -1 makes the next poll store it. */
  polled: number
  /** The end of the last batch. Its epoch says nothing about a position beyond it. */
  batchEnd: Position
}

interface CopiedRecord extends SourceRecord {
  readonly copy: Copy
  readonly offset: number
}

export class MirrorTask implements SourceTask {
  readonly #link: Link
  readonly #context: SourceTaskContext
  readonly #consumer: Consumer
  readonly #pages: PageTopic
  /** By the name of the source partition. */
  readonly #copies = new Map<string, Copy>()
  /** The positions that each poll has changed. */
  readonly #positions = new WeakMap<readonly SourceRecord[], Map<Copy, Position>>()
  #hasPolled = false
  #nextPollMs = 0
  #nextGaugesMs = 0

  private constructor(link: Link, context: SourceTaskContext, facts: readonly PartitionFacts[]) {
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
    })

    const assignment = facts.flatMap((one) => {
      const { progress, problem, sourceStart } = one
      const name = partitionName(one.source)
      this.#setGauge('halted', HALTED_HELP, problem === null ? 0 : 1, one.source)
      if (problem !== null) {
        context.log.error(`Not copying ${name}: ${problem}`)
        return []
      }
      if (progress !== null && progress.offset < sourceStart)
        context.log.warn(
          `Skipping offsets ${progress.offset} to ${sourceStart - 1} of ${name}: the source has deleted them`,
        )
      const map = progress === null ? OffsetMap.startingAt(one.targetEnd) : new OffsetMap(progress.map)
      const { offset, leaderEpoch } =
        progress !== null && progress.offset >= sourceStart
          ? progress
          : { offset: sourceStart, leaderEpoch: -1 }
      this.#copies.set(name, {
        ...one,
        map,
        polled: progress?.offset ?? -1,
        batchEnd: { offset, leaderEpoch },
      })
      return [{ ...one.source, offset, leaderEpoch }]
    })
    this.#consumer.assign(assignment)
  }

  static async start(
    link: Link,
    context: SourceTaskContext,
    partitions: readonly MirroredPartition[],
  ): Promise<MirrorTask> {
    return new MirrorTask(link, context, await inspectPartitions(link, partitions, context.readOffsets))
  }

  async poll(): Promise<readonly SourceRecord[]> {
    // The first poll only stores where each copy starts. Otherwise, after a crash in the first transaction, its aborted records
    // would look like another producer's.
    const records = this.#hasPolled ? await this.#fetch() : []
    this.#hasPolled = true

    const positions = new Map<Copy, Position>()
    const nowMs = this.#context.clock.monotonicMs()
    const updatesGauges = nowMs >= this.#nextGaugesMs
    if (updatesGauges) this.#nextGaugesMs = nowMs + GAUGE_INTERVAL_MS
    // A position also advances without records, over markers and aborted transactions.
    for (const progress of this.#consumer.progress()) {
      const { position, lag } = progress
      const copy = this.#copies.get(partitionName(progress)) as Copy
      if (updatesGauges && lag !== null)
        this.#setGauge('lag', 'Offsets of the source that have not been read.', lag, progress)
      if (position === null || position === copy.polled) continue
      copy.polled = position
      positions.set(
        copy,
        position === copy.batchEnd.offset ? copy.batchEnd : { offset: position, leaderEpoch: -1 },
      )
    }
    this.#positions.set(records, positions)
    return records
  }

  async offsetsOf(
    records: readonly SourceRecord[],
    results: readonly (RecordMetadata | null)[],
  ): Promise<SourcePosition[]> {
    for (let index = 0; index < records.length; index++) {
      const { copy, offset } = records[index] as CopiedRecord
      const written = results[index]?.offset ?? -1
      // The restart aborts the transaction.
      if (written < 0)
        throw new RetriableError(`${partitionName(copy.target)}: the broker reported no offset`)
      copy.map.add(offset, written)
    }
    return await Promise.all(
      [...(this.#positions.get(records) ?? [])].map(async ([{ topic, source, target, map }, position]) => {
        await map.spill(this.#pages.storeOf(partitionName(target)))
        const ids = { sourceTopicId: topic.source.id, targetTopicId: topic.target.id }
        return { partition: source, offset: { ...position, map: map.toString(), ...ids } satisfies Progress }
      }),
    )
  }

  async #fetch(): Promise<CopiedRecord[]> {
    const { signal, clock } = this.#context
    if (clock.monotonicMs() < this.#nextPollMs)
      await pause(clock, this.#nextPollMs - clock.monotonicMs(), signal)
    const batches = await this.#consumer
      .poll({ timeoutMs: POLL_TIMEOUT_MS, signal })
      .catch((error: unknown) => {
        if (!(error instanceof PartitionError) || error.code !== 'OFFSET_OUT_OF_RANGE') throw error
        return this.#onLogChanged(error)
      })

    const records: CopiedRecord[] = []
    for (const batch of batches) {
      const copy = this.#copies.get(partitionName(batch)) as Copy
      const { topic, partition } = copy.target
      copy.batchEnd = { offset: batch.nextOffset, leaderEpoch: batch.leaderEpoch }
      for (const { offset, timestampMs, key, value, headers } of batch.records)
        records.push({
          topic,
          partition,
          timestampMs,
          key,
          value,
          headers: headers.length > 0 ? headers : undefined,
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
  async #onLogChanged(error: PartitionError): Promise<[]> {
    const copy = this.#copies.get(partitionName(error)) as Copy
    const { log } = this.#context
    const [start] = await this.#link.source.admin.listOffsets([copy.source], 'earliest')
    const isDeleted = start !== undefined && start.offset > copy.polled
    if (isDeleted && this.#link.flow.config['on.data.loss'] === 'skip') {
      log.warn(
        `Skipping offsets ${copy.polled} to ${start.offset - 1} of ${partitionName(error)}: the source has deleted them`,
      )
      this.#consumer.seek(start)
      return []
    }
    log.error(
      `Stopped copying ${partitionName(error)} at offset ${copy.polled}: the source has deleted or lost records there. Run sluice mirror status`,
    )
    this.#consumer.assign(
      this.#consumer.assignment.filter((one) => partitionName(one) !== partitionName(error)),
    )
    this.#setGauge('halted', HALTED_HELP, 1, copy.source)
    return []
  }

  #setGauge(
    name: string,
    help: string,
    value: number,
    { topic, partition }: MirroredPartition['target'],
  ): void {
    this.#context.setGauge(`mirror_${name}`, help, value, { topic, partition: String(partition) })
  }
}

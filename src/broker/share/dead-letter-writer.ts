/**
 * Writes dead letters (KIP-1191), at least once. A source partition's go to one partition of the dead letter topic.
 *
 * A record stays archiving until its letter is written, whatever is wrong with that topic. Kafka drops it if the topic is
 * missing or misconfigured.
 */
import type { ShareConfigs } from '../../coordination/groups/share/share-configs.ts'
import { type MetadataImage, topicByName } from '../../coordination/metadata/image/image.ts'
import { shareLimits } from '../../coordination/share/limits.ts'
import {
  type DeadLetter,
  deadLetterRecord,
  deadLetterTopicProblem,
} from '../../coordination/share/partition/dead-letter.ts'
import type { AcquiredRange } from '../../coordination/share/partition/share-partition.ts'
import { errorCode, errorName } from '../../protocol/errors.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { BATCH_HEADER_BYTES, baseOffset, batchSizeBytes, lastOffset } from '../../protocol/records/batch.ts'
import { buildBatch, type NewRecord } from '../../protocol/records/builder.ts'
import { recordSizeBytes } from '../../protocol/records/record.ts'
import { readBatchRecords } from '../../protocol/records/record-set.ts'
import { limits } from '../../runtime/limits.ts'
import { RateLimitedWarning } from '../../runtime/rate-limited-warning.ts'
import type { Settings } from '../config/settings.ts'
import type { Partition } from '../partitions/partition.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import { BrokerChannel, type BrokerConnection, type ChannelServices } from '../peers/broker-channel.ts'
import { readLog } from './batch-reader.ts'
import type { ShareMetrics } from './share-metrics.ts'

export interface DeadLetterServices extends ChannelServices {
  readonly settings: Pick<Settings, 'text' | 'boolean' | 'logConfig'>
  readonly partitions: Pick<PartitionRegistry, 'byTopicId'>
}

interface Source {
  readonly id: { readonly groupId: string }
  readonly partition: Partition
}

export interface DeadLetterFailure {
  readonly reason: string
  readonly sinceMs: number
}

interface Append {
  readonly name: string
  readonly topicId: string
  readonly index: number
  readonly records: Buffer
}

async function sendAppends(connection: BrokerConnection, appends: readonly Append[]): Promise<number[]> {
  const codes: number[] = []
  for (const { name, topicId, index, records } of appends) {
    const topicData = [{ name, topicId, partitionData: [{ index, records }] }]
    const body = { acks: -1, timeoutMs: shareLimits.deadLetterWriteTimeoutMs, topicData }
    const code = await connection.request(
      produce,
      body,
      ({ responses }) => responses[0]?.partitionResponses[0]?.errorCode,
    )
    codes.push(code ?? errorCode.REQUEST_TIMED_OUT)
  }
  return codes
}

function lettersOf(ranges: readonly AcquiredRange[]): DeadLetter[] {
  return ranges.flatMap(({ firstOffset, lastOffset: last, deliveryCount }) =>
    Array.from({ length: last - firstOffset + 1 }, (_, index) => ({
      offset: firstOffset + index,
      deliveryCount,
      key: null,
      value: null,
    })),
  )
}

/**
 * Adds keys, values and headers to the letters that one read covers, and returns only those. A record that is deleted or cannot
 * be decoded gets none. Returns nothing if the log is unreadable, or the records are not loaded yet.
 */
async function withContents(
  { log, records: source }: Partition,
  letters: readonly DeadLetter[],
): Promise<DeadLetter[]> {
  const firstOffset = (letters[0] as DeadLetter).offset
  const { logStartOffset } = source
  if (firstOffset < logStartOffset) return letters.filter(({ offset }) => offset < logStartOffset)
  const bounds = { sizeBytesMax: shareLimits.deadLetterReadBytes, upperBoundOffset: log.highWatermark }
  const slice = await readLog(source, firstOffset, bounds)
  if (!slice.ok) return slice.errorCode === errorCode.OFFSET_OUT_OF_RANGE ? [...letters] : []
  if (slice.pending !== undefined) return []
  const batches = Buffer.concat(slice.buffers)
  slice.release()
  const byOffset = new Map(letters.map((letter) => [letter.offset, letter]))
  let endOffset = Math.max(slice.nextOffset, firstOffset + 1)
  let decodedBytes = 0
  for (let at = 0; at < batches.length; at += batchSizeBytes(batches, at)) {
    const first = baseOffset(batches, at)
    const last = lastOffset(batches, at)
    if (decodedBytes > shareLimits.deadLetterReadBytes) endOffset = Math.min(endOffset, first)
    if (first >= endOffset || !letters.some(({ offset }) => offset >= first && offset <= last)) continue
    const records = readBatchRecords(batches, at, limits.bufferedPayloadBytesMax)
    for (const { offset, timestamp, key, value, headers } of records.ok ? records.value : []) {
      const letter = byOffset.get(Number(offset))
      if (letter !== undefined)
        byOffset.set(letter.offset, { ...letter, key, value, headers, timestampMs: Number(timestamp) })
      decodedBytes += (key?.length ?? 0) + (value?.length ?? 0)
      for (const header of headers) decodedBytes += header.value?.length ?? 0
    }
  }
  return [...byOffset.values()].filter(({ offset }) => offset < endOffset)
}

/** Takes records while they fit into one batch. Returns none if the first is too large. */
function firstBatchOf(records: readonly NewRecord[], batchBytesMax: number): NewRecord[] {
  let sizeBytes = BATCH_HEADER_BYTES
  const end = records.findIndex(({ key, value, headers = [] }, offsetDelta) => {
    sizeBytes += recordSizeBytes({ offsetDelta, timestampDelta: 0n, key, value, headers })
    return sizeBytes > batchBytesMax
  })
  return records.slice(0, end < 0 ? records.length : end)
}

export class DeadLetterWriter {
  readonly #services: () => DeadLetterServices
  readonly #metrics: ShareMetrics
  readonly #createTopic: (name: string) => Promise<number>
  readonly #channel: BrokerChannel<Append, number>
  readonly #failures = new WeakMap<Source, DeadLetterFailure>()
  #warning: RateLimitedWarning | null = null

  /** `createTopic` resolves with an error code. */
  constructor(
    services: () => DeadLetterServices,
    metrics: ShareMetrics,
    createTopic: (name: string) => Promise<number>,
  ) {
    this.#services = services
    this.#metrics = metrics
    this.#createTopic = createTopic
    this.#channel = new BrokerChannel(services, 'dead-letters', sendAppends)
  }

  /** Returns the records that can be archived now: the first few, or none if the write must be retried. */
  async write(
    source: Source,
    ranges: readonly AcquiredRange[],
    { deadLetterTopic: name, copiesDeadLetters, deliveryCountLimit }: ShareConfigs,
  ): Promise<readonly AcquiredRange[]> {
    if (name === null) {
      this.#failures.delete(source)
      return ranges
    }
    const { quorum, settings, world } = this.#services()
    const { partition } = source
    const all = lettersOf(ranges)
    const problem = deadLetterTopicProblem(quorum.image, source.id.groupId, name, {
      prefix: settings.text('errors.deadletterqueue.topic.name.prefix') ?? '',
      createsTopics: settings.boolean('errors.deadletterqueue.auto.create.topics.enable'),
    })
    if (problem !== null) return this.#onFailed(source, name, problem)
    if (!quorum.image.topicIds.has(name)) {
      const code = await this.#createTopic(name)
      if (code !== 0) return this.#onFailed(source, name, `it cannot be created: ${errorName(code)}`)
    }
    const letters = copiesDeadLetters ? await withContents(partition, all) : all
    if (letters.length === 0) return []
    const origin = { ...source.id, topic: partition.topic, partition: partition.index, deliveryCountLimit }
    const nowMs = Math.floor(world.clock.wallMs())
    const records = firstBatchOf(
      letters.map((letter) => deadLetterRecord(origin, letter, nowMs)),
      settings.logConfig(name).maxMessageBytes,
    )
    if (records.length === 0)
      return this.#onFailed(source, name, `offset ${letters[0]?.offset} exceeds its max.message.bytes`)
    const written = letters.slice(0, records.length)
    const code = await this.#append(name, partition.index, buildBatch(records))
    if (code !== 0) return this.#onFailed(source, name, errorName(code))
    this.#metrics.deadLetters.add(written.length)
    this.#failures.delete(source)
    return rangesOf(written)
  }

  /** Null unless the source's last write has failed. */
  failureOf(source: Source): DeadLetterFailure | null {
    return this.#failures.get(source) ?? null
  }

  follow(image: MetadataImage): void {
    this.#channel.follow(image)
  }

  close(): void {
    this.#channel.close()
  }

  async #append(name: string, sourceIndex: number, records: Buffer): Promise<number> {
    const { quorum, config, partitions, world } = this.#services()
    const topic = topicByName(quorum.image, name)
    if (topic === undefined) return errorCode.UNKNOWN_TOPIC_OR_PARTITION
    const index = sourceIndex % topic.partitions.size
    const leader = topic.partitions.get(index)?.leader ?? -1
    if (leader !== config.nodeId) {
      const code = await this.#channel.send(leader, { name, topicId: topic.id, index, records })
      return code ?? errorCode.LEADER_NOT_AVAILABLE
    }
    const partition = partitions.byTopicId(topic.id, index)
    if (typeof partition === 'number') return partition
    const refusal = partition.leaderError(-1) || partition.acksAllError
    if (refusal !== 0) return refusal
    const outcome = partition.append(records, { origin: 'client', nowMs: world.clock.wallMs() })
    if (!outcome.ok) return outcome.errorCode
    return new Promise((settle) => partition.whenCommitted({ endOffset: outcome.lastOffset + 1, settle }))
  }

  #onFailed(source: Source, topic: string, reason: string): AcquiredRange[] {
    const { id, partition } = source
    const { clock, log } = this.#services().world
    const sinceMs = this.failureOf(source)?.sinceMs ?? clock.monotonicMs()
    this.#failures.set(source, {
      reason: `Dead letters cannot be written to topic ${topic}: ${reason}`,
      sinceMs,
    })
    this.#metrics.deadLetterFailures.add(1)
    this.#warning ??= new RateLimitedWarning(
      clock,
      log,
      'Failed to write to a dead letter topic; the records stay in their queue',
    )
    this.#warning.warn({ topic, group: id.groupId, source: `${partition.topic}-${partition.index}`, reason })
    return []
  }
}

function rangesOf(letters: readonly DeadLetter[]): AcquiredRange[] {
  return letters.map(({ offset, deliveryCount }) => ({
    firstOffset: offset,
    lastOffset: offset,
    deliveryCount,
  }))
}

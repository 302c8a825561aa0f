/** One consumer instance of the v2 API. Its requests run one at a time. */
import {
  Client,
  type Consumer,
  type ConsumerBatch,
  type ConsumerOptions,
  type PositionReset,
  type TopicPartition,
} from '../../../client/index.ts'
import { type Cluster, partitionName, without } from '../../../client/internal.ts'
import { bestEffort, reportedElsewhere } from '../../../common/errors.ts'
import { closeQuietly } from '../../../common/resources.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import type { ServiceWorld } from '../../common/world.ts'
import type { Caller } from '../callers.ts'
import { mapRestError, restError } from '../errors.ts'
import { restLimits } from '../limits.ts'
import { type RecordFormat, recordText } from '../records/formats.ts'

export interface InstanceOptions {
  readonly format: RecordFormat
  readonly consumer: ConsumerOptions
  /** No reset policy was chosen, so a position below the log start offset moves there and not to the end. */
  readonly continuesAtLogStart: boolean
  /** How long a poll waits unless it says otherwise. */
  readonly timeoutMs: number
}

const ASSIGNMENT_POLL_MS = 50

export class ConsumerInstance {
  readonly options: InstanceOptions
  readonly owner: string
  /** Null while a request is in progress. */
  #idleSinceMs: number | null
  /** The longest time between two requests so far. */
  #longestIdleMs = 0
  /** The group has assigned partitions since the last request. */
  #hasMissedRebalance = false
  /** By `partitionName`, the first offset that the current consumer has delivered. */
  readonly #firstOffsets = new Map<string, number>()
  readonly #clock: Clock
  readonly #calendar: Clock
  readonly #cluster: Cluster
  readonly #client: Client
  #caller: Caller
  #consumer: Consumer | null = null
  #topics: readonly string[] | RegExp | null = null
  #hasJoined = false
  #queue: Promise<unknown> = Promise.resolve()

  /** It has its own connections, which log in with the owner's latest token. */
  constructor(world: ServiceWorld, caller: Caller, options: InstanceOptions) {
    const { sasl } = caller.connection
    const latestToken = async () => {
      const latest = this.#caller.connection.sasl
      if (latest?.mechanism !== 'oauthbearer')
        throw new Error('the owner of the instance no longer sends a token')
      return await latest.oauthBearerProvider()
    }
    const login = sasl?.mechanism === 'oauthbearer' ? { ...sasl, oauthBearerProvider: latestToken } : sasl

    this.#clock = world.clock
    this.#calendar = world.calendar
    this.#idleSinceMs = world.calendar.monotonicMs()
    this.options = options
    this.owner = caller.identity
    this.#caller = caller
    this.#cluster = world.connect({ ...caller.connection, sasl: login, clientId: 'sluice-rest' })
    this.#client = new Client(this.#cluster)
  }

  get idleMs(): number {
    return this.#idleSinceMs === null ? 0 : this.#calendar.monotonicMs() - this.#idleSinceMs
  }

  get subscription(): string[] {
    if (!(this.#topics instanceof RegExp)) return [...(this.#topics ?? [])]
    return [...new Set(this.assignment.map(({ topic }) => topic))]
  }

  get assignment(): TopicPartition[] {
    return this.#consumer?.assignment ?? []
  }

  /** Also one without partitions can commit and read the group's offsets. */
  get consumer(): Consumer {
    this.#consumer ??= this.#newConsumer({})
    return this.#consumer
  }

  run<T>(caller: Caller, work: () => Promise<T> | T): Promise<T> {
    const done = this.#queue.then(async () => {
      this.#caller = caller
      this.#longestIdleMs = Math.max(this.#longestIdleMs, this.idleMs)
      this.#idleSinceMs = null
      try {
        return await work()
      } finally {
        this.#idleSinceMs = this.#calendar.monotonicMs()
        this.#hasMissedRebalance = false
      }
    })
    this.#queue = reportedElsewhere(done)
    return done
  }

  /**
   * The proxy sends heartbeats for a client that may have crashed. A rebalance would wait for that client to finish its records, or
   * give it partitions that it never reads. So the instance leaves its group, without committing the records of its last poll, and
   * its next poll joins again.
   *
   * That join is another rebalance. Two slow clients would make each other leave for ever, so each may take twice its longest pause.
   */
  leaveIfAbsent(): void {
    const consumer = this.#consumer
    if (this.#topics === null || consumer === null) return
    const isAbsent = this.idleMs >= Math.max(restLimits.absenceMsMin, 2 * this.#longestIdleMs)
    if (!isAbsent || !(consumer.isRebalancing || this.#hasMissedRebalance)) return

    this.#consumer = this.#newSubscriber(this.#topics)
    this.#hasJoined = false
    this.#hasMissedRebalance = false
    this.#queue = this.#queue.then(() => this.#abandon(consumer))
  }

  /** Null ends the subscription or the assignment. */
  async subscribe(topics: readonly string[] | RegExp | null): Promise<void> {
    if (topics !== null && this.#topics === null && this.assignment.length > 0) throw exclusiveError()
    const next = topics && this.#newSubscriber(topics)
    await this.#closeConsumer()
    this.#consumer = next
    this.#topics = topics
    this.#hasJoined = false
  }

  assign(partitions: readonly TopicPartition[]): void {
    if (this.#topics !== null) throw exclusiveError()
    this.consumer.assign(partitions)
  }

  seek(positions: readonly (TopicPartition & { readonly offset: number | 'earliest' | 'latest' })[]): void {
    const [stranger] = without(positions, this.assignment)
    if (stranger !== undefined)
      throw restError('illegalState', `No current assignment for partition ${partitionName(stranger)}.`)
    for (const position of positions) this.consumer.seek(position)
  }

  /** Returns a JSON array. What it does not return is delivered by the next poll. */
  async poll(timeoutMs: number, bytesMax: number, signal: AbortSignal): Promise<string> {
    if (this.#topics === null && this.assignment.length === 0)
      throw restError('illegalState', 'The consumer has neither a subscription nor an assignment.')
    const batches = await this.#nextBatches(timeoutMs, signal)
    for (const batch of batches) {
      const [first] = batch.records
      const name = partitionName(batch)
      if (first !== undefined && !this.#firstOffsets.has(name)) this.#firstOffsets.set(name, first.offset)
    }

    const texts: string[] = []
    let bytes = 0
    try {
      for (const record of batches.flatMap(({ records }) => records)) {
        bytes += (record.key?.length ?? 0) + (record.value?.length ?? 0)
        if (bytes > bytesMax && texts.length > 0) break
        const text = await recordText(this.options.format, record).catch((error: Error) => {
          const where = `offset ${record.offset} of ${partitionName(record)}`
          if (texts.length > 0) return null
          if (mapRestError(error)?.status === 408) throw error
          throw restError(
            'kafkaFailed',
            `Cannot decode the record at ${where}; seek past it to continue: ${error.message}`,
          )
        })
        if (text === null) break
        texts.push(text)
      }
      if (signal.aborted) texts.length = 0
      return `[${texts.join()}]`
    } finally {
      this.#rewind(batches, texts.length)
    }
  }

  async close(): Promise<void> {
    await closeQuietly({ close: () => this.#closeConsumer() })
    await this.#cluster.close()
  }

  /** The client may have crashed before it processed the records of its last poll, so they are not committed. */
  async expire(): Promise<void> {
    const consumer = this.#consumer
    this.#consumer = null
    if (consumer !== null) await this.#abandon(consumer)
    await this.close()
  }

  /** Closes a consumer whose client may not have processed what it got. */
  async #abandon(consumer: Consumer): Promise<void> {
    if (this.#topics !== null && this.options.consumer.offsetReset === 'latest')
      await bestEffort(this.#commitStarts(consumer))
    this.#firstOffsets.clear()
    await closeQuietly(consumer)
  }

  /** Without a committed offset, a partition's next owner would start at its end, and skip the records since this consumer's start. */
  async #commitStarts(consumer: Consumer): Promise<void> {
    const signal = timeoutSignal(this.#clock, restLimits.absenceMsMin)
    const committed = await consumer.committed(consumer.assignment, { signal })
    const starts = without(consumer.progress(), committed).flatMap(({ topic, partition, position }) => {
      const offset = this.#firstOffsets.get(partitionName({ topic, partition })) ?? position
      return offset === null ? [] : [{ topic, partition, offset }]
    })
    if (starts.length > 0) await consumer.commit(starts, { signal })
  }

  /** It joins its group with its first poll. */
  #newSubscriber(topics: readonly string[] | RegExp): Consumer {
    const onAssigned = (): void => {
      this.#hasJoined = true
      this.#hasMissedRebalance = true
    }
    return this.#newConsumer({ topics, waitForTopics: true, onAssigned })
  }

  #newConsumer(options: ConsumerOptions): Consumer {
    const onReset = ({ topic, partition, cause }: PositionReset): void => {
      if (cause === 'deleted' && this.options.continuesAtLogStart)
        consumer.seek({ topic, partition, offset: 'earliest' })
    }
    const consumer = this.#client.consumer({ ...this.options.consumer, ...options, onReset })
    return consumer
  }

  /** As in Kafka's consumer, closing commits what has been returned. */
  async #closeConsumer(): Promise<void> {
    const consumer = this.#consumer
    this.#consumer = null
    this.#firstOffsets.clear()
    // After a failed commit, the group's next consumer repeats those records.
    if (this.options.consumer.autoCommit) await closeQuietly({ close: () => consumer?.commit() })
    await consumer?.close()
  }

  /** The timeout of a subscription's first poll starts when the group has assigned its partitions. */
  async #nextBatches(timeoutMs: number, signal: AbortSignal): Promise<ConsumerBatch[]> {
    const deadlineMs = this.#clock.monotonicMs() + restLimits.firstAssignmentMs
    while (this.#topics !== null && !this.#hasJoined && this.#clock.monotonicMs() < deadlineMs) {
      const batches = await this.consumer.poll({ timeoutMs: ASSIGNMENT_POLL_MS, signal })
      if (batches.length > 0) return batches
    }
    this.#hasJoined = true
    return await this.consumer.poll({ timeoutMs, signal })
  }

  #rewind(batches: readonly ConsumerBatch[], returnedCount: number): void {
    let skipped = returnedCount
    for (const { topic, partition, records } of batches) {
      const first = records[Math.max(0, skipped)]
      skipped -= records.length
      if (first !== undefined && without([first], this.assignment).length === 0)
        this.consumer.seek({ topic, partition, offset: first.offset })
    }
  }
}

function exclusiveError(): Error {
  return restError('illegalState', 'Subscription to topics, partitions and pattern are mutually exclusive.')
}

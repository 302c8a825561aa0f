/**
 * Fetches partitions from their leaders, with one Fetch request in flight per broker.
 *
 * Before the next poll, the fetcher looks up a changed leader and resets an out-of-range offset according to
 * `resetTo`. Every fetch carries the expected leader epoch (KIP-320). Without it, a deposed leader would keep
 * serving as a follower (KIP-392), from a log that may start later and end earlier than the leader's.
 */
import { errorCode } from '../protocol/errors.ts'
import { type FetchRequestInput, type FetchResponse, fetch } from '../protocol/messages/fetch.ts'
import { listOffsets } from '../protocol/messages/list-offsets.ts'
import { brokerError, ClientError } from './client-error.ts'
import type { Cluster, Leadership } from './cluster.ts'
import { decodeRecordSet, type ReceivedRecord } from './record-set.ts'

/** Special timestamps of ListOffsets. */
export const LATEST = -1n
export const EARLIEST = -2n

export interface FetchedPartition {
  readonly topic: string
  readonly partition: number
  readonly records: readonly ReceivedRecord[]
  /**
   * The next fetch offset. It can be past the last record, because control and aborted records are skipped.
   */
  readonly nextOffset: number
  readonly highWatermark: number
}

export interface FetcherOptions {
  readonly maxWaitMs: number
  readonly minBytes: number
  readonly maxBytes: number
  readonly maxBytesPerPartition: number
  readonly readCommitted: boolean
  /** Where to reset an out-of-range offset. Null throws instead. */
  readonly resetTo: typeof LATEST | typeof EARLIEST | null
  /** `poll` throws after this long with only retriable errors. The default is to retry forever. */
  readonly retryTimeoutMs?: number
}

interface Position {
  readonly topic: string
  readonly partition: number
  offset: number
}

interface FetchTarget {
  readonly position: Position
  readonly leaderEpoch: number
}

/** The last version that names topics, which avoids looking up topic ids. */
const VERSION_BY_NAME = 12
const RESPONSE_MARGIN_MS = 10_000
/** Error responses return immediately, and a new leader may not know yet that it leads. */
const RETRY_BACKOFF_MS = 100

function keyOf(topic: string, partition: number): string {
  return `${topic}\0${partition}`
}

/**
 * Finds an offset by timestamp, or a special offset. Returns -1 if no record is that recent. With
 * `readCommitted`, LATEST is the last stable offset.
 */
export async function lookUpOffset(
  cluster: Cluster,
  topic: string,
  partition: number,
  timestamp: bigint,
  readCommitted = false,
): Promise<number> {
  return cluster.retrying(() =>
    cluster.atLeader(topic, partition, async (leader) => {
      const response = await cluster.request(leader, listOffsets, {
        replicaId: -1,
        isolationLevel: readCommitted ? 1 : 0,
        topics: [{ name: topic, partitions: [{ partitionIndex: partition, timestamp }] }],
      })
      const found = response.topics[0]?.partitions[0]
      if (found === undefined)
        throw new ClientError('BAD_ANSWER', 'the ListOffsets response contains no partition', false)
      if (found.errorCode !== 0) throw brokerError(found.errorCode, `${topic}-${partition}`)
      return Number(found.offset)
    }),
  )
}

export class Fetcher {
  readonly #cluster: Cluster
  readonly #options: FetcherOptions
  #positions = new Map<string, Position>()
  /** The error of a partition that could not be fetched in the last poll. */
  #failure: ClientError | null = null
  /** Start of the current run of failed polls. */
  #failingSinceMs: number | null = null

  constructor(cluster: Cluster, options: FetcherOptions) {
    this.#cluster = cluster
    this.#options = options
  }

  /** Replaces the assignment. */
  assign(positions: readonly { topic: string; partition: number; offset: number }[]): void {
    this.#positions = new Map(
      positions.map((position) => [keyOf(position.topic, position.partition), { ...position }]),
    )
  }

  /** Offset of the next record of each partition. */
  get positions(): readonly Readonly<Position>[] {
    return [...this.#positions.values()]
  }

  /**
   * True if a partition failed in the last poll. An empty result then does not mean that it has no records.
   */
  get hasFailed(): boolean {
    return this.#failure !== null
  }

  /** Waits up to `maxWaitMs` for records from any partition. */
  async poll(): Promise<FetchedPartition[]> {
    this.#failure = null
    const fetched = await this.#fetchOnce()
    this.#checkRetryTimeout(fetched.length > 0)
    return fetched
  }

  /** Throws the last error if polls have failed for longer than the retry timeout. */
  #checkRetryTimeout(hasRead: boolean): void {
    const failure = this.#failure
    const nowMs = this.#cluster.world.clock.monotonicMs()
    if (failure === null || hasRead) {
      this.#failingSinceMs = null
      return
    }
    this.#failingSinceMs ??= nowMs
    if (nowMs - this.#failingSinceMs >= (this.#options.retryTimeoutMs ?? Number.POSITIVE_INFINITY))
      throw failure
  }

  async #fetchOnce(): Promise<FetchedPartition[]> {
    const byLeader = await this.#byLeader()
    if (byLeader.size === 0) {
      await this.#cluster.pause(this.#options.maxWaitMs)
      return []
    }
    const responses = [...byLeader].map(async ([leader, targets]) => {
      try {
        return await this.#fetchFrom(leader, targets)
      } catch (error) {
        if (!(error instanceof ClientError) || !error.retriable) throw error
        this.#failure = error
        for (const { position } of targets) this.#cluster.forget(position.topic)
        await this.#cluster.pause(RETRY_BACKOFF_MS)
        return []
      }
    })
    const fetched = (await Promise.all(responses)).flat()
    // Advance only now. If any fetch threw, the other results were not returned and must be fetched again.
    for (const { topic, partition, nextOffset } of fetched) {
      const position = this.#positions.get(keyOf(topic, partition))
      if (position !== undefined) position.offset = nextOffset
    }
    return fetched
  }

  /** Groups the positions by leader. Skips leaderless partitions, so that they do not block the others. */
  async #byLeader(): Promise<Map<number, FetchTarget[]>> {
    const byLeader = new Map<number, FetchTarget[]>()
    for (const [topic, positions] of Map.groupBy(this.#positions.values(), (position) => position.topic)) {
      let noLeaderError: ClientError | null = null
      for (const [position, { leaderId, leaderEpoch }] of await this.#leadersOf(topic, positions)) {
        if (leaderId < 0) {
          noLeaderError = brokerError(errorCode.LEADER_NOT_AVAILABLE, `${topic}-${position.partition}`)
          continue
        }
        const targets = byLeader.get(leaderId) ?? []
        byLeader.set(leaderId, targets)
        targets.push({ position, leaderEpoch })
      }
      if (noLeaderError === null) continue
      this.#failure = noLeaderError
      this.#cluster.forget(topic)
    }
    return byLeader
  }

  async #leadersOf(topic: string, positions: readonly Position[]): Promise<[Position, Leadership][]> {
    try {
      const { partitions } = await this.#cluster.topic(topic)
      const known = new Map(partitions.map((partition) => [partition.partitionIndex, partition]))
      const leaders: [Position, Leadership][] = []
      for (const position of positions) {
        // The partition may have been added since the topic was cached.
        const leadership =
          known.get(position.partition) ?? (await this.#cluster.leadership(topic, position.partition))
        leaders.push([position, leadership])
      }
      return leaders
    } catch (error) {
      if (!(error instanceof ClientError) || !error.retriable) throw error
      this.#failure = error
      return []
    }
  }

  async #fetchFrom(leader: number, targets: readonly FetchTarget[]): Promise<FetchedPartition[]> {
    const { maxWaitMs, minBytes, maxBytes, readCommitted } = this.#options
    const body: FetchRequestInput = {
      replicaId: -1,
      maxWaitMs,
      minBytes,
      maxBytes,
      isolationLevel: readCommitted ? 1 : 0,
      topics: this.#topics(targets),
      forgottenTopicsData: [],
    }
    const response = await this.#cluster.request(leader, fetch, body, {
      versionMax: VERSION_BY_NAME,
      timeoutMs: maxWaitMs + RESPONSE_MARGIN_MS,
    })
    if (response.errorCode !== 0) throw brokerError(response.errorCode, 'fetch')
    const fetched: FetchedPartition[] = []
    let partitionError: ClientError | null = null
    for (const topic of response.responses) {
      for (const part of topic.partitions) {
        if (part.errorCode !== 0)
          partitionError = brokerError(part.errorCode, `${topic.topic}-${part.partitionIndex}`)
        const read = await this.#readPartition(topic.topic, part)
        if (read !== null) fetched.push(read)
      }
    }
    this.#failure ??= partitionError
    if (partitionError !== null && fetched.length === 0) await this.#cluster.pause(RETRY_BACKOFF_MS)
    return fetched
  }

  #topics(targets: readonly FetchTarget[]): FetchRequestInput['topics'] {
    const byTopic = new Map<string, FetchRequestInput['topics'][number]['partitions'][number][]>()
    for (const { position, leaderEpoch } of targets) {
      const { topic, partition, offset } = position
      const list = byTopic.get(topic) ?? []
      byTopic.set(topic, list)
      list.push({
        partition,
        currentLeaderEpoch: leaderEpoch,
        fetchOffset: BigInt(offset),
        partitionMaxBytes: this.#options.maxBytesPerPartition,
      })
    }
    return [...byTopic].map(([topic, partitions]) => ({ topic, partitions }))
  }

  async #readPartition(
    topic: string,
    part: FetchResponse['responses'][number]['partitions'][number],
  ): Promise<FetchedPartition | null> {
    const position = this.#positions.get(keyOf(topic, part.partitionIndex))
    if (position === undefined) return null
    if (part.errorCode !== 0) {
      await this.#handlePartitionError(position, part.errorCode)
      return null
    }
    if (part.records === null || part.records.length === 0) return null
    const aborted = this.#options.readCommitted ? (part.abortedTransactions ?? []) : []
    const { records, nextOffset } = decodeRecordSet(part.records, position.offset, aborted)
    const highWatermark = Number(part.highWatermark)
    return { topic, partition: part.partitionIndex, records, nextOffset, highWatermark }
  }

  /** Resets the offset or invalidates the metadata. Throws if the error is not recoverable. */
  async #handlePartitionError(position: Position, code: number): Promise<void> {
    const subject = `${position.topic}-${position.partition}`
    if (code === errorCode.OFFSET_OUT_OF_RANGE) {
      if (this.#options.resetTo === null) throw brokerError(code, `${subject} at offset ${position.offset}`)
      position.offset = await lookUpOffset(
        this.#cluster,
        position.topic,
        position.partition,
        this.#options.resetTo,
        this.#options.readCommitted,
      )
      return
    }
    const error = brokerError(code, subject)
    if (!error.retriable) throw error
    this.#cluster.forget(position.topic)
  }
}

/**
 * Consumes records, either from explicit offsets or as a member of a consumer group.
 *
 * The next fetch waits for the handler, which bounds memory to one round of responses. In a group, offsets
 * are committed after the handler returns, which gives at-least-once delivery.
 */
import { offsetFetch } from '../protocol/messages/offset-fetch.ts'
import { brokerError, ClientError } from './client-error.ts'
import type { Cluster } from './cluster.ts'
import {
  EARLIEST,
  type FetchedPartition,
  Fetcher,
  type FetcherOptions,
  LATEST,
  lookUpOffset,
} from './fetcher.ts'
import { type AssignedPartition, GroupMember } from './group-member.ts'

export interface ConsumerOptions {
  readonly fromBeginning?: boolean
  readonly maxWaitMs?: number
  readonly maxBytes?: number
  /** Skips open and aborted transactions. A group member also waits for pending transactional offsets. */
  readonly readCommitted?: boolean
  readonly sessionTimeoutMs?: number
  readonly rebalanceTimeoutMs?: number
  /** How often the group leader checks for new partitions. */
  readonly metadataMaxAgeMs?: number
  /** Stops after this many records. Later records are neither handled nor committed. */
  readonly recordsMax?: number
  /** Throws after this long with only retriable errors. The default is to retry forever. */
  readonly retryTimeoutMs?: number
}

interface Position extends AssignedPartition {
  readonly offset: number
}

/** Returns false to stop consuming. */
export type RecordHandler = (fetched: FetchedPartition) => Promise<boolean>

/** The last version with a single group per request. */
const OFFSET_FETCH_VERSION = 7
const SESSION_MS = 30_000
/** The heartbeat interval, capped at a third of the session timeout. */
const HEARTBEAT_MS_MAX = 3_000
const METADATA_MAX_AGE_MS = 30_000
const RETRY_BACKOFF_MS = 100
const NO_OFFSET = -1

function fetcherOptions(options: ConsumerOptions): FetcherOptions {
  return {
    maxWaitMs: options.maxWaitMs ?? 500,
    minBytes: 1,
    maxBytes: options.maxBytes ?? 16 * 1024 * 1024,
    maxBytesPerPartition: 4 * 1024 * 1024,
    readCommitted: options.readCommitted ?? false,
    resetTo: options.fromBeginning === true ? EARLIEST : LATEST,
    ...(options.retryTimeoutMs === undefined ? {} : { retryTimeoutMs: options.retryTimeoutMs }),
  }
}

/**
 * Null `partitions` means all. A partition without a committed offset has -1. With `requireStable`, the call
 * retries while an open transaction has pending offsets (KIP-447).
 */
export async function committedOffsets(
  cluster: Cluster,
  groupId: string,
  partitions: readonly AssignedPartition[] | null,
  requireStable = false,
): Promise<{ topic: string; partition: number; offset: number; metadata: string }[]> {
  const byTopic = new Map<string, number[]>()
  for (const { topic, partition } of partitions ?? [])
    byTopic.set(topic, [...(byTopic.get(topic) ?? []), partition])
  const topics =
    partitions === null ? null : [...byTopic].map(([name, partitionIndexes]) => ({ name, partitionIndexes }))
  const send = async (node: number) => {
    const response = await cluster.request(
      node,
      offsetFetch,
      { groupId, topics, requireStable },
      { versionMax: OFFSET_FETCH_VERSION },
    )
    // A partition error must not be read as "no offset": the consumer would reset its position and commit that.
    const failed = response.topics.flatMap((topic) => topic.partitions).find((part) => part.errorCode !== 0)
    const code = response.errorCode !== 0 ? response.errorCode : (failed?.errorCode ?? 0)
    if (code !== 0) throw brokerError(code, `group ${groupId}`)
    return response.topics.flatMap((topic) =>
      topic.partitions.map((part) => ({
        topic: topic.name,
        partition: part.partitionIndex,
        offset: Number(part.committedOffset),
        metadata: part.metadata ?? '',
      })),
    )
  }
  return cluster.retrying(() => cluster.atCoordinator(groupId, send))
}

export class Consumer {
  readonly #cluster: Cluster
  readonly #options: ConsumerOptions
  readonly #heartbeatMs: number
  #recordsLeft: number
  #stopped = false

  constructor(cluster: Cluster, options: ConsumerOptions = {}) {
    this.#cluster = cluster
    this.#options = options
    this.#heartbeatMs = Math.min(HEARTBEAT_MS_MAX, (options.sessionTimeoutMs ?? SESSION_MS) / 3)
    this.#recordsLeft = options.recordsMax ?? Number.POSITIVE_INFINITY
  }

  /** Stops consuming after the fetch in flight. */
  stop(): void {
    this.#stopped = true
  }

  /**
   * Consumes from the given offsets until `stop` is called, or until the handler or `shouldContinue` returns
   * false.
   */
  async readFrom(
    positions: readonly { topic: string; partition: number; offset: number }[],
    handle: RecordHandler,
    shouldContinue: (reached: Fetcher['positions']) => boolean = () => true,
  ): Promise<void> {
    const fetcher = new Fetcher(this.#cluster, fetcherOptions(this.#options))
    fetcher.assign(positions)
    while (!this.#stopped) {
      const fetched = await fetcher.poll()
      for (const part of this.#applyRecordLimit(fetched)) if (!(await handle(part))) return
      if (this.#recordsLeft === 0 || !shouldContinue(fetcher.positions)) return
    }
  }

  /** Consumes as a group member, across rebalances, until `stop` is called or the handler returns false. */
  async readAsMember(
    groupId: string,
    topics: readonly string[],
    handle: RecordHandler,
    idle: () => boolean = () => true,
  ): Promise<void> {
    const member = new GroupMember(this.#cluster, {
      groupId,
      topics,
      sessionTimeoutMs: this.#options.sessionTimeoutMs ?? SESSION_MS,
      rebalanceTimeoutMs: this.#options.rebalanceTimeoutMs ?? 60_000,
    })
    try {
      let shouldContinue = true
      while (shouldContinue && !this.#stopped)
        shouldContinue = await this.#generation(groupId, member, handle, idle)
    } catch (error) {
      // After `stop`, do not wait for an unavailable broker. Uncommitted records will be delivered again.
      if (!this.#stopped || !(error instanceof ClientError) || !error.retriable) throw error
    } finally {
      await member.leave().catch(() => {})
    }
  }

  /** Consumes for one generation. Returns true to rejoin and false to stop. */
  async #generation(
    groupId: string,
    member: GroupMember,
    handle: RecordHandler,
    idle: () => boolean,
  ): Promise<boolean> {
    const assignment = await this.#retrying(() => member.join())
    const fetcher = new Fetcher(this.#cluster, fetcherOptions(this.#options))
    const { committed, initial } = await this.#withHeartbeats(
      member,
      this.#startPositions(groupId, assignment),
    )
    // Commit the initial offsets before consuming. Otherwise a later generation would reset to the end again
    // and skip records.
    if (!(await this.#retrying(() => member.commit(initial.filter(isResolved))))) return true
    let unresolved = initial.filter((position) => !isResolved(position))
    fetcher.assign([...committed, ...initial])
    const { clock } = this.#cluster.world
    let heartbeatDueMs = clock.monotonicMs() + this.#heartbeatMs
    const metadataMaxAgeMs = this.#options.metadataMaxAgeMs ?? METADATA_MAX_AGE_MS
    let metadataDueMs = clock.monotonicMs() + metadataMaxAgeMs
    while (!this.#stopped) {
      const fetched = await this.#withHeartbeats(member, fetcher.poll())
      if (fetched.length === 0 && !fetcher.hasFailed && !idle()) return false
      const handled = this.#applyRecordLimit(fetched)
      const shouldContinue = await this.#withHeartbeats(member, this.#handleAll(handled, handle))
      const resolved = fetcher.positions.filter(
        (position) => isResolved(position) && unresolved.some((one) => isSame(one, position)),
      )
      unresolved = unresolved.filter((one) => !resolved.some((position) => isSame(one, position)))
      const read = handled.map(({ topic, partition, nextOffset }) => ({
        topic,
        partition,
        offset: nextOffset,
      }))
      if (!(await this.#retrying(() => member.commit([...resolved, ...read])))) return shouldContinue
      if (!shouldContinue) return false
      if (clock.monotonicMs() < heartbeatDueMs) continue
      if (!(await this.#retrying(() => member.heartbeat()))) return true
      heartbeatDueMs = clock.monotonicMs() + this.#heartbeatMs
      if (clock.monotonicMs() < metadataDueMs) continue
      const partitionCheck = this.#retrying(() => member.hasNewPartitions())
      if (await this.#withHeartbeats(member, partitionCheck)) return true
      metadataDueMs = clock.monotonicMs() + metadataMaxAgeMs
    }
    return false
  }

  /** Retries retriable errors until the retry timeout elapses or the consumer stops. */
  async #retrying<T>(send: () => Promise<T>): Promise<T> {
    const { clock } = this.#cluster.world
    const deadlineMs = clock.monotonicMs() + (this.#options.retryTimeoutMs ?? Number.POSITIVE_INFINITY)
    for (;;) {
      try {
        return await send()
      } catch (error) {
        const isRetriable = error instanceof ClientError && error.retriable
        if (!isRetriable || this.#stopped || clock.monotonicMs() >= deadlineMs) throw error
        await this.#cluster.pause(RETRY_BACKOFF_MS)
      }
    }
  }

  /** Returns false to stop consuming. */
  async #handleAll(fetched: readonly FetchedPartition[], handle: RecordHandler): Promise<boolean> {
    let shouldContinue = this.#recordsLeft > 0
    for (const part of fetched) shouldContinue = (await handle(part)) && shouldContinue
    return shouldContinue
  }

  /**
   * Sends heartbeats while `work` runs, because a handler or a slow broker can outlast the session. Heartbeat
   * errors are ignored: the next commit reports the same condition.
   */
  async #withHeartbeats<T>(member: GroupMember, work: Promise<T>): Promise<T> {
    const { clock } = this.#cluster.world
    let isDone = false
    const beat = async (): Promise<void> => {
      await member.heartbeat().catch(() => {})
      if (!isDone) timer = clock.schedule(this.#heartbeatMs, beat)
    }
    let timer = clock.schedule(this.#heartbeatMs, beat)
    try {
      return await work
    } finally {
      isDone = true
      timer.cancel()
    }
  }

  /** Trims the fetched records to `recordsMax`. */
  #applyRecordLimit(fetched: readonly FetchedPartition[]): FetchedPartition[] {
    const wanted: FetchedPartition[] = []
    for (const part of fetched) {
      if (this.#recordsLeft === 0) break
      const firstLeft = part.records[this.#recordsLeft]
      if (firstLeft === undefined) {
        wanted.push(part)
        this.#recordsLeft -= part.records.length
      } else {
        const records = part.records.slice(0, this.#recordsLeft)
        wanted.push({ ...part, records, nextOffset: firstLeft.offset })
        this.#recordsLeft = 0
      }
    }
    return wanted
  }

  /**
   * Returns the committed offsets of the assignment, and initial offsets for the partitions that have none.
   */
  async #startPositions(
    groupId: string,
    assignment: readonly AssignedPartition[],
  ): Promise<{ readonly committed: readonly Position[]; readonly initial: readonly Position[] }> {
    const committed = await this.#retrying(() => this.#committed(groupId, assignment))
    const others = assignment.filter((one) => !committed.some((known) => isSame(one, known)))
    const initial = await this.#retrying(() => Promise.all(others.map((one) => this.#firstOffset(one))))
    return { committed, initial }
  }

  async #committed(groupId: string, assignment: readonly AssignedPartition[]): Promise<Position[]> {
    if (assignment.length === 0) return []
    const offsets = await committedOffsets(this.#cluster, groupId, assignment, this.#options.readCommitted)
    return offsets.filter(({ offset }) => offset !== NO_OFFSET)
  }

  /**
   * Returns NO_OFFSET for a leaderless partition, so that it does not block the others. Its first fetch then
   * resolves the offset.
   */
  async #firstOffset({ topic, partition }: AssignedPartition): Promise<Position> {
    const { fromBeginning = false, readCommitted } = this.#options
    const start = fromBeginning ? EARLIEST : LATEST
    const { partitions } = await this.#cluster.topic(topic)
    const hasLeader = partitions.some((known) => known.partitionIndex === partition && known.leaderId >= 0)
    const offset = hasLeader
      ? await lookUpOffset(this.#cluster, topic, partition, start, readCommitted)
      : NO_OFFSET
    return { topic, partition, offset }
  }
}

/** A fetch at NO_OFFSET is out of range, which makes the fetcher reset the position. */
function isResolved({ offset }: Position): boolean {
  return offset !== NO_OFFSET
}

function isSame(one: AssignedPartition, other: AssignedPartition): boolean {
  return one.topic === other.topic && one.partition === other.partition
}

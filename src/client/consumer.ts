/**
 * Consumes records, either from explicit offsets or as a member of a consumer group.
 *
 * The next fetch waits for the handler, which bounds memory to one round of responses. In a group, offsets
 * are committed after the handler returns, which gives at-least-once delivery.
 */
import { offsetFetch } from '../protocol/messages/offset-fetch.ts'
import { answeredError, ClientError } from './client-error.ts'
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
  readonly readCommitted?: boolean
  readonly sessionTimeoutMs?: number
  readonly rebalanceTimeoutMs?: number
  /** How often the group leader checks for new partitions. */
  readonly growthLookMs?: number
  /** Stops after this many records. Later records are neither handled nor committed. */
  readonly recordsMax?: number
  /** Throws after this long with only retriable errors. The default is to retry forever. */
  readonly patienceMs?: number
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
const GROWTH_LOOK_MS = 30_000
const RETRY_PAUSE_MS = 100
const NO_OFFSET = -1

function fetcherOptions(options: ConsumerOptions): FetcherOptions {
  return {
    maxWaitMs: options.maxWaitMs ?? 500,
    minBytes: 1,
    maxBytes: options.maxBytes ?? 16 * 1024 * 1024,
    maxBytesPerPartition: 4 * 1024 * 1024,
    readCommitted: options.readCommitted ?? false,
    resetTo: options.fromBeginning === true ? EARLIEST : LATEST,
    ...(options.patienceMs === undefined ? {} : { patienceMs: options.patienceMs }),
  }
}

/** Null `partitions` means all. A partition without a committed offset has -1. */
export async function committedOffsets(
  cluster: Cluster,
  groupId: string,
  partitions: readonly AssignedPartition[] | null,
): Promise<{ topic: string; partition: number; offset: number; metadata: string }[]> {
  const byTopic = new Map<string, number[]>()
  for (const { topic, partition } of partitions ?? [])
    byTopic.set(topic, [...(byTopic.get(topic) ?? []), partition])
  const topics =
    partitions === null ? null : [...byTopic].map(([name, partitionIndexes]) => ({ name, partitionIndexes }))
  const ask = async (node: number) => {
    const answer = await cluster.request(
      node,
      offsetFetch,
      { groupId, topics },
      { versionMax: OFFSET_FETCH_VERSION },
    )
    // A partition error must not be read as "no offset": the consumer would reset its position and commit that.
    const refused = answer.topics.flatMap((topic) => topic.partitions).find((part) => part.errorCode !== 0)
    const code = answer.errorCode !== 0 ? answer.errorCode : (refused?.errorCode ?? 0)
    if (code !== 0) throw answeredError(code, `group ${groupId}`)
    return answer.topics.flatMap((topic) =>
      topic.partitions.map((part) => ({
        topic: topic.name,
        partition: part.partitionIndex,
        offset: Number(part.committedOffset),
        metadata: part.metadata ?? '',
      })),
    )
  }
  return cluster.retrying(() => cluster.atCoordinator(groupId, ask))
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
    goesOn: (reached: Fetcher['positions']) => boolean = () => true,
  ): Promise<void> {
    const fetcher = new Fetcher(this.#cluster, fetcherOptions(this.#options))
    fetcher.assign(positions)
    while (!this.#stopped) {
      const fetched = await fetcher.poll()
      for (const part of this.#upToMost(fetched)) if (!(await handle(part))) return
      if (this.#recordsLeft === 0 || !goesOn(fetcher.positions)) return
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
      let goesOn = true
      while (goesOn && !this.#stopped) goesOn = await this.#generation(groupId, member, handle, idle)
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
    const share = await this.#patiently(() => member.join())
    const fetcher = new Fetcher(this.#cluster, fetcherOptions(this.#options))
    const { committed, chosen } = await this.#stayingIn(member, this.#places(groupId, share))
    // Commit the initial offsets before consuming. Otherwise a later generation would reset to the end again
    // and skip records.
    if (!(await this.#patiently(() => member.commit(chosen.filter(isPlaced))))) return true
    let unplaced = chosen.filter((position) => !isPlaced(position))
    fetcher.assign([...committed, ...chosen])
    const { clock } = this.#cluster.world
    let heartbeatDueMs = clock.monotonicMs() + this.#heartbeatMs
    const growthLookMs = this.#options.growthLookMs ?? GROWTH_LOOK_MS
    let growthDueMs = clock.monotonicMs() + growthLookMs
    while (!this.#stopped) {
      const fetched = await this.#stayingIn(member, fetcher.poll())
      if (fetched.length === 0 && !fetcher.hasFailed && !idle()) return false
      const handled = this.#upToMost(fetched)
      const goesOn = await this.#stayingIn(member, this.#handleAll(handled, handle))
      const placed = fetcher.positions.filter(
        (position) => isPlaced(position) && unplaced.some((one) => isSame(one, position)),
      )
      unplaced = unplaced.filter((one) => !placed.some((position) => isSame(one, position)))
      const read = handled.map(({ topic, partition, nextOffset }) => ({
        topic,
        partition,
        offset: nextOffset,
      }))
      if (!(await this.#patiently(() => member.commit([...placed, ...read])))) return goesOn
      if (!goesOn) return false
      if (clock.monotonicMs() < heartbeatDueMs) continue
      if (!(await this.#patiently(() => member.heartbeat()))) return true
      heartbeatDueMs = clock.monotonicMs() + this.#heartbeatMs
      if (clock.monotonicMs() < growthDueMs) continue
      const look = this.#patiently(() => member.hasMoreToDivide())
      if (await this.#stayingIn(member, look)) return true
      growthDueMs = clock.monotonicMs() + growthLookMs
    }
    return false
  }

  /** Retries retriable errors until the retry timeout elapses or the consumer stops. */
  async #patiently<T>(ask: () => Promise<T>): Promise<T> {
    const { clock } = this.#cluster.world
    const deadlineMs = clock.monotonicMs() + (this.#options.patienceMs ?? Number.POSITIVE_INFINITY)
    for (;;) {
      try {
        return await ask()
      } catch (error) {
        const mayPass = error instanceof ClientError && error.retriable
        if (!mayPass || this.#stopped || clock.monotonicMs() >= deadlineMs) throw error
        await this.#cluster.pause(RETRY_PAUSE_MS)
      }
    }
  }

  /** Returns false to stop consuming. */
  async #handleAll(fetched: readonly FetchedPartition[], handle: RecordHandler): Promise<boolean> {
    let goesOn = this.#recordsLeft > 0
    for (const part of fetched) goesOn = (await handle(part)) && goesOn
    return goesOn
  }

  /**
   * Sends heartbeats while `work` runs, because a handler or a slow broker can outlast the session. Heartbeat
   * errors are ignored: the next commit reports the same condition.
   */
  async #stayingIn<T>(member: GroupMember, work: Promise<T>): Promise<T> {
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
  #upToMost(fetched: readonly FetchedPartition[]): FetchedPartition[] {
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
  async #places(
    groupId: string,
    share: readonly AssignedPartition[],
  ): Promise<{ readonly committed: readonly Position[]; readonly chosen: readonly Position[] }> {
    const committed = await this.#patiently(() => this.#committed(groupId, share))
    const others = share.filter((one) => !committed.some((known) => isSame(one, known)))
    const chosen = await this.#patiently(() => Promise.all(others.map((one) => this.#firstOffset(one))))
    return { committed, chosen }
  }

  async #committed(groupId: string, share: readonly AssignedPartition[]): Promise<Position[]> {
    if (share.length === 0) return []
    const answered = await committedOffsets(this.#cluster, groupId, share)
    return answered.filter(({ offset }) => offset !== NO_OFFSET)
  }

  /**
   * Returns NO_OFFSET for a leaderless partition, so that it does not block the others. Its first fetch then
   * resolves the offset.
   */
  async #firstOffset({ topic, partition }: AssignedPartition): Promise<Position> {
    const { fromBeginning = false, readCommitted } = this.#options
    const start = fromBeginning ? EARLIEST : LATEST
    const { partitions } = await this.#cluster.topic(topic)
    const isLed = partitions.some((known) => known.partitionIndex === partition && known.leaderId >= 0)
    const offset = isLed
      ? await lookUpOffset(this.#cluster, topic, partition, start, readCommitted)
      : NO_OFFSET
    return { topic, partition, offset }
  }
}

/** A fetch at NO_OFFSET is out of range, which makes the fetcher reset the position. */
function isPlaced({ offset }: Position): boolean {
  return offset !== NO_OFFSET
}

function isSame(one: AssignedPartition, other: AssignedPartition): boolean {
  return one.topic === other.topic && one.partition === other.partition
}

/** The fetch loop for one broker, with one request in flight on its own connection. It also looks up start offsets. */

import { bestEffort } from '../../common/errors.ts'
import { errorCode } from '../../protocol/errors.ts'
import { type FetchRequestInput, fetch } from '../../protocol/messages/fetch.ts'
import { listOffsets } from '../../protocol/messages/list-offsets.ts'
import { brokerError, ClientError } from '../client-error.ts'
import type { Lane } from '../cluster.ts'
import { replicaIdFor } from '../delayed-records.ts'
import { Condition } from '../group/condition.ts'
import { byTopic } from '../group/partitions.ts'
import type { ConsumerContext } from './consumer-context.ts'
import { FetchSession } from './fetch-session.ts'
import { EARLIEST, LATEST } from './list-offsets.ts'
import type { PartitionState } from './partition-state.ts'
import type { PartitionUpdates } from './partition-updates.ts'

/** The last version that names topics, for brokers whose metadata has no topic ids. */
const VERSION_BY_NAME = 12
/** The last version with a top-level replica id. */
const VERSION_WITH_REPLICA_ID = 14
/** The first version with the epoch of the last fetched record. A shared address offers only earlier ones. */
const FETCHED_EPOCH_VERSION = 12
const RESPONSE_MARGIN_MS = 10_000
/** The longest wait of a fetch that omits a partition, which may become fetchable at any moment. */
const PARTIAL_WAIT_MS = 100
/** A fetch that may wait longer is checked at this interval, and abandoned if it no longer asks for the right records. */
const LONG_POLL_CHECK_MS = 500
const CLOSE_SESSION_EPOCH = -1
const CLOSE_SESSION_TIMEOUT_MS = 500
const SESSION_ERRORS: readonly number[] = [
  errorCode.FETCH_SESSION_ID_NOT_FOUND,
  errorCode.INVALID_FETCH_SESSION_EPOCH,
  errorCode.FETCH_SESSION_TOPIC_ID_ERROR,
]

function timestampOf({ lookup }: PartitionState): bigint {
  if (typeof lookup === 'object' && lookup !== null) return BigInt(lookup.timestampMs)
  return lookup === 'earliest' ? EARLIEST : LATEST
}

function withoutFetchedEpochs(request: FetchRequestInput): FetchRequestInput {
  const topics = request.topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((partition) => ({ ...partition, lastFetchedEpoch: -1 })),
  }))
  return { ...request, topics }
}

export class BrokerFetcher {
  readonly #context: ConsumerContext
  readonly #updates: PartitionUpdates
  readonly #nodeId: number
  #lane: Lane
  readonly #session: FetchSession
  readonly #changed: Condition
  /** A partition that returned data moves to the end, so that `fetchMaxBytes` starves none. */
  readonly #states = new Set<PartitionState>()

  constructor(context: ConsumerContext, updates: PartitionUpdates, nodeId: number) {
    this.#context = context
    this.#updates = updates
    this.#nodeId = nodeId
    this.#lane = context.cluster.lane()
    this.#session = new FetchSession(context.config.partitionFetchMaxBytes)
    this.#changed = new Condition(context.cluster.world.clock)
  }

  add(state: PartitionState): void {
    this.#states.add(state)
  }

  notify(): void {
    this.#changed.notify()
  }

  async run(): Promise<void> {
    const { assignment, cluster } = this.#context
    while (!this.#changed.isClosed) {
      const nowMs = cluster.world.clock.monotonicMs()
      const lookups: PartitionState[] = []
      const fetchable: PartitionState[] = []
      let retryAtMs = Number.POSITIVE_INFINITY
      for (const state of this.#states) {
        if (!this.#serves(state)) this.#states.delete(state)
        else if (state.error !== null || state.lookup === 'committed') continue
        else if (state.retryAtMs > nowMs) retryAtMs = Math.min(retryAtMs, state.retryAtMs)
        else if (state.lookup !== null) lookups.push(state)
        else if (!state.isPaused) fetchable.push(state)
      }
      // A partition is not omitted for having data in the buffer. If the others were idle, their long poll would
      // delay its next fetch.
      if (lookups.length > 0) await this.#attempt(lookups, () => this.#listOffsets(lookups))
      else if (fetchable.length > 0 && assignment.mayFetch(fetchable))
        await this.#attempt(fetchable, () => this.#fetch(fetchable))
      else await this.#changed.wait(retryAtMs - nowMs)
    }
  }

  /** Frees the broker's session, because its cache is small and evicts late. */
  async close(): Promise<void> {
    const { cluster } = this.#context
    const sessionId = this.#session.id
    this.#changed.close()
    void this.#lane.close()
    if (sessionId === null) return
    const session = { sessionId, sessionEpoch: CLOSE_SESSION_EPOCH, topics: [], forgottenTopicsData: [] }
    // The old connection may still hold a long poll.
    const lane = cluster.lane()
    const closing = lane
      .connection(this.#nodeId)
      .then((connection) => connection.request(fetch, { maxWaitMs: 0, minBytes: 0, ...session }))
    // The broker evicts a session that stays open.
    await bestEffort(new Condition(cluster.world.clock).race(closing, CLOSE_SESSION_TIMEOUT_MS))
    void lane.close()
  }

  #serves(state: PartitionState): boolean {
    return state.isAssigned && state.nodeId === this.#nodeId
  }

  async #attempt(states: readonly PartitionState[], send: () => Promise<void>): Promise<void> {
    try {
      await send()
    } catch (error) {
      if (this.#changed.isClosed) return
      if (!(error instanceof ClientError) || error.code === 'CLOSED') throw error
      this.#session.reset()
      for (const state of states) if (this.#serves(state)) this.#updates.onError(state, error)
    }
  }

  get #isolationLevel(): number {
    return this.#context.config.isolation === 'read_committed' ? 1 : 0
  }

  async #listOffsets(states: readonly PartitionState[]): Promise<void> {
    const pending = new Map(states.map((state) => [state.name, { state, version: state.version }]))
    const topics = byTopic(states).map(([name, group]) => ({
      name,
      partitions: group.map((state) => ({
        partitionIndex: state.partition,
        currentLeaderEpoch: state.leaderEpoch,
        timestamp: timestampOf(state),
      })),
    }))
    const connection = await this.#lane.connection(this.#nodeId)
    const body = {
      replicaId: replicaIdFor(connection, this.#context.config.includeDelayed),
      isolationLevel: this.#isolationLevel,
      topics,
      timeoutMs: RESPONSE_MARGIN_MS,
    }
    const response = await connection.request(listOffsets, body)
    for (const { name, partitions } of response.topics)
      for (const part of partitions) {
        const key = `${name}-${part.partitionIndex}`
        const sent = pending.get(key)
        pending.delete(key)
        if (sent !== undefined && sent.version === sent.state.version)
          this.#updates.onListedOffset(sent.state, part)
      }
    for (const { state } of pending.values())
      this.#updates.onError(
        state,
        new ClientError('BAD_ANSWER', `the ListOffsets response lacks ${state.name}`, false),
      )
  }

  async #fetch(states: readonly PartitionState[]): Promise<void> {
    const { fetchMaxWaitMs, fetchMinBytes, fetchMaxBytes, rack } = this.#context.config
    // The first response for a partition should report its lag at once, even if it is idle.
    const isFirst = states.some((state) => state.highWatermark < 0 && state.readReplica === null)
    const waitMs =
      states.length < this.#states.size ? Math.min(fetchMaxWaitMs, PARTIAL_WAIT_MS) : fetchMaxWaitMs
    const isIncremental = this.#session.id !== null

    const body = {
      maxWaitMs: isFirst ? 1 : waitMs,
      minBytes: fetchMinBytes,
      maxBytes: fetchMaxBytes,
      isolationLevel: this.#isolationLevel,
      rackId: rack ?? '',
      ...this.#session.nextRequest(states),
    }

    const versionMax = states.every(({ topicId }) => topicId !== null) ? fetch.versions.max : VERSION_BY_NAME
    const { publish, clock } = this.#context.cluster.world
    const nodeId = this.#nodeId
    const startMs = clock.monotonicMs()
    const versions =
      body.maxWaitMs > 2 * LONG_POLL_CHECK_MS ? new Map(states.map((one) => [one, one.version])) : null
    publish?.('consumer:fetch-start', () => ({ nodeId }))
    const connection = await this.#lane.connection(nodeId)
    const hasEpochs = connection.versionOf(fetch, FETCHED_EPOCH_VERSION) === FETCHED_EPOCH_VERSION
    const replicaId = replicaIdFor(connection, this.#context.config.includeDelayed)
    const sent = { ...(hasEpochs ? body : withoutFetchedEpochs(body)), replicaId }
    const request = connection.request(fetch, sent, {
      versionMax: replicaId === -1 ? versionMax : Math.min(versionMax, VERSION_WITH_REPLICA_ID),
      timeoutMs: waitMs + RESPONSE_MARGIN_MS,
    })
    const response = await (versions === null ? request : this.#unlessOutdated(request, versions))
    if (response === null) return
    publish?.('consumer:fetch', () => ({ nodeId, durationMs: clock.monotonicMs() - startMs }))

    if (isIncremental && SESSION_ERRORS.includes(response.errorCode)) {
      this.#session.reset()
      return
    }
    if (response.errorCode !== 0) throw brokerError(response.errorCode, `fetch from broker ${this.#nodeId}`)
    this.#session.onResponse(response.sessionId)
    for (const topic of response.responses)
      for (const part of topic.partitions) {
        const sent = this.#session.find(topic, part.partitionIndex)
        if (sent === undefined || !this.#serves(sent.state)) continue
        this.#updates.onFetched(sent, part)
        if (part.records?.length && this.#states.delete(sent.state)) this.#states.add(sent.state)
      }
  }

  /** A fetch cannot be cancelled, so a seek or a new partition would wait for it. Returns null after dropping its connection. */
  async #unlessOutdated<T>(
    request: Promise<T>,
    versions: ReadonlyMap<PartitionState, number>,
  ): Promise<T | null> {
    const { cluster } = this.#context
    const isOutdated = (state: PartitionState): boolean =>
      this.#serves(state) && !state.isPaused && versions.get(state) !== state.version
    const abandoned = Promise.withResolvers<null>()
    const check = (): void => {
      if ([...this.#states].some(isOutdated)) abandoned.resolve(null)
      else timer = cluster.world.clock.schedule(LONG_POLL_CHECK_MS, check)
    }
    let timer = cluster.world.clock.schedule(LONG_POLL_CHECK_MS, check)

    const response = await Promise.race([request, abandoned.promise]).finally(() => timer.cancel())
    if (response !== null || this.#changed.isClosed) return response
    this.#session.reset()
    void this.#lane.close()
    this.#lane = cluster.lane()
    return null
  }
}

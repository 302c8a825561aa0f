/**
 * The share session with one broker: acquires records, renews their locks and acknowledges them.
 *
 * Session epochs allow one request in flight. The broker releases a session's records when its connection closes, so
 * the session has its own connection, and any failure of it loses every lock.
 */

import { partitionKey, partitionName } from '../../common/partitions.ts'
import { errorCode } from '../../protocol/errors.ts'
import { int32Counter } from '../../protocol/int32-counter.ts'
import { shareAcknowledge } from '../../protocol/messages/share-acknowledge.ts'
import { type ShareFetchResponse, shareFetch } from '../../protocol/messages/share-fetch.ts'
import { brokerError, ClientError } from '../client-error.ts'
import type { Cluster, Lane } from '../cluster.ts'
import { Condition } from '../group/condition.ts'
import type { BrokerConnection } from '../network/connection.ts'
import { acknowledgementBatches, nestByTopicId, type SharePartition } from './acknowledgements.ts'
import { acquiredRecords } from './acquired-records.ts'
import { type LockTerm, PartitionLocks, type PendingAcknowledgement } from './partition-locks.ts'
import type { RecordLock } from './record-lock.ts'
import type { ShareConfig } from './share-options.ts'

export interface SessionOwner {
  readonly cluster: Cluster
  readonly config: ShareConfig
  readonly memberId: string
  /** How many records to acquire now. */
  demand(): number
  onFetched(locks: readonly RecordLock[]): void
  /** Reports each attempt for a partition: null, or its error. */
  onResult(partition: SharePartition, error: unknown): void
}

type Sent = Map<PartitionLocks, PendingAcknowledgement[]>
type FetchedPartition = ShareFetchResponse['responses'][number]['partitions'][number]

const INITIAL_EPOCH = 0
const FINAL_EPOCH = -1
/** KIP-1222. */
const RENEW_VERSION = 2
const ACQUIRE_MODES = { batch_optimized: 0, record_limit: 1 } as const
const RESPONSE_MARGIN_MS = 10_000
/** The longest wait of a fetch while the session has locks, because acknowledgements queue behind it. */
const BUSY_WAIT_MS = 100
/** After these errors the broker has dropped the partition's locks. */
const LEADER_ERRORS: readonly number[] = [
  errorCode.NOT_LEADER_OR_FOLLOWER,
  errorCode.FENCED_LEADER_EPOCH,
  errorCode.UNKNOWN_TOPIC_OR_PARTITION,
  errorCode.UNKNOWN_TOPIC_ID,
]
/** A group with `share.renew.acknowledge.enable=false` has no error code of its own. */
const RENEWAL_DISABLED = /renew.*not enabled/i

export class ShareSession {
  /** Whether records may still arrive. */
  isFetching = false
  readonly #owner: SessionOwner
  readonly #nodeId: number
  readonly #lane: Lane
  readonly #changed: Condition
  readonly #partitions = new Map<string, PartitionLocks>()
  #connection: BrokerConnection | null = null
  #epoch = INITIAL_EPOCH
  #lockDurationMs = 0
  #canRenew = true
  #isClosing = false

  constructor(owner: SessionOwner, nodeId: number) {
    this.#owner = owner
    this.#nodeId = nodeId
    this.#lane = owner.cluster.lane()
    this.#changed = new Condition(owner.cluster.world.clock)
  }

  /** The records of a partition that is no longer assigned can still be acknowledged. */
  assign(partitions: readonly SharePartition[]): void {
    for (const known of this.#partitions.values()) known.isAssigned = false
    for (const partition of partitions) {
      const key = partitionKey(partition)
      const state = this.#partitions.get(key) ?? new PartitionLocks(partition, () => this.notify())
      state.isAssigned = true
      this.#partitions.set(key, state)
    }
    this.notify()
  }

  notify(): void {
    this.#changed.notify()
  }

  /** Resolves after `close` or `destroy`. */
  async run(): Promise<void> {
    try {
      while (!this.#changed.isClosed) await this.#step().catch((error: unknown) => this.#onFailure(error))
    } finally {
      this.destroy()
    }
  }

  /** Sends the remaining acknowledgements, releases the other records and ends the session. */
  close(): void {
    this.#isClosing = true
    this.notify()
  }

  destroy(): void {
    this.#changed.close()
    this.#reset('the consumer is closed')
    void this.#lane.close()
  }

  /** Runs on a timer of the owner, because the loop may be waiting for a frozen broker. */
  expireLocks(nowMs: number): void {
    if (this.#connection?.isOpen === false) this.#reset(`the connection to broker ${this.#nodeId} closed`)
    for (const state of this.#partitions.values())
      for (const lock of state.held()) {
        if (lock.expiresAtMs <= nowMs) state.lose(lock, 'it was not renewed in time')
        else if (lock.releaseAtMs <= nowMs) lock.abandon('the record exceeded maxProcessingMs')
      }
  }

  async #step(): Promise<void> {
    for (const [key, state] of this.#partitions)
      if (!state.isAssigned && !state.isInSession && !state.hasLocks && !state.hasAcknowledgements)
        this.#partitions.delete(key)
    const states = [...this.#partitions.values()]
    if (this.#isClosing) return this.#closeStep(states)
    const nowMs = this.#nowMs()
    const fetchable = new Set(states.filter((state) => state.isAssigned && state.retryAtMs <= nowMs))
    const acknowledging = states.filter((state) => state.hasAcknowledgements)
    let renewAtMs = Number.POSITIVE_INFINITY
    if (this.#canRenew)
      for (const state of states)
        for (const lock of state.held()) renewAtMs = Math.min(renewAtMs, lock.renewAtMs)
    if (renewAtMs <= nowMs) return this.#acknowledge(this.#take(true), this.#epoch)
    // Naming a partition in a ShareFetch would add it to the session.
    const canPiggyback = acknowledging.every((state) => fetchable.has(state) && !state.hasSuspects)
    if (fetchable.size > 0 && canPiggyback && this.#owner.demand() > 0) return this.#fetch(fetchable)
    if (acknowledging.length > 0) return this.#acknowledge(this.#take(false), this.#epoch)
    const retries = states.map(({ retryAtMs }) => retryAtMs).filter((atMs) => atMs > nowMs)
    await this.#changed.wait(retries.reduce((a, b) => Math.min(a, b), renewAtMs) - nowMs)
  }

  async #closeStep(states: readonly PartitionLocks[]): Promise<void> {
    if (states.some((state) => state.hasAcknowledgements))
      return this.#acknowledge(this.#take(false), this.#epoch)
    // Ending a session releases only the records of its current partitions.
    const stranded = states.filter((state) => !state.isInSession).flatMap((state) => state.held())
    for (const lock of stranded) lock.abandon('the consumer is closed')
    if (stranded.length > 0) return
    if (this.#epoch !== INITIAL_EPOCH) await this.#acknowledge(new Map(), FINAL_EPOCH)
    this.#changed.close()
  }

  #take(renews: boolean): Sent {
    const sent: Sent = new Map()
    for (const state of this.#partitions.values()) {
      const taken = state.take(renews)
      if (taken.length > 0) sent.set(state, taken)
    }
    return sent
  }

  async #fetch(fetchable: ReadonlySet<PartitionLocks>): Promise<void> {
    let acquired: RecordLock[] = []
    this.isFetching = true
    try {
      if (this.#connection?.isOpen) acquired = await this.#acquire(this.#connection, fetchable)
      else await this.#connect()
    } finally {
      this.isFetching = false
      this.#owner.onFetched(acquired)
    }
  }

  async #connect(): Promise<void> {
    this.#reset(`the connection to broker ${this.#nodeId} closed`)
    this.#connection = await this.#changed.race(this.#lane.connection(this.#nodeId))
    this.#canRenew = (this.#connection.versionOf(shareAcknowledge) ?? 0) >= RENEW_VERSION
  }

  async #acquire(
    connection: BrokerConnection,
    fetchable: ReadonlySet<PartitionLocks>,
  ): Promise<RecordLock[]> {
    const { config, memberId } = this.#owner
    const states = [...this.#partitions.values()]
    const sent = this.#take(false)
    const named = [...fetchable].filter((state) => !state.isInSession || sent.has(state))
    const forgotten = states.filter((state) => state.isInSession && !fetchable.has(state))
    const isBusy = states.some((state) => state.hasLocks || (state.isAssigned && !fetchable.has(state)))
    const maxWaitMs = Math.min(config.fetchMaxWaitMs, isBusy ? BUSY_WAIT_MS : Number.POSITIVE_INFINITY)
    const maxRecords = this.#owner.demand()
    const body = {
      groupId: config.groupId,
      memberId,
      shareSessionEpoch: this.#epoch,
      maxWaitMs,
      minBytes: 1,
      maxBytes: config.fetchMaxBytes,
      maxRecords,
      batchSize: maxRecords,
      shareAcquireMode: ACQUIRE_MODES[config.acquireMode],
      topics: topicsOf(named, sent),
      forgottenTopicsData: nestByTopicId(forgotten, ({ partition }) => partition),
    }
    const sentMs = this.#nowMs()
    const response = await connection.request(shareFetch, body, { timeoutMs: maxWaitMs + RESPONSE_MARGIN_MS })
    const term = this.#onResponse(response, sentMs)
    for (const state of states) state.isInSession = fetchable.has(state)
    const parts = this.#byPartition(response.responses)
    for (const [state, acknowledgements] of sent) {
      const part = parts.get(state)
      const result = part && {
        errorCode: part.acknowledgeErrorCode,
        errorMessage: part.acknowledgeErrorMessage,
      }
      this.#onAcknowledged(state, acknowledgements, result, term)
    }
    return [...fetchable].flatMap((state) => this.#onPartition(state, parts.get(state), term))
  }

  #onPartition(state: PartitionLocks, part: FetchedPartition | undefined, term: LockTerm): RecordLock[] {
    if (part !== undefined && part.errorCode !== errorCode.NONE) {
      this.#onPartitionError(state, part.errorCode, part.errorMessage)
      return []
    }
    state.failures = 0
    this.#owner.onResult(state, null)
    if (part === undefined || part.acquiredRecords.length === 0) return []
    const acquired = acquiredRecords(state, part.records ?? Buffer.alloc(0), part.acquiredRecords)
    if (acquired.error !== null) this.#owner.onResult(state, acquired.error)
    return state.acquire(acquired, term, this.#nowMs() + this.#owner.config.maxProcessingMs)
  }

  async #acknowledge(sent: Sent, shareSessionEpoch: number): Promise<void> {
    if (this.#connection === null || (sent.size === 0 && shareSessionEpoch !== FINAL_EPOCH)) return
    const body = {
      groupId: this.#owner.config.groupId,
      memberId: this.#owner.memberId,
      shareSessionEpoch,
      isRenewAck: [...sent.values()].some((some) => some.some(({ type }) => type === 'renew')),
      topics: topicsOf(sent.keys(), sent),
    }
    const sentMs = this.#nowMs()
    const response = await this.#connection.request(shareAcknowledge, body, { timeoutMs: RESPONSE_MARGIN_MS })
    const term = this.#onResponse(response, sentMs)
    const parts = this.#byPartition(response.responses)
    for (const [state, acknowledgements] of sent)
      this.#onAcknowledged(state, acknowledgements, parts.get(state), term)
  }

  /** Throws a top-level error. Returns the term of the locks that the request acquired or renewed. */
  #onResponse(response: Result & { readonly acquisitionLockTimeoutMs: number }, sentMs: number): LockTerm {
    if (response.errorCode !== errorCode.NONE) {
      const subject = `share session of group ${this.#owner.config.groupId} at broker ${this.#nodeId}`
      throw brokerError(response.errorCode, subject, response.errorMessage)
    }
    if (this.#connection === null)
      throw new ClientError('CONNECTION_LOST', 'the share session has ended', true)
    this.#epoch = int32Counter.next(this.#epoch)
    if (response.acquisitionLockTimeoutMs > 0) this.#lockDurationMs = response.acquisitionLockTimeoutMs
    return {
      renewAtMs: sentMs + this.#lockDurationMs / 3,
      expiresAtMs: this.#nowMs() + this.#lockDurationMs,
    }
  }

  #onAcknowledged(
    state: PartitionLocks,
    sent: readonly PendingAcknowledgement[],
    result: Result | undefined,
    term: LockTerm,
  ): void {
    const { errorCode: code = errorCode.UNKNOWN_SERVER_ERROR, errorMessage } = result ?? {}
    if (code === errorCode.NONE) state.onConfirmed(sent, term)
    else if (this.#canRenew && RENEWAL_DISABLED.test(errorMessage ?? '')) {
      this.#canRenew = false
      state.retryOutcomes(sent)
    } else if (code === errorCode.INVALID_RECORD_STATE)
      state.onInvalidState(sent, 'the broker has expired it')
    else {
      state.onFailed(sent, brokerError(code, `broker ${this.#nodeId}`, errorMessage).message)
      this.#onPartitionError(state, code, errorMessage)
    }
  }

  #onPartitionError(state: PartitionLocks, code: number, message: string | null | undefined): void {
    const { code: name, message: text } = brokerError(code, partitionName(state), message)
    if (LEADER_ERRORS.includes(code)) state.loseAll(text)
    // The leader reports a failure of the share coordinator with codes that are not retriable elsewhere.
    const isTransient = !name.endsWith('AUTHORIZATION_FAILED')
    this.#backOff(state, new ClientError(name, text, isTransient))
  }

  #onFailure(error: unknown): void {
    if (this.#changed.isClosed) return
    if (!(error instanceof ClientError) || error.code === 'CLOSED') throw error
    // Makes the broker release the records now, instead of when their locks expire.
    this.#connection?.destroy(error)
    this.#reset(error.message)
    for (const state of this.#partitions.values()) if (state.isAssigned) this.#backOff(state, error)
  }

  #backOff(state: PartitionLocks, error: ClientError): void {
    state.retryAtMs = this.#nowMs() + this.#owner.cluster.retryDelayMs(++state.failures)
    this.#owner.onResult(state, error)
  }

  #reset(reason: string): void {
    this.#connection = null
    this.#epoch = INITIAL_EPOCH
    for (const state of this.#partitions.values()) {
      state.isInSession = false
      state.loseAll(reason)
    }
  }

  #byPartition<Part extends { readonly partitionIndex: number }>(
    topics: readonly { readonly topicId: string; readonly partitions: readonly Part[] }[],
  ): Map<PartitionLocks | undefined, Part> {
    return new Map(
      topics.flatMap(({ topicId, partitions }) =>
        partitions.map((part) => [
          this.#partitions.get(partitionKey({ topicId, partition: part.partitionIndex })),
          part,
        ]),
      ),
    )
  }

  #nowMs(): number {
    return this.#owner.cluster.world.clock.monotonicMs()
  }
}

interface Result {
  readonly errorCode: number
  readonly errorMessage: string | null
}

function topicsOf(states: Iterable<PartitionLocks>, sent: Sent) {
  return nestByTopicId(states, (state) => ({
    partitionIndex: state.partition,
    acknowledgementBatches: acknowledgementBatches(sent.get(state) ?? []),
  }))
}

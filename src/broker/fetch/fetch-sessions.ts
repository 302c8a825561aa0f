/**
 * The cache of incremental fetch sessions (KIP-227, Kafka's FetchSessionCache), which let requests and
 * responses omit unchanged partitions.
 *
 * A full cache evicts the least recently used consumer session. A consumer can evict it only after
 * `MIN_EVICTION_MS`, a follower at once. Follower sessions are never evicted. A fetcher without a session
 * sends full requests.
 */

import { errorCode } from '../../protocol/errors.ts'
import { int32Counter } from '../../protocol/int32-counter.ts'
import type { FetchRequest } from '../../protocol/messages/fetch.ts'
import type { Random } from '../../runtime/random.ts'
import { hasLogReport } from '../partitions/log-report.ts'
import { readPersistedOffset } from './follower-tags.ts'

/**
 * One partition of a fetch. `lastHighWatermark` and `lastLogStartOffset` are the values last returned, or -1.
 */
export interface FetchTarget {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  currentLeaderEpoch: number
  fetchOffset: bigint
  lastFetchedEpoch: number
  partitionMaxBytes: number
  /** Followers only: the synced offset and the log start offset (-1 if not reported). */
  persistedOffset: bigint
  logStartOffset: bigint
  /** The follower has not synced the leader's epoch. */
  awaitsEpochSync: boolean
  lastHighWatermark: bigint
  lastLogStartOffset: bigint
  /** The next response must include the partition, for example after an error or a diverging epoch. */
  mustRespond: boolean
}

export interface FetchSession {
  readonly id: number
  readonly usesTopicIds: boolean
  /** -1 for a consumer. */
  readonly replicaId: number
  /** Only this principal can use or close the session. */
  readonly principal: string
  /** Called once when the session is closed or evicted. */
  onClosed: () => void
  epoch: number
  lastUsedMs: number
  /** In read order. A partition that returned data moves to the end. */
  readonly targets: Map<string, FetchTarget>
}

/** A request resolved against its session. */
export type FetchContext =
  | {
      readonly kind: 'full'
      readonly session: FetchSession | null
      readonly targets: readonly FetchTarget[]
    }
  | {
      readonly kind: 'incremental'
      readonly session: FetchSession
      /** For a consumer, every partition of the session in read order. `FollowerSession` tracks those of a follower. */
      readonly targets: readonly FetchTarget[]
      /** The partitions that this request added or updated, and those it removed. */
      readonly updated: readonly FetchTarget[]
      readonly forgotten: readonly FetchTarget[]
    }
  | { readonly kind: 'error'; readonly errorCode: number }

export type OpenContext = Exclude<FetchContext, { kind: 'error' }>

export const CONSUMER = -1
export const NO_SESSION = 0
/** A request with this epoch wants no session. */
export const FINAL_EPOCH = -1
const INITIAL_EPOCH = 0
const SESSION_ID_MAX = 2 ** 31 - 1
const MIN_EVICTION_MS = 120_000
export const FIRST_VERSION_WITH_TOPIC_IDS = 13

function keyOf(topic: string, topicId: string, index: number): string {
  return `${topic}\0${topicId}\0${index}`
}

function targetsOf(request: FetchRequest): FetchTarget[] {
  const targets: FetchTarget[] = []
  for (const topic of request.topics) {
    for (const partition of topic.partitions) {
      targets.push({
        topic: topic.topic,
        topicId: topic.topicId,
        index: partition.partition,
        currentLeaderEpoch: partition.currentLeaderEpoch,
        fetchOffset: partition.fetchOffset,
        lastFetchedEpoch: partition.lastFetchedEpoch,
        partitionMaxBytes: partition.partitionMaxBytes,
        persistedOffset: readPersistedOffset(partition._unknownTaggedFields, partition.fetchOffset),
        logStartOffset: partition.logStartOffset,
        awaitsEpochSync: hasLogReport(partition._unknownTaggedFields),
        lastHighWatermark: -1n,
        lastLogStartOffset: -1n,
        mustRespond: true,
      })
    }
  }
  return targets
}

function byKey(targets: readonly FetchTarget[]): Map<string, FetchTarget> {
  return new Map(targets.map((target) => [keyOf(target.topic, target.topicId, target.index), target]))
}

/**
 * As in Kafka, a duplicate partition is read once. Otherwise a small request could keep the event loop busy. Every fetch without a
 * session comes here, so the check builds no key for each partition.
 */
function withoutDuplicates(targets: FetchTarget[]): FetchTarget[] {
  const indexesByTopic = new Map<string, Set<number>>()
  for (const { topic, topicId, index } of targets) {
    const indexes = indexesByTopic.getOrInsertComputed(topic || topicId, () => new Set())
    if (indexes.has(index)) return [...byKey(targets).values()]
    indexes.add(index)
  }
  return targets
}

export class FetchSessions {
  readonly #sessions = new Map<number, FetchSession>()
  readonly #random: Random
  readonly #sessionsMax: () => number

  constructor(random: Random, sessionsMax: () => number) {
    this.#random = random
    this.#sessionsMax = sessionsMax
  }

  get size(): number {
    return this.#sessions.size
  }

  session(id: number): FetchSession | undefined {
    return this.#sessions.get(id)
  }

  /**
   * Finds or creates the request's session and applies the request to it. `replicaId` is -1 for a consumer.
   */
  open(
    request: FetchRequest,
    apiVersion: number,
    nowMs: number,
    replicaId = CONSUMER,
    principal = '',
  ): FetchContext {
    const { sessionId, sessionEpoch } = request
    const known = this.#sessions.get(sessionId)
    const session = known?.replicaId === replicaId && known.principal === principal ? known : undefined
    if (sessionEpoch === FINAL_EPOCH || sessionEpoch === INITIAL_EPOCH) {
      if (session !== undefined) this.end(sessionId, replicaId)
      const targets = withoutDuplicates(targetsOf(request))
      const wantsSession = sessionEpoch === INITIAL_EPOCH && targets.length > 0
      const created = wantsSession
        ? this.#create(byKey(targets), apiVersion, nowMs, replicaId, principal)
        : null
      return { kind: 'full', session: created, targets }
    }

    if (session === undefined) return { kind: 'error', errorCode: errorCode.FETCH_SESSION_ID_NOT_FOUND }
    if (session.epoch !== sessionEpoch)
      return { kind: 'error', errorCode: errorCode.INVALID_FETCH_SESSION_EPOCH }
    if (session.usesTopicIds !== apiVersion >= FIRST_VERSION_WITH_TOPIC_IDS)
      return { kind: 'error', errorCode: errorCode.FETCH_SESSION_TOPIC_ID_ERROR }

    const { updated, forgotten } = this.#update(session, request)
    // As in Kafka, a consumer that forgets its last partition gives up its cache slot.
    if (replicaId === CONSUMER && session.targets.size === 0)
      return this.open({ ...request, sessionEpoch: FINAL_EPOCH }, apiVersion, nowMs, replicaId, principal)
    session.epoch = int32Counter.next(session.epoch)
    session.lastUsedMs = nowMs
    const targets = replicaId === CONSUMER ? [...session.targets.values()] : updated
    return { kind: 'incremental', session, targets, updated, forgotten }
  }

  /** Does nothing if the session belongs to another replica. */
  end(sessionId: number, replicaId: number): void {
    const session = this.#sessions.get(sessionId)
    if (session === undefined || session.replicaId !== replicaId) return
    this.#sessions.delete(sessionId)
    session.onClosed()
  }

  /** Moves a partition that returned data to the end of the read order, so that no partition starves. */
  onResponded(session: FetchSession, target: FetchTarget, gotData: boolean): void {
    if (!gotData) return
    const key = keyOf(target.topic, target.topicId, target.index)
    if (session.targets.size > 1 && session.targets.delete(key)) session.targets.set(key, target)
  }

  #update(
    session: FetchSession,
    request: FetchRequest,
  ): { updated: FetchTarget[]; forgotten: FetchTarget[] } {
    const updated: FetchTarget[] = []
    const forgotten: FetchTarget[] = []
    for (const target of targetsOf(request)) {
      const key = keyOf(target.topic, target.topicId, target.index)
      const cached = session.targets.get(key)
      updated.push(cached ?? target)
      if (cached === undefined) session.targets.set(key, target)
      else {
        // The follower may have discarded a response from another leader epoch, so send the offsets again.
        if (session.replicaId !== CONSUMER && cached.currentLeaderEpoch !== target.currentLeaderEpoch) {
          cached.lastHighWatermark = target.lastHighWatermark
          cached.lastLogStartOffset = target.lastLogStartOffset
        }
        cached.persistedOffset = target.persistedOffset
        cached.logStartOffset = target.logStartOffset
        cached.currentLeaderEpoch = target.currentLeaderEpoch
        cached.awaitsEpochSync = target.awaitsEpochSync
        // A follower without a record of the epoch learns from the response whether it has reached its start.
        cached.mustRespond ||= target.awaitsEpochSync && target.lastFetchedEpoch < target.currentLeaderEpoch
        cached.fetchOffset = target.fetchOffset
        cached.lastFetchedEpoch = target.lastFetchedEpoch
        cached.partitionMaxBytes = target.partitionMaxBytes
      }
    }

    for (const topic of request.forgottenTopicsData) {
      for (const index of topic.partitions) {
        const key = keyOf(topic.topic, topic.topicId, index)
        const cached = session.targets.get(key)
        if (cached === undefined) continue
        session.targets.delete(key)
        forgotten.push(cached)
      }
    }

    if (forgotten.length === 0) return { updated, forgotten }
    // As in Kafka, a partition that is both listed and forgotten is forgotten.
    const removed = new Set(forgotten)
    return { updated: updated.filter((target) => !removed.has(target)), forgotten }
  }

  /** Returns null if the cache is full and nothing can be evicted. */
  #create(
    targets: Map<string, FetchTarget>,
    apiVersion: number,
    nowMs: number,
    replicaId: number,
    principal: string,
  ): FetchSession | null {
    if (this.#sessions.size >= this.#sessionsMax() && !this.#evict(nowMs, replicaId)) return null

    let id = 0
    while (id === 0 || this.#sessions.has(id)) id = this.#random.below(SESSION_ID_MAX)
    const session: FetchSession = {
      id,
      usesTopicIds: apiVersion >= FIRST_VERSION_WITH_TOPIC_IDS,
      replicaId,
      principal,
      onClosed: () => {},
      epoch: 1,
      lastUsedMs: nowMs,
      targets,
    }
    this.#sessions.set(id, session)
    return session
  }

  #evict(nowMs: number, replicaId: number): boolean {
    let oldest: FetchSession | null = null
    for (const session of this.#sessions.values()) {
      if (session.replicaId !== CONSUMER) continue
      if (oldest === null || session.lastUsedMs < oldest.lastUsedMs) oldest = session
    }
    if (oldest === null) return false

    if (replicaId === CONSUMER && nowMs - oldest.lastUsedMs < MIN_EVICTION_MS) return false
    this.end(oldest.id, CONSUMER)
    return true
  }
}

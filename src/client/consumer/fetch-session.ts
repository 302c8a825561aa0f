/** The client's side of an incremental fetch session (KIP-227): a request lists only the partitions that changed. */
import { int32Counter } from '../../protocol/int32-counter.ts'
import type { FetchRequestInput } from '../../protocol/messages/fetch.ts'
import { ZERO_UUID } from '../../protocol/uuid.ts'
import { byTopic } from '../group/partitions.ts'
import type { PartitionState } from './partition-state.ts'
import type { Position } from './record-set.ts'

/** A partition as the broker's session holds it. */
export interface SessionPartition {
  readonly state: PartitionState
  readonly topic: string
  readonly topicId: string
  readonly from: Position
  readonly leaderEpoch: number
  /** The state's version when the request was sent. */
  readonly version: number
}

type SessionFields = Pick<FetchRequestInput, 'sessionId' | 'sessionEpoch' | 'topics' | 'forgottenTopicsData'>

const NO_SESSION = 0
const FULL_FETCH_EPOCH = 0

export class FetchSession {
  readonly #partitionMaxBytes: number
  #id = NO_SESSION
  #epoch = FULL_FETCH_EPOCH
  #partitions = new Map<string, SessionPartition>()
  #namesById = new Map<string, string>()

  constructor(partitionMaxBytes: number) {
    this.#partitionMaxBytes = partitionMaxBytes
  }

  /** Null unless the last request succeeded within a session. */
  get id(): number | null {
    return this.#epoch === FULL_FETCH_EPOCH ? null : this.#id
  }

  nextRequest(states: readonly PartitionState[]): SessionFields {
    const before = this.#partitions
    this.#partitions = new Map()
    this.#namesById = new Map()
    const changed: SessionPartition[] = []
    for (const state of states) {
      const { topic, fetched: from, leaderEpoch, version } = state
      const wanted = { state, topic, topicId: state.topicId ?? ZERO_UUID, from, leaderEpoch, version }
      const known = before.get(state.name)
      before.delete(state.name)
      this.#partitions.set(state.name, wanted)
      this.#namesById.set(wanted.topicId, topic)
      // An incremental response would omit the unchanged high watermark, which a new state has never seen.
      if (known !== undefined && (known.state !== state || known.topicId !== wanted.topicId)) this.reset()
      if (known?.from !== from || known.leaderEpoch !== leaderEpoch) changed.push(wanted)
    }

    const isFull = this.#epoch === FULL_FETCH_EPOCH
    const topicsOf = <T>(parts: Iterable<SessionPartition>, convert: (part: SessionPartition) => T) =>
      byTopic(parts).map(([topic, group]) => ({
        topic,
        topicId: group[0]?.topicId ?? ZERO_UUID,
        partitions: group.map(convert),
      }))
    return {
      sessionId: this.#id,
      sessionEpoch: this.#epoch,
      topics: topicsOf(isFull ? this.#partitions.values() : changed, ({ state, from, leaderEpoch }) => ({
        partition: state.partition,
        currentLeaderEpoch: leaderEpoch,
        fetchOffset: BigInt(from.offset),
        lastFetchedEpoch: from.leaderEpoch,
        partitionMaxBytes: this.#partitionMaxBytes,
      })),
      forgottenTopicsData: topicsOf(isFull ? [] : before.values(), ({ state }) => state.partition),
    }
  }

  /** Finds a partition of the last request. A response has either topic names or topic ids. */
  find(
    topic: { readonly topic: string; readonly topicId: string },
    partition: number,
  ): SessionPartition | undefined {
    return this.#partitions.get(`${topic.topic || this.#namesById.get(topic.topicId)}-${partition}`)
  }

  /** The broker returns no id if its session cache is full. */
  onResponse(sessionId: number): void {
    this.#id = sessionId
    this.#epoch = sessionId === NO_SESSION ? FULL_FETCH_EPOCH : int32Counter.next(this.#epoch)
  }

  /** Makes the next request a full fetch, which replaces the broker's session. */
  reset(): void {
    this.#epoch = FULL_FETCH_EPOCH
  }
}

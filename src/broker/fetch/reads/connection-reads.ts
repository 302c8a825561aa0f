/** What one consumer's connection has looked up and fetched. Times are monotonic. */
import type { PartitionRead } from '../../../protocol/extensions/groups/read-positions.ts'

const NEVER = Number.NEGATIVE_INFINITY
/** A client resets its position within this time of OFFSET_OUT_OF_RANGE. librdkafka backs off for up to a second. */
const RESET_WAIT_MS = 5_000

/** With each response, an earlier handler's time counts this much less. */
const HANDLING_DECAY = 0.99

export interface PartitionId {
  readonly topicId: string
  readonly partition: number
}

interface Lookup {
  readonly offset: bigint
  readonly atMs: number
}

export interface PartitionState {
  /** Of the last fetch. */
  offset: bigint
  fetchedMs: number
  /** The offset after the records that the last fetch has returned, or -1. */
  deliveredOffset: number
  /** The results of the lookups since the last fetch. */
  beginning: Lookup | null
  end: Lookup | null
  /** The last lookup whose result a fetch has used. Its offset is -1 for the beginning. */
  usedLookup: Lookup | null
  /** The log start offset, if the last fetch was below it. */
  missed: Lookup | null
}

/** How many more partitions the connections of a broker may track together. */
export interface ReadBudget {
  left: number
}

export class ConnectionReads {
  isOnDemand = false
  /** Its last fetch got an error that makes the member join. */
  isRedirected = false
  /** The longest recent time from a response with records to the next fetch. Infinity before the first. */
  longestHandlingMs = Number.POSITIVE_INFINITY
  readonly #budget: ReadBudget
  readonly #topics = new Map<string, Map<number, PartitionState>>()
  #fetchedMs = NEVER
  #respondedMs = NEVER
  /** How long the application took for the previous records. */
  #handledMs = 0

  constructor(budget: ReadBudget) {
    this.#budget = budget
  }

  get hasFetched(): boolean {
    return this.#fetchedMs !== NEVER
  }

  get isEmpty(): boolean {
    return this.#topics.size === 0
  }

  get fetchedMs(): number {
    return this.#fetchedMs
  }

  /** When the connection got records, if it has not fetched since. */
  get handlingSinceMs(): number {
    return this.#respondedMs >= this.#fetchedMs ? this.#respondedMs : NEVER
  }

  hasTopic(topicId: string): boolean {
    return this.#topics.has(topicId)
  }

  find({ topicId, partition }: PartitionId): PartitionState | undefined {
    return this.#topics.get(topicId)?.get(partition)
  }

  /** Undefined if the budget is used up. The client then gets Kafka's behaviour, or the group's stored start offset. */
  track(topicId: string, partition: number): PartitionState | undefined {
    const known = this.#topics.get(topicId)?.get(partition)
    if (known !== undefined || this.#budget.left === 0) return known
    this.#budget.left--
    return this.#topics.getOrInsertComputed(topicId, newTopic).getOrInsertComputed(partition, newPartition)
  }

  forgetTopics(isDeleted: (topicId: string) => boolean = () => true): void {
    for (const [topicId, { size }] of this.#topics) {
      if (!isDeleted(topicId)) continue
      this.#topics.delete(topicId)
      this.#budget.left += size
    }
  }

  /** Call `onPartitionFetched` next, for each partition of the request. */
  onFetch(nowMs: number): void {
    if (this.handlingSinceMs !== NEVER) {
      const earlierMs = Number.isFinite(this.longestHandlingMs) ? this.longestHandlingMs : 0
      this.longestHandlingMs = Math.max(HANDLING_DECAY * earlierMs, nowMs - this.#respondedMs)
    }
    this.#fetchedMs = nowMs
    this.isRedirected = false
  }

  onPartitionFetched(state: PartitionState, offset: bigint): void {
    if (state.deliveredOffset >= 0)
      this.#handledMs = offset > state.offset ? this.#fetchedMs - this.#respondedMs : 0
    // In an empty partition both lookups have the same result, and an application that starts at the beginning may query the end.
    if (state.beginning?.offset === offset) state.usedLookup = { offset: -1n, atMs: state.beginning.atMs }
    else if (state.end?.offset === offset) state.usedLookup = state.end

    state.offset = offset
    state.fetchedMs = this.#fetchedMs
    state.deliveredOffset = -1
    state.beginning = null
    state.end = null
    state.missed = null
  }

  onDelivered(state: PartitionState, nextOffset: number, nowMs: number): void {
    state.deliveredOffset = nextOffset
    this.#respondedMs = nowMs
  }

  onRedirected(): void {
    this.#handledMs = 0
    this.isRedirected = true
  }

  /** The log start offset, if the connection has just fetched below it. */
  missedLogStart(id: PartitionId, nowMs: number): bigint | null {
    const missed = this.find(id)?.missed
    return missed && nowMs - missed.atMs < RESET_WAIT_MS ? missed.offset : null
  }

  /** Null unless the connection has fetched the partition. */
  report(id: PartitionId, nowMs: number): Omit<PartitionRead, 'nodeId' | 'connectionId' | 'isOpen'> | null {
    const state = this.find(id)
    if (state === undefined || state.fetchedMs === NEVER) return null

    // A client that stops during its fetch drops the response, and one that stops in its handler does not. No request shows which
    // has happened, so this assumes the state in which the client spends more time.
    const isBusy = this.isOnDemand && this.#handledMs > this.#respondedMs - this.#fetchedMs
    return {
      topicId: id.topicId,
      partition: id.partition,
      isOnDemand: this.isOnDemand,
      offset: state.offset,
      ageMs: nowMs - state.fetchedMs,
      isHandling: state.deliveredOffset >= 0 && this.handlingSinceMs !== NEVER,
      handlingUntil: isBusy ? BigInt(state.deliveredOffset) : -1n,
      lookupAgeMs: state.usedLookup === null ? -1 : nowMs - state.usedLookup.atMs,
      lookedUpEnd: state.usedLookup?.offset ?? -1n,
    }
  }

  *partitions(): Generator<PartitionId> {
    for (const [topicId, partitions] of this.#topics)
      for (const partition of partitions.keys()) yield { topicId, partition }
  }
}

function newTopic(): Map<number, PartitionState> {
  return new Map()
}

function newPartition(): PartitionState {
  return {
    offset: -1n,
    fetchedMs: NEVER,
    deliveredOffset: -1,
    beginning: null,
    end: null,
    usedLookup: null,
    missed: null,
  }
}
